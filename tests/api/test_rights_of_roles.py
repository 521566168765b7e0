"""What previews, names of types and forwarded requests give to a caller: never more than the role allows."""

from __future__ import annotations

import json
import ssl
from collections.abc import AsyncIterator, Mapping
from pathlib import Path
from typing import Any

import httpx2
import msgspec.inspect
import pytest
from in_memory.commands_run import make_group, make_resource
from servers.rest_server import Rest, codes, rest_server

from quorate.api.forwarding import ON_BEHALF_OF_HEADER, ROLE_HEADER
from quorate.api.routes import METRICS_PATH, ROUTES, Route
from quorate.control.execution.access import Caller
from quorate.control.execution.caller_context import restrict_context
from quorate.files import key_names
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.resources.properties import PropertyValue
from quorate.model.resources.resource_type import Manifest
from quorate.model.security.users import Role
from quorate.resources import BUILT_IN_TYPES, find_manifest
from quorate.schema import api

MODULE = "bait.module:Type"
FILE = json.dumps({"groups": {"web": {"resources": {name: {"type": MODULE} for name in ("site", "new")}}}})
RIGHT, WRONG = "the stored secret", "another secret"


@pytest.fixture
async def rest(tmp_path: Path) -> AsyncIterator[Rest]:
    async with rest_server(tmp_path) as made:
        await make_group(made.world)
        await make_resource(made.world, "site")
        yield made


class TypesInMemory:
    """A catalogue of the built-in types, which notes every other type that it should have loaded."""

    def __init__(self) -> None:
        self.loaded = set[str]()

    def find(self, type_name: str) -> Manifest | None:
        return None if self.why_unusable(type_name) else find_manifest(type_name)

    def why_unusable(self, type_name: str) -> str:
        if type_name in BUILT_IN_TYPES:
            return ""
        self.loaded.add(type_name)
        return "it has no manifest"

    def read_code(self, type_name: str, code: str) -> str:
        return self.why_unusable(type_name)

    def violation(self, type_name: str, name: str, values: Mapping[str, PropertyValue]) -> None:
        self.why_unusable(type_name)

    def names(self) -> tuple[str, ...]:
        return tuple(BUILT_IN_TYPES)

    def search(self, text: str) -> tuple[str, ...]:
        return tuple(name for name in BUILT_IN_TYPES if text in name)


def _with_module(kind: msgspec.inspect.Type, field: str = "") -> object:
    """Return a value of this type, with the name of the module wherever a text can stand."""
    match kind:
        case msgspec.inspect.StructType():
            return {one.encode_name: _with_module(one.type, one.name) for one in kind.fields}
        case msgspec.inspect.StrType() | msgspec.inspect.AnyType():
            return {"text": FILE, "name": "new", "group": "web"}.get(field, MODULE)
        case msgspec.inspect.UnionType():
            return _with_module(kind.types[0], field)
        case msgspec.inspect.LiteralType():
            return kind.values[0]
        case msgspec.inspect.CollectionType():
            return [_with_module(kind.item_type)]
        case msgspec.inspect.DictType():
            return {"type": _with_module(kind.value_type)}
        case msgspec.inspect.BoolType():
            return False
        case _:
            return 1


async def _name_the_module(http: httpx2.AsyncClient, route: Route) -> None:
    """Send the name of the module to a route: in the body, in the path, in the query, and as one of several changes."""
    body = _with_module(msgspec.inspect.type_info(route.input_type)) if route.changes else None
    preview = {"preview": "true"} if "preview" in route.query else {}
    texts = dict.fromkeys({"text", "kind", "object", "on", "to", "managed_by"}.intersection(route.query), MODULE)
    name = "site" if route.path.startswith("/v1/resources") else "web"
    for path, query in dict.fromkeys((route.path.format(name=name), route.path.format(name=MODULE)), texts).items():
        await http.request(route.method, path, params=preview | query, json=body)
        if preview:
            several = {"changes": [{"method": route.method, "path": path, "body": body}]}
            await http.post("/v1/changes", params=preview, json=several)


