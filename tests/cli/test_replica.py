"""The commands `quorate replica`, with replicas that execute each request immediately."""

from __future__ import annotations

import asyncio
import re
import signal
import threading
from collections.abc import Iterator

import pytest
from in_memory.command_line import CommandLine
from in_memory.database_group import DatabaseGroup

from quorate.api.procedures import carry_out
from quorate.control.execution import wait
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.resources.replication import Lag


class ObedientDatabase(DatabaseGroup):
    """Does what the nodes and the coordinator would do after a request, and notes it in `done`."""

    done: tuple[str, ...] = ()
    stall = ""
    """What a replica reports after it has executed a request."""
    copy_problem = ""
    """Why a new base backup fails."""
    hangs_at = ""
    """The step that never ends."""
    interrupts = False
    """If true, the person presses Ctrl-C during this step."""

    async def obey(self) -> None:
        view, group = self.world.view, self.world.group_id("db")
        while True:
            intent, facts = view.intent(group), view.replicas[self.spec.id]
            waiting = [node for node, one in intent.replica_requests.items() if facts[node].record.request != one.id]
            if waiting:
                request = intent.replica_requests[waiting[0]]
                self.done += (f"{'rebuild' if request.rebuilds else 'restart'} {waiting[0]}",)
                if self.done[-1] == self.hangs_at:
                    if self.interrupts:
                        signal.pthread_kill(threading.main_thread().ident or 0, signal.SIGINT)
                    return
                details = replace(facts[waiting[0]].record.details, stall=self.stall)
                copy = {"complete": not self.copy_problem, "problem": self.copy_problem}
                await self.reports(waiting[0], request=request.id, details=details, **copy)
            elif intent.move is not None:
                self.done += ("move",)
                await self.world.assign("db", 2, number=2, cause="moved")
                await self.relies_on(2, 1, 3)
                await self.world.put((keys.INTENT_GROUP + group, replace(intent, move=None)))
                await self.world.report_desired_states("db")
            else:
                await self.world.events.wait_for_change()


@pytest.fixture
def database(line: CommandLine) -> Iterator[ObedientDatabase]:
    made = ObedientDatabase(line.world)
    line.do(made.start())
    obeying = asyncio.run_coroutine_threadsafe(made.obey(), line.loop)
    yield made
    obeying.cancel()


def test_list_shows_the_state_the_lag_and_the_notes(line: CommandLine, database: ObedientDatabase) -> None:
    line.do(database.details(1, lags={"node2": Lag(size_bytes=3 << 20, age_s=50)}))
    line.do(database.details(2, stall="it is paused", pending=("port",)))
    text = line.run("replica", "list", "db")
    assert re.search("node2 +stalled +3 MiB, 50 s +it is paused; needs a restart for port", text), text
    line.run("group", "create", "web")
    assert "nothing_replicated" in line.run("replica", "list", "web", status=2)


def test_one_replica_is_restarted_or_rebuilt(line: CommandLine, database: ObedientDatabase) -> None:
    assert "restarted on node2" in line.run("replica", "restart", "db", "--node", "node2", "--wait")
    assert "has a new copy" in line.run("replica", "rebuild", "db", "--node", "node3", "--wait")
    assert database.done == ("restart 2", "rebuild 3")


def test_restart_takes_each_replica_and_then_does_a_switchover(line: CommandLine, database: ObedientDatabase) -> None:
    line.run("resource", "set", "server", "asynchronous_nodes=node3")
    line.do(database.details(3, pending=("max_connections",)))  # it can lower this only after the primary
    assert "restarted on all nodes" in line.run("replica", "restart", "db")
    assert database.done == ("restart 2", "restart 3", "move", "restart 3")


def test_restart_ends_at_the_first_replica_that_does_not_return(line: CommandLine, database: ObedientDatabase) -> None:
    database.stall = "its port is in use"
    assert "does not follow the primary again: its port is in use" in line.run("replica", "restart", "db", status=1)
    assert database.done == ("restart 2",)


def test_restart_is_refused_while_a_replica_gets_its_base_backup(line: CommandLine, database: ObedientDatabase) -> None:
    line.do(database.reports(3, complete=False))
    assert "on node3 is being resynced" in line.run("replica", "restart", "db", status=2)
    assert not database.done


def test_preview_of_a_restart_names_its_steps_and_its_warning(line: CommandLine, database: ObedientDatabase) -> None:
    line.run("resource", "set", "server", "required_standbys=1", "never_primary_nodes=node3")
    assert "group db moves from node1 to node2" in line.run("replica", "restart", "db", "--dry-run")
    assert "the replicas on node2 and node3 would restart" in line.printed[-1]
    assert "commits in group db will wait" in line.printed[-1]
    assert not line.world.view.intent(line.world.group_id("db")).replica_requests
    assert database.spec.never_primary_nodes == ("node3",)


