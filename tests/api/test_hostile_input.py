"""No input makes the daemon compute for long: every route gets huge and adversarial values in each of its fields.

The tests count the CPU time of the daemon, in the event loop and in threads. A worker may take as long as it needs.
"""

from __future__ import annotations

import contextlib
import gc
import itertools
import json
import time
from collections.abc import AsyncIterator, Iterator
from pathlib import Path
from typing import Any
from urllib.parse import quote

import httpx2
import msgspec.inspect
import pytest
from fakes.worker_memory import MemoryWorker
from hostile_texts import hostile_texts
from in_every_process.loop_watch import slowdown
from in_memory.console_browser import Browser, browser
from in_soak import SEED, first
from servers.rest_server import SITE, Rest, codes, rest_server
from starlette.routing import Route as ServedRoute

from quorate.api import caller_limits, forwarding, routes
from quorate.api.app import build_app
from quorate.api.call import SINGLE_CHANGE_HANDLERS
from quorate.api.inputs import MAX_JSON_VALUES_PER_BODY
from quorate.api.routes import MAX_BODY_BYTES, ROUTES, Route
from quorate.control.events.event import ClusterEvent
from quorate.control.queries.properties import precompute_properties
from quorate.model.security.users import Role
from quorate.runtime.threads import in_thread
from quorate.schema import api, internal_api
from quorate.schema.api_operation import WRITE_QUERY_PARAMETERS
from quorate.schema.users import SignInRequest

pytestmark = [pytest.mark.no_cover, pytest.mark.timeout(900)]  # an administrator sends hundreds of large bodies

__all__ = ["browser"]
LONGEST_STEP_S = 0.4
"""The sentinel kills a daemon that makes no progress for about a second."""
MAX_VALUES = MAX_JSON_VALUES_PER_BODY - 20
NAMES = [f"{'ab' * 29}{number:03}" for number in range(100)]
MISSPELT = ["ba" + name[2:] for name in NAMES]


@pytest.fixture
async def rest(tmp_path: Path) -> AsyncIterator[Rest]:
    """A cluster whose names are slow to compare."""
    async with rest_server(tmp_path) as made, made.local() as root:
        for path, bodies in (
            ("/v1/groups", [{"name": name} for name in NAMES]),
            ("/v1/resources", [{**SITE, "name": name, "group": name} for name in NAMES]),
        ):
            changes = [{"path": path, "body": body} for body in bodies]
            (await root.post("/v1/changes?ignore_agent=true", json={"changes": changes})).raise_for_status()
        yield made


@pytest.fixture
def steps_s(monkeypatch: pytest.MonkeyPatch) -> Iterator[list[float]]:
    """The CPU time of each step of the event loop, and of each thread, that requests have caused."""
    found = list[float]()
    monkeypatch.setattr(caller_limits._CallerUsage, "charge", lambda _, used_s: found.append(used_s))
    gc.freeze()  # a collection must not look at the objects of other tests
    yield found
    gc.unfreeze()


def usual(kind: msgspec.inspect.Type, field: str = "") -> Any:
    """Return a harmless value, with which a request gets as far as possible."""
    match kind:
        case msgspec.inspect.StructType():
            return {one.name: usual(one.type, one.name) for one in kind.fields if one.required}
        case msgspec.inspect.UnionType():
            return usual(kind.types[0], field)
        case msgspec.inspect.LiteralType():
            return kind.values[0]
        case msgspec.inspect.CollectionType():
            return []
        case msgspec.inspect.DictType():
            return {}
        case msgspec.inspect.BoolType():
            return True
        case msgspec.inspect.IntType() | msgspec.inspect.FloatType():
            return 1
        case _:
            return {"group": NAMES[0], "type": SITE["type"], "node": "node1", "kind": "group"}.get(field, "new")


