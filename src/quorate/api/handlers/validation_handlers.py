"""Handlers that validate a running cluster, and machines that want to join it.

They change nothing and never disrupt a group.
"""

from __future__ import annotations

import asyncio

from quorate.api.call import ApiCall
from quorate.api.handlers.node_handlers import list_paths
from quorate.control.execution.read_context import run_in_thread
from quorate.control.queries.paths import running_peers
from quorate.control.queries.validation import join_problems_by_machine, validation_report
from quorate.core.view.reasons import node_name
from quorate.model.base import replace
from quorate.model.cluster.nodes import NodeSpec
from quorate.schema import internal_api
from quorate.schema.api_operation import NoInput
from quorate.schema.probes import JoinValidationRequest, JoinValidationResponse, MachineProbeResults, ProbePlan
from quorate.schema.validation import MachineInventory, ValidationReport

LOCAL_ETCD_WAIT_S = 7.0
REMOTE_ETCD_WAIT_S = 1.0
"""The same wait on other nodes. Their whole response must arrive within `app.NODE_QUERY_TIMEOUT_S`."""


async def get_machine_facts(call: ApiCall[NoInput]) -> MachineInventory:
    """Return facts about a node's machine: software, clock, host names and addresses."""
    return await call.context.machine_facts(REMOTE_ETCD_WAIT_S)


async def validate_cluster(call: ApiCall[NoInput]) -> ValidationReport:
    """Validate the cluster's machines, their networks and the configuration.

    Every node that is up is queried. No group is disrupted.
    """
    context = call.context
    clocks_s: dict[str, float] = {}

    async def query(node: NodeSpec) -> MachineInventory | None:
        facts = await call.query_node(node, internal_api.GET_MACHINE_FACTS(str(node.node)))
        if facts is not None:
            clocks_s[node.name] = facts.wall_time_s - context.wall_time_s()
        return facts

    others, own_name = running_peers(context), node_name(context.view, context.node)
    own, paths, responses = await asyncio.gather(
        context.machine_facts(LOCAL_ETCD_WAIT_S), list_paths(call), asyncio.gather(*map(query, others))
    )
    clocks_s[own_name] = 0.0
    found = {own_name: own} | {node.name: facts for node, facts in zip(others, responses, strict=True)}
    return await run_in_thread(
        lambda read: validation_report(read, found, clocks_s, paths.paths, context.wall_time()), context
    )


async def validate_joining_machines(call: ApiCall[JoinValidationRequest]) -> JoinValidationResponse:
    """Check whether machines could join the cluster, and have all nodes send probe packets to them.

    Nothing is changed. `quorate validate --join` also tests the direction from the machines to the nodes.
    """
    context, plan = call.context, call.body.plan
    refusals = join_problems_by_machine(context, call.body.machines, replaces=call.body.replaces)
    sent: dict[str, MachineProbeResults] = {}

    async def query(node: NodeSpec) -> None:
        own = {*node.addresses.values()}
        place = next(
            (number for number, one in enumerate(plan.machines) if one.permit and own & {*one.addresses.values()}), None
        )
        if place is None:
            return  # the node shares no network with the machines
        if node.node == context.node:
            sent[node.name] = await context.send_probes(replace(plan, own=place))
            return
        response = await call.query_node(node, internal_api.SEND_PROBES(str(node.node), body=replace(plan, own=place)))
        if response is not None:
            sent[node.name] = response

    await asyncio.gather(*map(query, (context.view.nodes[context.node].record, *running_peers(context))))
    return JoinValidationResponse(refusals=refusals, sent=sent)


async def send_probes(call: ApiCall[ProbePlan]) -> MachineProbeResults:
    """Send probe packets from one node to machines that want to join."""
    return await call.context.send_probes(call.body)
