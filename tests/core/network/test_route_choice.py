"""Test which network the store's connections use (design §3). tests/adapters tests metrics on real routes."""

from __future__ import annotations

from quorate.core.authority.heartbeat_intervals import PeerTimings
from quorate.core.authority.timings import DEFAULT_TIMINGS, effective_timings
from quorate.core.network.paths import (
    HEARTBEATS_PER_MTU_PROBE,
    MTU_PROBE_LOSS_THRESHOLD,
    PathState,
    PeerPaths,
    rank_networks,
)
from quorate.core.network.routes import ROUTE_HOLD_DOWN_S, RouteSelector

BOTH = ("a", "b")


def test_store_immediately_leaves_a_network_that_loses_large_packets() -> None:
    choice = RouteSelector()
    choice.record_route(2, "a")
    assert choice.candidates(2, BOTH, BOTH, ("b",), 1.0)[0] == "b"


def test_a_network_that_loses_large_packets_is_used_if_there_is_no_other() -> None:
    choice = RouteSelector()
    assert choice.candidates(2, BOTH, ("a",), (), 1.0)[0] == "a"
    choice.record_route(2, "a")
    assert choice.candidates(2, BOTH, ("a",), (), 2.0) == ()


def test_preferred_network_is_used_again_after_it_carried_large_packets_for_a_time() -> None:
    choice = RouteSelector()
    choice.metrics = {"a": 90, "b": 100}
    choice.record_route(2, "b")
    assert choice.candidates(2, BOTH, BOTH, BOTH, 10.0) == ()
    assert choice.candidates(2, BOTH, BOTH, BOTH, 10.0 + ROUTE_HOLD_DOWN_S)[0] == "a"


def test_both_nodes_of_a_pair_settle_on_the_same_one_of_equal_networks() -> None:
    """With rp_filter=1, each would drop the packets of the other for as long as their choices differ."""
    settled = set()
    for heard in (("a", "b", "c"), ("c", "b", "a")):
        choice = RouteSelector()
        for now, working in ((0.0, heard[:1]), (0.1, heard), (0.2 + ROUTE_HOLD_DOWN_S, heard)):
            for network in choice.candidates(2, heard, working, working, now)[:1]:
                choice.record_route(2, network)
        settled.add(choice.chosen[2])
    assert len(settled) == 1


def test_silent_path_is_checked_as_soon_with_a_long_lease() -> None:
    found = PeerPaths(PeerTimings(effective_timings("default", lease_ms=35_000).pace))
    found.set_paths({2: ("a",)}, 0.0)
    found.heard(2, "a", 1, 1, 1.0)
    assert [
        found.is_any_late(1.0 + silent_s) for silent_s in (DEFAULT_TIMINGS.heartbeat_s, DEFAULT_TIMINGS.suspicion_s)
    ] == [
        False,
        True,
    ]


def paths() -> PeerPaths:
    """Return paths on which all datagrams arrive."""
    made = PeerPaths(PeerTimings(DEFAULT_TIMINGS.pace))
    made.set_paths({2: BOTH}, 0.0)
    for serial in range(1, 41):
        made.record_size(2, "a", large=serial % HEARTBEATS_PER_MTU_PROBE == 0, peer_gets_large=True)
    return made


def test_path_is_not_reported_after_the_loss_of_one_large_datagram() -> None:
    found = paths()
    for _ in range(2 * HEARTBEATS_PER_MTU_PROBE):
        found.record_size(2, "a", large=False, peer_gets_large=True)
    assert not found.loses_large_packets(2, "a")


def test_path_loses_large_packets_if_only_small_ones_arrive_until_a_large_one_comes() -> None:
    found = paths()
    for _ in range(MTU_PROBE_LOSS_THRESHOLD + 1):
        found.record_size(2, "a", large=False, peer_gets_large=True)
    assert found.loses_large_packets(2, "a")
    assert not found.loses_large_packets(2, "b")
    found.record_size(2, "a", large=True, peer_gets_large=True)
    assert not found.loses_large_packets(2, "a")


def test_path_loses_large_packets_if_the_peer_reports_that_it_gets_none() -> None:
    found = paths()
    found.record_size(2, "a", large=True, peer_gets_large=False)
    assert found.loses_large_packets(2, "a")
    assert found.receives_large_packets(2, "a"), "those of the peer arrive here"


def test_networks_are_tried_in_the_order_of_their_state() -> None:
    def path(network: str, *, heard: bool = True, large: bool = True) -> PathState:
        return PathState(2, network, heard, 0, 0, 0, 0, loses_large_packets=not large)

    paths = (path("lost", heard=False), path("loses large", large=False), path("works"))
    ordered = rank_networks(2, ("lost", "loses large", "no heartbeats", "works"), paths)
    assert ordered == ["works", "no heartbeats", "loses large", "lost"]
    assert rank_networks(3, ("lost", "works"), paths) == ["lost", "works"], "these paths lead to another node"
