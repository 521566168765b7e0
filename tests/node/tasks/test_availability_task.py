"""The coordinator records how long each group did not work, and why; people see the availability of each month."""

from __future__ import annotations

from collections.abc import AsyncIterator
from datetime import UTC, datetime
from pathlib import Path

import pytest
from in_memory.commands_run import make_group, make_resource, problems_of, run
from in_memory.node_in_memory import NodeInMemory, faces_world
from in_memory.task_context import NOWHERE, REPORT, GivenContext

from quorate.control.cluster.properties import change_cluster
from quorate.control.groups.group import start_group, stop_group
from quorate.control.queries.availability import list_availability
from quorate.core.authority.forced_epoch import forced_epoch
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.lease_expiry import LeaseExpiryStatus, LeaseGapReport
from quorate.model.cluster.membership import CoordinatorRecord, MemberRecord, SuspicionRecord
from quorate.model.resources.workload import ResourceState, ResourceStatus
from quorate.node.tasks.monitoring.availability import AvailabilityTask
from quorate.output.availability import availability_page
from quorate.output.page import Page
from quorate.schema.changes import PropertyChange

NEW_YEAR_S = datetime(2027, 1, 1, tzinfo=UTC).timestamp()


class Follower:
    """The task of a node, which sees each change of the cache."""

    def __init__(self, world: NodeInMemory, *, leads: bool = True, root: Path = NOWHERE) -> None:
        self.context = GivenContext(world.view, world.store, root=root)
        self.context.is_coordinator, self.context.clock = leads, world.wall_time_s
        self.world, self.task = world, AvailabilityTask(self.context)
        self.task.on_change(None)

    def see(self) -> None:
        self.task.on_change(None)

    async def write(self) -> None:
        await self.task.write()
        await self.world.caught_up()


@pytest.fixture
async def world(tmp_path: Path) -> AsyncIterator[NodeInMemory]:
    async with faces_world(tmp_path) as made:
        made.now_s = NEW_YEAR_S - 7200
        await run(made, lambda v, c: change_cluster(v, PropertyChange(properties={"time_zone": "UTC"}), c))
        await make_group(made)
        await make_resource(made, "site")
        await run(made, lambda v, c: start_group(v, "web", c))
        await made.assign("web", 1, cause="created")
        await made.report_desired_states("web")
        yield made


async def causes(world: NodeInMemory, month: str | None = None) -> dict[str, tuple[int, float]]:
    (one,) = (await list_availability(world, month)).groups
    return {found.cause: (found.number, found.total_s) for found in one.interruptions}


async def lose_node_1(world: NodeInMemory) -> None:
    """Node 1 was silent for 2 s when it was suspected, and is declared down 3 s later."""
    suspicion = SuspicionRecord(id="s", author=2, epoch=1, silent_ms=2000)
    await world.put((keys.member_key(1), MemberRecord(node=1, state="up", incarnation="1.a", suspicion=suspicion)))


async def test_interruption_by_a_lost_node_counts_from_its_last_sign_of_life(world: NodeInMemory) -> None:
    follower, successor = Follower(world, leads=False), Follower(world)
    await successor.write()
    world.now_s += 10
    await lose_node_1(world)
    follower.see()
    successor.see()
    world.now_s += 3
    await world.put((keys.member_key(1), MemberRecord(node=1, state="down", incarnation="1.a", proof="lease_over")))
    follower.see()
    successor.see()
    world.now_s += 1
    await world.assign("web", 2, 2, cause="node_lost")
    await world.report_desired_states("web")
    follower.see()
    successor.see()
    before = world.engine.engine.revision
    await follower.write()
    assert world.engine.engine.revision == before, "only the coordinator writes"
    await successor.write()
    assert await causes(world) == {"node_failure": (1, 6.0)}
    follower.context.is_coordinator = True
    await follower.write()
    assert await causes(world) == {"node_failure": (1, 6.0)}, "the next coordinator does not count it again"


async def test_time_in_which_people_keep_a_group_offline_does_not_lower_its_availability(world: NodeInMemory) -> None:
    follower = Follower(world)
    await follower.write()
    world.now_s += 1000
    await run(world, lambda v, c: stop_group(v, "web", c))
    follower.see()
    world.now_s += 2000
    await run(world, lambda v, c: start_group(v, "web", c))
    await world.report_states("web", {"site": "starting"})
    follower.see()
    world.now_s += 10
    await world.report_desired_states("web")
    follower.see()
    await follower.write()
    world.now_s += 490
    await world.report_states("web", {"site": "failed"})
    follower.see()
    world.now_s += 15
    await world.report_desired_states("web")
    follower.see()
    await follower.write()
    (one,) = (await list_availability(world, None)).groups
    assert (one.available, one.expected_s, one.interrupted_s) == (0.990033, 1505, 15)
    assert await causes(world) == {"on_request": (1, 2010), "resource_failure": (1, 15)}


