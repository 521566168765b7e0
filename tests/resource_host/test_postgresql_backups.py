"""Archive, backups, restores and major upgrades of real PostgreSQL servers, with a real pgBackRest."""

from __future__ import annotations

import asyncio
import random
import shutil
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from in_soak import SEED
from promises import check_nothing_lost
from real_nodes.postgresql_backups import (
    ROWS,
    adopt,
    archive_all,
    backup_after_gaps,
    begin,
    copy_adopted,
    failure_of,
    identity_of,
    job,
    keep_repository,
    problem_with,
    restored,
    separate,
    use_repository,
    write,
)
from real_nodes.postgresql_replicas import (
    TIMEOUT_S,
    Replicas,
    Writers,
    allow_alter_system,
    ask,
    at,
    change,
    execute,
    lines_of,
    three_replicas,
)
from servers.postgresql_programs import programs_of

from quorate.sdk.memory import MemoryContext
from quorate.sdk.replicated_type import Adoption
from quorate.sdk.resource_type import CannotComeOnlineHere, ResourceFailed

pytestmark = [pytest.mark.root, pytest.mark.needs("postgresql", "pgbackrest")]


@pytest.fixture
async def replicas() -> AsyncIterator[Replicas]:
    async with three_replicas() as opened:
        yield opened


async def stop_archiver(node: int, command: str = "false") -> None:
    await ask(node, f"ALTER SYSTEM SET archive_command = '{command}'")
    await ask(node, "SELECT pg_reload_conf()")
    await archive_is(node, command)


async def archive_is(node: int, command: str) -> None:
    async with asyncio.timeout(TIMEOUT_S):
        while await ask(node, "SHOW archive_command") != f"{command}\n":  # noqa: ASYNC110 - the server loads it
            await asyncio.sleep(0.02)


async def as_postgres(directory: Path, command: str) -> None:
    await execute(
        "setpriv",
        "--reuid=postgres",
        "--regid=postgres",
        "--clear-groups",
        "env",
        "-C",
        str(directory),
        "sh",
        "-ec",
        command,
    )


async def test_restore_to_a_time_passes_files_that_a_lost_primary_had_not_archived(replicas: Replicas) -> None:
    repository = use_repository(replicas, rebuild_from_backup=True)
    allow_alter_system(replicas)
    data = await begin(replicas, 2)
    assert "restored from a backup" in lines_of(replicas[2])
    unfinished = f"%f-{'0' * 40}.lz4.pgbackrest.tmp"  # pgBackRest leaves such a file if it is killed
    await stop_archiver(1, f"cd {repository}/archive/main/*/0000000100000000 && touch {unfinished}; false")
    await write(1, 1, ends_file=True)
    await write(1, 2)
    await problem_with(replicas[1], "the archive does not take the WAL")
    await replicas[1].terminate()
    await replicas.sealed_positions(2)
    await replicas.promote(2, 3)
    await keep_repository(replicas[2])
    time_s = await write(2, 3)
    later_s = await write(2, 4)

    found = await restored(replicas[2], time_s=time_s)
    assert time_s < found.next_commit_s < later_s
    assert await ask(2, ROWS) == "1 2 3 4\n", "the restore itself changes nothing"
    await replicas[2].offline()
    assert await adopt(replicas, 2, found.directory, 3, data) == 4
    await copy_adopted(replicas, 1, 2, data)
    await write(2, 5)
    assert await ask(2, ROWS) == "1 2 3 5\n"
    assert [directory.name.partition("-")[0] for directory in replicas.directory.glob("n2.*")] == ["n2.replaced"]


@pytest.mark.soak
async def test_backup_succeeds_while_the_first_checkpoint_after_a_promotion_is_spread(replicas: Replicas) -> None:
    use_repository(replicas)
    await begin(replicas, 2)
    await ask(1, "CREATE TABLE dirty AS SELECT generate_series(1, 200000)")
    await replicas[1].terminate()
    await replicas.sealed_positions(2)
    await replicas.promote(2, 3)
    await keep_repository(replicas[2])
    assert await ask(2, "SELECT timeline_id FROM pg_control_checkpoint()") == "1\n", "the checkpoint takes minutes"
    assert len((await job(replicas[2], "backup")).backups) == 2


