"""The resource type PostgreSQL with three real servers on loopback addresses, and clients that count their commits."""

from __future__ import annotations

import asyncio
import os
import pwd
import random
import shutil
import subprocess
import sys
from collections.abc import AsyncIterator
from pathlib import Path
from socket import create_server

import pytest
from in_soak import variant
from own_user import OWN_USER
from promises import check_nothing_lost
from real_nodes.postgresql_replicas import (
    PORT,
    TIMEOUT_S,
    Replicas,
    Writers,
    allow_alter_system,
    ask,
    at,
    change,
    execute,
    fill,
    lines_of,
    postgresql,
    readers_of,
    three_replicas,
    watch_until,
)
from servers.postgresql_programs import PROGRAMS, VERSION

from quorate.cli.property_values import parse_properties
from quorate.model.problems import Refused
from quorate.model.resources.properties import PropertyValue
from quorate.resources.postgresql.config.manifest import MANIFEST
from quorate.resources.postgresql.server.positions import format_lsn, parse_lsn
from quorate.resources.postgresql.server.session import QueryFailed
from quorate.sdk.memory import MemoryContext
from quorate.sdk.replicated_type import Promotion
from quorate.sdk.resource_type import CannotComeOnlineAnywhere, CannotComeOnlineHere, ResourceFailed, ResourceProblem


@pytest.fixture
async def replicas() -> AsyncIterator[Replicas]:
    async with three_replicas() as opened:
        yield opened


@pytest.mark.needs("postgresql")
async def test_wrong_properties_and_foreign_files_change_nothing(tmp_path: Path) -> None:
    foreign = tmp_path / "n1"
    foreign.mkdir()
    (foreign / "letters").touch()
    replica = postgresql(1, tmp_path, user=OWN_USER)
    await replica.open()
    with pytest.raises(CannotComeOnlineHere, match="no database"):
        await replica.create()
    (foreign / "PG_VERSION").write_text("13\n")
    with pytest.raises(CannotComeOnlineHere, match="PostgreSQL 13"):
        await replica.create()
    assert [check.code for check in await replica.check_node() if not check.passed] == ["data_version"]
    assert sorted(os.listdir(tmp_path) + os.listdir(foreign)) == ["PG_VERSION", "letters", "n1"]  # noqa: PTH208
    with pytest.raises(CannotComeOnlineAnywhere, match="not chosen"):
        await replica.online()
    with pytest.raises(Refused, match="cannot set FSync, wal_level"):
        postgresql(1, tmp_path, settings=["work_mem=8MB", "FSync =off", "wal_level=minimal"])


@pytest.mark.needs("postgresql")
async def test_takeover_never_creates_or_empties_a_database(tmp_path: Path) -> None:
    replica = postgresql(1, tmp_path, user=OWN_USER, take_over=True)
    await replica.open()
    assert not await replica.has_data()
    with pytest.raises(CannotComeOnlineHere, match="no node has a database"):
        await replica.create()
    assert os.listdir(tmp_path) == []  # noqa: PTH208 - no method of a path in a coroutine

    # Somebody has restored a backup where a deleted resource had begun a base backup.
    (tmp_path / "n1").mkdir()
    (tmp_path / "n1/PG_VERSION").write_text(f"{VERSION}\n")
    (tmp_path / "n1.incomplete").write_text("a former resource")
    assert await replica.has_data()
    with pytest.raises(CannotComeOnlineHere, match="did not finish its base backup"):
        await replica.create()
    (tmp_path / "n1.incomplete").write_text(replica.context.resource_id)
    assert not await replica.has_data()


def test_entry_of_a_list_can_contain_a_comma() -> None:
    given = parse_properties("--set", [r"settings=work_mem=8MB,search_path=a\,public"], MANIFEST.find)
    assert given == {"settings": ["work_mem=8MB", "search_path=a,public"]}


