"""The responder's side of a validation: take measurements at the initiating machine's request."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable
from typing import BinaryIO, Final

from quorate.model.base import Value, decode, encode, replace
from quorate.model.problems import Refused
from quorate.node.config.paths import FilePaths
from quorate.node.config.settings import Settings, load
from quorate.node.validation.facts import collect_facts, resolve_host_names, wall_time_s
from quorate.node.validation.idle_machine import measure_fsync_latency_ms, port_conflicts, storage_problems
from quorate.node.validation.probes import ProbeListener, send_probes
from quorate.node.validation.protocol import MAX_LINE_BYTES, ListeningMessage
from quorate.node.validation.shared_disks import ReservationTest, disk_busy_reasons, reservation_keys
from quorate.node.validation.shared_locks import LockTest
from quorate.runtime.threads import in_thread
from quorate.schema.probes import ProbePlan
from quorate.schema.validation import MachineInventory

IDLE_TIMEOUT_S: Final = 60.0
"""The responder stops listening if the initiating machine sends nothing for this long."""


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
        in_thread(port_conflicts, settings, [one.address for one in facts.addresses]),
        in_thread(measure_fsync_latency_ms, file_paths),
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
    try:
        await listener.start()
        reserved = {}
        if is_first:
            await in_thread(locks.hold)
            reserved = await in_thread(disks.hold)
        send(ListeningMessage(names=await resolve_host_names(target.host_name for target in plan.machines)))
        if await _next_line(lines):
            tried = await in_thread(locks.try_acquire) if not is_first else {}
            reserved = await in_thread(disks.try_reserve) if plan.own else reserved
            sent = await send_probes(plan, {one.address: one.mtu for one in facts.addresses})
            send(replace(sent, locks=tried, reservations=reserved))
        if await _next_line(lines):
            await in_thread(disks.close)  # before the response, after which this command may be killed
            send(listener.heard())
    finally:
        listener.stop()
        await in_thread(disks.close)
        await in_thread(locks.close)


async def _next_line(lines: asyncio.StreamReader) -> bytes:
    """Return the next message, or empty bytes if the initiator has gone."""
    try:
        async with asyncio.timeout(IDLE_TIMEOUT_S):
            return await lines.readline()
    except TimeoutError:
        return b""