@pytest.mark.soak
async def test_restore_can_be_repeated_and_taken_back(replicas: Replicas) -> None:
    repository = use_repository(replicas, "repo1-retention-full=1", "repo1-cipher-type=aes-256-cbc", "stanza=shop")
    first = replicas[1]
    assert isinstance(first.context, MemoryContext)
    first.context.secrets = {"backup_secrets": ["repo1-cipher-pass=very secret"]}
    data = await begin(replicas)
    assert b"shop" not in (repository / "backup/shop/backup.info").read_bytes()
    await write(1, 1)
    await ask(1, "SELECT pg_create_restore_point('good')")
    await write(1, 2)
    await first.offline()
    await replicas.promote(1, 2)  # the restore ends in a file that the next timeline has copied
    await ask(1, "SELECT pg_sleep(1)")  # backups end at whole seconds
    time_s = await write(1, 3)
    await write(1, 4)
    await keep_repository(first)
    assert [one.kind for one in (await job(first, "backup")).backups] == ["full", "incremental"]
    oldest = (await job(first, "list")).backups[0].name

    generation = 2
    for target, rows in (
        ({"name": "good", "backup": oldest}, "1"),
        ({}, "1 13"),
        ({"time_s": time_s, "timeline": 2}, "1 2 3"),
        ({"name": "good", "backup": oldest}, "1"),
    ):
        found = await restored(first, **target)
        await first.offline()
        generation = await adopt(replicas, 1, found.directory, generation, data)
        assert await ask(1, ROWS) == f"{rows}\n"
        await write(1, 10 + generation)
        await keep_repository(first)
        await archive_all(1)
        assert (await job(first, "list")).backups[-1].timeline == generation
    await first.offline()
    kept = min(replicas.directory.glob("n1.replaced-*"), key=lambda directory: int(directory.name.partition("-")[2]))
    await adopt(replicas, 1, str(kept), generation, data)
    assert await ask(1, ROWS) == "1 2 3 4\n"


@pytest.mark.soak
async def test_restore_that_fails_or_is_interrupted_changes_nothing(replicas: Replicas) -> None:
    repository, first = use_repository(replicas), replicas[1]
    await begin(replicas)
    times = [await write(1, number, ends_file=True) for number in (1, 2, 3)]
    await archive_all(1)

    async def problem(**target: object) -> str:
        failure = await failure_of(first, must_reach=0, **target)
        assert not list(replicas.directory.glob("n1.*")), failure
        return failure

    interrupted = asyncio.create_task(failure_of(first))
    async with asyncio.timeout(TIMEOUT_S):
        while not list(replicas.directory.glob("n1.restored-*/base")):  # noqa: ASYNC110 - pgBackRest makes it
            await asyncio.sleep(0.005)
    assert "the archive ends before the target; its last commit is from" in await problem(time_s=times[-1] + 3600)
    assert await interrupted == "the job was interrupted"
    assert "no backup has finished before this time" in await problem(time_s=1.0)
    assert "no backup other" in await problem(backup="other")
    assert "no such backup leads to this timeline" in await problem(timeline=7)
    file = sorted(repository.glob("archive/main/*/*/*-*"))[-4]
    content = file.read_bytes()
    file.write_bytes(b"damaged")
    assert "the archive cannot be applied" in await problem()
    file.write_bytes(content)
    file.rename(repository / "away")
    assert f"the archive has a gap at {file.name[:24]}" in await problem()

    (replicas.directory / "n1.empty").mkdir()
    await first.offline()
    for directory, words in (("n1.empty", "has no database"), ("n2", "is not beside the data directory")):
        with pytest.raises(ResourceFailed, match=words):
            await first.adopt_data(Adoption(1, str(replicas.directory / directory)))
    await replicas.promote(1, 1)
    await keep_repository(first)
    assert await ask(1, ROWS) == "1 2 3\n"
    assert "the archive lacks" not in lines_of(first), "the primary still had the missing file"
    assert (await restored(first)).last_commit_s > times[1]


@pytest.mark.soak
async def test_new_backup_is_made_if_no_node_has_the_files_that_the_archive_lacks(replicas: Replicas) -> None:
    use_repository(replicas, settings=["shared_buffers=16MB", "wal_keep_size=0"])
    allow_alter_system(replicas)
    await begin(replicas)
    await stop_archiver(1, "true")
    for number in (1, 2, 3):
        await write(1, number, ends_file=True)
    await archive_all(1)
    await ask(1, "ALTER SYSTEM RESET archive_command")
    await replicas[1].offline()
    await replicas.promote(1, 2)
    await keep_repository(replicas[1])
    assert "no restore can pass them" in replicas[1].details().backup_problem
    first, second = (one.name for one in (await job(replicas[1], "list")).backups)
    assert "the archive has a gap" in await failure_of(replicas[1], backup=first)
    found = await restored(replicas[1])
    assert found.backup == second == backup_after_gaps(first, [lines_of(replicas[1])])
    await replicas[1].offline()
    await adopt(replicas, 1, found.directory, 2)
    assert await ask(1, ROWS) == "1 2 3\n"