@pytest.mark.needs("postgresql")
@pytest.mark.root
async def test_lasting_connection_is_renewed_when_it_is_lost_or_silent(replicas: Replicas) -> None:
    await replicas[1].create()
    await replicas.promote(1, 1)
    server = replicas[1]._server

    async def session() -> int:
        ((process,),) = await server.query("SELECT pg_backend_pid()")
        return int(process)

    first = await session()
    assert await session() == first
    await ask(1, f"SELECT pg_terminate_backend({first}, 10000)")
    second = await session()
    assert second != first
    with pytest.raises(QueryFailed, match="no response within"):
        await server.query("SELECT pg_sleep(60)", timeout_s=0.1)
    assert await session() not in {first, second}


@pytest.mark.needs("postgresql")
@variant
@pytest.mark.root
async def test_only_a_server_whose_main_process_hangs_is_not_alive(replicas: Replicas) -> None:
    first = replicas[1]
    allow_alter_system(replicas)
    await first.create()
    await replicas.promote(1, 1)
    await ask(1, "ALTER SYSTEM SET superuser_reserved_connections = 0")
    await ask(1, "ALTER SYSTEM SET max_connections = 4")
    await first.terminate()
    await first.online()

    async def use_a_connection() -> None:
        while "too many clients" in await ask(1, "SELECT pg_sleep(600)"):
            pass  # the client below had the last connection for a moment

    busy = [asyncio.create_task(use_a_connection()) for _ in range(3)]
    while "too many clients" not in await ask(1, "SELECT 1"):
        pass
    assert await first.looks_alive()
    assert await first.is_alive()
    await first._server.run(
        "/bin/sh", "-c", 'kill -STOP "$(head -n 1 "$0")"', f"{replicas.directory}/n1/postmaster.pid"
    )
    assert not await first.looks_alive()
    with pytest.raises(ResourceFailed, match="main process of PostgreSQL hangs"):
        await first.is_alive()
    await first.terminate()
    await asyncio.gather(*busy)


@pytest.mark.needs("postgresql")
@variant
@pytest.mark.root
async def test_lock_file_of_an_interrupted_start_does_not_prevent_the_next_one(replicas: Replicas) -> None:
    """A node lost power before its server had written the socket into the file. The server never started again."""
    first, data = replicas[1], replicas.directory / "n1"
    await first.create()
    await replicas.promote(1, 1)
    await first.offline()

    def leave(text: str) -> None:
        (data / "postmaster.pid").write_text(text)
        shutil.chown(data / "postmaster.pid", "postgres")

    # In a new namespace, one of the first numbers belongs to another process of the start.
    for text in (*(f"{number}\n{data}\n1\n{PORT}\n\n" for number in range(2, 20)), ""):
        leave(text)
        await first._server.start(standby=False)
        await first._server.wait_until_ready()
        await first._server.stop()
    leave("")
    await first._rebuilder.leave_standby_mode()


@pytest.mark.needs("postgresql")
@pytest.mark.root
async def test_old_lock_file_does_not_force_a_base_backup(replicas: Replicas) -> None:
    await replicas.start(2)
    await replicas.sealed_positions(2)
    await ask(1, "SET synchronous_commit = local; CREATE TABLE unsent (id int)")
    await replicas[1].terminate()
    (replicas.directory / "n1/postmaster.pid").write_text("")
    await replicas.promote(2, 2)
    await ask(2, "CREATE TABLE written (id int)")
    await replicas[1].rebuild(at(2))
    assert "getting a base backup" not in lines_of(replicas[1])


@pytest.mark.needs("postgresql")
@pytest.mark.root
async def test_foreign_server_without_a_socket_keeps_its_lock_file(replicas: Replicas) -> None:
    first, data = replicas[1], replicas.directory / "n1"
    await first.create()
    await replicas.promote(1, 1)
    await first.offline()
    control = ("setpriv", "--reuid=postgres", "--regid=postgres", "--clear-groups", f"{PROGRAMS}/pg_ctl", f"-sD{data}")
    await execute(*control, "-o", f"-k '' -h 127.0.0.2 -p {PORT}", "-l", f"{data}/foreign.log", "start")
    try:
        before = (data / "postmaster.pid").read_text()
        with pytest.raises(CannotComeOnlineHere, match="still runs"):
            await first._server.start(standby=False)
        assert (data / "postmaster.pid").read_text() == before
    finally:
        await execute(*control, "stop")


