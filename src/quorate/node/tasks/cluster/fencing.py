"""Power off unresponsive nodes with fence agents, and record that they are off (decision 0061).

`core.fencing` decides which nodes to fence. The cluster declares an unresponsive node down as soon as fencing succeeds
or the node's lease has certainly expired (`core.authority.failure_detection`).

Before each call of a fence agent, this module rereads the node's state from etcd, so that a recovered node is not
fenced. If etcd cannot be read, no node is fenced.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from functools import partial
from typing import Final

from quorate.control.execution.secret_values import decrypt_secrets
from quorate.core.fencing.targets import (
    FenceLevel,
    FenceTarget,
    agent_parameters,
    fence_action,
    fence_attempt_transaction,
    fence_levels,
    fence_success_transaction,
    fence_targets,
    fencing_delay_s,
    matches_fence_target,
    still_needs_fencing,
)
from quorate.core.view.reasons import node_name
from quorate.model import keys
from quorate.model.base import CorruptData, decode
from quorate.model.cluster.fencing import FenceAction, FenceAttempt, FenceDevice
from quorate.model.cluster.membership import MemberRecord
from quorate.model.messages.message import with_node_prefix
from quorate.node.context import NodeContext
from quorate.node.log import log
from quorate.ports.fencing import FenceAgentResult, FenceAgents
from quorate.ports.secret_keys import DecryptionError, SecretKeys
from quorate.ports.store import CommitOutcomeUnknown, StoreError
from quorate.runtime.clock import boot_time_s
from quorate.runtime.threads import in_thread

FENCE_RETRY_INTERVAL_S: Final = 30.0
SELF_FENCE_GRACE_S: Final = 25.0
"""How long a node that still sends heartbeats may take to stop its resources before it is fenced.

