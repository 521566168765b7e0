"""What the type decides about a repository, with small scripts in the place of pgBackRest and PostgreSQL."""

from __future__ import annotations

import asyncio
import getpass
import json
import subprocess
import sys
from collections.abc import Callable
from datetime import datetime
from pathlib import Path
from typing import Any, override

import msgspec
import pytest
from lookalikes import lookalike
from servers.postgresql_programs import DEFAULTS

from quorate.model.base import replace
from quorate.model.resources.database_jobs import DatabaseJobRequest, DatabaseJobStatus, RestoreTarget
from quorate.model.resources.replication import BackupTimes
from quorate.resources.postgresql.backups.adoption import DataOrigin
from quorate.resources.postgresql.backups.catalog import parse_catalog, parse_history
from quorate.resources.postgresql.backups.maintenance import due_backup_type
from quorate.resources.postgresql.backups.manager import ARCHIVER_QUERY, BackupManager, is_verification_due
from quorate.resources.postgresql.backups.ownership import RepositoryWriter, max_restore_timeline, repository_access
from quorate.resources.postgresql.backups.record import BackupRecord
from quorate.resources.postgresql.server.directories import DirectoryManager
from quorate.resources.postgresql.server.postmaster import Server
from quorate.resources.postgresql.server.session import Row
from quorate.runtime.shell_scripts import ShellScript
from quorate.sdk.facilities import CallEnd, Program, Sandbox
from quorate.sdk.memory import MemoryContext, MemoryProcesses, MemorySandbox, World
from quorate.sdk.replicated_type import Adoption
from quorate.sdk.resource_type import ResourceFailed

MIB = 1 << 20
PGBACKREST = """#!/bin/sh
here=${0%/*}; shift 2; echo "$*" >>$here/calls
case "$*" in
--repo=2*repo-ls*) echo quorate.writer ;;
--repo=2*repo-get*writer) cat $here/second ;;
*info) cat $here/info ;;
*stanza-upgrade) sed -i 's/-id": 6/-id": 7/' $here/info ;;
*backup) cp $here/later $here/info ;;
*repo-ls*) cat $here/names; echo; ls $here | grep writer || true ;;
*repo-get*writer) cat $here/quorate.writer ;;
*archive-push*writer) cp "$4" $here; cp "$4" $here/second ;;
*repo-get*) printf '1\\t0/300028\\tno target\\n' ;;
*archive-get*) exit $(cat $here/get) ;;
*archive-push*) exit $(cat $here/push) ;;
*restore) cd "${3#*=}" && echo 15 >PG_VERSION && mkdir global pg_wal && touch global/pg_control && cd pg_wal &&
    touch 00000002.history
    for name in 000000010000000000000002 000000020000000000000003 000000020000000000000004; do
        yes | head -c 1048576 >$name; done ;;
esac"""
CONTROL_DATA = """#!/bin/sh
# pg_controldata (PostgreSQL) 15
printf "Min recovery ending loc's timeline: 1\\nMinimum recovery ending location: 0/300010\\n"
echo 'Bytes per WAL segment: 1048576'"""


def info(*backups: tuple[str, int, int, float], data: int = 7) -> str:
    """Return what pgBackRest says about these backups: kind, timeline, number of their file, and time."""
    listed = [
        {
            "label": f"{kind}{number}",
            "type": kind,
            "timestamp": {"start": at_s, "stop": at_s},
            "database": {"id": 1},
            "archive": {"stop": f"{timeline:08X}"},
            "lsn": {"start": f"0/{number}00028", "stop": f"0/{number}00100"},
            "info": {"size": 1},
        }
        for kind, timeline, number, at_s in backups
    ]
    databases = [{"id": 1, "system-id": data, "version": "15"}]
    return json.dumps([{"status": {"code": 0}, "db": databases, "backup": listed}])


class Shell(MemorySandbox):
    """Runs programs as the user of the test."""

    @override
    async def call(self, program: Program, *, limit_ms: int) -> CallEnd:
        process = await asyncio.create_subprocess_exec(
            *program.arguments, stdout=subprocess.PIPE, stderr=subprocess.STDOUT
        )
        output, _ = await process.communicate()
        return CallEnd(exit_code=process.returncode, output=output.decode())


class Shells(MemoryProcesses):
    @override
    async def open_sandbox(self, on_empty: Callable[[], None], *, sees_machine: bool = False) -> Sandbox:
        return Shell(World(), [], on_empty)


