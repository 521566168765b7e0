"""The reports that a program sends with `sdk.application` arrive at a resource host in memory."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from in_memory.quiet_host import QuietHost

from quorate.model.resources.properties import PropertyValue
from quorate.model.resources.resource_type import resolve_properties
from quorate.resource_host.facilities.program_http import serve_request
from quorate.resource_host.lifecycle import phases
from quorate.resource_host.lifecycle.instance import Instance
from quorate.resource_host.program_api import ProgramApi
from quorate.resources.generic_application import GenericApplication
from quorate.sdk.application import Cluster
from quorate.wire.host_channel import OfflineReason, Open, ReportedState
from quorate.wire.program_requests import ProgramAnswer, ProgramRequest


class Resource:
    """A resource that starts, and waits for its program to be ready."""

    def __init__(self) -> None:
        given: dict[str, PropertyValue] = {"command_line": "/srv/run", "user": "web", "wait_for_ready": True}
        given["finish_timeout_ms"] = 600_000
        properties = resolve_properties(GenericApplication.manifest, given)
        self.host = QuietHost()
        self.instance = Instance(
            Open("r", "generic_application", "r", properties), GenericApplication, properties, self.host
        )
        self.answers = ProgramApi(self.instance, lambda: True, self._forward)
        self.asked = asyncio.Queue[str]()

    async def _forward(self, _: Instance, request: ProgramRequest) -> ProgramAnswer:
        raise AssertionError(f"the host must answer {request.path} itself")

    async def _answer(self, request: ProgramRequest) -> ProgramAnswer:
        self.asked.put_nowait(request.path)
        return await self.answers.handle_request(request)

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.closing(writer):
            await serve_request(reader, writer, self._answer, from_root=False)


@pytest.fixture
async def resource(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[Resource]:
    made, path = Resource(), tmp_path / "r.sock"
    monkeypatch.setenv("QUORATE_SOCKET", str(path))
    async with await asyncio.start_unix_server(made.serve, path):
        made.instance.handle_event(phases.OnlineRequested())
        await made.host.until_state(ReportedState.STARTING)
        yield made
        await made.instance.close()


async def test_program_reports_progress_that_it_is_ready_and_its_failure(resource: Resource) -> None:
    cluster, host = Cluster(), resource.host
    await asyncio.to_thread(cluster.progress, "loading data")
    assert (host.reports[-1].state, host.reports[-1].detail) == (ReportedState.STARTING, "loading data")
    await asyncio.to_thread(cluster.ready, "7 tables")
    await host.until_state(ReportedState.ONLINE)
    assert ("r", "a program is ready: 7 tables") in host.logged
    await asyncio.to_thread(cluster.failed, "a table is missing")
    await host.until_state(ReportedState.FAILED)
    assert host.reports[-1].detail == "a program has reported a failure: a table is missing"


async def test_program_that_waits_for_the_stop_runs_until_it_has_finished(resource: Resource) -> None:
    cluster = Cluster()
    waiting = asyncio.create_task(asyncio.to_thread(cluster.wait_for_stop))
    assert await resource.asked.get() == "/v1/stopping"
    await asyncio.to_thread(cluster.ready)
    await resource.host.until_state(ReportedState.ONLINE)
    assert not waiting.done()
    resource.instance.handle_event(phases.OfflineRequested(OfflineReason.REQUEST))
    await waiting
    (program,) = resource.host.processes.started
    assert program.running
    await asyncio.to_thread(cluster.finished)
    await resource.host.until_state(ReportedState.OFFLINE)
    assert not program.running
