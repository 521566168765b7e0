"""PostgreSQL takes changes while it runs, and handles full pools, stalled replicas, failed base backups and slots."""

from __future__ import annotations

import asyncio
import contextlib
import os
import shutil
import subprocess
from collections.abc import AsyncIterator, Callable
from pathlib import Path

import pytest
from in_soak import variant
from real_nodes.postgresql_replicas import (
    PORT,
    TIMEOUT_S,
    Replicas,
    ask,
    at,
    change,
    execute,
    lines_of,
    psql,
    three_replicas,
    watch_until,
)
from servers.postgresql_programs import PROGRAMS, programs_of

from quorate.model.resources.properties import PropertyValue
from quorate.model.resources.replication import Lag
from quorate.resources.postgresql import reconfiguration
from quorate.resources.postgresql.replication import lag, rebuild, slots
from quorate.resources.postgresql.resource import Postgresql
from quorate.resources.postgresql.server.disk_check import CHECK_DISKS_SCRIPT
from quorate.resources.postgresql.server.postmaster import DEFAULT_SOCKET_DIRECTORY
from quorate.sdk.replicated_type import Promotion
from quorate.sdk.resource_type import CannotComeOnlineHere, ResourceFailed

SMALL = "shared_buffers=16MB"
PIPE = asyncio.subprocess.PIPE


@pytest.fixture
async def replicas() -> AsyncIterator[Replicas]:
    async with three_replicas() as opened:
        yield opened


async def ask_as_host(*replicas: Postgresql) -> None:
    """Ask the replicas once what the resource host asks them every second."""
    for replica in replicas:
        await replica.position()
        await (replica.followers() if replica._is_primary else replica.fits())


async def until(is_so: Callable[[], object], *replicas: Postgresql) -> None:
    async with asyncio.timeout(TIMEOUT_S):
        while not is_so():
            await ask_as_host(*replicas)
            await asyncio.sleep(0.05)


async def output_of(*words: str) -> str:
    program = await asyncio.create_subprocess_exec(*words, stdout=PIPE, stderr=asyncio.subprocess.STDOUT, cwd="/")
    return (await program.communicate())[0].decode()


@contextlib.asynccontextmanager
async def client(node: int, user: str = "postgres") -> AsyncIterator[asyncio.subprocess.Process]:
    *words, source = psql(node)
    program = await asyncio.create_subprocess_exec(
        *words, f"{source} user={user}", stdin=PIPE, stdout=PIPE, stderr=PIPE
    )
    try:
        yield program
    finally:
        await program.communicate(b"")


async def answer_of(program: asyncio.subprocess.Process, statement: str) -> str:
    assert program.stdin is not None
    assert program.stdout is not None
    program.stdin.write(f"{statement};\n".encode())
    return (await program.stdout.readline()).decode().strip()


@pytest.mark.needs("postgresql")
@pytest.mark.root
async def test_commits_wait_for_two_copies_and_never_have_fewer_than_required(replicas: Replicas) -> None:
    async def commit_that_waits(row: int) -> asyncio.Task[str]:
        commit = asyncio.create_task(ask(1, f"CREATE TABLE t{row} ()"))
        async with asyncio.timeout(TIMEOUT_S):
            while "1" not in await ask(1, "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep'"):
                assert not commit.done(), commit.result()
        return commit

    await replicas[1].create()
    replicas[1].promotion = Promotion(1, (), 1)  # a new database in strict mode
    await replicas[1].online()
    commit = await commit_that_waits(1)
    for node in (2, 3):
        await replicas[node].rebuild(at(1))
    assert not commit.done(), "the cluster does not rely on these replicas yet"
    await replicas[1].acknowledge_by(("n2", "n3"), 2)
    assert await commit == "CREATE TABLE\n"

    await replicas[3].offline()
    commit = await commit_that_waits(2)
    await watch_until(replicas[2], 2, "SELECT count(*) FROM t2", "0")
    await replicas[1].acknowledge_by(("n2",), 2)  # n3 needs a new base backup, and two copies are required
    assert not commit.done(), "one copy is not enough"
    await replicas[1].acknowledge_by(("n2",), 1)
    assert await commit == "CREATE TABLE\n"

    await replicas[1].acknowledge_by((), 1)
    commit = await commit_that_waits(3)
    await replicas[1].acknowledge_by((), 0)  # the strict mode was switched off
    assert await commit == "CREATE TABLE\n"