Most OCF agents declare a `stop` timeout of 20 s. Groups that fail over on lease expiry alone do not wait for this."""
MAX_WRITE_ATTEMPTS: Final = 5


class FencingTask:
    """Powers off unreachable nodes with their fence devices (STONITH), and records the results in the store."""

    def __init__(
        self, context: NodeContext, agents: FenceAgents, secret_keys: SecretKeys, now: Callable[[], float] = boot_time_s
    ) -> None:
        self._context = context
        self._view = context.view
        self._store = context.store
        self._agents = agents
        self._secret_keys = secret_keys
        self._now = now
        self._target_since: dict[FenceTarget, float] = {}
        """For each node to be fenced, when this node first noticed that, in seconds since boot."""
        self._started: set[FenceTarget] = set()
        self._unrecorded: list[tuple[int, FenceAttempt]] = []

    async def run(self) -> None:
        """After each iteration of the daemon's main loop, start fencing the nodes that need it. Never returns.

        Cancelling this task also cancels the fencing in progress.
        """
        self._started.clear()  # after an error of this task, all fencing begins again
        async with asyncio.TaskGroup() as tasks:
            while True:
                self._started = {target for target in self._started if still_needs_fencing(self._view, target)}
                for target in self._due():
                    self._started.add(target)
                    fencing = self._context.supervisor.run("fencing", partial(self.fence, target))
                    tasks.create_task(fencing, name=f"fencing of node {target.node}")
                await self._context.stepped()

    def _due(self) -> tuple[FenceTarget, ...]:
        now, found = self._now(), fence_targets(self._view, self._context.node, leads=self._context.leads())
        self._target_since = {target: self._target_since.get(target, now) for target in found}
        return tuple(
            target
            for target, since in self._target_since.items()
            if target not in self._started
            and target.node not in self._context.membership.awaited
            and now - since >= fencing_delay_s(self._view, target, self._context.timings)
            and not self._has_restarted(target)
            and (now - since >= SELF_FENCE_GRACE_S or not self._is_self_fencing(target))
        )

    def _is_self_fencing(self, target: FenceTarget) -> bool:
        peer = (target.node, target.incarnation)
        return any(one.peer == peer and not (one.up or one.silent) for one in self._context.heard())

    def _has_restarted(self, target: FenceTarget) -> bool:
        """Return True if the target node's heartbeats show that it has restarted since it was suspected."""
        return any(
            one.peer.node == target.node and one.peer.incarnation != target.incarnation and not one.silent
            for one in self._context.heard()
        )

    async def fence(self, target: FenceTarget) -> bool:
        """Fence the target node. Return True if all devices of one fencing level confirmed the power-off."""
        done = await self._try_levels(target)
        while self._unrecorded:
            await self._record_attempt(*self._unrecorded.pop(0))
        if not done and not target.suspicion:
            await asyncio.sleep(FENCE_RETRY_INTERVAL_S)
            self._started.discard(target)  # try again as long as a group waits for the proof
        return done

    async def _try_levels(self, target: FenceTarget) -> bool:
        for level in fence_levels(self._view, target.node):
            if await self._try_level(target, level):
                by = " and ".join(device.name for device in level)
                await self._record_fenced(target, by)
                log.info("fencing", detail=f"node {node_name(self._view, target.node)} was fenced by {by}")
                return True
            if not still_needs_fencing(self._view, target):
                return False
        name = node_name(self._view, target.node)
        rest = (
            "the cluster waits until its lease has expired"
            if target.suspicion
            else "groups that require more proof than an expired lease must wait"
        )
        log.info("fencing", detail=f"no fence device confirmed that {with_node_prefix(name)} is off; {rest}")
        return False

    async def _try_level(self, target: FenceTarget, level: FenceLevel) -> bool:
        for device in level:
            if device.delay_ms:
                await asyncio.sleep(device.delay_ms / 1000)
            for _ in range(1 + device.retries):
                if not await self._must_still_be_fenced(target):
                    return False
                if await self._call(target, device, fence_action(level, device)):
                    break
            else:
                return False
        return True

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
        return record is not None and matches_fence_target(record, target)

    async def _call(self, target: FenceTarget, device: FenceDevice, action: FenceAction) -> bool:
        name = node_name(self._view, target.node)
        at, began = self._context.wall_time(), self._now()
        try:
            secrets = await in_thread(decrypt_secrets, device, self._secret_keys)
        except DecryptionError as problem:
            result = FenceAgentResult(None, str(problem))
        else:
            inputs = agent_parameters(device, secrets, target.node, name, action)
            result = await self._agents.call(device.agent, inputs, float(device.timeout_s))
        succeeded = result.status == 0
        attempt = FenceAttempt(
            at=at,
            device=device.name,
            action=action,
            succeeded=succeeded,
            duration_ms=round((self._now() - began) * 1000),
            by=self._context.node,
            detail="" if succeeded else result.detail or f"exit status {result.status}",
        )
        if succeeded:  # the history is written later, after the proof
            self._unrecorded.append((target.node, attempt))
        else:
            await self._record_attempt(target.node, attempt)
        return succeeded

    async def _record_fenced(self, target: FenceTarget, by: str) -> None:
        """Record that the node is powered off. Retry until the write succeeds, because failovers may wait for it."""
        while (decided := fence_success_transaction(self._view, target, by, self._context.wall_time()))[1]:
            try:
                if (await self._store.commit(*decided)).succeeded:
                    return
            except StoreError as problem:
                log.retry(
                    "fencing", detail=f"node {target.node} was fenced by {by}, but this is not recorded yet: {problem}"
                )
            await self._context.stepped()

    async def _record_attempt(self, node: int, attempt: FenceAttempt) -> None:
        for _ in range(MAX_WRITE_ATTEMPTS):
            guards, writes = fence_attempt_transaction(self._view, node, attempt)
            if not writes:
                return
            try:
                if (await self._store.commit(guards, writes)).succeeded:
                    return
            except CommitOutcomeUnknown:
                pass
            except StoreError as problem:
                log.retry("fencing", detail=f"the result of a fence device could not be recorded: {problem}")
                return
            await self._context.stepped()
