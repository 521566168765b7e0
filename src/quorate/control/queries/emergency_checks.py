"""Report the fence devices and alert receivers that have failed a check or a real call, or that do not count."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterator

from quorate.control.rules.fence_devices import uncounted_device_warnings
from quorate.core.fencing.required_proof import groups_awaiting_fencing
from quorate.core.fencing.targets import fence_history
from quorate.core.membership.versions import is_virtual
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.emergency_checks import failed_checks
from quorate.core.view.reasons import node_name
from quorate.model.cluster.fencing import FOUND_OFF
from quorate.model.monitoring.emergency_checks import FailedCheck
from quorate.model.problems import Problem, error, warning
from quorate.model.text.formatting import join_names


def emergency_problems(view: ClusterView) -> list[Problem]:
    """Return all such problems, for the status."""
    devices = (known.record for _, known in sorted(view.fence_devices.items()))
    uncounted = [one for device in devices for one in uncounted_device_warnings(view, device, f"fence.{device.name}")]
    checks = fence_check_warnings(view, view.nodes)
    if view.quorum_spec.model == "fenced_pair":  # it reports a device that does not respond by itself, and sooner
        checks = (one for one in checks if one.code != "fence_check_failed")
    return [*uncounted, *checks, *_call_problems(view), *_receiver_warnings(view)]


def fence_check_warnings(view: ClusterView, nodes: Collection[int]) -> Iterator[Problem]:
    """Yield a warning for each device that fails its regular check for one of these nodes."""
    found = defaultdict[tuple[str, bool], list[tuple[int, FailedCheck]]](list)
    for caller, failure in failed_checks(view):
        if failure.subject.node in nodes:
            found[view.fence_devices[failure.subject.name].record.name, failure.says_off].append((caller, failure))
    for (device, says_off), failures in sorted(found.items()):
        where, targets = f"fence.{device}", _names(view, {one.subject.node for _, one in failures})
        if says_off:
            yield warning("fence_device_says_off", where=where, device=device, nodes=targets)
        else:
            callers, why = _names(view, {caller for caller, _ in failures}), failures[0][1].problem
            yield warning("fence_check_failed", where=where, device=device, nodes=targets, callers=callers, why=why)


def _call_problems(view: ClusterView) -> Iterator[Problem]:
    """Yield what the devices have done to each lost node, until it is back."""
    for node in sorted(view.fence_histories.keys() & view.authority.members.keys()):
        member, name = view.authority.members[node].record, node_name(view, node)
        if member.state == "up":  # if it keeps running, `node_awaits_fencing` has the cause
            continue
        calls = {one.device: one for one in fence_history(view, node).attempts if one.incarnation == member.incarnation}
        reason = member.attestation.reason if member.attestation is not None else ""  # none if the lease was enough
        if (reason == FOUND_OFF or any(one.was_off for one in calls.values())) and is_virtual(view, node):
            yield warning("node_found_off", where=f"node.{name}", node=name)
        for call in (
            one for one in calls.values() if not one.succeeded and one.device.casefold() in view.fence_devices
        ):
            where = f"fence.{call.device}"
            if call.action == "on":
                yield warning("fence_power_on_failed", where=where, device=call.device, node=name, why=call.detail)
            elif groups_awaiting_fencing(view, node):
                yield error("fence_call_failed", where=where, device=call.device, node=name, why=call.detail)
            else:
                yield warning("fence_call_failed", where=where, device=call.device, node=name, why=call.detail)


def _receiver_warnings(view: ClusterView) -> Iterator[Problem]:
    checks = [(node, one) for node, one in failed_checks(view) if one.subject.kind == "alert_receiver"]
    for key, receiver in sorted(view.active_receivers.items()):
        name, failed = receiver.record.name, {node: one.problem for node, one in checks if one.subject.name == key}
        recent = (one.record.deliveries for one in view.alerts.values() if one.revision > receiver.revision)
        last = max((one[key] for one in recent if key in one), key=lambda one: one.tried_s, default=None)
        if failed:
            why = f"from {_names(view, failed)}: {failed[min(failed)]}"
            yield warning("alert_receiver_fails", where=f"alert.{name}", receiver=name, why=why)
        elif last is not None and last.problem:
            yield warning("alert_receiver_fails", where=f"alert.{name}", receiver=name, why=last.problem)


def _names(view: ClusterView, nodes: Collection[int]) -> str:
    return join_names([node_name(view, node) for node in sorted(nodes)])
