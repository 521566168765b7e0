"""The event stream, and commands that wait: events, their order, and the end of a wait."""

from __future__ import annotations

import asyncio

import pytest
from in_memory.commands_run import make_group, make_resource, properties_of, run
from in_memory.node_in_memory import NodeInMemory

from quorate.api.stream import stream_events
from quorate.control.events.detect import EventDetector
from quorate.control.events.event import ClusterEvent
from quorate.control.events.stream import EventBus
from quorate.control.execution import wait
from quorate.control.execution.wait import wait_for
from quorate.control.groups import group as groups
from quorate.control.groups.move import move_group
from quorate.control.nodes import pause_drain_stop as nodes
from quorate.core.membership.quarantine import quarantine_threshold
from quorate.model import keys
from quorate.model.base import Value, replace
from quorate.model.cluster.fencing import FenceDevice
from quorate.model.cluster.membership import CoordinatorRecord, MemberRecord, NodeFailureHistory
from quorate.model.cluster.nodes import NodeIntent
from quorate.model.quorum.configuration import QuorumSpec
from quorate.model.resources.properties import PropertyValue
from quorate.model.resources.workload import GroupSetSpec, Reason
from quorate.schema.events import Event
from quorate.schema.groups import MoveRequest
from quorate.schema.nodes import DrainRequest


async def web(world: NodeInMemory) -> str:
    """Create group `web` with resource `site`, assign the group to node 1, and return its id."""
    made = await make_group(world)
    await make_resource(world, "site")
    await world.assign("web", 1, cause="created")
    return made.id


async def online(world: NodeInMemory) -> None:
    await run(world, lambda v, o: groups.start_group(v, "web", o))


def newest_events(world: NodeInMemory, count: int) -> list[tuple[str, str]]:
    return [(event.kind, event.what) for event in world.recent_events(count)]


async def test_events_describe_a_failover_in_sentences_with_reasons(world: NodeInMemory) -> None:
    await web(world)
    await world.put((keys.member_key(1), MemberRecord(node=1, state="down", incarnation="1.a", proof="lease_over")))
    await world.put((keys.COORDINATOR, CoordinatorRecord(node=2, epoch=2)))
    reasons = (Reason(code="owner_lost", node=1, detail="lease_over"), Reason(code="fewest_groups", node=2, detail="0"))
    await world.assign("web", 2, number=2, cause="node_lost", reasons=reasons, previous_owner=1)
    await world.report_states("web", {"site": "online"})
    assert newest_events(world, 5) == [
        ("node_down", "node1 is down: it was unreachable until its lease expired"),
        ("membership_changed", "nodes that are up now: node2, node3"),
        ("coordinator_changed", "node2 is the coordinator now (epoch 2)"),
        ("group_assigned", "group web is assigned to node2: the previous owner failed"),
        ("resource_state", "resource site is online on node2"),
    ]
    assert world.recent_events(2)[0].reasons == (
        "the owner, node1, is no longer in the cluster (it was unreachable until its lease expired)",
        "node2 has the fewest groups",
    )


async def test_no_event_is_published_again_if_nothing_has_changed(world: NodeInMemory) -> None:
    await web(world)
    before = len(world.recent_events(99))
    world.events.observe(world.view, world.wall_time())
    world.events.observe(world.view, world.wall_time(), list(world.view.assignments))
    assert len(world.recent_events(99)) == before


async def test_drain_pause_and_resume_of_a_node_are_reported_as_events(world: NodeInMemory) -> None:
    await world.put((f"{keys.INTENT_NODE}2", NodeIntent(paused=True, drain="x")))
    await world.put((f"{keys.INTENT_NODE}2", NodeIntent()))
    assert [kind for kind, _ in newest_events(world, 3)] == ["node_draining", "node_paused", "node_resumed"]


