"""Resolve a partial partition, in which only some pairs of nodes lose heartbeats (design §4).

If all nodes still reach etcd, they would endlessly suspect each other and refute the suspicions. To end this, the
coordinator (the leader node) resigns or expels nodes, depending on the connectivity matrix.
"""

from __future__ import annotations

from collections.abc import Mapping

from quorate.model.base import LocalValue


class ResignAsCoordinator(LocalValue):
    """Remedy for a partial partition: the coordinator hands its role to a better connected node."""

    to: int


class ExpelNodes(LocalValue):
    """Remedy for a partial partition: the nodes outside the largest fully connected set must leave."""

    nodes: tuple[int, ...]


PartitionRemedy = ResignAsCoordinator | ExpelNodes


def symmetric_adjacency(rows: Mapping[int, frozenset[int]]) -> dict[int, frozenset[int]]:
    """Return a symmetric map of each node's heartbeat peers. A link counts if either end reports it."""
    complete: dict[int, set[int]] = {node: set(row) for node, row in rows.items()}
    for node, row in rows.items():
        for other in row:
            complete.setdefault(other, set()).add(node)
    return {node: frozenset(row) for node, row in complete.items()}


def maximum_clique(nodes: frozenset[int], pairs: Mapping[int, frozenset[int]], coordinator: int) -> frozenset[int]:
    """Return the largest fully connected set of nodes (a maximum clique).

    Among sets of equal size, one that contains the coordinator wins. If a tie remains, the lowest node numbers win. The
    search takes exponential time, so unrelated groups of broken links are searched separately.
    """
    kept: frozenset[int] = frozenset()
    waiting = set(nodes)
    while waiting:
        part: set[int] = set()
        reached = {min(waiting)}
        while reached:
            node = reached.pop()
            part.add(node)
            reached |= waiting - part - {node} - pairs.get(node, frozenset())
        waiting -= part
        kept |= _largest_in_part(part, pairs, coordinator)
    return kept


def _largest_in_part(nodes: set[int], pairs: Mapping[int, frozenset[int]], coordinator: int) -> frozenset[int]:
    best: tuple[int, int, list[int]] = (0, 0, [])

    def extend(chosen: list[int], open_nodes: list[int]) -> None:
        nonlocal best
        rank = (len(chosen), int(coordinator in chosen), [-node for node in sorted(chosen)])
        best = max(best, rank)
        if len(chosen) + len(open_nodes) < best[0]:
            return
        for index, node in enumerate(open_nodes):
            row = pairs.get(node, frozenset())
            extend([*chosen, node], [other for other in open_nodes[index + 1 :] if other in row])

    ordered = sorted(nodes, key=lambda node: (-len(pairs.get(node, frozenset()) & nodes), node))
    extend([], ordered)
    return frozenset(-node for node in best[2])


def choose_partition_remedy(
    coordinator: int, up: frozenset[int], rows: Mapping[int, frozenset[int]], written: Mapping[int, frozenset[int]]
) -> PartitionRemedy | None:
    """Return the remedy for a partial partition: the coordinator resigns, nodes are expelled, or None.

    `rows` maps each reachable node to the peers that its heartbeats list. `written` maps each node to the peers that it
    has reported in etcd.

    A node with no heartbeat path to the coordinator, not even an indirect one, is never expelled. Such a node still
    renews its lease through etcd, so only its heartbeat port is blocked.
    """
    pairs = symmetric_adjacency({**rows, **_written_pairs(up - rows.keys(), written)})
    up = frozenset(node for node in up if node == coordinator or pairs.get(node, frozenset()) & up)
    not_heard = up - rows.keys()
    if 2 * len(not_heard) > len(up) - 1:
        return _remedy_if_most_unreachable(coordinator, up, len(rows.keys() & up) - 1, written)
    # Most nodes are reachable, so it is the unreachable ones that are cut off.
    up &= _connected_component(coordinator, pairs)
    others = {node: up - {node} for node in up}
    if others[coordinator] <= pairs.get(coordinator, frozenset()):
        return None
    for node in sorted(up - {coordinator}):
        if others[node] <= pairs.get(node, frozenset()):
            return ResignAsCoordinator(node)
    kept = maximum_clique(up, pairs, coordinator)
    if coordinator not in kept:
        return ResignAsCoordinator(min(kept))
    return ExpelNodes(tuple(sorted(up - kept)))


def _connected_component(coordinator: int, pairs: Mapping[int, frozenset[int]]) -> frozenset[int]:
    found, new = {coordinator}, {coordinator}
    while new:
        new = {other for node in new for other in pairs.get(node, frozenset())} - found
        found |= new
    return frozenset(found)


def _written_pairs(not_heard: frozenset[int], written: Mapping[int, frozenset[int]]) -> dict[int, frozenset[int]]:
    """Return the two-way heartbeat links among the nodes `not_heard`. Unreported links count as working."""
    hears = {node: written.get(node, not_heard) & not_heard - {node} for node in not_heard}
    return {node: frozenset(other for other in row if node in hears[other]) for node, row in hears.items()}


def _remedy_if_most_unreachable(
    coordinator: int, up: frozenset[int], heard: int, written: Mapping[int, frozenset[int]]
) -> ResignAsCoordinator | None:
    """Choose a successor for a coordinator that reaches fewer than half of the other nodes; None if none.

    The successor must exchange heartbeats with at least half of the other nodes, according to etcd. No node is
    expelled, because the cause may be a blocked port instead of a partition.
    """
    best, maximum = 0, heard
    for node in sorted(up - {coordinator}):
        row = written.get(node, frozenset()) & (up - {coordinator})
        mutual = sum(1 for other in row if node in written.get(other, frozenset()))
        if mutual > maximum and 2 * mutual >= len(up) - 1:
            best, maximum = node, mutual
    return ResignAsCoordinator(best) if best else None
