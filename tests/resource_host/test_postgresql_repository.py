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
from typing import Any

import msgspec
import pytest
from msgspec.structs import replace
from servers.postgresql_programs import DEFAULTS

from quorate.model.resources.database_jobs import DatabaseJob, DatabaseJobRequest, RestoreTarget
from quorate.resources.postgresql.backups.backups import Backups
from quorate.resources.postgresql.backups.catalog import read_catalog, read_history
from quorate.resources.postgresql.backups.keeper import Keeper, due_kind, read_log
from quorate.resources.postgresql.folders import Folders
from quorate.resources.postgresql.server import Server
from quorate.runtime.overriding import override
from quorate.sdk.facilities import CallEnd, Program, Sandbox
from quorate.sdk.memory import MemoryContext, MemoryProcesses, MemorySandbox, World
from quorate.sdk.replicated_type import Adoption
from quorate.sdk.resource_type import ResourceFailed

MIB = 1 << 20
PGBACKREST = """#!/bin/sh
here=${0%/*}; shift 2; echo "$*" >>$here/calls
case "$*" in
*info) cat $here/info ;;
*backup) cp $here/later $here/info ;;
*repo-ls*) cat $here/names ;;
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


class Node:
    """The backups of one replica, whose data have the identity 7."""

    def __init__(self, folder: Path) -> None:
        self.data, self.programs = folder / "data", folder / "bin"
        for made in (self.programs, self.data / "global", self.data / "pg_wal"):
            made.mkdir(parents=True)
        (self.data / "PG_VERSION").write_text("15")
        (self.data / "global/pg_control").write_bytes((7).to_bytes(8, sys.byteorder))
        server = "#!/bin/sh\ncat ${0%/*}/said"
        self.prepare(pgbackrest=PGBACKREST, pg_controldata=CONTROL_DATA, postgres=server, names="", push="0", calls="")
        self.settings = replace(
            DEFAULTS,
            data_folder=str(self.data),
            program_folder=str(self.programs),
            user=getpass.getuser(),
            backup_options=["repo1-path=/nowhere"],
            backup_schedule="",
            full_backup_schedule="",
        )
        self.context, folders = MemoryContext({}, World()), Folders("id")
        self.context.processes = Shells(World())
        folders.run, folders.programs = folder / "run", self.programs
        process = Server(self.context, self.settings, folders.run, lambda: None, lambda: self.programs, lambda: "15")
        self.backups = Backups(self.context, folders, process, lambda: self.settings)

    def prepare(self, **files: str) -> None:
        for name, text in files.items():
            (self.programs / name).write_text(text)
            (self.programs / name).chmod(0o755)

    def other_folders(self) -> list[str]:
        return [folder.name for folder in self.data.parent.glob("data.*")]

    def calls(self, word: str) -> list[str]:
        return [line for line in (self.programs / "calls").read_text().splitlines() if word in line]

    async def keep(self) -> None:
        """Let a primary of timeline 2 work. Timeline 1 has ended in file 3, and the primary writes to file 5."""
        await self.backups.before_promotion()
        log = read_log(("7", "2", str(5 * MIB), str(MIB), "1\t0/300028\n", "000000020000000000000004"))
        await Keeper(self.context, self.backups._repository, self.backups.other_data).work(log)

    async def restore(self, name: str, target: RestoreTarget, action: Any = "restore") -> DatabaseJob:
        request = msgspec.to_builtins(DatabaseJobRequest(group="db", id=name, action=action, target=target))
        await self.backups.job(request)
        await asyncio.gather(*self.backups._tasks)
        return msgspec.convert(await self.backups.job(request), DatabaseJob)


def test_file_with_the_end_of_a_timeline_belongs_to_the_next_one() -> None:
    history = read_history(5, "1\t0/200000\tx\n\n3\t0/2000A0\tx\n4\t0/3FFFF0\tx\n")
    assert [name[7] + name[-1] for name in history.files(MIB + 40, 5 * MIB + 40, MIB)] == ["11", "42", "53", "54"]


def test_missed_backup_is_due_and_a_full_one_replaces_the_incremental_one() -> None:
    sunday_s, day_s = datetime(2026, 12, 20, 2).astimezone().timestamp(), 86400
    full = read_catalog(info(("full", 1, 1, sunday_s))).backups
    times = (sunday_s + 60, sunday_s + day_s - 1, sunday_s + day_s, sunday_s + 9 * day_s)
    assert [due_kind(DEFAULTS, full, now_s) for now_s in times] == ["", "", "incr", "full"]


async def test_primary_archives_what_is_missing_and_makes_a_backup_only_after_a_lost_file(tmp_path: Path) -> None:
    node, missing = Node(tmp_path), "000000010000000000000002"
    names = f"000000010000000000000001-a.gz {missing}.partial-b.gz 000000020000000000000003-c.gz"
    node.prepare(info=info(("full", 1, 1, 0)), later=info(("full", 1, 1, 0), ("incr", 2, 5, 9)), names=names)
    (node.data / "pg_wal" / missing).write_bytes(bytes(8) + (2 * MIB).to_bytes(8, sys.byteorder))
    await node.keep()
    assert ([call[-24:] for call in node.calls("push")], node.calls("backup")) == ([missing], [])
    (node.data / "pg_wal" / missing).write_bytes(bytes(16))  # the server has prepared it, and never filled it
    await node.keep()
    assert node.calls("backup") == ["--repo=1 --type=incr --no-expire-auto backup"]


async def test_primary_makes_the_backup_that_the_schedule_has_missed(tmp_path: Path) -> None:
    node = Node(tmp_path)
    node.settings = replace(node.settings, backup_schedule="0 2 * * *")
    node.prepare(info=info(("full", 2, 5, 9)), later=info(("full", 2, 5, 9), ("incr", 2, 5, 9e9)))
    for _ in range(2):
        await node.keep()
        assert node.calls("backup") == ["--repo=1 --type=incr backup"]


async def test_stanza_is_upgraded_only_for_data_that_an_adoption_has_given_up(tmp_path: Path) -> None:
    node = Node(tmp_path)
    node.prepare(info=info(("full", 1, 1, 0), data=6), later=info(("full", 2, 5, 9)))
    with pytest.raises(ResourceFailed, match="belongs to another database"):
        await node.keep()
    await node.backups.other_data.put_in_place(node.settings, Adoption(1, "", ("6",), 1))
    await node.keep()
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
    script = f"cd {node.data} && sh {tmp_path}/run/pgbackrest-archive pg_wal/{file} {file}"
    assert ((await node.backups._repository.shell(script)).exit_code, len(node.calls("push"))) == (status, pushes)


async def test_restored_log_ends_at_the_target_and_adoption_keeps_the_former_data(tmp_path: Path) -> None:
    node, other = Node(tmp_path), tmp_path / "data.restored-b"
    node.prepare(info=info(("full", 1, 1, 10)), names="00000002.history", said="FATAL:  no room")
    with pytest.raises(ResourceFailed, match="the archive cannot be applied: no room"):
        await node.restore("a", RestoreTarget(time_s=20))
    assert not node.other_folders()
    node.prepare(
        said="stopping before commit of transaction 9, time 1970-01-01 00:00:21+00\nshutdown at recovery target"
    )
    found = (await node.restore("b", RestoreTarget(time_s=20))).found
    assert found is not None
    assert (found.folder, found.next_commit_s) == (str(other), 21)
    assert sorted(file.name[7] + file.name[-1] for file in (other / "pg_wal").iterdir()) == ["12", "13"]
    assert (other / "pg_wal/000000010000000000000003").read_bytes() == b"y\n" * 8 + bytes(MIB - 16)

    data = node.backups.other_data
    assert await data.is_given_up(node.settings, ("7",))
    for _ in range(2):  # the node has crashed before it could report
        assert await data.put_in_place(node.settings, Adoption(4, str(other), ("7",), 1)) == 2
        assert node.other_folders() == ["data.replaced-4"]
    assert not await data.is_given_up(node.settings, ("7",))


async def test_restore_that_would_fill_the_disk_is_refused_and_a_plan_makes_no_folder(tmp_path: Path) -> None:
    node = Node(tmp_path)
    node.prepare(info=info(("full", 1, 1, 10)))
    assert [one.name for one in (await node.restore("a", RestoreTarget(), "plan")).backups] == ["full1"]
    node.prepare(info=info(("full", 1, 1, 10)).replace('"size": 1', f'"size": {1 << 60}'))
    with pytest.raises(ResourceFailed, match="a second copy of the database needs"):
        await node.restore("b", RestoreTarget())
    assert not node.other_folders()


async def test_unfinished_restore_is_deleted_without_the_tablespaces_of_other_data(tmp_path: Path) -> None:
    node, unfinished = Node(tmp_path), tmp_path / "data.restored-a"
    own, used = tmp_path / "space/restored-a", tmp_path / "space/restored-0"
    for folder in (own, used, unfinished / "pg_tblspc", tmp_path / "data.restored-c"):
        (folder / "PG_15_1").mkdir(parents=True)
    (tmp_path / "data.restored-a.incomplete").write_text(f"id\0{own}\0{used}")
    node.prepare(info=info())
    with pytest.raises(ResourceFailed, match="has no backup"):
        await node.restore("b", RestoreTarget())
    assert (node.other_folders(), list(used.parent.glob("*/*"))) == (["data.restored-c"], [used / "PG_15_1"])


@pytest.mark.parametrize(
    ("file", "words"),
    [
        ("data.incomplete", "is not complete"),
        ("data/backup_label", "has not read its log"),
        ("data/postmaster.pid", "still runs"),
    ],
)
async def test_data_that_are_not_ready_cannot_be_adopted(tmp_path: Path, file: str, words: str) -> None:
    node = Node(tmp_path)
    (tmp_path / file).touch()
    with pytest.raises(ResourceFailed, match=words):
        await node.backups.other_data.put_in_place(node.settings, Adoption(1))
