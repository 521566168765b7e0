"""One writer for each repository, and verified backups: with real PostgreSQL servers and a real pgBackRest."""

from __future__ import annotations

import asyncio
import shutil
from collections.abc import AsyncIterator

import pytest
from real_nodes.postgresql_backups import (
    ROWS,
    adopt,
    archive_all,
    begin,
    failure_of,
    job,
    keep_repository,
    problem_with,
    restored,
    separate,
    use_repository,
    write,
)
from real_nodes.postgresql_replicas import TIMEOUT_S, Replicas, ask, at, change, execute, lines_of, three_replicas
from servers.postgresql_programs import programs_of

from quorate.model.resources.database_jobs import RestoreTarget
from quorate.sdk.resource_type import ResourceFailed

pytestmark = [
    pytest.mark.root,
    pytest.mark.soak,
    pytest.mark.needs("postgresql", "pgbackrest"),
]


@pytest.fixture
async def replicas() -> AsyncIterator[Replicas]:
    async with three_replicas() as opened:
        yield opened


async def rehearse(replicas: Replicas, generation: int = 1) -> None:
    """Restore into another resource on node 3, and change all rows there."""
    separate(replicas[3])
    await adopt(replicas, 3, (await restored(replicas[3])).directory, generation, "5")
    await ask(3, "UPDATE written SET number = 666")
    await problem_with(replicas[3], "writes to the repository")


async def rows_after_restore(replicas: Replicas, generation: int, data: str) -> str:
    """Restore on node 1 after its primary was lost."""
    await replicas[1].terminate()
    found = (await job(replicas[1], "restore", own_data=data, own_timeline=generation)).found
    assert found is not None
    await adopt(replicas, 1, found.directory, generation, data)
    return await ask(1, ROWS)


async def test_rehearsal_only_reads_and_a_hand_over_never_gives_its_rows_to_the_original(replicas: Replicas) -> None:
    repository, first, trial = use_repository(replicas), replicas[1], replicas[3]
    data = await begin(replicas)
    await write(1, 1)
    await archive_all(1)
    await rehearse(replicas)
    await archive_all(3)
    assert not list(repository.glob("archive/main/*/00000002*"))
    with pytest.raises(ResourceFailed, match="nothing is backed up"):
        await job(trial, "backup")

    await first.offline()
    await replicas.promote(1, 2)
    await write(1, 2)
    await job(first, "archive")
    with pytest.raises(ResourceFailed, match="a timeline that this database would use, too"):
        await job(trial, "take")
    await rehearse(replicas, 2)
    assert [one.timeline for one in (await job(trial, "take")).backups] == [1, 3]
    assert "on n3 writes to the repository" in await failure_of(first), "its newest commits are not archived"
    assert await rows_after_restore(replicas, 2, data) == "1 2\n"


async def test_repository_of_1_0_with_the_timeline_of_a_rehearsal_restores_the_own_rows(replicas: Replicas) -> None:
    repository, first = use_repository(replicas), replicas[1]
    data = await begin(replicas)
    await write(1, 1)
    await archive_all(1)
    next(repository.glob("archive/main/*/quorate.writer")).unlink()
    await rehearse(replicas)
    await job(replicas[3], "take")  # version 1.0.0 wrote without that
    await replicas[3].offline()
    next(repository.glob("archive/main/*/quorate.writer")).unlink()
    separate(first)
    plan = await job(first, "plan", own_data=data, own_timeline=1)
    assert (plan.backups[0].timeline, "does not follow timeline 2" in plan.warnings[0]) == (1, True)
    await write(1, 2)
    await job(first, "archive")
    assert "another instance of the database has archived timeline 2" in first.details().backup_problem
    assert await rows_after_restore(replicas, 1, data) == "1 2\n"


async def test_backup_in_a_new_repository_is_restored_with_and_without_its_history_file(replicas: Replicas) -> None:
    other = use_repository(replicas).with_name("other")
    data = await begin(replicas)
    await replicas[1].offline()
    await replicas.promote(1, 3)
    await keep_repository(replicas[1])
    change(replicas[1], backup_options=[f"repo1-path={other}", "compress-type=lz4"])
    await keep_repository(replicas[1])
    await write(1, 1)
    await job(replicas[1], "verify")
    next(other.glob("archive/main/*/00000003.history")).unlink()  # as version 1.0.0 has left it
    assert await rows_after_restore(replicas, 3, data) == "1\n"
    await replicas[2].rebuild(at(1))
    assert await ask(2, ROWS) == "1\n"


