"""Shut this node down when it is evicted from the cluster.

The node stops cleanly, but keeps its etcd member running until that member is removed. With two voters, the removal
needs both votes. The node then exits and archives its state directory. A node that was down during its eviction
archives the directory at its next start.
"""

from __future__ import annotations

import asyncio
from typing import Final

from quorate.core.membership.eviction_steps import is_ready_for_eviction
from quorate.model.cluster.nodes import EvictedNode
from quorate.node.context import NodeContext
from quorate.node.daemon.run_loop import RunLoop
from quorate.node.daemon.shutdown import GracefulShutdown, archive_suffix_if_destroyed
from quorate.node.log import log

NODE_REMOVAL_TIMEOUT_S: Final = 30.0
"""How long an evicted node waits, after it has left, for the store to unlist it.

After that the cluster removes the node without its help, if it can continue without the node's vote."""


class SelfEvictionHandler:
    """Handles the eviction of this node."""

    def __init__(self, context: NodeContext, run_loop: RunLoop, shutdown: GracefulShutdown) -> None:
        self._context = context
        self._run_loop = run_loop
        self._shutdown = shutdown
        self._has_reported = False

    @property
    def is_removed(self) -> bool:
        """True if this node is missing from the cluster's node list. False while that list has not been read."""
        return not self._context.view.authority.is_listed(self._context.node)

    def check(self) -> None:
        """Begin shutting down if this node is being evicted or its cluster is being destroyed."""
        context = self._context
        if self.is_removed:
            self._handle_unlisted()
        elif archive_suffix_if_destroyed(self._context) and not self._shutdown.in_progress:
            name = context.saved_cluster.cluster.name
            log.warning(
                "cluster destroyed", detail=f"cluster {name} is being destroyed; this node stops and keeps its files"
            )
            self._run_loop.spawn(self._shutdown.run())
        elif is_ready_for_eviction(context.view, context.node) and context.is_up() and not self._shutdown.in_progress:
            log.info("own eviction", detail="this node is evicted: it leaves the cluster")
            self._run_loop.spawn(self._shutdown.run(after=self.wait_until_removed))

    async def wait_until_removed(self) -> None:
        """Wait until the cluster no longer lists this node. Its etcd member keeps running meanwhile."""
        try:
            async with asyncio.timeout(NODE_REMOVAL_TIMEOUT_S):
                while not self.is_removed:
                    await self._context.stepped()
        except TimeoutError:
            log.warning(
                "own eviction", detail="the cluster has not removed this node yet; it stops, and is removed without it"
            )

    def _handle_unlisted(self) -> None:
        context = self._context
        eviction = context.view.evicted.get(context.node)
        if eviction is not None:
            self.on_evicted(eviction.record)
        elif not self._has_reported:
            self._has_reported = True
            name = context.saved_cluster.cluster.name
            log.warning(
                "node not listed",
                detail=f"cluster {name} does not list this node, and does not say that it was evicted; it takes no "
                "part",
                code="node_not_listed",
                remedy="the cluster database may be an old copy; to use this machine again: stop the node, then "
                "quorate node cleanup --yes",
            )

    def on_evicted(self, record: EvictedNode) -> None:
        """Stop this node and archive its state directory, because the cluster reports that it was evicted."""
        if self._has_reported:
            return
        self._has_reported = True
        context = self._context
        name = context.saved_cluster.cluster.name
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
        self._run_loop.exit(stop_node=True, archive_state=f"node-{record.node}")
