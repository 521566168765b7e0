"""Who may use which route of the REST API, and what callers without a certificate can do."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from fakes.store_memory import Call, Fault
from servers.rest_server import ME, Rest, codes, rest_server
from starlette.routing import Route

from quorate.api.app import MAX_REJECTION_LOG_CHARS, MAX_SIMULTANEOUS_JOINS, build_app
from quorate.api.forwarding import Forwarder
from quorate.api.routes import MAX_UNPRIVILEGED_BODY_BYTES, METRICS_PATH, OPENAPI_PATH, ROUTES
from quorate.client import open_cluster
from quorate.control.execution import executor
from quorate.control.execution.access import local_caller
from quorate.model import keys
from quorate.model.security.shared_keys import KeyRotation
from quorate.model.security.users import Role
from quorate.schema import api, internal_api
from quorate.schema.api_operation import SUDO_USER_HEADER


@pytest.fixture
async def rest(tmp_path: Path) -> AsyncIterator[Rest]:
    async with rest_server(tmp_path) as made:
        yield made


async def test_local_root_is_administrator(rest: Rest) -> None:
    async with rest.local() as http:
        answer = (await http.get("/v1/me")).json()
    assert {"name": ME, "role": "administrator", "node": "node1", "certificate_expires_s": 0}.items() <= answer.items()


def test_other_local_users_have_no_role_unless_the_node_runs_as_them() -> None:
    assert local_caller(0, "root", 1000).role is Role.ADMINISTRATOR
    assert local_caller(1000, "ann", 1000).role is Role.ADMINISTRATOR, "it is her node"
    assert local_caller(1001, "eve", 1000).role is Role.NOBODY
    assert local_caller(1001, "eve", 0).role is Role.NOBODY


@pytest.mark.parametrize("role", ["viewer", pytest.param("operator", marks=pytest.mark.soak), "administrator"])
async def test_every_route_refuses_callers_below_its_role(rest: Rest, role: str) -> None:
    granted, needed = Role[role.upper()], {(route.method, route.path): route.role for route in ROUTES}
    needed |= {("GET", path): Role.VIEWER for path in (api.WATCH_EVENTS.path, OPENAPI_PATH, METRICS_PATH)}
    async with rest.remote(role) as http:
        assert (await http.get("/v1/me")).json()["role"] == role
        for route in build_app(rest.world, Forwarder(None, rest.world.paths)).routes:
            assert isinstance(route, Route)
            if route.path == internal_api.SIGN_IN.path:
                continue  # only the console can use it
            path = route.path.replace("{name}", "nothing")
            if path.endswith("replace-keys") and granted is Role.ADMINISTRATOR:
                path += "?preview=true"  # while keys are replaced no token is made
            for method in (route.methods or set()) - {"HEAD"}:
                async with http.stream(method, path, content=b"{}") as answer:
                    if (
                        route.path != api.WATCH_EVENTS.path or answer.status_code == 403
                    ):  # the stream of events has no end
                        await answer.aread()  # otherwise the next request needs a new connection
                    if route.path == "/v1/keys":
                        assert answer.status_code == 403, "only nodes get them"
                    elif needed[method, route.path] <= granted:
                        assert answer.status_code != 403, route
                    else:
                        assert (answer.status_code, codes(answer)) == (403, {"not_allowed"}), route


def test_viewer_can_change_only_the_own_access() -> None:
    changing = {route.path for route in ROUTES if route.changes and route.role is Role.VIEWER}
    question = "/v1/configuration/compare"  # changes nothing
    assert changing == {"/v1/me/certificate", "/v1/sign-in-link", question}


def test_only_operators_and_administrators_can_move_a_group_or_take_it_offline() -> None:
    roles = {route.path: route.role for route in ROUTES if route.method == "POST"}
    assert roles["/v1/groups/{name}/move"] == roles["/v1/groups/{name}/stop"] == Role.OPERATOR


async def test_join_needs_no_certificate_but_a_long_request_without_one_is_refused(rest: Rest) -> None:
    async with rest.remote(None) as http:
        answer = await http.post("/v1/join", content=b'{"name": 7}')
        assert codes(answer) == {"field_ill_typed", "field_missing"}
        for route in ROUTES:
            if not route.role and route.changes:
                answer = await http.post(route.path, content=b" " * (MAX_UNPRIVILEGED_BODY_BYTES + 1))
                assert (answer.status_code, codes(answer)) == (413, {"body_too_large"}), route.path


@pytest.mark.slow
async def test_only_a_few_join_requests_read_the_store_at_a_time(rest: Rest, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(executor, "STORE_RETRY_PERIOD_S", 0)  # each request then reads only once
    reads = []

    def late(call: Call) -> Fault | None:
        if call.client != "faces" or call.is_commit:
            return None
        reads.append(call)
        return Fault.LATE_ANSWER

    rest.world.engine.script = late
    join = {"secret": "00", "name": "n", "networks": {}, "certificate_request": "", "version": "1"}
    async with rest.local() as http:
        joins = [asyncio.create_task(http.post("/v1/join", json=join)) for _ in range(4 * MAX_SIMULTANEOUS_JOINS)]
        await asyncio.wait(joins, return_when=asyncio.FIRST_COMPLETED)
        assert MAX_SIMULTANEOUS_JOINS <= len(reads) <= 2 * MAX_SIMULTANEOUS_JOINS
        for task in joins:
            task.cancel()
        await asyncio.gather(*joins, return_exceptions=True)


async def test_request_with_very_many_or_long_names_gets_a_short_response_and_log_line(
    rest: Rest, caplog: pytest.LogCaptureFixture
) -> None:
    many = ",".join(f'"name{number}": 0' for number in range(4000))
    long = "x" * 60_000
    async with rest.remote(None) as http:
        answers = [
            await http.post("/v1/join", content="{" + many + "}"),
            await http.post("/v1/join", content=f'{{"{long}": 0}}'),
            await http.post("/v1/join?" + "&".join(f"a{number}" for number in range(8000))),
            await http.post("/v1/join?" + long),
            await http.get("/v1/" + long),
            await http.get("/v1/me", headers={"origin": long}),
        ]
    for answer in answers[:-1]:
        assert len(answer.content) < 8000
        assert len(answer.json()["problems"]) < 20
    assert "3990 more" in answers[0].text
    lines = [record.getMessage() for record in caplog.records if record.name == "quorate.api"]
    assert len(lines) == 5
    assert max(map(len, lines)) <= MAX_REJECTION_LOG_CHARS


@pytest.mark.parametrize(
    ("header", "foreign", "own"),
    [("origin", "https://evil.example", "http://local"), ("sec-fetch-site", "same-site", "same-origin")],
)
async def test_every_route_refuses_a_browser_that_shows_a_page_of_another_site(
    rest: Rest, header: str, foreign: str, own: str
) -> None:
    async with rest.local() as http:
        for route in build_app(rest.world, Forwarder(None, rest.world.paths)).routes:
            assert isinstance(route, Route)
            for method in route.methods or ():
                answer = await http.request(method, route.path.replace("{name}", "1"), headers={header: foreign})
                assert answer.status_code == 403, route.path
                assert method == "HEAD" or codes(answer) == {"foreign_page"}, route.path
        assert (await http.get("/v1/me", headers={header: own})).status_code == 200


async def test_token_is_refused_while_keys_are_replaced_and_issued_afterwards(
    rest: Rest, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("quorate.api.handlers.joining_handlers.KEY_ROTATION_TIMEOUT_S", 0.01)
    await rest.world.put((keys.KEY_ROTATION, KeyRotation(number=2, step="send", node_in_turn=1)))
    async with rest.local() as http:
        refused = await http.post("/v1/tokens", json={})
        assert (refused.status_code, codes(refused)) == (503, {"token_must_wait"})
        assert refused.json()["problems"][0]["remedy"] == "try again in a few seconds"
        await rest.world.put((keys.KEY_ROTATION, KeyRotation(number=2, step="done")))
        assert (await http.post("/v1/tokens", json={})).status_code == 200


async def test_history_names_the_person_behind_sudo_but_only_for_local_root(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with rest_server(tmp_path / "sudo") as rest:
        for node, name in (("node1", "bob"), ("node2", "b\x1b[2Job")):
            monkeypatch.setenv("SUDO_USER", name)
            async with open_cluster(f"unix:{rest.root}/service.sock") as cluster:
                await cluster.nodes.pause(node)
        async with rest.remote("administrator") as http:
            await http.post("/v1/nodes/node3/pause", headers={SUDO_USER_HEADER: "bob"})
            changes = (await http.get("/v1/history")).json()["changes"]
    assert [one["record"]["author"] for one in changes] == ["ann", ME, "bob (sudo)"]
