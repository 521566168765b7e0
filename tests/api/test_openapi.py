"""The OpenAPI document is true: schemathesis makes requests from it, and compares the responses with it.

The administrator Ann sends the requests to a node in memory. Before each request, the cluster is in the same state.
"""

from __future__ import annotations

import asyncio
import functools
import json
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final

import httpx2
import pytest
import requests
import schemathesis
from hypothesis import HealthCheck, Phase, assume, given, seed, settings
from hypothesis import strategies as st
from in_memory.node_in_memory import NodeInMemory, faces_world
from in_soak import SEED, first
from schemathesis import APIOperation, Case, Config, GenerationMode
from schemathesis.checks import CheckFunction
from schemathesis.core.result import Ok
from schemathesis.specs.openapi import checks
from starlette.types import Receive, Scope, Send

from quorate.api.app import build_app
from quorate.api.forwarding import Forwarder
from quorate.api.inputs import parse_body
from quorate.api.openapi.descriptions import REQUEST_EXAMPLES
from quorate.api.openapi.document import build_openapi_document
from quorate.api.routes import ROUTES
from quorate.control.execution.access import Caller
from quorate.model.base import Value, encode
from quorate.model.records import Delete, Put
from quorate.model.security.users import Role
from quorate.schema import api

PROGRAM: Final[dict[str, Any]] = {
    "type": "generic_application",
    "properties": {"command_line": "/bin/sleep 9", "user": "root"},
}
OBJECTS: Final[tuple[tuple[str, Any], ...]] = (
    ("/v1/groups", {"name": "web"}),
    ("/v1/resources", {"name": "site", "group": "web", **PROGRAM}),
    ("/v1/resources", {"name": "addr", "group": "web", **PROGRAM}),
    ("/v1/groups", {"name": "db"}),
    ("/v1/sets", {"name": "early", "groups": ["db"]}),
    ("/v1/fence", {"name": "pdu", "properties": {"agent": "fence_ipdu"}, "plugs": {"node2": "7"}}),
    ("/v1/nodes/node1/pause", {}),
    ("/v1/groups/web/start", {}),
)
"""The requests that create the objects of the cluster."""
WORDS: Final = (
    "web", "db", "site", "addr", "early", "pdu", "node1", "node2", "1", "a", "b", "[site]", "[early]", "x", "POST",
    "generic_application", "group", "resource", "node", "policy", "majority", "viewer", "description", "/etc/hosts",
    "/v1/groups", "module:\0",
)  # fmt: skip
"""Texts that mean something in this cluster, and one that no program and no file can have as its name.

Half of all texts in the requests are one of them.
"""
CONFIG: Final = Config.from_dict({
    "dictionaries": {"words": {"values": list(WORDS)}},
    "generation": {"dictionaries": {"string": {"dictionary": "words", "probability": 0.5}}},
})  # fmt: skip
LABELS: Final = [*(f"{route.method} {route.path}" for route in ROUTES), f"GET {api.WATCH_EVENTS.path}"]
CHECKS: Final[list[CheckFunction]] = [
    checks.status_code_conformance,
    checks.content_type_conformance,
    checks.response_schema_conformance,
    checks.negative_data_rejection,
]


@functools.cache
def document() -> dict[str, Any]:
    """Return the document as a client gets it."""
    found: dict[str, Any] = json.loads(json.dumps(build_openapi_document("test")))
    return found


@functools.cache
def operations() -> dict[str, APIOperation[Any, Any, Any, Any]]:
    """Return all operations of the document. This takes a second, so it does not happen when tests are collected."""
    found = schemathesis.openapi.from_dict(document(), config=CONFIG).get_all_operations()
    return {one.ok().label: one.ok() for one in found if isinstance(one, Ok)}


class Cluster:
    """A node in memory, and the application that responds for it."""

    def __init__(self, runner: asyncio.Runner, world: NodeInMemory) -> None:
        self._runner, self._world = runner, world
        self._app = build_app(world, Forwarder(None, tuple))
        for path, body in OBJECTS:
            answer = self.send(requests.Request("POST", f"http://node1{path}", json=body).prepare())
            assert answer.is_success, answer.text
        self._start = self._records()

    def _records(self) -> dict[str, bytes]:
        return {item.key: item.value for item in self._world.engine.engine.read(prefixes=[""]).items}

    def restore(self) -> None:
        """Undo all changes since the start."""
        now = self._records()
        if now != self._start:
            new = [Delete(key) for key in now if key not in self._start]
            self._world.engine.engine.commit((), [*new, *(Put(*item) for item in self._start.items())])
            self._world.engine.wake()
            self._runner.run(self._world.caught_up())

    def send(self, request: requests.PreparedRequest) -> httpx2.Response:
        body = request.body.encode() if isinstance(request.body, str) else request.body
        assert body is None or isinstance(body, bytes)
        headers = [
            (name.encode(), text if isinstance(text, bytes) else text.encode("latin-1"))
            for name, text in request.headers.items()
        ]

        async def exchange() -> httpx2.Response:
            async with httpx2.AsyncClient(transport=httpx2.ASGITransport(self._as_ann)) as http:
                return await http.request(str(request.method), str(request.url), headers=headers, content=body)

        return self._runner.run(exchange())

    async def _as_ann(self, scope: Scope, receive: Receive, send: Send) -> None:
        await self._app({**scope, "state": {"caller": Caller("ann", Role.ADMINISTRATOR)}}, receive, send)


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    with asyncio.Runner() as runner:
        opened = faces_world(tmp_path_factory.mktemp("node"))
        yield Cluster(runner, runner.run(opened.__aenter__()))
        runner.run(opened.__aexit__(None, None, None))


