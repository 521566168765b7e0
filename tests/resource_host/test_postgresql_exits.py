"""No replica of PostgreSQL waits for ever without saying so, and a killed query is no failure of the node."""

from __future__ import annotations

import asyncio
import contextlib
import shutil
import subprocess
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
    lines_of,
    three_replicas,
    watch_until,
)

from quorate.resource_host.lifecycle import phases, state_machine
from quorate.resources.postgresql.replication import lag
from quorate.resources.postgresql.server import postmaster
from quorate.resources.postgresql.server.crash import find_crash_in_log, parse_crash
from quorate.resources.postgresql.server.positions import WalStatus, parse_primary_state
from quorate.runtime.shell_scripts import shell_command
from quorate.sdk.memory import MemoryContext
from quorate.sdk.replicated_type import ReplicaPosition
from quorate.sdk.resource_type import ResourceFailed
from quorate.wire.host_channel import FailureKind

SEGMENT = 16 << 20


@pytest.fixture
async def replicas() -> AsyncIterator[Replicas]:
    async with three_replicas() as opened:
        yield opened


@pytest.mark.needs("postgresql")
@variant
@pytest.mark.root
async def test_replica_that_missed_two_promotions_in_one_wal_file_gets_a_new_base_backup(replicas: Replicas) -> None:
    """With an archive, a promotion renames the last file of the previous timeline, so no replica can get it."""
    first, second = replicas[1], replicas[2]
    change(first, settings=["shared_buffers=16MB", "archive_mode=on", "archive_command=/bin/true"])
    await replicas.start(2)
    await second.stop_standby()
    await ask(1, "SET synchronous_commit = local; CREATE TABLE missed ()")
    for generation in (2, 3):
        await first.terminate()
        await replicas.promote(1, generation)
    await ask(1, "CREATE TABLE late AS SELECT 'arrived'")
    await second.stand_by(at(1))
    async with asyncio.timeout(TIMEOUT_S):
        while await second.fits():
            assert "arrived" not in await ask(2, "TABLE late"), "the test must remove a file that is needed"
            await second.position()
    await second.rebuild(at(1))
    await watch_until(second, 2, "TABLE late", "arrived")


@pytest.mark.needs("postgresql")
@pytest.mark.root
@pytest.mark.parametrize("received", [0, pytest.param(16_384, marks=variant)])
async def test_replica_that_crashed_during_a_timeline_switch_has_all_its_commits(
    replicas: Replicas, received: int
) -> None:
    """A standby streams the first segment of a new timeline from its start. That file hides the previous timeline's."""
    second = replicas[2]
    await replicas.start(2)
    await ask(1, "CREATE TABLE early AS SELECT generate_series(1, 5000)")
    await replicas[1].offline()
    before = (await replicas.sealed_positions(2))[2]
    await second.terminate()
    await replicas.promote(1, 2)
    source, target = (replicas.directory / node / "pg_wal" for node in ("n1", "n2"))
    segment = min(source.glob("00000002" + "?" * 16))
    whole = segment.read_bytes()
    (target / segment.name).write_bytes(whole[:received].ljust(len(whole), b"\0"))
    shutil.copy(source / "00000002.history", target)
    for name in (segment.name, "00000002.history"):
        shutil.chown(target / name, target.owner())
    await second.seal()
    async with asyncio.timeout(TIMEOUT_S):
        while (after := await second.position()) is None:
            pass
    assert after == before
    await ask(1, "CREATE TABLE late AS SELECT 'arrived'")
    await second.stand_by(at(1))
    await watch_until(second, 2, "TABLE late", "arrived")


@pytest.mark.needs("postgresql")
@variant
@pytest.mark.root
async def test_replica_whose_wal_ends_before_a_consistent_state_is_stalled_and_rebuilt(
    replicas: Replicas, monkeypatch: pytest.MonkeyPatch
) -> None:
    second = replicas[2]
    await replicas.start(2)
    await second.terminate()
    for file in (replicas.directory / "n2/pg_wal").glob("0*"):
        file.unlink()
    monkeypatch.setattr(lag, "CONNECT_STALL_TIMEOUT_S", 0.0)
    await second.stand_by(at(1))
    async with asyncio.timeout(TIMEOUT_S):
        while "its own WAL ends before it can accept connections" not in second.details().stall:
            assert await second.fits()
        monkeypatch.setattr(lag, "REBUILD_AFTER_STALL_S", 2.0)
        while await second.fits():
            assert await second.position() is None
    await second.rebuild(at(1))
    await ask(1, "CREATE TABLE late AS SELECT 'arrived'")
    await watch_until(second, 2, "TABLE late", "arrived")