@pytest.mark.parametrize(("state", "cause"), [("offline", "other"), ("failed", "resource_failure")])
async def test_group_that_does_not_start_on_request_has_an_outage_from_the_request_on(
    world: NodeInMemory, state: ResourceState, cause: str
) -> None:
    follower = Follower(world)
    await follower.write()
    await run(world, lambda v, c: stop_group(v, "web", c))
    await world.report_desired_states("web")
    follower.see()
    world.now_s += 1000
    await run(world, lambda v, c: start_group(v, "web", c))
    follower.see()
    world.now_s += 5
    await world.report_states("web", {"site": state})
    follower.see()
    world.now_s += 95
    await follower.write()
    assert await causes(world) == {"on_request": (1, 1000), cause: (1, 100)}
    world.now_s += 60
    await world.report_desired_states("web")
    follower.see()
    await follower.write()
    assert await causes(world) == {"on_request": (1, 1000), cause: (1, 160)}


async def test_restart_that_is_over_before_its_report_counts_as_well(world: NodeInMemory) -> None:
    follower = Follower(world)
    await follower.write()
    world.now_s += 100
    group = world.group_id("web")
    known = world.view.facts[1, group].record
    (own,) = known.resources
    restarted = ResourceStatus(state="online", restarts=1, failed_at_s=world.now_s - 1, changed_at_s=world.now_s - 0.75)
    await world.put((keys.group_status_key(1, group), replace(known, resources={own: restarted})))
    follower.see()
    follower.see()
    await follower.write()
    assert await causes(world) == {"resource_failure": (1, 0.25)}


async def test_next_coordinator_does_not_count_a_short_interruption_that_it_saw_a_little_later(
    world: NodeInMemory,
) -> None:
    first, second = Follower(world), Follower(world)
    await first.write()
    for state in ("failed", "online"):
        await world.report_states("web", {"site": state})
        for follower in (first, second):
            world.now_s += 0.125
            follower.see()
    await first.write()
    await second.write()
    assert await causes(world) == {"resource_failure": (1, 0.25)}


async def test_move_of_a_resource_that_was_restarted_earlier_is_no_resource_failure(world: NodeInMemory) -> None:
    follower, group = Follower(world), world.group_id("web")
    await follower.write()
    stop = replace(world.view.assignments[group].record, phase="stop", to=2, cause="moved")
    known = world.view.facts[1, group].record
    stopping = replace(known, resources=dict.fromkeys(known.resources, ResourceStatus(state="stopping", restarts=1)))
    await world.put((keys.ASSIGNMENT + group, stop), (keys.group_status_key(1, group), stopping))
    follower.see()
    world.now_s += 2
    await world.assign("web", 2, 2, cause="moved")
    await world.report_desired_states("web")
    follower.see()
    await follower.write()
    assert await causes(world) == {"planned_move": (1, 2)}


async def test_earlier_failover_does_not_delay_the_record_of_a_network_outage(world: NodeInMemory) -> None:
    follower = Follower(world)
    await follower.write()
    world.now_s += 10
    await world.put((keys.member_key(1), MemberRecord(node=1, state="down", incarnation="1.a", proof="lease_over")))
    follower.see()
    world.now_s += 2
    await world.assign("web", 2, 2, cause="node_lost")
    await world.report_desired_states("web")
    follower.see()
    world.now_s += 100
    frozen = (world.group_id("web"),)
    report = LeaseGapReport(at_s=world.now_s, ago_ms=0, suspended_ms=4000, silent_ms=5000, frozen=frozen)
    await world.put((keys.node_status_key(2, "lapses"), LeaseExpiryStatus(resumption=report)))
    follower.see()
    await follower.write()
    assert await causes(world) == {"node_failure": (1, 2), "suspension": (1, 4)}


def start_daemon(world: NodeInMemory, root: Path, incarnation: str) -> Follower:
    follower = Follower(world, root=root)
    follower.context.report = replace(REPORT, incarnation=incarnation)
    follower.task.saved.restore()
    return follower


@pytest.mark.parametrize("ends", ["before the restart", "between the daemons", "after the restart"])
async def test_interruption_that_is_not_stored_yet_survives_a_restart_of_the_daemon(
    world: NodeInMemory, tmp_path: Path, ends: str
) -> None:
    previous = start_daemon(world, tmp_path, "1.a")
    await previous.write()
    world.now_s += 100
    await world.report_states("web", {"site": "failed"})
    previous.see()
    world.now_s += 3
    if ends == "before the restart":
        await world.report_desired_states("web")
        previous.see()
    await previous.task.saved.save()
    if ends == "between the daemons":
        group = world.group_id("web")
        known = world.view.facts[1, group].record
        online = dict.fromkeys(known.resources, ResourceStatus(state="online", changed_at_s=world.now_s))
        await world.put((keys.group_status_key(1, group), replace(known, resources=online)))
        world.now_s += 1
    follower = start_daemon(world, tmp_path, "1.a")
    await world.report_desired_states("web")
    follower.see()
    world.now_s += 5
    await follower.write()
    assert await causes(world) == {"resource_failure": (1, 3)}


