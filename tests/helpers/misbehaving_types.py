"""Resource types with faults, for tests of hosts and of restart policies.

A test loads a type by its path, such as `misbehaving_types:SilentOnline`. Each type has one fault. Each type also
runs one program (`sleep`), so that a test can see if a process is left.
"""

from __future__ import annotations

import asyncio
import os
import time
from pathlib import Path
from typing import ClassVar, override

from quorate.model.base import replace
from quorate.model.resources.properties import PropertyDefinition, PropertyKind
from quorate.model.resources.resource_type import Manifest, TypeCharacteristic
from quorate.sdk.facilities import Program, RunningProgram
from quorate.sdk.resource_type import CannotComeOnlineAnywhere, CannotComeOnlineHere, Json, ResourceFailed, ResourceType


class WellBehaved(ResourceType):
    """A type that runs one program and has no fault. All types with a fault are derived from this type."""

    manifest: ClassVar[Manifest] = Manifest(
        name="misbehaving",
        display_name="Misbehaving",
        description="For tests.",
        handle_kinds=("process",),
        separate_monitor=False,
    )
    program: RunningProgram | None = None

    @override
    async def online(self) -> None:
        await self.terminate()
        sleep = Program(arguments=("sleep", "86400"), user="")
        self.program = await self.context.processes.start(sleep, lambda _: None)

    @override
    async def offline(self) -> None:
        await self.terminate()

    @override
    async def terminate(self) -> None:
        if self.program is not None:
            await self.program.kill()
            self.program = None

    @override
    async def is_alive(self) -> bool:
        return self.program is not None and self.program.running

    @override
    async def control(self, verb: str, body: Json) -> Json:
        """Carry out the fault that `verb` names: `block` the event loop, `fail`, `fail_inside`, or `crash` the host.

        The verbs `recover_inside`, `lock`, `unlock` and `wait` are no faults. Any other verb returns `body`.
        """
        match verb:
            case "block":
                self.context.log("blocks the loop from now on")
                time.sleep(3600)  # noqa: ASYNC251 - that is the vice
            case "fail":
                self.context.report_failure("general", "asked to fail")
            case "fail_inside":
                self.context.report_failure("embedded", "asked to fail inside")
            case "recover_inside":
                self.context.clear_failure()
            case "lock":
                self.context.lock(str(body))
            case "wait":
                await asyncio.sleep(float(str(body)))
            case "unlock":
                self.context.unlock()
            case "crash":
                os.abort()
            case _:
                return body
        return None


class FoundRunning(WellBehaved):
    """Reports that a part of the resource already runs before its start. `end_found` ends this part."""

    left = True

    @override
    async def probe(self) -> str:
        return "one that was left" if self.left else ""

    @override
    async def end_found(self) -> None:
        self.left = False


class BlocksOnline(WellBehaved):
    """Blocks the event loop of the host in `online`."""

    @override
    async def online(self) -> None:
        await super().online()
        time.sleep(3600)  # noqa: ASYNC251 - that is the vice


class SilentOnline(WellBehaved):
    """Starts its program, but never returns from `online`."""

    @override
    async def online(self) -> None:
        await super().online()
        await asyncio.Event().wait()


class SlowOnline(WellBehaved):
    """Comes online slowly, in ten steps. This type has no fault, because it reports progress after each step."""

    @override
    async def online(self) -> None:
        await super().online()
        for number in range(10):
            await asyncio.sleep(0.05)
            self.context.report_progress(f"step {number}")


class SlowOpen(WellBehaved):
    """Needs some time in `open`."""

    @override
    async def open(self) -> None:
        await asyncio.sleep(0.5)


class ForgivesCancel(WellBehaved):
    """Returns from `online` without an error when the call is cancelled."""

    @override
    async def online(self) -> None:
        await super().online()
        try:
            await asyncio.sleep(3600)
        except asyncio.CancelledError:
            return

    @override
    async def terminate(self) -> None:
        await asyncio.sleep(0.2)
        await super().terminate()


class IgnoresCancel(WellBehaved):
    """Ignores the cancellation of `online` and continues."""

    @override
    async def online(self) -> None:
        await super().online()
        self.context.report_progress("deaf from now on")
        while True:
            try:
                await asyncio.sleep(3600)
            except asyncio.CancelledError:
                continue


class CrashesOnline(WellBehaved):
    """Crashes the host in `online`."""

    @override
    async def online(self) -> None:
        await super().online()
        os.abort()


class RaisesOnline(WellBehaved):
    """Starts its program, then raises an unexpected exception."""

    @override
    async def online(self) -> None:
        await super().online()
        raise ZeroDivisionError("of its own")


class NotHere(WellBehaved):
    """Cannot come online on this node."""

    @override
    async def online(self) -> None:
        raise CannotComeOnlineHere("not on this node")


class NotAnywhere(WellBehaved):
    """Cannot come online on any node."""

    @override
    async def online(self) -> None:
        raise CannotComeOnlineAnywhere("not on any node")


class RefusesToStop(WellBehaved):
    """Never returns from `offline` and `terminate`."""

    @override
    async def offline(self) -> None:
        await asyncio.Event().wait()

    @override
    async def terminate(self) -> None:
        if self.program is not None:
            await asyncio.Event().wait()


