"""The Python client, against two nodes of a cluster in memory."""

from __future__ import annotations

import asyncio
import dataclasses

import pytest
from fakes.store_memory import Fault
from in_memory.two_nodes import TwoNodes

from quorate.client import (
    ChangeFailed,
    Cluster,
    NoConnection,
    NotFinished,
    OutcomeUnknown,
    Refused,
    open_cluster,
)
from quorate.client.transports import Request
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.nodes import NodeIntent
from quorate.runtime.http_requests import HttpRequest
from quorate.schema import api
from quorate.schema.tokens import TokenRequest


def owner(cluster: Cluster) -> str:
    return cluster.groups.show("web").owner


def test_program_reads_the_cluster_through_any_node_by_its_name_or_address(nodes: TwoNodes) -> None:
    for name in ("alpha", f"127.0.0.1:{nodes.proxies[1].port}", ""):
        with open_cluster(name) as cluster:
            assert [(group.name, group.state, group.owner) for group in cluster.groups.list()] == [
                ("database", "online", "node2"),
                ("web", "online", "node1"),
            ]
            assert {resource.name for resource in cluster.resources.list()} == {"database-server", "web-server"}
            assert [node.name for node in cluster.nodes.list()] == ["node1", "node2"]
            assert [group.name for group in cluster.groups.list(limit=1)] == ["database"]
            assert [group.name for group in cluster.groups.list(after="database")] == ["web"]
            assert [resource.name for resource in cluster.resources.list(text="WEB")] == ["web-server"]
            newest, *older = cluster.history.list()
            assert (cluster.history.list(limit=1), cluster.history.list(after=newest.id)) == ((newest,), tuple(older))
            assert {change.record.object_name for change in cluster.history.list(about="web")} == {"web", "web-server"}
            assert cluster.incidents.list(limit=1) == ()
            assert cluster.status().name == "alpha"
            assert cluster.groups.explain("web").running


def test_program_moves_a_group_and_waits_until_it_runs_on_the_other_node(nodes: TwoNodes) -> None:
    with open_cluster("alpha") as cluster:
        planned = cluster.groups.move("web", to="node2", dry_run=True)
        moves = [step for step in planned.preview.steps if step.what == "move"]
        assert [(step.group, step.source, step.target) for step in moves] == [("web", "node1", "node2")]
        assert planned.wait().outcome == "preview"
        assert owner(cluster) == "node1"
        change = cluster.groups.move("web", to="node2", reason="test")
        assert change.response.outcome == "accepted"
        assert (change.wait().outcome, owner(cluster)) == ("done", "node2")
        with pytest.raises(ValueError, match="not a preview"):
            _ = change.preview
        for target in ("", "node1"):  # to the other node, and to the node on which it is already
            assert (cluster.groups.move("web", to=target).wait().outcome, owner(cluster)) == ("done", "node1")


def test_wait_ends_with_an_error_if_the_change_takes_no_effect_or_too_much_time(nodes: TwoNodes) -> None:
    nodes.stop_coordinator()
    with open_cluster("alpha") as cluster:
        change = cluster.groups.move("web", to="node2")
        with pytest.raises(NotFinished, match="web: the change has not taken effect within 0 s"):
            change.wait(timeout_s=0)
        cluster.groups.stop("web")
        nodes.call(nodes.start_coordinator)
        change = cluster.groups.start("web")
        cluster.groups.stop("web").wait()
        with pytest.raises(ChangeFailed) as caught:
            change.wait()
        assert [problem.code for problem in caught.value.problems] == ["group_does_not_run"]
        assert caught.value.problems[0].remedy


def test_refused_change_names_every_problem_with_its_remedy(nodes: TwoNodes) -> None:
    with open_cluster("alpha") as cluster, pytest.raises(Refused) as caught:
        cluster.groups.move("wbe", to="nod2")
    found = [(problem.code, problem.remedy) for problem in caught.value.problems]
    assert found == [("name_unknown", "did you mean web?"), ("name_unknown", "did you mean node2?")]


