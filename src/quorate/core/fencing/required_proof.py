"""Decide whether a lost owner is fenced well enough for its groups to start elsewhere (design §4).

A *proof* is the evidence that a node has stopped. From weakest to strongest, it is an expired lease, a watchdog reset,
or fencing. A group fails over only once there is a proof of the strength that the group requires. It also fails over if
the owner has rejoined, because a node must stop all its resources before it rejoins.
"""

from __future__ import annotations

from typing import Final

from quorate.core.eligibility.unit_control import kill_unsafe_reason
from quorate.core.fencing.late_writes import network_mounts, writes_without_reservation
from quorate.core.view.cluster_view import ClusterView
from quorate.model.base import LocalValue
from quorate.model.cluster.membership import StopProof
from quorate.model.resources.proofs import PROOF_LEVELS, ProofLevel
from quorate.model.resources.replicated_disks import REPLICATED_DISK_TYPE, drbd_device_path
from quorate.model.resources.workload import ResourceSpec

PROOF_STRENGTH: Final[dict[StopProof, int]] = {
    "": 0,
    "lease_over": 0,
    "watchdog": 1,
    "released": 2,
    "ended": 2,
    "fenced": 2,
    "confirmed": 2,
}
"""Strength of each kind of evidence that a node has stopped, as an index into `PROOF_LEVELS`.

*released* and *ended* are strong, because the node's sentinel has verified that all its resources stopped."""


class FencingShortfall(LocalValue):
    """A lost node whose evidence of having stopped (`proof`) is weaker than the required proof level."""

    node: int
    proof: StopProof
    required_proof_level: ProofLevel


def meets_proof_level(proof: StopProof, level: ProofLevel) -> bool:
    """Return True if `proof`, the evidence that a node has stopped, meets the proof level `level`."""
    return PROOF_STRENGTH[proof] >= PROOF_LEVELS.index(level)


def resource_proof_level(view: ClusterView, spec: ResourceSpec) -> ProofLevel:
    """Return the proof level (lease, watchdog or fenced) that a resource requires before it fails over."""
    if _is_on_replicated_disk(view, spec):
        return "lease"  # each node writes to a separate disk
    outlives_kill = spec.required_proof == "lease" and (kill_unsafe_reason(view, spec) or network_mounts(view, spec))
    return "watchdog" if outlives_kill else spec.required_proof


def _is_on_replicated_disk(view: ClusterView, spec: ResourceSpec) -> bool:
    return spec.type == "file_system" and any(
        one.type == REPLICATED_DISK_TYPE
        and spec.properties.get("device") == drbd_device_path(one.properties.get("minor"))
        for one in view.resources_of.get(spec.group, {}).values()
    )


def required_proof_level(view: ClusterView, group: str) -> ProofLevel:
    """Return the strongest proof level (lease, watchdog or fenced) that a group or its resources require."""
    known = view.groups.get(group)
    levels = [resource_proof_level(view, spec) for spec in view.resources_of.get(group, {}).values()]
    return max([known.record.required_proof if known is not None else "lease", *levels], key=PROOF_LEVELS.index)


def unreserved_disks(view: ClusterView, group: str, *, in_doubt: bool = True) -> list[ResourceSpec]:
    """Return the resources of a group for which the watchdog of a virtual node is no proof."""
    members = view.resources_of.get(group, {}).values() if group in view.groups else ()
    guarded = (spec for spec in members if resource_proof_level(view, spec) != "lease")
    return [spec for spec in guarded if writes_without_reservation(view, spec, in_doubt=in_doubt)]


def proof_level_on(view: ClusterView, group: str, node: int, *, in_doubt: bool = True) -> ProofLevel:
    """Return the proof level that a group requires if `node` is its lost owner.

    A watchdog pauses with its virtual machine. So there it proves only that the node has stopped, and may resume.
    """
    level = required_proof_level(view, group)
    may_resume = level == "watchdog" and node in view.software and view.software[node].record.is_virtual
    return "fenced" if may_resume and unreserved_disks(view, group, in_doubt=in_doubt) else level


def fencing_shortfall(view: ClusterView, group: str) -> FencingShortfall | None:
    """Return what fencing is still missing before a lost owner's group may fail over; None if nothing is."""
    known = view.assignments.get(group)
    if known is None or group not in view.groups:
        return None
    member = view.authority.members.get(known.record.owner)
    if member is None or member.record.state == "up" or member.record.incarnation != known.record.incarnation:
        return None  # the owner was evicted, is still up in that incarnation, or is back in another incarnation
    level = proof_level_on(view, group, known.record.owner)
    if meets_proof_level(member.record.proof, level):
        return None
    return FencingShortfall(known.record.owner, member.record.proof, level)


def unfenced_primaries(view: ClusterView, group: str) -> tuple[FencingShortfall, ...]:
    """Return the lost previous primaries of the group that must be fenced before data loss can be accepted.

    An expired lease is not enough: a paused primary without standbys could resume and acknowledge more changes.
    """
    found = (view.replication.get(resource) for resource in view.resources_of.get(group, {}))
    nodes = {one.primary for known in found if known is not None for one in known.record.durability}
    lost = ((node, view.authority.members.get(node)) for node in sorted(nodes))
    return tuple(
        FencingShortfall(node, member.record.proof, "fenced")
        for node, member in lost
        if member is not None and member.record.state == "down" and not meets_proof_level(member.record.proof, "fenced")
    )


def groups_needing_fencing(view: ClusterView, node: int) -> tuple[str, ...]:
    """Return the ids of the groups that need the lost `node` to be fenced.

    A group needs fencing before it can fail over, or before an operator may accept the loss of its primary's data.
    """
    previous = {group for group in view.groups if any(one.node == node for one in unfenced_primaries(view, group))}
    return tuple(sorted(previous.union(groups_awaiting_fencing(view, node))))


def groups_awaiting_fencing(view: ClusterView, node: int) -> tuple[str, ...]:
    """Return the ids of the groups that cannot fail over until their lost owner `node` is fenced."""
    found = (group for group, known in sorted(view.assignments.items()) if known.record.owner == node)
    return tuple(group for group in found if fencing_shortfall(view, group) is not None)
