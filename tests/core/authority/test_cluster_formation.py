"""Test how a node forms the cluster (design §4 rule 13): its conditions, and its wait, which is for one coordinator."""

from __future__ import annotations

import pytest

from quorate.core.authority import purposes
from quorate.core.authority.authority_view import AuthorityView
from quorate.core.authority.cluster_formation import ClusterFormation
from quorate.core.authority.forced_epoch import forced_epoch
from quorate.core.authority.messages import Peer, PeerObservation, SentinelReport
from quorate.core.authority.step_context import CommitRequest, ResponseOutcome, StepContext, UnknownOutcome
from quorate.core.authority.timings import FAST_TIMINGS
from quorate.model import keys
from quorate.model.base import decode, encode
from quorate.model.cluster.membership import (
    CoordinatorRecord,
    MemberRecord,
    MemberState,
    PowerOffAttestation,
    SuspicionRecord,
)
from quorate.model.records import CommitResult, KeyAbsent, KeyUnchanged, Put, StorePosition

BOOT = "boot"


class World:
    """Node 1 of five voters while it starts, and the records that it can read."""

    def __init__(self, *, coordinator: int = 2, up: tuple[int, ...] = (2,)) -> None:
        self.view = AuthorityView(frozenset(range(1, 6)))
        self.now = 100.0
        self.revision = 1
        self.formation = ClusterFormation(self.now)
        self.heard: tuple[PeerObservation, ...] = ()
        self.busy: frozenset[purposes.Purpose] = frozenset()
        self.confirms = True
        """True if the sentinel confirms immediately that it acknowledges nobody."""
        self.write(keys.COORDINATOR, CoordinatorRecord(node=coordinator, epoch=3))
        for node in range(1, 6):
            self.member(node, up=node in up)

    def write(self, key: str, record: CoordinatorRecord | MemberRecord) -> int:
        self.revision += 1
        self.view.update_key(key, encode(record), self.revision)
        return self.revision

    def member(self, node: int, *, up: bool, suspicion: SuspicionRecord | None = None, boot_id: str = "") -> int:
        state: MemberState = "up" if up else "down"
        record = MemberRecord(node=node, state=state, incarnation=f"{node}.a", suspicion=suspicion, boot_id=boot_id)
        return self.write(keys.member_key(node), record)

    def step(self, seconds: float = 0.0) -> list[CommitRequest]:
        self.now += seconds
        report = SentinelReport(
            serial=1,
            now=self.now,
            incarnation="1.b",
            lease_until=0.0,
            ended="",
            released_epoch=0,
            acting=False,
            heard=self.heard,
        )
        context = StepContext(1, FAST_TIMINGS, self.now, self.view, report, "1.b", self.busy)
        self.formation.step(context, BOOT)
        if self.confirms and self.formation.order_serial == 0:
            self.formation.record_order(1, context)
            self.formation.step(context, BOOT)
        return [request for request in context.requests if isinstance(request, CommitRequest)]

    def suspicion_answered(self, node: int) -> None:
        """Record the suspicion of that node, and report the response."""
        suspicion = SuspicionRecord(id="1.b.f1", author=1, epoch=3)
        revision = self.member(node, up=True, suspicion=suspicion)
        outcome = ResponseOutcome(self.now, CommitResult(StorePosition(1, revision), succeeded=True))
        self.formation.handle_outcome(purposes.SuspectOldCoordinator(f"{node}.a"), outcome, self.now)


def test_starting_node_suspects_the_coordinator_only_after_the_suspicion_time() -> None:
    world = World()
    assert world.step(FAST_TIMINGS.suspicion_s * 0.9) == []
    assert [request.purpose for request in world.step(FAST_TIMINGS.suspicion_s * 0.2)] == [
        purposes.SuspectOldCoordinator("2.a")
    ]


def test_starting_node_suspects_nobody_until_its_sentinel_stops_acknowledging() -> None:
    world = World()
    world.confirms = False
    assert world.step(10.0) == []
    assert world.formation.withholds_acks


def test_node_does_not_form_a_cluster_while_it_hears_an_acting_coordinator() -> None:
    world = World()
    world.heard = (PeerObservation(Peer(2, "2.a"), epoch=3, up=True, acting=True, silent=False),)
    assert world.step(10.0) == []


def test_node_forms_the_cluster_only_when_the_wait_after_its_suspicion_is_over() -> None:
    world = World()
    world.step(FAST_TIMINGS.suspicion_s)
    world.suspicion_answered(2)
    assert world.step(FAST_TIMINGS.declaration_wait_s * 0.99) == []
    (commit,) = world.step(FAST_TIMINGS.declaration_wait_s * 0.02)
    assert commit.purpose == purposes.FormCluster()
    assert {guard.key for guard in commit.guards} == {
        keys.COORDINATOR,
        *(keys.member_key(node) for node in range(1, 6)),
    }


