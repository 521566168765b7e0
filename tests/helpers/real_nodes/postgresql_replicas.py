"""Three real PostgreSQL servers on loopback addresses, and clients that count their commits."""

from __future__ import annotations

import asyncio
import contextlib
import os
import shutil
import tempfile
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Final

from real_nodes.hosted_processes import hosted_processes
from servers.postgresql_programs import PROGRAM_DIRECTORY, PROGRAMS, VERSION

from quorate.model.resources.properties import PropertyValue
from quorate.model.resources.resource_type import resolve_properties
from quorate.resource_host.facilities.derived_ca import DerivedCa
from quorate.resources.postgresql.config.manifest import MANIFEST, Settings
from quorate.resources.postgresql.resource import Postgresql
from quorate.sdk.memory import MemoryContext, MemoryValues, World
from quorate.sdk.replicated_type import Promotion, Replica, ReplicaPosition

PORT: Final = 20_000 + os.getpid() % 10_000  # two clones of the project can run this file at the same time
KEY: Final = bytes(range(32))
TIMEOUT_S: Final = 60.0


def postgresql(node: int, directory: Path, **properties: PropertyValue) -> Postgresql:
    given: dict[str, PropertyValue] = {
        "data_directory": str(directory / f"n{node}"),
        "bin_directory": PROGRAM_DIRECTORY,
        "port": PORT,
        "listen_addresses": [f"127.0.0.{node}"],
        "access": ["host all all 127.0.0.0/8 trust"],
        "settings": ["shared_buffers=16MB"],
        "preload": ["pg_stat_statements"],
        **properties,
    }
    context = MemoryContext(resolve_properties(MANIFEST, given), World())
    context.resource_id, context.node = f"test-{os.getpid()}-{node}", f"n{node}"
    replica = Postgresql(context)
    use_keys(replica, KEY)
    return replica


def use_keys(replica: Postgresql, *keys: bytes) -> None:
    """Give a node these shared keys. It uses the first one, and accepts all."""
    assert isinstance(replica.context, MemoryContext)
    replica.context.authority = DerivedCa("db", replica.context.node, lambda: b"".join(keys))