async def test_scheduled_verification_passes_and_a_damaged_page_or_backup_fails(replicas: Replicas) -> None:
    repository, first = use_repository(replicas, verify_schedule="@yearly"), replicas[1]
    await begin(replicas)
    async with asyncio.timeout(2 * TIMEOUT_S):
        while "is verified" not in lines_of(first):
            await first.followers()
            await asyncio.sleep(0.2)
    await write(1, 1)
    await ask(1, "CREATE INDEX numbers ON written (number)")
    for relation, words in (
        ("numbers", "checksum verification failed"),
        ("written", "invalid page|verification failed"),
    ):
        await ask(1, "CHECKPOINT")
        file = replicas.directory / "n1" / (await ask(1, f"SELECT pg_relation_filepath('{relation}')")).strip()
        file.write_bytes(file.read_bytes()[:-4] + b"oops")
        await job(first, "backup", is_full=True)
        assert "has damaged pages" in first.details().backup_problem
        with pytest.raises(ResourceFailed, match=words):
            await job(first, "verify")
    shutil.rmtree(max(repository.glob("backup/main/*F/pg_data/base")))
    with pytest.raises(ResourceFailed, match="pgBackRest"):
        await job(first, "verify")
    assert "the verification has failed" in first.details().backup_problem
    assert not list(replicas.directory.glob("n1.*"))
    assert not list(repository.glob("archive/main/*/00000002*"))


async def test_backup_with_a_damaged_page_is_restored_but_seeds_no_replica_and_expires(replicas: Replicas) -> None:
    use_repository(replicas, "repo1-retention-full=2", rebuild_from_backup=True, bin_directory=str(programs_of("18")))
    first = replicas[1]
    await begin(replicas)
    await write(1, 1)
    await ask(1, "CREATE INDEX numbers ON written (number); CHECKPOINT")
    file = replicas.directory / "n1" / (await ask(1, "SELECT pg_relation_filepath('numbers')")).strip()
    file.write_bytes(file.read_bytes()[:-4] + b"oops")
    damaged = (await job(first, "backup", is_full=True)).backups[-1]
    assert "has damaged pages" in (await job(first, "restore")).warnings[0]
    separate(replicas[3])
    about_the_writer, _ = (await job(replicas[3], "plan")).warnings
    assert "on n1 when it last wrote. If it is lost, run" in about_the_writer
    await ask(1, "REINDEX INDEX numbers")
    await replicas[2].rebuild(at(1))
    assert f"not from a backup: backup {damaged.name} has damaged pages" in lines_of(replicas[2])
    assert (await job(first, "backup", is_full=True)).backups[:-1] == (damaged,)


async def test_verification_gives_up_before_its_wal_fills_the_disk(replicas: Replicas) -> None:
    disk = replicas.directory / "disk"
    disk.mkdir()
    await execute("mount", "-t", "tmpfs", "-o", "size=800m,mode=755", "none", str(disk))
    try:
        use_repository(replicas, data_directory=str(disk / "n1"))
        await begin(replicas)
        await ask(1, "INSERT INTO written SELECT generate_series(1, 300000)")
        await job(replicas[1], "archive")
        # The reserve is 40 MiB, the backup has 22 MiB, and the primary takes 8 MiB for the next WAL files.
        for free_mib, words in ((80, "nearly full"), (50, "a second copy of the database needs")):
            size = shutil.disk_usage(disk).free - (free_mib << 20)
            await execute("fallocate", "--length", str(size), str(disk / f"filler{free_mib}"))
            with pytest.raises(ResourceFailed, match=words):
                await job(replicas[1], "verify")
            assert not list(disk.glob("n1.*"))
        assert await replicas[1].is_alive()
    finally:
        await replicas[1].offline()
        await execute("umount", "--lazy", str(disk))


