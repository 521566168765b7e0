"""Test the heartbeat settings of a pair of nodes: subnet and site decide, and both nodes use the same settings."""

from __future__ import annotations

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st
from in_memory.node_in_memory import cluster_spec

from quorate.core.authority.heartbeat_intervals import (
    HeartbeatSettings,
    Locality,
    NodeLocation,
    PeerTimings,
    locality_of,
    parse_heartbeat_settings,
    peer_timings_of,
    routed_peer_addresses,
    transition_timings,
)
from quorate.core.authority.timings import FAST_TIMINGS, HeartbeatTiming
from quorate.core.network.discovery import heartbeat_intervals_of, heartbeat_settings_of
from quorate.model.base import decode, encode, replace
from quorate.model.cluster.nodes import NodeSpec

PLACES = st.builds(
    NodeLocation,
    st.sampled_from(("", "north", "North", "south")),
    st.frozensets(st.sampled_from(("a", "b", "c", "d")), max_size=3),
)
ADDRESSES = st.dictionaries(st.sampled_from(("a", "b", "c", "d")), st.uuids().map(str), max_size=3)


@pytest.mark.parametrize(
    ("one", "other", "reach"),
    [
        (NodeLocation("", ("a", "b")), NodeLocation("", ("b",)), "same_subnet"),
        (NodeLocation("", ("a",)), NodeLocation("", ("b",)), "cross_subnet"),
        (NodeLocation("north", ("a",)), NodeLocation("south", ("a",)), "cross_site"),
        (NodeLocation("north", ("a",)), NodeLocation("NORTH", ("b",)), "cross_subnet"),
        (NodeLocation("north", ("a",)), NodeLocation("", ("a",)), "cross_site"),
    ],
)
def test_pair_of_nodes_is_classed_as_same_subnet_cross_subnet_or_cross_site(
    one: NodeLocation, other: NodeLocation, reach: Locality
) -> None:
    assert locality_of(one, other) == reach


@given(PLACES, PLACES)
def test_both_nodes_of_a_pair_use_the_same_heartbeat_interval_and_threshold(
    one: NodeLocation, other: NodeLocation
) -> None:
    settings = HeartbeatSettings("fast", {"cross_subnet": 80, "cross_site": 90}, {"cross_site": 5})
    places = {1: one, 2: other}
    assert peer_timings_of(settings, 1, places).of(2) == peer_timings_of(settings, 2, places).of(1)


def test_unset_heartbeat_settings_come_from_the_same_subnet_then_the_profile() -> None:
    settings = HeartbeatSettings("fast", {"same_subnet": 60}, {"cross_site": 5})
    assert settings.timings().pace == HeartbeatTiming(0.06, 0.18)
    assert settings.timings("cross_subnet").pace == HeartbeatTiming(0.06, 0.18)
    assert settings.timings("cross_site").pace == HeartbeatTiming(0.06, 0.3)
    assert HeartbeatSettings("fast").timings("cross_site") == FAST_TIMINGS


@given(ADDRESSES, ADDRESSES)
def test_routed_heartbeats_of_two_nodes_use_the_same_address_pairs_both_ways(
    own: dict[str, str], peer: dict[str, str]
) -> None:
    there, back = routed_peer_addresses(own, peer), routed_peer_addresses(peer, own)
    if own.keys() & peer.keys():
        assert there == back == {}
        return
    assert len(there) == min(len(own), len(peer))
    for network, address in there.items():
        other = next(name for name, at in peer.items() if at == address)
        assert back[other] == own[network]


def test_pair_uses_the_shorter_interval_and_longer_threshold_during_a_change() -> None:
    previous = PeerTimings(HeartbeatTiming(0.05, 0.15), {2: HeartbeatTiming(0.09, 0.45)})
    wanted = PeerTimings(HeartbeatTiming(0.05, 0.2), {3: HeartbeatTiming(0.02, 0.1)})
    calm = transition_timings(previous, wanted)
    assert calm.of(2) == HeartbeatTiming(0.05, 0.45)
    assert calm.of(3) == HeartbeatTiming(0.02, 0.15)
    assert calm.of(4) == HeartbeatTiming(0.05, 0.2)
    assert wanted.slowest == HeartbeatTiming(0.05, 0.2)
    assert wanted.min_interval_s == 0.02


def test_sentinel_and_daemon_read_the_same_heartbeat_settings() -> None:
    spec = replace(cluster_spec(), profile="wide", cross_site_delay_ms=700, same_subnet_threshold=4)
    assert parse_heartbeat_settings(msgspec.json.decode(encode(spec))) == heartbeat_settings_of(spec)
    nodes = [NodeSpec(node=1, name="a", addresses={"x": "10.0.0.1", "quiet": "10.0.9.1"})]
    nodes.append(decode(b'{"node":2,"name":"b","site":"","addresses":{"quiet":"10.0.9.2"}}', NodeSpec, "b"))
    assert (
        heartbeat_intervals_of(spec, 1, nodes, ("quiet",)).of(2)
        == heartbeat_settings_of(spec).timings("cross_subnet").pace
    )
