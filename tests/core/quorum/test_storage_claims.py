"""Test the control of the quorum storage: at most one member writes, and soon a node controls the storage again.

The histories are random. Every node has a drifting clock. Nodes lose power, freeze, lose their lease and lose the
storage. The storage is the port's fake, of both kinds: its lock ends with its holder, or its claim must be watched.
"""

from __future__ import annotations

import random
from collections.abc import Coroutine
from typing import Any, override

import pytest
from fakes.quorum_storage_memory import MemoryControl, MemoryStorage

from quorate.core.authority.messages import Peer, PeerObservation
from quorate.core.authority.timings import DEFAULT_TIMINGS, FAST_TIMINGS
from quorate.core.quorum.storage_claims import (
    CLAIM_WITHOUT_LEASE_TIMEOUT_S,
    ClaimStatus,
    ClaimStorage,
    QuorumStorageController,
    ReadClaim,
    ReleaseStorage,
    RenewClaim,
    StartMember,
    StopMember,
    claim_grace_period_s,
    desired_claim_mode,
    has_active_peer,
)
from quorate.ports.quorum_storage import ClaimRefused, RaftPosition, StorageClaim, StorageLost

STEP_S = 0.005


def now[T](work: Coroutine[Any, Any, T]) -> T:
    """Return the result of a coroutine of the fake, which never waits."""
    try:
        work.send(None)
    except StopIteration as end:
        return end.value
    raise AssertionError("the twin waited")


class Node:
    """The part of one node that controls the quorum storage. The test calls each step."""

    def __init__(self, storage: MemoryStorage, number: int, chance: random.Random) -> None:
        self.storage = storage
        self.way = storage.access_for(number)
        self.number = number
        self.rate = 1.0 + chance.uniform(-0.01, 0.01)
        self.powered = True
        self.frozen_until = 0.0
        self.lease_until = 1e9
        self.claims: dict[object, StorageClaim] = {}
        self.writes = False
        """True if the member runs. Then it may write at any moment."""
        self.begin()

    def begin(self) -> None:
        self.keeping = QuorumStorageController(FAST_TIMINGS, lock_ends_with_holder=self.storage.lock_ends_with_holder)
        self.keeping.mode = "hold"
        self.control: MemoryControl | None = None

    def clock(self, true_s: float) -> float:
        return 100.0 * self.number + self.rate * true_s

    def lose_power(self) -> None:
        self.powered = self.writes = False
        self.storage.drop(self.number)
        self.begin()

    def turn(self, true_s: float) -> None:
        if not self.powered or true_s < self.frozen_until:
            return
        for _ in range(8):
            at = self.clock(true_s)
            action = self.keeping.step(at, self.lease_until)
            match action:
                case None:
                    return
                case ReadClaim():
                    self.look(at)
                case ClaimStorage(still=still):
                    self.claim(at, self.claims.get(still))
                case RenewClaim():
                    self.renew(at)
                case StartMember():
                    self.writes = True
                    self.keeping.on_member_started()
                case StopMember():
                    self.writes = False
                    self.keeping.ended(at, after_s=100.0)
                case ReleaseStorage():
                    assert not self.writes
                    if self.control is not None:
                        now(self.control.give_up())
                    self.control = None
                    self.keeping.on_control_released(at)

    def look(self, at: float) -> None:
        try:
            seen = now(self.way.evidence())
        except StorageLost:
            self.keeping.on_claim_read(None, at)
            return
        key = (seen.claim.node, seen.claim.start, seen.claim.renewal) if seen.claim else None
        self.claims = {key: seen.claim} if seen.claim else {}
        self.keeping.on_claim_read(ClaimStatus(key, free=seen.claim is None or seen.yielded, locked=seen.locked), at)

    def claim(self, at: float, still: StorageClaim | None) -> None:
        try:
            self.control = now(self.way.claim("c", self.number, unchanged_claim=still, newest=RaftPosition()))
        except ClaimRefused, StorageLost:
            self.keeping.on_claim_refused(at)
        else:
            self.keeping.on_claimed(at, at)

    def renew(self, at: float) -> None:
        assert self.control is not None
        try:
            now(self.control.renew(RaftPosition()))
        except StorageLost:
            self.keeping.on_claim_lost()
        else:
            self.keeping.on_renewed(at)