@pytest.mark.parametrize("version", ["15", "18"])
async def test_mistyped_backup_options_are_refused(replicas: Replicas, version: str) -> None:
    path = f"repo1-path={use_repository(replicas, bin_directory=str(programs_of(version)))}"
    for options, words in (
        ([f"{path}/new", "repo1-cipher-type=aes-256-cbc", "stanza=shop", "archive-async=y"], ""),
        (["repo1-type=s3", "repo1-path=/db", "repo1-s3-bucket=b"], ""),
        ([path, "repo1-retension-full=2"], "invalid option 'repo1-retension-full'"),
        ([path, "compress-type=zip"], "'zip' is not allowed"),
        ([f"repo1-path={replicas.directory}/n1/backups"], "is in the data directory"),
        (["repo1-host=backups"], "cannot start a backup on a repository host"),
        (["repo1-path=/mnt/bakup/db"], "postgres cannot create one there"),
    ):
        change(replicas[1], backup_options=[*options])
        reasons = [check.reason for check in await replicas[1].check_node() if not check.passed]
        assert [words in reason for reason in reasons] == [True] * bool(words), reasons


async def test_alter_system_is_refused_from_version_17_and_an_edit_of_its_file_is_undone(replicas: Replicas) -> None:
    for node in (1, 2):
        change(replicas[node], bin_directory=str(programs_of("17")))
    await replicas.start(2)
    for node in (1, 2):
        assert "is not allowed" in await ask(node, "ALTER SYSTEM SET synchronous_standby_names = ''")
    file = replicas.directory / "n1/postgresql.auto.conf"
    file.write_text("work_mem = '9MB'\n Synchronous_standby_names=''\n")
    await replicas[1].followers()
    assert file.read_text() == "work_mem = '9MB'\n"


async def test_rebuild_first_deletes_what_a_verification_has_left_in_a_tablespace(replicas: Replicas) -> None:
    use_repository(replicas)
    await begin(replicas)
    left = replicas.directory / "space/restored-a"
    await execute("install", "-d", "-o", "postgres", str(left.parent), str(left), str(left / "PG_15_1"))
    (replicas.directory / "n2.restored-a.incomplete").write_text(f"\0{left}")
    await replicas[2].rebuild(at(1))
    assert not left.exists()


async def test_copy_with_its_own_first_repository_does_not_write_to_the_second_one(replicas: Replicas) -> None:
    second = replicas.directory / "second"
    use_repository(replicas, f"repo2-path={second}")
    await begin(replicas)
    await rehearse(replicas)
    change(replicas[3], backup_options=[f"repo1-path={replicas.directory}/own", f"repo2-path={second}"])
    await problem_with(replicas[3], "on n1 writes to repo2")
    await replicas[1].offline()
    next(second.glob("archive/main/*/quorate.writer")).unlink()  # version 1.0.0 did not write it
    with pytest.raises(ResourceFailed, match="another resource writes to repo2"):
        await job(replicas[3], "backup")
    assert not list(second.glob("archive/main/*/00000002*"))


async def test_second_repository_can_be_added_later(replicas: Replicas) -> None:
    first, second = use_repository(replicas), replicas.directory / "second"
    await begin(replicas)
    change(replicas[1], backup_options=[f"repo1-path={first}", f"repo2-path={second}", "compress-type=lz4"])
    await problem_with(replicas[1], "repo2 is empty")
    await job(replicas[1], "take")
    await job(replicas[1], "archive")
    assert list(second.glob("archive/main/*/00000001*/*"))


async def test_second_restore_names_the_timeline_with_the_dropped_commits(replicas: Replicas) -> None:
    use_repository(replicas)
    first, data = replicas[1], await begin(replicas)
    await ask(1, "SELECT pg_sleep(1)")  # the end of a backup is known only to the second
    early_s, right_s, _ = [await write(1, number) for number in (1, 2, 3)]
    found = await restored(first, time_s=early_s)
    await first.offline()
    generation = await adopt(replicas, 1, found.directory, 1, data)
    await keep_repository(first)
    assert "--timeline 1" in (await job(first, "plan", target=RestoreTarget(time_s=right_s))).warnings[0]
    found = await restored(first, time_s=right_s, timeline=1)
    await first.offline()
    await adopt(replicas, 1, found.directory, generation, data)
    assert await ask(1, ROWS) == "1 2\n"