@pytest.mark.needs("postgresql")
@pytest.mark.root
async def test_standby_that_was_restarted_by_hand_keeps_its_lock_and_its_signal_file(replicas: Replicas) -> None:
    await replicas.start(2)
    second, data = replicas[2], replicas.directory / "n2"
    await second.offline()
    control = ("setpriv", "--reuid=postgres", "--regid=postgres", "--clear-groups", f"{PROGRAMS}/pg_ctl", f"-sD{data}")
    await execute(*control, "-l", f"{data}/foreign.log", "restart")
    try:
        before = (data / "postmaster.pid").read_text()
        for step in (second.create, second.seal, lambda: second.stand_by(at(1)), lambda: second.rebuild(at(1))):
            with pytest.raises(ResourceProblem) as refusal:
                await step()
            assert (data / "standby.signal").exists()
            assert (data / "postmaster.pid").read_text() == before
            assert f"(process {before.split()[0]}) still runs" in str(refusal.value)
    finally:
        await execute(*control, "stop")


@pytest.mark.needs("postgresql")
@pytest.mark.root
async def test_server_that_gets_only_one_of_its_addresses_is_not_online(replicas: Replicas) -> None:
    change(replicas[1], listen_addresses=["127.0.0.1", "127.0.0.2"])
    await replicas[1].create()
    with create_server(("127.0.0.2", PORT)), pytest.raises(CannotComeOnlineHere, match=f"uses port {PORT}"):
        await replicas.promote(1, 1)

    # The same result as if a program takes the address after this check, and frees it again.
    file, server = replicas[1]._directories.run / "postgresql.conf", replicas[1]._server
    file.write_text(file.read_text().replace(", 127.0.0.2", ""))
    await server.start(standby=True)
    with pytest.raises(ResourceFailed, match=r"does not listen at 127\.0\.0\.2"):
        await server.wait_until_ready()
    assert not server.running


LISTENER = """
import signal, socket, sys
signal.signal(signal.SIGINT, lambda *_: print("SIGINT", flush=True))
server = socket.create_server(sys.argv[1], family=socket.AF_UNIX)
print("ready", flush=True)
while (request := server.accept()[0].recv(1000)) != b"end":
    if request:
        print(request, flush=True)
"""
"""A program of root with a socket. It prints the signals and requests that it gets."""


@pytest.mark.needs("postgresql")
@pytest.mark.root
async def test_user_of_the_database_cannot_lead_root_to_another_program(replicas: Replicas, tmp_path: Path) -> None:
    first, address = replicas[1], str(tmp_path / "other")
    await first.create()
    await replicas.promote(1, 1)
    other = await asyncio.create_subprocess_exec(sys.executable, "-c", LISTENER, address, stdout=subprocess.PIPE)
    assert other.stdout is not None
    try:
        await other.stdout.readline()
        socket = f"{(await ask(1, 'SHOW unix_socket_directories')).strip()}/.s.PGSQL.{PORT}"
        attack = f"ln -sfn {address} {socket}; echo {other.pid} | tee {socket}.lock > postmaster.pid"
        assert await ask(1, f"COPY (SELECT) TO PROGRAM '{attack}; cat'") == "COPY 1\n"
        planted = await ask(1, f"COPY (SELECT) TO PROGRAM 'cat; touch {first._directories.run}/planted'")
        first._server.disconnect("")
        with pytest.raises(QueryFailed):
            await first._server.query("SELECT 1")
        assert not await first.looks_alive()
        await first._server.stop()
    finally:
        _, writer = await asyncio.open_unix_connection(address)
        writer.write(b"end")
        writer.close()
        got, _ = await other.communicate()
    assert got == b""
    assert "failed" in planted
    assert not first._server.running


