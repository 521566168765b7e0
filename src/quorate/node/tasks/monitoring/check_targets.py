"""Probe the targets of a node health check. A target that hangs or cannot be probed counts as failed."""

from __future__ import annotations

import asyncio
import contextlib
import os
import pwd
from functools import partial
from typing import Final, assert_never

from quorate.adapters.kernel.interfaces import RouteSocket
from quorate.adapters.kernel.ping import ping
from quorate.files.path_permissions import UNSAFE_PROGRAM_HINT, writable_code_problem
from quorate.model.cluster.checks import CheckSpec, FreeSpaceCheck, LinkCheck, PingCheck, parse_target
from quorate.model.resources.health_check import CommandCheck, HttpCheck, TcpCheck
from quorate.model.text.amounts import format_amount, format_size
from quorate.model.text.error_lines import error_lines
from quorate.runtime.child_programs import ChildProgram
from quorate.runtime.connection_errors import describe_os_error
from quorate.runtime.disk_executor import DiskExecutor, DiskNotResponding
from quorate.runtime.process_setup import minimal_environment
from quorate.runtime.service_checks import probe_http, probe_tcp
from quorate.runtime.tasks import start_task

MAX_ERROR_TEXT_LENGTH: Final = 300


class CheckProber:
    """Probes the targets of one node health check, such as URLs, TCP ports or commands."""

    def __init__(self, spec: CheckSpec) -> None:
        self._spec = spec
        self._timeout_s = spec.timeout_ms / 1000
        # A call on a dead mount cannot be cancelled. It keeps its thread, and no further call starts.
        self._threads = {text: DiskExecutor(text, 2 * self._timeout_s) for text in spec.targets}

    async def probe(self) -> str:
        """Probe all targets concurrently. Return "" as soon as one succeeds. If all fail, return their errors."""
        tasks = [start_task(self._problem(text), f"check {self._spec.name}") for text in self._spec.targets]
        try:
            for done in asyncio.as_completed(tasks):
                if not await done:
                    return ""
        finally:
            for task in tasks:
                task.cancel()
            await asyncio.wait(tasks)
        text = "; ".join(f"{target}: {task.result()}" for target, task in zip(self._spec.targets, tasks, strict=True))
        return "".join(one if one.isprintable() else " " for one in text[:MAX_ERROR_TEXT_LENGTH])

    async def _problem(self, text: str) -> str:
        try:
            has_own_timeout = isinstance(parse_target(text), HttpCheck | TcpCheck)  # their message names both ends
            async with asyncio.timeout(None if has_own_timeout else self._timeout_s):
                return await self._try(text)
        except TimeoutError, DiskNotResponding:
            return f"no response within {format_amount(self._spec.timeout_ms, 'ms')}"
        except Exception as cause:  # noqa: BLE001 - otherwise the last result would stay for ever
            return describe_os_error(cause)

    async def _try(self, text: str) -> str:
        match target := parse_target(text):
            case None:
                return "it has a wrong form"
            case HttpCheck(url):
                return await probe_http(url, self._timeout_s)
            case TcpCheck(host, port):
                return await probe_tcp(host, port, self._timeout_s)
            case PingCheck(address):
                await ping(address)
            case LinkCheck(interface):
                return _link_problem(interface)
            case FreeSpaceCheck():
                return await self._threads[text].run(partial(_space_problem, target))
            case CommandCheck(arguments):
                return await self._threads[text].run(
                    partial(_command_problem, arguments, self._spec.user, self._timeout_s)
                )
            case _ as unreachable:
                assert_never(unreachable)
        return ""


def _link_problem(name: str) -> str:
    with contextlib.closing(RouteSocket()) as interfaces:
        link = next((one for one in interfaces.links() if one.name == name), None)
    return "there is no such interface" if link is None else "" if link.has_link else "the interface has no link"


def _space_problem(target: FreeSpaceCheck) -> str:
    disk = os.statvfs(target.directory)
    free, used = disk.f_bavail * disk.f_frsize, (disk.f_blocks - disk.f_bfree) * disk.f_frsize
    percent = 100 * free // max(free + used, 1)
    is_enough = free >= target.size_bytes and percent >= target.percent
    return "" if is_enough else f"only {format_size(free)} ({percent} %) are free"


def _command_problem(arguments: tuple[str, ...], user: str, timeout_s: float) -> str:
    try:
        account = pwd.getpwnam(user)
    except KeyError:
        return f"this node has no user {user}"
    if account.pw_uid == 0 and (reason := writable_code_problem(arguments)):
        return f"it must not run as root, because {reason}; {UNSAFE_PROGRAM_HINT}"
    result = ChildProgram(
        arguments,
        timeout_s=timeout_s,
        max_bytes=MAX_ERROR_TEXT_LENGTH,
        keep_tail=True,
        errors="in output",
        environment=minimal_environment(account),
        directory="/",
        user=account,
        must_reap=True,
    ).run_blocking()
    last = error_lines(result.output.decode(errors="replace"))
    return "" if result.status == 0 else f"it {result.summary}" + (f": {last}" if last else "")
