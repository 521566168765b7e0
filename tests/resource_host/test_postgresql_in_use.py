"""PostgreSQL keeps its promises while people use it: with their settings, their readers and their backups."""

from __future__ import annotations

import asyncio
import shutil
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from in_soak import variant
from real_nodes.postgresql_replicas import (
    PORT,
    TIMEOUT_S,
    Replicas,
    allow_alter_system,
    ask,
    at,
    change,
    execute,
    lines_of,
    readers_of,
    three_replicas,
    watch_until,
)
from servers.postgresql_programs import PROGRAMS, VERSION

from quorate.model.resources.properties import check_property_value
from quorate.resources.postgresql.config.manifest import MANIFEST
from quorate.resources.postgresql.replication.sync_standbys import caught_up_standbys
from quorate.resources.postgresql.resource import Postgresql
from quorate.resources.postgresql.server.session import QueryRejected
from quorate.resources.redis import manifest as redis
from quorate.sdk.replicated_type import Promotion, ReplicaPosition
from quorate.sdk.resource_type import CannotComeOnlineHere

pytestmark = [pytest.mark.root, pytest.mark.needs("postgresql", "pgbackrest")]

UNUSUAL_DEFAULTS = """DO $$ DECLARE one record; BEGIN
FOR one IN SELECT name, CASE WHEN vartype = 'bool' THEN (NOT setting::bool)::text ELSE '1' END AS value FROM pg_settings
    WHERE context = 'user' AND name !~ '^(transaction|debug|trace|wal_sender|tcp)_'
    AND (name <> 'standard_conforming_strings' OR current_setting('server_version_num') < '19')
    AND (vartype = 'bool' OR name LIKE '%timeout')
LOOP EXECUTE format('ALTER DATABASE postgres SET %I = %L', one.name, one.value); END LOOP; END $$;
CREATE ROLE nobody;
ALTER DATABASE postgres SET role = nobody;
ALTER DATABASE postgres SET client_encoding = 'SJIS';
CREATE SCHEMA mine;
CREATE FUNCTION mine.pg_is_in_recovery() RETURNS bool RETURN true;
GRANT USAGE ON SCHEMA mine TO PUBLIC;
ALTER DATABASE postgres SET search_path = mine, pg_catalog;
REVOKE ALL ON DATABASE postgres FROM PUBLIC;
REVOKE ALL ON LANGUAGE plpgsql FROM PUBLIC"""
"""Reverses every switch that a user can set, makes every timeout 1 ms, and takes away the usual rights."""


@pytest.fixture
async def replicas() -> AsyncIterator[Replicas]:
    async with three_replicas() as opened:
        yield opened


async def position_of(replica: Postgresql) -> ReplicaPosition:
    """Query a replica as the resource host does, until it knows its position."""
    async with asyncio.timeout(TIMEOUT_S):
        while (position := await replica.position()) is None:  # noqa: ASYNC110 - the server reads its log
            await asyncio.sleep(0.01)
    return position


@variant
async def test_failover_works_whatever_the_defaults_of_sessions_are(replicas: Replicas) -> None:
    first, second = replicas[1], replicas[2]
    for replica in (first, second):
        change(replica, settings=["shared_buffers=16MB", "default_transaction_isolation=serializable"])
    await first.create()
    await replicas.promote(1, 1)
    assert "ERROR" not in await ask(1, UNUSUAL_DEFAULTS)
    await second.rebuild(at(1))
    await first.acknowledge_by(("n2",), 1)
    await ask(1, "CREATE TABLE before AS SELECT 'arrived'", "template1")
    await second.terminate()  # its next sessions have the new defaults, too
    await second.seal()
    await position_of(second)
    await ask(1, "SET synchronous_commit = local; CREATE TABLE lost ()", "template1")
    await first.terminate()
    await replicas.promote(2, 2)
    await first.stand_by(at(2))
    await first.rebuild(at(2))
    assert "getting a base backup" not in lines_of(first)
    await second.offline()
    await replicas.sealed_positions(1, 2)
    await replicas.promote(1, 3, 2)
    assert await first.is_alive()
    assert await ask(1, "TABLE before", "template1") == "arrived\n"


async def test_limit_for_transactions_does_not_apply_to_the_resource(replicas: Replicas) -> None:
    limit = "SELECT count(*) FROM pg_settings WHERE name = 'transaction_timeout' AND setting <> '0'"
    is_known = int(VERSION) >= 17
    change(replicas[1], settings=["shared_buffers=16MB", *["transaction_timeout=5s"] * is_known])
    await replicas[1].create()
    await replicas.promote(1, 1)
    assert await ask(1, limit) == f"{is_known:d}\n"
    assert await replicas[1]._server.query(limit) == [("0",)]


