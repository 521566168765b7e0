"""The coordinator writes what became of planned moves, and people find it in the history and in the events."""

from __future__ import annotations

import asyncio
import datetime as dt
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from in_memory.commands_run import make_group, make_resource, run
from in_memory.node_in_memory import NodeInMemory, faces_world
from in_memory.task_context import NOWHERE, REPORT, GivenContext

from quorate.control.execution.pagination import PageRequest
from quorate.control.groups.group import start_group
from quorate.control.groups.move import move_group
from quorate.control.history.past_changes import list_history, show_change
from quorate.core.incidents.inherited import INHERITED_WRITE_WAIT_S
from quorate.core.incidents.planned_moves import MOVE_QUIET_PERIOD_S
from quorate.core.incidents.recorder import COORDINATOR_WRITE_WAIT_S
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.membership import MemberRecord
from quorate.model.history.planned_moves import MovedGroup, PlannedMoves
from quorate.model.resources.workload import ResourceStatus
from quorate.node.tasks.monitoring import incidents
from quorate.node.tasks.monitoring.incidents import MAX_PLANNED_MOVE_RECORDS, IncidentTask
from quorate.output.changes import change_entry
from quorate.output.times import DisplayClock
from quorate.schema.groups import MoveRequest

NOW = dt.datetime(2026, 12, 20, tzinfo=dt.UTC)


class Follower:
    """The task of a node, which sees each change of the cache. `now_s` is its clock."""

    def __init__(self, world: NodeInMemory, *, leads: bool, node: int = 1, root: Path = NOWHERE) -> None:
        self.world, self.now_s = world, 100.0
        context = GivenContext(world.view, world.store, root=root)
        context.is_coordinator, context.clock = leads, world.wall_time_s
        context.node, context.report = node, REPORT
        self.measurements = context.measurements
        self.task = IncidentTask(context, lambda: self.now_s)
        self.task.on_change(None)

    async def write(self) -> None:
        """Let the task write what has ended."""
        self.task.on_change(())
        await self.task.write()
        await self.world.caught_up()
        self.task.on_change([keys.PLANNED_MOVES])


@pytest.fixture
async def world(tmp_path: Path) -> AsyncIterator[NodeInMemory]:
    async with faces_world(tmp_path) as made:
        await make_group(made)
        await make_resource(made, "site")
        await run(made, lambda v, o: start_group(v, "web", o))
        await made.assign("web", 1, cause="created")
        await made.report_desired_states("web")
        yield made


async def move_web(world: NodeInMemory, *followers: Follower) -> int:
    """Move the group to node 2 in 1.5 s, and return the revision of the request."""
    group = world.group_id("web")

    def see(now_s: float, key: str) -> None:
        for follower in followers:
            follower.now_s = now_s
            follower.task.on_change([key])

    await run(world, lambda v, o: move_group(v, "web", MoveRequest(to="node2"), o), reason="new disk")
    asked = world.view.intents[group].revision
    see(100.0, keys.INTENT_GROUP + group)
    await world.assign("web", 1, 2, phase="stop", to=2, cause="moved")
    see(100.0, keys.ASSIGNMENT + group)
    await world.assign("web", 2, 3, cause="moved")
    see(101.0, keys.ASSIGNMENT + group)
    await world.report_desired_states("web")
    see(101.5, keys.group_status_key(2, group))
    for follower in followers:
        follower.now_s += MOVE_QUIET_PERIOD_S
    return asked


async def test_history_and_events_tell_how_a_requested_move_went(world: NodeInMemory) -> None:
    coordinator, other = Follower(world, leads=True), Follower(world, leads=False)
    asked = await move_web(world, coordinator, other)
    before = world.engine.engine.revision
    await other.write()
    assert world.engine.engine.revision == before, "only the coordinator writes"
    await coordinator.write()
    await coordinator.write()
    assert world.engine.engine.revision == before + 1, "one small record for each request"
    assert (coordinator.measurements.moves, other.measurements.moves) == (1, 0), "metrics count each move once"
    sentence = "group web moved from node1 to node2 in 1.5 s"
    newest = (await list_history(world, PageRequest(limit=1), "")).changes[0]
    assert (newest.revision, newest.result) == (asked, sentence)
    shown = (await show_change(world, str(asked))).moved_groups
    assert [(one.group, one.previous_owner, one.owner, one.duration_ms) for one in shown] == [
        ("web", "node1", "node2", 1500)
    ]
    assert change_entry(DisplayClock(NOW, ""), newest).details == f"new disk; {sentence}"
    assert [(event.kind, event.what) for event in world.recent_events(1)] == [("moves_ended", sentence)]