async def test_group_sets_fence_devices_and_quorum_settings_are_told(world: NodeInMemory) -> None:
    one, device = GroupSetSpec(id="s1", name="tier"), FenceDevice(name="ipmi", agent="fence_ipmilan")
    records: tuple[tuple[str, Value, Value], ...] = (
        (f"{keys.SPEC_GROUP_SET}s1", one, replace(one, startup_delay_s=1)),
        (f"{keys.SPEC_FENCE_DEVICE}ipmi", device, replace(device, level=2)),
        (keys.SPEC_QUORUM, QuorumSpec(votes=1, member="a"), QuorumSpec(votes=1, member="a", dynamic_votes=False)),
    )
    before = len(world.recent_events(99))
    for key, first, second in records:
        await world.put((key, first))
        await world.put((key, second))
        await world.delete(key)
    assert [what for _, what in newest_events(world, 99)][before:] == [
        "group set tier was created", "group set tier was changed: startup_delay_s", "group set tier was deleted",
        "fence device ipmi was created", "fence device ipmi was changed: level", "fence device ipmi was deleted",
        *["the quorum settings were changed: dynamic_votes"] * 2,  # without a record, the defaults apply again
    ]  # fmt: skip


@pytest.mark.parametrize("whole", [False, True])
async def test_quarantine_is_reported_also_after_the_cache_was_reloaded(world: NodeInMemory, whole: bool) -> None:
    """`whole`: nobody knows which keys changed, as after a gap in what the store reports."""
    view, limit = world.view, quarantine_threshold(world.view)
    descriptions = EventDetector()
    descriptions.describe(view, None)
    for failures, expected in (
        ([0.0] * limit, "node_quarantined"),
        ([0.0] * limit, ""),
        ([0.0] * limit + [3000.0], "node_quarantined"),  # it was let in again, and failed again
        ([], "quarantine_cleared"),
        ([], ""),
    ):
        await world.put((f"{keys.NODE_FAILURES}2", NodeFailureHistory(failures=tuple(failures))))
        found = descriptions.describe(view, None if whole else [f"{keys.NODE_FAILURES}2"])
        assert [event.kind for event in found] == ([expected] if expected else [])


async def collect(bus: EventBus, after: str | None, count: int) -> list[Event]:
    found: list[Event] = []
    after = after or bus.position
    while len(found) < count:
        if events := bus.since(found[-1].id if found else after):
            found += events
        else:
            await bus.wait_for_change()
    return found[:count]


async def test_membership_change_is_one_event_per_node_and_one_for_the_cluster(world: NodeInMemory) -> None:
    before = len(world.recent_events(1000))
    down = [
        (keys.member_key(n), MemberRecord(node=n, state="down", incarnation=f"{n}.a", proof="ended")) for n in (2, 3)
    ]
    await world.put(*down, (keys.COORDINATOR, CoordinatorRecord(node=1, epoch=2)))
    newest_events = world.recent_events(1000)[before:]
    assert [event.kind for event in newest_events] == [
        "node_down",
        "node_down",
        "coordinator_changed",
        "membership_changed",
    ]
    assert newest_events[-1].data == {"members": "1", "epoch": 2}
    assert newest_events[-1].what == "nodes that are up now: node1"


async def test_slow_reader_is_told_that_it_has_missed_events() -> None:
    bus = EventBus("run", buffer_size=3)
    for number in range(5):
        bus.publish("", ClusterEvent("group_created", str(number)))
    first = await collect(bus, "run-1", 4)
    assert [(event.kind, event.subject) for event in first] == [
        ("reconnected", ""),
        *(("group_created", number) for number in "234"),
    ]
    resumed = await collect(bus, first[0].id, 1)
    assert resumed[0].subject == "2", "the id of the gap is a place to resume from"
    assert [event.subject for event in await collect(bus, "run-4", 1)] == ["4"]
    assert [event.kind for event in await collect(bus, "run-99", 1)] == ["reconnected"]
    (other,) = await collect(bus, "other-2", 1)
    assert (other.kind, other.id) == ("reconnected", bus.position), "events that another node has told are not repeated"


