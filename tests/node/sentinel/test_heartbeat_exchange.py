"""Sentinels exchange heartbeats: acknowledgements travel in them, and all nodes send in a common rhythm."""

from __future__ import annotations

import itertools
from collections.abc import Callable
from dataclasses import dataclass, field, replace

import pytest

from quorate.core.authority.messages import Acknowledgement, Peer, RenewLease, SentinelDesiredState, SentinelReport
from quorate.core.authority.timings import PROFILES, Timings
from quorate.node.sentinel.loop import SendDatagram, SentinelLoop
from quorate.wire.heartbeat import Frame, decode_frame, encode_frame

KEY = b"k" * 32
PEERS = {node: Peer(node, f"{node}.a") for node in (1, 2, 3)}
NETWORKS = ("a", "b")
DELAY_S = 0.0002


@dataclass
class Exchange:
    """Three sentinels that share a clock and two networks. Node 1 is the coordinator, and no daemon runs."""

    timings: Timings
    carries: Callable[[Frame, int, float], Frame | None] = lambda frame, to, now: frame
    """Returns the frame that reaches a node; None if the datagram is lost on the way."""
    loses: Callable[[int, SendDatagram], bool] = lambda sender, output: False
    now: float = 100.0
    loops: dict[int, SentinelLoop] = field(default_factory=dict)
    sent: list[tuple[float, int, Frame]] = field(default_factory=list)
    """Every datagram, with its time and its sender."""
    reports: list[tuple[int, SentinelReport]] = field(default_factory=list)
    min_left_s: float = 1e9
    """The shortest time that was left of any lease."""

    def __post_init__(self) -> None:
        for node, own in PEERS.items():
            others = tuple(peer for peer in PEERS.values() if peer != own)
            loop = SentinelLoop(node, self.timings, session=node, boot_id=str(node), ended="", now=self.now)
            loop.set_peers({peer.node: NETWORKS for peer in others}, self.now)
            loop.on_order(
                SentinelDesiredState(
                    1,
                    own.incarnation,
                    up=True,
                    epoch=1,
                    coordinator=1,
                    acknowledge=others if node == 1 else (PEERS[1],),
                    required=others if node == 1 else (),
                    votes_block=node == 1,
                    watched=others,
                    members=others,
                ),
                self.now,
            )
            self.loops[node] = loop
        self.loops[1].on_renewal(RenewLease(PEERS[1].incarnation, 1, self.now), self.now)
        for at_s, node in enumerate(PEERS):  # the nodes begin at unrelated times
            self.loops[node].tick(self.now + at_s * 0.29 * self.timings.heartbeat_s)

    def run(self, intervals: float) -> None:
        """Let the sentinels work for this number of heartbeat intervals, and forget what they sent before."""
        self.sent.clear()
        self.reports.clear()
        self.min_left_s = 1e9
        end = self.now + intervals * self.timings.heartbeat_s
        arrivals: list[tuple[float, int, str, Frame]] = []
        while True:
            for node, loop in self.loops.items():
                for output in loop.take_outputs():
                    if isinstance(output, SentinelReport):
                        self.reports.append((node, output))
                    if isinstance(output, SendDatagram):
                        self.sent.append((self.now, node, output.frame))
                        frame = self.carries(output.frame, output.node, self.now)
                        if frame is not None and not self.loses(node, output):
                            data = encode_frame(frame, KEY, 1400)
                            arrivals.append((self.now + DELAY_S, output.node, output.network, decode_frame(data, KEY)))
            following = min([at for at, *_ in arrivals] + [loop.deadline() for loop in self.loops.values()])
            if following > end:
                self.now = end
                return
            self.now = max(self.now, following) + 1e-6
            for arrival in [one for one in arrivals if one[0] <= self.now]:
                arrivals.remove(arrival)
                self.loops[arrival[1]].receive(arrival[2], arrival[3], self.now)
            for loop in self.loops.values():
                loop.lease.record_progress(self.now)
                if loop.deadline() <= self.now:
                    loop.tick(self.now)
            self.min_left_s = min(self.min_left_s, *(one.lease.lease_until - self.now for one in self.loops.values()))

    def acknowledgements(self) -> int:
        """Return the number of datagrams that only acknowledge a heartbeat."""
        return sum(isinstance(frame.message, Acknowledgement) for _, _, frame in self.sent)