@pytest.mark.slow
async def test_no_route_loads_a_module_that_a_viewer_or_an_operator_names(rest: Rest) -> None:
    types = rest.world.types = TypesInMemory()
    for role in ("viewer", "operator"):
        async with rest.remote(role) as http:
            for route in ROUTES:
                if route.preview_role <= Role[role.upper()] and route.role:
                    await _name_the_module(http, route)
                assert not types.loaded, (role, route.method, route.path)
    async with rest.remote("administrator") as http:
        await _name_the_module(http, next(route for route in ROUTES if route.path.endswith("/compare")))
    assert types.loaded == {MODULE}, "these requests do reach the catalogue"


async def test_viewer_compares_a_file_with_installed_and_used_types(rest: Rest) -> None:
    types = rest.world.types = TypesInMemory()
    (known,) = rest.world.view.resources.values()
    await rest.world.put((keys.SPEC_RESOURCE + known.record.id, replace(known.record, type="used.module:Type")))
    wanted = {"site": "used.module:Type", "job": "Scheduled Job", "new": MODULE}
    text = json.dumps({"groups": {"web": {"resources": {name: {"type": kind} for name, kind in wanted.items()}}}})
    async with rest.remote("viewer") as http:
        problems = (await http.post("/v1/configuration/compare", json={"text": text})).json()["problems"]
    assert types.loaded == {"used.module:Type"}
    (refusal,) = (one["what"] for one in problems if "only an administrator" in one["what"])
    assert MODULE in refusal
    assert any("schedule" in one["where"] for one in problems), "the type was found by its name in WSFC"


@pytest.mark.slow
@pytest.mark.parametrize("role", ["viewer", "operator"])
async def test_preview_needs_the_role_of_its_change_unless_it_only_shows_where_groups_go(rest: Rest, role: str) -> None:
    for_everybody = {f"/v1/groups/{{name}}/{verb}" for verb in ("start", "stop", "move")}
    for_everybody |= {f"/v1/nodes/{{name}}/{verb}" for verb in ("drain", "resume", "stop", "restart")}
    before, preview = rest.world.engine.engine.revision, {"preview": "true"}
    async with rest.remote(role) as http:
        for route in ROUTES:
            if "preview" in route.query and route.path != "/v1/changes":
                path, may = (
                    route.path.format(name="web"),
                    route.role <= Role[role.upper()] or route.path in for_everybody,
                )
                alone = await http.request(route.method, path, params=preview, json={})
                assert (alone.status_code != 403) == may, (route.path, alone.text)
                several = {"changes": [{"method": route.method, "path": path}]}
                together = await http.post("/v1/changes", params=preview, json=several)
                assert may or codes(together) <= {"not_allowed", "change_not_combinable"}, (route.path, together.text)
    assert rest.world.engine.engine.revision == before


def _requests_with(secret: str) -> list[tuple[str, str, dict[str, Any]]]:
    """Return a request for every way in which a secret can be given for an object that exists."""
    device = {"agent": "fence_ipdu", "plugs": {"node1": "1"}}
    inline = json.dumps({"fence_devices": {"pdu": {**device, "parameters": {"password": secret}}}})
    named = json.dumps({"fence_devices": {"pdu": {**device, "secrets": ["password"]}}})
    environment = {"secret_environment": [f"TOKEN={secret}"]}
    single: list[tuple[str, str, dict[str, Any]]] = [
        ("PATCH", "/v1/fence/pdu", {"secrets": {"password": secret}}),
        ("PATCH", "/v1/alert-receivers/chat", {"secrets": {"token": secret}}),
        ("PATCH", "/v1/resources/site", {"properties": environment}),
    ]
    return [
        *single,
        *(("POST", "/v1/changes", {"changes": [{"method": m, "path": p, "body": b}]}) for m, p, b in single),
        ("POST", "/v1/configuration/apply", {"text": named, "secrets": {"pdu": {"password": [secret]}}}),
        ("POST", "/v1/configuration/apply", {"text": inline}),
        ("POST", "/v1/configuration/compare", {"text": inline}),
    ]


