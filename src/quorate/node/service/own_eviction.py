"""Let this node leave the cluster when it is evicted, and end it when it is not listed any more (behaviours 02 §5.3).

An evicted node that is up first leaves the cluster as in a clean stop. Its member of the database runs on until the
vote is removed, because with two voters, every change of votes needs both members. When the database does not list the
evicted node any more, all its processes end, and the sentinel renames its state folder. If the machine was down during
the eviction, the same happens at its next start.

The coordinator removes the records of an evicted node from the database (`node.tasks.evictions`). After every change of
the database, this module checks if the node is still listed.
"""

from __future__ import annotations

import asyncio
from typing import Final

from quorate.core.membership.eviction_steps import may_leave
from quorate.model.nodes import EvictedNode
from quorate.node.context import NodeContext
from quorate.node.log import log
from quorate.node.service.run_loop import RunLoop
from quorate.node.service.shutdown import Shutdown, destroyed_suffix

WAIT_S: Final = 30.0
"""Seconds that an evicted node waits after it has left, until the database does not list it any more.

After that time, the cluster removes the node without its help, if the cluster can go on without the node's vote.
"""


class OwnEviction:
    """Does what this node itself must do when it is evicted."""

    def __init__(self, context: NodeContext, run_loop: RunLoop, shutdown: Shutdown) -> None:
        self._context = context
        self._run_loop = run_loop
        self._shutdown = shutdown
        self._has_reported = False

    @property
    def unlisted(self) -> bool:
        """True if the database was read and does not list this node.

        A node whose record is damaged counts as listed.
        """
        return not self._context.view.authority.is_listed(self._context.node)

    def check(self) -> None:
        """Check if this node is evicted or its cluster is being destroyed, and take the next step."""
        context = self._context
        if self.unlisted:
            self._end_unlisted_node()
        elif destroyed_suffix(self._context) and not self._shutdown.under_way:
            name = context.replica.cluster.name
            log.warning(
                "cluster destroyed", detail=f"cluster {name} is being destroyed; this node stops and keeps its files"
            )
            self._run_loop.spawn(self._shutdown.run())
        elif may_leave(context.view, context.node) and context.is_up() and not self._shutdown.under_way:
            log.info("own eviction", detail="this node is evicted: it leaves the cluster")
            self._run_loop.spawn(self._shutdown.run(after=self.wait_unlisted))

    async def wait_unlisted(self) -> None:
        """Wait until the cluster does not list this node any more. Its database member runs on meanwhile."""
        try:
            async with asyncio.timeout(WAIT_S):
                while not self.unlisted:
                    await self._context.stepped()
        except TimeoutError:
            log.warning(
                "own eviction", detail="the cluster has not removed this node yet; it stops, and is removed without it"
            )

    def _end_unlisted_node(self) -> None:
        context = self._context
        eviction = context.view.evicted.get(context.node)
        if eviction is not None:
            self.evicted(eviction.record)
        elif not self._has_reported:
            self._has_reported = True
            name = context.replica.cluster.name
            log.warning(
                "node not listed",
                detail=f"cluster {name} does not list this node, and does not say that it was evicted; it takes no "
                "part",
                code="node_not_listed",
                remedy="the cluster database may be an old copy; to use this machine again: stop the node, then "
                "quorate node cleanup --yes",
            )

    def evicted(self, record: EvictedNode) -> None:
        """End this node and rename its state folder, because the cluster reports that this node was evicted."""
        if self._has_reported:
            return
        self._has_reported = True
        context = self._context
        name = context.replica.cluster.name
        evicted = f"this node, {record.name}, was evicted from cluster {name} at {record.at}"
        by = (record.author or "somebody") + (f" ({record.reason})" if record.reason else "")
        log.warning(
            "own eviction",
            detail=f"{evicted} by {by}",
            code="node_evicted",
            where=str(context.file_paths.state),
            remedy="the state directory of this machine was renamed and kept; to let the machine join again: quorate "
            "token create on a node of the cluster, then quorate node join here",
        )
        self._run_loop.end(stop_node=True, archive_state=f"node-{record.node}")