@pytest.mark.parametrize("profile", PROFILES)
def test_healthy_nodes_renew_their_leases_with_nothing_but_heartbeats(profile: str) -> None:
    exchange = Exchange(PROFILES[profile])
    exchange.run(10)
    exchange.run(16)
    assert exchange.acknowledgements() == 0
    assert len(exchange.sent) == pytest.approx(16 * 3 * 2 * len(NETWORKS) * 9 / 8, abs=3 * 2 * 2 * 3)
    assert exchange.min_left_s > exchange.timings.renew_margin_s
    assert exchange.reports == [], "the service needs no report while nothing changes"


def test_other_nodes_send_half_an_interval_after_the_coordinator_without_a_long_gap() -> None:
    exchange = Exchange(PROFILES["default"])
    exchange.run(10)
    heard: dict[int, list[float]] = {
        node: sorted({at for at, one, _ in exchange.sent if one == node}) for node in PEERS
    }
    for times in heard.values():
        assert max(later - at for at, later in itertools.pairwise(times)) < 0.126
    for node in (2, 3):
        assert heard[node][-1] - max(at for at in heard[1] if at < heard[node][-1]) == pytest.approx(0.05, abs=0.001)


def test_missing_acknowledgement_comes_immediately_with_the_next_heartbeat() -> None:
    """So one lost heartbeat causes no read of the store."""
    exchange = Exchange(PROFILES["default"])
    exchange.run(10)
    lost_until = exchange.now + 0.1
    exchange.carries = lambda frame, to, now: None if to == 1 and now < lost_until else frame
    exchange.run(3)
    assert exchange.acknowledgements() > 0
    assert exchange.min_left_s > exchange.timings.renew_margin_s
    exchange.run(5)
    exchange.run(5)
    assert exchange.acknowledgements() == 0


def test_daemon_is_notified_when_acknowledgements_are_missing_and_when_they_resume() -> None:
    exchange = Exchange(PROFILES["default"])
    exchange.run(10)
    exchange.carries = lambda frame, to, now: None if to == 2 else frame
    exchange.run(6)
    margin_s = exchange.timings.renew_margin_s
    left = [one.lease_until - one.now for node, one in exchange.reports if node == 2]
    assert len([one for one in left if one < margin_s]) >= 3, "one report in each interval"
    exchange.carries = lambda frame, to, now: frame
    exchange.run(3)
    last = [one for node, one in exchange.reports if node == 2][-1]
    assert last.lease_until - last.now > margin_s


@pytest.mark.parametrize("previous", [1, 2])
def test_node_of_the_previous_release_still_gets_and_sends_acknowledgements(previous: int) -> None:
    """The previous release neither reads nor writes the two bits."""

    def without_bits(frame: Frame, to: int, now: float) -> Frame:
        del now
        concerned = previous in (to, frame.message.sender.node)
        return frame._replace(acknowledges=False, can_wait=False) if concerned else frame

    exchange = Exchange(PROFILES["default"], without_bits)
    exchange.run(10)
    exchange.run(10)
    assert exchange.min_left_s > exchange.timings.renew_margin_s
    assert exchange.acknowledgements() > 0


def test_acknowledgement_in_a_heartbeat_does_not_count_for_a_newer_incarnation() -> None:
    exchange = Exchange(PROFILES["default"])
    exchange.run(10.2)
    loop = exchange.loops[2]
    frame = [frame for _, node, frame in exchange.sent if node == 1 and frame.envelope.to_session == 2][-1]
    loop.lease.revoke("test", exchange.now)
    loop.on_all_terminated("2.a", exchange.now)
    loop.on_order(replace(loop.lease.order, serial=2, incarnation="2.b"), exchange.now)
    assert frame.acknowledges
    again = frame._replace(envelope=frame.envelope._replace(counter=10**6))
    loop.receive("a", again, exchange.now + 0.001)
    assert loop.exchange.sessions.current(1) == 1
    assert loop.lease.lease_until == 0.0


def resting(*nodes: int) -> Exchange:
    """Return an exchange in which these nodes let their peers rest. Further nodes are off, and make the rests long."""
    exchange = Exchange(PROFILES["default"])
    for node in nodes:
        loop = exchange.loops[node]
        loop.set_peers({**loop.peers, **dict.fromkeys(range(4, 22), ())}, exchange.now)
        loop.on_order(replace(loop.lease.order, watched=(PEERS[1],), may_rest=loop.lease.order.members), exchange.now)
    exchange.run(10)
    return exchange


