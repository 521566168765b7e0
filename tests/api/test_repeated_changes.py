"""A request with the id of a change makes the change once, no matter how often it is sent."""

from __future__ import annotations

import typing
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import msgspec
import pytest
from servers.rest_server import ME, SITE, Rest, codes, rest_server

from quorate.api.routes import ROUTES, Route
from quorate.model import keys
from quorate.model.base import Value
from quorate.model.cluster.enrolment import AuditRecord
from quorate.model.history.change_id import create_change_id
from quorate.schema.changes import BatchRequest

CHECKED_FIRST = {"/v1/cluster/certificate"}
"""The body of this route must have a real certificate, also if the change was made already."""
REPEATABLE = [route for route in ROUTES if "change_id" in route.query and route.path not in CHECKED_FIRST]
NAMED = {"groups": "web", "resources": "s", "nodes": "node1", "networks": "a", "interfaces": "a"}


@pytest.fixture
async def rest(tmp_path: Path) -> AsyncIterator[Rest]:
    async with rest_server(tmp_path) as made:
        yield made


def change_id(rest: Rest, age_s: float = 0.0) -> str:
    return create_change_id(rest.world.wall_time_s() - age_s, b"0123456789")


SEVERAL = {"changes": [{"path": "/v1/groups", "body": {"name": "second"}}]}


async def test_repeated_request_makes_no_second_change_and_gets_the_same_response(rest: Rest) -> None:
    async with rest.local() as http:
        given = {"change_id": change_id(rest)}
        first = await http.post("/v1/groups", json={"name": "web"}, params=given)
        revision = rest.world.engine.engine.revision
        second = await http.post("/v1/groups", json={"name": "web"}, params=given)
        assert (first.status_code, second.status_code) == (202, 202)
        assert first.json() == second.json()
        assert rest.world.engine.engine.revision == revision
        assert codes(await http.post("/v1/groups", json={"name": "web"})) == {"name_in_use"}


def example(kind: Any) -> Any:
    """Return the shortest JSON value of a type that the API accepts."""
    if kind is BatchRequest:
        return {"changes": [{"path": "/v1/groups/web/start"}]}
    if isinstance(kind, type) and issubclass(kind, Value):
        return {field.name: example(field.type) for field in msgspec.structs.fields(kind) if field.required}
    if typing.get_origin(kind) is typing.Literal:
        return typing.get_args(kind)[0]
    return {dict: {}, tuple: [], bytes: "", int: 0}.get(typing.get_origin(kind) or kind, "twelve letters")


@pytest.mark.slow
@pytest.mark.parametrize("route", REPEATABLE, ids=lambda route: f"{route.method} {route.path}")
async def test_route_changes_nothing_if_the_cluster_has_made_the_change_already(rest: Rest, route: Route) -> None:
    async with rest.local() as http:
        await http.post("/v1/groups", json={"name": "web"})
        await http.post("/v1/resources", json=SITE)
        made = AuditRecord(at="", author=ME, verb="test", kind="group", object_id="17", object_name="made")
        await rest.world.put((keys.AUDIT + change_id(rest), made))
        revision = rest.world.engine.engine.revision
        path = route.path.replace("{name}", NAMED.get(route.path.split("/")[2], "x"))
        given = {"change_id": change_id(rest)}
        body = SEVERAL if route.path == "/v1/changes" else example(route.input_type)
        answer = await http.request(route.method, path, json=body, params=given)
    assert (answer.status_code, answer.json().get("name"), answer.json().get("changed")) in {
        (200, "made", True),
        (202, "made", True),
    }, answer.text
    assert rest.world.engine.engine.revision == revision
    assert not rest.world.stopped


async def test_request_that_follows_a_change_never_changes_anything(rest: Rest) -> None:
    """The change was not necessary, because the group was offline. Meanwhile, somebody has brought it online."""
    async with rest.local() as http:
        group = (await http.post("/v1/groups", json={"name": "web"})).json()["id"]
        await http.post("/v1/resources", json=SITE)
        await rest.world.assign("web", 1)
        given = {"change_id": change_id(rest)}
        assert not (await http.post("/v1/groups/web/stop", params=given)).json()["changed"]
        await http.post("/v1/groups/web/start")
        await rest.world.report_desired_states("web")
        revision = rest.world.engine.engine.revision
        followed = await http.post("/v1/groups/web/stop", params={**given, "follow": group, "wait_s": "0.05"})
        assert (followed.status_code, followed.json()["outcome"]) == (200, "pending")
    assert rest.world.engine.engine.revision == revision


async def test_request_that_follows_several_changes_learns_that_their_group_has_started(rest: Rest) -> None:
    created = [{"path": "/v1/groups", "body": {"name": "web"}}, {"path": "/v1/resources", "body": SITE}]
    body, given = {"changes": [*created, {"path": "/v1/groups/web/start"}]}, {"change_id": change_id(rest)}
    async with rest.local() as http:
        given |= {"follow": (await http.post("/v1/changes", json=body, params=given)).json()["id"], "wait_s": "0.05"}
        assert (await http.post("/v1/changes", json=body, params=given)).json()["outcome"] == "pending"
        await rest.world.assign("web", 1)
        await rest.world.report_desired_states("web")
        assert (await http.post("/v1/changes", json=body, params=given)).json()["outcome"] == "done"


async def test_wrong_id_of_a_change_is_refused(rest: Rest) -> None:
    async with rest.local() as http:

        async def refused(**given: str) -> set[str]:
            return codes(await http.post("/v1/groups", json={"name": "web"}, params=given))

        assert await refused(change_id="17") == {"change_id_form"}
        assert await refused(follow="17") == {"change_id_form"}
        assert await refused(change_id=change_id(rest, age_s=400.0)) == {"change_id_time"}
        assert await refused(change_id=change_id(rest, age_s=-400.0)) == {"change_id_time"}
        other = AuditRecord(at="", author="eve", verb="create", kind="group", object_id="17")
        await rest.world.put((keys.AUDIT + change_id(rest), other))
        assert await refused(change_id=change_id(rest)) == {"change_id_in_use"}
