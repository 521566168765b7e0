"""Test a machine on which no node runs: the ports that a node needs, and the disk's fsync latency."""

from __future__ import annotations

import os
import tempfile
import time
from collections.abc import Iterable
from pathlib import Path
from typing import Final

from quorate.files.listening import listening_program
from quorate.model.problems import Problem, error
from quorate.model.quorum.configuration import QuorumStorageKind
from quorate.node.config.paths import FilePaths
from quorate.node.config.settings import Settings
from quorate.node.quorum.storage_check import quorum_storage_problems
from quorate.runtime.threads import in_thread

FSYNC_TEST_WRITE_COUNT: Final = 100
FSYNC_TEST_BLOCK_BYTES: Final = 4096
STORAGE_TIMEOUT_S: Final = 5.0
"""The timeout for a shared directory or disk."""
MAX_FSYNC_TEST_DURATION_S: Final = 2.0
"""The maximum duration of the latency test: no write starts after it."""


def port_conflicts(settings: Settings, addresses: Iterable[str]) -> tuple[Problem, ...]:
    """Return a problem for each TCP port of a node that another program uses at one of these addresses."""
    ports = (settings.api_port, settings.client_port, settings.peer_port, settings.console_port)
    used = {port: program for port in ports for address in addresses if (program := listening_program(address, port))}
    return tuple(error("validation_port_in_use", port=port, program=program) for port, program in used.items())


async def storage_problems(path: str) -> tuple[Problem, ...]:
    """Check that a shared directory supports locks, or a shared disk reservations, as quorum storage requires.

    Return the problems found. A small temporary file is created in a directory; a disk is not modified.
    """
    kind: QuorumStorageKind = "block_device" if await in_thread(Path(path).is_block_device) else "directory"
    return await quorum_storage_problems(kind, path, timeout_s=STORAGE_TIMEOUT_S)


def measure_fsync_latency_ms(file_paths: FilePaths) -> float:
    """Return the mean latency in ms of a small write plus fdatasync, as etcd does for its log.

    The temporary file is in the node's state directory, or its nearest existing parent. Return -1 if this user cannot
    write there.
    """
    directory = file_paths.state
    while not directory.is_dir():
        directory = directory.parent
    try:
        with tempfile.TemporaryFile(dir=directory) as file:
            return _write(file.fileno())
    except OSError:
        return -1.0


def _write(descriptor: int) -> float:
    block = os.urandom(FSYNC_TEST_BLOCK_BYTES)
    began_s, writes, passed_s = time.perf_counter(), 0, 0.0
    while writes < FSYNC_TEST_WRITE_COUNT and passed_s < MAX_FSYNC_TEST_DURATION_S:
        os.write(descriptor, block)
        os.fdatasync(descriptor)
        writes, passed_s = writes + 1, time.perf_counter() - began_s
    return round(1000 * passed_s / writes, 3)
