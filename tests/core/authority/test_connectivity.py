"""Test the remedy for cuts between some nodes against a search that tries every set of nodes."""

from __future__ import annotations

from collections.abc import Mapping
from itertools import chain, combinations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from quorate.core.authority.connectivity import (
    ExpelNodes,
    ResignAsCoordinator,
    choose_partition_remedy,
    maximum_clique,
    symmetric_adjacency,
)

Rows = Mapping[int, frozenset[int]]


@st.composite
def matrices(draw: st.DrawFn, maximum: int = 7) -> tuple[frozenset[int], int, Rows]:
    """Draw nodes that are up, a coordinator among them, and the rows of the matrix. A row may lack a pair."""
    nodes = draw(st.sets(st.integers(1, 64), min_size=1, max_size=maximum))
    rows: dict[int, set[int]] = {node: set() for node in nodes}
    for one, other in combinations(sorted(nodes), 2):
        told_by = draw(st.sampled_from(("nobody", "one", "other", "both", "both", "both")))
        if told_by in ("one", "both"):
            rows[one].add(other)
        if told_by in ("other", "both"):
            rows[other].add(one)
    leader = draw(st.sampled_from(sorted(nodes)))
    return frozenset(nodes), leader, {node: frozenset(row) for node, row in rows.items()}


def reached_by_heartbeats(nodes: frozenset[int], leader: int, rows: Rows) -> frozenset[int]:
    """Return the nodes that the coordinator's heartbeats reach, also through others. The rest needs the store."""
    found = {leader}
    for _ in nodes:
        found |= {node for node in nodes if any(hear_each_other(frozenset({node, one}), rows) for one in found)}
    return frozenset(found)


def hear_each_other(nodes: frozenset[int], rows: Rows) -> bool:
    return all(two in rows.get(one, ()) or one in rows.get(two, ()) for one, two in combinations(nodes, 2))


def best_by_trying_all(nodes: frozenset[int], rows: Rows, leader: int) -> frozenset[int]:
    every = chain.from_iterable(combinations(sorted(nodes), size) for size in range(len(nodes) + 1))
    whole = (frozenset(some) for some in every if hear_each_other(frozenset(some), rows))
    return max(whole, key=lambda some: (len(some), leader in some, [-node for node in sorted(some)]))


@given(matrices())
def test_largest_connected_set_equals_the_result_of_a_search_through_all_sets(
    matrix: tuple[frozenset[int], int, Rows],
) -> None:
    nodes, leader, rows = matrix
    assert maximum_clique(nodes, symmetric_adjacency(rows), leader) == best_by_trying_all(nodes, rows, leader)


@given(matrices())
def test_coordinator_resigns_or_expels_nodes_only_if_it_does_not_hear_all_nodes(
    matrix: tuple[frozenset[int], int, Rows],
) -> None:
    nodes, leader, rows = matrix
    nodes = reached_by_heartbeats(nodes, leader, rows)
    hears_all = {node for node in nodes if all(hear_each_other(frozenset({node, other}), rows) for other in nodes)}
    match choose_partition_remedy(leader, nodes, rows, {}):
        case None:
            assert leader in hears_all
        case ResignAsCoordinator(to=to):
            assert leader not in hears_all
            if hears_all:
                assert to == min(hears_all)
            else:
                assert leader not in best_by_trying_all(nodes, rows, leader)
                assert to == min(best_by_trying_all(nodes, rows, leader))
        case ExpelNodes(nodes=out):
            assert not hears_all
            assert nodes - set(out) == best_by_trying_all(nodes, rows, leader)
            assert leader not in out


@given(matrices())
def test_cut_is_solved_by_at_most_one_resignation_and_one_expulsion(matrix: tuple[frozenset[int], int, Rows]) -> None:
    nodes, leader, rows = matrix
    for _ in range(2):  # at most one resignation, then at most one expulsion
        match choose_partition_remedy(leader, nodes, rows, {}):
            case None:
                return
            case ResignAsCoordinator(to=to):
                leader = to
            case ExpelNodes(nodes=out):
                nodes -= set(out)
    assert choose_partition_remedy(leader, nodes, rows, {}) is None


