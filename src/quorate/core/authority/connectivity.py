"""Resolve a partial partition, in which only some nodes cannot hear each other (design §4, after rule 14).

If such nodes all reach the store, suspicions would be written and cleared without end. The decision is a pure function
of a matrix that says which node hears which.
"""

from __future__ import annotations

from collections.abc import Mapping

from quorate.model.base import LocalValue


class Resign(LocalValue):
    """Remedy: the coordinator hands its role to a better connected node."""

    to: int


class Expel(LocalValue):
    """Remedy: the nodes outside the largest fully connected set must stop their resources and leave."""

    nodes: tuple[int, ...]


Remedy = Resign | Expel


def mutual_pairs(rows: Mapping[int, frozenset[int]]) -> dict[int, frozenset[int]]:
    """Return each node's heartbeat peers. Two nodes are peers if at least one of them says so."""
    complete: dict[int, set[int]] = {node: set(row) for node, row in rows.items()}
    for node, row in rows.items():
        for other in row:
            complete.setdefault(other, set()).add(node)
    return {node: frozenset(row) for node, row in complete.items()}


def largest_connected(nodes: frozenset[int], pairs: Mapping[int, frozenset[int]], coordinator: int) -> frozenset[int]:
    """Return the largest set of nodes that all hear each other (a maximum clique).

    Ties go to the set with the coordinator, then to the set with the lowest ids. Partitions that share no node are
    searched separately: one search through 14 of them took 3 s, and each further one would double the time.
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


def choose_remedy(
    coordinator: int, up: frozenset[int], rows: Mapping[int, frozenset[int]], written: Mapping[int, frozenset[int]]
) -> Remedy | None:
    """Decide what the coordinator does if it and some nodes that are up do not hear each other.

    `rows[n]` are the nodes that n hears and that hear n, according to n's heartbeats. A node that the coordinator does
    not hear has no entry in `rows`. `written[n]` are the nodes that n hears, as n wrote to the store. Return None if
    the coordinator hears all nodes, or if no remedy would improve connectivity.

    A node may exchange heartbeats with no node on the coordinator's side and still reach the store. Its heartbeat port
    is then blocked, because a partition would separate it from the store, too. Such a node renews its lease through the
    store, and is not ordered to leave.
    """
    pairs = mutual_pairs({**rows, **_written_pairs(up - rows.keys(), written)})
    up = frozenset(node for node in up if node == coordinator or pairs.get(node, frozenset()) & up)
    not_heard = up - rows.keys()
    if 2 * len(not_heard) > len(up) - 1:
        return _remedy_if_most_are_silent(coordinator, up, len(rows.keys() & up) - 1, written)
    # Most nodes are heard, so the silent nodes are the ones that are cut off.
    up &= _connected(coordinator, pairs)
    others = {node: up - {node} for node in up}
    if others[coordinator] <= pairs.get(coordinator, frozenset()):
        return None
    for node in sorted(up - {coordinator}):
        if others[node] <= pairs.get(node, frozenset()):
            return Resign(node)
    kept = largest_connected(up, pairs, coordinator)
    if coordinator not in kept:
        return Resign(min(kept))
    return Expel(tuple(sorted(up - kept)))


def _connected(coordinator: int, pairs: Mapping[int, frozenset[int]]) -> frozenset[int]:
    """Return the coordinator and all nodes that heartbeats connect with it, directly or through other nodes."""
    found, new = {coordinator}, {coordinator}
    while new:
        new = {other for node in new for other in pairs.get(node, frozenset())} - found
        found |= new
    return frozenset(found)


def _written_pairs(not_heard: frozenset[int], written: Mapping[int, frozenset[int]]) -> dict[int, frozenset[int]]:
    """Return the connections among the nodes that the coordinator does not hear.

    Two nodes are connected if each hears the other. A node that has not written whom it hears counts as hearing all.
    """
    hears = {node: written.get(node, not_heard) & not_heard - {node} for node in not_heard}
    return {node: frozenset(other for other in row if node in hears[other]) for node, row in hears.items()}


def _remedy_if_most_are_silent(
    coordinator: int, up: frozenset[int], heard: int, written: Mapping[int, frozenset[int]]
) -> Resign | None:
    """Decide whether the coordinator resigns if fewer than half of the other nodes exchange heartbeats with it.

    All these nodes reach the store. The coordinator cannot tell a partition from a blocked port, so it orders no node
    to leave. It resigns only if the store shows a node that exchanges heartbeats with at least half of the others.
    """
    best, maximum = 0, heard
    for node in sorted(up - {coordinator}):
        row = written.get(node, frozenset()) & (up - {coordinator})
        mutual = sum(1 for other in row if node in written.get(other, frozenset()))
        if mutual > maximum and 2 * mutual >= len(up) - 1:
            best, maximum = node, mutual
    return Resign(best) if best else None