class Primary(Server):
    """Responds as a primary of timeline 2. Timeline 1 has ended in file 3, and the primary writes to file 5."""

    @override
    async def query(self, *statements: str, kind: str = "", timeout_s: float = 0) -> list[Row]:
        if statements == (ARCHIVER_QUERY,):
            return [("t", "0", "f", "f")]
        if "pg_tablespace" in statements[0]:
            return [("",)]
        if "restore_point" in statements[0]:
            return [(str(5 * MIB),)]
        return [("7", "2", str(5 * MIB), str(MIB), "1\t0/300028\n", "000000020000000000000004")]


class Node:
    """The backups of one replica, whose data have the identity 7."""

    def __init__(self, directory: Path) -> None:
        self.data, self.programs = directory / "data", directory / "bin"
        for made in (self.programs, self.data / "global", self.data / "pg_wal"):
            made.mkdir(parents=True)
        (self.data / "PG_VERSION").write_text("15")
        (self.data / "global/pg_control").write_bytes((7).to_bytes(8, sys.byteorder))
        server = "#!/bin/sh\ncat ${0%/*}/said"
        self.prepare(pgbackrest=PGBACKREST, pg_controldata=CONTROL_DATA, postgres=server, names="", push="0", calls="")
        self.settings = replace(
            DEFAULTS,
            data_directory=str(self.data),
            bin_directory=str(self.programs),
            user=getpass.getuser(),
            backup_options=["repo1-path=/nowhere"],
            backup_schedule="",
            full_backup_schedule="",
        )
        self.context, directories = MemoryContext({}, World()), DirectoryManager("id")
        self.context.processes = Shells(World())
        directories.run, directories.bindir = directory / "run", self.programs
        process = Primary(
            self.context, self.settings, directories.run, lambda: None, lambda: self.programs, lambda: "15"
        )
        self.backups = BackupManager(self.context, directories, process, lambda: self.settings)

    def prepare(self, **files: str) -> None:
        for name, text in files.items():
            (self.programs / name).write_text(text)
            (self.programs / name).chmod(0o755)

    def other_directories(self) -> list[str]:
        return [directory.name for directory in self.data.parent.glob("data.*")]

    def calls(self, word: str) -> list[str]:
        return [line for line in (self.programs / "calls").read_text().splitlines() if word in line]

    async def keep(self) -> None:
        """Let a new primary do its work."""
        await self.backups.before_promotion()
        await self.backups.poll_as_primary()
        await self.finish()

    async def finish(self) -> None:
        await asyncio.gather(*filter(None, [self.backups._work]), *self.backups._jobs.running())

    async def archive(self, file: str) -> int | None:
        script = f"cd {self.data} && sh {self.data.parent}/run/pgbackrest-archive pg_wal/{file} {file}"
        return (await self.backups._repository.shell(ShellScript(script))).exit_code

    async def restore(
        self, name: str, target: RestoreTarget, action: Any = "restore", **more: Any
    ) -> DatabaseJobStatus:
        request = msgspec.to_builtins(DatabaseJobRequest(group="db", id=name, action=action, target=target, **more))
        await self.backups.handle_job(request)
        await self.finish()
        return msgspec.convert(await self.backups.handle_job(request), DatabaseJobStatus)


def test_file_with_the_end_of_a_timeline_belongs_to_the_next_one() -> None:
    history = parse_history(5, "1\t0/200000\tx\n\n3\t0/2000A0\tx\n4\t0/3FFFF0\tx\n")
    assert [name[7] + name[-1] for name in history.segments(MIB + 40, 5 * MIB + 40, MIB)] == ["11", "42", "53", "54"]


def test_missed_backup_is_due_and_a_full_one_replaces_the_incremental_one() -> None:
    sunday_s, day_s = datetime(2026, 12, 20, 2).astimezone().timestamp(), 86400
    full = parse_catalog(info(("full", 1, 1, sunday_s))).backups
    times = (sunday_s + 60, sunday_s + day_s - 1, sunday_s + day_s, sunday_s + 9 * day_s)
    assert [due_backup_type(DEFAULTS, full, now_s) for now_s in times] == ["", "", "incr", "full"]