async def test_node_that_was_away_does_not_continue_the_interruptions_that_it_knew(
    world: NodeInMemory, tmp_path: Path
) -> None:
    previous = start_daemon(world, tmp_path, "1.a")
    await previous.write()
    await world.report_states("web", {"site": "failed"})
    previous.see()
    await previous.task.saved.save()
    world.now_s += 100
    await world.report_desired_states("web")
    await start_daemon(world, tmp_path, "1.b").write()
    assert await causes(world) == {}


@pytest.mark.parametrize("is_forced", [True, False], ids=["quorum was forced", "the coordinator has changed"])
async def test_interruptions_from_the_discarded_side_of_a_forced_quorum_are_not_stored(
    world: NodeInMemory, tmp_path: Path, *, is_forced: bool
) -> None:
    """The daemon restarts when it detects a forced quorum. The new daemon starts with the same incarnation."""
    previous = start_daemon(world, tmp_path, "1.a")
    await previous.write()
    for state in ("failed", "online"):
        world.now_s += 7
        await world.report_states("web", {"site": state})
        previous.see()
    await previous.task.saved.save()
    epoch = world.view.authority.epoch
    epoch = forced_epoch(epoch, world.now_s) if is_forced else epoch + 1
    await world.put((keys.COORDINATOR, CoordinatorRecord(node=1, epoch=epoch)))
    await start_daemon(world, tmp_path, "1.a").write()
    assert await causes(world) == ({} if is_forced else {"resource_failure": (1, 7)})


@pytest.mark.parametrize("has_ended", [True, False])
async def test_late_report_of_a_suspension_does_not_include_the_next_interruption(
    world: NodeInMemory, *, has_ended: bool
) -> None:
    follower = Follower(world)
    await follower.write()
    world.now_s += 100
    await world.report_states("web", {"site": "failed"})
    follower.see()
    world.now_s += 1
    if has_ended:
        await world.report_desired_states("web")
        follower.see()
    late = LeaseGapReport(at_s=world.now_s - 3, ago_ms=3000, suspended_ms=4000, frozen=(world.group_id("web"),))
    await world.put((keys.node_status_key(1, "lapses"), LeaseExpiryStatus(resumption=late)))
    follower.see()
    await world.report_desired_states("web")
    follower.see()
    await follower.write()
    assert await causes(world) == {"suspension": (1, 4), "resource_failure": (1, 1)}


async def test_long_outage_is_divided_among_months_and_survives_a_restart_of_all_nodes(world: NodeInMemory) -> None:
    follower = Follower(world)
    await follower.write()
    world.now_s = NEW_YEAR_S - 300
    await world.report_states("web", {"site": "failed"})
    follower.see()
    world.now_s += 100
    await follower.write()
    assert await causes(world) == {"resource_failure": (1, 100)}, "it has not ended yet"
    world.now_s = NEW_YEAR_S + 60
    await world.report_desired_states("web")
    restarted = Follower(world)
    await restarted.write()
    assert await causes(world, "2026-12") == {"resource_failure": (1, 300)}
    assert await causes(world) == {"resource_failure": (0, 60)}
    assert [p.code for p in await problems_of(world, list_availability(world, "2026-13"))] == ["month_form"]
    page = availability_page(await list_availability(world, "2026-12"))
    assert isinstance(page, Page)
    assert "resource failure: 5.0 min" in str(page)


async def test_time_without_a_majority_counts_for_groups_that_stopped(world: NodeInMemory) -> None:
    follower = Follower(world)
    await make_group(world, "other")
    await make_resource(world, "program", "other")
    await run(world, lambda v, c: start_group(v, "other", c))
    await world.assign("other", 2, cause="created")
    await world.report_desired_states("other")
    follower.see()
    await follower.write()
    world.now_s += 1000  # nobody records anything in this time
    restarted = Follower(world)
    await restarted.write()  # the records still say that node 1 is up
    await world.put((keys.member_key(1), MemberRecord(node=1, state="down", incarnation="1.a", proof="lease_over")))
    restarted.see()
    await restarted.write()
    world.now_s += 5
    await world.assign("web", 2, 2, cause="node_lost")
    await world.report_desired_states("web")
    restarted.see()
    await restarted.write()
    found = {one.group: one.interrupted_s for one in (await list_availability(world, None)).groups}
    assert found == {"web": 1005, "other": 0}, "the other group ran on"
    assert "no_majority" in str(await list_availability(world, None))


async def test_node_that_fails_a_minute_after_the_majority_is_back_has_served_meanwhile(world: NodeInMemory) -> None:
    await Follower(world).write()
    world.now_s += 1000
    restarted = Follower(world)
    await restarted.write()
    world.now_s += 60
    await world.put((keys.member_key(1), MemberRecord(node=1, state="down", incarnation="1.a", proof="lease_over")))
    restarted.see()
    world.now_s += 5
    await world.assign("web", 2, 2, cause="node_lost")
    await world.report_desired_states("web")
    restarted.see()
    await restarted.write()
    assert await causes(world) == {"node_failure": (1, 5)}