@pytest.mark.soak
async def test_new_cluster_restores_from_a_repository_and_writes_only_after_a_hand_over(replicas: Replicas) -> None:
    use_repository(replicas)
    await begin(replicas)
    await write(1, 1)
    await replicas[1].offline()
    await replicas.promote(1, 5)
    await keep_repository(replicas[1])
    await write(1, 2)
    await archive_all(1)
    await replicas[1].terminate()

    separate(replicas[2])
    await replicas[2].create()
    await replicas.promote(2, 1)
    empty = await identity_of(2)
    await problem_with(replicas[2], "the repository belongs to another database")
    found = await restored(replicas[2])
    await replicas[2].offline()
    assert await adopt(replicas, 2, found.directory, 1, empty) == 6
    await problem_with(replicas[2], "on n1 writes to the repository")
    assert (await job(replicas[2], "take")).backups[-1].timeline == 6
    assert await ask(2, ROWS) == "1 2\n"


@pytest.mark.soak
async def test_replica_gets_its_base_backup_from_the_repository_and_else_from_the_primary(replicas: Replicas) -> None:
    repository = use_repository(replicas, rebuild_from_backup=True)
    change(replicas[2], wal_directory=str(replicas.directory / "log"))
    await begin(replicas)
    await write(1, 1, ends_file=True)
    await write(1, 2)
    await replicas[2].rebuild(at(1))
    assert "restored from a backup" in lines_of(replicas[2])
    assert "getting a base backup" not in lines_of(replicas[2])
    assert (replicas.directory / "n2/pg_wal").readlink() == replicas.directory / "log"
    shutil.rmtree(next(repository.glob("backup/main/*F/pg_data/base")))
    await replicas[3].rebuild(at(1))
    assert "not from a backup" in lines_of(replicas[3])
    await replicas[1].acknowledge_by(("n2",), 1)
    await write(1, 3)
    await replicas[1].terminate()
    await replicas.sealed_positions(2, 3)
    await replicas.promote(2, 2)
    assert await ask(2, ROWS) == "1 2 3\n"


@pytest.mark.soak
async def test_restore_never_writes_into_a_tablespace_of_the_present_data(replicas: Replicas) -> None:
    first, space = replicas[1], replicas.directory / "space"
    use_repository(replicas, wal_directory=str(replicas.directory / "log"))
    data = await begin(replicas)
    await as_postgres(replicas.directory, f"mkdir {space}")
    await ask(1, f"CREATE TABLESPACE space LOCATION '{space}'")
    await ask(1, "ALTER TABLE written SET TABLESPACE space")
    assert f"lacks the tablespace in {space}" in await failure_of(first)
    backup = (await job(first, "backup")).backups[-1]
    await write(1, 1)
    await ask(1, "SELECT pg_create_restore_point('good')")
    await write(1, 2)
    await ask(1, "CHECKPOINT")
    found = await restored(first, name="good")
    assert (found.backup, await ask(1, ROWS)) == (backup.name, "1 2\n")
    await first.offline()
    generation = await adopt(replicas, 1, found.directory, 1, data)
    assert await ask(1, ROWS) == "1\n"
    await first.offline()
    await adopt(replicas, 1, str(next(replicas.directory.glob("n1.replaced-*"))), generation, data)
    assert await ask(1, ROWS) == "1 2\n"


@pytest.mark.soak
async def test_schedule_makes_backups_and_backups_can_be_turned_on_and_off(replicas: Replicas) -> None:
    first = replicas[1]
    await first.create()
    await replicas.promote(1, 1)
    use_repository(replicas, backup_schedule="* * * * * *")
    await problem_with(first, "until the primary restarts")
    await first.offline()
    await replicas.promote(1, 1)
    async with asyncio.timeout(2 * TIMEOUT_S):
        while lines_of(first).count("is complete") < 2:
            await first.followers()
            await asyncio.sleep(0.2)
    assert [one.kind for one in (await job(first, "list")).backups][:2] == ["full", "incremental"]
    change(first, backup_schedule="often")
    await problem_with(first, "'often' is not a schedule")
    change(first, backup_schedule="", backup_options=["repo1-path=/proc/none"])
    await problem_with(first, "the backup is overdue: pgBackRest")
    change(first, backup_options=[])
    await first.followers()
    await archive_all(1)
    assert first.problem() == first.details().backup_problem == ""