async def test_primary_archives_what_is_missing_and_makes_a_backup_only_after_a_lost_file(tmp_path: Path) -> None:
    node, missing = Node(tmp_path), "000000010000000000000002"
    names = f"000000010000000000000001-a.gz {missing}.partial-b.gz 000000020000000000000003-c.gz"
    node.prepare(info=info(("full", 1, 1, 0)), later=info(("full", 1, 1, 0), ("incr", 2, 5, 9)), names=names)
    (node.data / "pg_wal" / missing).write_bytes(bytes(8) + (2 * MIB).to_bytes(8, sys.byteorder))
    await node.keep()
    assert ([call[-24:] for call in node.calls("/00000001") if "push" in call], node.calls("backup")) == ([missing], [])
    (node.data / "pg_wal" / missing).write_bytes(bytes(16))  # the server has prepared it, and never filled it
    await node.keep()
    assert node.calls("backup") == ["--repo=1 --type=incr --no-expire-auto backup"]
    assert "no restore can pass them from backup full1" in node.backups.problem
    assert node.calls("/00000002.history"), "the repository has never got this file"
    await node.restore("a", RestoreTarget(), "backup")
    assert not node.backups.problem


async def test_primary_makes_the_backup_that_the_schedule_has_missed(tmp_path: Path) -> None:
    node = Node(tmp_path)
    node.settings = replace(node.settings, backup_schedule="0 2 * * *")
    node.prepare(info=info(("full", 2, 5, 9)), later=info(("full", 2, 5, 9), ("incr", 2, 5, 9e9)))
    for _ in range(2):
        await node.keep()
        assert node.calls("expire") == ["--repo=1 --type=incr --no-expire-auto backup", "--repo=1 expire"]


async def test_stanza_is_upgraded_only_for_data_that_an_adoption_has_given_up(tmp_path: Path) -> None:
    node = Node(tmp_path)
    node.prepare(info=info(("full", 1, 1, 0), data=6), later=info(("full", 2, 5, 9)))
    await node.keep()
    assert "belongs to another database" in node.backups.problem
    await node.backups.adopter.adopt(node.settings, Adoption(1, "", ("6",), 1))
    await node.keep()
    await node.restore("a", RestoreTarget(), "take")
    assert node.calls("stanza") == ["stanza-upgrade"]
    assert node.calls("backup") == ["--repo=1 --type=full --no-expire-auto backup"]


@pytest.mark.parametrize(
    ("file", "get", "push", "status", "pushes"),
    [
        ("000000030000000000000009", 1, 45, 45, 1),
        ("000000020000000000000008.partial", 1, 45, 0, 1),
        ("000000020000000000000007", 1, 103, 103, 1),
        ("00000002.history", 0, 0, 0, 0),
        ("00000002.history", 1, 0, 0, 1),
        ("00000002.history", 103, 0, 103, 0),
    ],
)
async def test_archive_keeps_its_own_files_of_earlier_timelines(
    tmp_path: Path, file: str, get: int, push: int, status: int, pushes: int
) -> None:
    node = Node(tmp_path)
    node.prepare(get=str(get), push=str(push))
    (node.data / "pg_wal/00000003.history").touch()
    await node.backups.before_promotion()
    await node.backups._repository.set_archiver("write")
    assert (await node.archive(file), len(node.calls("push"))) == (status, pushes)


async def test_restored_log_ends_at_the_target_and_adoption_keeps_the_previous_data(tmp_path: Path) -> None:
    node, other = Node(tmp_path), tmp_path / "data.restored-b"
    node.prepare(info=info(("full", 1, 1, 10)), names="00000002.history", said="FATAL:  no room")
    with pytest.raises(ResourceFailed, match="the archive cannot be applied: no room"):
        await node.restore("a", RestoreTarget(time_s=20))
    assert not node.other_directories()
    node.prepare(
        said="stopping before commit of transaction 9, time 1970-01-01 00:00:21+00\nshutdown at recovery target"
    )
    found = (await node.restore("b", RestoreTarget(time_s=20))).found
    assert found is not None
    assert (found.directory, found.next_commit_s) == (str(other), 21)
    assert sorted(file.name[7] + file.name[-1] for file in (other / "pg_wal").iterdir()) == ["12", "13"]
    assert (other / "pg_wal/000000010000000000000003").read_bytes() == b"y\n" * 8 + bytes(MIB - 16)

    data = node.backups.adopter
    assert await data.has_discarded_database(node.settings, ("7",))
    for _ in range(2):  # the node has crashed before it could report
        assert await data.adopt(node.settings, Adoption(4, str(other), ("7",), 1)) == 2
        assert node.other_directories() == ["data.replaced-4"]
    assert not await data.has_discarded_database(node.settings, ("7",))


