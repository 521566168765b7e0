"""What people see of a node without a lease: one of its groups is frozen, and the other one was killed."""

from __future__ import annotations

import dataclasses

import pytest
from in_memory.commands_run import make_group, make_resource, run
from in_memory.node_in_memory import NodeInMemory
from in_memory.task_context import REPORT

from quorate.control.groups.group import start_group
from quorate.control.queries.cluster_metrics import cluster_metrics
from quorate.control.queries.explain import explain_group_view, explain_node_view
from quorate.control.queries.objects import list_resources
from quorate.control.queries.status import cluster_status
from quorate.core.timings.suspend_limits import with_node_liveness
from quorate.model import keys
from quorate.model.base import replace


@pytest.fixture
async def suspended(world: NodeInMemory) -> NodeInMemory:
    """Node 2 has frozen the group `calm`, and killed `strict`. The group `web` runs on node 1."""
    for name, owner in (("calm", 2), ("strict", 2), ("web", 1)):
        await make_group(world, name)
        made = await make_resource(world, f"{name}-program", name)
        spec = replace(world.view.resources[made.id].record, can_be_suspended=name != "strict")
        await world.put((keys.SPEC_RESOURCE + made.id, spec))
        await world.assign(name, owner)
        await run(world, lambda view, context, name=name: start_group(view, name, context))
        await world.report_desired_states(name)
    world.view.observed = replace(
        world.view.observed, suspended_nodes=frozenset({2}), suspended_groups=frozenset({world.group_id("calm")})
    )
    world.view.observed = replace(world.view.observed, lapsed_nodes=world.view.observed.suspended_nodes)
    return world


async def test_status_shows_which_groups_are_frozen_and_which_were_killed(suspended: NodeInMemory) -> None:
    status = cluster_status(suspended)
    assert [node.state for node in status.nodes] == ["up", "suspended", "up"]
    assert {one.name: one.state for one in status.groups} == {"calm": "suspended", "strict": "offline", "web": "online"}
    assert [problem.what for problem in status.problems if problem.where.startswith("group.")] == [
        "group calm is suspended, because node2 has no lease",
        "group strict should be online, but is offline: its node has no lease",
    ]
    resources = [(resource.state, resource.detail) for resource in list_resources(suspended).resources]
    assert resources == [("suspended", ""), ("offline", "its owner has no lease"), ("online", "")]


async def test_node_that_has_killed_its_groups_at_their_limit_shows_them_as_offline(suspended: NodeInMemory) -> None:
    suspended.view.observed = with_node_liveness(
        suspended.view, 2, dataclasses.replace(REPORT, now=70.0, lapsed_at=9.0)
    )
    assert [one.state for one in cluster_status(suspended).groups] == ["offline", "offline", "online"]


async def test_metrics_of_a_node_without_a_lease_have_only_the_states_that_it_knows(suspended: NodeInMemory) -> None:
    found = {one.name: one.samples for one in cluster_metrics(suspended, frozenset({2}), has_lease=False)}
    assert [one.labels for one in found["quorate_cluster_node_state"]] == [{"node": "node2", "state": "suspended"}]
    assert {one.labels["state"] for one in found["quorate_cluster_group_state"]} == {"suspended", "offline"}


async def test_explanations_say_how_the_groups_of_a_suspended_node_go_on(suspended: NodeInMemory) -> None:
    calm, strict = explain_group_view(suspended, "calm"), explain_group_view(suspended, "strict")
    assert (calm.running, strict.running) == (False, False)
    assert calm.headline == "calm is suspended, because its node node2 has no lease."
    assert strict.headline == "strict does not run, because its node node2 has no lease."
    assert calm.why_not_running[0].startswith("it resumes when its node has a lease again")
    assert strict.why_not_running[0].startswith("the group was killed")
    assert strict.why_not_running[0].endswith("the type of resource strict-program does not allow it")
    assert "repair the networks, or start the other nodes" in calm.what_would_help
    node = explain_node_view(suspended, "node2")
    assert node.headline.startswith("node2 is suspended: it has no lease")
    assert {one.group: one.state for one in node.hosts} == {"calm": "suspended", "strict": "offline"}


async def test_metrics_do_not_count_the_groups_of_a_suspended_node_as_available(suspended: NodeInMemory) -> None:
    found = {
        metric.name.removeprefix("quorate_cluster_"): {(*one.labels.values(), one.value) for one in metric.samples}
        for metric in cluster_metrics(suspended, frozenset({1, 2, 3}), has_lease=True)
    }
    assert ("node2", "suspended", 1) in found["node_state"]
    assert {("calm", "node2", "suspended", 1), ("strict", "node2", "offline", 1)} < found["group_state"]
    assert found["group_available"] == {("calm", 0), ("strict", 0), ("web", 1)}


async def test_beginning_and_end_of_a_suspension_are_one_event_each(suspended: NodeInMemory) -> None:
    view, before = suspended.view, len(suspended.recent_events(99))
    for nodes in ({2}, {2}, set(), set()):
        view.observed = replace(view.observed, suspended_nodes=frozenset(nodes))
        suspended.events.observe(view, suspended.wall_time(), ())
    assert [event.what for event in suspended.recent_events(99)[before:]] == [
        "node2 has no lease, and has suspended 1 group",
        "node2 is not suspended any more",
    ]


async def test_node_whose_daemon_does_not_come_back_is_an_error(world: NodeInMemory) -> None:
    world.view.observed = replace(world.view.observed, stalled_daemons=(2,))
    (found,) = (one for one in cluster_status(world).problems if one.code == "node_daemon_stalled")
    assert (found.severity.value, found.where) == ("error", "node.node2")