def test_second_node_takes_over_if_the_first_one_is_lost_or_silent(
    nodes: TwoNodes, monkeypatch: pytest.MonkeyPatch
) -> None:
    usual = Request.to

    def hasty_with_first(request: Request, url: str) -> HttpRequest:
        made = usual(request, url)
        return (
            dataclasses.replace(made, connect_timeout_s=0.2, read_timeout_s=0.2)
            if f":{nodes.first.port}" in url
            else made
        )

    with open_cluster("alpha") as cluster:
        nodes.call(nodes.first.cut)
        assert cluster.groups.move("web", to="node2").wait().outcome == "done"
        nodes.do(nodes.first.restore())
    with open_cluster("alpha") as cluster:
        nodes.call(nodes.first.hold_answers)
        monkeypatch.setattr(Request, "to", hasty_with_first)
        assert cluster.who_am_i().node == "node2"
        nodes.call(nodes.first.release_answers)


def test_slow_response_of_a_node_that_was_reached_is_not_blamed_on_the_connection(nodes: TwoNodes) -> None:
    with open_cluster("alpha", retry_for_s=0.0) as cluster:
        assert cluster.who_am_i().node == "node1"
        nodes.call(nodes.proxies[1].cut)
        nodes.call(nodes.first.hold_answers)
        with pytest.raises(NoConnection) as caught:
            cluster.call(api.FORECAST(), timeout_s=0.2)
        nodes.call(nodes.first.release_answers)
    assert [problem.code for problem in caught.value.problems] == ["response_late"]


@pytest.mark.slow
def test_node_that_cannot_change_anything_now_is_left_for_another_one(nodes: TwoNodes) -> None:
    with open_cluster("alpha") as cluster:
        nodes.worlds[0].store.inject(*[Fault.UNAVAILABLE] * 200)
        cluster.groups.create("more")
        assert cluster.who_am_i().node == "node2"


def test_change_is_made_only_once_although_its_response_was_lost(nodes: TwoNodes) -> None:
    with open_cluster("alpha") as cluster:
        nodes.call(nodes.first.drop_next_answer)
        answer = cluster.groups.create("more", reason="once").response
        assert (answer.name, answer.changed) == ("more", True)
        history = cluster.call(api.LIST_HISTORY()).changes
    assert len([past for past in history if past.record.reason == "once"]) == 1


def test_program_can_change_the_cluster_after_the_clock_of_the_node_was_set(nodes: TwoNodes) -> None:
    with open_cluster("alpha") as cluster:
        for world in nodes.worlds:
            world.now_s += 3600.0
        assert cluster.groups.create("more").response.changed


def test_request_that_cannot_be_repeated_is_reported_if_its_response_was_lost(nodes: TwoNodes) -> None:
    with open_cluster("alpha") as cluster:
        nodes.call(nodes.first.drop_next_answer)
        with pytest.raises(OutcomeUnknown) as caught:
            cluster.call(api.CREATE_TOKEN(body=TokenRequest()))
        assert caught.value.problems[0].remedy == "check whether the change was made; if not, send the request again"


def test_lost_cluster_is_reported_when_the_retry_period_is_over(nodes: TwoNodes) -> None:
    with open_cluster("alpha", retry_for_s=0.1) as cluster:
        for proxy in nodes.proxies:
            nodes.call(proxy.cut)
        with pytest.raises(NoConnection, match="no response from"):
            cluster.groups.list()
        nodes.do(nodes.first.restore())
        assert owner(cluster) == "node1", "the cluster is there again, and the program goes on"


def pause(nodes: TwoNodes, number: int) -> None:
    nodes.do(nodes.worlds[0].put((f"{keys.INTENT_NODE}{number}", NodeIntent(paused=True))))


def test_watch_misses_no_event_if_the_connection_was_lost_for_a_moment(nodes: TwoNodes) -> None:
    with open_cluster("alpha") as cluster:
        events = cluster.watch(after=nodes.worlds[0].events.position)
        pause(nodes, 1)
        assert next(events).what == "node1 is paused"
        nodes.call(nodes.first.cut)
        pause(nodes, 2)
        nodes.do(nodes.first.restore())
        assert next(events).what == "node2 is paused"


