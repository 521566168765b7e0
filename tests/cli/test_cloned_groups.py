"""Commands for cloned groups, with the decisions of a real coordinator and owners that obey immediately."""

from __future__ import annotations

import json
import re
from concurrent import futures
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import httpx2
import pytest
from in_memory.command_line import CommandLine

from quorate.api.routes import ROUTES
from quorate.control.execution import wait
from quorate.control.queries.status import cluster_status
from quorate.core.forecast.simulate_owner import is_assignment_satisfied, simulate_assignment
from quorate.core.view.clones import healthy_instance_nodes
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.membership import MemberRecord
from quorate.model.resources.workload import GroupStatus, Reason, ResourceStatus
from quorate.node.daemon.decisions.coordinator import Coordinator

PROGRAM = ("--program", "/bin/sleep 9", "user=nobody", "--no-start")


def settle(line: CommandLine, failing: tuple[int, ...] = ()) -> None:
    """Let the coordinator decide and the owners obey, until nothing changes. Starts on `failing` nodes fail."""
    world, view = line.world, line.world.view

    async def work() -> None:
        coordinator, before = Coordinator(1, view, world.wall_time_s), 0
        while before != (before := view.position.revision):
            if (request := coordinator.assign(set(view.groups))[0]) is not None:
                assert (await world.store.commit(request.guards, request.writes)).succeeded
                await world.caught_up()
            for now in [known.record for known in view.assignments.values() if view.owner_is_up(known.record)]:
                status, intent = view.group_status(now), view.intents.get(now.group)
                is_seen = status is not None and status.intent == (intent.revision if intent else 0)
                if not (is_seen and status is not None and (status.gives_up or is_assignment_satisfied(view, now))):
                    made, _ = simulate_assignment(view, now, world.wall_time_s())
                    is_start = status is None or made.resources != status.resources
                    made = failed_status(made) if now.owner in failing and is_start else made
                    if made != status:
                        await world.put((keys.group_status_key(now.owner, now.group), made))

    line.do(work())


def shown(line: CommandLine, name: str) -> dict[str, Any]:
    return dict(json.loads(line.run("group", "show", name, "--json")))


def fail_copy(line: CommandLine, node: int) -> None:
    view = line.world.view
    copy = f"{line.world.group_id('proxy')}@{node}"
    line.do(line.world.put((keys.group_status_key(node, copy), failed_status(view.facts[node, copy].record))))


def failed_status(status: GroupStatus) -> GroupStatus:
    failed = {
        own: ResourceStatus(state="failed", detail="exit status 1", exhausted=True, fail_request=one.fail_request)
        for own, one in status.resources.items()
    }
    return replace(status, resources=failed, gives_up=Reason(code="resource_failed_for_good", subject="server"))


@pytest.fixture
def proxy(line: CommandLine) -> CommandLine:
    line.run("add", "proxy", *PROGRAM, "--instances", "all", "--address", "10.77.9.100/24")
    line.run("group", "start", "proxy-address")  # it waits for an instance, so the order does not matter
    line.run("group", "start", "proxy")
    settle(line)
    return line


@pytest.mark.parametrize(
    ("failing", "fault"), [((2,), "not all its instances start"), ((1, 2, 3), "it does not start")]
)
def test_add_says_whether_some_or_all_instances_fail(line: CommandLine, failing: tuple[int, ...], fault: str) -> None:
    with ThreadPoolExecutor(1) as thread:
        adding = thread.submit(line.run, "add", "proxy", *PROGRAM[:-1], "--instances", "all", status=1)
        assert line.do(wait.wait_for(line.world, lambda view: "done" if view.resources else "pending", 60)) == "done"
        settle(line, failing)
        printed = adding.result()
    assert f"created, but {fault}. Correct it, or remove it with: quorate remove proxy" in printed
    assert "keeps running" not in printed


def test_instances_are_one_line_until_somebody_asks(proxy: CommandLine) -> None:
    assert [row.split()[:5] for row in proxy.run("group", "list").splitlines() if row.startswith("proxy ")] == [
        ["proxy", "online", "online", "3", "nodes"]
    ]
    for listing in (
        ("group", "list"),
        ("resource", "list"),
        ("config", "export"),
        ("history", "list"),
        ("group", "availability"),
    ):
        assert "@" not in proxy.run(*listing).replace("root@", "")
    assert [one["state"] for one in shown(proxy, "proxy")["instances"]["nodes"]] == ["online"] * 3
    assert shown(proxy, "proxy@node2")["owner"] == "node2"
    assert "proxy@node2" in proxy.run("node", "show", "node2")
    assert "proxy@node2/server" in proxy.run("resource", "show", "proxy@node2/server")
    assert "runs" in proxy.run("explain", "resource", "proxy/server")