WRONG_VALUES: tuple[tuple[dict[str, PropertyValue], str], ...] = (
    ({"settings": ["work_mem=16mb"]}, '"work_mem": "16mb"; Valid units'),
    ({"settings": ["wrok_mem=16MB"]}, 'unrecognized configuration parameter "wrok_mem"'),
    ({"settings": ["shared_buffers=much"]}, '"shared_buffers": "much"'),
    ({"settings": ["ssl=on"]}, '/n1/server.crt": No such file'),
    ({"settings": ["lc_messages=de_DE.UTF-8"]}, "lc_messages must be English"),
    ({"preload": ["nil"]}, 'could not access file "nil"'),
    ({"access": ["hostssl all all all trust", "host all all all trsut"]}, '"trsut"; entry 2 of access'),
    ({"ident": ["people ann"]}, "missing entry"),
    ({"settings": ["max_wal_senders=0", "shared_buffers=900TB"]}, "at least 10, because"),
    ({"settings": ["shared_buffers=900TB"]}, "larger than the memory"),
    ({"initdb_options": ["--locale=C --encoding=LATIN1"]}, "commas must separate"),
    ({"initdb_options": ["--waldir=/tmp/x"]}, "instead of --waldir"),
    ({"initdb_options": ["--lokale=C"]}, "initdb: unrecognized option '--lokale=C'"),
    ({"data_directory": "/srv/db", "wal_directory": "/srv/db/log"}, "outside of data_directory"),
)


@pytest.mark.needs("postgresql")
@pytest.mark.root
async def test_node_tries_values_before_they_are_stored(replicas: Replicas) -> None:
    first, without_data = replicas[1], replicas[2]
    await first.create()
    await replicas.promote(1, 1)
    change(first, port=PORT + 1)  # its own server has the first port
    usual = dict(first.context.properties)
    assert [check.reason for one in (first, without_data) for check in await one.check_node() if not check.passed] == []
    for values, reason in WRONG_VALUES:
        change(first, **{**usual, **values})
        (failed,) = (check for check in await first.check_node() if not check.passed)
        assert reason in failed.reason
    change(without_data, settings=["work_mem=16mb"])
    assert "16mb" in (await without_data.check_node())[-1].reason
    assert await first.is_alive()


@pytest.mark.needs("postgresql")
@pytest.mark.root
async def test_server_that_does_not_start_with_new_settings_uses_its_previous_ones(replicas: Replicas) -> None:
    first, second = replicas[1], replicas[2]
    first.own_file = replicas.directory / "host1/own"
    await replicas.start(2)
    for replica in (first, second):  # no test machine has reserved such pages
        change(replica, settings=["huge_pages=on", "huge_page_size=1GB", "work_mem=7MB"])
    await second.stop_standby()
    with pytest.raises(ResourceFailed, match="shared memory"):
        await second.stand_by(at(1))
    await second.stand_by(at(1))
    await watch_until(second, 2, "SHOW work_mem", "7MB")
    assert "does not start with the new ones" in second.details().start_fault
    assert "shared memory" in second.problem()
    change(second, settings=[])
    await until(lambda: not second.problem(), second)

    await first.terminate()
    await first.open()  # its node has restarted
    with pytest.raises(ResourceFailed, match="shared memory"):
        await replicas.promote(1, 1)
    await first.terminate()
    await replicas.promote(1, 1)
    assert await first.is_alive()