async def test_restore_that_would_fill_the_disk_is_refused_and_a_plan_makes_no_directory(tmp_path: Path) -> None:
    node = Node(tmp_path)
    node.prepare(info=info(("full", 1, 1, 10)))
    assert [one.name for one in (await node.restore("a", RestoreTarget(), "plan")).backups] == ["full1"]
    node.prepare(info=info(("full", 1, 1, 10)).replace('"size": 1', f'"size": {1 << 60}'))
    with pytest.raises(ResourceFailed, match="a second copy of the database needs"):
        await node.restore("b", RestoreTarget())
    assert not node.other_directories()


async def test_unfinished_restore_is_deleted_without_the_tablespaces_of_other_data(tmp_path: Path) -> None:
    node, unfinished = Node(tmp_path), tmp_path / "data.restored-a"
    own, used = tmp_path / "space/restored-a", tmp_path / "space/restored-0"
    for directory in (own, used, unfinished / "pg_tblspc", tmp_path / "data.restored-c"):
        (directory / "PG_15_1").mkdir(parents=True)
    (tmp_path / "data.restored-a.incomplete").write_text(f"id\0{own}\0{used}")
    node.prepare(info=info())
    with pytest.raises(ResourceFailed, match="has no backup"):
        await node.restore("b", RestoreTarget())
    assert (node.other_directories(), list(used.parent.glob("*/*"))) == (["data.restored-c"], [used / "PG_15_1"])


@pytest.mark.parametrize(
    ("file", "words"),
    [
        ("data.incomplete", "is not complete"),
        ("data/backup_label", "has not replayed its WAL"),
        ("data/postmaster.pid", "still runs"),
    ],
)
async def test_data_that_are_not_ready_cannot_be_adopted(tmp_path: Path, file: str, words: str) -> None:
    node = Node(tmp_path)
    (tmp_path / file).touch()
    with pytest.raises(ResourceFailed, match=words):
        await node.backups.adopter.adopt(node.settings, Adoption(1))


@pytest.mark.parametrize(
    ("known", "writer", "origin", "allowed", "timeline"),
    [
        ({}, None, DataOrigin(), "write", 6),  # version 1.0.0 has written the repository
        ({}, None, DataOrigin(number=1, given_up=("7",)), "write", 6),
        ({}, None, DataOrigin(number=2, given_up=("7", "5")), "read", 6),
        ({}, None, DataOrigin(number=1), "read", 6),
        ({}, None, DataOrigin(used_timeline=3), "read", 6),  # a new group on the directory of a restore
        ({"timeline": 3}, RepositoryWriter(), DataOrigin(), "missing", 3),
        ({"timeline": 3, "only_reads": True}, RepositoryWriter(), DataOrigin(), "read", 3),
        ({"only_reads": True}, None, DataOrigin(), "read", 0),
        ({"timeline": 3, "backup": "other"}, None, DataOrigin(), "missing", 6),
        ({"timeline": 3}, RepositoryWriter(id="own", timeline=4), DataOrigin(), "write", 6),
        ({"timeline": 3}, RepositoryWriter(id="own", timeline=4, foreign_timeline=5), DataOrigin(), "write", 4),
        ({"timeline": 3}, RepositoryWriter(id="other", timeline=4), DataOrigin(), "read", 3),
        ({}, RepositoryWriter(id="other", timeline=4), DataOrigin(), "read", 4),
    ],
)
def test_only_the_recorded_resource_writes_and_each_restores_its_own_timeline(
    known: dict[str, Any], writer: RepositoryWriter | None, origin: DataOrigin, allowed: str, timeline: int
) -> None:
    record, catalog = BackupRecord(writer="own", **known), parse_catalog(info(("full", 1, 1, 0)))
    assert (repository_access(record, writer, catalog, "7", origin), max_restore_timeline(record, writer, 6)) == (
        allowed,
        timeline,
    )


async def test_reader_archives_nothing_until_it_takes_the_repository(tmp_path: Path) -> None:
    node, file = Node(tmp_path), "000000020000000000000004"
    node.prepare(info=info(("full", 2, 5, 9)), **{"quorate.writer": '{"id": "x", "name": "shop", "timeline": 3}'})
    await node.keep()
    assert "shop writes to the repository" in node.backups.problem
    with pytest.raises(ResourceFailed, match="a timeline that this database would use"):
        await node.restore("a", RestoreTarget(), "take")
    assert (await node.archive(file), node.calls("push"), node.calls("backup")) == (0, [], [])
    node.prepare(**{"quorate.writer": "damaged"})
    await node.restore("b", RestoreTarget(), "take")
    assert (await node.archive(file), len(node.calls(file)), node.backups.problem) == (0, 1, "")