def test_instance_on_a_node_without_a_lease_does_not_count_as_working(proxy: CommandLine) -> None:
    view = proxy.world.view
    view.observed = replace(view.observed, lapsed_nodes=frozenset({2}))
    instances = shown(proxy, "proxy")["instances"]
    assert (instances["place"], instances["nodes"][1]["detail"]) == ("2 of 3 nodes", "node2 has no lease")

    view.observed = replace(view.observed, lapsed_nodes=frozenset({1, 2, 3}))
    explained = json.loads(proxy.run("explain", "group", "proxy", "--json"))
    assert not explained["running"]
    assert "repair the networks, or start the other nodes" in explained["what_would_help"]
    assert [one.what for one in cluster_status(proxy.world).problems if one.where == "group.proxy"] == [
        "group proxy should be online, but is offline: node1 has no lease (node2 has no lease; node3 has no lease)"
    ]


def test_exported_file_has_the_instances_and_changes_nothing(proxy: CommandLine, tmp_path: Path) -> None:
    (tmp_path / "file").write_text(text := proxy.run("config", "export"))
    assert "instances: all" in text
    assert "needs_instance_of" in text
    revision = proxy.world.view.position.revision
    proxy.run("apply", "-f", str(tmp_path / "file"))
    assert proxy.world.view.position.revision == revision


@pytest.mark.parametrize(
    ("kind", "values", "why"),
    [
        ("ip_address", ("address=10.77.9.101", "prefix_length=24"), "except with mode=routed"),
        ("scheduled_job", ("command_line=/bin/true", "user=nobody", "schedule=0 3 * * *"), "on one node only"),
        ("file_system", ("device=/dev/disk/by-id/one", "mount_point=/srv/one"), "except with file_system=nfs"),
    ],
)
def test_resource_that_must_exist_once_is_refused(
    proxy: CommandLine, kind: str, values: tuple[str, ...], why: str
) -> None:
    words = ("--type", kind, *(word for value in values for word in ("--set", value)))
    assert why in proxy.run("resource", "create", "one", "--group", "proxy", *words, status=2)
    proxy.run("group", "create", "other")
    proxy.run("resource", "create", "one", "--group", "other", *words)
    assert why in proxy.run("group", "set", "other", "instances=2", status=2)


def test_needed_group_must_exist_and_keep_its_instances(proxy: CommandLine) -> None:
    assert "no such group" in proxy.run("group", "set", "proxy-address", "needs_instance_of=proxi", status=2)
    assert "would run only once" in proxy.run("group", "set", "proxy", "instances=1", status=2)
    assert "circle" in proxy.run("group", "set", "proxy", "needs_instance_of=proxy", status=2)
    assert "--force" in proxy.run("group", "stop", "proxy", status=2)
    proxy.run("config", "rename", "group", "proxy", "balancer")
    assert shown(proxy, "proxy-address")["properties"]["needs_instance_of"] == ["balancer"]
    assert "cannot be cloned" in proxy.run("add", "db", "--postgresql", "--instances", "2", status=2)


def test_commands_refuse_or_translate_the_name_of_an_instance(proxy: CommandLine) -> None:
    for words in (
        ("group", "set", "proxy@node2", "priority=1"),
        ("group", "move", "proxy@node2"),
        ("config", "rename", "group", "proxy@node2", "other"),
        ("resource", "stop", "proxy@node2/server"),
        ("resource", "set", "proxy@node2/server", "user=root"),
    ):
        assert "all instances" in proxy.run(*words, status=2)
    assert "proxy@node1" in proxy.run("resource", "restart", "proxy/server", status=2)
    assert "proxy@node3" in proxy.run("group", "stop", "proxy@node33", status=2)
    proxy.run("resource", "fail", "proxy@node2/server")
    proxy.run("group", "restart", "proxy@node3")
    asked = proxy.world.view.intent(proxy.world.group_id("proxy")).fail
    assert sorted(resource.partition("@")[2] for resource in asked) == ["2", "3"]