class Watched(MemoryStorage):
    """A storage that only claims protect: no lock shows that its holder is alive."""

    @override
    def __setattr__(self, name: str, value: object) -> None:
        super().__setattr__(name, "" if name == "holder" else value)


@pytest.mark.parametrize("falls", [True, False])
@pytest.mark.parametrize("seed", range(60))
def test_quorum_storage_has_at_most_one_writer_and_finds_a_holder_again(seed: int, falls: bool) -> None:
    chance = random.Random(seed)
    storage = MemoryStorage() if falls else Watched(lock_ends_with_holder=False)
    nodes = [Node(storage, number, chance) for number in range(1, chance.randint(2, 4) + 1)]
    true_s, quiet_s = 0.0, 12.0
    while true_s < 20.0:
        true_s += STEP_S
        if true_s < quiet_s and chance.random() < 0.01:
            inject_fault(chance.choice(nodes), true_s, chance, freezing=falls)
        if true_s >= quiet_s:
            for node in nodes:
                node.powered, node.lease_until = True, 1e9
                storage.cut_off.clear()
        for node in chance.sample(nodes, len(nodes)):
            node.turn(true_s)
            writing = [other.number for other in nodes if other.writes]
            assert len(writing) <= 1, f"{writing} at {true_s:.3f}"
    assert [node.number for node in nodes if node.writes], "nobody took it"


def inject_fault(node: Node, true_s: float, chance: random.Random, *, freezing: bool) -> None:
    match chance.randrange(5):
        case 0:
            node.lose_power()
        case 1:
            node.powered = True
        case 2 if freezing:  # without a lock the device refuses a frozen member; that is not simulated here
            node.frozen_until = true_s + chance.uniform(0.0, 3.0)
        case 3:
            now_cut = node.storage.cut_off
            now_cut.symmetric_difference_update({node.number})
        case _:
            node.lease_until = chance.choice([0.0, 1e9])


def holding(*, falls: bool = True, at: float = 0.0) -> QuorumStorageController:
    keeping = QuorumStorageController(FAST_TIMINGS, lock_ends_with_holder=falls)
    keeping.mode = "hold"
    assert keeping.step(at, 0.0) == ReadClaim()
    keeping.on_claim_read(ClaimStatus(None, free=True, locked=False), at)
    assert keeping.step(at, 0.0) == ClaimStorage(None)
    keeping.on_claimed(at, at)
    assert keeping.step(at, 0.0) == StartMember()
    keeping.on_member_started()
    return keeping


def test_quorum_member_stops_immediately_if_its_claim_is_not_renewed_within_a_lease() -> None:
    keeping = holding()
    keeping.on_renewed(0.1)
    assert keeping.step(0.1 + FAST_TIMINGS.lease_s - 0.001, 1e9) == RenewClaim()
    ended = keeping.step(0.1 + FAST_TIMINGS.lease_s, 1e9)
    assert isinstance(ended, StopMember)
    assert ended.at_once


def test_renewal_of_a_storage_claim_counts_from_when_it_was_sent() -> None:
    keeping = holding()
    keeping.on_renewed(0.3)
    keeping.on_renewed(0.2)  # a later response, but sent earlier
    assert keeping.step(0.3 + FAST_TIMINGS.heartbeat_s - 0.001, 1e9) is None


def test_storage_claim_without_a_lease_is_given_up_after_the_arbitration_time() -> None:
    keeping = holding()
    keeping.on_renewed(CLAIM_WITHOUT_LEASE_TIMEOUT_S)
    assert keeping.step(CLAIM_WITHOUT_LEASE_TIMEOUT_S - 0.001, 0.0) is None
    ended = keeping.step(CLAIM_WITHOUT_LEASE_TIMEOUT_S, 0.0)
    assert isinstance(ended, StopMember)
    keeping.ended(CLAIM_WITHOUT_LEASE_TIMEOUT_S, after_s=20.0)
    assert isinstance(keeping.step(CLAIM_WITHOUT_LEASE_TIMEOUT_S, 0.0), ReleaseStorage)
    keeping.on_control_released(CLAIM_WITHOUT_LEASE_TIMEOUT_S)
    assert keeping.step(CLAIM_WITHOUT_LEASE_TIMEOUT_S, 0.0) == ReadClaim()
    keeping.on_claim_read(ClaimStatus(None, free=True, locked=False), CLAIM_WITHOUT_LEASE_TIMEOUT_S)
    assert keeping.step(CLAIM_WITHOUT_LEASE_TIMEOUT_S + 0.01, 0.0) is None  # another node gets its chance first


