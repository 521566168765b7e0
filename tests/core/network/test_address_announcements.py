"""Test when a node announces its addresses, so that a copy with the same addresses does not keep its traffic."""

from __future__ import annotations

import itertools

from quorate.core.authority.heartbeat_intervals import PeerTimings
from quorate.core.authority.timings import HeartbeatTiming
from quorate.core.network.address_announcements import (
    DUPLICATE_NODE_ARP_DELAY_S,
    MAX_ANNOUNCE_INTERVAL_S,
    MIN_ANNOUNCE_INTERVAL_S,
    AnnouncementSchedule,
)
from quorate.core.network.paths import PeerPaths

STEP_S = 0.05


def announced(silent_s: float, *, refused: bool = False, rule: AnnouncementSchedule | None = None) -> list[float]:
    """Return when a node announces its address during a network outage of that length."""
    rule = rule or AnnouncementSchedule()
    times = [STEP_S * step for step in range(int(silent_s / STEP_S))]
    return [at for at in times if rule.due(["a"], at, refused=refused)]


def test_node_that_hears_nobody_on_a_network_announces_its_address_there_immediately() -> None:
    rule = AnnouncementSchedule()
    assert rule.due([], 1.0, refused=False) == ()
    assert rule.due(["b"], 2.0, refused=False) == ("b",)


def test_announcements_become_less_frequent_while_a_network_stays_silent() -> None:
    times = announced(120.0)
    gaps = [later - earlier for earlier, later in itertools.pairwise(times)]
    assert len(times) < 20
    assert max(gaps) < MAX_ANNOUNCE_INTERVAL_S + 2 * STEP_S


def test_number_of_announcements_is_limited_if_a_network_falls_silent_repeatedly() -> None:
    rule = AnnouncementSchedule()
    found = 0
    for step in range(1000):
        silent = ["a"] if step % 3 else []
        found += len(rule.due(silent, STEP_S * step, refused=False))
    assert 0 < found <= 1000 * STEP_S / MIN_ANNOUNCE_INTERVAL_S + 1


def test_refused_copy_of_a_machine_announces_its_addresses_only_after_a_wait() -> None:
    assert announced(DUPLICATE_NODE_ARP_DELAY_S - 1.0, refused=True) == []
    assert announced(DUPLICATE_NODE_ARP_DELAY_S + 1.0, refused=True), "the other machine may have been switched off"


def test_a_network_counts_as_silent_before_its_peers_are_suspected() -> None:
    paths = PeerPaths(PeerTimings(HeartbeatTiming(0.2, 0.6)))
    paths.set_paths({2: ("a", "b"), 3: ("a", "b")}, 0.0)
    paths.record_datagram(2, "a", 1.0)
    assert paths.silent_networks(1.2) == {"b"}
    assert paths.silent_networks(1.4) == {"a", "b"}