@pytest.mark.needs("postgresql")
@pytest.mark.root
async def test_changes_interrupt_no_client_and_wrong_ones_never_reach_a_failover(replicas: Replicas) -> None:
    first, second = replicas[1], replicas[2]
    await replicas.start(2)
    await second.stand_by(at(1))
    async with client(1) as writer, client(2) as reader:
        before = [await answer_of(one, "SELECT pg_backend_pid()") for one in (writer, reader)]
        access: PropertyValue = ["host template1 all all reject", "host all all 127.0.0.0/8 trust"]
        for replica in (first, second):
            change(replica, settings=["shared_buffers=20MB", "work_mem=7MB"], access=access, ident=["people ann bob"])
            change(replica, logical_replication=True)
        await until(lambda: first.details().pending and second.details().pending, first, second)
        for node in (1, 2):
            assert await ask(node, "SHOW work_mem; SHOW shared_buffers") == "7MB\n16MB\n"
            assert "rejects connection" in await ask(node, "SELECT", "template1")
            assert await ask(node, "SELECT sys_name FROM pg_ident_file_mappings WHERE map_name = 'people'") == "ann\n"
            assert replicas[node].details().pending == ("logical_replication", "shared_buffers")
        assert [await answer_of(one, "SELECT pg_backend_pid()") for one in (writer, reader)] == before

    change(second, settings=["work_mem=16mb"])
    await until(lambda: "16mb" in second.problem(), second)
    await second.stop_standby()
    await second.stand_by(at(1))
    await watch_until(second, 2, "SHOW shared_buffers", "20MB")
    assert second.details().pending == ()

    # A failover does not wait for a restart, and a client with a list of hosts passes the replica that waits for it.
    change(second, settings=["shared_buffers=24MB"])
    await until(lambda: second.details().pending, second)
    started = await ask(2, "SELECT pg_postmaster_start_time()")
    await replicas.sealed_positions(2)
    hosts = f"host=127.0.0.2,127.0.0.1 port={PORT} user=postgres target_session_attrs=read-write"
    assert await output_of(f"{PROGRAMS}/psql", "-XAtc", "SELECT inet_server_addr()", hosts) == "127.0.0.1\n"
    await first.terminate()
    await replicas.promote(2, 2)
    assert await ask(2, "SELECT pg_postmaster_start_time()") == started


@pytest.mark.needs("postgresql")
@pytest.mark.root
async def test_new_minor_version_is_pending_until_the_restart(
    replicas: Replicas, monkeypatch: pytest.MonkeyPatch
) -> None:
    first, directory = replicas[1], replicas.directory / "programs"
    directory.mkdir()
    for program in PROGRAMS.iterdir():
        (directory / program.name).symlink_to(program)
    change(first, bin_directory=str(directory))
    monkeypatch.setattr(reconfiguration, "CONFIG_POLL_INTERVAL_S", 0.0)
    await first.create()
    await replicas.promote(1, 1)
    await ask_as_host(first)
    assert first.details().pending == ()
    (directory / "postgres").unlink()
    (directory / "postgres").write_text(f'#!/bin/sh\nexec {PROGRAMS}/postgres "$@"\n')
    (directory / "postgres").chmod(0o755)
    await ask_as_host(first)
    assert first.details().pending == (reconfiguration.UPGRADE_RESTART_REASON,)
    await first.offline()
    await first.online()
    await ask_as_host(first)
    assert first.details().pending == ()

    # Programs of the administrator find the server without options, and may copy it.
    as_postgres = ("setpriv", "--reuid=postgres", "--regid=postgres", "--clear-groups")
    place = ("-h", DEFAULT_SOCKET_DIRECTORY, "-p", str(PORT))
    identity = await output_of(*as_postgres, f"{PROGRAMS}/psql", "-XAt", *place, "replication=true", "-c", "SHOW port")
    assert identity == f"{PORT}\n"