def lost_paths(exchange: Exchange, node: int) -> frozenset[tuple[int, str]]:
    paths = exchange.loops[node].exchange.paths
    paths.detect_lost_paths(exchange.now)
    return paths.lost_paths()


@pytest.mark.parametrize(("nodes", "rounds"), [((2, 3), range(2, 6)), ((2,), range(39, 42))])
def test_pair_rests_only_if_both_nodes_want_that_and_always_counts_as_heard(
    nodes: tuple[int, ...], rounds: range
) -> None:
    exchange, sent = resting(*nodes), 0
    for _ in range(40):
        exchange.run(1)
        sent += sum(node == 2 and one.envelope.to_session == 3 and not one.large for _, node, one in exchange.sent)
        assert exchange.min_left_s > exchange.timings.renew_margin_s
        for node, loop in exchange.loops.items():
            assert (len(loop.links.heard(exchange.now)), lost_paths(exchange, node)) == (2, frozenset())
    assert sent // len(NETWORKS) in rounds
    assert not any(path.missing for path in exchange.loops[2].exchange.paths.states(exchange.now))


@pytest.mark.parametrize(
    ("senders", "receivers", "networks", "intervals"),
    [((3,), (1, 2), "ab", 8), ((1, 3), (2,), "a", 7), ((3,), (2,), "a", 24), ((3,), (2,), "ab", 24)],
    ids=["node", "own interface", "one path of the pair", "all paths of the pair"],
)
def test_loss_of_a_resting_path_is_noticed_and_sooner_if_the_coordinator_is_affected(
    senders: tuple[int, ...], receivers: tuple[int, ...], networks: str, intervals: int
) -> None:
    exchange = resting(2, 3)
    exchange.loses = lambda sender, one: sender in senders and one.node in receivers and one.network in networks

    exchange.run(intervals)

    assert lost_paths(exchange, 2) == set(itertools.product(senders, networks))
    assert set(exchange.loops[2].networks_to(3, exchange.now)[0]) == set(NETWORKS) - set(networks)
    exchange.loses = lambda sender, one: False
    exchange.run(2)
    assert lost_paths(exchange, 2) == set()


def test_new_coordinator_immediately_hears_a_resting_peer_that_has_no_new_order() -> None:
    exchange = resting(2, 3)
    loop = exchange.loops[2]
    assert 3 in loop.resting

    loop.on_order(replace(loop.lease.order, epoch=2, coordinator=2, watched=(PEERS[3],)), exchange.now)

    for _ in range(8):
        exchange.run(1)
        assert loop.links.unreachable_peers(exchange.now + exchange.timings.heartbeat_s) == ()


@pytest.mark.parametrize("node", [2, 3])
def test_next_program_of_a_sentinel_still_hears_its_resting_peer(node: int) -> None:
    exchange = resting(2, 3)
    exchange.run(25)
    previous, now = exchange.loops[node], exchange.now
    state = previous.state()
    assert state is not None
    following = SentinelLoop(node, exchange.timings, session=node, boot_id=str(node), ended="", now=now)
    following.set_peers(previous.peers, now)

    following.resume(state, now)

    assert following.links.heard(now).keys() == {PEERS[1], PEERS[5 - node]}


def test_pair_stops_resting_when_a_large_datagram_is_missing() -> None:
    exchange = resting(2, 3)
    exchange.loses = lambda sender, one: (sender, one.node, one.network, one.frame.large) == (3, 2, "a", True)
    exchange.run(10 * 21)
    assert exchange.loops[2].networks_to(3, exchange.now)[1] == ("b",)


@pytest.mark.parametrize(("epoch", "is_told"), [(1, True), (5_000_000, False)], ids=["takeover", "forced quorum"])
def test_node_that_was_declared_down_is_told_so_within_one_heartbeat(epoch: int, is_told: bool) -> None:
    exchange = Exchange(PROFILES["default"])
    exchange.run(5)
    other = exchange.loops[2]
    other.on_order(replace(other.lease.order, epoch=epoch, down=(PEERS[3], Peer(1, "1.old"))), exchange.now)
    exchange.run(1.1)
    assert [loop.lease.revoked for loop in exchange.loops.values()] == [False, False, is_told]
