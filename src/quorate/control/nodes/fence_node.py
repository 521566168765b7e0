"""Fence a node on request: power it off with its fence devices.

This does not mark the node as fenced. The other nodes detect and handle its loss like any power failure.
"""

from __future__ import annotations

from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction, with_audit
from quorate.control.execution.context import Context
from quorate.control.execution.lookup import find_node, find_or_refuse
from quorate.control.execution.secret_values import decrypt_secrets
from quorate.core.fencing.targets import agent_parameters, fence_action, fence_levels
from quorate.core.view.cluster_view import ClusterView
from quorate.model.cluster.fencing import FenceAction, FenceDevice
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.problems import Problem, Refused, error
from quorate.ports.secret_keys import DecryptionError
from quorate.runtime.threads import in_thread


def record_fence_request(
    view: ClusterView, name: str, acting_node: int, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Validate a manual fencing request, and build the transaction that writes its audit record.

    `acting_node` is the node that will call the fence agents. It cannot fence itself.
    """
    node = find_or_refuse(find_node, view, name)
    problems = [] if fence_levels(view, node.node) else [error("fence_without_device", where="node", node=node.name)]
    problems += [error("fence_of_own_node", where="node", node=node.name)] if node.node == acting_node else []
    if problems:
        raise Refused(problems)
    result = ChangeResult(id=str(node.node), name=node.name)
    return with_audit(Transaction(guards=(), writes=(), result=result), change_context, "fence", "node")


async def run_fence_devices(context: Context, node: NodeSpec) -> tuple[Problem, ...]:
    """Fence a node, trying each fencing level in turn. Return () on success, else one error for each level."""
    problems = list[Problem]()
    for level in fence_levels(context.view, node.node):
        for device in level:
            if why := await _failure_of(context, device, node, fence_action(level, device)):
                problems.append(error("fence_call_failed", where="node", device=device.name, node=node.name, why=why))
                break
        else:
            return ()
    return tuple(problems)


async def _failure_of(context: Context, device: FenceDevice, node: NodeSpec, action: FenceAction) -> str:
    try:
        secrets = await in_thread(decrypt_secrets, device, context.secret_keys)
    except DecryptionError as problem:
        return str(problem)
    inputs = agent_parameters(device, secrets, node.node, node.name, action)
    result = await context.agents.call(device.agent, inputs, float(device.timeout_s))
    return "" if result.status == 0 else result.detail or f"exit status {result.status}"