def without_waiting(case: Case[Any]) -> Case[Any]:
    """Let the request wait for nothing, because nobody carries out the operations of this cluster."""
    # That stream has no end. Without the parameter, a request that counts as wrong could become a correct one.
    assume(not any(word in str(case.query.get("changes")).casefold() for word in ("true", "1", "yes")))
    for name in {parameter.name for parameter in case.operation.query} & {"wait_s", "idle_s"}:
        assume(not isinstance(case.query.get(name), list))  # a list with one number is sent as that number
        if is_number(case.query.get(name, 0)):
            case.query[name] = 0
    return case


def is_number(value: object) -> bool:
    try:
        return float(str(value)) >= 0
    except ValueError:
        return False


ONCE_FAILED = (
    ("GET /v1/events", 600527749),
    ("PATCH /v1/alert-receivers/{name}", 152608559),
    ("POST /v1/tokens", 152608559),
    ("POST /v1/nodes/{name}/resume", 330511851),
)


@pytest.mark.slow
@pytest.mark.parametrize("count", first(1, [2, 400]))
@pytest.mark.parametrize("label", LABELS)
def test_responses_are_as_the_openapi_document_says(label: str, count: int, cluster: Cluster) -> None:
    check_responses(cluster, label, count, SEED)


@pytest.mark.soak
@pytest.mark.parametrize(("label", "failed_seed"), ONCE_FAILED)
def test_responses_are_as_documented_with_each_seed_that_once_failed(label, failed_seed, cluster) -> None:
    check_responses(cluster, label, 400, failed_seed)


def check_responses(cluster: Cluster, label: str, count: int, chosen_seed: int) -> None:
    operation = operations()[label]

    @seed(chosen_seed + 1)
    @settings(
        max_examples=count,
        database=None,
        phases=[Phase.generate, Phase.shrink],
        suppress_health_check=list(HealthCheck),
    )
    @given(case=st.one_of([operation.as_strategy(generation_mode=mode) for mode in GenerationMode]))
    def compare(case: Case[Any]) -> None:
        # The API treats a body of only white space as empty. Schemathesis would expect a refusal.
        assume(not (isinstance(case.body, bytes) and case.body.isspace()))
        cluster.restore()
        answer = cluster.send(requests.Request(**without_waiting(case).as_transport_kwargs("http://node1")).prepare())
        assert answer.status_code != 500
        # A request with `follow` only waits for an earlier change. No command runs, so none examines the body's values.
        only_waits = "follow" in case.query and bool(case.body)
        case.validate_response(answer, checks=CHECKS[:-1] if only_waits else CHECKS)

    compare()


@pytest.mark.needs("ocf")
@pytest.mark.parametrize(
    ("path", "body"),
    [
        ("/v1/can-run", {"type": "module:\0"}),
        ("/v1/can-run", {"type": f"module:{'x' * 200_000}"}),
        ("/v1/resources", {"name": "\0", "group": "web", "type": "ocf:heartbeat:Dummy"}),
        ("/v1/alert-receivers", {"name": "chat", "properties": {"mode": "webhook", "target": "https://[::1/"}}),
        (
            "/v1/alert-receivers",
            {"name": "chat", "properties": {"mode": "webhook", "target": "https://chat.example:65536/"}},
        ),
        (
            "/v1/alert-receivers",
            {"name": "ops", "properties": {"mode": "mail", "target": "a@example", "server": "mail:65536"}},
        ),
    ],
)
def test_text_that_linux_does_not_accept_is_a_wrong_request(cluster: Cluster, path: str, body: dict[str, str]) -> None:
    cluster.restore()
    answer = cluster.send(requests.Request("POST", f"http://node1{path}", json=body).prepare())
    assert (answer.status_code, len(answer.json()["problems"])) == (422, 1), answer.text[:1000]


def test_every_node_serves_the_document(cluster: Cluster) -> None:
    served = cluster.send(requests.Request("GET", "http://node1/v1/openapi.json").prepare()).json()
    assert served["paths"] == document()["paths"]


def test_names_of_operations_do_not_change() -> None:
    """Generated clients have functions with these names. At a release, the file gets the names of new operations."""
    names = {label: operation.definition.raw["operationId"] for label, operation in operations().items()}
    lines = (Path(__file__).parent / "operation_names.txt").read_text().splitlines()
    assert [line for line in lines if names.get(line.rpartition(" ")[0]) != line.rpartition(" ")[2]] == []


def test_every_operation_has_a_unique_name_a_tag_and_a_summary() -> None:
    found = [one for path in document()["paths"].values() for one in path.values()]
    names = [one["operationId"] for one in found]
    assert len(set(names)) == len(names)
    assert {tag for one in found for tag in one["tags"]} == {tag["name"] for tag in document()["tags"]}
    assert all(one["summary"] for one in found)


@pytest.mark.parametrize("kind", REQUEST_EXAMPLES, ids=lambda kind: kind.__name__)
def test_examples_are_inputs_that_the_api_accepts(kind: type[Value]) -> None:
    (example,) = document()["components"]["schemas"][kind.__name__]["examples"]
    assert parse_body(encode(example), kind) == REQUEST_EXAMPLES[kind]


def test_descriptions_have_nothing_that_is_only_for_our_developers() -> None:
    assert re.findall(r".{30}(?:[Rr]aises? [A-Z]|design §|decision \d).{10}", str(document())) == []
