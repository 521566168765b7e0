"""The demo says how long each phase of a failover, move or restart took. The logs are written by hand."""

from __future__ import annotations

from quorate.lab.failover_phases import LogEntry, describe_restart, measure_phases

BEGAN_S = 10.0


def entry(after_ms: int, event: str, group: str = "web", **fields: object) -> LogEntry:
    return LogEntry(BEGAN_S + after_ms / 1000, "node1", event, {"group_name": group, **fields})


def test_failover_is_detected_when_the_lost_node_is_suspected() -> None:
    entries = [
        entry(300, "authority", branch="suspect"),
        entry(500, "assignment", "other", phase="run", cause="node_lost", owner=3),
        entry(800, "assignment", phase="run", cause="node_lost", owner=2),
        entry(850, "group online", "other"),
        entry(900, "group online"),
    ]
    found = measure_phases(entries, "web", BEGAN_S)
    assert found is not None
    assert (found.cause, found.owner) == ("node_lost", 2)
    assert found.describe() == "detect 300 ms, decide 500 ms, stop 0 ms, start 100 ms"
    assert measure_phases(entries[:2], "web", BEGAN_S) is None


def test_move_has_a_stop_and_does_not_count_a_suspicion() -> None:
    entries = [
        entry(10, "authority", branch="suspect"),
        entry(20, "assignment", phase="stop", cause="moved", owner=1),
        entry(220, "assignment", phase="run", cause="moved", owner=2),
        entry(270, "group online"),
    ]
    found = measure_phases(entries, "web", BEGAN_S)
    assert found is not None
    assert found.describe() == "detect 20 ms, decide 0 ms, stop 200 ms, start 50 ms"


def test_restart_lasts_from_the_first_change_until_the_group_is_online_again() -> None:
    entries = [entry(5, "group online"), entry(40, "group changing"), entry(100, "group online")]
    assert describe_restart(entries, BEGAN_S) == "detect 40 ms, start 60 ms; the group restarted on the same node"
    assert "too quickly to measure" in describe_restart([], BEGAN_S)
