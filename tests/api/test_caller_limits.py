"""What one caller can make a node do is bounded, ends when the caller leaves, and never blocks the event loop."""

from __future__ import annotations

import asyncio
import contextlib
import gc
import os
import re
import time
from collections.abc import AsyncIterator, Callable
from pathlib import Path

import pytest
from in_every_process.loop_watch import slowdown
from in_memory.node_in_memory import issue_client_certificate
from servers.rest_server import SITE, TIMEOUT_S, Rest, codes, rest_server
from starlette.routing import Route

from quorate.api import caller_limits, routes
from quorate.api.app import build_app
from quorate.api.caller_limits import MAX_THREADS_PER_CALLER
from quorate.api.forwarding import Forwarder
from quorate.api.routes import ROUTES
from quorate.control.execution.access import Caller
from quorate.model.security.users import Role
from quorate.node.daemon.resource_types import InstalledTypes
from quorate.resources.ocf import metadata
from quorate.runtime.clock import boot_time_s
from quorate.runtime.threads import in_thread, with_cpu_accounting

LONGEST_STEP_S = 0.06
METADATA = '<resource-agent name="app"><parameters/><actions/></resource-agent>'


@pytest.fixture
async def rest(tmp_path: Path) -> AsyncIterator[Rest]:
    async with rest_server(tmp_path) as made:
        yield made


async def until(holds: Callable[[], object]) -> None:
    async with asyncio.timeout(TIMEOUT_S):
        while not holds():  # noqa: ASYNC110 - files and processes report no changes
            await asyncio.sleep(0.01)


