"""Attacks on the replication of real Redis servers, and new keys."""

from __future__ import annotations

import asyncio
import contextlib
import os
import ssl
from collections.abc import AsyncIterator, Awaitable, Callable
from pathlib import Path

import pytest
from real_nodes.redis_replicas import (
    KEY,
    PORT,
    SECRETS,
    TIMEOUT_S,
    administer,
    ask,
    at,
    give_keys,
    order_of,
    promote,
    redis,
    three_replicas,
)

from quorate.resource_host.facilities.derived_ca import DerivedCa
from quorate.resources.redis.resource import Redis
from quorate.resources.redis.server import EXIT_NO_TLS_SUPPORT
from quorate.sdk.memory import MemoryContext, MemoryProcesses, World
from quorate.sdk.replicated_type import Replica
from quorate.sdk.resource_type import CannotComeOnlineHere, ResourceFailed

TLS_PORT = PORT + 10_000
STRANGER = Replica("n9", "127.0.0.9")
PASSWORD = SECRETS["password"].encode()
Handler = Callable[[asyncio.StreamReader, asyncio.StreamWriter], Awaitable[None]]


@pytest.fixture
async def replicas() -> AsyncIterator[tuple[Redis, Redis, Redis]]:
    async with three_replicas() as made:
        yield made


