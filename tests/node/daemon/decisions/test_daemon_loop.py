"""The run loop of the daemon: what it writes to the store, and what it sends to hosts and to the sentinel."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import replace

import pytest
from in_memory.task_context import REPORT

from quorate.control.queries.blocked_actions import missing_host_problems
from quorate.core.authority import purposes
from quorate.core.authority.lease import Lease, PublishLeaseExpiry
from quorate.core.authority.membership import Membership
from quorate.core.authority.messages import Acknowledgement, InDoubtTransaction, Peer, RenewLease, SentinelDesiredState
from quorate.core.authority.step_context import CommitRequest, ResponseOutcome
from quorate.core.authority.timings import FAST_TIMINGS
from quorate.core.group_run import BringOnline, UpdateSpec
from quorate.core.replication.replica import OpenReplica
from quorate.model import keys
from quorate.model.base import decode, encode
from quorate.model.cluster.membership import CoordinatorRecord, MemberRecord
from quorate.model.cluster.nodes import ClusterSpec, NodeIntent, NodeSpec
from quorate.model.records import CommitResult, KeyAbsent, KeyUnchanged, KeyValue, Put, StorePosition, WatchEvent
from quorate.model.resources.maintenance import ResourceMaintenance
from quorate.model.resources.probation import settings_digest
from quorate.model.resources.units import UnitsStatus, UnitState
from quorate.model.resources.workload import (
    Assignment,
    GroupIntent,
    GroupMoveRequest,
    GroupSpec,
    GroupStatus,
    ResourceFlags,
    ResourceSpec,
    ResourceState,
    ResourceStatus,
)
from quorate.node.daemon.decisions.group_owner import TRANSIENT_STATUS_DELAY_S
from quorate.node.daemon.decisions.loop import DaemonStateMachine
from quorate.node.daemon.decisions.outputs import HostCommand, Output, PrepareResources, ReplicaCommand, StoreRequest

ADDRESS = ResourceSpec(id="a", name="a", type="ip_address", group="g")


def new_service(wall_s: Callable[[], float] = lambda: 0.0) -> DaemonStateMachine:
    """Return the loop of a daemon of node 2 that has just started."""
    return DaemonStateMachine(
        Membership(2, FAST_TIMINGS, boot_id="b", new_incarnation=lambda: "2.b", now=0.0), wall_s=wall_s, now=0.0
    )


def owner_of_a_group(wall_s: Callable[[], float] = lambda: 0.0) -> DaemonStateMachine:
    """Return the loop of node 2, which is up with a valid lease and owns group g. Node 1 is the coordinator."""
    loop = new_service(wall_s)
    loop.hosts_ready = True
    written = {
        f"{keys.SPEC_NODE}1": NodeSpec(node=1, name="n1"),
        f"{keys.SPEC_NODE}2": NodeSpec(node=2, name="n2"),
        keys.COORDINATOR: CoordinatorRecord(node=1, epoch=1),
        keys.member_key(1): MemberRecord(node=1, state="up", incarnation="1.a"),
        keys.member_key(2): MemberRecord(node=2, state="up", incarnation="2.a"),
        f"{keys.SPEC_GROUP}g": GroupSpec(id="g", name="g"),
        f"{keys.INTENT_GROUP}g": GroupIntent(persistent_state=True),
        f"{keys.SPEC_RESOURCE}r": ResourceSpec(id="r", name="r", type="t", group="g"),
        f"{keys.ASSIGNMENT}g": Assignment(group="g", owner=2, incarnation="2.a", number=4),
    }
    changes = [WatchEvent(key, encode(value), 10 + n) for n, (key, value) in enumerate(written.items())]
    loop.on_watch(StorePosition(1, 30), changes)
    loop.on_report(replace(REPORT, order=SentinelDesiredState(serial=1, incarnation="2.a", up=True)))
    return loop


def statuses_in(outputs: Iterable[Output]) -> list[CommitRequest]:
    """Return the requests to write status records."""
    asked = [output.request for output in outputs if isinstance(output, StoreRequest)]
    return [
        request
        for request in asked
        if isinstance(request, CommitRequest) and request.purpose == purposes.ReportGroups()
    ]


def statuses(loop: DaemonStateMachine) -> CommitRequest:
    """Return the status write request, which the loop makes after a transient state has lasted long enough."""
    loop.step(1.0)
    assert not statuses_in(loop.take_outputs())
    assert loop.deadline is not None
    assert loop.deadline <= 1.0 + TRANSIENT_STATUS_DELAY_S
    loop.step(1.0 + TRANSIENT_STATUS_DELAY_S)
    (request,) = statuses_in(loop.take_outputs())
    return request


@pytest.mark.parametrize(("is_ready", "now", "reported"), [(False, 1.0, 0), (False, 60.0, 1), (True, 60.0, 0)])
def test_status_names_a_resource_host_that_never_starts(is_ready: bool, now: float, reported: int) -> None:
    loop = owner_of_a_group()
    loop.hosts_ready = is_ready
    loop.on_watch(StorePosition(1, 31), [WatchEvent(keys.SPEC_CLUSTER, encode(ClusterSpec(id="c", name="c")), 31)])
    loop.step(now)
    requests = (one.request for one in loop.take_outputs() if isinstance(one, StoreRequest))
    (request,) = (one for one in requests if one.purpose == purposes.ReportNode("software"))
    assert isinstance(request, CommitRequest)
    view = loop.view.copy_with_writes((one.key, one.value) for one in request.writes if isinstance(one, Put))
    assert [one.where for one in missing_host_problems(view)] == ["node.n2"] * reported


def test_group_state_is_written_only_if_incarnation_and_old_state_are_the_same() -> None:
    """Simulation seed 93 of 22 November: a late request undid a newer status, and a group was never started again."""
    key = keys.group_status_key(2, "g")
    first = statuses(owner_of_a_group())
    assert KeyUnchanged(keys.member_key(2), 14) in first.guards
    assert KeyAbsent(key) in first.guards
    loop = owner_of_a_group()
    loop.on_watch(
        StorePosition(1, 31), [WatchEvent(key, encode(GroupStatus(group="g", incarnation="2.z", number=1)), 31)]
    )
    assert KeyUnchanged(key, 31) in statuses(loop).guards


def test_final_resource_state_is_written_immediately_and_a_transient_one_later() -> None:
    """Status records are written in sequence. A transient state would delay the final state for which others wait."""
    loop = owner_of_a_group()
    loop.step(1.0)
    loop.take_outputs()
    loop.on_resource_state("g", "r", "starting", "")
    loop.step(1.01)
    assert not statuses_in(loop.take_outputs())
    loop.on_resource_state("g", "r", "online", "")
    loop.step(1.02)
    assert statuses_in(loop.take_outputs())


def test_state_of_a_new_owner_contains_measured_times_and_needs_no_further_write() -> None:
    loop = owner_of_a_group()
    previous = GroupStatus(
        group="g",
        incarnation="1.a",
        number=3,
        resources={"r": ResourceStatus(state="offline", start_ms=900, stop_ms=300)},
    )
    loop.on_watch(StorePosition(1, 31), [WatchEvent(keys.group_status_key(1, "g"), encode(previous), 31)])
    loop.step(1.0)
    loop.take_outputs()
    loop.on_resource_state("g", "r", "online", "")
    loop.step(1.05)
    (sent,) = [output for output in loop.take_outputs() if isinstance(output, StoreRequest)]
    (write,) = sent.request.writes if isinstance(sent.request, CommitRequest) else ()
    assert isinstance(write, Put)
    written = decode(write.value, GroupStatus, write.key)
    assert (written.resources["r"].start_ms, written.resources["r"].stop_ms) == (50, 300)
    loop.on_watch(StorePosition(1, 32), [WatchEvent(write.key, write.value, 32)])
    loop.on_outcome(sent.id, ResponseOutcome(1.05, CommitResult(StorePosition(1, 32), succeeded=True)), 1.1)
    loop.step(2.0)
    assert not statuses_in(loop.take_outputs())


def test_group_state_names_the_revision_of_the_intent_that_the_owner_followed() -> None:
    """A client that waits for its request must not take an older state for the result."""
    loop = owner_of_a_group()
    loop.on_watch(
        StorePosition(1, 31), [WatchEvent(f"{keys.INTENT_GROUP}g", encode(GroupIntent(persistent_state=False)), 31)]
    )
    loop.step(1.0)
    asked = [output.request for output in loop.take_outputs() if isinstance(output, StoreRequest)]
    (write,) = [write for request in asked if isinstance(request, CommitRequest) for write in request.writes]
    assert isinstance(write, Put)
    assert decode(write.value, GroupStatus, write.key).intent == 31


def test_group_that_must_move_to_another_node_is_not_started_here_first() -> None:
    loop = owner_of_a_group()
    key, intent = f"{keys.INTENT_GROUP}g", GroupIntent(persistent_state=True, move=GroupMoveRequest(id="m", to=1))
    loop.on_watch(StorePosition(1, 31), [WatchEvent(key, encode(intent), 31)])
    loop.step(1.0)
    assert not [output for output in loop.take_outputs() if isinstance(output, HostCommand)]
    loop.on_watch(StorePosition(1, 32), [WatchEvent(key, encode(GroupIntent(persistent_state=True)), 32)])
    loop.step(1.0)
    assert [output for output in loop.take_outputs() if isinstance(output, HostCommand)], "the move was refused"


def test_host_is_told_when_maintenance_of_its_resource_begins_and_ends() -> None:
    wall = [100.0]
    loop = owner_of_a_group(lambda: wall[0])

    def told() -> list[bool | None]:
        found = [output.command for output in loop.take_outputs() if isinstance(output, HostCommand)]
        return [command.maintained for command in found if isinstance(command, UpdateSpec)]

    def set_intent(number: int, revision: int) -> None:
        held = ResourceMaintenance(author="ann", number=number, until_s=130.0)
        intent = GroupIntent(persistent_state=True, resource_maintenance={"r": held})
        loop.on_watch(StorePosition(1, revision), [WatchEvent(f"{keys.INTENT_GROUP}g", encode(intent), revision)])

    loop.on_resource_state("g", "r", "online", "")
    set_intent(3, 31)
    loop.step(1.0)
    assert told() == [], "it was for a former assignment"
    set_intent(4, 32)
    loop.step(1.0)
    assert told() == [True]
    loop.on_resource_state("g", "r", "online", "", ResourceFlags(maintained=True))
    wall[0] = 129.9
    loop.step(2.0)
    assert told() == []
    assert loop.deadline is not None
    assert loop.deadline <= 2.11
    wall[0] = 130.1
    loop.step(2.2)
    assert told() == [False]


def test_group_is_not_started_without_a_valid_lease() -> None:
    loop = owner_of_a_group()
    loop.step(10.0)
    assert not [output for output in loop.take_outputs() if isinstance(output, HostCommand)]


def test_group_is_started_when_the_lease_is_valid_again() -> None:
    """Simulation seed 142 of 22 November."""
    loop = owner_of_a_group()
    loop.step(10.0)
    loop.take_outputs()
    loop.on_report(
        replace(REPORT, now=10.1, lease_until=11.0, order=SentinelDesiredState(serial=1, incarnation="2.a", up=True))
    )
    loop.step(10.1)
    assert [output.group for output in loop.take_outputs() if isinstance(output, HostCommand)] == ["g"]


def test_replica_is_opened_when_the_lease_begins_after_the_last_change() -> None:
    """A node was up and had read everything just before its lease began. Its replica then did nothing for minutes."""
    loop = owner_of_a_group()
    spec = ResourceSpec(id="r", name="r", type="t", group="g", is_replicated=True)
    elsewhere = Assignment(group="g", owner=1, incarnation="1.a", number=5)
    loop.on_watch(
        StorePosition(1, 32),
        [
            WatchEvent(f"{keys.SPEC_RESOURCE}r", encode(spec), 31),
            WatchEvent(f"{keys.ASSIGNMENT}g", encode(elsewhere), 32),
        ],
    )
    loop.on_report(replace(REPORT, lease_until=0.0))
    loop.step(1.0)
    assert not [output for output in loop.take_outputs() if isinstance(output, ReplicaCommand)]
    loop.on_report(REPORT)
    loop.step(1.1)
    assert ReplicaCommand(spec, OpenReplica()) in loop.take_outputs()


def test_restarted_daemon_keeps_the_last_order_until_it_has_read_the_store() -> None:
    """Found in the lab: a daemon restarted while the store was blocked. It sent *not up*, and a group stopped."""
    other = Peer(1, "1.a")
    previous = SentinelDesiredState(
        serial=7, incarnation="2.a", up=True, epoch=3, coordinator=2, acknowledge=(other,), required=(other,),
        votes_block=True, watched=(other,), unsettled=(InDoubtTransaction("declaration", Peer(3, "3.a"), 3, "member/3",
            9),),
    )  # fmt: skip
    loop = new_service()
    sentinel = Lease(2, FAST_TIMINGS, now=0.0)
    sentinel.apply_order(previous, 0.0)
    loop.on_report(replace(REPORT, serial=7, lease_until=1.5, acting=True, order=previous))
    loop.step(1.0)
    for output in loop.take_outputs():
        assert isinstance(output, SentinelDesiredState), "nothing can be asked of a store that was never read"
        sentinel.apply_order(output, 1.0)
    assert sentinel.order == previous
    assert sentinel.handle_acknowledgement(Acknowledgement(other, Peer(2, "2.a"), 3, 0.9), 1.0) == (
        PublishLeaseExpiry("2.a", 0.9 + FAST_TIMINGS.lease_s, FAST_TIMINGS.ending_s),
    )


def test_daemon_continues_the_incarnation_if_two_reports_precede_its_first_step() -> None:
    """Only the first report has the order of the previous daemon. A busy daemon reads the next one together with it."""
    loop = owner_of_a_group()
    loop.on_report(replace(REPORT, order=None, lease_until=0.0))
    loop.step(1.0)
    assert purposes.RenewLease() in {
        one.request.purpose for one in loop.take_outputs() if isinstance(one, StoreRequest)
    }


def own_stop_taken_back(order: SentinelDesiredState) -> bool:
    """Return True if a daemon that starts with this order removes *stopping* from the intent of its node."""
    loop = new_service()
    loop.on_report(replace(REPORT, incarnation=order.incarnation, order=order))
    loop.on_watch(StorePosition(1, 30), [WatchEvent(f"{keys.INTENT_NODE}2", encode(NodeIntent(stopping=True)), 12)])
    loop.clear_stopping()
    assert loop.being_stopped == bool(order.incarnation)
    return any(
        isinstance(o, StoreRequest) and o.request.purpose == purposes.ClearStoppingFlag() for o in loop.take_outputs()
    )


def test_node_that_starts_removes_its_old_stopping_state() -> None:
    assert own_stop_taken_back(SentinelDesiredState(serial=0))


def test_daemon_that_restarts_during_a_stop_keeps_the_stopping_state() -> None:
    assert not own_stop_taken_back(SentinelDesiredState(serial=7, incarnation="2.a", up=True))


@pytest.mark.parametrize("life", ["2.a", "2.former"])
def test_first_full_read_renews_the_lease_if_the_node_is_up_in_this_incarnation(life: str) -> None:
    """If the node is alone, its new daemon has no time for a second read before the lease expires."""
    loop = new_service()
    order = SentinelDesiredState(serial=4, incarnation="2.a", up=True, epoch=3, coordinator=2)
    loop.on_report(replace(REPORT, serial=4, lease_until=1.1, acting=True, order=order))
    written = {
        keys.COORDINATOR: CoordinatorRecord(node=2, epoch=3),
        keys.member_key(2): MemberRecord(node=2, state="up", incarnation=life),
    }
    items = [KeyValue(key, encode(value), 10 + n, 10 + n) for n, (key, value) in enumerate(written.items())]
    loop.on_full_read(StorePosition(1, 30), items, sent_at=0.9)
    loop.step(1.0)
    renewals = [output for output in loop.take_outputs() if isinstance(output, RenewLease)]
    assert renewals == ([RenewLease("2.a", 3, 0.9)] if life == "2.a" else [])


def test_unit_that_is_added_to_a_running_group_starts_only_after_it_has_stopped_elsewhere() -> None:
    def started() -> list[str]:
        loop.step(1.0)
        commands = [output.command for output in loop.take_outputs() if isinstance(output, HostCommand)]
        return [command.spec.id for command in commands if isinstance(command, BringOnline)]

    def report(node: int, state: UnitState, revision: int) -> None:
        status = UnitsStatus(node=node, incarnation=f"{node}.a", units={"nginx.service": state})
        loop.on_watch(
            StorePosition(1, revision), [WatchEvent(keys.node_status_key(node, "units"), encode(status), revision)]
        )

    loop = owner_of_a_group()
    assert started() == ["r"]
    loop.on_resource_state("g", "r", "online", "")
    unit = ResourceSpec(id="u", name="u", type="systemd:nginx", group="g")
    loop.on_watch(StorePosition(1, 31), [WatchEvent(f"{keys.SPEC_RESOURCE}u", encode(unit), 31)])
    report(1, "running", 32)
    report(2, "controlled", 33)
    assert started() == []
    report(1, "controlled", 34)
    assert started() == ["u"]


def test_start_delay_holds_on_an_owner_whose_clock_is_ahead() -> None:
    wall_s = [1300.0]
    loop = owner_of_a_group(lambda: wall_s[0])
    written = {
        f"{keys.SPEC_GROUP}g": GroupSpec(id="g", name="g", group_start_delay_ms=10_000),
        f"{keys.ASSIGNMENT}g": Assignment(group="g", owner=2, incarnation="2.a", number=5, at_s=1000.0),
    }
    loop.on_watch(StorePosition(1, 31), [WatchEvent(key, encode(value), 31) for key, value in written.items()])
    for now, passed_s, starts in ((1.0, 9.0, False), (1.1, 1.0, True)):
        wall_s[0] += passed_s
        loop.on_resource_state("g", "r", "offline", "")
        loop.step(now)
        commands = [one.command for one in loop.take_outputs() if isinstance(one, HostCommand)]
        assert any(isinstance(one, BringOnline) for one in commands) == starts


@pytest.mark.parametrize(
    ("state", "started_with", "prepared"),
    [
        ("online", settings_digest(ADDRESS), ["a", "r"]),
        ("online", "another address", ["r"]),
        ("failed", "", ["r"]),
        ("starting", settings_digest(ADDRESS), ["r"]),
    ],
)
def test_next_owner_probes_an_address_early_only_if_the_owner_has_it(
    state: ResourceState, started_with: str, prepared: list[str]
) -> None:
    """An address that had failed as a duplicate was announced after each move, and cut off its real owner."""
    loop = owner_of_a_group()
    statuses = dict.fromkeys("ar", ResourceStatus(state=state, started_with=started_with))
    written = {
        f"{keys.SPEC_RESOURCE}a": ADDRESS,
        keys.group_status_key(1, "g"): GroupStatus(group="g", incarnation="1.a", number=5, resources=statuses),
        f"{keys.ASSIGNMENT}g": Assignment(group="g", owner=1, incarnation="1.a", number=6, phase="stop", to=2),
    }
    loop.on_watch(StorePosition(1, 31), [WatchEvent(key, encode(value), 31) for key, value in written.items()])
    loop.step(1.0)
    hints = (one for one in loop.take_outputs() if isinstance(one, PrepareResources))
    assert sorted(spec.id for hint in hints for spec in hint.specs) == prepared
