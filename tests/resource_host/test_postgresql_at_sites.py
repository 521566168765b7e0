"""PostgreSQL among the clients, habits and accidents of real sites."""

import asyncio
import contextlib
import re
import shutil

import pytest
from in_soak import variant
from psycopg import pq
from real_nodes.postgresql_attacks import wire
from real_nodes.postgresql_replicas import (
    PORT,
    TIMEOUT_S,
    ask,
    at,
    change,
    execute,
    lines_of,
    three_replicas,
    watch_until,
)
from servers.postgresql_programs import PROGRAMS

from quorate.resource_host.facilities import processes
from quorate.resources.postgresql.config.manifest import DEFAULT_ACCESS
from quorate.resources.postgresql.server import login_check
from quorate.resources.postgresql.server.positions import format_lsn, parse_lsn
from quorate.resources.postgresql.server.postmaster import _parse_fatal
from quorate.runtime.threads import in_thread
from quorate.sdk.resource_type import CannotComeOnlineHere, ResourceFailed

pytestmark = [pytest.mark.root, pytest.mark.needs("postgresql")]

SMALL = "shared_buffers=16MB"


@pytest.fixture
async def replicas(monkeypatch):
    monkeypatch.setattr(login_check, "LOGIN_INTERVAL_S", 0.0)
    async with three_replicas() as opened:
        yield opened


async def until(is_so, replica):
    """Ask a replica what the resource host asks it every second."""
    async with asyncio.timeout(TIMEOUT_S):
        while not is_so():
            await replica.position()
            await (replica.followers() if replica._is_primary else replica.fits())
            await asyncio.sleep(0.02)


async def start_alone(replicas):
    await replicas[1].create()
    await replicas.promote(1, 1)
    return replicas[1]


async def delete_shared_memory(node):
    """Do what logind does when the user of the database logs out, but only to this server."""
    maps = await ask(node, "SELECT pg_read_file('/proc/self/maps')")
    await execute("rm", *set(re.findall(r"/dev/shm/PostgreSQL\.\d+", maps)))
    assert "could not open shared memory segment" in await ask(node, "SELECT 1")


async def test_server_whose_shared_memory_was_deleted_is_restarted(replicas):
    first, second = replicas[1], replicas[2]
    await replicas.start(2)
    await second.position()
    await delete_shared_memory(2)
    await watch_until(second, 2, "SELECT 40 + 2", "42")
    await first.followers()
    await delete_shared_memory(1)
    await until(first.problem, first)
    assert not await first.looks_alive()
    with pytest.raises(ResourceFailed, match=r"a login to the database postgres fails: .*could not open shared memory"):
        await first.is_alive()
    await first.terminate()
    await replicas.promote(1, 1)
    assert (await first.is_alive(), first.problem(), await ask(1, "SELECT 1")) == (True, "", "1\n")


@variant
async def test_logins_that_no_restart_would_fix_are_named_also_on_a_standby(replicas):
    first, second = replicas[1], replicas[2]
    await replicas.start(2)
    await ask(1, "CREATE DATABASE good")
    await ask(1, "CREATE DATABASE shop TEMPLATE template0 LOCALE_PROVIDER icu ICU_LOCALE 'en'")
    update = "UPDATE pg_database SET {} WHERE datname = 'shop'"
    for mistake, correction, words in (
        ("ALTER ROLE ALL SET session_preload_libraries = nil", "ALTER ROLE ALL RESET ALL", 'access file "nil"'),
        (update.format("datctype = 'xx_XX'"), update.format("datctype = 'C'"), "FATAL: database locale"),
        (update.format("datcollversion = '1'"), "ALTER DATABASE shop REFRESH COLLATION VERSION", "shop, so queries"),
        ("UPDATE pg_extension SET extname = 'gis'", "UPDATE pg_extension SET extname = 'plpgsql'", "on this node: gis"),
    ):
        await first._server.query(mistake)
        for replica in (first, second):
            await until(replica.problem, replica)
            assert words in replica.problem()
        assert await first.is_alive()
        await first._server.query(correction)
        for replica in (first, second):
            await until(lambda replica=replica: not replica.problem(), replica)
    assert "stopping the standby" not in lines_of(second)


@variant
async def test_full_server_is_no_problem_and_neither_is_the_end_of_all_sessions(replicas):
    change(replicas[1], settings=[SMALL, "max_connections=6"])
    first = await start_alone(replicas)
    others = "pg_stat_activity WHERE backend_type = 'client backend' AND pid <> pg_backend_pid()"
    assert await ask(1, f"SELECT bool_and(pg_terminate_backend(pid, 60000)) FROM {others}") == "t\n"
    assert await first.is_alive()
    pool = []
    while "too many clients" not in await ask(1, "SELECT 1"):
        pool.append(await in_thread(lambda: connect(1)))
    for _ in range(3):
        await first.followers()
        await first._login_check._task
    assert (await first.is_alive(), first.problem()) == (True, "")
    for client in pool:
        client.finish()