def test_replica_that_replays_its_own_wal_for_a_long_time_is_not_rebuilt() -> None:
    stall = lag.StallDetector(0.0)
    for now_s in range(0, 1000, 10):
        stall.record_no_response(now_s, waits_for_wal=now_s % 100 != 0)
        assert not stall.needs_rebuild("", now_s)


@pytest.mark.parametrize(
    ("oldest", "place", "fits"),
    [
        ({1: 4, 2: 5, 3: 5}, 4 * SEGMENT, True),
        ({1: 4, 3: 5}, 4 * SEGMENT, False),
        ({2: 5, 3: 5}, 5 * SEGMENT + 100, True),
        ({3: 5}, 5 * SEGMENT + 50, False),
    ],
)
def test_end_of_each_timeline_is_sent_from_the_first_file_of_the_next(
    oldest: dict[int, int], place: int, *, fits: bool
) -> None:
    files = " ".join(f"{timeline:08X}{number:016X}" for timeline, number in oldest.items())
    history = "1\t0/5000064\tno reason\n2\t0/50000C8\tno reason"
    primary = parse_primary_state([("data", "00000003", str(6 * SEGMENT), files, str(SEGMENT), history)])
    assert primary is not None
    assert primary.can_stream_to(ReplicaPosition("data", (1, place))) == fits


def test_replica_gives_up_only_after_a_long_time_in_which_the_primary_responds() -> None:
    stall = lag.StallDetector(0.0)
    stall.record(
        WalStatus(
            system_id="d",
            generation=1,
            is_standby=True,
            newest_lsn=1,
            flush_lsn=1,
            is_waiting=True,
            receiver="",
            replay="",
        ),
        0.0,
    )
    assert not stall.needs_rebuild("it cannot reach the primary", 1000.0)
    assert not stall.needs_rebuild("", 1001.0)
    assert stall.needs_rebuild("", 1001.0 + lag.REBUILD_AFTER_STALL_S)


@pytest.mark.needs("postgresql")
@variant
@pytest.mark.root
async def test_sealed_replica_that_cannot_reach_its_new_primary_is_stalled(
    replicas: Replicas, monkeypatch: pytest.MonkeyPatch
) -> None:
    await replicas.start(2)
    await replicas.sealed_positions(2)
    monkeypatch.setattr(lag, "CONNECT_STALL_TIMEOUT_S", 0.0)
    await replicas[2].stand_by(at(3))
    await replicas[2].position()
    assert (
        f"cannot reach the primary on n3: connection from 127.0.0.1 to 127.0.0.3:{PORT} failed"
        in replicas[2].details().stall
    )


