"""Handlers for people who look for a fault: logs and facts of single nodes, and tests of alerts."""

from __future__ import annotations

from quorate.api.call import Call, NoInput
from quorate.control.cluster import alert_receivers
from quorate.schema.alerts import AlertTest
from quorate.schema.support import LogPart, LogRequest, MachineDescription


async def describe_machine(call: Call[NoInput]) -> MachineDescription:
    """Return facts about the machine of a node, and the names of its logs."""
    return await call.context.describe_machine()


async def read_log(call: Call[LogRequest]) -> LogPart:
    """Return a part of a log of a node. Nothing is changed."""
    return await call.context.read_log(call.body)


async def check_receiver(call: Call[NoInput]) -> AlertTest:
    """Send a test message to a receiver of alerts, from the node that answers."""
    return await alert_receivers.check_receiver(call.context, call.name)
