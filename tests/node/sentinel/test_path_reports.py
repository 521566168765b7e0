"""What the sentinel logs when heartbeats of a node no longer arrive over one network."""

from __future__ import annotations

import re

import pytest

from quorate.core.authority.heartbeat_intervals import PeerTimings
from quorate.core.authority.messages import Heartbeat, Peer
from quorate.core.authority.timings import DEFAULT_TIMINGS
from quorate.core.network.liveness import PeerMonitor
from quorate.core.network.sessions import PeerSessions
from quorate.node.sentinel.heartbeat_exchange import HeartbeatExchange
from quorate.node.sentinel.path_reports import PathReporter
from quorate.wire import sentinel_channel as channel

BEAT_S = DEFAULT_TIMINGS.heartbeat_s


@pytest.mark.parametrize("length", [0, 3, 10])
def test_the_last_heartbeats_of_a_lost_path_are_logged(length: int, capsys: pytest.CaptureFixture[str]) -> None:
    exchange = HeartbeatExchange(PeerSessions(1), PeerTimings(DEFAULT_TIMINGS.pace))
    exchange.paths.set_paths({2: ("a", "b")}, 0.0)
    exchange.paths.history_length = length
    watch = PathReporter(exchange)
    for serial in range(1, 51):
        now = serial * BEAT_S
        exchange.paths.heard(2, "b", 7, serial, now)
        if serial <= 30:  # then network a fails
            exchange.paths.heard(2, "a", 7, serial, now)
        watch.due_report(PeerMonitor(PeerTimings(DEFAULT_TIMINGS.pace)), now)
    (line,) = capsys.readouterr().err.splitlines()
    assert "no heartbeats from node 2 arrive over network a" in line
    assert re.findall(r"number (\d+) \d+ ms ago", line) == [str(serial) for serial in range(31 - length, 31)]


def test_daemon_learns_whose_daemons_make_no_progress() -> None:
    links = PeerMonitor(PeerTimings(DEFAULT_TIMINGS.pace))
    for node, age_ms in ((2, 500), (3, 60_000)):
        links.record_heartbeat(Heartbeat(Peer(node, "a"), 1, 1.0, 1, service_age_ms=age_ms), "a", 7, 1.0)
    report = PathReporter(HeartbeatExchange(PeerSessions(1), PeerTimings(DEFAULT_TIMINGS.pace))).due_report(links, 1.0)
    assert report is not None
    assert report.stalled_services == (3,)
    assert channel.decode(channel.encode(report)) == report
