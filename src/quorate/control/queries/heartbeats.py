"""Show how often nodes send heartbeats to each other.

`control.queries.paths` shows which heartbeats really arrive.
"""

from __future__ import annotations

from quorate.core.authority.heartbeat_intervals import LOCALITIES
from quorate.core.network.discovery import heartbeat_settings_of
from quorate.core.timings.timing_advice import node_pairs_by_locality
from quorate.core.view.cluster_view import ClusterView
from quorate.model.cluster.nodes import ClusterSpec
from quorate.schema.objects import HeartbeatIntervalsView


def heartbeat_interval_views(view: ClusterView, cluster: ClusterSpec) -> tuple[HeartbeatIntervalsView, ...]:
    """Return the effective heartbeat timings for nodes in the same subnet, in different subnets and across sites."""
    settings, pairs = heartbeat_settings_of(cluster), node_pairs_by_locality(view)
    name = {node: known.record.name for node, known in view.nodes.items()}
    shown = []
    for distance in LOCALITIES:
        timings = settings.timings(distance)
        shown.append(
            HeartbeatIntervalsView(
                distance=distance,
                heartbeat_ms=round(timings.heartbeat_s * 1000),
                threshold=round(timings.suspicion_s / timings.heartbeat_s),
                suspicion_ms=round(timings.suspicion_s * 1000),
                pairs=tuple(f"{name[one]} - {name[other]}" for one, other in pairs[distance]),
            )
        )
    return tuple(shown)
