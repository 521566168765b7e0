"""Request the test in which fence devices really power a node off and on (`node.tasks.cluster.power_off_tests`)."""

from __future__ import annotations

from collections.abc import Iterator

from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction, with_audit
from quorate.control.execution.lookup import find_node, find_object, find_or_refuse
from quorate.control.execution.wait import WaitCondition, WaitOutcome, are_votes_settled
from quorate.core.fencing.targets import (
    active_power_off_test,
    configured_levels,
    fence_history,
    fence_history_transaction,
    level_fingerprint,
    level_name,
    untested_devices,
)
from quorate.core.quorum.quorum_health import keeps_quorum_without
from quorate.core.quorum.vote_of_stopping_node import stop_requires_vote_removal
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.fencing import PowerOffTest
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.kinds import FENCE_DEVICE
from quorate.model.problems import Problem, Refused, error, warning
from quorate.model.records import unchanged_guard
from quorate.model.resources.workload import should_group_be_online
from quorate.model.text.formatting import join_names
from quorate.schema.fencing import PowerOffTestRequest


def request_power_off_test(
    view: ClusterView, name: str, request: PowerOffTestRequest, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Request the power-off test of a device, together with the other devices of its level."""
    device, node = find_object(view, FENCE_DEVICE, name), find_or_refuse(find_node, view, request.node)
    level = next((level for level in configured_levels(view, node.node) if device in level), ())
    problems = list(_obstacles(view, node, change_context.at_s))
    if str(node.node) not in device.plugs:
        problems.append(error("fence_device_lacks_node", where="node", device=device.name, node=node.name))
    elif not level and any(one.level == device.level for one in untested_devices(view, node.node)):
        problems.append(error("fence_device_untested", where="node", device=device.name, nodes=node.name))
    elif not level:
        problems.append(error("fence_level_disabled", where="node", device=device.name, node=node.name))
    if problems:
        raise Refused(problems)
    # Heartbeats to and from the coordinator never pause, so the caller sees exactly when they end.
    leader = view.authority.coordinator.record.node if view.authority.coordinator else 0
    by = min(view.authority.up().keys() - {node.node}, key=lambda other: (other != leader, other))
    test = PowerOffTest(
        id=change_context.id, by=by, level=level_fingerprint(level, node.node), at_s=change_context.at_s
    )
    guards, writes = fence_history_transaction(view, node.node, replace(fence_history(view, node.node), test=test))
    others = (
        unchanged_guard(keys.fencing_history_key(n), view.fence_histories.get(n)) for n in view.nodes if n != node.node
    )
    result = ChangeResult(id=str(node.node), name=node.name)
    if change_context.preview:  # afterwards, the warning would come too late
        plugs = join_names([f"plug {one.plugs[result.id]} of {one.name}" for one in level])
        result = replace(result, warnings=(warning("power_off_test_plugs", where="node", plugs=plugs, node=node.name),))
    change = Transaction((*guards, *others), writes, result)
    return with_audit(change, change_context, "fence", "node", f"to test {level_name(level)}")


def _obstacles(view: ClusterView, node: NodeSpec, wall_s: float) -> Iterator[Problem]:
    up = view.authority.up().keys() - view.authority.awaiting_fencing()
    keeps_quorum = keeps_quorum_without(view, {node.node}) or stop_requires_vote_removal(view, node.node)
    if tested := [other for other in view.nodes if active_power_off_test(view, other, wall_s)]:
        yield error("power_off_test_running", where="node", node=node_name(view, tested[0]))
    elif node.node not in up:
        yield error("node_must_be_up", where="node", node=node.name)
    elif len(up) < 2 or not (keeps_quorum or view.quorum_spec.model == "fenced_pair"):
        yield error("power_off_test_costs_quorum", where="node", node=node.name)
    owned = (group for group, known in view.assignments.items() if known.record.owner == node.node)
    if running := sorted(
        view.group_name(g) for g in owned if view.resources_of.get(g) and should_group_be_online(view.intent(g))
    ):
        yield error("power_off_test_with_groups", where="node", node=node.name, groups=join_names(running))


def until_tested(node: int) -> WaitCondition:
    """Return a condition that is met when the node's test has passed, and the node has its vote again."""

    def check(view: ClusterView) -> WaitOutcome:
        test = fence_history(view, node).test
        if test is None or test.state == "failed":
            return "failed"
        return "done" if test.state == "passed" and are_votes_settled(view) else "pending"

    return check
