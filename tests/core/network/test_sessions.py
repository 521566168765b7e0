"""Test which datagrams prove that a peer is alive, and which session of a peer counts (design §4)."""

from __future__ import annotations

from dataclasses import dataclass, field

import pytest
from hypothesis import given
from hypothesis import strategies as st

from quorate.core.network.sessions import (
    DUPLICATE_REPORT_TTL_S,
    HeartbeatVerdict,
    PeerSessions,
    SenderIdentity,
    SessionHeader,
)

S = 0.6
BEAT = 0.2


@dataclass
class Machine:
    """A sentinel that sends heartbeats. `clock` is the difference between its clock and the true time."""

    node: int
    session: int
    incarnation: str = "x"
    boot: str = "first boot"
    clock: float = 1e7
    sessions: PeerSessions = field(init=False)

    def __post_init__(self) -> None:
        self.sessions = PeerSessions(self.session)

    def beats(self, receiver: Machine, now: float, network: str = "a") -> SessionHeader:
        """Return the envelope of a heartbeat that is sent at this true time."""
        return self.sessions.envelope_for(receiver.node, network, now + self.clock)

    def hears(self, sender: Machine, envelope: SessionHeader, sent: float, now: float, network: str = "a") -> bool:
        """Receive a heartbeat of `sender` and respond. Return True if it proves that the sender is alive."""
        return self.judges(sender, envelope, sent, now, network).proves_peer_alive

    def judges(
        self,
        sender: Machine,
        envelope: SessionHeader,
        sent: float,
        now: float,
        network: str = "a",
        *,
        answers: bool = True,
    ) -> HeartbeatVerdict:
        """Receive a heartbeat of `sender`. If `answers` is False, the response goes to another machine."""
        receipt = self.sessions.check_heartbeat(
            envelope, sender.node, sender.life, sent + sender.clock, network, now + self.clock, S
        )
        if receipt.needs_reply and answers:
            back = self.sessions.reply_envelope(envelope, sent + sender.clock)
            sender.sessions.check_heartbeat(
                back, self.node, self.life, now + self.clock, network, now + sender.clock, S
            )
        return receipt

    @property
    def life(self) -> SenderIdentity:
        return SenderIdentity(self.incarnation, self.boot)


def talk(one: Machine, other: Machine, now: float, network: str = "a") -> tuple[bool, bool]:
    """Let both send a heartbeat. Return whether `other` heard `one`, and whether `one` heard `other`."""
    there = other.hears(one, one.beats(other, now, network), now, now + 0.001, network)
    return there, one.hears(other, other.beats(one, now, network), now, now + 0.001, network)


def acquainted(one: Machine, other: Machine, now: float = 0.0) -> float:
    """Let both exchange heartbeats until they hear each other. Return the time after that."""
    for step in range(3):
        talk(one, other, now + BEAT * step)
    assert talk(one, other, now + 3 * BEAT) == (True, True)
    return now + 4 * BEAT


def test_two_sentinels_hear_each_other_after_two_heartbeats() -> None:
    one, other = Machine(1, 11), Machine(2, 22)
    talk(one, other, 0.0)
    assert talk(one, other, BEAT) == (True, True)


def test_heartbeat_that_arrives_twice_counts_once() -> None:
    one, other = Machine(1, 11), Machine(2, 22)
    now = acquainted(one, other)
    envelope = one.beats(other, now)
    assert other.hears(one, envelope, now, now)
    assert not other.hears(one, envelope, now, now)


def test_old_first_heartbeat_that_is_sent_again_changes_nothing() -> None:
    """Once, two nodes could never hear each other again after such a datagram."""
    previous, other = Machine(1, 10), Machine(2, 22)
    recorded = previous.beats(other, 0.0)
    one = Machine(1, 11)
    now = acquainted(one, other, 10.0)
    assert not other.hears(Machine(1, 10), recorded, 0.0, now)
    assert talk(one, other, now) == (True, True)


def test_a_restarted_sentinel_replaces_the_previous_one() -> None:
    previous, other = Machine(1, 10), Machine(2, 22)
    now = acquainted(previous, other)
    one = Machine(1, 11)
    talk(one, other, now)
    assert talk(one, other, now + BEAT) == (True, True)
    assert other.sessions.current(1) == 11
    assert other.sessions.duplicate_nodes(now + BEAT + other.clock) == ()