async def test_node_that_sees_another_repository_says_so_and_begins_no_new_one(tmp_path: Path) -> None:
    first, second = Node(tmp_path / "1"), Node(tmp_path / "2")
    second.context.stored_values = first.context.stored_values
    for node, text in ((first, info(("full", 2, 5, 9))), (second, info())):
        node.prepare(info=text)
        await node.keep()
    assert "is not the one with the earlier backups" in second.backups.problem
    assert not second.calls("push")
    for node in (first, second):
        await node.backups.stop_primary()
        for _ in range(2):
            await node.backups._check_standby(runs=True)
    assert (first.backups.problem, "not the one that the primary writes to" in second.backups.problem) == ("", True)
    with pytest.raises(ResourceFailed, match="lacks the newest backup, full5"):
        await second.restore("a", RestoreTarget(), "plan")


async def test_restore_fails_if_it_ends_before_the_commits_that_the_primary_has_archived(tmp_path: Path) -> None:
    node = Node(tmp_path)
    node.prepare(info=info(("full", 2, 5, 9)), names="00000002.history", said="shutdown at recovery target")
    await node.keep()
    with pytest.raises(ResourceFailed, match="the archive has a gap"):
        await node.restore("a", RestoreTarget())


async def test_verification_is_recorded_and_leaves_no_directory(tmp_path: Path) -> None:
    node, works = Node(tmp_path), "#!/bin/sh\n"
    node.settings = replace(node.settings, verify_schedule="@yearly")
    node.prepare(info=info(("full", 2, 5, 9)), names="00000002.history", said="shutdown at recovery target")
    node.prepare(pg_isready=works, pg_checksums=works, pg_dumpall=f"{works}exit 1")
    await node.keep()
    await node.backups.poll_as_primary()
    await node.finish()
    assert "the verification has failed" in node.backups.problem
    assert (node.backups.times, node.other_directories()) == (BackupTimes(backup_s=10), [])
    node.prepare(pg_dumpall=works)
    done = await node.restore("a", RestoreTarget(), "verify")
    assert node.backups.times == BackupTimes(backup_s=10, verified_s=done.archived_s)
    assert (node.backups.problem, node.other_directories()) == ("", [])


def test_verification_is_due_once_and_after_a_failure_again_six_hours_later() -> None:
    at_s = datetime(2026, 12, 20, 2).astimezone().timestamp()
    for record, due in ((BackupRecord(verified_s=at_s), [24]), (BackupRecord(verify_failed_s=at_s), [6, 24])):
        assert [hours for hours in (1, 6, 24) if is_verification_due("0 2 * * *", record, at_s + hours * 3600)] == due


async def test_disk_work_of_several_tasks_does_not_look_like_a_hanging_disk(tmp_path: Path) -> None:
    node = Node(tmp_path)
    assert await asyncio.gather(*(node.backups.adopter.origin(str(node.data)) for _ in range(3))) == [DataOrigin()] * 3


@pytest.mark.parametrize("writer", [None, RepositoryWriter(id="other")])
def test_writer_keeps_its_wal_if_the_share_of_another_database_is_mounted(writer: RepositoryWriter | None) -> None:
    record = BackupRecord(writer="own", timeline=2)
    assert repository_access(record, writer, parse_catalog(info(data=6)), "7", DataOrigin()) == "missing"


@pytest.mark.parametrize(("branch", "is_own"), [("300028", True), ("200028", False)])
async def test_reader_follows_its_own_timeline_only_if_version_1_0_has_archived_it(
    tmp_path: Path, branch: str, is_own: bool
) -> None:
    node = Node(tmp_path)
    node.prepare(info=info(("full", 1, 1, 9)), names="00000002.history 00000003.history")
    node.prepare(pgbackrest=PGBACKREST.replace("300028", branch))
    await node.backups.adopter.adopt(node.settings, Adoption(1, "", ("5",), 1))
    await node.keep()
    plan = await node.restore("a", RestoreTarget(), "plan")
    assert ("does not follow timeline 3" in str(plan.warnings)) == is_own
    if is_own:
        with pytest.raises(ResourceFailed, match="nothing is backed up"):
            await node.restore("b", RestoreTarget(), "archive")