def hostile(kind: msgspec.inspect.Type, texts: Iterator[str], size: int) -> Iterator[Any]:
    """Yield values of this type. In each, one place is as large as `size` allows."""
    names = (f"{MISSPELT[0][:50]}{number}" for number in range(min(size // 64, MAX_VALUES)))
    match kind:
        case msgspec.inspect.StructType():
            for field in kind.fields:
                yield from (usual(kind) | {field.name: one} for one in hostile(field.type, texts, size))
        case msgspec.inspect.UnionType():
            for one in kind.types:
                yield from hostile(one, texts, size)
        case msgspec.inspect.CollectionType():
            yield from ([one] for one in hostile(kind.item_type, texts, size))
            item = usual(kind.item_type)
            text = json.dumps(item)
            yield [item] * (size // (len(text) + 1))
            yield [item] * (MAX_VALUES // (1 + text.count(":")))
            if isinstance(item, str):
                yield list(names)
        case msgspec.inspect.DictType():
            yield from ({"description": one} for one in hostile(kind.value_type, texts, size))
            yield {next(texts): usual(kind.value_type)}
            yield dict.fromkeys(names, usual(kind.value_type))
        case msgspec.inspect.StrType() | msgspec.inspect.AnyType():
            yield next(texts)
            yield ",".join(itertools.islice(names, 500))
        case msgspec.inspect.IntType():
            yield 2**63 - 1
        case _:
            return


def requests(route: Route, size: int, shape: int) -> Iterator[tuple[str, str, dict[str, str], object]]:
    """Yield the method, path, query and body of hostile requests. `shape` chooses the first of the texts."""
    short, long = (itertools.islice(itertools.cycle(hostile_texts(n)), shape, None) for n in (5000, size))
    kind = msgspec.inspect.type_info(route.input_type)
    path, body = route.path.format(name="node1" if "/nodes/" in route.path else NAMES[0]), usual(kind)
    if "{" in route.path:
        for name in (quote(next(short), safe=""), MISSPELT[0]):
            yield route.method, route.path.format(name=name), {}, body
    for parameter in route.query:
        if parameter not in WRITE_QUERY_PARAMETERS or route.path == "/v1/changes":
            yield route.method, path, {parameter: next(short)}, body
    for one in (dict.fromkeys(map(str, range(size // 12)), 0), *hostile(kind, long, size)):
        yield route.method, path, {}, one
    if route.handler in SINGLE_CHANGE_HANDLERS:
        for paths in ([route.path.format(name=name) for name in MISSPELT], [path] * 100):
            changes = [{"method": route.method, "path": one, "body": body} for one in paths]
            yield "POST", "/v1/changes", {}, {"changes": changes}


ONCE_FAILED = [("administrator", seed) for seed in (615916235, 707648322, 572739564)]


@pytest.mark.slow
@pytest.mark.parametrize(
    "case", first(1, [*((role, SEED) for role in ("viewer", "operator", "administrator")), *ONCE_FAILED]), ids=str
)
async def test_no_route_computes_for_long_in_the_daemon(rest: Rest, steps_s: list[float], case) -> None:
    role, seed = case
    own, slow = Role[role.upper()], list[str]()
    async with rest.remote(role) as http:
        for number, route in enumerate(route for route in ROUTES if route.preview_role <= own):
            size = min(route.body_limit(own), MAX_BODY_BYTES) - 1000
            # The preview of an administrator runs the same command as the change, and leaves the cluster as it is.
            preview = {"preview": "true"} if "preview" in route.query and own is not Role.OPERATOR else {}
            for method, path, query, body in requests(route, size, (seed + number) % 1000):
                steps_s.clear()
                response = await http.request(method, path, params=preview | query, json=body)
                assert sum(steps_s) > 0, f"the time of {route.path} was not counted"
                if response.status_code == 500 or max(steps_s) > LONGEST_STEP_S * slowdown():
                    sent = f"{method} {route.path} {query!s:.40} {body!s:.160}"
                    slow.append(f"{max(steps_s):.2f} s, status {response.status_code}: {sent}")
    assert not slow, "\n".join(slow)


async def send_cheaply(http: httpx2.AsyncClient, steps_s: list[float], method: str, path: str, **parts: Any) -> int:
    """Return the status. All time of the event loop counts, because headers and streams are outside the steps."""
    steps_s.clear()
    began_s = time.thread_time()
    response = await http.request(method, path, **parts)
    assert max([time.thread_time() - began_s, *steps_s]) < LONGEST_STEP_S * slowdown(), f"{path} {parts!s:.80}"
    assert response.status_code != 500, f"{path} {parts!s:.80}"
    return response.status_code


async def test_headers_and_routes_outside_the_table_cost_little(tmp_path: Path, steps_s: list[float]) -> None:
    paths = (api.WATCH_EVENTS.path, routes.METRICS_PATH, routes.OPENAPI_PATH)
    forwarded = (forwarding.ON_BEHALF_OF_HEADER, forwarding.ROLE_HEADER, forwarding.CREDENTIAL_HEADER)
    async with rest_server(tmp_path) as rest, rest.remote("viewer") as http:
        served = build_app(rest.world, forwarding.Forwarder(None, rest.world.paths)).routes
        others = {one.path for one in served if isinstance(one, ServedRoute)} - {route.path for route in ROUTES}
        assert others == {*paths, internal_api.SIGN_IN.path}, "a new route needs hostile input, too"
        texts = (*hostile_texts(5000)[SEED % 8 :: 8], "1" * 5000, "text/plain; width=" + "1" * 5000)
        for path in paths:
            await send_cheaply(http, steps_s, "GET", path, params={texts[0]: "x"}, content=bytes(60_000))
        for text in texts:
            for name in api.WATCH_EVENTS.query:
                await send_cheaply(http, steps_s, "GET", api.WATCH_EVENTS.path, params={"idle_s": "0", name: text})
            for name in ("accept", "authorization", "host", "origin", "sec-fetch-site", "last-event-id", *forwarded):
                path = f"{api.WATCH_EVENTS.path}?idle_s=0" if name == "last-event-id" else "/v1/cluster"
                await send_cheaply(http, steps_s, "GET", path, headers={name.encode(): text.encode()})
        with contextlib.suppress(httpx2.TransportError):  # the server can close the connection before it has read all
            assert (await http.get("/v1/me", headers={"accept": "a," * 500_000})).status_code == 400


async def test_signing_in_and_out_costs_little(browser: Browser, tmp_path: Path, steps_s: list[float]) -> None:
    transport = httpx2.AsyncHTTPTransport(uds=str(tmp_path / "console.sock"))
    texts = itertools.islice(itertools.cycle(hostile_texts(30_000)), SEED % 1000, None)
    async with httpx2.AsyncClient(transport=transport, base_url="http://service", timeout=60) as http:
        for number, body in enumerate(hostile(msgspec.inspect.type_info(SignInRequest), texts, 30_000)):
            fresh = {"source": f"192.0.2.{number}"}  # an address with wrong passwords is refused early
            assert await send_cheaply(http, steps_s, "POST", internal_api.SIGN_IN.path, json=fresh | body) == 403
        session = {"authorization": f"Bearer {'a.' * 5000}"}
        assert await send_cheaply(http, steps_s, "DELETE", internal_api.SIGN_IN.path, headers=session) == 403
    assert not browser.world.view.sessions


async def test_properties_of_one_object_do_not_compute_the_others(rest: Rest) -> None:
    found = await in_thread(precompute_properties, rest.world, "", NAMES[1].upper())
    assert [one.name for one in found["group"]] == [NAMES[1]]
    assert len(found["resource"]) <= 1
    async with rest.remote("viewer") as http:
        assert NAMES[1] in (await http.get("/v1/properties", params={"kind": "group", "object": MISSPELT[1]})).text


@pytest.mark.slow
async def test_colons_in_a_device_and_many_misspelt_names_cost_little(rest: Rest, steps_s: list[float]) -> None:
    disk = {"type": "file_system", "properties": {"device": f"a{':' * 30_000} x"}}
    text = json.dumps({"groups": {"new": {"resources": {"disk": disk}}}})
    changes = [{"path": f"/v1/resources/{name}/start"} for name in MISSPELT]
    async with rest.remote("viewer") as viewer, rest.remote("operator") as operator:
        assert "property_form" in codes(await viewer.post("/v1/configuration/compare", json={"text": text}))
        assert codes(await viewer.post("/v1/changes?preview=true", json={"changes": changes})) == {"not_allowed"}
        assert "name_unknown" in codes(await operator.post("/v1/changes", json={"changes": changes}))
    assert max(steps_s) < LONGEST_STEP_S * slowdown()


async def test_role_is_checked_first_and_sizes_next(tmp_path: Path) -> None:
    async with rest_server(tmp_path) as rest, rest.remote("operator") as http:
        for route in ROUTES:
            path, is_allowed = route.path.format(name="x"), route.role <= Role.OPERATOR
            response = await http.request(route.method, path, params={"preview": "x" * 20_000})
            assert codes(response) == {"url_too_long" if is_allowed else "not_allowed"}, route.path
            if is_allowed and route.changes and not route.in_worker:
                assert codes(await http.request(route.method, path, content=bytes(65_537))) == {"body_too_large"}
        assert codes(await http.post("/v1/changes", json={"changes": [{}] * MAX_JSON_VALUES_PER_BODY})) == {
            "too_many_values"
        }


@pytest.mark.slow
async def test_worker_has_all_that_the_previews_of_an_operator_need(rest: Rest) -> None:
    async with rest.remote("operator") as http:
        for route in (route for route in ROUTES if "preview" in route.query and route.role is Role.OPERATOR):
            path = route.path.format(name="node2" if "/nodes/" in route.path else NAMES[0])
            response = await http.post(f"{path}?preview=true", json=usual(msgspec.inspect.type_info(route.input_type)))
            assert response.status_code < 500, route.path


async def test_costly_requests_go_to_a_worker_that_no_lower_role_uses(tmp_path: Path) -> None:
    fakes = dict[str, MemoryWorker]()

    async def workers_of(http: httpx2.AsyncClient, path: str, body: object = None) -> set[str]:
        before = {name: one.jobs for name, one in fakes.items()}
        (await http.request("GET" if body is None else "POST", f"/v1/{path}", json=body)).raise_for_status()
        return {name for name, one in fakes.items() if one.jobs > before[name]}

    async with rest_server(tmp_path) as rest, rest.local() as root, rest.remote("viewer") as viewer:
        fakes.update((name, one) for name, one in rest.world.workers.items() if isinstance(one, MemoryWorker))
        assert await workers_of(root, "configuration/apply", {"text": "groups: {web: }"}) == {"plans"}
        assert not await workers_of(root, "resources", SITE)
        assert await workers_of(root, "resources/s/log") == {"logs"}
        for http, role, files, forecast in (
            (viewer, "viewer", "viewer", "viewer-forecast"),
            (root, "administrator", "plans", "forecast"),
        ):
            assert await workers_of(http, "groups/web/start?preview=true", {}) == {role}
            assert await workers_of(http, "configuration/compare", {"text": "groups:"}) == {files}
            for path in ("configuration", "what-if/node-loss/node1", "history?text=web", "history/diff?since=1"):
                assert await workers_of(http, path) == {role}
            assert await workers_of(http, "forecast") == {forecast}
            assert not await workers_of(http, "cluster"), "the status must not wait for a worker"


async def test_import_with_many_unknown_parents_costs_little(rest: Rest, steps_s: list[float]) -> None:
    racks = [{"name": f"{'ab' * 20}{n}", "kind": "rack", "parent": f"{'ba' * 20}{n}"} for n in range(1200)]
    async with rest.local() as root:
        assert "name_unknown" in codes(await root.put("/v1/fault-domains", json={"domains": racks}))
    assert max(steps_s) < LONGEST_STEP_S * slowdown()


async def test_title_of_an_operator_does_not_fill_the_store(tmp_path: Path) -> None:
    async with rest_server(tmp_path) as rest, rest.remote("operator") as http:
        body = {"changes": [{"path": "/v1/nodes/node2/pause"}], "title": "x" * 60_000}
        (await http.post("/v1/changes", json=body)).raise_for_status()
        assert len((await http.get("/v1/history")).content) < 5000


async def test_stream_of_events_counts_for_the_share_of_its_reader(tmp_path: Path, steps_s: list[float]) -> None:
    async with rest_server(tmp_path) as rest, rest.remote("viewer") as http, http.stream("GET", "/v1/events") as stream:
        async for line in stream.aiter_lines():
            if line == ": quorate events":
                steps_s.clear()
                rest.world.events.publish("", ClusterEvent("reconnected", ""))
            elif line.startswith("data:"):
                rest.world.events.close()
    assert steps_s
