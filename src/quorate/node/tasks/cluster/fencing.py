"""Power off unresponsive nodes with fence agents, and record that they are off.

`core.fencing` decides which nodes to fence. The cluster declares an unresponsive node down as soon as fencing succeeds
or the node's lease has certainly expired (`core.authority.failure_detection`).

Before each call of a fence agent, this module rereads the node's state from etcd, so that a recovered node is not
fenced. If etcd cannot be read, no node is fenced.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Callable
from functools import partial
from typing import Literal

from quorate.control.execution.fence_agents import FenceCaller
from quorate.core.authority.step_context import lease_times_of
from quorate.core.fencing.schedule import FenceSchedule
from quorate.core.fencing.targets import (
    FenceLevel,
    FenceTarget,
    fence_levels,
    fence_success_transaction,
    level_name,
    may_call_fence_agent,
    reboots,
    still_needs_fencing,
)
from quorate.core.membership.versions import is_virtual
from quorate.core.view.reasons import node_name
from quorate.model import keys
from quorate.model.base import CorruptData, decode
from quorate.model.cluster.fencing import FOUND_OFF, FenceAttempt, FenceDevice
from quorate.model.cluster.membership import MemberRecord, PowerOffAttestation
from quorate.model.messages.message import with_node_prefix
from quorate.node.context import NodeContext
from quorate.node.fence_attempts import attempt_fencing, record_fence_attempt
from quorate.node.log import log
from quorate.ports.fencing import FenceAgents
from quorate.ports.secret_keys import SecretKeys
from quorate.ports.store import StoreError
from quorate.runtime.clock import boot_time_s


class FencingTask:
    """Powers off unreachable nodes with their fence devices (STONITH), and records the results in the store."""

    def __init__(
        self, context: NodeContext, agents: FenceAgents, secret_keys: SecretKeys, now: Callable[[], float] = boot_time_s
    ) -> None:
        self._context = context
        self._view = context.view
        self._store = context.store
        self._caller = FenceCaller(agents, secret_keys)
        self._now = now
        self._schedule = FenceSchedule(context.node, context.view)
        self._called: set[FenceTarget] = set()
        self._unrecorded: list[tuple[int, FenceAttempt]] = []
        self.is_known_off: Callable[[FenceTarget], bool] = lambda _: False
        """Returns True if a fenced pair has powered the target off already, and is about to record that."""

    async def run(self) -> None:
        """After each iteration of the daemon's main loop, start fencing the nodes that need it. Never returns.

        Cancelling this task also cancels the fencing in progress.
        """
        context = self._context
        self._schedule = FenceSchedule(context.node, context.view)  # after an error, all fencing begins again
        async with asyncio.TaskGroup() as tasks:
            while True:
                due = self._schedule.take_due(
                    self._now(),
                    context.wall_time_s(),
                    context.timings,
                    context.heard(),
                    context.membership.awaited,
                    leads=context.leads(),
                )
                for target in due:
                    fencing = context.supervisor.run("fencing", partial(self.fence, target))
                    tasks.create_task(fencing, name=f"fencing of node {target.node}")
                await context.stepped()

    async def fence(self, target: FenceTarget) -> bool:
        """Fence the target node. Return True if all devices of one fencing level confirmed the power-off."""
        done = not self.is_known_off(target) and await self._try_levels(target)
        while self._unrecorded:
            await record_fence_attempt(self._context, *self._unrecorded.pop(0))
        if not done:
            self._schedule.record_failure(target, self._now(), was_called=target in self._called)
        self._called.discard(target)
        self._schedule.record_end(target)
        return done

    async def _try_levels(self, target: FenceTarget) -> bool:
        for level in fence_levels(self._view, target.node):
            if attempts := await self._try_level(target, level):
                by, was_off = level_name(level), all(one.was_off for one in attempts)
                if was_off and is_virtual(self._view, target.node):
                    await self._outwait_lease(target)
                async with asyncio.TaskGroup() as tasks:  # neither the proof nor the boot waits for the other
                    if reboots(level) and not was_off:
                        tasks.create_task(self._call(target, level[0], "on"))
                    await self._record_fenced(target, by, FOUND_OFF if was_off else "")
                log.info("fencing", detail=f"node {node_name(self._view, target.node)} was fenced by {by}")
                return True
            if not still_needs_fencing(self._view, target):
                return False
        name = node_name(self._view, target.node)
        authority = self._view.authority
        is_bounded = target.node in authority.up() and target.node not in authority.awaiting_fencing()
        rest = (
            "the cluster waits until its lease has expired" if is_bounded else "groups that require fencing must wait"
        )
        log.info("fencing", detail=f"no fence device confirmed that {with_node_prefix(name)} is off; {rest}")
        return False

    async def _outwait_lease(self, target: FenceTarget) -> None:
        """Wait until the node's lease is over. A guest that looks off may be saved, and resume with the rest of it."""
        if (known := self._view.authority.up().get(target.node)) is None:
            return
        wait_s = lease_times_of(known.record, self._context.timings.lease_times).declaration_wait_s
        with contextlib.suppress(TimeoutError):  # no wait declares a node down that keeps running
            async with asyncio.timeout(wait_s):
                while target.node in self._view.authority.up() and still_needs_fencing(self._view, target):
                    await self._context.stepped()

    async def _try_level(self, target: FenceTarget, level: FenceLevel) -> list[FenceAttempt]:
        """Return the successful call of each device; empty if the level has failed."""
        attempts = list[FenceAttempt]()
        for device in level:
            if device.delay_ms:
                await asyncio.sleep(device.delay_ms / 1000)
            for _ in range(1 + device.retries):
                if not await self._must_still_be_fenced(target):
                    return []
                if (attempt := await self._call(target, device, "off", may_power_on=reboots(level))).succeeded:
                    attempts.append(attempt)
                    break
            else:
                return []
        return attempts

    async def _must_still_be_fenced(self, target: FenceTarget) -> bool:
        """Return True if a direct read of etcd confirms that the target node must still be fenced.

        The cache is not used, because it could be stale and show a recovered node as unresponsive.
        """
        key = keys.member_key(target.node)
        try:
            item = (await self._store.read(keys=[key])).get(key)
            record = decode(item.value, MemberRecord, key) if item is not None else None
        except (StoreError, CorruptData) as problem:
            log.info("fencing", detail=f"node {target.node} is not fenced, because its state is not known: {problem}")
            return False
        return record is not None and may_call_fence_agent(self._view, record, target, self._context.heard())

    async def _call(
        self, target: FenceTarget, device: FenceDevice, action: Literal["off", "on"], *, may_power_on: bool = False
    ) -> FenceAttempt:
        self._called.add(target)
        node = target.node, node_name(self._view, target.node)
        attempt = await attempt_fencing(
            self._context, self._caller, device, node, action, self._now, may_power_on=may_power_on
        )
        if attempt.succeeded or action == "on":  # the history is written later, after the proof
            self._unrecorded.append((target.node, attempt))
        else:
            await record_fence_attempt(self._context, target.node, attempt)
        return attempt

    async def _record_fenced(self, target: FenceTarget, by: str, reason: str) -> None:
        """Record that the node is powered off. Retry until the write succeeds, because failovers may wait for it."""
        attestation = PowerOffAttestation(kind="fenced", by=by, at=self._context.wall_time(), reason=reason)
        while (decided := fence_success_transaction(self._view, target, attestation))[1]:
            try:
                if (await self._store.commit(*decided)).succeeded:
                    return
            except StoreError as problem:
                log.retry(
                    "fencing", detail=f"node {target.node} was fenced by {by}, but this is not recorded yet: {problem}"
                )
            await self._context.stepped()