def test_node_keeps_the_quorum_storage_for_a_limited_time_after_its_lease_ends() -> None:
    """The store may need this very member in order to renew the lease."""
    keeping = holding()
    keeping.on_renewed(1.0)
    keeping.step(1.0, 2.0)
    end = 1.0 + claim_grace_period_s(FAST_TIMINGS)
    keeping.on_renewed(end - FAST_TIMINGS.heartbeat_s)
    assert keeping.step(end - 0.001, 0.0) in {None, RenewClaim()}
    assert isinstance(keeping.step(end, 0.0), StopMember)


def test_storage_is_taken_over_only_if_its_claim_is_unchanged_longer_than_a_lease() -> None:
    keeping = QuorumStorageController(DEFAULT_TIMINGS, lock_ends_with_holder=False)
    keeping.mode = "hold"
    at = 0.0
    for renewal in range(5):
        keeping.on_claim_read(ClaimStatus(("a", renewal), free=False, locked=False), at)
        at += DEFAULT_TIMINGS.heartbeat_s
    last = at - DEFAULT_TIMINGS.heartbeat_s
    while at - last <= DEFAULT_TIMINGS.declaration_wait_s:
        keeping.on_claim_read(ClaimStatus(("a", 4), free=False, locked=False), at)
        assert keeping.step(at, 0.0) is None
        at += DEFAULT_TIMINGS.heartbeat_s / 4
    keeping.on_claim_read(ClaimStatus(("a", 4), free=False, locked=False), at)
    assert keeping.step(at, 0.0) == ClaimStorage(("a", 4))


def test_wait_for_an_unchanged_claim_starts_again_if_the_storage_could_not_be_read() -> None:
    keeping = QuorumStorageController(DEFAULT_TIMINGS, lock_ends_with_holder=False)
    keeping.mode = "hold"
    still = ClaimStatus(("a", 1), free=False, locked=False)
    keeping.on_claim_read(still, 0.0)
    keeping.on_claim_read(None, 10.0)
    keeping.on_claim_read(still, 10.1)
    assert keeping.step(10.1, 0.0) is None


def test_quorum_storage_is_not_claimed_while_its_holder_has_the_lock() -> None:
    keeping = QuorumStorageController(FAST_TIMINGS, lock_ends_with_holder=True)
    keeping.mode = "hold"
    keeping.on_claim_read(ClaimStatus(("a", 1), free=False, locked=True), 0.0)
    assert keeping.step(0.01, 0.0) is None


def test_starting_node_claims_the_quorum_storage_only_if_it_hears_no_active_node() -> None:
    def mode(**fields: object) -> str:
        usual: dict[str, object] = {
            "here": True, "leaving": False, "lease_held": False, "may_run": True, "alone_for_s": 0.0,
            "timings": FAST_TIMINGS,
        }  # fmt: skip
        return desired_claim_mode(**{**usual, **fields})

    assert mode() == "stay"
    assert mode(alone_for_s=FAST_TIMINGS.suspicion_s) == "hold"
    assert mode(lease_held=True) == "hold"
    assert mode(lease_held=True, may_run=False) == "stay"
    assert mode(lease_held=True, leaving=True) == "release"
    assert mode(lease_held=True, here=False) == "release"


def test_suspended_nodes_do_not_wait_for_each_other_to_claim_the_storage() -> None:
    """If only the storage votes, its loss suspends all nodes. Nobody claimed it again until their suspension ended."""
    active = PeerObservation(Peer(2, "2.a"), epoch=1, up=True, acting=False, silent=False)
    assert has_active_peer([active])
    assert not has_active_peer([active._replace(suspended=True)])


def test_node_reads_the_quorum_storage_again_after_a_refused_claim() -> None:
    """Before, the claim was tried again and again, and the node never saw that the storage had changed."""
    keeping = QuorumStorageController(FAST_TIMINGS, lock_ends_with_holder=True)
    keeping.mode = "hold"
    keeping.on_claim_read(ClaimStatus(None, free=True, locked=False), 0.0)
    assert keeping.step(0.0, 0.0) == ClaimStorage(None)
    keeping.on_claim_refused(0.0)
    assert keeping.step(0.0, 0.0) is None
    assert keeping.step(FAST_TIMINGS.heartbeat_s, 0.0) == ReadClaim()