@pytest.fixture
def agent(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The agent `ocf:site:app`. As long as the file `hang` exists, it notes its process id there and waits."""
    monkeypatch.setattr(metadata, "OCF_ROOT", tmp_path / "ocf")
    monkeypatch.setattr(metadata, "METADATA_TIMEOUT_S", 100)
    path = tmp_path / "ocf/resource.d/site/app"
    path.parent.mkdir(parents=True)
    hang = path.with_name("hang")
    path.write_text(f"#!/bin/sh\n[ -e {hang} ] && echo $$ >> {hang} && exec sleep 100\necho '{METADATA}'\n")
    path.chmod(0o755)
    return path


async def use_agent_and_restart(rest: Rest, agent: Path) -> None:
    """Create a resource of the agent. Then let the node forget the agent, as a new daemon has."""
    async with rest.local() as root:
        assert (await root.post("/v1/groups", json={"name": "web"})).is_success
        made = await root.post("/v1/resources", json={"name": "app", "group": "web", "type": "ocf:site:app"})
        assert made.is_success, made.text
    os.utime(agent, (1, 1))
    rest.world.types = InstalledTypes()


@pytest.mark.slow
async def test_every_route_refuses_a_caller_with_too_many_open_requests_and_serves_others(
    rest: Rest, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(caller_limits, "MAX_OPEN_REQUESTS_PER_CALLER", 2)
    served = build_app(rest.world, Forwarder(None, rest.world.paths)).routes
    async with rest.remote("viewer") as viewer, rest.remote("operator") as operator:
        async with contextlib.AsyncExitStack() as streams:
            for _ in range(2):
                await streams.enter_async_context(viewer.stream("GET", "/v1/events"))
            for route in served:
                assert isinstance(route, Route)
                for method in (route.methods or set()) - {"HEAD"}:
                    answer = await viewer.request(method, re.sub(r"{.*?}", "x", route.path))
                    assert (answer.status_code, codes(answer)) == (429, {"too_many_requests"}), route.path
            assert (await operator.get("/v1/me")).is_success
        async with asyncio.timeout(TIMEOUT_S):
            while not (await viewer.get("/v1/me")).is_success:
                pass


async def test_work_of_a_viewer_takes_few_threads_and_ends_when_the_viewer_leaves(rest: Rest, agent: Path) -> None:
    await use_agent_and_restart(rest, agent)
    hang = agent.with_name("hang")
    hang.touch()
    await issue_client_certificate(rest.world, rest.root / "bob", "bob", "viewer")
    async with rest.remote("viewer") as viewer, rest.remote("operator") as operator, rest.remote("bob") as bob:
        asking = [asyncio.create_task(viewer.get("/v1/properties", timeout=None)) for _ in range(12)]
        await until(lambda: len(hang.read_text().split()) >= MAX_THREADS_PER_CALLER)
        assert (await operator.get("/v1/cluster")).is_success
        assert (await bob.get("/v1/cluster")).is_success, "another viewer still gets a thread"
        programs = [Path("/proc", pid) for pid in hang.read_text().split()]
        assert len(programs) == MAX_THREADS_PER_CALLER
        for request in asking:
            request.cancel()
        await asyncio.wait(asking)

    await until(lambda: not any(Path("/proc", pid).exists() for pid in hang.read_text().split()))


async def test_wait_for_a_change_ends_when_its_caller_leaves_and_the_change_stays(
    rest: Rest, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(caller_limits, "MAX_OPEN_REQUESTS_PER_CALLER", 1)
    async with rest.local() as root, rest.remote("operator") as operator:
        assert (await root.post("/v1/groups", json={"name": "web"})).is_success
        assert (await root.post("/v1/resources", json=SITE)).is_success
        revision = rest.world.view.position.revision
        waiting = asyncio.create_task(operator.post("/v1/groups/web/start", params={"wait_s": 100}, timeout=None))
        await until(lambda: rest.world.view.position.revision > revision)
        assert (await operator.get("/v1/me")).status_code == 429
        waiting.cancel()
        await asyncio.wait([waiting])
        async with asyncio.timeout(TIMEOUT_S):
            while not (await operator.get("/v1/me")).is_success:
                pass


async def test_no_route_of_a_new_daemon_reads_an_agent_in_the_event_loop(rest: Rest, agent: Path) -> None:
    """The fixture `hidden_faults` fails the test if the event loop waits for the agent."""
    await use_agent_and_restart(rest, agent)
    async with rest.local() as root:
        for number, route in enumerate(route for route in ROUTES if not route.changes or "preview" in route.query):
            os.utime(agent, (number, number))
            rest.world.types = InstalledTypes()
            path = re.sub(r"{.*?}", "web" if route.path.startswith("/v1/groups") else "app", route.path)
            answer = await root.request(route.method, path, params={"preview": "true"} if route.changes else {})
            assert answer.status_code != 500, route.path
        rest.world.types = InstalledTypes()
        assert (await root.post("/v1/groups/web/start")).is_success


@pytest.mark.slow
@pytest.mark.no_cover
async def test_no_request_of_a_viewer_keeps_the_event_loop_of_a_large_cluster_busy(
    rest: Rest, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The list of properties took 110 ms of CPU time, and a flood of it cost a node its lease."""
    steps_s: list[float] = []
    monkeypatch.setattr(caller_limits, "with_cpu_accounting", lambda work, _: with_cpu_accounting(work, steps_s.append))
    async with rest.local() as root:
        for first in range(0, 400, 50):
            changes: list[object] = []
            for number in range(first, first + 50):
                changes.append({"path": "/v1/groups", "body": {"name": f"g{number}"}})
                changes.append({"path": "/v1/resources", "body": {**SITE, "name": f"r{number}", "group": f"g{number}"}})
            assert (await root.post("/v1/changes", json={"changes": changes})).is_success

        async def longest_step_s(route: routes.Route) -> float:
            steps_s.clear()
            name = {"groups": "g1", "resources": "r1", "nodes": "node1"}.get(route.path.split("/")[2], "x")
            query = {"preview": "true"} if "preview" in route.query else {}
            await root.request(route.method, re.sub(r"{.*?}", name, route.path), params=query, timeout=None)
            return max(steps_s)

        gc.disable()  # a collection would belong to the objects of other tests
        try:
            for route in (route for route in ROUTES if route.preview_role is Role.VIEWER):
                for _ in range(5):  # the first request can load code, and other programs can slow the CPU
                    if await longest_step_s(route) < LONGEST_STEP_S * slowdown():
                        break
                else:
                    pytest.fail(f"{route.path} must work in a thread or in a worker")
        finally:
            gc.enable()


async def test_viewer_who_has_used_up_the_share_of_the_event_loop_waits_and_others_do_not(
    rest: Rest, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(caller_limits, "MAX_CPU_FRACTION_PER_CALLER", 1e-9)
    monkeypatch.setattr(caller_limits, "MAX_OPEN_REQUESTS_PER_CALLER", 1)
    async with rest.remote("viewer") as viewer, rest.remote("administrator") as administrator:
        assert (await viewer.get("/v1/me")).is_success
        asking = [asyncio.create_task(viewer.get("/v1/me", timeout=None)) for _ in range(2)]
        (refused,), (waiting,) = await asyncio.wait(asking, return_when=asyncio.FIRST_COMPLETED)
        assert refused.result().status_code == 429, "the other request is open"
        for _ in range(2):
            assert (await administrator.get("/v1/me")).is_success
        assert not waiting.done()
        waiting.cancel()
        await asyncio.wait([waiting])


@pytest.mark.parametrize(
    ("role", "only_reads", "maximum"), [(Role.VIEWER, False, 4), (Role.OPERATOR, True, 4), (Role.OPERATOR, False, 10)]
)
async def test_node_works_on_few_queries_of_a_caller_at_a_time(role: Role, only_reads: bool, maximum: int) -> None:
    release, started = asyncio.Event(), list[int]()

    async def work() -> None:
        started.append(1)
        await release.wait()

    with caller_limits.CallerLimiter().admit(Caller("vera", role)) as share:
        async with asyncio.TaskGroup() as requests:
            for _ in range(10):
                requests.create_task(share.run(work, only_reads=only_reads))
            for _ in range(100):
                await asyncio.sleep(0)
            assert len(started) == maximum
            release.set()
    assert len(started) == 10


async def test_cpu_time_of_threads_counts_for_the_share_of_a_viewer() -> None:
    def compute() -> None:
        while time.thread_time() < 0.05:
            pass

    began_s = boot_time_s()
    with caller_limits.CallerLimiter().admit(Caller("vera", Role.VIEWER)) as share:
        await asyncio.create_task(share.run(lambda: in_thread(compute)))
        assert share._used_until_s >= began_s + 0.05 / caller_limits.MAX_CPU_FRACTION_PER_CALLER


def test_agent_with_an_unknown_encoding_is_unusable(agent: Path) -> None:
    agent.write_text(f'#!/bin/sh\necho \'<?xml version="1.0" encoding="latin-99"?>{METADATA}\'\n')
    assert "not valid XML" in InstalledTypes().why_unusable("ocf:site:app")