@pytest.mark.needs("postgresql")
@pytest.mark.root
async def test_no_acknowledged_row_is_lost_when_the_primary_changes(replicas: Replicas) -> None:
    first, second, third = (replicas[node] for node in (1, 2, 3))
    await first.create()
    created = await first.position()
    await replicas.promote(1, 1)
    await ask(1, "CREATE TABLE written (number bigint)")
    assert await ask(1, "SHOW wal_segment_size") == "4MB\n", "a promotion copies a whole file of the log"
    assert await ask(1, "SHOW shared_buffers") == "16MB\n"
    extension = "CREATE EXTENSION pg_stat_statements; SELECT count(*) > 0 FROM pg_stat_statements"
    assert await ask(1, extension) == "CREATE EXTENSION\nt\n"

    # Another database is not replaced. A base backup that was interrupted does not count.
    await second.create()
    with pytest.raises(CannotComeOnlineHere, match="another database"):
        await second.rebuild(at(1))
    shutil.rmtree(replicas.directory / "n2")
    copying = asyncio.create_task(third.rebuild(at(1)))
    while not (replicas.directory / "n3/PG_VERSION").exists():  # noqa: ASYNC110 - another process writes it
        await asyncio.sleep(0.01)
    copying.cancel()
    await asyncio.wait({copying})
    await third.terminate()
    for copy in (second, third):
        assert (await copy.position(), await copy.fits()) == (None, False)
        await copy.rebuild(at(1))
    writers = Writers()
    writers.start(1)

    # Settings change under load. A setting is in force when the call returns.
    await first.acknowledge_by(("n2", "n3"), 1)
    await writers.more()
    await third.seal()
    since = await first.acknowledge_by(("n3",), 1)
    acknowledged = len(writers.acknowledged)
    while (await first.followers())["n2"] < since.order:
        pass  # the second replica gets the rows that wait, but they must not be acknowledged
    assert len(writers.acknowledged) <= acknowledged + 4, "only answers that were on their way can still arrive"
    await third.stand_by(at(1))
    await writers.more()
    await first.acknowledge_by(("n2", "n3"), 1)
    await writers.more()

    # The primary is lost, with rows that no other replica has.
    readers = {node: asyncio.create_task(ask(node, "SELECT count(*), pg_sleep(1000) FROM written")) for node in (2, 3)}
    while not all([await readers_of(replicas[node]) for node in readers]):
        pass
    sealed = await replicas.sealed_positions(2, 3)
    await ask(1, "SET synchronous_commit = local; INSERT INTO written VALUES (0)")
    assert await replicas.sealed_positions(2, 3) == sealed, "a sealed replica accepts nothing more"
    await writers.stop()
    await first.terminate()
    newest = max(sealed, key=lambda node: sealed[node].order)
    other = 5 - newest
    await replicas.promote(newest, 4, other)  # the generations 2 and 3 were never used
    assert "terminating connection" in await readers[newest]
    assert not readers[other].done()
    writers.start(newest)
    await writers.more()
    check_nothing_lost(await writers.lost(newest))
    assert created is not None
    assert {position.data for position in sealed.values()} == {created.data}

    # The previous primary does not fit any more. It gets only the differences.
    await first.stand_by(at(newest))
    assert not await first.fits()
    await first.rebuild(at(newest))
    assert await first.fits()
    assert "getting a base backup" not in lines_of(first)

    # A switchover: the next primary has everything before the previous one has stopped.
    await replicas[newest].acknowledge_by(("n1", f"n{other}"), 1)
    await writers.more()
    await replicas[newest].offline()
    last = await replicas[newest].position()
    assert last is not None
    assert (await replicas.sealed_positions(1))[1] == last
    await writers.stop()
    first.promotion = Promotion(5, (f"n{newest}", f"n{other}"), 1)
    online = asyncio.create_task(first.online())
    while "follow" not in "".join(first.context.progress[-1:]):  # noqa: ASYNC110
        await asyncio.sleep(0.01)
    assert "no pg_hba.conf entry" in await ask(1, "SELECT 1"), "what clients would see now could still be lost"
    await asyncio.gather(online, *(replicas[node].stand_by(at(1)) for node in (newest, other)))
    writers.start(1)
    await writers.more()
    assert await replicas[newest].fits()

    await writers.stop()

    # After a crash of its processes, the primary continues its generation, with the setting of the cluster.
    await ask(1, "ALTER SYSTEM SET synchronous_standby_names = ''")
    await first.terminate()
    await first.online()
    assert "ANY 1" in await ask(1, "SHOW synchronous_standby_names")
    position = await first.position()
    assert position is not None
    assert position.order[0] == 5
    check_nothing_lost(await writers.lost(1))

    # The data of a replica are missing when it is sealed, and return later.
    await first.terminate()
    (replicas.directory / "n1").rename(replicas.directory / "away")
    await first.seal()
    assert (await first.position(), await first.fits()) == (None, False)
    (replicas.directory / "away").rename(replicas.directory / "n1")
    async with asyncio.timeout(TIMEOUT_S):
        while await first.position() is None:  # noqa: ASYNC110 - the server reads its log
            await asyncio.sleep(0.01)

    # After a deletion of the resource, the data of a previous replica can begin anew.
    await first.offline()
    await second.offline()
    await second.create()
    await replicas.promote(2, 5)
    check_nothing_lost(await writers.lost(2))