def test_late_heartbeat_of_a_previous_session_does_not_restore_that_session() -> None:
    previous, other = Machine(1, 10), Machine(2, 22)
    now = acquainted(previous, other)
    late = previous.beats(other, now)
    one = Machine(1, 11)
    talk(one, other, now + 0.01)
    talk(one, other, now + 0.02)
    assert not other.hears(previous, late, now, now + 0.03)
    assert other.sessions.current(1) == 11


@pytest.mark.parametrize("late_s", [0.5, 0.7, 60.0, 3600.0])
def test_heartbeat_delayed_for_the_suspicion_time_or_longer_does_not_count(late_s: float) -> None:
    one, other = Machine(1, 11), Machine(2, 22)
    now = acquainted(one, other)
    held = one.beats(other, now)
    assert other.hears(one, held, now, now + late_s) == (late_s < S)


def test_node_that_receives_nothing_is_still_heard_by_others() -> None:
    """The echo gets older, and so does the time for which the sender has had it. The calculated age stays the same."""
    one, other = Machine(1, 11), Machine(2, 22)
    now = acquainted(one, other)
    for step in range(100):
        envelope = one.beats(other, now + BEAT * step)
        assert other.hears(one, envelope, now + BEAT * step, now + BEAT * step + 0.001)


@given(
    first=st.floats(1.0, 1e6), drift=st.floats(-0.01, 0.01), other_drift=st.floats(-0.01, 0.01), day=st.integers(1, 5)
)
def test_nodes_still_hear_each_other_if_their_clocks_drift_for_days(
    first: float, drift: float, other_drift: float, day: int
) -> None:
    one, other = Machine(1, 11, clock=1e7 + first), Machine(2, 22)
    now = acquainted(one, other)
    for _ in range(day):
        now += 86_400.0
        one.clock += drift * 86_400.0
        other.clock += other_drift * 86_400.0
        talk(one, other, now)  # after a day without heartbeats each must echo a new one first
        talk(one, other, now + BEAT)
        assert talk(one, other, now + 2 * BEAT) == (True, True)


def test_virtual_machine_that_was_paused_for_an_hour_is_heard_again() -> None:
    one, other = Machine(1, 11), Machine(2, 22)
    now = acquainted(one, other)
    one.clock -= 3600.0  # the clock stopped for an hour
    now += 3600.0
    talk(one, other, now)
    assert talk(one, other, now + BEAT) == (True, True)


def test_original_machine_is_heard_all_the_time_although_a_copy_of_it_runs() -> None:
    original, copy, other = Machine(1, 11, "1.a"), Machine(1, 12, "1.b", boot="copy"), Machine(2, 22)
    other.sessions.recorded = {1: "1.a"}
    now = acquainted(original, other)
    for _ in range(20):
        now += BEAT
        talk(copy, other, now)
        assert talk(original, other, now + BEAT / 2) == (True, True), "it is heard all the time"
    assert other.sessions.current(1) == 11, "the database knows this one"
    assert other.sessions.duplicate_nodes(now + other.clock) == (1,)
    assert talk(original, other, now + BEAT) == (True, True)
    now += DUPLICATE_REPORT_TTL_S + 1.0
    talk(original, other, now)
    assert other.sessions.duplicate_nodes(now + other.clock) == ()


def test_copy_of_a_machine_is_refused_with_the_first_response() -> None:
    original, copy, other = Machine(1, 11, "1.a"), Machine(1, 12, "1.b", boot="copy"), Machine(2, 22)
    now = acquainted(original, other)
    assert other.judges(copy, copy.beats(other, now), now, now).refused
    assert other.sessions.duplicate_nodes(now + other.clock) == (), "it may have booted within S"


def test_machine_that_reboots_very_quickly_is_not_reported_as_a_copy() -> None:
    previous, other = Machine(1, 10), Machine(2, 22)
    now = acquainted(previous, other)
    one = Machine(1, 11, boot="second boot")
    for step in range(5):
        talk(one, other, now + BEAT * step)
    assert talk(one, other, now + BEAT * 5) == (True, True)
    assert other.sessions.duplicate_nodes(now + BEAT * 6 + other.clock) == ()


