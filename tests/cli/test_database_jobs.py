"""The commands for backups and restores, with a node whose database gives prepared responses."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import msgspec
import pytest
from in_memory.command_line import CommandLine, command_line
from in_memory.database_group import DatabaseGroup
from in_memory.node_in_memory import cluster_spec

from quorate.client import open_cluster
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.resources.database_jobs import (
    DatabaseBackup,
    DatabaseJobRequest,
    DatabaseJobStatus,
    ReusableDataDirectory,
)
from quorate.model.resources.replication import BackupTimes
from quorate.model.resources.unmanaged import UnmanagedServer, UnmanagedServersStatus
from quorate.node.config.paths import FilePaths
from quorate.wire.host_channel import ControlResponse

BACKUP = DatabaseBackup(name="20261220F", kind="full", ended_s=1.8e9, version="15", timeline=3, size_bytes=5 << 20)
PLAN = DatabaseJobStatus(is_done=True, backups=(BACKUP,), archived_s=1.8e9, reached=7, warnings=("it is odd",))
RESTORED = DatabaseJobStatus(
    is_done=True, found=ReusableDataDirectory(directory="/d.restored-1", version="15", next_commit_s=1.8e9)
)


@pytest.fixture
def line(tmp_path: Path) -> Iterator[CommandLine]:
    with command_line(tmp_path) as made:
        made.do(made.world.put((keys.SPEC_CLUSTER, replace(cluster_spec(), functional_level=3))))
        made.run("group", "create", "db")
        made.run("resource", "create", "server", "--group", "db", "--type", "postgresql")
        made.do(made.world.assign("db", 1))
        made.do(made.world.report_desired_states("db"))
        yield made


def answer(line: CommandLine, *jobs: DatabaseJobStatus) -> None:
    line.world.control_answers += [ControlResponse(0, msgspec.to_builtins(job)) for job in jobs]


def test_backup_asks_for_the_same_job_until_it_is_done(line: CommandLine) -> None:
    done = DatabaseJobStatus(is_done=True, backups=(BACKUP,))
    answer(line, DatabaseJobStatus(progress="copying"), done, done)
    assert line.run("postgresql", "backup", "db", "--full") == "db: backup 20261220F is complete\n"
    first, second = (msgspec.convert(body, DatabaseJobRequest) for _, _, body in line.world.controlled)
    assert (first == second, first.action, first.is_full) == (True, "backup", True)
    assert "5 MiB" in line.run("postgresql", "backup", "--list", "db")
    assert "it is not open here" in line.run("postgresql", "backup", "--list", "db", status=2)


def test_restore_replaces_nothing_before_it_is_confirmed(line: CommandLine) -> None:
    answer(line, PLAN, *(PLAN, PLAN, RESTORED) * 3, RESTORED)
    restore = ("postgresql", "restore", "db", "--to-time", "2027-01-15 09:00:00+01:00")
    revision = line.world.engine.engine.revision
    assert "would restore backup 20261220F" in line.run(*restore, "--dry-run")
    planned = msgspec.convert(line.world.controlled[0][2], DatabaseJobRequest)
    assert (planned.action, planned.target.time_s) == ("plan", 1.8e9)
    assert "into /d.restored-1" in line.run(*restore, "--directory-only")
    assert "question_not_answered" in line.run(*restore, status=2)
    assert "give a date and a time" in line.run("postgresql", "restore", "db", "--to-time", "", status=2)
    assert line.world.engine.engine.revision == revision
    line.run(*restore, "--yes", "--timeout", "10ms", status=3)
    (known,) = line.world.view.replication.values()
    assert known.record.adoption is not None
    assert known.record.adoption.directory == "/d.restored-1"
    assert "adoption_pending" in line.run("status", "--json")


def test_restore_does_not_begin_if_the_group_could_not_start_with_its_data(line: CommandLine) -> None:
    line.run("node", "pause", "node2")
    assert "node2 is paused" in line.run("postgresql", "restore", "db", "--node", "node2", "--yes", status=2)
    assert not line.world.controlled


def test_restore_that_cannot_stop_the_group_names_the_remaining_commands(line: CommandLine) -> None:
    line.run("group", "start", "db")
    line.do(line.world.report_desired_states("db"))
    answer(line, PLAN, PLAN, RESTORED, RESTORED)
    told = line.run("postgresql", "restore", "db", "--yes", "--timeout", "10ms", status=2)
    assert "quorate replica adopt db --node node1 --directory /d.restored-1, then quorate group start db" in told
    assert not line.world.view.replication


def test_adoption_is_recorded_only_if_the_node_has_found_the_data(line: CommandLine) -> None:
    adopt = ("replica", "adopt", "db", "--node", "node1", "--reason", "restored with Barman", "--timeout", "10ms")
    line.world.control_answers.append(ControlResponse(0, problem="/d has no database"))
    answer(line, RESTORED, RESTORED, RESTORED)
    assert "/d has no database" in line.run(*adopt, "--yes", status=2)
    assert "question_not_answered" in line.run(*adopt, status=2)
    line.run(*adopt, "--dry-run")
    assert not line.world.view.replication
    line.run(*adopt, "--yes", status=3)
    assert "restored with Barman" in line.run("history", "list")


def test_restore_is_refused_if_a_running_primary_cannot_archive_its_commits(line: CommandLine) -> None:
    line.run("group", "start", "db")
    line.do(line.world.report_desired_states("db"))
    line.world.control_answers += [ControlResponse(0, problem="the share is full")] * 2
    assert "commits_not_archived" in line.run("postgresql", "restore", "db", "--yes", status=2)
    answer(line, PLAN, RESTORED, PLAN, PLAN, RESTORED)
    for words, reached in (("lacks all unarchived commits", 0), ("has all commits up to 2027-01-1", 7)):
        assert words in line.run("postgresql", "restore", "db", "--directory-only")
        assert msgspec.convert(line.world.controlled[-1][2], DatabaseJobRequest).must_reach == reached


def test_repository_is_taken_only_after_a_confirmation_and_verify_names_its_backup(line: CommandLine) -> None:
    assert "question_not_answered" in line.run("postgresql", "backup", "--take-repository", "db", status=2)
    answer(line, PLAN, PLAN)
    assert "writes to the repository" in line.run("postgresql", "backup", "--take-repository", "db", "--yes")
    assert "20261220F is verified" in line.run("postgresql", "backup", "--verify", "db")
    assert [msgspec.convert(body, DatabaseJobRequest).action for _, _, body in line.world.controlled] == [
        "take",
        "verify",
    ]


def test_status_has_the_ages_and_problems_of_backups_and_a_job_gets_the_own_timeline(line: CommandLine) -> None:
    group = DatabaseGroup(line.world)
    line.do(group.relies_on(1, 2, 3))
    line.do(group.reports(2, highest=(4, 100)))
    for node in (2, 3):
        line.do(group.details(node, backups=BackupTimes(backup_s=1e9), backup_problem="no share"))
    told = " ".join(line.run("status").split())
    assert "have a problem on node2 and node3: no share" in told
    assert "ago, never verified" in told
    answer(line, PLAN)
    line.run("postgresql", "restore", "db", "--dry-run")
    request = msgspec.convert(line.world.controlled[0][2], DatabaseJobRequest)
    assert (request.own_data, request.own_timeline, request.will_adopt) == ("d", 4, True)


def test_restore_stops_nothing_in_maintenance_or_beside_an_unmanaged_server(line: CommandLine) -> None:
    line.run("group", "maintenance", "db", "--reason", "repair")
    assert "in_maintenance" in line.run("postgresql", "restore", "db", "--yes", status=2)
    line.run("group", "maintenance", "db", "--off")
    view, server = (
        line.world.view,
        UnmanagedServer(resource="server", what="PostgreSQL", command="kill 7", is_rival=True, is_allowed=True),
    )
    status = UnmanagedServersStatus(
        incarnation=view.authority.members[2].record.incarnation, running=dict.fromkeys(view.resources, server)
    )
    line.do(line.world.put((keys.node_status_key(2, "servers"), status)))
    assert "kill 7" in line.run("postgresql", "restore", "db", "--yes", status=2)


def test_proposed_command_names_the_group(line: CommandLine) -> None:
    line.world.control_answers.append(ControlResponse(0, problem="run `quorate postgresql backup GROUP`"))
    assert "backup db`" in " ".join(line.run("postgresql", "backup", "--verify", "db", status=2).split())


def test_python_client_archives_the_newest_commits_before_it_restores(line: CommandLine) -> None:
    answer(line, PLAN, PLAN, RESTORED)
    with open_cluster(str(FilePaths(line.root).daemon_socket)) as cluster:
        assert cluster.postgresql.backup("db", full=True) == BACKUP
        assert cluster.postgresql.restore("db", node="node1").found == RESTORED.found
    jobs = [msgspec.convert(body, DatabaseJobRequest) for _, _, body in line.world.controlled]
    assert [(job.action, job.must_reach) for job in jobs] == [("backup", None), ("archive", None), ("restore", 7)]
