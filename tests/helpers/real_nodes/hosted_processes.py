"""The facility that starts the programs of a resource, without a resource host around it."""

from __future__ import annotations

from collections.abc import Callable, Coroutine, Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from types import MappingProxyType
from typing import NoReturn

from quorate.adapters.process.launcher import Launcher
from quorate.resource_host.facilities.handles import HandlesClient
from quorate.resource_host.facilities.processes import ProcessManager
from quorate.resource_host.facilities.program_socket import ProgramSocket
from quorate.wire.program_requests import ProgramAnswer, ProgramRequest


async def _refuse(request: object) -> NoReturn:
    raise AssertionError(request)


@contextmanager
def hosted_processes(
    directory: Path,
    sentinel: Path | None = None,
    log: Callable[[str], None] = lambda _: None,
    answer: Callable[[ProgramRequest], Coroutine[object, object, ProgramAnswer]] = _refuse,
    environment: Mapping[str, str] = MappingProxyType({}),
) -> Iterator[ProcessManager]:
    """Offer the facility with a valid lease, until the end of the block. `sentinel` is the socket of a sentinel.

    `log` gets the lines that the programs print. `answer` handles their requests to the cluster. `environment` has
    variables for all of them.
    """
    launcher, handles = Launcher(), HandlesClient("test", sentinel)
    socket = ProgramSocket(directory / "socket", answer)
    try:
        yield ProcessManager(
            "r",
            launcher,
            handles,
            lease_is_valid=lambda: True,
            extra_environment=lambda: dict(environment),
            log=log,
            cluster_socket=socket,
        )
    finally:
        socket.close()
        launcher.close()
        handles.close()
