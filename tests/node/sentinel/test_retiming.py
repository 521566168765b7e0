"""Timings that change while the sentinel runs. Nodes learn of a change at different times, and none is suspected."""

from __future__ import annotations

import pytest

from quorate.core.authority.heartbeat_intervals import PeerTimings
from quorate.core.authority.messages import Heartbeat, Peer, SentinelDesiredState
from quorate.core.authority.timings import DEFAULT_TIMINGS, HeartbeatTiming, effective_timings
from quorate.core.network.sessions import SessionHeader
from quorate.node.sentinel.loop import TIMINGS_CHANGE_DELAY_S, SendDatagram, SentinelLoop
from quorate.wire.heartbeat import Frame

OTHER = Peer(2, "2.x")


def alive(peer: Peer, now: float, serial: int) -> Frame:
    """Return a heartbeat that left its sender just now."""
    heartbeat = Heartbeat(sender=peer, epoch=1, sent_at=now, serial=serial, up=True)
    return Frame(heartbeat, SessionHeader(peer.node, 1, serial, echo_sent_at=now))


def listening(profile: str = "default") -> SentinelLoop:
    """Return the loop of a sentinel that watches one peer."""
    loop = SentinelLoop(1, effective_timings(profile), session=1, boot_id="b", ended="", now=0.0)
    loop.set_peers({2: ("a",)}, 0.0)
    loop.on_order(
        SentinelDesiredState(serial=1, incarnation="1.x", up=True, epoch=1, coordinator=1, watched=(OTHER,)), 0.0
    )
    return loop


def serial_of(frame: Frame) -> int:
    """Return the number of the heartbeat in a datagram."""
    assert isinstance(frame.message, Heartbeat)
    return frame.message.serial


def suspects(loop: SentinelLoop, *, beats_ms: int, begin_s: float, until_s: float) -> list[float]:
    """Let the peer send heartbeats at this interval. Return the times at which it counted as silent."""
    found = []
    for step in range(round(begin_s * 1000), round(until_s * 1000), 10):
        now = step / 1000
        if step % beats_ms == 0:
            loop.receive("a", alive(OTHER, now, step + 1), now)
        loop.tick(now)
        if loop.links.unreachable_peers(now):
            found.append(now)
    return found


@pytest.mark.parametrize(("before", "after"), [((0, 0), (50, 3)), ((50, 3), (0, 0))])
def test_peer_that_still_uses_the_old_timings_is_not_suspected(before: tuple[int, int], after: tuple[int, int]) -> None:
    loop = listening()
    loop.set_timings(effective_timings("default", *before), 0.0)
    old_ms = before[0] or 200
    assert suspects(loop, beats_ms=old_ms, begin_s=0.0, until_s=5.0) == []
    loop.set_timings(effective_timings("default", *after), 5.0)
    # The peer learns of the change a second later.
    assert suspects(loop, beats_ms=old_ms, begin_s=5.0, until_s=6.0) == []
    assert suspects(loop, beats_ms=after[0] or 200, begin_s=6.0, until_s=12.0) == []
    assert loop.timings == effective_timings("default", *after)


def test_node_counts_as_silent_after_heartbeat_interval_times_threshold() -> None:
    loop = listening()
    loop.set_timings(effective_timings("default", 100, 4), 0.0)
    assert suspects(loop, beats_ms=100, begin_s=0.0, until_s=TIMINGS_CHANGE_DELAY_S + 1.0) == []
    last_s = TIMINGS_CHANGE_DELAY_S + 0.9
    found = suspects(loop, beats_ms=10**9, begin_s=TIMINGS_CHANGE_DELAY_S + 1.0, until_s=TIMINGS_CHANGE_DELAY_S + 2.0)
    assert found[0] == pytest.approx(last_s + 0.4, abs=0.011)


def test_each_peer_gets_heartbeats_at_its_own_interval_without_gaps() -> None:
    paces = PeerTimings(DEFAULT_TIMINGS.pace, {2: HeartbeatTiming(0.1, 0.3), 3: HeartbeatTiming(0.22, 1.1)})
    loop = SentinelLoop(1, DEFAULT_TIMINGS, session=1, boot_id="b", ended="", paces=paces, now=0.0)
    loop.peers = {2: ("a", "b"), 3: ("a",)}
    sent: dict[int, list[tuple[float, int]]] = {2: [], 3: []}
    now = 0.0
    while now < 4.4:
        loop.tick(now)
        for output in loop.take_outputs():
            if isinstance(output, SendDatagram) and not output.frame.large and output.network == "a":
                sent[output.node].append((now, serial_of(output.frame)))
        now = max(now + 1e-6, loop.deadline())
    assert [at for at, _ in sent[2]] == pytest.approx([0.1 * n for n in range(len(sent[2]))], abs=0.001)
    assert [at for at, _ in sent[3]] == pytest.approx([0.22 * n for n in range(len(sent[3]))], abs=0.001)
    assert (len(sent[2]), len(sent[3])) == (44, 20)
    for heard in sent.values():
        serials = [serial for _, serial in heard]
        assert serials == list(range(serials[0], serials[0] + len(serials)))


def test_each_pair_of_nodes_has_its_own_suspicion_time() -> None:
    near, far = Peer(2, "2.x"), Peer(3, "3.x")
    loop = SentinelLoop(
        1,
        DEFAULT_TIMINGS,
        session=1,
        boot_id="b",
        ended="",
        paces=PeerTimings(DEFAULT_TIMINGS.pace, {3: HeartbeatTiming(0.2, 1.2)}),
        now=0.0,
    )
    order = SentinelDesiredState(serial=1, incarnation="1.x", up=True, epoch=1, coordinator=1, watched=(near, far))
    loop.on_order(order, 0.0)
    for peer in (near, far):
        loop.receive("a", alive(peer, 0.0, 1), 0.0)
    found: dict[Peer, float] = {}
    for step in range(200):
        now = step / 100
        loop.tick(now)
        for peer in loop.links.unreachable_peers(now):
            found.setdefault(peer, now)
    assert found == {near: pytest.approx(0.3), far: pytest.approx(1.2)}


def test_new_heartbeat_interval_of_a_peer_applies_after_all_nodes_know_it() -> None:
    loop = listening()
    paces = PeerTimings(DEFAULT_TIMINGS.pace, {2: HeartbeatTiming(0.05, 0.2)})
    loop.set_timings(DEFAULT_TIMINGS, 0.0, paces)
    assert loop.paces.of(2) == HeartbeatTiming(0.05, 0.3)
    assert suspects(loop, beats_ms=100, begin_s=0.0, until_s=1.0) == []
    assert suspects(loop, beats_ms=50, begin_s=1.0, until_s=4.0) == []
    assert loop.paces == paces