@given(matrices(), st.randoms(use_true_random=False))
def test_remedy_for_a_cut_does_not_depend_on_the_order_of_reports(
    matrix: tuple[frozenset[int], int, Rows], chance: object
) -> None:
    nodes, leader, rows = matrix
    shuffled = list(rows.items())
    chance.shuffle(shuffled)
    assert choose_partition_remedy(leader, nodes, dict(shuffled), {}) == choose_partition_remedy(
        leader, nodes, rows, {}
    )


def test_coordinator_resigns_to_the_only_node_that_hears_both_others() -> None:
    rows = {1: frozenset({3}), 2: frozenset({3}), 3: frozenset({1, 2})}
    assert choose_partition_remedy(1, frozenset({1, 2, 3}), rows, {}) == ResignAsCoordinator(3)
    assert choose_partition_remedy(3, frozenset({1, 2, 3}), rows, {}) is None


def test_remedy_is_found_for_64_nodes_that_are_cut_in_pairs() -> None:
    nodes = frozenset(range(1, 65))
    partner = {node: node + 1 if node % 2 else node - 1 for node in nodes}
    rows = {node: nodes - {node, partner[node]} for node in nodes}
    assert choose_partition_remedy(2, nodes, rows, {}) == ExpelNodes((1, *range(4, 65, 2)))


def row(*nodes: int) -> frozenset[int]:
    return frozenset(nodes)


@pytest.mark.parametrize("written", [{}, {2: row(), 3: row()}, {2: row(3)}, {2: row(1), 3: row(1)}])
def test_coordinator_that_hears_nobody_stays_unless_the_others_hear_each_other(written: Rows) -> None:
    """Heartbeats are blocked everywhere, or no node has reported yet. A resignation or an expulsion would do harm."""
    assert choose_partition_remedy(1, row(1, 2, 3), {1: row()}, written) is None


def test_coordinator_that_hears_nobody_resigns_to_a_node_that_hears_the_others() -> None:
    assert choose_partition_remedy(1, row(1, 2, 3), {1: row()}, {2: row(3), 3: row(2)}) == ResignAsCoordinator(2)
    assert choose_partition_remedy(
        1, row(1, 2, 3, 4), {1: row()}, {2: row(3), 3: row(2, 4), 4: row(3)}
    ) == ResignAsCoordinator(3)


def test_coordinator_that_hears_one_of_four_nodes_expels_nobody() -> None:
    assert (
        choose_partition_remedy(1, row(1, 2, 3, 4, 5), {1: row(2), 2: row(1)}, {3: row(), 4: row(), 5: row()}) is None
    )


def test_node_with_a_closed_heartbeat_port_is_not_expelled() -> None:
    """Administrators open blocked ports one after the other. No node may lose its groups because of that."""
    assert choose_partition_remedy(1, row(1, 2, 3), {1: row(3), 3: row(1)}, {2: row()}) is None
    assert choose_partition_remedy(1, row(1, 2, 3), {1: row(3), 2: row(), 3: row(1)}, {}) is None, (
        "it is heard, and hears nobody"
    )


def test_nodes_behind_a_firewall_between_two_rooms_are_not_expelled() -> None:
    """They hear each other and none of the others, but all reach the store. In a partition they could not."""
    rows = {1: row(2, 3), 2: row(1, 3), 3: row(1, 2)}
    assert choose_partition_remedy(1, row(1, 2, 3, 4, 5), rows, {4: row(5), 5: row(4)}) is None


def test_two_nodes_that_do_not_hear_each_other_but_reach_the_store_both_stay() -> None:
    assert choose_partition_remedy(1, row(1, 2), {1: row()}, {2: row(1)}) is None