class WillNotEnd(WellBehaved):
    """Fails in `terminate` while the file in its property exists.

    Without this property, `terminate` fails until a test calls `control` with the verb `relent`.
    """

    manifest: ClassVar[Manifest] = Manifest(
        name="will_not_end",
        display_name="Will Not End",
        description="For tests.",
        separate_monitor=False,
        properties=(PropertyDefinition(name="obstacle", kind=PropertyKind.STRING, words="a path", default=""),),
        handle_kinds=("process",),
        stop_failure_endangers_data=True,
    )
    can_end = False

    @override
    async def terminate(self) -> None:
        obstacle = str(self.context.properties.get("obstacle") or "")
        is_blocked = os.path.exists(obstacle) if obstacle else not self.can_end  # noqa: ASYNC240, PTH110
        if self.program is not None and self.program.running and is_blocked:
            raise ResourceFailed("it has made up its mind")
        await super().terminate()

    @override
    async def control(self, verb: str, body: Json) -> Json:
        self.can_end = self.can_end or verb == "relent"
        return await super().control(verb, body)


class FailsInside(WellBehaved):
    """Reports a failure inside itself while the file in its property exists. A restart removes the file."""

    manifest: ClassVar[Manifest] = Manifest(
        name="fails_inside",
        display_name="Fails Inside",
        description="For tests.",
        separate_monitor=False,
        properties=(PropertyDefinition(name="fault", kind=PropertyKind.STRING, words="a path", default=""),),
        handle_kinds=("process",),
    )

    @override
    async def online(self) -> None:
        Path(str(self.context.properties["fault"])).unlink(missing_ok=True)  # noqa: ASYNC240
        await super().online()

    @override
    async def is_alive(self) -> bool:
        if Path(str(self.context.properties["fault"])).exists():  # noqa: ASYNC240
            self.context.report_failure("embedded", "a part does not answer")
        else:
            self.context.clear_failure()
        return await super().is_alive()


class DeadInside(WellBehaved):
    """Returns False for every quick and every thorough health check."""

    @override
    async def looks_alive(self) -> bool:
        return False

    @override
    async def is_alive(self) -> bool:
        return False


class WatchesItself(WellBehaved):
    """Detects its failures itself, so that the host need not call the quick health check.

    If `dead` is true, the thorough health check finds a failure. The resource host must never call the quick one of
    this type.
    """

    manifest: ClassVar[Manifest] = replace(WellBehaved.manifest, name="watches_itself", watches_itself=True)
    dead = False

    @override
    async def looks_alive(self) -> bool:
        raise ResourceFailed("it was asked whether it looks alive")

    @override
    async def is_alive(self) -> bool:
        self.context.log("asked whether it is alive")
        return not self.dead and await super().is_alive()

    @override
    async def control(self, verb: str, body: Json) -> Json:
        """Handle `suspect`, which reports a possible failure, and `die`, which lets later checks fail."""
        self.dead = self.dead or verb == "die"
        if verb == "suspect":
            self.context.suspect_failure("a handle was signalled")
        return await super().control(verb, body)


class HearsEverything(WellBehaved):
    """Writes every notice to the cluster log and to the file in its property, then raises an error.

    The resource host must ignore the error of a notice.
    """

    manifest: ClassVar[Manifest] = Manifest(
        name="hears_everything",
        display_name="Hears Everything",
        description="For tests.",
        separate_monitor=False,
        properties=(PropertyDefinition(name="file", kind=PropertyKind.STRING, words="a path", default=""),),
        handle_kinds=("process",),
        characteristics=TypeCharacteristic.DELETE_REQUIRES_ALL_NODES.value,
    )

    def _heard(self, what: str) -> None:
        self.context.log(f"heard: {what}")
        if file_path := str(self.context.properties.get("file") or ""):
            with open(file_path, "a", encoding="utf-8") as file:  # noqa: PTH123 - a line in a test
                file.write(f"{self.context.name}: {what}\n")
        raise ResourceFailed("it does not like that")

    @override
    async def prepare(self) -> None:
        self._heard("may soon come online")

    @override
    async def renamed(self, former: str) -> None:
        self._heard(f"renamed from {former} to {self.context.name}")

    @override
    async def leaving_group(self, group: str) -> None:
        self._heard(f"leaving {group}")

    @override
    async def joining_group(self, group: str) -> None:
        self._heard(f"joining {group}")

    @override
    async def dependency_added(self, resource_id: str, name: str) -> None:
        del resource_id
        self._heard(f"depends on {name}")

    @override
    async def dependency_removed(self, resource_id: str, name: str) -> None:
        del resource_id
        self._heard(f"does not depend on {name}")

    @override
    async def deleted(self) -> None:
        self._heard("deleted")

    @override
    async def close(self) -> None:
        self.context.log("closed")


class NotMaintained(WellBehaved):
    """Does not allow that failed health checks are ignored during maintenance."""

    manifest: ClassVar[Manifest] = replace(WellBehaved.manifest, name="not_maintained", can_be_maintained=False)