@pytest.mark.needs("postgresql")
@pytest.mark.root
async def test_replica_follows_and_gets_a_base_backup_while_clients_use_all_connections(replicas: Replicas) -> None:
    first, second = replicas[1], replicas[2]
    for replica in (first, second):
        change(replica, settings=[SMALL, "max_connections=6"])
    await first.create()
    await replicas.promote(1, 1)
    await ask(1, "CREATE USER app")
    async with contextlib.AsyncExitStack() as pool:
        while await answer_of(await pool.enter_async_context(client(1, "app")), "SELECT 1"):
            pass
        await second.rebuild(at(1))
        await second.stop_standby()
        await second.stand_by(at(1))
        await ask(1, "CREATE TABLE later AS SELECT 'arrived'")
        await watch_until(second, 2, "TABLE later", "arrived")


@pytest.mark.needs("postgresql")
@variant
@pytest.mark.root
async def test_replica_without_progress_says_why_and_the_primary_knows_its_lag(
    replicas: Replicas, monkeypatch: pytest.MonkeyPatch
) -> None:
    first, second = replicas[1], replicas[2]
    await replicas.start(2)
    await second.stand_by(at(1))
    await until(lambda: first.details().lags == {"n2": Lag()}, first, second)
    for limit in ("CONNECT_STALL_TIMEOUT_S", "REPLAY_STALL_TIMEOUT_S"):
        monkeypatch.setattr(lag, limit, 0.3)
    await ask(2, "SELECT pg_wal_replay_pause()")
    await ask(1, "CREATE TABLE large AS SELECT generate_series(1, 50000)")
    await until(lambda: "paused" in second.details().stall and first.details().lags["n2"].age_s, first, second)
    assert first.details().lags["n2"].size_bytes > 1 << 20
    await ask(2, "SELECT pg_wal_replay_resume()")
    await until(lambda: not second.details().stall and first.details().lags == {"n2": Lag()}, first, second)

    # The replica has entries where the primary has others, although its numbers fit.
    await second.stop_standby()
    data = replicas.directory / "n2"
    (data / "standby.signal").rename(data / "away")
    await second._rebuilder._recover()
    await second._server.kill()
    (data / "away").rename(data / "standby.signal")
    await ask(1, "SET synchronous_commit = local; CREATE TABLE more AS TABLE large")
    await second.stand_by(at(1))
    await until(lambda: "needs a new base backup" in second.details().stall, first, second)
    await first.offline()
    await until(lambda: "cannot reach the primary on n1" in second.details().stall, second)


def test_lag_is_the_age_of_the_oldest_change_that_a_replica_lacks() -> None:
    lags = lag.LagTracker()
    lags.record(100, {"n2": 100, "n3": 100}, 0.0)
    lags.record(100, {"n2": 100, "n3": 100}, 500.0)
    lags.record(200, {"n2": 150}, 501.0)
    assert lags.by_node == {"n2": Lag(size_bytes=50), "n3": Lag(size_bytes=100)}, "a time without changes is no lag"
    for second in range(1, 3 * lag.MAX_LSN_SAMPLES):
        lags.record(200 + second, {"n2": 198 + second}, 501.0 + second)
    assert lags.by_node["n2"] == Lag(size_bytes=2, age_s=1)
    assert lags.by_node["n3"].age_s > 2 * lag.MAX_LSN_SAMPLES
    assert len(lags._samples) <= lag.MAX_LSN_SAMPLES


