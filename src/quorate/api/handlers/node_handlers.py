"""API handlers that stop, restart, fence and evict nodes, and report their heartbeat connectivity."""

from __future__ import annotations

import asyncio
from typing import Any

from quorate.api.call import ApiCall, single_change_handler, target_node_number, to_response, works_in_stranded_pair
from quorate.api.handlers.readiness_handlers import check_targets
from quorate.control.cluster import rotate_keys as replacing_keys
from quorate.control.execution import wait
from quorate.control.execution.change import ChangeResult, Transaction, with_audit
from quorate.control.execution.context import Context, StrandedPair
from quorate.control.execution.executor import ChangeOutcomeUnknown, TemporarilyRefused, read_store
from quorate.control.execution.lookup import find_node, find_or_refuse
from quorate.control.groups.readiness import groups_to_drain
from quorate.control.nodes import confirm_off as confirming
from quorate.control.nodes import evict as evicting
from quorate.control.nodes import fence_node as fencing
from quorate.control.nodes import pause_drain_stop
from quorate.control.nodes import pause_drain_stop as nodes
from quorate.control.nodes import replace as replacing
from quorate.control.queries import paths as path_views
from quorate.control.queries.stale_data import CACHE_STALE_AFTER_S
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.membership import PowerOffAttestation
from quorate.model.problems import Refused, error, quote_name, warning
from quorate.runtime.threads import in_thread
from quorate.schema import internal_api
from quorate.schema.api_operation import NoInput
from quorate.schema.changes import ChangeResponse
from quorate.schema.cluster import KeysResponse
from quorate.schema.networks import HeartbeatPathMatrix, NodeHeartbeatPaths
from quorate.schema.nodes import ConfirmPowerOffRequest, DrainRequest, EvictRequest, NodeLoad, ReplaceRequest


async def get_shared_keys(call: ApiCall[NoInput]) -> KeysResponse:
    """Return the cluster's shared keys to a node that was down when they were rotated.

    An evicted node gets no keys, only the notice that it was evicted.
    """
    if call.caller.is_node:
        return KeysResponse(held=await in_thread(call.context.signer.shared_keys))
    return KeysResponse(evicted=replacing_keys.find_evicted_node(call.context.view, call.caller.key))


async def stop_node(call: ApiCall[NoInput]) -> ChangeResponse:
    """Stop a node: its groups move away, then it leaves the cluster.

    The target node responds before it has stopped. To wait for the stop, send the request to another node. Any node can
    be stopped, even the last one, or one without quorum.
    """
    try:
        changed = await call.run_change(
            lambda view, change_context: nodes.stop_node(view, call.name, change_context), None
        )
    except (TemporarilyRefused, ChangeOutcomeUnknown, Refused) as problem:
        if call.is_preview:
            raise
        changed = nodes.unrecorded_stop_response(call.context.view, call.context.node, problem.problems)
    if not call.is_preview:
        await call.context.stop_node()
    return changed


async def restart_node(call: ApiCall[NoInput]) -> ChangeResponse:
    """Restart a node. The node responds before it has stopped."""
    changed = await call.run_change(
        lambda view, change_context: nodes.restart_node(view, call.name, change_context), None
    )
    await call.context.stop_node()
    return changed


async def _continue_alone(call: ApiCall[Any], pair: StrandedPair, confirmed: str | None) -> ChangeResponse:
    """Fence the peer without the cluster database, or accept the name `confirmed` as proof that it is off."""
    peer, at = pair.peer, call.change_context()
    problems = pair.obstacles(needs_device=confirmed is None)
    if call.name.casefold() not in {peer.name.casefold(), str(peer.node)}:
        problems.append(error("pair_other_node", where="node", given=quote_name(call.name), node=peer.name))
    elif confirmed is not None and confirmed.casefold() != peer.name.casefold():
        problems.append(error("name_differs", where="name", given=quote_name(confirmed), node=peer.name))
    if problems:
        raise Refused(problems)
    result = ChangeResult(id=str(peer.node), name=peer.name, changed=not call.is_preview)
    if call.is_preview:
        return replace(to_response(result, "preview"), warnings=(warning("pair_would_continue", node=peer.name),))
    proof = (
        None if confirmed is None else PowerOffAttestation(kind="confirmed", by=at.author, at=at.at, reason=at.reason)
    )
    audit = with_audit(Transaction((), (), result), at, "confirm-off" if proof else "fence", "node")
    if failures := await pair.continue_alone(proof, audit):
        return replace(to_response(result, "failed"), problems=failures)
    if call.wait_s is None:
        return to_response(result, "accepted")
    return to_response(result, await wait.wait_for(call.context, wait.until_node_stopped(peer.node), call.wait_s, 1))