async def test_all_subscribers_get_the_events_in_the_same_order() -> None:
    bus = EventBus("run")
    readers = [asyncio.create_task(collect(bus, None, 20)) for _ in range(3)]
    await asyncio.sleep(0)
    for number in range(20):
        bus.publish("", ClusterEvent("group_created", str(number)))
        if number % 7 == 0:
            await asyncio.sleep(0)
    seen = await asyncio.gather(*readers)
    assert [event.subject for event in seen[0]] == [str(number) for number in range(20)]
    assert seen[0] == seen[1] == seen[2]


async def test_subscription_ends_when_the_event_stream_closes() -> None:
    bus = EventBus("run")
    asyncio.get_running_loop().call_soon(bus.close)
    assert [part async for part in stream_events(bus, "run-0", frozenset(), None)] == [b": quorate events\n\n"]


async def test_wait_for_online_ends_when_the_group_is_online(world: NodeInMemory) -> None:
    group = await web(world)
    await online(world)
    waiting = asyncio.create_task(wait_for(world, wait.until_group_online(group), 30))
    await world.report_states("web", {"site": "starting"})
    assert not waiting.done()
    await world.report_states("web", {"site": "online"})
    assert await waiting == "done"
    assert await wait_for(world, wait.until_group_offline(group), 0.01) == "pending"


@pytest.mark.parametrize("target", [0, 1])
async def test_wait_for_online_fails_if_somebody_takes_the_group_offline(world: NodeInMemory, target: int) -> None:
    """The command once reported that the group was online, because the group was in its desired state."""
    group = await web(world)
    await online(world)
    waiting = asyncio.create_task(wait_for(world, wait.until_group_online(group, target), 30))
    await run(world, lambda v, o: groups.stop_group(v, "web", o))
    await world.report_desired_states("web")
    assert await waiting == "failed"


async def test_wait_for_online_fails_when_the_group_cannot_fail_over_again(world: NodeInMemory) -> None:
    group = await web(world)
    await online(world)
    gives_up = Reason(code="resource_failed_for_good", subject="site")
    await world.report_states("web", {"site": "failed"}, gives_up=gives_up)
    assert await wait_for(world, wait.until_group_online(group), 0.01) == "pending", "it may still fail over"
    await world.assign("web", 2, number=2, failovers=(1.0, 2.0))
    await world.report_states("web", {"site": "failed"}, gives_up=gives_up)
    assert await wait_for(world, wait.until_group_online(group), 30) == "failed"


async def test_wait_for_a_move_ends_when_the_group_runs_on_the_target_node(world: NodeInMemory) -> None:
    group = await web(world)
    await online(world)
    await world.report_desired_states("web")
    move = MoveRequest(to="node2")
    asked = await run(world, lambda v, o: move_group(v, "web", move, o))
    waiting = asyncio.create_task(wait_for(world, wait.until_group_moved(group, asked.operation, {2}.__contains__), 30))
    await world.assign("web", 1, number=2, phase="stop", to=2, cause="moved")
    intent = world.view.intent(group)
    await world.assign("web", 2, number=3, cause="moved")
    await world.put((keys.INTENT_GROUP + group, type(intent)(persistent_state=True)))
    assert not waiting.done()
    await world.report_desired_states("web")
    assert await waiting == "done"


async def test_wait_for_a_move_fails_if_the_group_runs_on_its_previous_node_again(world: NodeInMemory) -> None:
    group = await web(world)
    await online(world)
    await world.report_desired_states("web")
    asked = await run(world, lambda v, o: move_group(v, "web", MoveRequest(to="node2"), o))
    waiting = asyncio.create_task(wait_for(world, wait.until_group_moved(group, asked.operation, {2}.__contains__), 30))
    intent = world.view.intent(group)
    await world.assign("web", 2, number=2, cause="moved")
    await world.put((keys.INTENT_GROUP + group, type(intent)(persistent_state=True)))
    await world.report_states("web", {"site": "failed"}, gives_up=Reason(code="resource_failed_for_good"))
    await world.assign("web", 1, number=3, cause="resource_failed")
    assert not waiting.done()
    await world.report_desired_states("web")
    assert await waiting == "failed"


