"""Adapt this node's heartbeat intervals to the current configuration.

`core.authority.heartbeat_intervals` computes the intervals. This module passes them to the sentinel, the node's
supervisor process, which sends the heartbeats.
"""

from __future__ import annotations

from quorate.core.network.discovery import heartbeat_intervals_of, timings_of
from quorate.node.context import NodeContext
from quorate.wire import sentinel_channel as channel


class HeartbeatIntervalUpdater:
    """Computes the intervals of this node's heartbeats, and sends them to the sentinel."""

    def __init__(self, context: NodeContext) -> None:
        self._context = context
        self._last_sent: channel.SetHeartbeatTimings | None = None
        self._use()

    def update(self) -> None:
        """Recompute the heartbeat intervals from the cache, and send them to the sentinel if they have changed."""
        pace = self._use()
        if pace != self._last_sent:
            self._last_sent = pace
            self._context.send_to_sentinel(pace)

    def _use(self) -> channel.SetHeartbeatTimings:
        context, view = self._context, self._context.view
        cluster = view.cluster.record if view.cluster else context.saved_cluster.cluster
        quiet = context.non_heartbeat_networks()
        paces = heartbeat_intervals_of(cluster, context.node, context.nodes(), quiet)
        membership = context.membership
        context.timings = membership.timings = timings_of(cluster).with_heartbeat(paces.slowest)
        membership.paces = paces
        context.etcd_client.set_connect_timeout(context.timings.connect_timeout_s)
        return channel.SetHeartbeatTimings(
            timings_of(cluster),
            {
                node: (round(pace.heartbeat_s * 1000, 3), round(pace.suspicion_s * 1000, 3))
                for node, pace in sorted(paces.by_node.items())
                if pace != paces.base  # otherwise each join would change the timings and wake all peers twice
            },
        )
