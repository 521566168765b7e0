"""The state of a sentinel: what its next program gets, and how its loop continues."""

from __future__ import annotations

import dataclasses
import json
from dataclasses import replace
from pathlib import Path

import pytest

from quorate.core.authority.clock_gap import ClockOffset
from quorate.core.authority.lease import PublishLeaseExpiry
from quorate.core.authority.messages import (
    Acknowledgement,
    GroupSuspendLimit,
    Heartbeat,
    Peer,
    RenewLease,
    SentinelDesiredState,
    SuspendLimits,
)
from quorate.core.authority.timings import DEFAULT_TIMINGS, FAST_TIMINGS
from quorate.core.network.sessions import SessionHeader
from quorate.node.sentinel.hand_over import (
    HandOverState,
    InvalidHandOverState,
    ShutdownState,
    read,
    remap_descriptors,
    write,
)
from quorate.node.sentinel.heartbeat_sockets import HeartbeatSocket
from quorate.node.sentinel.loop import SendDatagram, SentinelLoop
from quorate.node.sentinel.processes import SavedChildProcess
from quorate.wire.heartbeat import Frame
from quorate.wire.sentinel_channel import SetHeartbeatTimings, SetPeerAddresses

KEY = b"k" * 32
ME, PEER = Peer(1, "1.a"), Peer(2, "2.a")
PEERS = {2: ("a",)}


def new_loop(session: int) -> SentinelLoop:
    loop = SentinelLoop(1, DEFAULT_TIMINGS, session=session, boot_id="b", ended="", now=100.0)
    loop.set_peers(PEERS, 100.0)
    return loop


@pytest.fixture
def loop() -> SentinelLoop:
    """The sentinel of a coordinator that hears its peer, and has a lease until 101.5."""
    made = new_loop(7)
    order = SentinelDesiredState(
        1,
        "1.a",
        up=True,
        epoch=3,
        coordinator=1,
        acknowledge=(PEER,),
        watched=(PEER,),
        members=(PEER,),
        required=(PEER,),
    )
    made.on_order(order, 100.0)
    made.on_renewal(RenewLease("1.a", 3, 100.1), 100.1)
    envelope = SessionHeader(session=9, to_session=7, counter=5, echo_sent_at=100.0, echo_held_us=0, echo_here=True)
    beat = Heartbeat(PEER, epoch=3, sent_at=50.0, serial=40, up=True, heard=(1,), boot_id="c")
    made.receive("a", Frame(beat, envelope), 100.2)
    made.on_clock_offset(ClockOffset(5.0, 6.0, 100.2))
    made.take_outputs()
    return made


def state_of(loop: SentinelLoop) -> HandOverState:
    state = loop.state()
    assert state is not None
    return HandOverState(
        loop=state,
        messages=(
            SetPeerAddresses({1: {"a": "10.0.0.1"}, 2: {"a": "10.0.0.2"}}, {1: "", 2: ""}),
            SetHeartbeatTimings(FAST_TIMINGS),
            SuspendLimits((GroupSuspendLimit("g", 60.0, ("r",)),)),
        ),
        children=(SavedChildProcess("service", 12, 99.5, True, False, False, ("python", "-m", "service")),),
        heartbeat_sockets=(HeartbeatSocket("10.0.0.1", 8, "eth0", 1472, "10.0.0.1"),),
        service=9,
        hosts=(10, 11),
        lock=4,
        end=ShutdownState(),
        routes={2: "a"},
    )


def test_next_program_reads_exactly_the_state_that_was_written(loop: SentinelLoop, tmp_path: Path) -> None:
    state = state_of(loop)
    write(tmp_path / "state", state, KEY)
    assert (tmp_path / "state").stat().st_mode & 0o777 == 0o600
    assert read(tmp_path / "state", KEY) == state


def test_every_time_of_the_lease_reaches_the_next_program(loop: SentinelLoop, tmp_path: Path) -> None:
    state = state_of(loop)
    times = {one.name: 1.0 + n for n, one in enumerate(dataclasses.fields(state.loop.lease)) if one.type == "float"}
    lease = dataclasses.replace(state.loop.lease, **times)
    write(tmp_path / "state", dataclasses.replace(state, loop=dataclasses.replace(state.loop, lease=lease)), KEY)
    loop.lease.restore(read(tmp_path / "state", KEY).loop.lease)
    assert loop.lease.state() == lease


@pytest.mark.parametrize("demands_watchdog", [False, True])
def test_release_2_0_takes_over_only_if_it_would_leave_no_watchdog_unfed(loop, tmp_path, demands_watchdog):
    state = replace(state_of(loop), demands_watchdog=demands_watchdog)
    write(tmp_path / "state", state, KEY)
    is_read_by_2_0 = json.loads((tmp_path / "state").read_text())["format"] == 2
    assert is_read_by_2_0 != demands_watchdog
    assert read(tmp_path / "state", KEY) == state


def test_damaged_or_foreign_state_is_refused(loop: SentinelLoop, tmp_path: Path) -> None:
    path = tmp_path / "state"
    write(path, state_of(loop), KEY)
    content = path.read_text()
    with pytest.raises(InvalidHandOverState):
        read(path, b"x" * 32)
    for wrong in (
        "",
        "[]",
        content[:-9],
        content.replace('"format":2', '"format":1'),
        content.replace("Order", "Pace"),
    ):
        path.write_text(wrong)
        with pytest.raises(InvalidHandOverState):
            read(path, KEY)


def test_sockets_get_their_new_numbers_and_the_others_are_left_out(loop: SentinelLoop) -> None:
    state = remap_descriptors(state_of(loop), {4: 20, 8: 21, 10: 22}, "request", 5)
    assert (state.lock, state.service, state.hosts, state.heartbeat_sockets[0].descriptor) == (20, -1, (22,), 21)
    assert (state.request, state.stand_in) == ("request", 5)


def test_loop_continues_its_lease_its_session_and_its_knowledge_of_the_peers(loop: SentinelLoop) -> None:
    state = loop.state()
    assert state is not None
    following = new_loop(state.session)
    following.resume(state, 100.3)
    assert following.take_outputs() == [], "nothing is answered twice"
    assert following.lease.lease_until == loop.lease.lease_until == 101.5
    assert following.lease.acting(100.3)
    assert [peer.node for peer in following.links.heard(100.3)] == [2]
    following.tick(100.4)
    (sent,) = (one for one in following.take_outputs() if isinstance(one, SendDatagram))
    before = new_loop(7)
    before.tick(100.4)
    assert (sent.frame.envelope.session, sent.frame.envelope.to_session) == (7, 9)
    assert sent.frame.envelope.counter > state.datagrams_sent
    assert sent.frame.envelope.echo_sent_at == 50.0
    answer = Acknowledgement(PEER, ME, 3, 100.4)
    newer = SessionHeader(session=9, to_session=7, counter=6, echo_sent_at=100.4)
    following.receive("a", Frame(answer, newer), 100.5)
    assert not [one for one in following.take_outputs() if isinstance(one, PublishLeaseExpiry)], "votes do not block"


def test_lease_does_not_become_longer_and_is_not_handed_over_while_resources_end(loop: SentinelLoop) -> None:
    state = loop.state()
    assert state is not None
    following = new_loop(state.session)
    following.resume(replace(state, lease=replace(state.lease, lease_until=100.35)), 100.3)
    assert not following.lease.is_valid(100.36)
    following.tick(100.36)
    assert following.state() is None
    following.on_all_terminated("1.a", 100.4)
    ended = following.state()
    assert ended is not None
    assert ended.lease.ended == "1.a"