@works_in_stranded_pair
async def confirm_powered_off(call: ApiCall[ConfirmPowerOffRequest]) -> ChangeResponse:
    """Confirm that an unreachable node is powered off. Other nodes take over its groups immediately."""
    if "change_id" not in call.query and (pair := call.context.stranded_pair()) is not None:
        return await _continue_alone(call, pair, call.body.name)
    if "change_id" not in call.query and call.context.cache_age_s() >= CACHE_STALE_AFTER_S:
        # An outdated cache does not show whether the node is alive. A request with an ID reads the store anyway.
        await read_store(call.context, (keys.SCHEMA,))
    heard = _heard_nodes(call.context)
    return await call.run_change(
        lambda view, change_context: confirming.confirm_node_off(view, call.name, call.body, heard, change_context),
        lambda view, done: wait.until_node_stopped(target_node_number(view, done)),
    )


@works_in_stranded_pair
async def fence_node(call: ApiCall[NoInput]) -> ChangeResponse:
    """Power off a node with its fence devices. Its groups fail over as after a power loss."""
    if "change_id" not in call.query and (pair := call.context.stranded_pair()) is not None:
        return await _continue_alone(call, pair, None)
    context = call.context
    node = find_or_refuse(find_node, context.view, call.name)
    is_repeated = call.committed is not None  # the machine may have rebooted since
    recorded = await call.run_change(
        lambda view, change_context: fencing.record_fence_request(view, call.name, context.node, change_context)
    )
    if call.is_preview or is_repeated:
        return recorded
    problems = await fencing.run_fence_devices(context, node)
    return replace(recorded, outcome="failed" if problems else "done", problems=problems)


async def evict_node(call: ApiCall[EvictRequest]) -> ChangeResponse:
    """Remove a node from the cluster permanently.

    To wait for the removal, send the request to another node. The evicted node itself responds before it is removed.
    """
    own = node_name(call.context.view, call.context.node)
    return await call.run_change(
        lambda view, change_context: evicting.evict_node(view, call.name, call.body, change_context),
        None if call.name.casefold() in {own.casefold(), str(call.context.node)} else _until_evicted,
    )


async def replace_node(call: ApiCall[ReplaceRequest]) -> ChangeResponse:
    """Evict a node that is off, and keep its name and settings for the machine that next joins under this name."""
    heard = _heard_nodes(call.context)
    return await call.run_change(
        lambda view, change_context: replacing.replace_node(view, call.name, call.body, heard, change_context),
        _until_place_is_free,
    )


def _heard_nodes(context: Context) -> frozenset[int]:
    report = context.report()
    return frozenset(one.peer.node for one in report.heard if not one.silent) if report is not None else frozenset()


def _until_place_is_free(view: ClusterView, done: ChangeResult) -> wait.WaitCondition:
    """Return the condition that the node is evicted, and that no node accepts its keys any more."""
    node = target_node_number(view, done)
    evicted = wait.until_node_evicted(node)

    def check(view: ClusterView) -> wait.WaitOutcome:
        is_free = node not in view.nodes or view.nodes[node].record.awaits_machine
        return replacing_keys.key_rotation_outcome(view) if is_free else evicted(view)

    return check


def _until_evicted(view: ClusterView, done: ChangeResult) -> wait.WaitCondition:
    return wait.until_node_evicted(target_node_number(view, done))


async def list_node_paths(call: ApiCall[NoInput]) -> NodeHeartbeatPaths:
    """Return from which nodes this node receives heartbeats on each network, with latency and packet loss."""
    return path_views.local_heartbeat_paths(call.context)


async def list_paths(call: ApiCall[NoInput]) -> HeartbeatPathMatrix:
    """Return the heartbeat connectivity between all nodes on each network, with latency and packet loss.

    Every node that is up is queried.
    """
    peers = path_views.running_peers(call.context)
    responses = await asyncio.gather(
        *(call.query_node(node, internal_api.LIST_NODE_PATHS(str(node.node))) for node in peers)
    )
    return path_views.build_path_matrix(call.context, [one for one in responses if one is not None])


@single_change_handler
async def drain_node(call: ApiCall[DrainRequest]) -> ChangeResponse:
    """Pause a node, and move all its groups away.

    The groups move to the given target node. Without a target, each group moves to its own best node.
    """
    view, request = call.context.view, call.body
    node, target = find_node(view, call.name, []), find_node(view, request.target, []) if request.target else None
    if node is not None and not request.force:
        await check_targets(call, groups_to_drain(view, node.node), target.node if target is not None else 0)
    return await call.run_change(
        lambda view, change_context: pause_drain_stop.drain_node(view, call.name, request, change_context),
        lambda view, done: wait.until_node_drained(target_node_number(view, done)),
        steady=lambda done: set(view.node_intent(target_node_number(view, done)).drained_groups),
    )


async def show_node_load(call: ApiCall[NoInput]) -> NodeLoad:
    """Return the use of CPU, memory and disks on a node during the last hour."""
    return call.context.measurements.load
