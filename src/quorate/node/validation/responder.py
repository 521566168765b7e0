"""Run the checks of `quorate validate` on this machine, at the request of the machine that runs the command."""

from __future__ import annotations

import asyncio
import contextlib
import os
import tempfile
import time
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import BinaryIO, Final

from quorate.files.listening import listening_program
from quorate.model.base import Value, decode, encode, replace
from quorate.model.problems import Problem, Refused, error
from quorate.model.quorum.configuration import QuorumStorageKind
from quorate.node.config.paths import FilePaths
from quorate.node.config.settings import Settings, load
from quorate.node.quorum.storage_check import quorum_storage_problems
from quorate.node.validation.fabric import temporary_fabric
from quorate.node.validation.facts import collect_facts, resolve_host_names, wall_time_s
from quorate.node.validation.probes import ProbeListener, send_probes
from quorate.node.validation.protocol import MAX_LINE_BYTES, ListeningMessage
from quorate.node.validation.shared_disks import ReservationTest, disk_busy_reasons, reservation_keys
from quorate.node.validation.shared_locks import LockTest
from quorate.runtime import file_status
from quorate.runtime.threads import in_thread
from quorate.schema.probes import ProbePlan
from quorate.schema.validation import MachineInventory

IDLE_TIMEOUT_S: Final = 60.0
"""The responder stops listening if the initiating machine sends nothing for this long."""
FSYNC_TEST_WRITE_COUNT: Final = 100
FSYNC_TEST_BLOCK_BYTES: Final = 4096
SHARED_STORAGE_TEST_TIMEOUT_S: Final = 5.0
MAX_FSYNC_TEST_DURATION_S: Final = 2.0


async def examine_machine(file_paths: FilePaths, storage: Iterable[str] = ()) -> MachineInventory:
    """Collect this machine's facts for `quorate validate`.

    If it is not a node yet, also test its ports, its fsync latency, and the shared directories and disks in `storage`.
    """
    facts = await collect_facts(file_paths)
    if facts.cluster:
        return facts
    try:
        settings = load(file_paths.settings)
    except Refused:
        settings = Settings()  # the facts contain the problems of the settings
    ports, sync_ms = await asyncio.gather(
        in_thread(_port_conflicts, settings, [one.address for one in facts.addresses]),
        in_thread(_measure_fsync_latency_ms, file_paths),
    )
    unfit = [problem for path in storage for problem in await storage_problems(path)]
    disks, keys = await in_thread(disk_busy_reasons, storage), await in_thread(reservation_keys, storage)
    problems = (*facts.problems, *ports)
    return replace(facts, problems=problems, storage_problems=tuple(unfit), storage=keys, disks=disks, sync_ms=sync_ms)


async def run_responder_on_pipes(
    file_paths: FilePaths, storage: Iterable[str], source: BinaryIO, output: BinaryIO
) -> None:
    """Take part in a validation over standard input and output, until the initiator closes them."""
    lines = asyncio.StreamReader(limit=MAX_LINE_BYTES)
    loop = asyncio.get_running_loop()
    await loop.connect_read_pipe(lambda: asyncio.StreamReaderProtocol(lines), source)

    def send(line: bytes) -> None:
        output.write(line)
        output.flush()

    await run_responder(file_paths, storage, lines, send)


async def run_responder(
    file_paths: FilePaths, storage: Iterable[str], lines: asyncio.StreamReader, write: Callable[[bytes], None]
) -> None:
    """Run the responder side of `quorate validate`: read requests from `lines`, and send responses with `write`."""

    def send(value: Value) -> None:
        write(encode(value) + b"\n")

    facts = await examine_machine(file_paths, storage)
    send(replace(facts, wall_time_s=wall_time_s()))
    if not (line := await _next_line(lines)):
        return
    plan = decode(line, ProbePlan, "plan")
    listener, locks = ProbeListener(plan), LockTest(storage, plan.secret)
    disks = await in_thread(ReservationTest, plan.disks, plan.secret, plan.own)
    is_first = plan.own == 0 and not plan.has_nodes  # otherwise, a node holds the locks
    fabric = contextlib.ExitStack()
    try:
        fabric_problem = fabric.enter_context(temporary_fabric(plan))
        await listener.start()
        reserved = {}
        if is_first:
            await in_thread(locks.hold)
            reserved = await in_thread(disks.hold)
        names = await resolve_host_names(target.host_name for target in plan.machines)
        send(ListeningMessage(names=names, fabric_problem=fabric_problem))
        if await _next_line(lines):
            tried = await in_thread(locks.try_acquire) if not is_first else {}
            reserved = await in_thread(disks.try_reserve) if plan.own else reserved
            sent = await send_probes(plan, {one.address: one.mtu for one in facts.addresses})
            send(replace(sent, locks=tried, reservations=reserved))
        if await _next_line(lines):
            fabric.close()
            await in_thread(disks.close)  # before the response, after which this command may be killed
            send(listener.heard())
    finally:
        listener.stop()
        fabric.close()
        await in_thread(disks.close)
        await in_thread(locks.close)


async def _next_line(lines: asyncio.StreamReader) -> bytes:
    try:
        async with asyncio.timeout(IDLE_TIMEOUT_S):
            return await lines.readline()
    except TimeoutError:
        return b""


def _port_conflicts(settings: Settings, addresses: Iterable[str]) -> tuple[Problem, ...]:
    ports = (settings.api_port, settings.client_port, settings.peer_port, settings.console_port, settings.metrics_port)
    used = {port: program for port in ports for address in addresses if (program := listening_program(address, port))}
    return tuple(error("validation_port_in_use", port=port, program=program) for port, program in used.items())


async def storage_problems(path: str) -> tuple[Problem, ...]:
    """Return the problems that make the shared directory or disk at `path` unfit as quorum storage.

    A directory must support file locks, and a disk SCSI reservations. The check leaves nothing behind.
    """
    kind: QuorumStorageKind = (
        "block_device" if await in_thread(file_status.is_block_device, Path(path)) else "directory"
    )
    return await quorum_storage_problems(kind, path, timeout_s=SHARED_STORAGE_TEST_TIMEOUT_S)


def _measure_fsync_latency_ms(file_paths: FilePaths) -> float:
    """Return the mean latency in ms of a small write plus fdatasync, the pattern of etcd's WAL.

    The test uses a temporary file in the node's state directory, or in the nearest parent that exists. Return -1 if the
    file cannot be written.
    """
    directory = file_paths.state
    while not file_status.is_dir(directory):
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