@pytest.mark.needs("postgresql")
@variant
@pytest.mark.root
@pytest.mark.parametrize(
    ("victim", "kind", "collects"),
    [("client backend", "transient", False), ("client backend", "transient", True), ("checkpointer", "general", False)],
)
async def test_killed_query_is_named_and_does_not_count_against_the_node(
    replicas: Replicas, victim: str, kind: str, collects: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(postmaster, "OOM_SCORE_ADJ", 300)  # in a container, root may not be able to lower it
    allow_alter_system(replicas)
    await replicas[1].create()
    await replicas.promote(1, 1)
    if collects:  # as in the packages for RHEL and SUSE
        await ask(1, "ALTER SYSTEM SET logging_collector = on")
        await replicas[1].terminate()
        await replicas.promote(1, 1)
    context = replicas[1].context
    assert isinstance(context, MemoryContext)
    others = f"SELECT pid FROM pg_stat_activity WHERE backend_type = '{victim}' AND pid <> pg_backend_pid() LIMIT 1"
    child = (await ask(1, others)).strip()
    main = (await ask(1, "SELECT pg_read_file('/proc/self/stat')")).split()[3]
    scores = [int(await ask(1, f"SELECT pg_read_file('/proc/{one}/oom_score_adj')")) for one in ("self", main)]
    assert scores == [0, 300], "only the main process keeps the value"
    await ask(1, f"COPY (SELECT) TO PROGRAM 'kill -9 {child}'")  # the sandbox can have its own process ids
    async with asyncio.timeout(TIMEOUT_S):
        while not context.failures:  # noqa: ASYNC110 - the server ends by itself
            await asyncio.sleep(0.01)
    assert context.failures[0][0] == kind
    assert f"(PID {child}) was terminated by signal 9" in context.failures[0][1]
    await replicas[1].terminate()
    await replicas.promote(1, 1)


@pytest.mark.needs("postgresql")
@variant
@pytest.mark.root
async def test_base_backup_is_given_up_if_the_primary_has_removed_the_wal_that_it_needs(replicas: Replicas) -> None:
    second = replicas[2]
    await replicas.start(2)
    await second.terminate()
    await ask(1, "SELECT pg_switch_wal(); CHECKPOINT")
    for file in sorted((replicas.directory / "n1/pg_wal").glob("0" * 7 + "?" * 17))[:-1]:
        file.unlink()
    for file in (replicas.directory / "n2/pg_wal").glob("0*"):
        file.unlink()
    await second._server.start(standby=True)
    async with asyncio.timeout(TIMEOUT_S):
        with pytest.raises(ResourceFailed, match="has removed WAL"):
            await second._wait_until_consistent(at(1))
    await second.terminate()


@pytest.mark.parametrize(
    ("process", "number", "kind"),
    [
        ("client backend", 11, "transient"),
        ('background worker "parallel worker"', 9, "transient"),
        ("server process", 6, "general"),
    ],
)
def test_only_signals_that_a_query_can_cause_are_transient(process: str, number: int, kind: str) -> None:
    found = parse_crash(f"12:00 UTC [1] LOG:  {process} (PID 7) was terminated by signal {number}: Killed".encode())
    assert found is not None
    assert found[0] == kind


@pytest.mark.parametrize(("online_s", "kind"), [(1.0, FailureKind.GENERAL), (6.0, FailureKind.TRANSIENT)])
def test_crash_right_after_the_start_counts(online_s: float, kind: FailureKind) -> None:
    online = phases.StateMachineState(phases.ResourceTimings(5.0, 60.0, 180.0), since_s=0.0, phase=phases.Phase.ONLINE)
    ending, _ = state_machine.step(online, phases.FailureReported(FailureKind.TRANSIENT, "killed"), online_s)
    assert ending.outcome.failure is kind


async def test_collected_log_counts_only_since_the_last_start(tmp_path: Path) -> None:
    assert await find_crash_in_log(tmp_path, tmp_path) is None
    (tmp_path / "current_logfiles").write_text("stderr today.log\n")
    killed = "LOG:  server process (PID 7) was terminated by signal 9: Killed\n"
    ready = "LOG:  database system is ready to accept connections\n"
    for text, has_crashed in ((killed + ready, False), (20_000 * ready + killed, True)):
        (tmp_path / "today.log").write_text(text)
        assert bool(await find_crash_in_log(tmp_path, tmp_path)) == has_crashed


def test_slow_stop_kills_silent_clients_but_not_another_server(tmp_path: Path) -> None:
    """On a node, all servers share one PID namespace. A silent client has the command line of its postmaster."""
    binary, lock = str(tmp_path / "postgres"), tmp_path / "lock"
    waits = "echo ready; read line <&3"
    own = ("sh", "-c", f'exec 3<&0; sh -c "{waits}" "$0"; echo "client: $?"; read line; echo alive', binary)
    other = ("sh", "-c", f"exec 3<&0; {waits}; echo alive", binary)
    with contextlib.ExitStack() as stack:
        servers = [
            stack.enter_context(subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))
            for argv in (own, other)
        ]
        assert [server.stdout and server.stdout.readline() for server in servers] == ["ready\n"] * 2
        lock.write_text(f"{servers[0].pid}\n")
        subprocess.run(shell_command(postmaster.KILL_PREAUTH_BACKENDS_SCRIPT, str(lock), binary), check=False)
        assert [server.communicate("")[0] for server in servers] == ["client: 143\nalive\n", "alive\n"]


@pytest.mark.needs("postgresql")
@pytest.mark.root
async def test_smart_shutdown_by_hand_fails_the_primary_and_restarts_a_standby(replicas: Replicas) -> None:
    """Such a server refuses new clients, but waits for the open sessions, and so for those of the cluster."""
    first, second = replicas[1], replicas[2]
    await replicas.start(2)
    for node, replica in ((2, second), (1, first)):
        await replica._server.query("SELECT 1")
        data = replica._server.settings.data_directory
        assert (await replica._server.run("pg_ctl", "stop", "-D", data, "-m", "smart", "--no-wait")).exit_code == 0
        async with asyncio.timeout(TIMEOUT_S):
            while "shutting down" not in await ask(node, "SELECT 1"):
                pass
        if replica is second:
            await watch_until(second, 2, "SELECT 40 + 2", "42")
    assert not await first.looks_alive()
    with pytest.raises(ResourceFailed, match="refuses new clients"):
        await first.is_alive()
    await first.offline()
    assert "did not stop in time" not in lines_of(first)
