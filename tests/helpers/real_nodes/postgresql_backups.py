"""A repository of pgBackRest for three real PostgreSQL servers, and what the cluster does around a restore."""

from __future__ import annotations

import asyncio
import itertools
import re
import shutil
from collections.abc import Iterable
from pathlib import Path
from typing import Any

import msgspec
import pytest
from real_nodes.postgresql_replicas import TIMEOUT_S, Replicas, ask, at, change

from quorate.model.resources.database_jobs import (
    DATABASE_JOB_OPERATION,
    DatabaseJobRequest,
    DatabaseJobStatus,
    RestoreTarget,
    ReusableDataDirectory,
)
from quorate.model.resources.properties import PropertyValue
from quorate.resources.postgresql.resource import Postgresql
from quorate.sdk.memory import MemoryContext, MemoryValues
from quorate.sdk.replicated_type import Adoption
from quorate.sdk.resource_type import ResourceFailed

ROWS = "SELECT string_agg(number::text, ' ' ORDER BY number) FROM written"
_NUMBERS = itertools.count(1)
UPGRADE_PAGE = Path(__file__).parents[3] / "docs/howto/postgresql-upgrade.md"


def use_repository(replicas: Replicas, *options: str, **properties: PropertyValue) -> Path:
    """Let all replicas back up into one new directory, and return it. Only the first backup is made by itself."""
    directory = replicas.directory / "repository"
    directory.mkdir()
    shutil.chown(directory, "postgres")
    shutil.chown(replicas.directory, "postgres")
    given: list[str | int | float | bool] = [f"repo1-path={directory}", "compress-type=lz4", "job-retry=0", *options]
    for node in (1, 2, 3):
        change(replicas[node], backup_options=given, **{"backup_schedule": "", "full_backup_schedule": ""} | properties)
    return directory


def separate(replica: Postgresql) -> None:
    """Let a replica belong to a resource of its own."""
    assert isinstance(replica.context, MemoryContext)
    replica.context.stored_values = MemoryValues()


async def job(replica: Postgresql, action: Any, **details: Any) -> DatabaseJobStatus:
    """Run a job as the command line does, and return its result. Raise ResourceFailed."""
    request = msgspec.to_builtins(DatabaseJobRequest(group="db", id=str(next(_NUMBERS)), action=action, **details))
    async with asyncio.timeout(3 * TIMEOUT_S):
        while not (  # noqa: ASYNC110
            state := msgspec.convert(await replica.control(DATABASE_JOB_OPERATION, request), DatabaseJobStatus)
        ).is_done:
            await asyncio.sleep(0.05)
    return state


async def failure_of(replica: Postgresql, **target: Any) -> str:
    """Return why a restore fails."""
    with pytest.raises(ResourceFailed) as raised:
        await restored(replica, **target)
    return str(raised.value)


async def restored(replica: Postgresql, must_reach: int | None = None, **target: Any) -> ReusableDataDirectory:
    """Restore beside the data of a replica. That must work."""
    done = await job(replica, "restore", target=RestoreTarget(**target), must_reach=must_reach)
    assert done.found is not None
    return done.found


async def keep_repository(primary: Postgresql) -> None:
    """Ask a primary what the resource host asks it, until it has nothing more to do for its repository."""
    async with asyncio.timeout(3 * TIMEOUT_S):
        while True:
            await primary.followers()
            keeper, work = primary._backups._maintainer, primary._backups._work
            assert keeper is not None, primary.problem()
            if work is not None and work.done():
                assert not primary._backups._failure, primary._backups._failure
                if not keeper.has_work() and primary._history._is_done:
                    return
            await asyncio.sleep(0.1)


async def archive_all(node: int) -> None:
    """Wait until a primary has archived every commit."""
    await ask(node, "SELECT pg_switch_wal()")
    waiting = "SELECT name FROM pg_ls_archive_statusdir() WHERE name LIKE '%.ready'"
    async with asyncio.timeout(TIMEOUT_S):
        while await ask(node, waiting):
            await ask(node, "SELECT pg_reload_conf(), pg_sleep(0.1)")


async def adopt(replicas: Replicas, node: int, directory: str, generation: int, *given_up: str) -> int:
    """Do what the cluster does after `replica adopt` and a start. No primary runs. Return the new generation."""
    data, used = await replicas[node].adopt_data(Adoption(next(_NUMBERS), directory, given_up, generation))
    position = await replicas[node].position()
    assert position is not None
    assert position.data == data
    generation = 1 + max(generation, used, position.order[0])
    await replicas.promote(node, generation)
    return generation


async def copy_adopted(replicas: Replicas, node: int, primary: int, *given_up: str) -> None:
    """Give a replica its first base backup after an adoption, and let the primary rely on it."""
    replicas[node].given_up = given_up
    await replicas[node].rebuild(at(primary))
    replicas[node].given_up = ()
    await replicas[primary].acknowledge_by((f"n{node}",), 1)


async def identity_of(node: int) -> str:
    return (await ask(node, "SELECT system_identifier FROM pg_control_system()")).strip()


def backup_after_gaps(first: str, logs: Iterable[str]) -> str:
    """Return the first backup, or the one that a primary has made after it has logged a gap. Any other gap is a fault.

    A primary whose base backup is younger than the missing file cannot archive it.
    """
    made = (
        str(one[1]) for log in logs for one in re.finditer(r"(?s)no restore can pass.*?backup (\S+) is complete", log)
    )
    return max([first, *made], key=lambda name: name[-16:])


def upgrade_scripts(old: Path, new: Path, data: str) -> tuple[str, str]:
    """Return scripts for root with the commands of the manual: one prepares a major upgrade, and one makes it."""
    begin = f"install -d -m 700 -o postgres {data}.new {data}-work; cd {data}-work"
    user = "setpriv --reuid postgres --regid postgres --clear-groups"
    paths = {"/usr/lib/postgresql/15/bin": old, "/usr/lib/postgresql/17/bin": new, "/var/lib/postgresql/quorate": data}
    prepare, upgrade = (
        f"{begin}; {user} " + re.sub("|".join(paths), lambda found: str(paths[found[0]]), command)
        for command in re.findall(r"```sh\n# as postgres.*\n(.*)\n```", UPGRADE_PAGE.read_text())
    )
    return prepare, upgrade


async def begin(replicas: Replicas, *standbys: int) -> str:
    """Start a database with a table and its first backup. Return its identity."""
    await replicas[1].create()
    await replicas.promote(1, 1)
    await ask(1, "CREATE TABLE written (number int)")
    await keep_repository(replicas[1])
    for node in standbys:
        await replicas[node].rebuild(at(1))
    await replicas[1].acknowledge_by(tuple(f"n{node}" for node in standbys), min(len(standbys), 1))
    return await identity_of(1)


async def write(node: int, number: int, *, ends_file: bool = False) -> float:
    """Write a row, and return a time after its commit."""
    assert await ask(node, f"INSERT INTO written VALUES ({number})") == "INSERT 0 1\n"
    if ends_file:
        await ask(node, "SELECT pg_switch_wal()")
    return float(await ask(node, "SELECT extract(epoch FROM clock_timestamp())"))


async def problem_with(primary: Postgresql, words: str) -> None:
    async with asyncio.timeout(TIMEOUT_S):
        while words not in primary.details().backup_problem:
            await primary.followers()
            await asyncio.sleep(0.05)