def connect(node, more=""):
    return pq.PGconn.connect(f"host=127.0.0.{node} port={PORT} user=postgres dbname=postgres {more}".encode())


@contextlib.asynccontextmanager
async def silent_reader(kind, command):
    """Start to replicate, and then neither read nor confirm anything."""
    client = await in_thread(lambda: connect(1, f"replication={kind}"))
    try:
        result = await in_thread(lambda: client.exec_(command.encode()))
        assert result.status == pq.ExecStatus.COPY_BOTH, result.get_error_message()
        yield
    finally:
        client.finish()


async def test_replication_clients_keep_their_timeouts_and_do_not_delay_a_stop(replicas):
    first, second = replicas[1], replicas[2]
    for replica in (first, second):
        change(replica, logical_replication=True, access=["host all,replication all 127.0.0.0/8 trust"])
    await replicas.start(2)
    timings = "SELECT name FROM pg_settings WHERE name ~ '^wal_(send|rece|retr)' AND setting <> boot_val"
    assert await ask(1, timings) == ""
    assert await ask(2, "SHOW wal_receiver_timeout") == "5s\n"
    assert "wal_sender_timeout=5s" in await ask(2, "SHOW primary_conninfo")
    await ask(1, "CREATE PUBLICATION everything FOR ALL TABLES")
    await ask(1, "SELECT pg_create_logical_replication_slot('capture', 'pgoutput')")
    lsn = (await ask(1, "SELECT pg_current_wal_flush_lsn()")).strip()
    capture = "START_REPLICATION SLOT capture LOGICAL 0/0 (proto_version '1', publication_names 'everything')"
    async with silent_reader("database", capture), silent_reader("true", f"START_REPLICATION {lsn}"):
        await ask(1, "CREATE TABLE more_than_tcp_buffers AS SELECT repeat('x', 1000) FROM generate_series(1, 12000)")
        await first.offline()
    assert "did not stop in time" not in lines_of(first)
    assert len({*re.findall(r"can stop: postgres .*?(\(\d+\))", lines_of(first))}) == 2
    positions = await replicas.sealed_positions(1, 2)
    assert positions[1] == positions[2]


@variant
async def test_stopped_primary_reports_the_end_of_its_last_record(replicas):
    first = await start_alone(replicas)
    await first.offline()
    data = str(replicas.directory / "n1")
    control = (await first._server.run("pg_controldata", data)).output
    begin = re.search(r"Latest checkpoint location: +(\S+)", control)[1]
    dump = (await first._server.run("pg_waldump", "--path", f"{data}/pg_wal", "--start", begin)).output
    end = parse_lsn(re.search(r"invalid record length at ([0-9A-F/]+)", dump)[1])
    assert format_lsn((await first.position()).order[1]) == format_lsn(end)


@variant
async def test_open_cursor_of_a_reader_does_not_block_a_failover(replicas):
    second = replicas[2]
    change(second, settings=[SMALL, "max_standby_streaming_delay=-1"])
    await replicas.start(2)
    await ask(1, "CREATE TABLE pinned AS SELECT generate_series(1, 9)")
    await ask(1, "BEGIN; INSERT INTO pinned VALUES (10); ROLLBACK; CREATE TABLE done AS SELECT 'arrived'")
    await watch_until(second, 2, "TABLE done", "arrived")
    with contextlib.ExitStack() as stack:
        reader = await in_thread(lambda: connect(2))
        stack.callback(reader.finish)
        await in_thread(lambda: reader.exec_(b"BEGIN; DECLARE one CURSOR FOR TABLE pinned; FETCH one"))
        await ask(1, "VACUUM (TRUNCATE off) pinned")
        await ask(1, "CREATE TABLE late AS SELECT 'arrived'")
        await watch_until(second, 2, "SELECT wait_event FROM pg_stat_activity WHERE backend_type = 'startup'", "Buffer")
        await replicas[1].terminate()
        await second.seal()
        await watch_until(second, 2, "TABLE late", "arrived")


@variant
async def test_messages_are_read_whatever_the_language_and_the_log_file(replicas, monkeypatch):
    """The locale is a copy of C.UTF-8, because only its name chooses the translation."""
    locales = replicas.directory / "locales"
    shutil.copytree("/usr/lib/locale/C.utf8", locales / "de_DE.utf8")
    shutil.copytree("/usr/lib/locale/C.utf8", locales / "C.utf8")
    german = processes.resource_environment() | {"LANG": "de_DE.UTF-8", "LOCPATH": str(locales)}
    monkeypatch.setattr(processes, "resource_environment", lambda: german)
    change(replicas[1], settings=[SMALL, "logging_collector=on"])
    first = await start_alone(replicas)
    assert await ask(1, "SELECT 1/0") == "ERROR:  division by zero\n"
    assert await ask(1, "SHOW log_line_prefix") == "%m [%p] \n"
    await first.terminate()
    for file in (replicas.directory / "n1/pg_wal").glob("0*"):
        file.unlink()
    with pytest.raises(ResourceFailed, match="could not locate a valid checkpoint record"):
        await replicas.promote(1, 1)


