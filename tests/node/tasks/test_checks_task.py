"""A node tries the targets of its checks, and reports a result only if the cluster needs to know."""

from __future__ import annotations

import asyncio
import getpass
from pathlib import Path

import pytest
from in_memory.node_in_memory import faces_world
from in_memory.task_context import GivenContext

from decisions.small_cluster import SmallCluster
from quorate.core.eligibility.check_evaluator import CheckEvaluator
from quorate.model import keys
from quorate.model.base import encode
from quorate.model.cluster.checks import CheckReport, CheckSpec
from quorate.model.records import Delete, Put
from quorate.node.tasks.monitoring.check_targets import CheckProber
from quorate.node.tasks.monitoring.checks import NodeCheckTask


async def problem_of(*targets: str, timeout_ms: int = 20_000, user: str = getpass.getuser()) -> str:
    return await CheckProber(CheckSpec(name="c", targets=targets, user=user, timeout_ms=timeout_ms)).probe()


@pytest.mark.parametrize(
    ("target", "problem"),
    [
        ("link:lo", ""),
        ("link:missing0", "there is no such interface"),
        ("free:/:1B", ""),
        ("free:/:99999TiB", "are free"),
        ("free:/proc:1%", "only 0 bytes (0 %) are free"),
        ("free:/no/such/folder:1%", "no such file or directory"),
        ("tcp://127.0.0.1:1", "connection refused"),
        ("http://127.0.0.1:1/", "connection refused"),
        ("command:/bin/true", ""),
        ("command:/bin/sh -c 'echo no disk >&2; exit 2'", "it exited with status 2: no disk"),
        ("command:/bin/sh -c 'kill -9 $$'", "it exited with status -9"),
        ("command:/bin/no-such-program", "no such file or directory"),
        ("gateway", "it has a wrong form"),
        pytest.param("ping://127.0.0.1", "", marks=pytest.mark.root),
        pytest.param("ping://::1", "", marks=pytest.mark.root),
    ],
)
async def test_target_succeeds_or_says_why_not(target: str, problem: str) -> None:
    found = await problem_of(target)
    assert problem in found
    assert bool(found) == bool(problem)


async def test_one_target_is_enough_and_a_command_that_hangs_has_failed() -> None:
    assert await problem_of("link:missing0", "link:lo") == ""
    assert "within" in await problem_of("command:/bin/sleep 60", timeout_ms=100)
    assert "this node has no user" in await problem_of("command:/bin/true", user="no-such-user")


async def test_command_finds_the_programs_of_the_administrator() -> None:
    assert await problem_of("command:/bin/grep -q /usr/local/bin /proc/self/environ") == ""


async def test_http_target_fails_with_an_error_status() -> None:
    async def answer(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await reader.readuntil(b"\r\n\r\n")
        writer.write(b"HTTP/1.1 503 No\r\nContent-Length: 0\r\n\r\n")
        writer.close()

    async with await asyncio.start_server(answer, "127.0.0.1") as server:
        assert "HTTP status 503" in await problem_of(f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}/")


class Node:
    """Node 1 of two, which tries a check every 2 s."""

    def __init__(self, spec: CheckSpec) -> None:
        self.cluster = SmallCluster()
        self.cluster.up(1)
        self.cluster.up(2)
        self.cluster.put(keys.SPEC_CHECK + "c", spec)
        self.judge = CheckEvaluator(self.cluster.view, spec, 1, self.cluster.incarnation(1))
        self.now_s = 0.0

    def written(self, tries: str) -> str:
        """Return the first letter of the result that is written after each try. `+` succeeds, and `-` fails."""
        letters = ""
        for sign in tries:
            self.now_s += 2.0
            self.judge.begin_attempt()
            self.judge.end_attempt("no answer" if sign == "-" else "", self.now_s, self.now_s)
            if (result := self.judge.report_to_write()) is not None:
                self.cluster.put(keys.check_status_key(1, "c"), result)
            letters += result.state[0] if result is not None else "."
        return letters


@pytest.mark.parametrize(
    ("recovery_ms", "tries", "written"),
    [
        (10_000, "+--+--+", "p......"),
        (10_000, "-+", ".p"),
        (10_000, "----", "..f."),
        (10_000, "+---+++++++", "p..fr....p."),
        (10_000, "---+++-++++++", "..fr........p"),
        (10_000, "---+---", "..fr..f"),
        (0, "---+++++", "..fr...p"),
    ],
)
def test_result_is_written_only_when_it_changes(recovery_ms: int, tries: str, written: str) -> None:
    assert Node(CheckSpec(name="c", recovery_ms=recovery_ms)).written(tries) == written


def test_node_responds_to_a_failure_of_another_node_with_a_retry_and_takes_that_back() -> None:
    node = Node(CheckSpec(name="c"))
    assert node.written("++") == "p."
    node.judge.begin_attempt()
    node.cluster.put(
        keys.check_status_key(2, "c"), CheckReport(incarnation=node.cluster.incarnation(2), state="failed")
    )
    node.judge.end_attempt("", 5.0, 5.0)
    assert (node.judge.report_to_write(), node.judge.needs_recheck()) == (None, True), (
        "this try began before the failure"
    )
    assert node.written("++--+") == "p.p.p"
    assert not node.judge.needs_recheck()


def test_restart_of_the_daemon_does_not_end_a_failure() -> None:
    node = Node(spec := CheckSpec(name="c"))
    assert node.written("---") == "..f"
    node.judge = CheckEvaluator(node.cluster.view, spec, 1, node.cluster.incarnation(1))
    assert node.written("-+") == ".r"


async def test_task_reports_results_checks_immediately_on_request_and_drops_deleted_checks(tmp_path: Path) -> None:
    async with faces_world(tmp_path) as world, asyncio.TaskGroup() as group:
        view, task = world.view, NodeCheckTask(GivenContext(world.view, world.store))
        other = next(node for node in view.authority.up() if node != 1)

        async def until(state: str | None, revision: int = 0) -> None:
            async with asyncio.timeout(30.0):
                while True:
                    task.on_change(None)
                    own = known.record if (known := view.check_reports.get("c", {}).get(1)) is not None else None
                    if own.state == state and own.tried_at_revision >= revision if own else state is None:
                        return
                    await asyncio.sleep(0.01)

        running = group.create_task(task.run())
        spec = CheckSpec(name="C", targets=(f"free:{tmp_path}:1B",), interval_ms=3_600_000, failures=1)
        await world.store.commit([], [Put(keys.SPEC_CHECK + "c", encode(spec))])
        await until("passed")
        failed = CheckReport(incarnation=view.authority.members[other].record.incarnation, state="failed")
        done = await world.store.commit([], [Put(keys.check_status_key(other, "c"), encode(failed))])
        await until("passed", done.position.revision)
        spec = CheckSpec(name="C", targets=("link:missing0",), failures=1)
        await world.store.commit([], [Put(keys.SPEC_CHECK + "c", encode(spec))])
        await until("failed")
        await world.store.commit([], [Delete(keys.SPEC_CHECK + "c")])
        await until(None)
        running.cancel()