class Replicas:
    """Three nodes with a replica each, numbered from 1."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self._nodes: dict[int, Postgresql] = {}
        self._end = contextlib.ExitStack()

    def __getitem__(self, node: int) -> Postgresql:
        return self._nodes[node]

    async def open(self) -> None:
        values = MemoryValues()
        for number in (1, 2, 3):
            replica = self._nodes[number] = postgresql(number, self.directory)
            own = self.directory / f"host{number}"
            own.mkdir()
            processes = hosted_processes(own, log=lambda line, number=number: print(f"n{number}: {line}"))
            replica.context.processes = self._end.enter_context(processes)
            replica.context.stored_values = values
            await replica.open()

    async def close(self) -> None:
        for replica in self._nodes.values():
            await replica.offline()  # a server that is killed leaves shared memory, which its next start removes
            await replica.close()
        self._end.close()

    async def promote(self, node: int, generation: int, *members: int) -> None:
        """Bring a replica online as primary, while the others begin to follow it."""
        names = tuple(f"n{member}" for member in members)
        self[node].context.token = generation
        self[node].promotion = Promotion(generation, names, 1 if members else 0)
        await asyncio.gather(self[node].online(), *(self[member].stand_by(at(node)) for member in members))

    async def start(self, *standbys: int) -> None:
        """Create a database on the first node, and let these nodes follow it. One of them must have each change."""
        await self[1].create()
        await self.promote(1, 1)
        for node in standbys:
            await self[node].rebuild(at(1))
        await self[1].acknowledge_by(tuple(f"n{node}" for node in standbys), 1)

    async def sealed_positions(self, *nodes: int) -> dict[int, ReplicaPosition]:
        """Seal these replicas, and return their positions."""
        found = {}
        for node in nodes:
            await self[node].seal()
            position = await self[node].position()
            assert position is not None
            found[node] = position
        return found


def at(node: int) -> Replica:
    return Replica(f"n{node}", f"127.0.0.{node}")


class Writers:
    """Clients that write one row after the other, and record which rows were acknowledged."""

    def __init__(self, count: int = 4) -> None:
        self.acknowledged: set[int] = set()
        self._count = count
        self._next = 0
        self._tasks: list[asyncio.Task[None]] = []
        self._more = asyncio.Event()

    def start(self, node: int) -> None:
        self._tasks = [asyncio.create_task(self._write(node)) for _ in range(self._count)]

    async def _write(self, node: int) -> None:
        words = (*psql(node), "-v", "ON_ERROR_STOP=1")
        pipe = asyncio.subprocess.PIPE
        client = await asyncio.create_subprocess_exec(*words, stdin=pipe, stdout=pipe, stderr=pipe)
        assert client.stdin is not None
        assert client.stdout is not None
        try:
            while True:
                self._next += 1
                row = self._next
                client.stdin.write(f"INSERT INTO written VALUES ({row});\n".encode())
                if await client.stdout.readline() != b"INSERT 0 1\n":
                    return
                self.acknowledged.add(row)
                self._more.set()
        finally:
            with contextlib.suppress(ProcessLookupError):
                client.kill()
            await client.communicate()

    async def more(self, rows: int = 20) -> None:
        """Wait until more rows were acknowledged."""
        wanted = len(self.acknowledged) + rows
        async with asyncio.timeout(TIMEOUT_S):
            while len(self.acknowledged) < wanted:
                self._more.clear()
                await self._more.wait()

    async def stop(self) -> None:
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)

    async def lost(self, node: int) -> set[int]:
        """Return the acknowledged rows that a primary does not have."""
        acknowledged = set(self.acknowledged)
        rows = await ask(node, "SELECT * FROM written")
        return acknowledged - {int(row) for row in rows.split()}


def lines_of(replica: Postgresql) -> str:
    """Return what the type has written to the cluster log."""
    return "\n".join(replica.context.lines)


def psql(node: int, database: str = "postgres") -> tuple[str, ...]:
    return (f"{PROGRAMS}/psql", "-XAt", f"host=127.0.0.{node} port={PORT} user=postgres dbname={database}")


async def readers_of(replica: Postgresql) -> bool:
    """Return True if a client reads from this replica."""
    return bool(await replica._server.query("SELECT FROM pg_stat_activity WHERE query LIKE '%sleep(1000)%written'"))


def fill(file: Path) -> None:
    """Write to a file until its disk is full."""
    with contextlib.suppress(OSError), file.open("wb") as opened:
        while True:
            opened.write(bytes(1 << 20))


async def execute(*words: str) -> None:
    """Run a program, which must succeed."""
    assert await (await asyncio.create_subprocess_exec(*words)).wait() == 0


async def ask(node: int, statement: str, database: str = "postgres") -> str:
    """Return the response to a client, also if it is an error."""
    pipe, both = asyncio.subprocess.PIPE, asyncio.subprocess.STDOUT
    client = await asyncio.create_subprocess_exec(*psql(node, database), "-c", statement, stdout=pipe, stderr=both)
    return (await client.communicate())[0].decode()


@contextlib.asynccontextmanager
async def three_replicas() -> AsyncIterator[Replicas]:
    # The servers write in memory, because a test of the disk would take most of the time.
    directory = tempfile.mkdtemp(dir="/dev/shm")
    os.chmod(directory, 0o755)  # noqa: PTH101 - no method of a path in a coroutine
    opened = Replicas(Path(directory))
    try:
        await opened.open()
        yield opened
    finally:
        await opened.close()
        shutil.rmtree(directory)


def change(replica: Postgresql, **properties: PropertyValue) -> None:
    """Change properties, as the resource host does."""
    assert isinstance(replica.context, MemoryContext)
    replica.context.properties = {**replica.context.properties, **properties}


def allow_alter_system(replicas: Replicas, version: str = VERSION) -> None:
    """Let a test use ALTER SYSTEM, which is turned off from PostgreSQL 17. Call this before the servers start."""
    for node in (1, 2, 3) if version >= "17" else ():
        change(replicas[node], settings=[*replicas[node].read_settings(Settings).settings, "allow_alter_system=on"])


async def watch_until(replica: Postgresql, node: int, statement: str, answer: str) -> None:
    """Query a standby as the resource host does, until a client gets this response from the node."""
    async with asyncio.timeout(3 * TIMEOUT_S):
        while answer not in await ask(node, statement):
            await replica.position()
            assert await replica.fits()
