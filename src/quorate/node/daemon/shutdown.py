"""Stop a node cleanly: move groups away, take the rest offline, then leave the cluster.

The node marks itself as stopping in etcd, and the cluster then moves its groups. An interrupted stop can resume.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Awaitable, Callable

from quorate.core.placement.choose import placement_violation
from quorate.core.quorum.vote_of_stopping_node import should_drop_vote_on_stop
from quorate.model import keys
from quorate.model.base import encode, replace
from quorate.model.records import Put, unchanged_guard
from quorate.node.context import NodeContext
from quorate.node.daemon.decisions.loop import DaemonStateMachine
from quorate.node.daemon.run_loop import RunLoop
from quorate.node.log import log
from quorate.ports.store import StoreError

CHECK_INTERVAL_S = 0.02
STORE_WRITE_TIMEOUT_S = 5.0
"""How long a stopping node waits for a store that accepts no writes.

Without the store no group can move, and only the sentinel can report that this node has left. When a whole cluster
stops, its last nodes have no working store."""

VOTE_REMOVAL_TIMEOUT_S = 10.0
"""How long a stopping node waits for the removal of its vote. etcd may need 5 s for that.

The vote is removed only if the other nodes could not continue otherwise."""


class GracefulShutdown:
    """Stops this node cleanly."""

    def __init__(
        self,
        context: NodeContext,
        run_loop: RunLoop,
        decisions: DaemonStateMachine,
        hand_overs: tuple[Callable[[], Awaitable[None]], ...] = (),
    ) -> None:
        """`hand_overs` are async callbacks that run in order, after the groups stop and before the node leaves."""
        self._context = context
        self._run_loop = run_loop
        self._decisions = decisions
        self._hand_overs = hand_overs
        self.in_progress = False

    async def run(self, after: Callable[[], Awaitable[None]] | None = None) -> None:
        """Move groups away, take the rest offline, leave the cluster, call `after`, and exit the daemon."""
        if self.in_progress:
            return
        self.in_progress = True
        context = self._context
        timeout_s = context.settings.shutdown_limit_s / 2
        log.info("shutdown", detail="the node is stopping")
        try:
            async with asyncio.timeout(timeout_s):
                async with asyncio.timeout(STORE_WRITE_TIMEOUT_S):
                    await self._record_stopping()
                while self._has_movable_groups():
                    await context.stepped()
        except TimeoutError:
            log.warning("shutdown", detail="groups did not leave in time; they are taken offline here")
        self._decisions.take_all_offline()
        self._run_loop.step()
        try:
            async with asyncio.timeout(timeout_s):
                while not all(run.is_stopped() for run in self._decisions.runs.values()):
                    await context.stepped()
            for hand_over in self._hand_overs:
                await hand_over()
            await self._wait_until_vote_removed()
            async with asyncio.timeout(min(timeout_s, STORE_WRITE_TIMEOUT_S)):
                self._decisions.leave()
                self._run_loop.step()
                while not self._decisions.has_left:
                    await context.stepped()
        except TimeoutError:
            log.warning("shutdown", detail="the node could not leave in time; its sentinel kills the rest")
        if after is not None:
            await after()
        else:
            await self._wait_for_others(timeout_s)
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(STORE_WRITE_TIMEOUT_S):
                await context.saved_cluster_file.flush()
        restart = context.view.node_intent(context.node).restarting
        self._run_loop.exit(stop_node=True, archive_state=archive_suffix_if_destroyed(context), restart=restart)

    async def _wait_until_vote_removed(self) -> None:
        context, view = self._context, self._context.view
        try:
            async with asyncio.timeout(VOTE_REMOVAL_TIMEOUT_S):
                while should_drop_vote_on_stop(view, context.node) and (
                    context.node in view.authority.voters | view.authority.pending_voters
                ):
                    await context.stepped()
        except TimeoutError:
            log.warning(
                "shutdown",
                detail="this node still has its vote: the others may have to stop their groups until it is back",
            )

    async def _wait_for_others(self, timeout_s: float) -> None:
        """During a full cluster shutdown, keep the local etcd member running until all other nodes have left.

        Otherwise the last nodes would lose quorum and could not record their clean stop. The wait ends after about
        `timeout_s`, or earlier if the other nodes' heartbeats cease.
        """
        view, now_s = self._context.view, asyncio.get_running_loop().time
        heard_at_s = now_s()
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(timeout_s + STORE_WRITE_TIMEOUT_S):
                while view.authority.up() and all(view.node_intent(node).stopping for node in view.authority.up()):
                    if any(map(self._context.receives_heartbeats_from, view.authority.up())):
                        heard_at_s = now_s()
                    elif now_s() - heard_at_s >= STORE_WRITE_TIMEOUT_S:
                        break
                    await self._context.stepped()
                else:
                    return
        log.info("shutdown", detail="another node that is stopping takes long; it is not waited for")

    async def _record_stopping(self) -> None:
        context = self._context
        key = f"{keys.INTENT_NODE}{context.node}"
        while not context.view.node_intent(context.node).stopping:
            known = context.view.node_intents.get(context.node)
            previous = context.view.node_intent(context.node)
            intent = replace(previous, stopping=True, requested_at_s=context.wall_time_s())
            try:
                await context.store.commit([unchanged_guard(key, known)], [Put(key, encode(intent))])
            except StoreError as problem:
                log.retry(
                    "shutdown", detail=f"the cluster database cannot record yet that the node is stopping: {problem}"
                )
                await asyncio.sleep(10 * CHECK_INTERVAL_S)
            await asyncio.sleep(CHECK_INTERVAL_S)

    def _has_movable_groups(self) -> bool:
        view, node = self._context.view, self._context.node
        for group, known in view.assignments.items():
            spec = view.groups.get(group)
            if known.record.owner != node or spec is None:
                continue
            others = (other for other in view.authority.members if other != node)
            if any(placement_violation(view, spec.record, other) is None for other in others):
                return True
        return False


def archive_suffix_if_destroyed(context: NodeContext) -> str:
    """Return the suffix for archiving the state directory, or "" unless the cluster is being destroyed."""
    cluster = context.view.cluster
    return f"node-{context.node}" if cluster is not None and cluster.record.destroyed is not None else ""