@pytest.mark.needs("postgresql")
@pytest.mark.root
async def test_rebuilt_standby_keeps_no_entries_of_its_own_in_the_present_generation(replicas: Replicas) -> None:
    """The recovery before pg_rewind writes entries, and pg_rewind sees no difference within one generation."""
    first, second = replicas[1], replicas[2]
    await first.create()
    await replicas.promote(1, 1)
    await second.rebuild(at(1))
    await second.terminate()
    await ask(1, "CREATE TABLE before AS SELECT 1")
    await second.rebuild(at(1))
    await ask(1, "CREATE TABLE after AS SELECT 'arrived'")
    await watch_until(second, 2, "SELECT * FROM after", "arrived")


@pytest.mark.needs("postgresql")
@variant
@pytest.mark.root
async def test_standby_takes_changed_properties_and_notices_deleted_data(replicas: Replicas) -> None:
    first, second = replicas[1], replicas[2]
    await first.create()
    wrong_values: dict[str, PropertyValue]
    for name, wrong, reason in (("settings", "work_mem=banana", '"work_mem": "banana"'), ("preload", "nil", '"nil"')):
        wrong_values = {"settings": [], "preload": [], name: [wrong]}
        change(first, **wrong_values)
        with pytest.raises(ResourceFailed, match=f"exited during its start: .*{reason}"):
            await replicas.promote(1, 1)
    for replica in (first, second):
        change(replica, settings=[], preload=[])
    await replicas.promote(1, 1)
    await second.rebuild(at(1))

    async def restart_primary(table: str) -> None:
        await first.offline()
        await first.online()
        await ask(1, f"CREATE TABLE {table} AS SELECT 'arrived' AS word")
        await watch_until(second, 2, f"TABLE {table}", "arrived")

    # The log needs a higher limit than the properties of the standby have.
    change(first, settings=["shared_buffers=16MB", "max_connections=120"])
    await restart_primary("after_higher_limit")
    assert await ask(2, "SHOW max_connections") == "120\n"

    # A standby with a lower limit can start, and uses this limit as primary.
    access: PropertyValue = ["host template1 all all reject", "host all all 127.0.0.0/8 trust"]
    for replica in (first, second):
        change(replica, settings=["shared_buffers=16MB", "max_connections=30"], access=access)
    await restart_primary("after_lower_limit")
    await watch_until(second, 2, "\\connect template1", "rejects connection")
    await first.offline()
    await replicas.sealed_positions(2)
    await replicas.promote(2, 2)
    assert await ask(2, "SHOW max_connections") == "30\n"

    await first.stand_by(at(2))
    await watch_until(first, 1, "TABLE after_lower_limit", "arrived")
    for node in (1, 2):
        (replicas.directory / f"n{node}").rename(replicas.directory / f"away{node}")
    assert (await first.position(), await first.fits()) == (None, False)
    assert not await second.looks_alive()
    with pytest.raises(ResourceFailed, match="are missing"):
        await second.is_alive()


