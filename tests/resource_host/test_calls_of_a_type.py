"""Only one call of a resource type runs at a time. `terminate` can also run beside another call.

A call never gets a secret value of a wrong form.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import ClassVar, override

import pytest
from in_memory.quiet_host import QuietHost
from loop_clock import pass_time

from quorate.adapters import encryption
from quorate.model.resources.properties import PropertyValue
from quorate.model.resources.resource_type import Manifest
from quorate.model.security.secret import resource_associated_data
from quorate.resource_host.lifecycle import phases
from quorate.resource_host.lifecycle.instance import Instance
from quorate.resources.generic_application import GenericApplication
from quorate.sdk.resource_type import CannotComeOnlineAnywhere, Json, ResourceType
from quorate.wire.host_channel import ControlResponse, LogRecord, OfflineReason, Open, ReportedState


class Watched(ResourceType):
    """Records which calls run when another call begins.

    The call named in `stays` ignores cancellation until `ends` is set.
    """

    manifest: ClassVar[Manifest] = Manifest(name="watched", display_name="Watched", description="For tests.")
    stays: ClassVar[str]
    ends: ClassVar[asyncio.Event]
    entered: ClassVar[asyncio.Event]
    running: ClassVar[list[str]]
    together: ClassVar[list[tuple[str, str]]]

    async def _call(self, name: str) -> None:
        self.together.extend((other, name) for other in self.running)
        self.running.append(name)
        if name == self.stays:
            self.entered.set()
            while not self.ends.is_set():
                try:
                    await self.ends.wait()
                except asyncio.CancelledError:
                    continue
        for _ in range(3):
            await asyncio.sleep(0)
        self.running.remove(name)

    @override
    async def online(self) -> None:
        await self._call("online")

    @override
    async def offline(self) -> None:
        await self._call("offline")

    @override
    async def terminate(self) -> None:
        await self._call("terminate")

    @override
    async def looks_alive(self) -> bool:
        await self._call("looks_alive")
        return True

    @override
    async def is_alive(self) -> bool:
        await self._call("is_alive")
        return True

    @override
    async def control(self, verb: str, body: Json) -> Json:
        await self._call("control")
        if verb == "say":
            self.context.log(str(body))
        return None


class Watcher:
    """One resource of the type `Watched`, without a host."""

    def __init__(self, stays: str = "") -> None:
        Watched.stays, Watched.running, Watched.together = stays, [], []
        Watched.ends, Watched.entered = asyncio.Event(), asyncio.Event()
        self.resource_host = QuietHost()
        self.answers: list[ControlResponse] = []
        spec = Open("r", "watched", "r", {}, looks_alive_poll_interval_ms=1, is_alive_poll_interval_ms=3)
        self.instance = Instance(spec, Watched, {}, self.resource_host)

    async def until(self, holds: Callable[[], bool]) -> None:
        async with asyncio.timeout(60):
            while not holds():
                self.resource_host.moved.clear()
                await self.resource_host.moved.wait()

    def control(self, verb: str = "", body: Json = None) -> None:
        def answer(given: ControlResponse) -> None:
            self.answers.append(given)
            self.resource_host.moved.set()

        self.instance.control(1, verb, body, answer)


async def test_only_one_call_of_a_resource_type_runs_at_a_time() -> None:
    watcher = Watcher()
    for _ in range(3):
        watcher.control()
        watcher.instance.handle_event(phases.OnlineRequested())
        for _ in range(20):
            watcher.control()
            await pass_time(0.001)  # health checks run in between
        await watcher.until(lambda: watcher.instance.resource.phase is phases.Phase.ONLINE)
        watcher.control()
        watcher.instance.handle_event(phases.OfflineRequested(OfflineReason.REQUEST))
        await watcher.resource_host.until_state(ReportedState.OFFLINE)
    await watcher.until(lambda: len(watcher.answers) == 3 * 22)
    assert Watched.together == []


@pytest.mark.parametrize("call", ["online", "offline", "looks_alive", "is_alive", "control"])
async def test_terminate_starts_although_another_call_has_not_returned(call: str) -> None:
    watcher = Watcher(stays=call)
    try:
        watcher.instance.handle_event(phases.OnlineRequested())
        if call != "online":
            await watcher.until(lambda: watcher.instance.resource.phase is phases.Phase.ONLINE)
        if call == "control":
            watcher.control()
        if call == "offline":
            watcher.instance.handle_event(phases.OfflineRequested(OfflineReason.REQUEST))
        await Watched.entered.wait()
        watcher.instance.handle_event(phases.TerminateRequested("it takes too long"))
        async with asyncio.timeout(60):
            while (call, "terminate") not in Watched.together:  # noqa: ASYNC110
                await asyncio.sleep(0.001)
    finally:
        Watched.ends.set()
    await watcher.resource_host.until_state(ReportedState.OFFLINE)


async def test_log_line_of_a_resource_type_is_cut_after_500_characters() -> None:
    watcher = Watcher()
    watcher.control("say", "x" * 501)
    await watcher.until(lambda: bool(watcher.answers))
    ((resource, text),) = watcher.resource_host.logged
    sent = watcher.resource_host.known_secrets.mask_report(LogRecord(resource, "info", text, 0.0))
    assert sent == LogRecord("r", "info", "x" * 499 + "…", 0.0)


@pytest.mark.parametrize("value", [["PIN"], "PIN=hush", [1]])
async def test_secret_with_a_wrong_form_keeps_a_resource_offline(value: PropertyValue) -> None:
    """The encrypted values of a restored backup can be anything."""
    keys, name = encryption.keyring_from_text(encryption.generate_key().decode()), "secret_environment"
    host = QuietHost(keys)
    secrets = {name: keys.seal(value, resource_associated_data("r", name), "1")}
    instance = Instance(Open("r", "generic_application", "a", {}, secrets=secrets), GenericApplication, {}, host)
    with pytest.raises(CannotComeOnlineAnywhere, match="set it again"):
        await instance._context.secret(name)
