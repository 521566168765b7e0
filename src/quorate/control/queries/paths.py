"""Show the heartbeat connectivity between all nodes on each network, with latency and packet loss.

Each node measures the heartbeats that it receives. The API collects these measurements, and passes them to this module.
If a node does not respond, its paths are shown as last recorded in etcd, without measurements.
"""

from __future__ import annotations

from collections.abc import Iterable

from quorate.control.execution.context import Context
from quorate.control.execution.read_context import cache_freshness
from quorate.core.authority.heartbeat_intervals import HeartbeatSettings, Locality, locality_of
from quorate.core.authority.timings import HeartbeatTiming
from quorate.core.network.discovery import heartbeat_settings_of, networks_without_heartbeats, node_locations
from quorate.core.network.paths import PathState
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model.base import replace
from quorate.model.cluster.nodes import NodeSpec
from quorate.schema.networks import HeartbeatPathMatrix, HeartbeatPathView, NodeHeartbeatPaths, ReceivedHeartbeat


def local_heartbeat_paths(context: Context) -> NodeHeartbeatPaths:
    """Return this node's heartbeat statistics for each peer and network."""
    nodes = context.view.nodes
    shown = tuple(_path(context.view, context.node, path) for path in context.paths() if path.node in nodes)
    return NodeHeartbeatPaths(node=context.node, paths=shown)


def running_peers(context: Context) -> tuple[NodeSpec, ...]:
    """Return the other nodes that are up, so that the API can query their heartbeat statistics."""
    up = context.view.authority.up()
    return tuple(k.record for n, k in sorted(context.view.nodes.items()) if n in up and n != context.node)


def build_path_matrix(context: Context, reported: Iterable[NodeHeartbeatPaths]) -> HeartbeatPathMatrix:
    """Return the heartbeat connectivity between all nodes that are up, for each network.

    `reported` contains the responses of other nodes. The paths of nodes that did not respond come from the store.
    """
    view = context.view
    responses = {one.node: one for one in (local_heartbeat_paths(context), *reported)}
    paths = [path for one in responses.values() for path in one.paths]
    for node in running_peers(context):
        if node.node not in responses:
            paths += _recorded_paths(view, node.node)
    up = {node_name(view, node): node for node in view.authority.up()}
    shown = sorted((p for p in paths if p.sender in up), key=lambda p: (p.network, up.get(p.hearer, 0), up[p.sender]))
    return HeartbeatPathMatrix(as_of=cache_freshness(context), paths=tuple(shown))


def _path(view: ClusterView, receiver: int, path: PathState) -> HeartbeatPathView:
    distance, pace = _heartbeat_interval(view, receiver, path.node)
    return HeartbeatPathView(
        distance=distance,
        heartbeat_ms=round(pace.heartbeat_s * 1000),
        silence_limit_ms=round(pace.suspicion_s * 1000),
        network=path.network,
        hearer=node_name(view, receiver),
        sender=node_name(view, path.node),
        heard=path.heard,
        measured=True,
        round_trip_us=path.round_trip_us,
        expected=path.expected,
        missing=path.missing,
        loss=round(path.missing / path.expected, 4) if path.expected else 0.0,
        silent_ms=path.silent_ms,
        history=tuple(ReceivedHeartbeat(serial=serial, before_loss_ms=ago) for serial, ago in path.history),
    )


def _heartbeat_interval(view: ClusterView, one: int, other: int) -> tuple[Locality, HeartbeatTiming]:
    specs = [view.nodes[node].record for node in (one, other) if node in view.nodes]
    locations = node_locations(specs, networks_without_heartbeats(view))
    distance: Locality = locality_of(locations[one], locations[other]) if len(locations) > 1 else "same_subnet"
    settings = heartbeat_settings_of(view.cluster.record) if view.cluster else HeartbeatSettings()
    return distance, settings.timings(distance).pace


def _recorded_paths(view: ClusterView, receiver: int) -> list[HeartbeatPathView]:
    known, member = view.paths.get(receiver), view.authority.members.get(receiver)
    if known is None or member is None or known.record.incarnation != member.record.incarnation:
        return []
    found = []
    for network_id, heard in known.record.heard.items():
        network = view.networks.get(network_id)
        for sender in view.authority.up() if network is not None else ():
            if (
                sender != receiver
                and network is not None
                and network.record.name in view.nodes[sender].record.addresses
            ):
                unmeasured = PathState(sender, network.record.name, sender in heard, -1, -1, expected=0, missing=0)
                found.append(replace(_path(view, receiver, unmeasured), measured=False))
    return found
