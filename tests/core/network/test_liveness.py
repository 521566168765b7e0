"""Test how heartbeats show which networks reach a node, and when a node is silent (design §3, §4)."""

from __future__ import annotations

from quorate.core.authority.heartbeat_intervals import PeerTimings
from quorate.core.authority.messages import Heartbeat, Peer
from quorate.core.authority.timings import HeartbeatTiming, effective_timings
from quorate.core.network.liveness import PeerMonitor

S = 0.6
BEAT = 0.2


def beat(serial: int, incarnation: str = "2.a") -> Heartbeat:
    return Heartbeat(
        sender=Peer(2, incarnation), epoch=1, sent_at=0.0, serial=serial, up=True, acting=False, heard=(), mutual=(),
        ended="", released_epoch=0, service_age_ms=0, boot_id="b",
    )  # fmt: skip


def heard(*rounds: str) -> PeerMonitor:
    """Receive one heartbeat every 200 ms, from 0.0 on. Each word names the networks that brought the heartbeat."""
    links = PeerMonitor(PeerTimings(HeartbeatTiming(S / 3, S)))
    for serial, networks in enumerate(rounds):
        for network in networks:
            links.record_heartbeat(beat(serial), network, 1, serial * BEAT)
    return links


def test_both_networks_are_alive_while_both_bring_heartbeats() -> None:
    assert set(heard("ab", "ab", "ab").alive_networks(2, 0.41)) == {"a", "b"}


def test_network_is_not_lost_after_one_lost_heartbeat() -> None:
    assert set(heard("ab", "ab", "b").alive_networks(2, 0.41)) == {"a", "b"}


def test_network_is_lost_if_two_heartbeats_came_only_over_another_network() -> None:
    assert heard("ab", "ab", "b", "b").alive_networks(2, 0.61) == ("b",)


def test_long_lease_does_not_delay_the_change_to_another_network() -> None:
    links = heard("ab", "ab", "b", "b", "b")
    links.set_intervals(PeerTimings(effective_timings("default", round(1000 * BEAT), lease_ms=35_000).pace))
    assert links.alive_networks(2, BEAT + S) == ("b",)
    assert links.alive_networks(2, 5.0) == ("b",), "the last network counts until the node is suspected"


def test_network_is_not_lost_because_of_heartbeats_in_quick_succession() -> None:
    """On an event, a sentinel sends a heartbeat immediately. So two may arrive over one network first."""
    links = heard("ab", "ab")
    links.record_heartbeat(beat(2), "b", 1, 0.201)
    links.record_heartbeat(beat(3), "b", 1, 0.202)
    assert set(links.alive_networks(2, 0.203)) == {"a", "b"}


def test_silent_node_is_reached_over_no_network() -> None:
    assert heard("ab").alive_networks(2, S) == ()


def test_new_incarnation_is_reached_only_over_the_networks_that_brought_it() -> None:
    links = heard("ab", "ab")
    links.record_heartbeat(beat(1, "2.b"), "b", 1, 0.5)
    assert links.alive_networks(2, 0.51) == ("b",)


def test_last_heartbeat_of_a_member_is_remembered_while_its_rebooted_machine_waits_to_join() -> None:
    """An outage counts from that heartbeat. A new sentinel has no incarnation until its daemon runs."""
    links = heard("ab", "ab")
    for at, incarnation in enumerate(("", "2.b", "2.c"), 10):
        links.record_heartbeat(beat(0, incarnation)._replace(up=False), "a", 2, at)
    remembered = [(one.sender.incarnation, at) for one, at in links.latest_heartbeats()]
    assert remembered == [("2.a", BEAT), ("2.b", 11), ("2.c", 12)]


def test_first_heartbeat_of_a_restarted_sentinel_counts_immediately() -> None:
    """The sentinel counts its heartbeats from one again, and may have confirmed that all resources have ended."""
    links = heard("a", "a", "a")
    assert not links.record_heartbeat(beat(0), "a", 1, 0.5), "an old heartbeat brings no news"
    assert links.record_heartbeat(beat(0)._replace(ended="2.a"), "a", 2, 0.5)
    assert [one.ended for one, _ in links.latest_heartbeats()] == ["2.a"]


def test_heartbeat_gap_of_a_node_does_not_include_time_when_the_observer_was_frozen() -> None:
    links = heard("a")
    links.watch((Peer(2, "2.a"),), 0.0)
    links.record_stall(5.0, 5.1)
    assert links.unreachable_peers(5.0 + S - 0.01) == ()
    assert links.unreachable_peers(5.0 + S + 0.01) == (Peer(2, "2.a"),)


def test_silent_node_is_noticed_even_if_the_observer_freezes_again_and_again() -> None:
    """A container with a limit of CPU time is frozen for most of every tenth of a second."""
    links = heard("a")
    links.watch((Peer(2, "2.a"),), 0.0)
    for tenth in range(1, 50):
        links.record_stall(0.075, tenth * 0.1)
    assert links.unreachable_peers(5.0) == (Peer(2, "2.a"),)
