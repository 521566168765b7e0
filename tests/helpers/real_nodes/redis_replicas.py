"""Three real Redis servers on loopback addresses, and their clients."""

from __future__ import annotations

import asyncio
import contextlib
import os
import pwd
import shutil
import tempfile
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Final

from real_nodes.hosted_processes import hosted_processes

from quorate.files.key_names import HEARTBEAT_KEY_BYTES
from quorate.model.resources.properties import PropertyValue
from quorate.model.resources.resource_type import resolve_properties
from quorate.resource_host.facilities.derived_ca import DerivedCa
from quorate.resources.redis.access import QUORATE_ACL_USER
from quorate.resources.redis.manifest import MANIFEST
from quorate.resources.redis.resource import Redis
from quorate.sdk.memory import MemoryContext, World
from quorate.sdk.replicated_type import Promotion, Replica

PORT: Final = 21_000 + os.getpid() % 1_000  # several test files can run at the same time
KEY: Final = bytes(HEARTBEAT_KEY_BYTES)
"""The key of the cluster from which the CA is derived."""
SECRETS: Final = {"password": 'it\'s a \\ : "$word"'}
NAME = "redis" if shutil.which("redis-server") else "valkey"
TIMEOUT_S: Final = 60.0


def redis(node: int, directory: Path, **properties: PropertyValue) -> Redis:
    given: dict[str, PropertyValue] = {
        "data_directory": str(directory / f"n{node}"),
        "port": PORT,
        "listen_addresses": [f"127.0.0.{node}"],
        "settings": ["maxmemory=64mb"],
        **properties,
    }
    context = MemoryContext(resolve_properties(MANIFEST, given, encrypted=SECRETS), World(), SECRETS)
    context.resource_id, context.node = f"test-{os.getpid()}-{node}", f"n{node}"
    made = Redis(context)
    give_keys(made, KEY)
    return made


def give_keys(replica: Redis, keys: bytes) -> None:
    """Give a node these keys of the cluster. It uses the first one, and accepts all."""
    assert isinstance(replica.context, MemoryContext)
    replica.context.authority = DerivedCa("test", replica.context.node, lambda: keys)


def at(node: int) -> Replica:
    return Replica(f"n{node}", f"127.0.0.{node}")


async def ask(node: int, *command: str, password: str = SECRETS["password"], port: int = PORT) -> str:
    """Return the response to a client, also if it is an error."""
    words = (f"{NAME}-cli", "-h", f"127.0.0.{node}", "-p", str(port), *command)
    client = await asyncio.create_subprocess_exec(
        *words,
        env={**os.environ, "REDISCLI_AUTH": password},
        stdout=asyncio.subprocess.PIPE,
        stderr=asyncio.subprocess.STDOUT,
    )
    return (await client.communicate())[0].decode().strip()


async def administer(replica: Redis, *command: str) -> str:
    """Return the response to an administrator of the node, who can read the password of the cluster's user."""
    password = Path(replica._server.files.password_file).read_text()  # noqa: ASYNC240 - it is in memory
    return await ask(int(replica.context.node[1:]), "--user", QUORATE_ACL_USER, *command, password=password)


async def promote(replica: Redis, generation: int) -> None:
    replica.promotion = Promotion(generation, (), 0)
    await replica.online()


async def order_of(replica: Redis) -> tuple[int, ...]:
    """Return the position of a replica as soon as it is known."""
    async with asyncio.timeout(TIMEOUT_S):
        while (position := await replica.position()) is None:  # noqa: ASYNC110 - a server reports nothing
            await asyncio.sleep(0.05)
    return position.order


async def follows(primary: Redis, node: str) -> None:
    """Wait until a replica has everything that the primary had when this function was called."""
    wanted = await order_of(primary)
    async with asyncio.timeout(TIMEOUT_S):
        while (await primary.followers()).get(node, ()) < wanted:  # noqa: ASYNC110
            await asyncio.sleep(0.05)


@contextlib.asynccontextmanager
async def three_replicas() -> AsyncIterator[tuple[Redis, Redis, Redis]]:
    """Offer three replicas that have no data yet."""
    # The servers write in memory, because a test of the disk would take most of the time.
    directory, user = Path(tempfile.mkdtemp(dir="/dev/shm")), pwd.getpwnam("redis")
    os.chown(directory, user.pw_uid, user.pw_gid)
    made = redis(1, directory), redis(2, directory), redis(3, directory)
    with contextlib.ExitStack() as end:
        try:
            for number, replica in enumerate(made, 1):
                own = Path(end.enter_context(tempfile.TemporaryDirectory()))
                processes = hosted_processes(own, log=lambda line, number=number: print(f"n{number}: {line}"))
                replica.context.processes = end.enter_context(processes)
                await replica.open()
            yield made
        finally:
            for replica in made:
                await replica.terminate()
                await replica.close()
            shutil.rmtree(directory)
