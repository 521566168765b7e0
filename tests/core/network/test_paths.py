"""Test paths: lost after the suspicion time S, back with the next heartbeat, and measured all the time."""

from __future__ import annotations

import pytest

from quorate.core.authority.heartbeat_intervals import PeerTimings
from quorate.core.authority.timings import HeartbeatTiming
from quorate.core.network.paths import LOSS_WINDOW_HEARTBEATS, PathState, PeerPaths, has_path_recovered

BEAT, S = 0.2, 0.6


def made() -> PeerPaths:
    paths = PeerPaths(PeerTimings(HeartbeatTiming(BEAT, S)))
    paths.set_paths({2: ("a", "b"), 3: ("a",)}, 0.0)
    return paths


def state(paths: PeerPaths, now: float, node: int = 2, network: str = "a") -> PathState:
    return next(s for s in paths.states(now) if (s.node, s.network) == (node, network))


def test_a_silent_path_is_lost_after_the_threshold_and_not_before() -> None:
    paths = made()
    for serial in range(1, 11):
        paths.heard(2, "a", 7, serial, serial * BEAT)
        paths.heard(2, "b", 7, serial, serial * BEAT)
    last = 10 * BEAT
    paths.heard(2, "b", 7, 11, last + BEAT)
    assert not paths.detect_lost_paths(last + S - 0.001) or paths.lost_paths() == {(3, "a")}
    assert state(paths, last + S - 0.001).heard
    assert paths.detect_lost_paths(last + S)
    assert not state(paths, last + S).heard
    assert state(paths, last + S, network="b").heard, "the other path of the same node goes on"


def test_new_path_is_lost_only_after_the_whole_suspicion_time() -> None:
    paths = made()
    assert not paths.detect_lost_paths(S - 0.001)
    assert paths.detect_lost_paths(S)
    assert paths.lost_paths() == {(2, "a"), (2, "b"), (3, "a")}


def test_a_lost_path_is_back_with_the_next_heartbeat() -> None:
    paths = made()
    paths.detect_lost_paths(1.0)
    assert paths.heard(3, "a", 1, 1, 1.1)
    assert not paths.heard(3, "a", 1, 2, 1.3)
    assert state(paths, 1.3, node=3).heard


@pytest.mark.parametrize(("length", "kept"), [(0, 0), (4, 4), (10, 10), (40, 40)])
def test_last_heartbeats_of_a_lost_path_are_kept(length: int, kept: int) -> None:
    paths = made()
    paths.history_length = length
    for serial in range(1, 101):
        paths.heard(2, "a", 7, serial, serial * BEAT)
    assert state(paths, 20.0).history == ()
    paths.detect_lost_paths(21.0)
    history = state(paths, 21.0).history
    assert len(history) == kept
    if kept:
        assert history[-1] == (100, 1000)
        assert history[0][0] == 101 - kept


def test_lost_heartbeats_of_a_path_are_counted_by_comparison_with_other_paths() -> None:
    paths = made()
    for serial in range(1, 201):
        if serial % 4:
            paths.heard(2, "a", 7, serial, serial * BEAT)
        paths.heard(2, "b", 7, serial, serial * BEAT)
    assert (state(paths, 40.0).expected, state(paths, 40.0).missing) == (
        LOSS_WINDOW_HEARTBEATS,
        LOSS_WINDOW_HEARTBEATS // 4,
    )
    assert state(paths, 40.0, network="b").missing == 0


def test_lost_heartbeats_of_a_silent_node_are_calculated_from_the_time() -> None:
    paths = made()
    for serial in range(1, 101):
        paths.heard(2, "a", 7, serial, serial * BEAT)
    assert state(paths, 20.0 + 11.5 * BEAT).missing == 10
    assert state(paths, 20.0 + 1000 * BEAT).missing == LOSS_WINDOW_HEARTBEATS


def test_heartbeat_counters_of_a_path_start_again_when_the_sender_restarts() -> None:
    paths = made()
    for serial in range(1, 101):
        paths.heard(2, "a", 7, serial, serial * BEAT)
    paths.heard(2, "a", 8, 1, 20.2)
    assert (state(paths, 20.2).expected, state(paths, 20.2).missing) == (1, 0)


def test_round_trip_time_is_smoothed_and_negative_values_are_ignored() -> None:
    paths = made()
    assert state(paths, 0.0).round_trip_us == -1
    paths.record_round_trip(2, "a", 0.001)
    assert state(paths, 0.0).round_trip_us == 1000
    paths.record_round_trip(2, "a", 0.009)
    assert state(paths, 0.0).round_trip_us == 2000
    paths.record_round_trip(2, "a", -0.5)  # the clock jumped, so the value is ignored
    assert state(paths, 0.0).round_trip_us == 2000


def test_path_is_not_lost_because_the_observer_was_frozen() -> None:
    paths = made()
    paths.heard(2, "a", 7, 1, 0.1)
    paths.record_stall(50.0)
    assert not paths.detect_lost_paths(50.0 + S - 0.001)
    assert paths.detect_lost_paths(50.0 + S)


def test_removed_paths_are_forgotten_and_heartbeats_over_unknown_paths_are_ignored() -> None:
    paths = made()
    paths.set_paths({2: ("a",)}, 1.0)
    assert [(s.node, s.network) for s in paths.states(1.0)] == [(2, "a")]
    assert not paths.heard(9, "z", 1, 1, 1.0)


def test_paths_need_no_check_only_while_no_heartbeat_is_late_on_any_path() -> None:
    paths = made()
    for node, network in ((2, "a"), (2, "b")):
        paths.heard(node, network, 7, 1, 5.0)
    assert paths.is_any_late(5.0), "node 3 was never heard"
    paths.heard(3, "a", 7, 1, 5.1)
    assert not paths.is_any_late(5.0 + BEAT)
    assert paths.is_any_late(5.0 + S / 2 + 0.001), "from now on, a route can move to another network"


def test_only_a_path_that_was_lost_before_counts_as_healed() -> None:
    def path(network: str, *, heard: bool) -> PathState:
        return PathState(2, network, heard, 0, 0, expected=0, missing=0)

    before = (path("a", heard=True), path("b", heard=False))
    assert has_path_recovered(before, (path("a", heard=False), path("b", heard=True)))
    assert not has_path_recovered(before, (*before, path("new", heard=True)))
