"""Test a machine on which no node runs: the ports that a node needs, and the speed of the disk."""

from __future__ import annotations

import os
import tempfile
import time
from collections.abc import Iterable
from pathlib import Path
from typing import Final

from quorate.files.listening import listening_program
from quorate.model.problems import Problem, error
from quorate.model.quorum.configuration import StorageKind
from quorate.node.config.paths import FilePaths
from quorate.node.config.settings import Settings
from quorate.node.quorum.storage_check import quorum_storage_problems
from quorate.runtime.threads import in_thread

WRITES: Final = 100
WRITE_BYTES: Final = 4096
STORAGE_LIMIT_S: Final = 5.0
"""The longest wait for an answer of a shared folder or disk, in seconds."""
LIMIT_S: Final = 2.0
"""No write begins after this time, in seconds."""


def used_ports(settings: Settings, addresses: Iterable[str]) -> tuple[Problem, ...]:
    """Return a problem for each TCP port of a node that another program uses at one of these addresses."""
    ports = (settings.api_port, settings.client_port, settings.peer_port, settings.console_port)
    used = {port: program for port in ports for address in addresses if (program := listening_program(address, port))}
    return tuple(error("validation_port_in_use", port=port, program=program) for port, program in used.items())


async def storage_problems(path: str) -> tuple[Problem, ...]:
    """Return why a shared folder or disk cannot be a quorum storage: no locks, or no reservations.

    A folder gets a small file for a moment. On a disk, nothing is changed.
    """
    kind: StorageKind = "block_device" if await in_thread(Path(path).is_block_device) else "directory"
    return await quorum_storage_problems(kind, path, limit_s=STORAGE_LIMIT_S)


def measure_sync_ms(file_paths: FilePaths) -> float:
    """Return the mean time in ms until a small write is durable, as etcd writes its log.

    The file is in the folder for the state of a node, or where this folder will be made. It is deleted at the end.
    Return -1 if this user cannot write there.
    """
    folder = file_paths.state
    while not folder.is_dir():
        folder = folder.parent
    try:
        with tempfile.TemporaryFile(dir=folder) as file:
            return _write(file.fileno())
    except OSError:
        return -1.0


def _write(descriptor: int) -> float:
    block = os.urandom(WRITE_BYTES)
    began_s, writes, passed_s = time.perf_counter(), 0, 0.0
    while writes < WRITES and passed_s < LIMIT_S:
        os.write(descriptor, block)
        os.fdatasync(descriptor)
        writes, passed_s = writes + 1, time.perf_counter() - began_s
    return round(1000 * passed_s / writes, 3)
