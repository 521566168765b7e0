"""Handlers for troubleshooting: logs, machine details and test alerts."""

from __future__ import annotations

import asyncio
from typing import Final

from quorate.api.call import ApiCall
from quorate.api.inputs import parse_limit_parameter
from quorate.control.cluster import alert_receivers
from quorate.control.execution.lookup import find_instance_resource, find_or_refuse, parse_uint
from quorate.model.base import replace
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.problems import Refused
from quorate.model.resources.clones import instance_node, strip_instance_suffix
from quorate.schema import internal_api
from quorate.schema.alerts import AlertTestResult
from quorate.schema.api_operation import NoInput
from quorate.schema.support import LogChunk, LogRequest, MachineDescription, ResourceLog, ResourceLogRequest

DEFAULT_LOG_LINES: Final = 30
REMOTE_LOG_TIMEOUT_S: Final = 6.0
"""Timeout for another node's log lines. That node may have to start its worker process first."""
LOCAL_LOG_TIMEOUT_S: Final = 15.0
"""Timeout for this node's log lines. Clients time out after 20 s."""


async def describe_machine(call: ApiCall[NoInput]) -> MachineDescription:
    """Return details of a node's machine, and the names of its logs."""
    return await call.context.describe_machine()


async def read_log(call: ApiCall[LogRequest]) -> LogChunk:
    """Return part of a node's log. Nothing is changed."""
    return await call.context.read_log(call.body)


async def read_resource_log(call: ApiCall[ResourceLogRequest]) -> ResourceLog:
    """Return a resource's newest log lines from one node. Nothing is changed."""
    return await call.context.read_resource_log(call.body)


async def collect_resource_log(call: ApiCall[NoInput]) -> ResourceLog:
    """Return a resource's newest log lines from all nodes that are up.

    `after` is the cursor from an earlier response. It holds one timestamp per node, because clocks can differ.
    """
    context, view = call.context, call.context.view
    named = find_or_refuse(find_instance_resource, view, call.name).id
    resource, limit = strip_instance_suffix(named), parse_limit_parameter(call.query.get("limit")) or DEFAULT_LOG_LINES
    pairs = (one.partition(":") for one in call.query.get("after", "").split(","))
    after_us = {parse_uint(node): parse_uint(at_us) or 0 for node, _, at_us in pairs}

    async def query(node: NodeSpec) -> ResourceLog | None:
        request = ResourceLogRequest(resource=resource, limit=limit, after_us=after_us.get(node.node, 0))
        if node.node == context.node:
            try:
                async with asyncio.timeout(LOCAL_LOG_TIMEOUT_S):
                    return await context.read_resource_log(request)
            except Refused, TimeoutError:
                return None  # the lines of the other nodes are still useful
        if node.node not in view.authority.up():
            return None
        return await call.query_node(
            node, internal_api.READ_NODE_RESOURCE_LOG(str(node.node), body=request), REMOTE_LOG_TIMEOUT_S
        )

    nodes = [known.record for _, known in sorted(view.nodes.items()) if instance_node(named) in {0, known.record.node}]
    responses = list(zip(nodes, await asyncio.gather(*map(query, nodes)), strict=True))
    after_us |= {node.node: one.lines[-1].at_us for node, one in responses if one and one.lines}
    lines = (replace(line, node=node.name) for node, one in responses if one for line in one.lines)
    return ResourceLog(
        lines=tuple(sorted(lines, key=lambda line: line.at_us)[-limit:]),
        unreachable=tuple(node.name for node, one in responses if one is None),
        after=",".join(f"{node.node}:{after_us[node.node]}" for node in nodes if node.node in after_us),
    )


async def send_test_alert(call: ApiCall[NoInput]) -> AlertTestResult:
    """Send a test message to an alert receiver, from the node that handles the request."""
    return await alert_receivers.send_test_alert(call.context, call.name)
