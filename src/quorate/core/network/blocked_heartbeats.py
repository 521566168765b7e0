"""Find pairs of live nodes between which heartbeats are blocked, for example by a firewall.

Each node reports in etcd whose heartbeats it receives. Heartbeats are also missing briefly when a node dies or starts.
So a pair counts as blocked only if heartbeats stay missing for longer than it takes to declare a node down.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from quorate.core.authority.timings import Timings
from quorate.core.quorum.votes import MAX_VOTERS
from quorate.core.view.cluster_view import ClusterView

NodePair = tuple[int, int]
"""A (receiver, sender) pair of nodes between which heartbeats do not arrive."""


def are_path_reports_staggered(view: ClusterView) -> bool:
    """Return True if the cluster is so large that nodes stagger their reports of heartbeat connectivity."""
    return len(view.nodes) > MAX_VOTERS


def path_report_delay_s(view: ClusterView, node: int, timings: Timings) -> float:
    """Return a node's delay in seconds before it reports its heartbeat connectivity to etcd.

    When a node joins or fails, every other node writes a new status, and all nodes must read all of them. So in a large
    cluster these writes are staggered, and begin only when the failover is over.
    """
    if not are_path_reports_staggered(view):
        return 0.0
    return 2 * (timings.takeover_bound_s + sum(other < node for other in view.nodes) * timings.heartbeat_s)


def find_blocked_pairs(view: ClusterView) -> frozenset[NodePair]:
    """Return each (receiver, sender) pair of live nodes whose heartbeats arrive on no network."""
    up = view.authority.up()
    received_by_node = {node: _received(view, node) for node in up if view.authority.reachable_peers(node) is not None}
    return frozenset(
        (node, other)
        for node, received in received_by_node.items()
        for other in received_by_node.keys() - received - {node}
    )


def find_blocked_joiners(view: ClusterView) -> frozenset[NodePair]:
    """Return (coordinator, node) for each joining node without two-way heartbeats with the coordinator."""
    coordinator = view.authority.coordinator
    leader = coordinator.record.node if coordinator is not None else 0
    heard = view.authority.reachable_peers(leader)
    if heard is None:
        return frozenset()
    passing = heard - one_way_peers(view, leader)
    return frozenset((leader, node) for node in view.authority.joins.keys() - view.authority.up().keys() - passing)


def possibly_down_nodes(view: ClusterView) -> frozenset[int]:
    """Return the unreachable nodes that still count as up, because failover is suspended or waits for fencing."""
    if view.authority.expulsions_left != 0:
        return view.authority.awaiting_fencing()
    return frozenset(node for node, known in view.authority.up().items() if known.record.suspicion is not None)


def is_blocked_from_joining(view: ClusterView, node: int) -> bool:
    """Return True if the node asks to join, but its heartbeats with the coordinator are persistently blocked."""
    coordinator = view.authority.coordinator
    return (
        coordinator is not None
        and (coordinator.record.node, node) in find_blocked_joiners(view) & view.observed.blocked_pairs
    )


def one_way_peers(view: ClusterView, node: int) -> frozenset[int]:
    """Return the peers that `node` receives heartbeats from, but that receive none from `node`."""
    return frozenset(peer for peers in view.paths[node].record.blocked.values() for peer in peers)


def _received(view: ClusterView, node: int) -> frozenset[int]:
    known = view.paths.get(node)
    if known is None:
        return frozenset()
    rows: Iterable[Mapping[str, tuple[int, ...]]] = (known.record.heard, known.record.blocked)
    return frozenset(peer for row in rows for peers in row.values() for peer in peers)


class BlockedPairTimers:
    """Measures how long heartbeats have been blocked between each pair of nodes, according to the store."""

    def __init__(self) -> None:
        self._since: dict[tuple[NodePair, tuple[str, str], tuple[str, str]], float] = {}
        self._state_since: dict[tuple[int, tuple[str, str]], float] = {}

    def update(
        self, view: ClusterView, now: float, timeout_s: float, report_delay_s: float = 0.0
    ) -> frozenset[NodePair]:
        """Return the node pairs blocked for at least `timeout_s`. A pair's timer restarts if either node rejoins.

        After a join, the other nodes have `report_delay_s` more to report that they hear the node.
        """
        states = {node: _membership_state(view, node) for node in {*view.authority.up(), *view.authority.joins}}
        self._state_since = {key: self._state_since.get(key, now) for key in states.items()}
        pairs = find_blocked_pairs(view) | find_blocked_joiners(view)
        found = {(pair, _membership_state(view, pair[0]), _membership_state(view, pair[1])) for pair in pairs}
        self._since = {key: self._since.get(key, now) for key in found}
        new = {node for (node, _), since in self._state_since.items() if now - since < timeout_s + report_delay_s}
        return frozenset(
            pair for (pair, _, _), since in self._since.items() if now - since >= timeout_s and new.isdisjoint(pair)
        )


def _membership_state(view: ClusterView, node: int) -> tuple[str, str]:
    up, join_request = view.authority.up().get(node), view.authority.joins.get(node)
    if up is not None:
        return "up", up.record.incarnation
    return "asks", join_request.record.incarnation if join_request is not None else ""