def rolling_restart(line: CommandLine, status: int, failing: tuple[int, ...] = ()) -> list[str]:
    """Return the steps that `group restart proxy` prints, while owners obey. Restarts on `failing` nodes fail."""
    with ThreadPoolExecutor(1) as thread:
        running = thread.submit(line.run, "group", "restart", "proxy", status=status)
        while not futures.wait([running], timeout=0.05).done:
            settle(line, failing)
        running.result()
    return [row for row in line.printed[-1].splitlines() if row.startswith(("moving", "restarting"))]


@pytest.mark.slow
def test_rolling_restart_takes_the_instance_with_the_address_last(proxy: CommandLine) -> None:
    owner = shown(proxy, "proxy-address")["owner"]
    proxy.run("group", "restart", "proxy", "--dry-run")
    assert "no result from node2 and node3" in proxy.printed[-1], "these nodes have no API here"
    assert not proxy.world.view.intent(proxy.world.group_id("proxy")).fail
    others = [f"restarting proxy@node{node}" for node in (1, 2, 3) if f"node{node}" != owner]
    assert rolling_restart(proxy, 0) == [
        *others,
        f"moving proxy-address away from {owner}",
        f"restarting proxy@{owner}",
    ]


@pytest.mark.slow
def test_rolling_restart_stops_at_the_first_instance_that_fails(proxy: CommandLine) -> None:
    owner = shown(proxy, "proxy-address")["owner"]
    first, second = (node for node in (1, 2, 3) if f"node{node}" != owner)
    assert rolling_restart(proxy, 1, (first,)) == [f"restarting proxy@node{first}"]
    assert f"not begun: proxy@node{second} and proxy@{owner}" in " ".join(proxy.printed[-1].split())
    assert shown(proxy, "proxy-address")["owner"] == owner


def test_only_systemd_units_reload(proxy: CommandLine) -> None:
    assert "reload_without_units" in proxy.run("group", "restart", "proxy", "--reload", status=2)
    assert "reload_needs_unit" in proxy.run("resource", "restart", "proxy@node2/server", "--reload", status=2)


def test_failed_instance_moves_the_address_and_is_named_everywhere(proxy: CommandLine) -> None:
    owner, view, group = shown(proxy, "proxy-address")["owner"], proxy.world.view, proxy.world.group_id("proxy")
    fail_copy(proxy, int(owner[-1]))
    settle(proxy)
    assert shown(proxy, "proxy-address")["owner"] != owner
    (warning,) = (
        one for one in json.loads(proxy.run("status", "--json"))["problems"] if one["code"] == "instances_missing"
    )
    assert "2 of 3 nodes" in warning["what"]
    assert "exit status 1" in proxy.run("explain", "group", "proxy")
    assert wait.until_group_online(group)(view) == "failed"
    proxy.run("group", "start", f"proxy@{owner}")
    assert wait.until_group_online(group)(view) == "pending"
    settle(proxy)
    assert (wait.until_group_online(group)(view), healthy_instance_nodes(view, group)) == ("done", [1, 2, 3])


def test_preview_and_forecast_tell_what_happens_to_instances(proxy: CommandLine) -> None:
    owner = shown(proxy, "proxy-address")["owner"]
    steps = json.loads(proxy.run("node", "drain", owner, "--dry-run", "--json"))["preview"]["steps"]
    stops = [step["group"] for step in steps if step["what"] == "stop"]
    assert stops == ["proxy-address", f"proxy@{owner}"]
    assert [loss["unserved"] for loss in json.loads(proxy.run("what-if", "--json"))["losses"]] == [[], [], []]


def test_drain_waits_for_the_instance_and_never_stops_the_last_one(proxy: CommandLine) -> None:
    view = proxy.world.view
    for node in (1, 2, 3):
        proxy.run("node", "drain", f"node{node}")
        assert wait.until_node_drained(node)(view) == ("failed" if node == 3 else "pending")
        settle(proxy)
    assert [wait.until_node_drained(node)(view) for node in (1, 2, 3)] == ["done", "done", "failed"]
    assert shown(proxy, "proxy")["instances"]["place"] == "1 of 3 nodes"


