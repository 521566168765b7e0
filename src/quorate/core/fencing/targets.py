"""Decide which nodes must be fenced, which node calls the fence agents, and in which order the devices are tried.

A node is fenced only after a peer has recorded in etcd that it suspects the node (design §4 rule 10).
For redundancy, both that peer and the cluster's coordinator call the fence agents. Fencing twice does no harm.
"""

from __future__ import annotations

import hashlib
from collections.abc import Collection, Mapping
from typing import Final

from quorate.core.authority.messages import PeerObservation
from quorate.core.authority.step_context import power_off_attestation_of
from quorate.core.authority.timings import Timings
from quorate.core.fencing.required_proof import groups_awaiting_fencing
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.emergency_checks import failed_checks
from quorate.model import keys
from quorate.model.base import LocalValue, encode, replace
from quorate.model.cluster.fence_agents import POWER_AGENTS, unsafe_setting
from quorate.model.cluster.fencing import (
    POWER_OFF_TEST_TIMEOUT_S,
    FenceAttempt,
    FenceDevice,
    FenceHistory,
    PowerOffTest,
)
from quorate.model.cluster.membership import MemberRecord, PowerOffAttestation
from quorate.model.records import Guard, KeyUnchanged, Put, unchanged_guard

MAX_RECORDED_FENCE_ATTEMPTS: Final = 20

FenceLevel = tuple[FenceDevice, ...]


class FenceTarget(LocalValue):
    """A node that must be fenced. `incarnation` and `suspicion` identify the failure that requires the fencing."""

    node: int
    incarnation: str
    suspicion: str
    """Id of the suspicion record; empty if the node is already declared down, but a group waits for fencing."""


def fence_levels(view: ClusterView, node: int) -> tuple[FenceLevel, ...]:
    """Return the levels of devices whose success proves that the node is off.

    A level with an unknown agent counts only after its power-off test. So does every level if the node keeps running,
    because then no lease limits the damage of a wrong plug.
    """
    member, proven = view.authority.members.get(node), proven_levels(view, node)
    if member and member.record.keeps_running:
        return proven
    levels = configured_levels(view, node)
    return tuple(level for level in levels if level in proven or all(one.agent in POWER_AGENTS for one in level))


def working_levels(view: ClusterView, node: int) -> tuple[FenceLevel, ...]:
    """Return the levels that count, and whose devices pass their regular checks. The others are still called."""
    failing = {one.subject.name for _, one in failed_checks(view) if one.subject.node == node and not one.says_off}
    return tuple(level for level in fence_levels(view, node) if not any(d.name.casefold() in failing for d in level))


def proven_levels(view: ClusterView, node: int) -> tuple[FenceLevel, ...]:
    """Return the levels that have really powered the node off, with their current agents, parameters and plugs."""
    proven = fence_history(view, node).proven_ms
    return tuple(level for level in configured_levels(view, node) if level_fingerprint(level, node) in proven)


def level_fingerprint(level: FenceLevel, node: int) -> str:
    """Return a text that changes if the level could power off another machine, or only one of two power supplies."""
    return " ".join(tested_form(device, node) for device in level)


def level_name(level: FenceLevel) -> str:
    """Return the names of a level's devices, such as `pdu-a and pdu-b`."""
    return " and ".join(device.name for device in level)


def fence_history(view: ClusterView, node: int) -> FenceHistory:
    """Return the fencing attempts against a node, and the tests of its devices."""
    known = view.fence_histories.get(node)
    return known.record if known is not None else FenceHistory()


def active_power_off_test(view: ClusterView, node: int, wall_s: float) -> PowerOffTest | None:
    """Return the power-off test of this node that is in progress, or None."""
    test = fence_history(view, node).test
    is_active = test and test.is_unfinished and abs(wall_s - test.at_s) < POWER_OFF_TEST_TIMEOUT_S
    return test if is_active else None