@pytest.mark.needs("postgresql")
@pytest.mark.root
async def test_base_backups_use_the_wal_directory_and_their_failures_spare_the_primary(
    replicas: Replicas, monkeypatch: pytest.MonkeyPatch
) -> None:
    first, second, log = replicas[1], replicas[2], replicas.directory / "log2"
    for node in (1, 2):
        change(replicas[node], wal_directory=str(replicas.directory / f"log{node}"), initdb_options=["--wal-segsize=2"])
    await first.create()
    await replicas.promote(1, 1)
    assert await ask(1, "SHOW wal_segment_size") == "2MB\n"
    assert (replicas.directory / "n1/pg_wal").resolve() == replicas.directory / "log1"

    async def checkpoints() -> str:
        return await ask(1, "SELECT checkpoint_lsn FROM pg_control_checkpoint()")

    log.mkdir()
    (log / "of somebody").touch()
    before = await checkpoints()
    with pytest.raises(CannotComeOnlineHere, match=f"needs {log}, which has other files"):
        await second.rebuild(at(1))
    assert (await checkpoints(), os.listdir(log)) == (before, ["of somebody"])  # noqa: PTH208 - only names
    shutil.rmtree(log)

    monkeypatch.setattr(rebuild, "MIN_REBUILD_BACKOFF_S", 3600.0)
    (replicas.directory / "n1/unreadable").touch(0o000)
    seen = set[str]()
    for _ in range(3):
        with pytest.raises(ResourceFailed, match="unreadable"):
            await second.rebuild(at(1))
        seen.add(await checkpoints())
    assert len(seen - {before}) == 1
    (replicas.directory / "n1/unreadable").unlink()
    (log / "left by an interrupted copy").touch()
    second._rebuilder._next_s = 0.0
    for _ in range(2):
        await second.rebuild(at(1))
        assert (replicas.directory / "n2/pg_wal").resolve() == log
    await ask(1, "CREATE TABLE later AS SELECT 'arrived'")
    await watch_until(second, 2, "TABLE later", "arrived")


@pytest.mark.needs("postgresql")
@variant
@pytest.mark.root
async def test_hanging_archive_command_does_not_make_a_stop_wait_for_its_limit(replicas: Replicas) -> None:
    first, began = replicas[1], replicas.directory / "n1/began"
    change(
        first, settings=[SMALL, "archive_mode=on", "archive_command=touch began; sleep 1000"], stop_timeout_ms=100_000
    )
    await first.create()
    await replicas.promote(1, 1)
    await ask(1, "SELECT pg_switch_wal()")
    await until(began.exists)
    await first.offline()
    assert "killed" not in lines_of(first)
    assert await first.position() is not None


@pytest.mark.needs("postgresql")
@variant
@pytest.mark.root
async def test_hanging_disk_is_noticed_although_the_server_responds(replicas: Replicas, tmp_path: Path) -> None:
    first, second, disk, image = replicas[1], replicas[2], replicas.directory / "disk", tmp_path / "image"
    disk.mkdir()
    await execute("truncate", "--size=200M", str(image))
    await execute("mkfs.ext4", "-q", str(image))
    await execute("mount", "-o", "loop", str(image), str(disk))
    try:
        change(first, wal_directory=str(disk / "log"), disk_timeout_ms=1000)
        await first.create()
        await replicas.promote(1, 1)
        await second.rebuild(at(1))
        await first.acknowledge_by(("n2",), 1)
        await until(lambda: first.details().lags, first)
        await execute("fsfreeze", "--freeze", str(disk))
        try:
            await until(first._disk_check.fault, first)
            assert not await first.looks_alive()
            with pytest.raises(ResourceFailed, match="hangs: a write has not finished within 1 s"):
                await first.is_alive()
        finally:
            await execute("fsfreeze", "--unfreeze", str(disk))
        await until(lambda: not first._disk_check.fault(), first)
    finally:
        await first.terminate()
        await execute("umount", "--lazy", str(disk))


@pytest.mark.needs("postgresql")
@pytest.mark.root
async def test_slots_that_a_failover_loses_are_named_and_do_not_stay_behind(replicas: Replicas) -> None:
    first, second = replicas[1], replicas[2]
    for replica in (first, second):
        change(replica, logical_replication=True)
    await replicas.start(2)
    assert await ask(1, "SHOW max_slot_wal_keep_size") != "-1\n"
    await ask(1, "SELECT pg_create_logical_replication_slot('shop', 'pgoutput')")
    await ask(1, "SELECT pg_create_physical_replication_slot('forgotten', true)")
    await ask_as_host(first)
    assert (first.details().local_slots, first.problem()) == (("shop",), "")
    change(first, settings=[SMALL, "max_slot_wal_keep_size=16MB", "wal_keep_size=0"])
    await ask(1, "CREATE TABLE large AS SELECT generate_series(1, 220000)")
    await until(lambda: "no client uses the slot forgotten" in first.problem(), first)
    await first.offline()
    await replicas.sealed_positions(1, 2)
    await replicas.promote(2, 2, 1)
    await watch_until(first, 1, "SELECT count(*) FROM pg_replication_slots", "0")
    assert "dropping the slot shop" in lines_of(first)