def test_group_is_deleted_with_all_traces_of_its_instances_also_if_a_node_is_down(proxy: CommandLine) -> None:
    view = proxy.world.view
    proxy.run("group", "stop", "proxy", "--force")
    proxy.do(proxy.world.put((keys.member_key(3), MemberRecord(node=3, state="down", incarnation="3.a"))))
    proxy.run("group", "set", "proxy-address", "needs_instance_of=")
    assert wait.until_group_offline(proxy.world.group_id("proxy"))(view) == "pending"
    settle(proxy)
    proxy.run("group", "delete", "--stop", "proxy", "--yes")
    assert not [own for own in (*view.groups, *view.resources, *(group for _, group in view.facts)) if "@" in own]


@pytest.mark.parametrize("own", ["proxy", "proxy@node2"])
def test_no_route_fails_or_stores_an_instance_if_it_gets_instances(
    proxy: CommandLine, tmp_path: Path, own: str
) -> None:
    """The executor raises an error for a record under the id of an instance, which would be the status 500."""
    names = {"/v1/groups/{name}": own, "/v1/resources/{name}": f"{own}%2Fserver"}
    bodies = {"name": "other", "group": "proxy-address", "node": "node1", "properties": {"description": "new"}}
    routes = [(route, names[start]) for route in ROUTES for start in names if route.path.startswith(start)]
    assert len(routes) > 30
    transport = httpx2.HTTPTransport(uds=str(tmp_path / "run/quorate/service.sock"))
    with httpx2.Client(transport=transport, base_url="http://local") as http:
        for route, name in routes:
            fields = route.input_type.__struct_fields__ if route.input_type is not None else ()
            body = (
                {field: value for field, value in bodies.items() if field in fields} if route.method != "GET" else None
            )
            path = re.sub(r"\{\w+\}", "x", route.path.replace("{name}", name))
            answer = http.request(
                route.method, path, json=body, params={"preview": "true"} if "preview" in route.query else {}
            )
            assert answer.status_code != 500, f"{route.method} {path}: {answer.text}"


@pytest.mark.slow
def test_health_check_of_an_instance_must_not_query_the_node_with_the_address(proxy: CommandLine) -> None:
    assert "127.0.0.1" in proxy.run("resource", "set", "proxy/server", "health_check=http://10.77.9.100/", status=2)
    proxy.run("resource", "set", "proxy/server", "health_check=http://10.77.9.10/")


def test_needed_instances_are_not_stopped_as_a_side_effect(proxy: CommandLine) -> None:
    assert "proxy-address" in proxy.run("resource", "stop", "proxy/server", status=2)
    proxy.run("group", "stop", "proxy-address")
    assert "needs an instance of proxy" in proxy.run("group", "delete", "--stop", "proxy", "--yes", status=2)
    settle(proxy)
    assert shown(proxy, "proxy")["state"] == "online"
    assert shown(proxy, "proxy")["flags"] == []


def test_lower_number_of_instances_keeps_the_one_with_the_address(proxy: CommandLine) -> None:
    proxy.run("group", "move", "proxy-address", "--to", "node3")
    settle(proxy)
    proxy.run("group", "set", "proxy", "instances=2")
    settle(proxy)
    assert healthy_instance_nodes(proxy.world.view, proxy.world.group_id("proxy")) == [1, 3]
    proxy.run("group", "set", "proxy", "needs_labels=gpu")
    assert "does not have the label gpu" in proxy.run("status", "--json")
    proxy.run("node", "pause", "node2")
    assert "quorate node resume node2" in proxy.run("group", "start", "proxy@node2", status=2)


def test_maintenance_of_a_resource_is_for_one_instance(proxy: CommandLine) -> None:
    view, group = proxy.world.view, proxy.world.group_id("proxy")
    assert "proxy@node1/server" in proxy.run("resource", "maintenance", "proxy/server", "--reason", "work", status=2)
    for words in (("proxy@node1/server",), ("proxy@node2/server",), ("proxy@node1/server", "--off")):
        proxy.run("resource", "maintenance", *words, "--reason", "work")
    assert [len(view.intent(f"{group}@{node}").resource_maintenance) for node in (1, 2, 3)] == [0, 1, 0]


def test_log_of_an_instance_is_empty_if_its_node_has_no_lines(proxy: CommandLine) -> None:
    assert proxy.run("logs", "proxy@node1/server") == "proxy@node1/server has not logged anything\n"