def test_preview_for_one_replica_changes_nothing(line: CommandLine, database: ObedientDatabase) -> None:
    for verb in ("restart", "rebuild"):
        assert "nothing was changed" in line.run("replica", verb, "db", "--node", "node2", "--dry-run")
    assert not line.world.view.intent(line.world.group_id("db")).replica_requests
    assert not database.done
    assert "on node2 would be deleted, and resynced" in line.printed[-1]


def test_restart_is_refused_while_a_replica_is_stalled(line: CommandLine, database: ObedientDatabase) -> None:
    line.do(database.details(3, stall="it is paused"))
    assert "the one on node3 is stalled: it is paused" in line.run("replica", "restart", "db", status=2)
    assert not database.done


@pytest.mark.parametrize(("timeout", "status"), [("0.1", 3), ("60", 130)])
def test_cluster_finishes_a_restart_whose_command_has_ended(
    line: CommandLine, database: ObedientDatabase, timeout: str, status: int
) -> None:
    database.hangs_at, database.interrupts = "restart 2", status == 130
    previous = signal.signal(signal.SIGINT, signal.default_int_handler)
    try:
        shown = line.run("replica", "restart", "db", "--timeout", timeout, status=status)
    finally:
        signal.signal(signal.SIGINT, previous)
    assert "the cluster continues the rolling restart of group db" in shown
    assert "is at step 1 of 3" in line.run("cluster", "operations")
    assert "already deleting group db, or restarting its replicas" in line.run("replica", "restart", "db", status=2)
    database.hangs_at = ""
    obeying = asyncio.run_coroutine_threadsafe(database.obey(), line.loop)
    line.do(carry_out(line.world, line.world.group_id("db"), "rolling-restart", 60))  # as the coordinator does
    obeying.cancel()
    assert database.done[-3:] == ("restart 2", "restart 3", "move")
    assert "rolling-restart group db: done" in line.run("cluster", "operations")


def test_failed_rebuild_and_its_repetition_say_why_the_base_backup_fails(
    line: CommandLine, database: ObedientDatabase
) -> None:
    database.copy_problem = "no room"
    for status in (1, 2):
        shown = line.run("replica", "rebuild", "db", "--node", "node3", "--wait", status=status)
        assert "on node3 cannot be resynced: no room" in shown
        assert "tries again by itself" in shown
        assert shown.count("error:") == 1


def test_move_that_ends_elsewhere_does_not_say_that_a_running_database_is_down(
    line: CommandLine, database: ObedientDatabase
) -> None:
    line.do(database.reports(3, problem="it lacks a slot"))
    assert "does not run" not in line.run("group", "move", "db", "--to", "node3", "--wait", status=1)


def test_move_warns_of_the_problem_of_the_primary_and_of_commits_that_will_wait(
    line: CommandLine, database: ObedientDatabase
) -> None:
    line.run("resource", "set", "server", "required_standbys=1")
    line.do(database.details(3, stall="it is paused"))
    line.run("group", "move", "db", "--dry-run")
    assert "commits" not in line.printed[-1]  # the previous primary will follow
    line.run("resource", "set", "server", "asynchronous_nodes=node1")
    line.do(database.reports(1, problem="a move would lose the logical slots shop"))
    for option, words in (("--dry-run", "commits then wait"), ("--wait", "commits in group db will wait")):
        line.run("group", "move", "db", option)
        assert words in line.printed[-1]
        assert "would lose the logical slots shop" in line.printed[-1]


@pytest.mark.parametrize("command", [("group", "move", "db"), ("node", "drain", "node1")])
def test_planned_move_that_would_drop_logical_slots_needs_force(
    line: CommandLine, database: ObedientDatabase, command: tuple[str, ...]
) -> None:
    line.do(database.details(1, local_slots=("shop",)))
    refusal = line.run(*command, status=2)
    assert "would drop the logical slots shop" in refusal
    assert f"quorate {' '.join(command)} --force" in refusal
    line.run(*command, "--force")


def test_start_fails_immediately_if_the_first_data_cannot_be_created(line: CommandLine) -> None:
    line.run("add", "db", "--postgresql", "--no-start")
    line.do(line.world.assign("db", 1))
    line.run("group", "start", "db")
    line.do(line.world.report_states("db", {"server": "offline"}))
    database = DatabaseGroup(line.world)
    for node in (2, 3, 1):
        line.do(database.reports(node, data="", complete=False, problem="invalid locale" if node == 1 else ""))
    group = line.world.group_id("db")
    assert wait.until_group_online(group)(line.world.view) == "failed"
    line.run("resource", "set", "server", "standbys=1")  # the problem is older than this change
    line.do(line.world.report_states("db", {"server": "offline"}))
    assert wait.until_group_online(group)(line.world.view) == "pending"
    shown = line.run("group", "start", "db", "--wait", "--timeout", "0", status=3)
    assert "db is not ready yet: the replica of resource server on node1 has a problem: invalid locale" in shown