@contextlib.asynccontextmanager
async def stranger(handle: Handler, port: int, tls: ssl.SSLContext | None = None) -> AsyncIterator[None]:
    """Let another program respond at the address that a replica takes for its primary."""
    connections = list[asyncio.Task[None]]()

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.closing(writer), contextlib.suppress(OSError):
            await handle(reader, writer)

    def accept(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        connections.append(asyncio.create_task(serve(reader, writer)))

    async with await asyncio.start_server(accept, STRANGER.address, port, ssl=tls):
        try:
            yield
        finally:
            for connection in connections:
                connection.cancel()
            await asyncio.gather(*connections, return_exceptions=True)


def impostor(heard: bytearray) -> Handler:
    """Return a server that asks for a password, as a primary does."""

    async def handle(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        heard.extend(await reader.read(4096))
        writer.write(b"-NOAUTH Authentication required.\r\n")
        heard.extend(await reader.read(4096))

    return handle


def listener(heard: bytearray, port: int) -> Handler:
    """Return a server that passes everything on to the first node and back, and keeps a copy."""

    async def copy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        while data := await reader.read(1 << 16):
            heard.extend(data)
            writer.write(data)

    async def handle(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        answers, onward = await asyncio.open_connection(at(1).address, port)
        with contextlib.closing(onward):
            await asyncio.gather(copy(reader, onward), copy(answers, writer))

    return handle


async def until(condition: Callable[[], Awaitable[bool]], *asked: Redis) -> None:
    """Wait for a condition. Meanwhile, ask the replicas for their positions, as their hosts do."""
    async with asyncio.timeout(TIMEOUT_S):
        while True:
            for replica in asked:
                await replica.position()
            if await condition():
                return
            await asyncio.sleep(0.05)


async def arrives(primary: int, standby: int, *asked: Redis) -> None:
    """Write to the primary, and wait until the standby has the change."""
    count = await ask(primary, "INCR", "count")

    async def has_it() -> bool:
        return await ask(standby, "GET", "count") == count

    await until(has_it, *asked)


@pytest.mark.needs("redis")
@pytest.mark.root
async def test_listener_and_impostor_get_neither_data_nor_a_password(
    replicas: tuple[Redis, Redis, Redis], tmp_path: Path
) -> None:
    first, second, _ = replicas
    await first.create()
    await promote(first, 1)
    await ask(1, "SET", "copied", "first secret")
    # Enough for many records of TLS, because some releases of Redis failed only with larger resyncs.
    await ask(1, "EVAL", "for n = 1, 50000 do redis.call('SET', n, redis.sha1hex(n)) end", "0")
    heard, at_client_port = bytearray(), bytearray()
    async with stranger(listener(at_client_port, PORT), PORT), stranger(listener(heard, TLS_PORT), TLS_PORT):
        await second.rebuild(STRANGER)
        await ask(1, "SET", "streamed", "second secret")
        await arrives(1, 2)
        assert f"ip=n2,port={PORT}," in await ask(1, "INFO", "replication")
        await second.seal()
    assert not at_client_port
    assert len(heard) > 1_000_000
    # Each text has at least six bytes. Four given bytes appear in this much ciphertext once in about 2,000 runs.
    assert not [text for text in (PASSWORD, b"AUTH\r\n", b"-NOAUTH", b" secret") if text in heard]

    # The impostor has a certificate of the same cluster, for another resource.
    other = await DerivedCa("other", "n1", lambda: KEY).credentials("quorate_replica")
    (tmp_path / "other.pem").write_text(other.certificate + other.key)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(tmp_path / "other.pem")
    handshakes = asyncio.Semaphore(0)
    tls.sni_callback = lambda *_: handshakes.release()
    heard.clear()
    async with stranger(impostor(heard), PORT), stranger(impostor(heard), TLS_PORT, tls), asyncio.timeout(TIMEOUT_S):
        await second.stand_by(STRANGER)
        for _ in range(2):  # Redis tries again only after the first attempt has failed
            await handshakes.acquire()
        with pytest.raises(ResourceFailed, match="certificate verify failed"):
            await second.rebuild(STRANGER)
    assert not heard
    for own in ((), ("--cert", str(tmp_path / "other.pem"), "--key", str(tmp_path / "other.pem"))):
        assert "PONG" not in await ask(1, "--tls", "--insecure", *own, "PING", port=TLS_PORT)


@pytest.mark.needs("redis")
@pytest.mark.root
async def test_client_can_neither_act_as_a_replica_nor_repoint_one(replicas: tuple[Redis, Redis, Redis]) -> None:
    first, second, _ = replicas
    await first.create()
    await promote(first, 1)
    await administer(first, "CONFIG", "SET", "slowlog-log-slower-than", "0")
    await second.rebuild(at(1))
    forbidden = (
        *("REPLCONF ip-address n3", "REPLICAOF 127.0.0.9 1", "SLAVEOF NO ONE", "FAILOVER", "SHUTDOWN"),
        *("CONFIG GET masterauth", "CONFIG SET tls-replication no", "ACL SETUSER default +@all", "ACL LIST"),
        *("FUNCTION FLUSH", "FUNCTION DELETE quorate", "FUNCTION LOAD REPLACE x", "FUNCTION RESTORE x FLUSH"),
        *("CLIENT KILL TYPE master", "CLIENT UNBLOCK 1", "CLIENT PAUSE 1", "SCRIPT DEBUG SYNC", "MIGRATE a 1 b 0 1"),
    )
    for command in forbidden:
        assert "NOPERM" in await ask(2, *command.split()), command
    for command in ("PSYNC ? -1", "SYNC"):
        assert "NOPERM" in await refusal_of(command), command
    assert "WRONGPASS" in await ask(1, "--user", "quorate_replica", "PING")
    give_keys(first, KEY + os.urandom(len(KEY)))
    await order_of(first)
    log = await ask(1, "SLOWLOG", "GET", "-1")
    passwords = (await first.context.authority.credentials("any")).passwords
    assert "masterauth" in log
    assert not [password for password in (*passwords, first._server._own_password) if password in log]


async def refusal_of(command: str) -> str:
    """Return the first line of the first node's response to a command which `redis-cli` would treat specially."""
    reader, writer = await asyncio.open_connection(at(1).address, PORT)
    with contextlib.closing(writer):
        writer.write(b"*2\r\n$4\r\nAUTH\r\n$%d\r\n%s\r\n%s\r\n" % (len(PASSWORD), PASSWORD, command.encode()))
        assert await reader.readline() == b"+OK\r\n"
        return (await reader.readline()).decode()


@pytest.mark.needs("redis")
@pytest.mark.root
async def test_new_keys_need_no_restart_and_cut_off_a_replica_with_old_keys(
    replicas: tuple[Redis, Redis, Redis],
) -> None:
    first, second, evicted = replicas
    await first.create()
    await promote(first, 1)
    for replica in (second, evicted):
        await replica.rebuild(at(1))

    async def runs() -> list[str]:
        return [line for node in (1, 2) for line in (await ask(node, "INFO", "server")).split() if "run_id" in line]

    before, new = await runs(), os.urandom(len(KEY))
    for keys in (KEY + new, new + KEY, new):
        for replica in (second, first):
            give_keys(replica, keys)
            await order_of(replica)
        await arrives(1, 2)
    assert await runs() == before
    assert (first.problem(), second.problem()) == ("", "")
    assert "sync_full:2" in (await ask(1, "INFO", "stats")).split(), "nobody needs a new copy"
    assert (await first.followers()).keys() == {"n2"}
    assert await ask(3, "GET", "count") != await ask(1, "GET", "count")


@pytest.mark.needs("redis")
@pytest.mark.slow
@pytest.mark.root
async def test_replica_sends_no_password_in_clear_if_the_port_for_tls_is_blocked(
    replicas: tuple[Redis, Redis, Redis],
) -> None:
    """With data that Quorate had not created, a replica once fell back to the client port."""
    first, second, _ = replicas
    await first.create()
    await promote(first, 1)
    await second.rebuild(at(1))
    await second.offline()
    heard = bytearray()
    async with stranger(impostor(heard), PORT):
        with pytest.raises(ResourceFailed, match=f"{TLS_PORT}: Connection refused"):
            await second.rebuild(STRANGER)
    assert not heard


async def test_redis_without_tls_is_reported_with_the_remedy(tmp_path: Path) -> None:
    replica = redis(1, tmp_path)
    assert isinstance(replica.context, MemoryContext)
    replica.context.processes = MemoryProcesses(World(answer_call=lambda *_: (EXIT_NO_TLS_SUPPORT, False)))
    await replica.open()
    with pytest.raises(CannotComeOnlineHere, match="BUILD_TLS=yes"):
        await replica.create()
