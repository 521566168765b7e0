"""Test that the states of networks and interfaces follow from links and heartbeats."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st
from in_memory.small_views import Cluster, paths_report

from quorate.core.network.network_state import NetworkStatus, network_status
from quorate.core.network.paths import PathState
from quorate.model import keys
from quorate.model.base import decode
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.cluster.topology import AdapterStatus, HeartbeatPathsStatus, NetworkSpec, NodeAdaptersStatus
from quorate.model.records import Put
from quorate.node.daemon.decisions.node_status import build_connectivity_write

NETWORK = NetworkSpec(id="net", name="a", prefixes=("10.77.1.0/24",))


def cluster(rows: str, *, down: str = "", no_link: str = "", role: str = "both") -> NetworkStatus:
    """Return the status of a network that has one node for each word of `rows`.

    Word n lists the nodes that node n hears ('-' means none, '?' means not reported).
    """
    words = rows.split()
    made = Cluster(len(words))
    network = NetworkSpec(id="net", name="a", prefixes=NETWORK.prefixes, role=role)
    made.put(keys.SPEC_NETWORK + "net", network)
    for node, word in enumerate(words, start=1):
        made.put(f"{keys.SPEC_NODE}{node}", NodeSpec(node=node, name=f"n{node}", addresses={"a": f"10.77.1.{node}"}))
        card = AdapterStatus(name="eth0", has_link=str(node) not in no_link, addresses=(f"10.77.1.{node}/24",))
        made.put(
            keys.node_status_key(node, "adapters"),
            NodeAdaptersStatus(node=node, incarnation=f"{node}.a", adapters=(card,)),
        )
        if word != "?":
            heard = tuple(int(digit) for digit in word if digit.isdigit())
            made.put(keys.node_status_key(node, "paths"), paths_report(node, {"net": heard}, len(words)))
        made.member(node, up=str(node) not in down)
    return network_status(made.view, network)


def words(found: NetworkStatus) -> str:
    return " ".join([found.state, *(interface.state for interface in found.interfaces)])


@pytest.mark.parametrize(
    ("rows", "options", "expected"),
    [
        ("23 13 12", {}, "up up up up"),
        ("23 13 12", {"down": "3"}, "up up up unavailable"),
        ("23 13 12", {"down": "123"}, "unavailable unavailable unavailable unavailable"),
        ("2 1 -", {}, "partitioned up up failed"),
        ("- - -", {}, "down failed failed failed"),
        ("- -", {}, "down failed failed"),
        ("2 13 2", {}, "partitioned unreachable up unreachable"),
        ("2 1 4 3", {}, "partitioned unreachable unreachable unreachable unreachable"),
        ("23 1 1", {}, "partitioned up unreachable unreachable"),
        # One direction only: a node that nobody hears is not reached, even if it hears others.
        ("23 13 -", {}, "partitioned up up failed"),
        ("2 13 12", {}, "partitioned unreachable up unreachable"),
        # A lost link is reported immediately, before heartbeats are missing.
        ("23 13 12", {"no_link": "3"}, "partitioned up up failed"),
        ("23 13 12", {"no_link": "123"}, "down failed failed failed"),
        # A single node.
        ("-", {}, "up up"),
        ("-", {"no_link": "1"}, "down failed"),
        ("2 1 -", {"down": "23"}, "up up unavailable unavailable"),
        # A node that has not reported yet does not count as unreachable.
        ("? ? ?", {}, "up up up up"),
        ("3 ? 12", {}, "partitioned unreachable unreachable up"),
        # If nodes send no heartbeats over the network, only links count.
        ("- - -", {"role": "client"}, "up up up up"),
        ("- - -", {"role": "none", "no_link": "2"}, "partitioned up failed up"),
    ],
)
def test_states_of_a_network_and_its_interfaces_follow_from_links_and_heartbeats(
    rows: str, options: dict[str, str], expected: str
) -> None:
    assert words(cluster(rows, **options)) == expected


def test_interface_lists_the_nodes_that_it_does_not_reach() -> None:
    found = cluster("2 13 2")
    assert [interface.unreachable for interface in found.interfaces] == [(3,), (), (1,)]


def test_reports_of_a_previous_incarnation_do_not_change_the_state_of_a_network() -> None:
    made = Cluster(2)
    made.put(keys.SPEC_NETWORK + "net", NETWORK)
    for node in (1, 2):
        made.put(f"{keys.SPEC_NODE}{node}", NodeSpec(node=node, name=f"n{node}", addresses={"a": f"10.77.1.{node}"}))
        made.put(keys.node_status_key(node, "paths"), paths_report(node, {"net": ()}, 2))
    assert words(network_status(made.view, NETWORK)) == "down failed failed"
    made.member(1, incarnation_id="b")
    made.member(2, incarnation_id="b")
    assert words(network_status(made.view, NETWORK)) == "up up up"


def test_report_from_before_the_return_of_a_node_does_not_partition_the_network() -> None:
    """In a large cluster, the reports come seconds later. The status once advised to take all networks out of use."""
    made = Cluster(3)
    made.put(keys.SPEC_NETWORK + "net", NETWORK)
    for node in (1, 2, 3):
        made.put(f"{keys.SPEC_NODE}{node}", NodeSpec(node=node, name=f"n{node}", addresses={"a": f"10.77.1.{node}"}))

    def report_without_node_3() -> None:
        for node in (1, 2):
            paths = [PathState(other, "a", other != 3, 0, 0, 0, 0) for other in (1, 2, 3) if other != node]
            request = build_connectivity_write(made.view, node, paths, frozenset(), ())
            assert request is not None
            (write,) = request.writes
            assert isinstance(write, Put)
            made.put(write.key, decode(write.value, HeartbeatPathsStatus, write.key))

    made.member(3, up=False)
    report_without_node_3()
    made.member(3, incarnation_id="b")
    assert words(network_status(made.view, NETWORK)) == "up up up up"
    report_without_node_3()
    assert words(network_status(made.view, NETWORK)) == "partitioned up up failed"


def test_node_without_an_address_in_a_network_has_no_interface_there() -> None:
    made = Cluster(2)
    made.put(keys.SPEC_NETWORK + "net", NETWORK)
    made.put(f"{keys.SPEC_NODE}1", NodeSpec(node=1, name="n1", addresses={"a": "10.77.1.1"}))
    found = network_status(made.view, NETWORK)
    assert [(interface.node, interface.address) for interface in found.interfaces] == [(1, "10.77.1.1")]


MATRIX = st.integers(1, 5).flatmap(
    lambda n: st.lists(st.frozensets(st.integers(1, n)), min_size=n, max_size=n).map(
        lambda rows: [row - {node} for node, row in enumerate(rows, start=1)]
    )
)


@given(MATRIX)
def test_network_states_follow_their_definitions_whichever_nodes_hear_each_other(rows: list[frozenset[int]]) -> None:
    found = cluster(" ".join("".join(map(str, sorted(row))) or "-" for row in rows))
    states = {interface.node: interface.state for interface in found.interfaces}
    nodes = set(range(1, len(rows) + 1))
    reach = {(i, j) for i in nodes for j in nodes if i != j and j in rows[i - 1] and i in rows[j - 1]}
    if len(nodes) == 1:
        assert words(found) == "up up"
        return
    failed = {node for node in nodes if not any((node, other) in reach for other in nodes)}
    assert {node for node in nodes if states[node] == "failed"} == failed
    for node in nodes - failed:
        assert (states[node] == "up") == all((node, other) in reach for other in nodes - failed - {node})
    complete = len(reach) == len(nodes) * (len(nodes) - 1)
    assert found.state == ("down" if not reach else "up" if complete else "partitioned")
