"""A resource type with many faults, as people make them. A resource has the fault that its property names."""

from __future__ import annotations

import asyncio
import os
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Awaitable, Callable
from typing import Any, ClassVar, override

from misbehaving_types import WellBehaved

from quorate.model.resources.properties import PropertyDefinition, PropertyKind
from quorate.model.resources.resource_type import Manifest
from quorate.sdk.resource_type import Context, ResourceFailed

MEBIBYTE = 1 << 20


def raises(_: Faulty) -> None:
    raise ZeroDivisionError("of its own")


def ends_python(_: Faulty) -> None:
    sys.exit("of its own")


def raises_cancelled(_: Faulty) -> None:
    """Raise what `await` raises for a task that the type itself has cancelled."""
    raise asyncio.CancelledError


def raises_much_text(_: Faulty) -> None:
    raise ResourceFailed("much text " * MEBIBYTE)


def raises_unreadable_text(_: Faulty) -> None:
    """Raise an error with the name of a file that is not valid UTF-8."""
    raise ResourceFailed("cannot read " + os.fsdecode(b"caf\xe9"))


def reports_without_end(of: Faulty) -> None:
    for step in range(20_000):
        of.context.log("again")
        of.context.report_progress("again", step)


def reports_numbers(of: Faulty) -> None:
    of.context.log(5)
    of.context.report_progress(5)
    of.context.lock(5)


def changes_directory(_: Faulty) -> None:
    os.chdir("/proc/self/fd")


def starts_threads(_: Faulty) -> None:
    for _number in range(20):
        threading.Thread(target=time.sleep, args=(86400,)).start()


def blocks_on_signal(_: Faulty) -> None:
    """Block the event loop after SIGUSR1, while no method of the type runs."""
    asyncio.get_running_loop().add_signal_handler(signal.SIGUSR1, time.sleep, 86400)


def closes_descriptors(_: Faulty) -> None:
    os.closerange(3, 1024)


def takes_memory(_: Faulty) -> None:
    bytearray(4096 * MEBIBYTE)


async def forks_without_end(_: Faulty) -> None:
    while True:
        if os.fork() == 0:
            time.sleep(86400)  # noqa: ASYNC251 - the child only exists
        await asyncio.sleep(0)  # all forks in one callback would count as a blocked event loop


def starts_program_itself(_: Faulty) -> None:
    subprocess.Popen(
        ("/bin/sleep", "86400"),
        env={**os.environ, "FAULTY_TYPE": "1"},
        start_new_session=True,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
    )


class Faulty(WellBehaved):
    """Runs a program, and has one fault: `online raises` calls the function `raises` above in `online`.

    The fault can also be what the method returns, for example `is_alive returns 5`, or `never returns`.
    """

    manifest: ClassVar[Manifest] = Manifest(
        name="faulty",
        display_name="Faulty",
        description="For tests.",
        properties=(PropertyDefinition(name="fault", kind=PropertyKind.STRING, words="method and fault", default=""),),
        handle_kinds=("process",),
    )

    def __init__(self, context: Context) -> None:
        super().__init__(context)
        if self._fault("init"):
            raise ZeroDivisionError("of its own")

    def _fault(self, method: str) -> str:
        where, _, fault = str(self.context.properties["fault"]).partition(" ")
        return fault if where == method else ""

    async def _do(self, method: str, work: Callable[[], Awaitable[Any]]) -> Any:
        fault = self._fault(method)
        if fault == "never returns":
            await asyncio.Event().wait()
        if fault.startswith("returns"):
            return {"5": 5, "nothing": None, "an object": object(), "much": "much" * MEBIBYTE}[fault[8:]]
        if fault and asyncio.iscoroutine(result := globals()[fault](self)):
            await result
        return await work()

    @override
    async def open(self) -> None:
        await self._do("open", super().open)

    @override
    async def prepare(self) -> None:
        await self._do("prepare", super().prepare)

    @override
    async def probe(self) -> str:
        found: str = await self._do("probe", super().probe)
        return found

    @override
    async def online(self) -> None:
        await self._do("online", super().online)

    @override
    async def offline(self) -> None:
        await self._do("offline", super().offline)

    @override
    async def terminate(self) -> None:
        await self._do("terminate" if self.program is not None else "", super().terminate)

    @override
    async def looks_alive(self) -> bool:
        alive: bool = await self._do("looks_alive", super().looks_alive)
        return alive

    @override
    async def is_alive(self) -> bool:
        alive: bool = await self._do("is_alive", super().is_alive)
        return alive

    @override
    async def control(self, verb: str, body: Any) -> Any:
        return await self._do("control", lambda: super(Faulty, self).control(verb, body))