@pytest.mark.needs("postgresql")
@variant
@pytest.mark.root
async def test_no_acknowledged_row_is_lost_when_the_disk_of_the_primary_is_full(replicas: Replicas) -> None:
    own, user = replicas.directory / "n1", pwd.getpwnam("postgres")
    own.mkdir()
    options = f"size=96m,mode=700,uid={user.pw_uid},gid={user.pw_gid}"
    await execute("mount", "-t", "tmpfs", "-o", options, "disk", str(own))
    try:
        await replicas[1].create()
        await replicas.promote(1, 1)

        # Without a replica, the primary runs on, and reports the full disk until it has room again.
        context = replicas[1].context
        assert isinstance(context, MemoryContext)
        fill(own / "other")
        assert [await replicas[1].is_alive() for _ in range(2)] == [True, True]
        assert [(kind, "is full" in detail) for kind, detail in context.failures] == [("embedded", True)]
        (own / "other").unlink()
        assert await replicas[1].looks_alive()
        assert context.failures == []

        for node in (2, 3):
            await replicas[node].rebuild(at(1))
        await replicas[1].acknowledge_by(("n2", "n3"), 1)
        await ask(1, "CREATE TABLE written (number bigint); CREATE TABLE large (words text)")
        writers = Writers()
        writers.start(1)
        await writers.more()
        fill(own / "other")
        more = "INSERT INTO large SELECT repeat(md5(n::text), 100) FROM generate_series(1, 1000) AS n"
        assert "No space left" in await ask(1, more)
        await writers.stop()

        # The primary gives up, and does not offer itself again.
        assert [await replicas[1].looks_alive() for _ in range(2)] == [True, False]
        with pytest.raises(ResourceFailed, match="is full"):
            await replicas[1].is_alive()
        await replicas[1].terminate()
        with pytest.raises(CannotComeOnlineHere, match="is full"):
            await replicas[1].online()
        assert (await replicas[1].position(), await replicas[1].fits()) == (None, True)
        sealed = await replicas.sealed_positions(2, 3)
        newest = max(sealed, key=lambda node: sealed[node].order)
        await replicas.promote(newest, 2, 5 - newest)
        check_nothing_lost(await writers.lost(newest))
    finally:
        await replicas[1].terminate()
        await execute("umount", "--lazy", str(own))


@pytest.mark.root
@pytest.mark.soak
async def test_no_acknowledged_row_is_lost_in_two_hundred_random_failures(replicas: Replicas) -> None:
    choose = random.Random(3)
    primary, generation = 1, 1
    await replicas[1].create()
    await replicas.promote(1, 1)
    await ask(1, "CREATE TABLE written (number bigint)")
    writers = Writers()
    for _ in range(200):
        others = [node for node in (1, 2, 3) if node != primary]
        for node in others:
            if await replicas[node].fits():
                await replicas[node].stand_by(at(primary))
            if not await replicas[node].fits():
                await replicas[node].rebuild(at(primary))
        await replicas[primary].acknowledge_by(tuple(f"n{node}" for node in others), 1)
        writers.start(primary)
        await writers.more(choose.randrange(1, 60))
        failure = choose.choice(("move", "crash", "wakes up beside its successor"))
        if failure == "move":
            await replicas[primary].offline()
        elif failure == "crash":
            await replicas[primary].terminate()
        sealed = await replicas.sealed_positions(*others)
        newest = max(others, key=lambda node: sealed[node].order)
        generation += choose.randrange(1, 3)
        await replicas.promote(newest, generation, *(node for node in others if node != newest))
        if failure.startswith("wakes"):
            await replicas[primary].terminate()
        await writers.stop()
        check_nothing_lost(await writers.lost(newest))
        primary = newest
    print(f"{len(writers.acknowledged)} acknowledged rows")


@pytest.mark.parametrize(("place", "text"), [(0x28, "0/28"), (0x1F_A000_0028, "1F/A0000028")])
def test_place_in_the_log_is_written_as_postgresql_writes_it(place: int, text: str) -> None:
    assert (format_lsn(place), parse_lsn(text)) == (text, place)