def test_watch_begins_with_an_event_after_which_no_change_is_missed(nodes: TwoNodes) -> None:
    with open_cluster("alpha") as cluster:
        events = cluster.watch(kinds=["node_paused"])
        assert next(events).kind == "reconnected"
        nodes.call(nodes.first.cut)
        pause(nodes, 1)
        nodes.do(nodes.first.restore())
        assert next(events).what == "node1 is paused"


def test_watch_says_that_events_may_be_missing_if_another_node_takes_over(nodes: TwoNodes) -> None:
    with open_cluster("alpha") as cluster:
        events = cluster.watch(after=nodes.worlds[0].events.position)
        pause(nodes, 1)
        assert next(events).kind == "node_paused"
        nodes.call(nodes.first.cut)
        assert next(events).kind == "reconnected"
        pause(nodes, 2)
        assert next(events).what == "node2 is paused"


def test_watch_ends_with_its_cluster(nodes: TwoNodes) -> None:
    cluster = open_cluster("alpha")
    events = cluster.watch(after=nodes.worlds[0].events.position)
    for number in (1, 2):
        pause(nodes, number)
    assert next(events).kind == "node_paused"
    cluster.close()
    assert list(events) == []
    with pytest.raises(RuntimeError, match="closed"):
        cluster.groups.list()


def test_watch_ends_if_no_event_comes_in_time(nodes: TwoNodes) -> None:
    with open_cluster("alpha") as cluster:
        assert [event.kind for event in cluster.watch(idle_s=0.1)] == ["reconnected"]


async def test_program_with_asyncio_watches_and_changes_the_cluster_at_the_same_time(nodes: TwoNodes) -> None:
    async with open_cluster("alpha") as cluster:
        moved = asyncio.Event()

        async def watch() -> None:
            async for event in cluster.watch(after=nodes.worlds[0].events.position, kinds=["group_assigned"]):
                assert event.subject == "web"
                moved.set()
                return

        async with asyncio.TaskGroup() as tasks:
            tasks.create_task(watch())
            change = await cluster.groups.move("web", to="node2")
            assert (await change.wait()).outcome == "done"
            await moved.wait()
        assert (await cluster.groups.show("web")).owner == "node2"
        nodes.call(nodes.first.cut)
        first, second = await asyncio.gather(cluster.groups.list(), cluster.nodes.list())
        assert (len(first), len(second)) == (2, 2)


def test_program_drains_a_node_and_resumes_it(nodes: TwoNodes) -> None:
    with open_cluster("alpha") as cluster:
        cluster.nodes.drain("node2")
        assert cluster.nodes.list()[1].state in {"draining", "paused"}
        cluster.nodes.resume("node2")
        assert cluster.nodes.list()[1].state == "up"


OWN_TYPE = """
from quorate.model.base import replace
from misbehaving_types import WellBehaved

class Own(WellBehaved):
    manifest = replace(WellBehaved.manifest, name="own")
"""


def test_program_registers_a_resource_type_and_removes_it(nodes: TwoNodes) -> None:
    world = nodes.worlds[0]
    nodes.do(world.put((keys.SPEC_CLUSTER, replace(world.view.cluster_spec, functional_level=3))))

    def stored() -> list[str]:
        return [known.record.code for known in world.view.registered_types.values()]

    with open_cluster("alpha") as cluster:
        cluster.resource_types.register("own", OWN_TYPE)
        assert cluster.resource_types.unregister("own", dry_run=True).response.outcome == "preview"
        assert stored() == [OWN_TYPE]
        cluster.resource_types.unregister("own", reason="not used")
        assert stored() == []
        assert cluster.history.list(limit=1)[0].record.reason == "not used"


def test_mistakes_that_type_checkers_miss_are_understood_or_refused(nodes: TwoNodes) -> None:
    with open_cluster("alpha") as cluster:
        cluster.groups.create("more", preferred="node2")
        assert cluster.groups.show("more").preferred_owners == ("node2",)
        with pytest.raises(TypeError, match="unitt"):
            cluster.add("x", unitt="a")
        with pytest.raises(Refused, match="group_asigned"):
            list(cluster.watch(kinds=["group_asigned"], idle_s=0.1))