def test_cause_of_a_failed_start_is_not_the_refusal_of_a_client():
    messages = "PANIC:  could not locate a valid checkpoint record\nFATAL:  the database system is starting up"
    assert _parse_fatal(messages) == "PANIC: could not locate a valid checkpoint record"


async def test_default_access_never_opens_a_database_of_another_server(replicas):
    first, data = replicas[1], replicas.directory / "n1"
    change(first, access=[DEFAULT_ACCESS])
    await first.create()
    await first.create()  # after a crash of the node
    await replicas.promote(1, 1)
    await first.offline()
    await first.create()  # after a restore of the cluster's configuration
    options = data / "postmaster.opts"
    options.write_text(f'{PROGRAMS}/postgres "-D" "{data}" "-c" "config_file=/etc/postgresql/main/postgresql.conf"\n')
    with pytest.raises(CannotComeOnlineHere, match="would open it to every address"):
        await first.create()
    change(first, access=["local all app scram-sha-256"])
    await first.create()
    await replicas.promote(1, 2)
    await first._server.query("CREATE USER app PASSWORD 'secret'")
    login = f"host={first._directories.run}/socket port={PORT} user=app password=secret dbname=postgres"
    await execute(f"{PROGRAMS}/psql", "-X", login, "-c", "SELECT")


@variant
@pytest.mark.parametrize(("options", "mode"), [([], 0o700), (["--allow-group-access"], 0o750)])
async def test_replica_starts_in_a_directory_that_was_made_by_hand(replicas, options, mode):
    change(replicas[1], initdb_options=options)
    (data := replicas.directory / "n2").mkdir(0o755)
    shutil.chown(data, "postgres")
    await replicas.start(2)
    assert data.stat().st_mode & 0o777 == mode


@variant
async def test_replica_follows_over_the_longest_round_trip_of_the_profile_wide(replicas):
    await replicas.start(2)
    async with wire(3, to=1, delay_s=0.15):
        await replicas[2].stand_by(at(3))
        await ask(1, "SET synchronous_commit = local; CREATE TABLE late AS SELECT 'arrived'")
        await watch_until(replicas[2], 2, "TABLE late", "arrived")
        await replicas[2].offline()


@variant
async def test_standby_keeps_the_slots_of_its_own_clients_until_it_has_been_the_primary(replicas):
    second, slots = replicas[2], "SELECT count(*) FROM pg_replication_slots WHERE slot_name = 'barman'"
    await replicas.start(2)
    await ask(2, "SELECT pg_create_physical_replication_slot('barman', true)")
    await second.stop_standby()
    await second.stand_by(at(1))
    await watch_until(second, 2, "SELECT status FROM pg_stat_wal_receiver", "streaming")
    assert await ask(2, slots) == "1\n"
    for generation, old, new in ((2, 1, 2), (3, 2, 1)):
        await replicas[old].offline()
        await replicas.sealed_positions(1, 2)
        await replicas.promote(new, generation)
        await replicas[old].stand_by(at(new))
        await watch_until(replicas[old], old, "SELECT status FROM pg_stat_wal_receiver", "streaming")
    assert await ask(2, slots) == "0\n"


@variant
async def test_start_says_why_the_cluster_cannot_log_in(replicas):
    first = await start_alone(replicas)
    await ask(1, "ALTER ROLE postgres NOLOGIN")
    await until(lambda: "not permitted to log in" in first.problem(), first)
    await first.offline()
    async with asyncio.timeout(TIMEOUT_S):
        with pytest.raises(ResourceFailed, match='but role "postgres" is not permitted to log in'):
            await replicas.promote(1, 1)


@variant
async def test_promotion_gives_the_replication_role_its_rights_back(replicas):
    await replicas.start(2)
    for generation, old, new, audit in (
        (2, 1, 2, "ALTER ROLE quorate_replication NOLOGIN NOREPLICATION"),
        (3, 2, 1, "REVOKE ALL ON FUNCTION pg_ls_waldir() FROM quorate_replication"),
    ):
        assert "ERROR" not in await ask(old, audit)
        await replicas[old].offline()
        await replicas.sealed_positions(1, 2)
        await replicas.promote(new, generation)
        await replicas[old].stand_by(at(new))
        await watch_until(replicas[old], old, "SELECT status FROM pg_stat_wal_receiver", "streaming")