async def test_other_node_stores_an_incident_that_a_restarted_coordinator_has_missed(world: NodeInMemory) -> None:
    lost_node, witness, second_witness = (Follower(world, leads=False, node=node) for node in (1, 2, 3))
    followers = (lost_node, witness, second_witness)
    await world.put((keys.member_key(1), MemberRecord(node=1, state="down", incarnation="1.a", proof="lease_over")))
    for follower in followers:
        follower.now_s += 1.0
        follower.task.on_change([keys.member_key(1)])
    await world.assign("web", 2, 2, cause="node_lost")
    await world.report_desired_states("web")
    for follower in followers:
        follower.task.on_change(None)
    await Follower(world, leads=True).write()
    await witness.write()
    lost_node.now_s += COORDINATOR_WRITE_WAIT_S
    await lost_node.write()  # it may have seen the events late
    assert not world.view.incidents
    for follower in (witness, second_witness):
        follower.now_s += COORDINATOR_WRITE_WAIT_S
        await follower.write()
    assert [(one.record.nodes, one.record.recorded_by) for one in world.view.incidents.values()] == [((1,), 2)]


def restart_daemon(world: NodeInMemory, root: Path, now_s: float) -> Follower:
    """Start the next daemon of the coordinator, node 2, with what the previous one has saved."""
    follower = Follower(world, leads=True, node=2, root=root)
    follower.now_s = now_s
    follower.task.saved.restore()
    return follower


async def begin_failover(world: NodeInMemory, *followers: Follower) -> None:
    """Let node 1 fail at second 100, and assign its group to node 2."""
    await world.put((keys.member_key(1), MemberRecord(node=1, state="down", incarnation="1.a", proof="lease_over")))
    await world.assign("web", 2, 2, cause="node_lost")
    for follower in followers:
        follower.task.on_change(None)


async def come_online(world: NodeInMemory, *, ago_s: float = 0.0) -> None:
    await world.report_desired_states("web")
    status = world.view.facts[2, world.group_id("web")].record
    online = dict.fromkeys(status.resources, ResourceStatus(state="online", changed_at_s=world.wall_time_s() - ago_s))
    await world.put((keys.group_status_key(2, status.group), replace(status, resources=online)))


@pytest.mark.parametrize("ends", ["before the restart", "between the daemons", "after two restarts"])
async def test_incident_survives_a_restart_of_the_only_daemon_that_has_seen_it(
    world: NodeInMemory, tmp_path: Path, ends: str
) -> None:
    daemon = Follower(world, leads=True, node=2, root=tmp_path)
    await begin_failover(world, daemon)
    if ends == "before the restart":
        daemon.now_s = 103.0
        await come_online(world)
        daemon.task.on_change(None)
    await daemon.task.saved.save()
    if ends == "between the daemons":
        await come_online(world, ago_s=2.0)
    daemon = restart_daemon(world, tmp_path, 102.0 if ends == "after two restarts" else 105.0)
    if ends == "after two restarts":
        await daemon.task.saved.save()
        daemon = restart_daemon(world, tmp_path, 103.0)
        await come_online(world)
        daemon.task.on_change(None)
    daemon.now_s += INHERITED_WRITE_WAIT_S
    await daemon.write()
    (stored,) = world.view.incidents.values()
    assert stored.record.summary.endswith("; group web is online on node2, 3.00 s after the failure")
    before = world.engine.engine.revision
    await daemon.write()
    assert world.engine.engine.revision == before