@pytest.mark.soak
async def test_major_upgrade_and_the_way_back(replicas: Replicas) -> None:
    old, new, data = programs_of("15"), programs_of("17"), replicas.directory / "n1"
    use_repository(replicas, bin_directory=str(old))
    before = await begin(replicas, 2)
    await write(1, 1)
    await replicas[1].offline()
    await as_postgres(
        replicas.directory,
        f"{new}/initdb -D {data}.new --data-checksums --encoding UTF8 --locale C.UTF-8 --wal-segsize 4\n"
        f"{new}/pg_upgrade -b {old} -d {data} -D {data}.new",
    )
    generation, given_up = 1, [before]
    for programs, directory, rows in ((new, "n1.new", "1"), (old, "n1.replaced-*", "1")):
        for node in (1, 2):
            change(replicas[node], bin_directory=str(programs))
        generation = await adopt(replicas, 1, str(next(replicas.directory.glob(directory))), generation, *given_up)
        if programs == old:
            change(replicas[2], bin_directory=str(new))
            with pytest.raises(CannotComeOnlineHere, match="another database"):
                await replicas[2].rebuild(at(1))
            change(replicas[2], bin_directory=str(old))
        await copy_adopted(replicas, 2, 1, *given_up)
        await keep_repository(replicas[1])
        assert await ask(1, ROWS) == f"{rows}\n"
        await write(1, 2)
        await archive_all(1)
        assert (await restored(replicas[1])).version == (data / "PG_VERSION").read_text().strip()
        given_up.append(await identity_of(1))
        await replicas[1].offline()
        await replicas.sealed_positions(2)
        await replicas.promote(2, generation := generation + 1)
        assert await ask(2, ROWS) == f"{rows} 2\n"
        await replicas[2].offline()
    assert [one.version for one in (await job(replicas[1], "list")).backups] == ["15", "17", "15"]


@pytest.mark.soak
@pytest.mark.parametrize("version", ["15", "18"])
async def test_restore_has_every_acknowledged_commit_after_random_failures(replicas: Replicas, version: str) -> None:
    """Primaries end with files that they have not archived, also before they have looked at the repository."""
    choose, writers = random.Random(f"{SEED} {version}"), Writers(2)
    use_repository(replicas, bin_directory=str(programs_of(version)), rebuild_from_backup=choose.random() < 0.5)
    allow_alter_system(replicas, version)
    await begin(replicas, 2, 3)
    primary, generation = 1, 1
    for _ in range(8):
        writers.start(primary)
        for _ in range(choose.randint(1, 3)):
            await writers.more(choose.randint(1, 30))
            step = choose.choice(["switch", "switch", "keep", "backup", "stop archiver", "checkpoint"])
            print(f"generation {generation} on n{primary}: {step}")
            is_stopped = await ask(primary, "SHOW archive_command") == "false\n"
            if step in {"keep", "backup"} and not is_stopped:
                await keep_repository(replicas[primary])
                assert step == "keep" or (await job(replicas[primary], "backup")).backups
            elif step == "stop archiver":
                await stop_archiver(primary)
            await ask(primary, "CHECKPOINT" if step == "checkpoint" else "SELECT pg_switch_wal()")
        await writers.more(choose.randint(1, 30))
        await (replicas[primary].offline if choose.random() < 0.3 else replicas[primary].terminate)()
        await writers.stop()
        await as_postgres(replicas.directory, f"sed -i /archive_command/d n{primary}/postgresql.auto.conf")
        previous, others = primary, [node for node in (1, 2, 3) if node != primary]
        positions = await replicas.sealed_positions(*choose.sample(others, 2))
        primary, generation = max(positions, key=lambda node: positions[node].order), generation + choose.choice([1, 2])
        await replicas.promote(primary, generation, *(node for node in others if node != primary))
        await replicas[previous].rebuild(at(primary))
        await replicas[primary].acknowledge_by(tuple(f"n{node}" for node in (1, 2, 3) if node != primary), 1)
    await keep_repository(replicas[primary])
    await archive_all(primary)
    first, logs = (await job(replicas[primary], "list")).backups[0], (lines_of(replicas[node]) for node in (1, 2, 3))
    found = await restored(replicas[primary], backup=backup_after_gaps(first.name, logs))
    await replicas[primary].offline()
    await adopt(replicas, primary, found.directory, generation)
    check_nothing_lost(sorted(map(str, await writers.lost(primary))))
