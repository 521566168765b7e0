"""Fence a node on request: power it off with its fence devices.

This does not mark the node as fenced. The other nodes detect and handle its loss like any power failure.
"""

from __future__ import annotations

from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction, with_audit
from quorate.control.execution.context import Context
from quorate.control.execution.fence_agents import FenceCaller
from quorate.control.execution.lookup import find_node, find_or_refuse
from quorate.core.fencing.targets import configured_levels, reboots
from quorate.core.view.cluster_view import ClusterView
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.problems import Problem, Refused, error


def record_fence_request(
    view: ClusterView, name: str, acting_node: int, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Validate a manual fencing request, and build the transaction that writes its audit record.

    `acting_node` is the node that will call the fence agents. It cannot fence itself.
    """
    node = find_or_refuse(find_node, view, name)
    problems = (
        [] if configured_levels(view, node.node) else [error("fence_without_device", where="node", node=node.name)]
    )
    problems += [error("fence_of_own_node", where="node", node=node.name)] if node.node == acting_node else []
    if problems:
        raise Refused(problems)
    result = ChangeResult(id=str(node.node), name=node.name)
    return with_audit(Transaction(guards=(), writes=(), result=result), change_context, "fence", "node")


async def run_fence_devices(context: Context, node: NodeSpec) -> tuple[Problem, ...]:
    """Fence a node, trying each fencing level in turn. Return () on success, else one error for each level."""
    problems, caller = list[Problem](), FenceCaller(context.agents, context.secret_keys)
    for level in configured_levels(context.view, node.node):
        was_off = False
        for device in level:
            result = await caller.power_off(device, node.node, node.name, may_power_on=reboots(level))
            if why := result.failure:
                problems.append(error("fence_call_failed", where="node", device=device.name, node=node.name, why=why))
                break
            was_off |= result.was_off
        else:
            if (
                reboots(level)
                and not was_off
                and (why := (await caller.call(level[0], node.node, node.name, "on")).failure)
            ):
                return (error("fence_power_on_failed", where="node", device=level[0].name, node=node.name, why=why),)
            return ()
    return tuple(problems)