@pytest.mark.root
@pytest.mark.soak
@pytest.mark.parametrize("version", ["17", "18"])
async def test_subscriber_gets_every_row_once_through_a_failover_and_a_move(
    replicas: Replicas, version: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    first, second, subscriber = replicas[1], replicas[2], replicas[3]
    for replica in (first, second, subscriber):
        change(replica, bin_directory=str(programs_of(version)), logical_replication=True)
    await replicas.start(2)
    await second.stand_by(at(1))
    await subscriber.create()
    await replicas.promote(3, 1)
    for node in (1, 3):
        await ask(node, "CREATE TABLE written (number bigint); CREATE PUBLICATION shop FOR TABLE written")
    source = f"host=127.0.0.1,127.0.0.2 port={PORT} user=postgres target_session_attrs=read-write"
    await ask(3, f"CREATE SUBSCRIPTION shop CONNECTION '{source}' PUBLICATION shop WITH (failover)")
    rows = 0

    async def write_until_copied(node: int, other: int) -> None:
        """Write rows until the other node has the slot, and until the subscriber has all of them."""
        nonlocal rows
        async with asyncio.timeout(3 * TIMEOUT_S):
            while True:
                rows += 1
                await ask(node, f"INSERT INTO written VALUES ({rows}); SELECT pg_log_standby_snapshot()")
                await ask_as_host(first, second)
                if await ask(other, f"{slots.FAILOVER_SLOTS_QUERY} AND synced") == "shop\n":
                    break
                await asyncio.sleep(0.3)
        assert replicas[node].problem() == ""
        await watch_until(replicas[other], 3, "SELECT count(*), count(DISTINCT number) FROM written", f"{rows}|{rows}")

    await write_until_copied(1, 2)
    # The subscriber gets no row that the next primary lacks.
    await second.seal()
    await ask(1, "SET synchronous_commit = local; INSERT INTO written VALUES (0)")
    waits = "SELECT wait_event FROM pg_stat_activity WHERE application_name = 'shop'"
    await watch_until(second, 1, waits, "WaitForStandbyConfirmation")
    await first.terminate()
    await replicas.promote(2, 2)
    await first.rebuild(at(2))
    await first.stand_by(at(2))
    await second.acknowledge_by(("n1",), 1)
    await write_until_copied(2, 1)
    await second.offline()
    await replicas.sealed_positions(1, 2)
    await replicas.promote(1, 3, 2)
    await write_until_copied(1, 2)

    monkeypatch.setattr(slots, "INACTIVE_SLOT_TIMEOUT_S", 0.0)
    await second.stop_standby()
    await first.acknowledge_by((), 0)
    async with asyncio.timeout(TIMEOUT_S):
        while await ask(1, "SELECT slot_name FROM pg_replication_slots") != "shop\n":
            await ask_as_host(first)


def test_interrupted_check_of_a_disk_leaves_no_foreign_file_in_a_tablespace(tmp_path: Path) -> None:
    """After a power loss, such a file kept the previous primary from getting a new base backup."""
    data, space = tmp_path / "data", tmp_path / "space"
    for directory in (data / "pg_tblspc", space / "PG_15_1"):
        directory.mkdir(parents=True)
    (data / "PG_VERSION").write_text("15\n")
    (data / "pg_tblspc/7").symlink_to(space)
    subprocess.run(("sh", "-c", f"rm() {{ :; }}; {CHECK_DISKS_SCRIPT}", "sh", data), check=True)
    assert [path.parent.name for path in space.rglob("pgsql_tmp*")] == ["PG_15_1"]
    subprocess.run(("sh", "-c", CHECK_DISKS_SCRIPT, "sh", data), check=True)
    assert list(tmp_path.rglob("pgsql_tmp*")) == []