async def test_restarted_daemon_leaves_an_incident_to_a_node_that_has_seen_all_of_it(
    world: NodeInMemory, tmp_path: Path
) -> None:
    previous, witness = Follower(world, leads=True, node=2, root=tmp_path), Follower(world, leads=False, node=3)
    previous.now_s = witness.now_s = 101.0
    await begin_failover(world, previous, witness)
    await previous.task.saved.save()
    await come_online(world)
    witness.task.on_change(None)
    daemon = restart_daemon(world, tmp_path, 102.0)
    for follower, wait_s in ((daemon, COORDINATOR_WRITE_WAIT_S), (witness, COORDINATOR_WRITE_WAIT_S), (daemon, 60.0)):
        follower.now_s += wait_s
        await follower.write()
    assert [one.record.recorded_by for one in world.view.incidents.values()] == [3]


@pytest.mark.parametrize(("later_s", "count"), [(0.2, 1), (20.0, 2)], ids=["the same failure", "the next failure"])
async def test_inherited_incident_is_dropped_only_if_another_one_covers_its_node_and_time(
    world: NodeInMemory, tmp_path: Path, later_s: float, count: int
) -> None:
    previous = Follower(world, leads=True, node=2, root=tmp_path)
    await begin_failover(world, previous)
    await come_online(world)
    previous.task.on_change(None)
    await previous.task.saved.save()
    (own,) = previous.task._recorder.ended.values()
    await world.put((keys.INCIDENT + "900", replace(own, id="900", other_ids=(), began_s=own.began_s + later_s)))
    daemon = restart_daemon(world, tmp_path, 102.0)
    daemon.now_s += INHERITED_WRITE_WAIT_S
    await daemon.write()
    assert len(world.view.incidents) == count


async def test_incident_is_stored_as_soon_as_it_has_ended(world: NodeInMemory, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(incidents, "POLL_INTERVAL_S", 3600.0)
    coordinator = Follower(world, leads=True)
    async with asyncio.timeout(30), asyncio.TaskGroup() as tasks:
        running = tasks.create_task(coordinator.task.run())
        lost = MemberRecord(node=1, state="down", incarnation="1.a", proof="lease_over")
        await world.put((keys.member_key(1), lost))
        coordinator.task.on_change([keys.member_key(1)])
        await world.assign("web", 2, 2, cause="node_lost")
        await world.report_desired_states("web")
        coordinator.task.on_change(None)
        while not world.view.incidents:  # noqa: ASYNC110 - the task writes by itself
            await asyncio.sleep(0.01)
        running.cancel()


async def test_failovers_are_counted_by_the_node_that_records_their_incident(world: NodeInMemory) -> None:
    coordinator, other = Follower(world, leads=True), Follower(world, leads=False)
    lost = MemberRecord(node=1, state="down", incarnation="1.a", proof="lease_over")
    await world.put((keys.member_key(1), lost))
    for follower in (coordinator, other):
        follower.task.on_change([keys.member_key(1)])
    await world.assign("web", 2, 2, cause="node_lost")
    await world.report_desired_states("web")
    for follower in (coordinator, other):
        follower.now_s += 2.0
        follower.task.on_change(
            [keys.ASSIGNMENT + world.group_id("web"), keys.group_status_key(2, world.group_id("web"))]
        )
        await follower.write()
    assert coordinator.measurements.failovers == {"node_lost": 1, "resource_failed": 0, "suspension": 0}
    assert coordinator.measurements.phases["start"].total_s + coordinator.measurements.phases["decide"].total_s == 2.0
    assert other.measurements.failovers == {"node_lost": 0, "resource_failed": 0, "suspension": 0}


async def test_only_the_newest_records_of_moves_are_kept(world: NodeInMemory) -> None:
    group = MovedGroup(id="g", name="g", previous_owner=1, owner=2, outcome="online")
    for revision in range(MAX_PLANNED_MOVE_RECORDS):
        old = PlannedMoves(revision=revision, groups=(group,))
        await world.put((f"{keys.PLANNED_MOVES}{revision}", old))
    coordinator = Follower(world, leads=True)
    asked = await move_web(world, coordinator)
    await coordinator.write()
    assert sorted(world.view.planned_moves) == [*range(1, MAX_PLANNED_MOVE_RECORDS), asked]
