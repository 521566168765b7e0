"""Finds the cause of a PostgreSQL crash in the server log, such as an OOM-killed backend."""

from __future__ import annotations

import contextlib
import os
import re
from functools import partial
from pathlib import Path
from typing import Final

from quorate.files.paths import read_tail
from quorate.resources.postgresql.server.postmaster import CRASH_LOG_FILE
from quorate.sdk.files import SmallFile
from quorate.sdk.resource_type import Failure, ResourceProblem

_KILLED: Final = re.compile(rb"([a-zA-Z][a-zA-Z ]{0,40}) \(PID [0-9]+\) was terminated by signal ([0-9]+)")
_SESSIONS: Final = (b"server process", b"client backend")
"""PostgreSQL's names for a client backend, before and since version 18."""
_PARALLEL: Final = b'background worker "parallel worker"'
_CAUSES: Final = {
    b"9": "; if the kernel has killed it for lack of memory, dmesg says so",
    b"11": ", a segmentation fault",
}
"""The signals that a query can cause. Signal 6 follows a PANIC, which usually means a disk fault."""
LOG_TAIL_BYTES: Final = 256 * 1024
_LOG_FILE: Final = re.compile(rb"[a-z]+ ([^\n\0]+)")


async def find_crash_in_log(directory: Path, data: Path) -> tuple[Failure, str] | None:
    """Search the server log for a process killed by a signal. Return the failure kind and message, or None."""
    log = SmallFile("the log")
    with contextlib.suppress(ResourceProblem):
        found = await log.read(str(directory / CRASH_LOG_FILE), 1000, parse_crash)
        return found or await log.read(str(data / "current_logfiles"), 4096, partial(_collected_crash, data))
    return None


def _collected_crash(data: Path, names: bytes) -> tuple[Failure, str] | None:
    """Search the `logging_collector` log file for a server process killed by a signal. May raise OSError."""
    if (named := _LOG_FILE.match(names)) is None:
        return None
    end = read_tail(str(data / os.fsdecode(named[1])), LOG_TAIL_BYTES)
    lines = end.rpartition(b"database system is ready to accept")[2].splitlines()
    return next(filter(None, (parse_crash(line[:1000]) for line in lines if b"terminated by signal" in line)), None)


def parse_crash(line: bytes) -> tuple[Failure, str] | None:
    """Parse a log line about a killed server process into a failure kind and a message. Else return None."""
    if (found := _KILLED.search(line.replace(_PARALLEL, _SESSIONS[0]))) is None:
        return None
    kind: Failure = "transient" if found[1] in _SESSIONS and found[2] in _CAUSES else "general"
    return kind, f"PostgreSQL has exited, because its {found[0].decode()}{_CAUSES.get(found[2], '')}"