@pytest.mark.parametrize(("boot_id", "machine_kept_running"), [(BOOT, True), ("boot before", False)])
def test_new_coordinator_records_whether_its_machine_has_restarted(boot_id: str, machine_kept_running: bool) -> None:
    world = World(up=())
    world.member(1, up=True, boot_id=boot_id)
    (commit,) = world.step(FAST_TIMINGS.suspicion_s)
    assert (
        Put(
            keys.COORDINATOR,
            encode(CoordinatorRecord(node=1, epoch=4, has_formed=True, machine_kept_running=machine_kept_running)),
        )
        in commit.writes
    )


def test_wait_starts_again_when_another_node_becomes_coordinator() -> None:
    """Simulation seed 294 of 22 November: another node took over during the wait, and was declared down immediately."""
    world = World(up=(1, 2, 3))
    world.step(FAST_TIMINGS.suspicion_s)
    world.suspicion_answered(2)
    world.member(2, up=False)
    world.write(keys.COORDINATOR, CoordinatorRecord(node=3, epoch=4))
    (request,) = world.step(FAST_TIMINGS.declaration_wait_s * 1.1)
    assert request.purpose == purposes.SuspectOldCoordinator("3.a")


@pytest.mark.parametrize(
    ("up", "may"),
    [((2,), True), ((1, 2, 3, 4), True), ((2, 3), True), ((2, 3, 4), False)],
    ids=["only the coordinator", "own record says up", "too few votes to block", "must wait"],
)
def test_starting_node_forms_the_cluster_only_if_a_condition_of_rule_13_is_met(up: tuple[int, ...], may: bool) -> None:
    world = World(up=up)
    assert bool(world.step(FAST_TIMINGS.suspicion_s)) is may


def test_node_forms_the_cluster_without_a_further_wait_after_a_clean_shutdown() -> None:
    world = World(up=())
    assert [request.purpose for request in world.step(FAST_TIMINGS.suspicion_s)] == [purposes.FormCluster()]


def test_suspicion_stays_when_an_attempt_of_unknown_outcome_is_made_void() -> None:
    """Without it, the coordinator would seem to have cleared the suspicion. Then no node would replace a dead one."""
    world = World()
    world.step(FAST_TIMINGS.suspicion_s)
    world.suspicion_answered(2)
    world.step(FAST_TIMINGS.declaration_wait_s * 1.01)
    world.formation.handle_outcome(purposes.FormCluster(), UnknownOutcome(), world.now)
    settle = next(request for request in world.step() if request.purpose == purposes.CancelFormCluster())
    (write,) = settle.writes
    assert isinstance(write, Put)
    assert decode(write.value, MemberRecord).suspicion is not None
    assert settle.guards == (KeyUnchanged(keys.member_key(2), world.revision),)


def test_coordinator_that_cleared_the_suspicion_is_suspected_again_after_one_wait() -> None:
    """The change that cleared the suspicion may be older than the coordinator's failure (simulation seed 376).

    Without a new suspicion, no other node would form the cluster.
    """
    world = World()
    world.step(FAST_TIMINGS.suspicion_s)
    world.suspicion_answered(2)
    world.member(2, up=True)
    assert world.step() == []
    assert world.step(FAST_TIMINGS.declaration_wait_s * 0.9) == []
    assert [request.purpose for request in world.step(FAST_TIMINGS.declaration_wait_s * 0.2)] == [
        purposes.SuspectOldCoordinator("2.a")
    ]


def test_starting_node_does_not_wait_for_a_coordinator_that_was_confirmed_off() -> None:
    world = World(up=(2, 3, 4, 5))
    world.now += FAST_TIMINGS.suspicion_s
    assert world.step() == []  # the others block a majority: it must wait to be admitted
    said = PowerOffAttestation(kind="confirmed", by="ann", at="2027-01-15T08:00:00Z")
    revision = world.member(2, up=True, suspicion=SuspicionRecord(id="3.a.1", author=3, epoch=3, attestation=said))
    (form,) = world.step()
    down = next(write for write in form.writes if isinstance(write, Put) and write.key == keys.member_key(2))
    record = decode(down.value, MemberRecord, down.key)
    assert (record.state, record.proof, record.attestation) == ("down", "confirmed", said)
    assert KeyUnchanged(keys.member_key(2), revision) in form.guards


def test_node_forms_the_cluster_only_if_an_unseen_coordinator_record_is_absent() -> None:
    """Simulation seed 122: a refused first attempt showed the new coordinator, but not that it was up.

    Then two nodes acted as coordinator.
    """
    world = World(up=())
    del world.view.members[2]
    (commit,) = world.step(FAST_TIMINGS.suspicion_s)
    assert commit.purpose == purposes.FormCluster()
    assert KeyAbsent(keys.member_key(2)) in commit.guards


def test_forced_node_forms_only_after_a_returned_coordinator_has_given_up() -> None:
    world = World(up=())
    world.write(keys.COORDINATOR, CoordinatorRecord(node=2, epoch=forced_epoch(3, 5000.0)))
    world.heard = (PeerObservation(Peer(2, "2.a"), 4, up=True, acting=True, silent=False),)
    assert not world.step(1.0) + world.step(1.0)
    world.heard = (world.heard[0]._replace(up=False, acting=False),)
    assert not world.step(1.0) + world.step(1.0), "its resources are still ending"
    world.heard = (world.heard[0]._replace(ended="2.a"),)
    assert world.step(1.0) + world.step(1.0)