def configured_levels(view: ClusterView, node: int) -> tuple[FenceLevel, ...]:
    """Return the devices that can fence the node, by level; empty if no device can.

    An untested or unsafe device disables its whole level: the other devices may cut only one power supply. A level
    that has called the running node off is left out, too: it would succeed without switching anything.
    """
    able = [known.record for _, known in sorted(view.fence_devices.items()) if str(node) in known.record.plugs]
    disabled = {device.level for device in untested_devices(view, node)} | {d.level for d in able if unsafe_setting(d)}
    wrong = {one.subject.name for _, one in failed_checks(view) if one.subject.node == node and one.says_off}
    numbers = sorted({device.level for device in able if device.name.casefold() not in wrong} - disabled)
    return tuple(
        tuple(sorted((device for device in able if device.level == number), key=lambda device: device.name))
        for number in numbers
    )


def untested_devices(view: ClusterView, node: int) -> list[FenceDevice]:
    """Return the devices that may still point at the node's previous machine.

    Such a device would report success, because that machine is off, while the node keeps running.
    """
    tested = view.nodes[node].record.tested_fence_devices if node in view.nodes else None
    if tested is None:
        return []
    devices = (known.record for _, known in sorted(view.fence_devices.items()) if str(node) in known.record.plugs)
    return [device for device in devices if tested_form(device, node) not in tested]


def tested_form(device: FenceDevice, node: int) -> str:
    """Return `NAME:DIGEST`, where the digest covers the device's agent, its parameters and the node's plug."""
    target = repr((device.agent, sorted(device.parameters.items()), device.plugs[str(node)]))
    return f"{device.name.casefold()}:{hashlib.sha256(target.encode()).hexdigest()[:16]}"


def fence_targets(view: ClusterView, me: int, *, leads: bool) -> tuple[FenceTarget, ...]:
    """Return the nodes that this node must fence now, sorted by number."""
    found: list[FenceTarget] = []
    left = view.authority.expulsions_left
    if left is not None:  # a node that was reported off and will be declared down counts already
        left -= sum(1 for known in view.authority.up().values() if power_off_attestation_of(known.record) is not None)
    for node, known in sorted(view.authority.up().items()):
        if left is not None and len(found) >= left and node not in view.authority.joins:
            continue  # too many nodes were declared down recently (`core.membership.expulsion_limit`)
        suspicion = known.record.suspicion
        if (
            node == me
            or suspicion is None
            or power_off_attestation_of(known.record) is not None
            or _is_back(view, known.record)
        ):
            continue
        ours = suspicion.author == me and suspicion.epoch == view.authority.epoch
        # If the author is lost as well, no wait would end the role of a coordinator that keeps running.
        coordinator = view.authority.coordinator
        blocks_all = known.record.keeps_running and coordinator is not None and coordinator.record.node == node
        if (ours or leads or blocks_all) and fence_levels(view, node):
            found.append(FenceTarget(node, known.record.incarnation, suspicion.id))
    if leads:
        for node, known in sorted(view.authority.members.items()):
            late = FenceTarget(node, known.record.incarnation, "")
            if fence_levels(view, node) and still_needs_fencing(view, late):
                found.append(late)
    return tuple(found)


def _is_back(view: ClusterView, record: MemberRecord) -> bool:
    """Return True if a node has restarted and asks to rejoin, which shows that its old resources have stopped."""
    join_request = view.authority.joins.get(record.node)
    return join_request is not None and join_request.record.incarnation != record.incarnation


def fencing_delay_s(view: ClusterView, target: FenceTarget, timings: Timings) -> float:
    """Return the seconds to wait between suspecting that a node is down and fencing it.

    The delay gives a live node time to refute the suspicion in etcd. The delay is two etcd commit timeouts, or one
    lease duration if the node's heartbeats are known to be blocked.
    """
    if not target.suspicion:
        return 0.0
    blocked_pairs = any(node == target.node for _, node in view.observed.blocked_pairs)
    return timings.lease_s if blocked_pairs else 2 * timings.store_commit_timeout_s


