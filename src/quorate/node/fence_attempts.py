"""Call a fence device, and record the call in the history of its node."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final, Literal

from quorate.control.execution.fence_agents import FenceCaller
from quorate.core.fencing.targets import (
    fence_attempt_transaction,
)
from quorate.model.cluster.fencing import FenceAttempt, FenceDevice
from quorate.node.context import NodeContext
from quorate.node.log import log
from quorate.ports.store import CommitOutcomeUnknown, StoreError
from quorate.runtime.clock import boot_time_s

MAX_WRITE_ATTEMPTS: Final = 5


async def attempt_fencing(
    context: NodeContext,
    caller: FenceCaller,
    device: FenceDevice,
    node: tuple[int, str],
    action: Literal["off", "on"],
    now: Callable[[], float] = boot_time_s,
    *,
    may_power_on: bool = False,
) -> FenceAttempt:
    """Call a device for the node with this number and name, and return the entry for its history."""
    at, began = context.wall_time(), now()
    member = context.view.authority.members.get(node[0])
    if action == "off":
        result = await caller.power_off(device, *node, may_power_on=may_power_on)
    else:
        result = await caller.call(device, *node, action)
    return FenceAttempt(
        at=at,
        device=device.name,
        action=action,
        succeeded=result.status == 0,
        duration_ms=round((now() - began) * 1000),
        by=context.node,
        detail=result.failure,
        was_off=result.was_off,
        incarnation=member.record.incarnation if member else "",
    )


async def record_fence_attempt(context: NodeContext, node: int, attempt: FenceAttempt) -> None:
    """Add an attempt to the node's fence history. Give up if the store does not respond."""
    for _ in range(MAX_WRITE_ATTEMPTS):
        try:
            if (await context.store.commit(*fence_attempt_transaction(context.view, node, attempt))).succeeded:
                return
        except CommitOutcomeUnknown:
            pass
        except StoreError as problem:
            log.retry("fencing", detail=f"the result of a fence device could not be recorded: {problem}")
            return
        await context.stepped()
