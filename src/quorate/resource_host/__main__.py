"""The entry point of a resource host, the process that starts, monitors and stops resources.

Tests can disable a safety feature by passing `-` as the value of `--lease`, `--holdings` or `--guard`.
"""

from __future__ import annotations

import argparse
import asyncio
import contextlib
import os
import sys
from pathlib import Path
from typing import override

from quorate.adapters.process.capabilities import UNNEEDED_CAPABILITIES
from quorate.adapters.process.syscalls import drop_capabilities
from quorate.resource_host.runner import ResourceHostRunner
from quorate.resource_host.settings import HostSettings
from quorate.runtime.clock import unfrozen_time_s
from quorate.wire.host_channel import EXIT_USAGE
from quorate.wire.lease_page import BadLeasePage


def _optional(text: str) -> str | None:
    return None if text == "-" else text


def _optional_path(text: str) -> Path | None:
    return None if text == "-" else Path(text)


def _settings(arguments: list[str]) -> HostSettings:
    parser = argparse.ArgumentParser(prog="quorate.resource_host", description="Run resources on behalf of the daemon.")
    parser.add_argument("--name", required=True, help="name of this host")
    parser.add_argument("--socket", required=True, type=Path, help="path of the socket for the daemon")
    parser.add_argument("--lease", required=True, type=_optional_path, help="path of the sentinel's lease page, or -")
    parser.add_argument(
        "--holdings",
        required=True,
        type=_optional_path,
        help="path of the sentinel's socket for resource handles, or -",
    )
    parser.add_argument("--guard", default=None, type=_optional, help="name of the address guard's tables, or -")
    parser.add_argument(
        "--secret-keys", default="/nowhere", type=Path, help="path of the node's keys for secret properties"
    )
    parser.add_argument(
        "--heartbeat-keys", default="/nowhere", type=Path, help="path of the keys for the authorities of resources"
    )
    parser.add_argument(
        "--replicas", default="/nowhere", type=Path, help="directory with what the node must know about its replicas"
    )
    parser.add_argument(
        "--start-notes", type=Path, help="directory for the notes of started agents; default: beside the socket"
    )
    parser.add_argument("--stop", nargs="+", default=(), metavar="ID", help="only stop these agents, and exit")
    parser.add_argument("--stop-leftovers", action="store_true", help="only stop what agents have left, and exit")
    given = parser.parse_args(arguments)
    return HostSettings(
        name=given.name,
        socket=given.socket,
        lease=given.lease,
        handles=given.holdings,
        guard=given.guard,
        secret_keys=given.secret_keys,
        heartbeat_keys=given.heartbeat_keys,
        replicas=given.replicas,
        start_notes=given.start_notes or given.socket.with_name("started"),
        stop=tuple(given.stop),
        stops_leftovers=given.stop_leftovers,
    )


async def _serve(settings: HostSettings) -> None:
    """Run the resource host, then exit without waiting for threads and tasks that resource types have left."""
    status = 0
    try:
        runner = ResourceHostRunner(settings)
        sys.stdout = sys.stderr = runner.known_secrets.masked_stderr()
        if not (settings.stop or settings.stops_leftovers):
            await runner.run()
        elif failures := await runner.stop_agents():
            sys.stderr.write("".join(f"{failure}\n" for failure in failures))
            status = 1
    except (OSError, BadLeasePage) as problem:
        print(f"quorate host {settings.name}: {problem}", file=sys.stderr)  # noqa: T201 - it has no other voice yet
        status = EXIT_USAGE
    sys.stderr.flush()
    os._exit(status)


class _PausableLoop(asyncio.SelectorEventLoop):
    """An event loop whose clock stops while the process is suspended, so that a suspension causes no timeouts."""

    @override
    def time(self) -> float:
        """Return the time of the loop, in seconds."""
        return unfrozen_time_s(super().time)


if __name__ == "__main__":
    with contextlib.suppress(OSError):  # a container may forbid the call
        drop_capabilities(UNNEEDED_CAPABILITIES)  # resource programs regain all capabilities when they start
    with asyncio.Runner(loop_factory=_PausableLoop) as loop:
        loop.run(_serve(_settings(sys.argv[1:])))