async def test_preview_responds_the_same_to_a_right_and_a_wrong_secret(rest: Rest) -> None:
    async def previews(secret: str) -> list[tuple[str, object]]:
        found = list[tuple[str, object]]()
        for method, path, body in _requests_with(secret):
            answer = await http.request(
                method, path, json=body, params={} if "compare" in path else {"preview": "true"}
            )
            assert answer.is_success, (path, answer.text)
            found.append((path, answer.json()))
        return found

    async with rest.local() as http:
        for path, new in (
            ("/v1/fence", {"name": "pdu", "properties": {"agent": "fence_ipdu"}, "plugs": {"node1": "1"}}),
            (
                "/v1/alert-receivers",
                {"name": "chat", "properties": {"mode": "webhook", "target": "https://chat.example.org"}},
            ),
        ):
            assert (answer := await http.post(path, json=new)).is_success, answer.text
        for method, path, body in _requests_with(RIGHT)[:3]:
            assert (await http.request(method, path, json=body)).json()["changed"]
            assert not (await http.request(method, path, json=body)).json()["changed"], (
                "only a preview does not compare"
            )
        assert await previews(RIGHT) == await previews(WRONG)


def _as_node(rest: Rest, headers: Mapping[str, str]) -> httpx2.AsyncClient:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.load_verify_locations(rest.pki / key_names.NODE_CA_CERT_FILE)
    context.load_cert_chain(rest.pki / key_names.NODE_CERT_FILE, rest.pki / key_names.NODE_KEY_FILE)
    return httpx2.AsyncClient(
        verify=context, base_url=f"https://127.0.0.1:{rest.port}", headers=headers, trust_env=False
    )


@pytest.mark.slow
async def test_forwarded_request_has_only_the_role_of_its_caller_and_never_gets_the_keys(rest: Rest) -> None:
    for role in (Role.VIEWER, Role.OPERATOR, Role.ADMINISTRATOR):
        async with _as_node(rest, {ON_BEHALF_OF_HEADER: "ann", ROLE_HEADER: role.name.lower()}) as http:
            for route in ROUTES:
                answer = await http.request(route.method, route.path.format(name=1), content=b"{}")
                may = route.operation.runs_on_named_node and route.role <= role
                assert (answer.status_code != 403) == may, (role, route.path, answer.text)
            for path in (api.WATCH_EVENTS.path, METRICS_PATH):
                assert codes(await http.get(path)) == {"not_forwardable"}
    async with _as_node(rest, {ON_BEHALF_OF_HEADER: "ann"}) as without_role:
        for path in ("/v1/nodes/1/facts", "/v1/keys"):
            assert (await without_role.get(path)).status_code == 403
    async with rest.remote("viewer") as http:
        claimed = {ON_BEHALF_OF_HEADER: "root", ROLE_HEADER: "administrator"}
        assert codes(await http.get("/v1/nodes/1/machine", headers=claimed)) == {"not_allowed"}, "only nodes forward"


@pytest.mark.parametrize("role", [Role.OPERATOR, Role.ADMINISTRATOR])
async def test_only_an_administrator_gives_code_or_values_to_a_type(rest: Rest, role: Role) -> None:
    types = rest.world.types = TypesInMemory()
    limited = restrict_context(Caller(name="ben", role=role), rest.world).types
    answer = limited.read_code("with_code", "print()")
    assert limited.violation("with_values", "site", {}) is None
    assert types.loaded == ({"with_code", "with_values"} if role is Role.ADMINISTRATOR else set())
    assert ("only an administrator" in str(answer)) == (role is Role.OPERATOR)