async def test_statement_that_the_server_cancels_is_repeated(replicas: Replicas) -> None:
    """The proof that commits wait runs with a timeout of 5 ms, which once let a promotion fail."""
    await replicas.start(2)
    session = await replicas[1]._server.session()
    await session.execute("CREATE TEMPORARY SEQUENCE attempt")
    twice = "SELECT pg_cancel_backend(pg_backend_pid()), pg_sleep(9) WHERE nextval('attempt') < 3"
    assert await session.execute_with_retry(twice) == []
    with pytest.raises(QueryRejected, match="division by zero"):
        await session.execute_with_retry("SELECT 1 / 0")


@variant
async def test_silent_replica_says_why_and_takes_corrected_properties(replicas: Replicas) -> None:
    first, second = replicas[1], replicas[2]
    await replicas.start(2)
    await ask(1, "SET synchronous_commit = local; ALTER ROLE quorate_replication NOLOGIN")
    await second.seal()
    await second.stand_by(at(1))
    assert "not permitted to log in" in second.problem()

    await first.terminate()
    await second.terminate()
    change(second, settings=["work_mem=banana"])
    await second.seal()
    async with asyncio.timeout(TIMEOUT_S):
        while "banana" not in second.problem():
            assert await second.position() is None

    # Other programs use all connections that could tell the timeline.
    await second.terminate()
    change(second, settings=["shared_buffers=16MB"])
    await second.seal()
    await second._server.wait_until_ready()
    for number in range(10):
        await second._server.session(f"replication=database application_name={number}")
    assert await second.position() is None
    assert "max_wal_senders" in second.problem()
    change(second, settings=["shared_buffers=16MB", "max_wal_senders=20"])
    await position_of(second)
    assert second.problem() == ""


async def test_readers_and_paused_replay_do_not_keep_a_sealed_replica_from_responding(replicas: Replicas) -> None:
    for node in (1, 2, 3):
        change(replicas[node], settings=["shared_buffers=16MB", "max_standby_streaming_delay=-1"])
    await replicas.start(2, 3)
    await ask(1, "CREATE TABLE written (number bigint)")
    await watch_until(replicas[3], 3, "SELECT count(*) FROM written", "0\n")
    reader = asyncio.create_task(ask(3, "SELECT count(*), pg_sleep(1000) FROM written"))
    while not await readers_of(replicas[3]):
        pass
    await ask(2, "SELECT pg_wal_replay_pause()")
    await ask(1, "ALTER TABLE written ADD more int; INSERT INTO written VALUES (1)")
    await replicas[1].offline()
    for node in (2, 3):
        await replicas[node].seal()
    assert {await position_of(replicas[node]) for node in (2, 3)} == {await replicas[1].position()}
    assert "terminating connection" in await reader
    await replicas.promote(2, 2, 3)
    assert await ask(2, "SELECT number FROM written") == "1\n"


def test_replica_with_a_long_backlog_does_not_count_unless_it_is_the_best() -> None:
    applied = {"n2": 1000 << 20, "n3": 900 << 20, "n4": 100 << 20}
    assert caught_up_standbys(applied, members=("n2", "n3", "n4"), num_sync=1) == {"n2", "n3"}
    assert caught_up_standbys(applied, members=("n2",), num_sync=1) == {"n2"}, "a replica returns only when it is near"
    assert caught_up_standbys(applied, members=("n2", "n4"), num_sync=2) == {"n2", "n3", "n4"}
    assert "n4" in caught_up_standbys(applied, members=("n4",), num_sync=1), "the others may never be synchronous"
    assert caught_up_standbys({"n4": 0}, members=("n4",), num_sync=1) == {"n4"}