@pytest.mark.parametrize("late_s", [0.02, 0.18])
def test_copy_of_a_machine_is_found_whether_it_sends_before_or_after_the_original(late_s: float) -> None:
    """All send at the same interval, so the order stays the same. Our own heartbeats reach only the original."""
    us, original, copy = Machine(1, 11), Machine(3, 33), Machine(3, 44, boot="another boot")
    now = acquainted(us, original)
    for step in range(12):
        at = now + BEAT * step
        original.hears(us, us.beats(original, at), at, at)
        for sender, late in sorted(((original, 0.1), (copy, late_s)), key=lambda one: one[1]):
            us.judges(sender, sender.beats(us, at + late), at + late, at + late)
    assert us.sessions.current(3) == 33
    assert us.sessions.duplicate_nodes(now + 12 * BEAT + us.clock) == (3,)


def test_copy_of_a_machine_stays_reported_although_it_gets_no_responses() -> None:
    """Both have the same addresses. The copy still sends, but it receives nothing."""
    original, copy, other = Machine(1, 11, "1.a"), Machine(1, 12, "1.b", boot="copy"), Machine(2, 22)
    now = acquainted(original, other)
    for _ in range(6):
        now += BEAT
        talk(copy, other, now)
        talk(original, other, now + BEAT / 2)
    for _ in range(100):
        now += BEAT
        other.judges(copy, copy.beats(other, now), now, now, answers=False)
        talk(original, other, now + BEAT / 2)
        assert other.sessions.duplicate_nodes(now + other.clock) == (1,)


def test_copy_does_not_replace_the_original_while_its_sentinel_restarts() -> None:
    original, copy, other = Machine(1, 11, "1.a"), Machine(1, 12, "1.b", boot="copy"), Machine(2, 22)
    now = acquainted(original, other)
    for _ in range(6):
        now += BEAT
        talk(copy, other, now)
        talk(original, other, now + BEAT / 2)
    for _ in range(10):  # longer than S
        now += BEAT
        assert not talk(copy, other, now)[0]
    again = Machine(1, 13, "1.c")
    talk(again, other, now + BEAT)
    assert talk(again, other, now + 2 * BEAT) == (True, True)


def test_original_machine_is_heard_again_when_its_copy_is_off() -> None:
    """The copy was admitted while the original was unreachable."""
    original, copy, other = Machine(1, 11, "1.a"), Machine(1, 12, "1.b", boot="copy"), Machine(2, 22)
    now = acquainted(original, other)
    now = acquainted(copy, other, now + 2 * S)
    now += 2 * S
    for _ in range(3):
        now += BEAT
        talk(original, other, now)
    assert talk(original, other, now + BEAT) == (True, True)


def test_heartbeat_with_an_echo_from_the_future_is_ignored_and_blocks_nobody() -> None:
    """Any machine with the key can send such a heartbeat, and an evicted machine had the key."""
    one, other = Machine(1, 11), Machine(2, 22)
    now = acquainted(one, other)
    odd = one.beats(other, now)._replace(session=99, echo_sent_at=1e300)
    assert not other.hears(one, odd, now, now)
    talk(one, other, now + BEAT)
    assert talk(one, other, now + 2 * BEAT) == (True, True)


def test_acknowledgement_counts_once_and_only_from_the_present_session() -> None:
    previous, one, other = Machine(1, 10), Machine(1, 11), Machine(2, 22)
    now = acquainted(previous, other)
    old = previous.beats(other, now)
    now = acquainted(one, other, now)
    envelope = one.beats(other, now)
    assert not other.sessions.accept_acknowledgement(old, 1, "a")
    assert other.sessions.accept_acknowledgement(envelope, 1, "a")
    assert not other.sessions.accept_acknowledgement(envelope, 1, "a")
    assert other.sessions.accept_acknowledgement(envelope, 1, "b"), "the same acknowledgement comes over every network"


def test_nodes_stop_responding_to_each_other_if_the_path_is_slower_than_suspicion() -> None:
    """Once, two nodes responded to each other without end, and every heartbeat started another such exchange."""
    one, other = PeerSessions(11), PeerSessions(22)
    sender, receiver, at, envelope = (1, one), (2, other), 10.0, one.envelope_for(2, "a", 10.0)
    for _ in range(5):
        arrived = at + 2 * S
        receipt = receiver[1].check_heartbeat(envelope, sender[0], SenderIdentity("x", "b"), at, "a", arrived, S)
        if not receipt.needs_reply:
            return
        envelope, at = receiver[1].reply_envelope(envelope, at), arrived
        sender, receiver = receiver, sender
    pytest.fail("they still answer each other")