async def test_interrupted_verification_does_not_begin_again_on_the_next_primary(tmp_path: Path) -> None:
    node = Node(tmp_path)
    node.settings = replace(node.settings, verify_schedule="@yearly")
    node.prepare(info=info(("full", 2, 5, 9)), names="00000002.history")
    for runs in (1, 0):
        await node.keep()
        async with node.backups._primary()._check_lock:  # the verification waits here
            await node.backups.poll_as_primary()
            running = len(node.backups._jobs.running("verify"))
            await node.backups.stop_all()
        assert running == runs


async def test_second_repository_of_another_writer_gets_nothing_until_it_is_taken(tmp_path: Path) -> None:
    node = Node(tmp_path)
    node.settings = replace(node.settings, backup_options=["repo1-path=/own", "repo2-path=/shared"])
    node.prepare(info=info(("full", 2, 5, 9)), second='{"id": "x", "name": "shop"}')
    await node.keep()
    assert ("shop writes to repo2" in node.backups.problem, node.calls("push")) == (True, [])
    await node.restore("a", RestoreTarget(), "take")
    assert not node.backups.problem


async def test_backup_from_before_a_major_upgrade_need_not_reach_the_newest_commits(tmp_path: Path) -> None:
    node, (stanza,) = Node(tmp_path), json.loads(info(("full", 1, 1, 9), data=6))
    stanza["db"].append({"id": 2, "system-id": 7, "version": "17"})
    node.prepare(info=json.dumps([stanza]), said="shutdown at recovery target")
    assert (await node.restore("a", RestoreTarget(backup="full1"), must_reach=5 * MIB)).found
    assert (await node.restore("b", RestoreTarget(backup="full1"), "plan")).is_previous_database


async def test_standby_says_that_it_could_not_write_to_the_repository(tmp_path: Path) -> None:
    node = Node(tmp_path)
    node.settings = replace(node.settings, backup_options=[f"repo1-path={tmp_path}"])
    node.prepare(info=info(("full", 2, 5, 9)))
    await node.keep()
    await node.backups.stop_primary()
    (tmp_path / "archive").mkdir()
    (tmp_path / "archive/main").symlink_to("/proc/sys")  # not even root can write there
    for _ in range(2):
        await node.backups._check_standby(runs=True)
    assert "cannot write to the repository" in node.backups.problem


@pytest.mark.needs("pgbackrest")
async def test_waiting_archiver_drops_wal_only_above_the_limit_of_its_queue(tmp_path: Path) -> None:
    node, names = Node(tmp_path), [f"00000002000000000000000{number}" for number in range(3)]
    (node.programs / "pgbackrest").unlink()  # the real one decides
    node.settings = replace(node.settings, backup_options=["repo1-path=/nowhere", "archive-push-queue-max=2MB"])
    await node.backups.before_promotion()
    script = tmp_path / "run/pgbackrest-archive"
    script.write_text("sleep() { :; }\n" + script.read_text())
    (node.data / "pg_wal/archive_status").mkdir()
    for name, status in zip(names, (1, 1, 0), strict=True):
        (node.data / "pg_wal" / name).write_bytes(bytes(MIB))
        (node.data / f"pg_wal/archive_status/{name}.ready").touch()
        assert await node.archive(names[0]) == status


async def test_rest_of_a_verification_in_a_tablespace_does_not_prevent_a_new_base_backup(tmp_path: Path) -> None:
    node, space = Node(tmp_path), tmp_path / "space"
    (space / "restored-a/PG_15_1").mkdir(parents=True)
    (tmp_path / "data.restored-a.incomplete").write_text(f"id\0{space}/restored-a")
    await node.backups.before_rebuild()
    assert await DirectoryManager("id").check_replaceable(node.settings, [str(space)]) == (str(space),)


async def test_data_with_a_server_cannot_be_adopted_even_without_its_lock(tmp_path: Path) -> None:
    node = Node(tmp_path)
    with (
        lookalike("postgres", tmp_path / "data") as server,
        pytest.raises(ResourceFailed, match=f"process {server.pid}"),
    ):
        await node.backups.adopter.inspect(node.settings, "")


async def test_passphrase_without_a_cipher_is_reported(tmp_path: Path) -> None:
    node = Node(tmp_path)
    node.context.secrets = {"backup_secrets": ["repo1-cipher-pass=hush"]}
    node.prepare(info=info(("full", 2, 5, 9)))
    await node.keep()
    assert "repo1 has a passphrase, but is not encrypted" in node.backups.problem