def reboots(level: FenceLevel) -> bool:
    """Return True if the level powers the node on again, provided that it has not found the node off.

    A level with several devices never does. Two callers could then leave one power supply on at any time.
    """
    return len(level) == 1 and level[0].action == "reboot"


def still_needs_fencing(view: ClusterView, target: FenceTarget) -> bool:
    """Return True if the target node must still be fenced.

    A suspected node must be fenced. A node already declared down must be fenced only if groups wait for that, and the
    node has not asked to rejoin.
    """
    node = target.node
    known = view.authority.members.get(node)
    if known is None or not _matches_fence_target(known.record, target):
        return False
    is_suspected = known.record.state == "up"
    return is_suspected or (node not in view.authority.joins and bool(groups_awaiting_fencing(view, node)))


def may_call_fence_agent(
    view: ClusterView, record: MemberRecord, target: FenceTarget, heard: Collection[PeerObservation]
) -> bool:
    """Return True if an agent may be called now. `record` is from a direct read of etcd, as `view` can be stale."""
    if not _matches_fence_target(record, target):
        return False
    if record.state == "up":
        return True
    if target.suspicion and any(one.peer.node == target.node and not one.silent for one in heard):
        return False  # it has restarted, or is stopping its resources: `FenceSchedule` decides again
    known = view.authority.members.get(target.node)
    return known is not None and known.record == record and still_needs_fencing(view, target)


def _matches_fence_target(record: MemberRecord, target: FenceTarget) -> bool:
    """Return True if a node's membership record still shows the failure for which `target` was created.

    The record still matches after the suspected node is declared down, because fencing can take longer than the lease.
    """
    if record.incarnation != target.incarnation:
        return False
    if record.state == "down":
        return record.attestation is None
    return record.suspicion is not None and record.suspicion.id == target.suspicion


def fence_success_transaction(
    view: ClusterView, target: FenceTarget, attestation: PowerOffAttestation
) -> tuple[tuple[Guard, ...], tuple[Put, ...]]:
    """Return the transaction that records a successful fencing; empty if the node no longer needs fencing."""
    if not still_needs_fencing(view, target):
        return (), ()
    known = view.authority.members[target.node]
    suspicion = known.record.suspicion
    if suspicion is None:
        new_record = replace(known.record, proof=attestation.kind, attestation=attestation)
    else:
        new_record = replace(known.record, suspicion=replace(suspicion, attestation=attestation))
    key = keys.member_key(target.node)
    return (KeyUnchanged(key, known.revision),), (Put(key, encode(new_record)),)


def fence_attempt_transaction(
    view: ClusterView, node: int, attempt: FenceAttempt
) -> tuple[tuple[Guard, ...], tuple[Put, ...]]:
    """Return the transaction that adds a fence attempt to the node's history."""
    history = fence_history(view, node)
    attempts = (*history.attempts, attempt)[-MAX_RECORDED_FENCE_ATTEMPTS:]
    return fence_history_transaction(view, node, replace(history, attempts=attempts))


def fence_history_transaction(
    view: ClusterView, node: int, history: FenceHistory
) -> tuple[tuple[Guard, ...], tuple[Put, ...]]:
    """Return the transaction that replaces the node's fence history."""
    key = keys.fencing_history_key(node)
    before = unchanged_guard(key, view.fence_histories.get(node))
    return (before, *view.authority.eviction_guards(node)), (Put(key, encode(history)),)


def agent_parameters(
    device: FenceDevice, secrets: Mapping[str, str], node: int, name: str, action: str
) -> dict[str, str]:
    """Return the parameters for a fence agent. The plug is passed as both `plug` and, for older agents, `port`."""
    plug = device.plugs.get(str(node), "")
    named = {"plug": plug, "port": plug, "nodename": name} if plug else {}
    return {**device.parameters, **secrets, **named, "action": action}
