"""Requests to the REST API and their responses, over real sockets and real TLS."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from fakes.store_memory import Fault
from in_memory.node_in_memory import NodeInMemory
from loop_clock import pass_time
from servers.rest_server import ME, SITE, Rest, codes, read_events, rest_server

from quorate.adapters.quorum_storage.directory import DirectoryStorage
from quorate.adapters.quorum_storage.witness_share import FileShareWitness
from quorate.api import text_views
from quorate.api.listeners.identity import TlsPaths
from quorate.api.listeners.server import ApiServer
from quorate.api.routes import ROUTES
from quorate.control.nodes.pause_drain_stop import unrecorded_stop_response
from quorate.core.view.cluster_view import ClusterView
from quorate.files.mounts import Mount
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.membership import MemberRecord
from quorate.model.cluster.nodes import NodeIntent
from quorate.model.cluster.versions import SoftwareInfo
from quorate.model.problems import error
from quorate.model.resources.workload import Assignment, GroupStatus, ResourceStatus

NAMELESS = b'{"nam": 1, "preferred_owners": "x"}'


@pytest.fixture
async def rest(tmp_path: Path) -> AsyncIterator[Rest]:
    async with rest_server(tmp_path) as made:
        yield made


async def test_node_that_has_not_read_the_store_returns_503_instead_of_empty_lists(rest: Rest) -> None:
    rest.world.view = ClusterView()
    async with rest.local() as http:
        for route in ROUTES:
            if route.needs_store:
                answer = await http.get(route.path.replace("{name}", "1"))
                assert (answer.status_code, codes(answer)) == (503, {"cluster_not_formed"}), route.path
        assert (await http.get("/v1/me")).status_code == 200


async def test_internal_fault_is_logged_with_the_route_but_without_data_of_the_request(
    rest: Rest, caplog: pytest.LogCaptureFixture
) -> None:
    del rest.world.types
    async with rest.local() as http:
        answer = await http.post("/v1/groups/chosen-name/start", params={"reason": "chosen-reason"})
    assert (answer.status_code, codes(answer)) == (500, {"internal_fault"})
    (record,) = [record for record in caplog.records if record.name == "quorate.api"]
    assert record.getMessage() == "POST /v1/groups/{name}/start"
    assert "chosen" not in logging.Formatter().format(record)  # pytest also switches the log of accesses on


async def test_group_can_be_created_brought_online_and_shown_but_not_deleted_while_online(rest: Rest) -> None:
    async with rest.local() as http:
        made = await http.post("/v1/groups", json={"name": "web", "preferred_owners": ["node1"]})
        assert made.json()["name"] == "web"
        resource = {"name": "site", "group": "web", "type": "generic_application"}
        answer = await http.post("/v1/resources", json={**resource, "properties": {"command": "x"}})
        assert (answer.status_code, codes(answer)) == (422, {"type_property_unknown", "property_required"})
        answer = await http.post(
            "/v1/resources", json={**resource, "properties": {"command_line": "/bin/sleep 9", "user": "root"}}
        )
        assert answer.status_code == 202
        await rest.world.assign("web", 1)
        pending = await http.post("/v1/groups/web/start", params={"wait_s": "0.05", "reason": "test"})
        assert (pending.status_code, pending.json()["outcome"]) == (202, "pending")
        await rest.world.report_desired_states("web")
        done = await http.post("/v1/groups/web/start", params={"wait_s": "30"})
        assert (done.status_code, done.json()["changed"], done.json()["outcome"]) == (200, False, "done")
        shown = (await http.get("/v1/groups/web")).json()
        assert (shown["state"], shown["owner"], shown["resources"][0]["state"]) == ("online", "node1", "online")
        assert (await http.delete("/v1/groups/web")).status_code == 409
        assert (await http.get("/v1/groups/wep")).status_code == 404
        wrong = await http.patch("/v1/quorum", json={"model": "disk"})
        assert (wrong.status_code, codes(wrong)) == (422, {"input_unknown"}), "a model is no object"
        status = (await http.get("/v1/cluster")).json()
        assert status["store"]["further_losses"] == 1
        assert status["as_of"]["age_s"] == 0.25


async def test_online_request_returns_before_the_resource_is_online(rest: Rest) -> None:
    async with rest.local() as http:
        await http.post("/v1/groups", json={"name": "web"})
        await rest.world.assign("web", 1)
        made = (await http.post("/v1/resources", json=SITE)).json()
        shown = (await http.get("/v1/resources/s")).json()
        assert (shown["id"], shown["group"], shown["state"], shown["desired_state"]) == (
            made["id"],
            "web",
            "offline",
            "offline",
        )
        asked = await http.post("/v1/resources/s/start")
        assert (asked.status_code, asked.json()["outcome"]) == (202, "accepted")
        await rest.world.report_states("web", {"s": "starting"})
        assert (await http.get("/v1/resources/s")).json()["state"] == "starting"
        again = await http.post("/v1/resources/s/start", params={"wait_s": "0.05"})
        assert (again.status_code, again.json()["outcome"]) == (202, "pending")
        second = {**SITE, "name": "t"}
        await http.post("/v1/resources", json=second)
        shown = (await http.get("/v1/resources/t")).json()
        assert (shown["group"], shown["state"]) == ("web", "offline"), "until its owner has brought it online"


async def test_loss_of_changes_is_allowed_by_a_setting_or_accepted_while_replicas_are_missing(rest: Rest) -> None:
    async with rest.local() as http:
        await http.post("/v1/groups", json={"name": "cache"})
        redis = {"name": "redis", "group": "cache", "type": "redis", "properties": {"password": "secret"}}
        assert (await http.post("/v1/resources", json=redis)).status_code == 202
        for common, is_unused in (({"acceptable_loss": "any"}, True), ({"disposable_data": True}, False)):
            changed = await http.patch("/v1/resources/redis", json={"common": common})
            assert (changed.is_success, "acceptable_loss_unused" in changed.text) == (True, is_unused)
        for query, code in (({}, "no_loss_to_accept"), ({"to": "node2"}, "loss_with_target")):
            answer = await http.post("/v1/groups/cache/start", params={"accept_loss": "true", **query})
            assert codes(answer) == {code}


async def test_group_comes_online_on_the_named_node_or_the_response_says_why_not(rest: Rest) -> None:
    world, at = rest.world, {"to": "node2", "wait_s": "30"}
    async with rest.local() as http:
        await http.post("/v1/groups", json={"name": "web"})
        await http.post("/v1/resources", json={**SITE, "possible_owners": ["node1", "node2"]})
        assert codes(await http.post("/v1/groups/web/start", params={"to": "node2"})) == {"group_without_owner"}
        await world.assign("web", 1)
        revision = world.engine.engine.revision
        assert codes(await http.post("/v1/groups/web/start", params={"to": "node3"})) == {"node_cannot_own"}
        assert codes(await http.post("/v1/groups/web/start", params={"to": "node9"})) == {"name_unknown"}
        assert world.engine.engine.revision == revision
        asking = asyncio.create_task(http.post("/v1/groups/web/start", params=at))
        while (move := world.view.intent(world.group_id("web")).move) is None:
            await world.events.wait_for_change()
        intent = world.view.intent(world.group_id("web"))
        assert (intent.persistent_state, move.to) == (True, 2), "in one record: nobody sees one without the other"
        await world.assign("web", 1, number=2, phase="stop", to=2)
        taken = Assignment(group=world.group_id("web"), owner=2, incarnation="2.a", number=3)
        answered = (keys.INTENT_GROUP + taken.group, replace(intent, move=None))
        await world.put(answered, (keys.ASSIGNMENT + taken.group, taken))
        await world.report_desired_states("web")
        assert (await asking).json()["outcome"] == "done"
        here = await http.post("/v1/groups/web/start", params=at)
        assert (here.status_code, here.json()["changed"], here.json()["outcome"]) == (200, False, "done")
        asking = asyncio.create_task(http.post("/v1/groups/web/start", params={"to": "node1", "wait_s": "30"}))
        while (intent := world.view.intent(world.group_id("web"))).move is None:
            await world.events.wait_for_change()
        failed = ResourceStatus(state="offline", last_failure="exit 1", failed_at_s=1.0)
        long_ago = GroupStatus(
            group=taken.group, incarnation="1.a", number=1, resources=dict.fromkeys(world.view.resources, failed)
        )
        await world.put((keys.group_status_key(1, taken.group), long_ago))
        await world.put((keys.INTENT_GROUP + world.group_id("web"), replace(intent, move=None)))
        await world.report_desired_states("web")
        answer = (await asking).json()
        assert answer["outcome"] == "failed", "it stays where it is: whoever leads has refused the move"
        assert answer["problems"][0]["what"] == "group web did not move; it runs on node2"
        asking = asyncio.create_task(http.post("/v1/groups/web/start", params={"to": "node1", "wait_s": "30"}))
        while (intent := world.view.intent(world.group_id("web"))).move is None:
            await world.events.wait_for_change()
        for node, after_s in ((1, 1.0), (3, 2.0)):
            failed = replace(failed, failed_at_s=world.wall_time_s() + after_s)
            lately = replace(long_ago, resources=dict.fromkeys(world.view.resources, failed))
            await world.put((keys.group_status_key(node, taken.group), lately))
        back = replace(taken, number=6, previous_owner=3, cause="returned")
        await world.put((keys.ASSIGNMENT + taken.group, back))
        await world.put((keys.INTENT_GROUP + world.group_id("web"), replace(intent, move=None)))
        await world.report_desired_states("web")
        told = (await asking).json()["problems"][0]
        assert told["what"] == (
            "group web could not start on node1 (s: exit 1) or on node3 (s: exit 1); it runs on node2"
        )
        assert told["remedy"].startswith("remove the cause of the failure on node1")


async def test_storage_without_locks_cannot_become_the_quorum_resource(rest: Rest, tmp_path: Path) -> None:
    storage = DirectoryStorage(tmp_path, timeout_s=20.0, find_mount=lambda path: Mount(path, "nfs", "server"))
    rest.world.storage_complaints[str(tmp_path)] = await storage.check()
    async with rest.local() as http:
        answer = await http.patch("/v1/quorum", json={"model": "node_and_disk_majority", "directory": str(tmp_path)})
    assert codes(answer) == {"quorum_storage_without_locks"}
    assert rest.world.view.quorum_spec.model == "node_majority"


async def test_preview_checks_the_path_of_a_share_witness_and_changes_nothing(tmp_path: Path, rest: Rest) -> None:
    there, missing = tmp_path / "share", tmp_path / "missing"
    there.mkdir()
    revision = rest.world.engine.engine.revision
    async with rest.local() as http:
        for path in (there, missing):
            rest.world.storage_complaints[str(path)] = await FileShareWitness(path, "c-1", timeout_s=20.0).check()
            answer = await http.patch("/v1/quorum?preview=true", json={"model": "light_witness", "share": str(path)})
            assert ("witness_share_missing" in answer.text) is (path == missing)
    assert rest.world.engine.engine.revision == revision


async def test_every_query_refuses_a_name_that_does_not_exist(rest: Rest) -> None:
    paths = [route.path for route in ROUTES if route.method == "GET" and "{name}" in route.path]
    assert {"/v1/groups/{name}", "/v1/resources/{name}", "/v1/nodes/{name}"} <= set(paths)
    async with rest.local() as http:
        for path in paths:
            answer = await http.get(path.replace("{name}", "4711"))
            assert answer.status_code == 404 or codes(answer) in ({"incident_unknown"}, {"change_unknown"}), path


async def test_request_that_waits_returns_when_the_group_is_online(rest: Rest) -> None:
    async with rest.local() as http:
        await http.post("/v1/groups", json={"name": "web"})
        await http.post("/v1/resources", json=SITE)
        await rest.world.assign("web", 1)
        waiting = asyncio.create_task(http.post("/v1/groups/web/start", params={"wait_s": "30"}))
        while not rest.world.view.intent(rest.world.group_id("web")).persistent_state:
            await rest.world.events.wait_for_change()
        await rest.world.report_desired_states("web")
        assert (await waiting).json()["outcome"] == "done"


@pytest.mark.parametrize(
    ("method", "path", "body", "expected"),
    [
        ("GET", "/v1/nothing", b"", {"route_unknown"}),
        ("GET", "/v1/groups/", b"", {"route_unknown"}),
        ("PUT", "/v1/groups", b"", {"route_unknown"}),
        ("POST", "/v1/groups", b"{", {"body_not_json"}),
        ("POST", "/v1/groups", b"[]", {"body_not_object"}),
        ("POST", "/v1/groups", b'{"na\xff": 1}', {"body_not_json"}),
        ("POST", "/v1/groups", b"[" * 100_000, {"body_not_json"}),
        ("POST", "/v1/groups", NAMELESS, {"input_unknown", "field_ill_typed", "field_missing"}),
        ("POST", "/v1/groups?waits=1", b'{"name": "a"}', {"input_unknown"}),
        ("POST", "/v1/groups?wait_s=soon", b'{"name": "a"}', {"parameter_not_seconds"}),
        ("POST", "/v1/groups?reason=" + "x" * 1001, b'{"name": "a"}', {"reason_too_long"}),
        ("POST", "/v1/groups", b" " * (1 << 20) + b"{}", {"body_too_large"}),
        ("POST", "/v1/groups?preview=true&change_id=17", b'{"name": "a"}', {"change_id_form"}),
        ("PATCH", "/v1/properties", b'{"objects": [{"kind": "cluster", "propertis": {}}]}', {"input_unknown"}),
        ("DELETE", "/v1/groups/web?with_resources=", b"", {"parameter_not_flag"}),
        ("POST", f"/v1/nodes/node1/drain?wait_s=1&follow=web&change_id={'0' * 26}", b"", {"name_unknown"}),
        ("GET", "/v1/properties?kind=grop", b"", {"input_unknown"}),
        ("GET", "/v1/history?limit=", b"", {"limit_invalid"}),
        ("GET", "/v1/groups?limit=0", b"", {"limit_invalid"}),
        ("GET", "/v1/events?kind=node_up", b"", {"input_unknown"}),
    ],
)
async def test_bad_request_gets_every_error_and_changes_nothing(
    rest: Rest, method: str, path: str, body: bytes, expected: set[str]
) -> None:
    before = rest.world.engine.engine.revision
    async with rest.local() as http:
        assert codes(await http.request(method, path, content=body)) == expected
    assert rest.world.engine.engine.revision == before


async def test_event_stream_continues_after_the_last_event_that_the_client_names(rest: Rest) -> None:
    async with rest.local() as http:
        ready = asyncio.Event()
        following = asyncio.create_task(read_events(http, 2, ready=ready))
        await ready.wait()
        await http.post("/v1/nodes/node2/pause", params={"reason": "test"})
        await http.post("/v1/groups", json={"name": "web"})
        seen = await following
        assert [event["kind"] for event in seen] == ["node_paused", "group_created"]
        await rest.world.assign("web", 1)
        resumed = await read_events(http, 2, after=seen[0]["id"])
        assert [event["kind"] for event in resumed] == ["group_created", "group_assigned"]
        assert resumed[0] == seen[1]
        gap = await read_events(http, 1, after="another-17")
        assert gap[0]["kind"] == "reconnected"


async def test_each_subscriber_receives_only_events_of_the_kinds_that_it_asked_for(rest: Rest) -> None:
    async with rest.local() as http:
        subscribers = []
        for kinds in ("node_paused,node_resumed", "group_created,group_deleted"):
            ready = asyncio.Event()
            subscribers.append(asyncio.create_task(read_events(http, 2, ready=ready, kinds=kinds)))
            await ready.wait()
        await http.post("/v1/groups", json={"name": "web"})
        await http.post("/v1/nodes/node2/pause")
        await http.delete("/v1/groups/web")
        await http.post("/v1/nodes/node2/resume")
        received = [[event["kind"] for event in events] for events in await asyncio.gather(*subscribers)]
    assert received == [["node_paused", "node_resumed"], ["group_created", "group_deleted"]]


async def second_node(rest: Rest) -> tuple[NodeInMemory, ApiServer]:
    """Start node 2: a second server on the same store."""
    other = NodeInMemory(rest.world.signer, node=2, engine=rest.world.engine, view=rest.world.view)
    other.events = rest.world.events
    second = ApiServer()
    await second.start(other, None, [("127.0.0.1", 0)], TlsPaths.in_directory(rest.pki))
    await rest.world.put(
        (
            f"{keys.SPEC_NODE}2",
            replace(rest.world.view.nodes[2].record, addresses={"a": "127.0.0.1"}, api_port=second.ports[0]),
        )
    )
    return other, second


async def test_request_to_restart_a_node_waits_until_the_node_is_up_again(rest: Rest) -> None:
    """A script that restarts one node after the other must not stop the next one too early."""
    other, second = await second_node(rest)
    spec = replace(rest.world.view.nodes[2].record, public_key=rest.world.view.nodes[1].record.public_key)
    await rest.world.put(
        (f"{keys.SPEC_NODE}2", spec), (keys.node_status_key(2, "software"), SoftwareInfo(can_restart=True))
    )
    async with rest.local() as http:
        asking = asyncio.create_task(http.post("/v1/nodes/node2/restart", params={"wait_s": "30"}))
        while not rest.world.view.node_intent(2).restarting:
            await rest.world.events.wait_for_change()
        await rest.world.put((keys.member_key(2), MemberRecord(node=2, state="down", incarnation="2.a")))
        await pass_time(1.0)
        assert not asking.done()
        await rest.world.put((keys.member_key(2), MemberRecord(node=2, state="up", incarnation="2.b")))
        await pass_time(1.0)
        assert not asking.done(), "it has returned, but not started again"
        await rest.world.put((f"{keys.INTENT_NODE}2", NodeIntent()))
        answer = await asking
    assert (answer.status_code, answer.json()["outcome"], other.stopped) == (200, "done", True)
    await second.stop()


async def test_stop_request_is_forwarded_to_the_node_that_it_names(rest: Rest) -> None:
    """The request arrives at node 2 with its author and reason."""
    other, second = await second_node(rest)
    async with rest.local() as http:
        answer = await http.post("/v1/nodes/node2/stop")
        assert codes(answer) == {"node_unreachable"}, "a machine with another key than node 2 is not asked"
        spec = replace(rest.world.view.nodes[2].record, public_key=rest.world.view.nodes[1].record.public_key)
        await rest.world.put((f"{keys.SPEC_NODE}2", spec))
        answer = await http.post("/v1/nodes/node2/stop", params={"reason": "disk & fan"})
        assert (answer.status_code, answer.json()["outcome"]) == (202, "accepted")
        assert other.stopped
        assert not rest.world.stopped
        audit = (await rest.world.store.read(prefixes=[keys.AUDIT])).items[-1].value.decode()
        assert f'"author":"{ME}"' in audit
        assert '"reason":"disk & fan"' in audit
        await second.stop()
        answer = await http.post("/v1/nodes/node2/stop")
    assert (answer.status_code, codes(answer)) == (503, {"node_unreachable"})


@pytest.mark.slow
@pytest.mark.parametrize("fault", [Fault.UNAVAILABLE, None])
async def test_node_stops_on_request_although_the_store_does_not_record_it(rest: Rest, fault: Fault | None) -> None:
    """On the last nodes of a cluster, `node stop` was refused, and they did not stop."""
    if fault is None:
        await rest.world.put((keys.member_key(1), MemberRecord(node=1, state="down", incarnation="1.a")))
    else:
        rest.world.store.inject(*[fault] * 200)
    async with rest.local() as http:
        answer = await http.post("/v1/nodes/node1/stop")
    told = answer.json()
    assert (answer.status_code, told["outcome"]) == (202, "accepted")
    assert [problem["code"] for problem in told["warnings"]] == ["stop_not_recorded"]
    assert rest.world.stopped


@pytest.mark.parametrize("code", ["store_full", "store_with_damaged_member"])
def test_alarm_of_the_store_does_not_prevent_the_stop_of_a_node(rest: Rest, code: str) -> None:
    answer = unrecorded_stop_response(rest.world.view, 1, (error(code),))
    assert (answer.outcome, [problem.code for problem in answer.warnings]) == ("accepted", ["stop_not_recorded"])


async def test_request_about_an_unknown_node_is_refused(rest: Rest) -> None:
    async with rest.local() as http:
        assert codes(await http.get("/v1/nodes/node9/paths")) == {"name_unknown"}


async def test_stop_request_for_an_unknown_node_stops_no_node(rest: Rest) -> None:
    async with rest.local() as http:
        answer = await http.post("/v1/nodes/nobody/stop")
    assert (answer.status_code, codes(answer)) == (404, {"name_unknown"})
    assert not rest.world.stopped


async def test_view_is_sent_as_text_to_callers_who_accept_only_text(rest: Rest) -> None:
    async with rest.remote("viewer") as client:
        plain = await client.get("/v1/nodes", headers={"accept": "text/plain"})
        assert (plain.status_code, plain.headers["content-type"]) == (200, "text/plain; charset=utf-8")
        assert plain.text.startswith("NUMBER  NODE   STATE")
        coloured = await client.get("/v1/nodes", headers={"accept": "text/plain; width=120"})
        assert "\x1b[32mup" in coloured.text
        for accepted in ("*/*", "application/json, text/plain, */*", "text/html"):
            answer = await client.get("/v1/nodes", headers={"accept": accepted})
            assert answer.headers["content-type"] == "application/json"


async def test_text_that_does_not_exist_or_is_too_long_is_refused(rest: Rest, monkeypatch: pytest.MonkeyPatch) -> None:
    async with rest.local() as client:
        for path, accepted, code in (
            ("/v1/me", "text/plain", "view_without_text"),
            ("/v1/nodes", "text/plain; width=0", "text_width"),
            ("/v1/nodes", "text/plain; width=99999", "text_width"),
        ):
            answer = await client.get(path, headers={"accept": accepted})
            assert (answer.status_code, codes(answer)) == (406, {code})
        monkeypatch.setattr(text_views, "MAX_TEXT_RESPONSE_CHARS", 10)
        answer = await client.get("/v1/nodes", headers={"accept": "text/plain"})
        assert (answer.status_code, codes(answer)) == (406, {"text_too_long"})


@pytest.mark.root
async def test_agent_refuses_wrong_properties_of_a_new_and_of_a_changed_resource(rest: Rest, tmp_path: Path) -> None:
    """The list of problems is complete: it also has those that the cluster itself finds."""
    good, missing = tmp_path / "nginx.conf", f"{tmp_path}/missing.conf"
    good.write_text("events {}\nhttp {}\n")
    new = {"name": "w", "group": "web", "type": "ocf:heartbeat:nginx", "properties": {"configfile": missing}}
    async with rest.local() as http:
        await http.post("/v1/groups", json={"name": "web"})
        refused = await http.post("/v1/resources", json={**new, "possible_owners": ["nobody"]})
        assert codes(refused) == {"type_refuses_values", "name_unknown"}
        (problem,) = [one for one in refused.json()["problems"] if one["code"] == "type_refuses_values"]
        assert missing in problem["what"]
        made = await http.post("/v1/resources", json={**new, "properties": {"configfile": str(good)}})
        assert made.is_success, made.text
        change = {"properties": {"configfile": missing}}
        assert codes(await http.patch("/v1/resources/w", json=change)) == {"type_refuses_values"}
        changed = await http.patch("/v1/resources/w", json=change, params={"ignore_agent": "true"})
        assert changed.is_success, changed.text
        kept = await http.patch("/v1/resources/w", json={"common": {"description": "the shop"}})
        assert kept.is_success, kept.text
        several = {
            "objects": [{"kind": "resource", "name": "W", "properties": {"configfile": missing, "critical": False}}]
        }
        assert codes(await http.patch("/v1/properties", json=several)) == {"type_refuses_values"}
        changed = await http.patch("/v1/properties", json=several, params={"ignore_agent": "true"})
        assert changed.is_success, changed.text


@pytest.mark.root
async def test_warning_of_an_agent_is_shown_if_something_is_missing_only_on_this_node(rest: Rest) -> None:
    """Another node may have it, so the resource is created. In silence, a misspelled path was noticed too late."""
    new = {"name": "c", "group": "web", "type": "ocf:heartbeat:redis", "properties": {"bin": "/usr/bin/redis-sever"}}
    async with rest.local() as http:
        await http.post("/v1/groups", json={"name": "web"})
        made = await http.post("/v1/resources", json=new)
        assert made.is_success, made.text
        (warning,) = made.json()["warnings"]
        assert warning["code"] == "type_misses_something"
        assert warning["what"].endswith(
            "with validate-all: validate: /usr/bin/redis-sever does not exist or is not executable"
        )
        change = {"properties": {"user": "rediss"}}
        changed = await http.patch("/v1/resources/c", json=change)
        assert "type_misses_something" in {one["code"] for one in changed.json()["warnings"]}