async def test_alter_system_cannot_end_the_replication(replicas: Replicas) -> None:
    first, second = replicas[1], replicas[2]
    allow_alter_system(replicas)
    await replicas.start(2)

    async def alter_system(node: int, *settings: str) -> None:
        """Change settings, and wait until the server uses them."""
        for setting in (*settings, f"work_mem = '{len(settings)}1MB'"):
            assert await ask(node, f"ALTER SYSTEM SET {setting}") == "ALTER SYSTEM\n"
        await ask(node, "SELECT pg_reload_conf()")
        while await ask(node, "SHOW work_mem") != f"{len(settings)}1MB\n":
            pass

    # Most settings of the cluster do not change even for a moment.
    await alter_system(1, "synchronous_commit = off", "fsync = off", "synchronous_standby_names = ''")
    assert await ask(1, "SHOW synchronous_commit; SHOW fsync") == "on\non\n"

    # The replica does not count until it has the commits that did not wait for it.
    await second.seal()
    await ask(1, "CREATE TABLE alone AS SELECT 'arrived'")
    assert await first.followers() == {}
    assert await ask(1, "SHOW synchronous_standby_names; SHOW work_mem") == 'ANY 1 ("quorate:n2")\n31MB\n'
    assert "ALTER SYSTEM" in lines_of(first)
    assert "sync" not in (replicas.directory / "n1/postgresql.auto.conf").read_text()
    await second.stand_by(at(1))
    await watch_until(second, 2, "TABLE alone", "arrived")

    # A standby follows only the primary that the cluster names.
    await alter_system(2, "primary_conninfo = ''", "recovery_min_apply_delay = '1h'")
    await ask(1, "SET synchronous_commit = local; CREATE TABLE later AS SELECT 'arrived'")
    await watch_until(second, 2, "TABLE later", "arrived")

    # The cluster cannot forbid that users give up the promise, but it says so.
    await ask(1, "ALTER DATABASE template1 SET synchronous_commit = 'FALSE'")
    await first.followers()
    assert "database template1 has synchronous_commit=FALSE" in first.problem()
    await ask(1, "ALTER DATABASE template1 RESET ALL")
    await first.followers()
    assert first.problem() == ""


@pytest.mark.parametrize("ended_cleanly", [True, False])
async def test_older_copy_of_the_data_does_not_start_as_primary(replicas: Replicas, *, ended_cleanly: bool) -> None:
    first, data, old = replicas[1], replicas.directory / "n1", replicas.directory / "old"
    await first.create()
    await replicas.promote(1, 1)
    reached = await position_of(first)
    await (first.offline() if ended_cleanly else first.terminate())
    await execute("cp", "-a", str(data), str(old))
    first.promotion = Promotion(1, (), 0, reached.order)
    await first.online()
    await ask(1, "CREATE TABLE later AS SELECT 'arrived'")
    await first.offline()
    first.promotion = Promotion(1, (), 0, (await position_of(first)).order)
    new = data.rename(replicas.directory / "new")
    old.rename(data)
    with pytest.raises(CannotComeOnlineHere, match="older"):
        await first.online()
    await first.terminate()
    assert await first.fits() == ended_cleanly, "a recovery writes entries that the real log does not have"
    data.rename(old)
    new.rename(data)
    await first.online()
    assert await ask(1, "TABLE later") == "arrived\n"


async def test_replica_promoted_by_hand_never_responds_and_gets_a_new_base_backup(replicas: Replicas) -> None:
    second, third = replicas[2], replicas[3]
    await replicas.start(2, 3)
    for node in (2, 3):
        await replicas[node].stand_by(at(1))
        await watch_until(replicas[node], node, "SELECT 'admitted'", "admitted")
        assert await ask(node, "SELECT pg_promote()") == "t\n"
    await ask(3, "SET synchronous_commit = local; CREATE TABLE by_hand ()")
    assert await second.position() is None
    assert "psql: error" in await ask(2, "SELECT 1")
    assert "promoted" in second.problem()
    await third.terminate()  # before anybody has noticed it; its timeline would win a choice
    for replica in (second, third):
        await replica.seal()
        assert await replica.position() is None
        assert not await replica.fits()
    await third.rebuild(at(1))
    await third.stand_by(at(1))
    await watch_until(third, 3, "TABLE by_hand", "does not exist")
    await second.create()  # a new resource can take over such data
    await replicas.promote(2, 2)

    # An older copy can also be one of a standby.
    await third.offline()
    await ask(1, "SET synchronous_commit = local; CREATE TABLE later ()")
    third.promotion = Promotion(3, (), 0, (await position_of(replicas[1])).order)
    with pytest.raises(CannotComeOnlineHere, match="older"):
        await third.online()


def test_setting_with_several_lines_is_refused() -> None:
    for manifest in (MANIFEST, redis.MANIFEST):
        (settings,) = (one for one in manifest.properties if one.name == "settings")
        assert check_property_value(settings, ["a=1", "b=2"], "settings") == []
        for text in ("a=1\nb=2", "a=1\n", "a\rb=2"):
            assert [problem.code for problem in check_property_value(settings, [text], "settings")] == ["property_form"]