def drain_of(world: NodeInMemory, node: str) -> tuple[PropertyValue, PropertyValue]:
    """Return the status of a drain, and the node that takes the groups."""
    shown = {one.name: one.value for one in properties_of(world, "node", node).objects[0].properties}
    return shown["node_drain_status"], shown["node_drain_target"]


async def test_drain_pauses_the_node_and_is_complete_when_its_groups_have_left(
    world: NodeInMemory,
) -> None:
    await web(world)
    assert drain_of(world, "node1") == ("not initiated", -1)
    drain = DrainRequest(target="node2")
    await run(world, lambda v, o: nodes.drain_node(v, "node1", drain, o))
    assert world.view.node_intent(1).paused
    assert drain_of(world, "node1") == ("draining", 2)
    waiting = asyncio.create_task(wait_for(world, wait.until_node_drained(1), 30))
    await world.assign("web", 1, number=2, phase="stop", to=2, cause="drained")
    assert not waiting.done()
    await world.assign("web", 2, number=3, cause="drained")
    assert await waiting == "done"
    assert drain_of(world, "node1") == ("completed", 2)


async def test_drain_fails_and_the_node_stays_paused_if_no_node_can_take_the_groups(world: NodeInMemory) -> None:
    await web(world)
    await run(world, lambda v, o: nodes.drain_node(v, "node1", DrainRequest(), o))
    await world.put(*[(f"{keys.INTENT_NODE}{node}", NodeIntent(paused=True)) for node in (2, 3)])
    assert await wait_for(world, wait.until_node_drained(1), 30) == "failed"
    assert drain_of(world, "node1") == ("failed", -1)
    assert world.view.node_intent(1).paused


async def test_wait_for_offline_ignores_states_that_were_reported_before_the_request(world: NodeInMemory) -> None:
    """Offline is requested right after online: the owner has not started yet, and its last report is *offline*."""
    group = await web(world)
    await world.report_states("web", {"site": "offline"})
    await online(world)
    await run(world, lambda v, o: groups.stop_group(v, "web", o))
    assert await wait_for(world, wait.until_group_offline(group), 0.01) == "pending"
    site = next(iter(world.view.resources))
    assert await wait_for(world, wait.until_resource_offline(site), 0.01) == "pending"
    await world.report_states("web", {"site": "offline"})
    assert await wait_for(world, wait.until_group_offline(group), 30) == "done"
    assert await wait_for(world, wait.until_resource_offline(site), 30) == "done"


async def test_wait_for_online_ignores_a_failure_before_the_request(world: NodeInMemory) -> None:
    group = await web(world)
    await online(world)
    gives_up = Reason(code="resource_failed_for_good", subject="site")
    await world.assign("web", 1, number=9, cause="resource_failed", failovers=(1.0, 2.0))
    await world.report_states("web", {"site": "failed"}, gives_up=gives_up)
    assert await wait_for(world, wait.until_group_online(group), 0.01) == "failed"
    await online(world)
    assert await wait_for(world, wait.until_group_online(group), 0.01) == "pending"


async def test_wait_for_a_requested_failure_fails_if_the_resource_does_not_exist(world: NodeInMemory) -> None:
    await web(world)
    assert await wait_for(world, wait.until_resource_failed("gone", "request"), 30) == "failed"


async def test_node_counts_as_heard_while_there_is_no_report_of_the_sentinel(world: NodeInMemory) -> None:
    """Without a report of the sentinel, it is unknown if the other node has ended."""
    assert world.report() is None
    waiting = asyncio.create_task(wait.wait_for_heartbeats_to_stop(world, 2, 1.0))
    await asyncio.sleep(0)
    world.now_s += 2.0
    assert await waiting == "pending"


async def test_wait_for_online_fails_if_the_group_has_no_resources(world: NodeInMemory) -> None:
    made = await make_group(world)
    await world.assign("web", 1)
    await online(world)
    await world.report_desired_states("web")
    assert await wait_for(world, wait.until_group_online(made.id), 30) == "failed"
    assert await wait_for(world, wait.until_group_moved(made.id, "", {1}.__contains__), 30) == "done", "it can be moved"