async def archive_everything(primary: Postgresql, node: int, directory: Path) -> None:
    """Ask a primary as the resource host does, until it has nothing more to archive."""
    done = "SELECT shobj_description(oid, 'pg_authid') FROM pg_roles WHERE rolname = 'quorate_replication'"
    assert primary.promotion is not None
    async with asyncio.timeout(2 * TIMEOUT_S):
        while not (await ask(node, done)).endswith(f" {primary.promotion.generation}\n"):
            await primary.followers()
            await ask(node, "SELECT pg_logical_emit_message(true, '', ''), pg_switch_wal()")
            await asyncio.sleep(0.3)
        await ask(node, "SELECT pg_switch_wal()")
        while any((directory / f"n{node}/pg_wal/archive_status").glob("*.ready")):  # noqa: ASYNC110 - the archiver works
            await asyncio.sleep(0.05)


@variant
async def test_pgbackrest_restores_every_row_after_promotions_that_failed(replicas: Replicas) -> None:
    directory = replicas.directory / "backup"
    directory.mkdir()
    shutil.chown(directory, "postgres")
    paths = "".join(f"{name}-path={directory}/{name}\n" for name in ("repo1", "lock", "spool"))
    (directory / "conf").write_text(f"[global]\n{paths}log-level-file=off\nstart-fast=y\ncompress-type=lz4\n")
    program = shutil.which("pgbackrest", path=f"{PROGRAMS}:/usr/bin")  # a newer PostgreSQL brings its own
    backrest = f"{program} --config={directory}/conf --stanza=db"
    for node in (1, 2):
        command = f"archive_command={backrest} --pg1-path={replicas.directory}/n{node} archive-push %p"
        change(replicas[node], settings=["shared_buffers=16MB", "archive_mode=on", command])

    async def as_postgres(command: str) -> None:
        await execute("setpriv", "--reuid=postgres", "--regid=postgres", "--clear-groups", "sh", "-c", command)

    await replicas[1].create()
    await replicas.promote(1, 1)
    source = (
        f"--pg1-path={replicas.directory}/n1 --pg1-port={PORT} --pg1-socket-path={replicas[1]._directories.run}/socket"
    )
    await as_postgres(f"cd / && {backrest} {source} stanza-create && {backrest} {source} backup")
    await replicas[2].rebuild(at(1))
    await replicas[1].acknowledge_by(("n2",), 1)
    await ask(1, "CREATE TABLE written AS SELECT 1 AS number")
    for previous, node, generation in ((1, 2, 4), (2, 1, 6)):  # no server has used 2, 3 and 5
        await replicas[previous].offline()
        await replicas.sealed_positions(node)
        await replicas.promote(node, generation, previous)
        await ask(node, f"INSERT INTO written VALUES ({generation})")
        await archive_everything(replicas[node], node, replicas.directory)
    histories = {file.name: file.read_text().split() for file in (directory / "repo1/archive").rglob("*.history")}
    assert histories["00000002.history"] == histories["00000004.history"], "other tools refuse an empty history"

    restored = directory / "restored"
    await as_postgres(f"cd / && {backrest} --pg1-path={restored} restore")
    options = f"-c port={PORT} -c listen_addresses=127.0.0.3 -k {directory} -c hot_standby=off"
    await as_postgres(f"cd / && {PROGRAMS}/pg_ctl -D {restored} -o '{options}' -l {directory}/log --no-wait start")
    try:
        async with asyncio.timeout(TIMEOUT_S):
            while "psql: error" in (rows := await ask(3, "TABLE written")):  # noqa: ASYNC110 - it reads the archive
                await asyncio.sleep(0.1)
    finally:
        await as_postgres(f"cd / && {PROGRAMS}/pg_ctl -D {restored} --mode immediate stop")
    assert rows.split() == ["1", "4", "6"]


@pytest.mark.soak
async def test_history_file_that_the_archive_has_already_does_not_stop_the_archiver(replicas: Replicas) -> None:
    """A lost node has archived the history of timeline 2. The archive is away at first, and never replaces a file."""
    archive = replicas.directory / "archive"
    command = f"archive_command=test ! -f {archive}/%f && cp %p {archive}/%f"
    change(replicas[1], settings=["shared_buffers=16MB", "archive_mode=on", command])
    await replicas[1].create()
    await replicas.promote(1, 1)
    await replicas[1].offline()
    await replicas.promote(1, 4)
    while int(await ask(1, "SELECT failed_count FROM pg_stat_archiver")) < 15:
        await replicas[1].followers()
        await ask(1, "SELECT pg_reload_conf(), pg_sleep(0.2)")
    archive.mkdir()
    (archive / "00000002.history").write_text("1\t0/1000000\tof the lost node\n")
    shutil.chown(archive, "postgres")
    await archive_everything(replicas[1], 1, replicas.directory)
    assert sorted(file.name[7] for file in archive.glob("*.history")) == ["2", "3", "4"]
    assert "00000002.history" in lines_of(replicas[1])
