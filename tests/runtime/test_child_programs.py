"""A child program has a limit of time and of output, and leaves no process behind."""

from __future__ import annotations

import asyncio
import os
import select
import signal
from collections.abc import Awaitable, Callable, Iterator
from pathlib import Path

import pytest

from quorate.runtime.child_programs import ChildProgram, ProgramResult, start_child_program, stop_child_program
from quorate.runtime.threads import in_thread

Run = Callable[[ChildProgram], Awaitable[ProgramResult]]
LONG_S = 600.0
"""Longer than a test may take."""


@pytest.fixture(params=["coroutine", "blocking"])
def run(request: pytest.FixtureRequest) -> Run:
    return ChildProgram.run if request.param == "coroutine" else lambda program: in_thread(program.run_blocking)


class LifeLine:
    """A pipe that processes inherit. It shows that they have started, and that all of them have ended."""

    def __init__(self, reading: int, writing: int) -> None:
        self._reading, self.writing = reading, writing

    def program(self, script: str, *, leaves_children: bool = False) -> ChildProgram:
        words = ("bash", "-c", script.replace("STARTED", f"echo >&{self.writing}"))
        return ChildProgram(words, timeout_s=LONG_S, descriptors=(self.writing,), leaves_children=leaves_children)

    async def started(self) -> None:
        assert await in_thread(os.read, self._reading, 1) == b"\n"

    async def all_ended(self) -> bool:
        os.dup2(self._reading, self.writing)  # closes this process's end for writing
        return bool((await in_thread(select.select, [self._reading], [], [], 60.0))[0])


@pytest.fixture
def line() -> Iterator[LifeLine]:
    ends = os.pipe()
    yield LifeLine(*ends)
    for end in ends:
        os.close(end)


async def test_program_gets_large_input_and_returns_status_output_and_errors(run: Run) -> None:
    before = len(os.listdir("/proc/self/fd"))  # noqa: PTH208
    ended = await run(ChildProgram(("sh", "-c", "cat; echo bad >&2; exit 3"), timeout_s=LONG_S, input=b"x" * 300_000))
    assert ended == ProgramResult(3, b"x" * 300_000, b"bad\n", "exited with status 3")
    assert len(os.listdir("/proc/self/fd")) <= before  # noqa: PTH208


async def test_program_need_not_read_its_input(run: Run) -> None:
    assert (await run(ChildProgram(("true",), timeout_s=LONG_S, input=b"x" * 300_000))).status == 0


async def test_missing_program_raises_the_error_of_the_system(run: Run) -> None:
    with pytest.raises(FileNotFoundError):
        await run(ChildProgram(("/no/such/program",), timeout_s=LONG_S))


@pytest.mark.parametrize("script", ["sleep 600", "exec >&- 2>&-; sleep 600", "while echo; do sleep 0.01; done"])
async def test_program_is_killed_at_its_timeout(run: Run, script: str) -> None:
    ended = await run(ChildProgram(("sh", "-c", script), timeout_s=0.1))
    assert (ended.status, ended.summary) == (None, "did not exit within 0.1 s")


@pytest.mark.parametrize("script", ["yes", "yes >&2"])
async def test_program_is_killed_when_it_prints_too_much(run: Run, script: str) -> None:
    ended = await run(ChildProgram(("sh", "-c", script), timeout_s=LONG_S, max_bytes=1000))
    assert (ended.status, ended.summary) == (None, "printed more than 1000 bytes")
    assert len(ended.output + ended.errors) < 100_000


async def test_talkative_program_can_run_on_while_only_the_end_of_its_output_is_kept(run: Run) -> None:
    ended = await run(ChildProgram(("seq", "100000"), timeout_s=LONG_S, max_bytes=7, keep_tail=True))
    assert (ended.status, ended.output) == (0, b"100000\n")


async def test_grandchild_that_holds_the_output_is_killed_and_not_waited_for(run: Run, line: LifeLine) -> None:
    ended = await run(line.program("sleep 600 & echo done"))
    assert (ended.status, ended.output) == (0, b"done\n")
    assert await line.all_ended()


async def test_server_that_a_program_has_started_can_be_left_running(run: Run, line: LifeLine, tmp_path: Path) -> None:
    await run(line.program(f"(until [ -e {tmp_path}/go ]; do sleep 0.01; done; STARTED) &", leaves_children=True))
    (tmp_path / "go").touch()
    await line.all_ended()
    await line.started()


async def test_program_and_its_children_are_killed_when_the_caller_leaves(run: Run, line: LifeLine) -> None:
    running = asyncio.ensure_future(run(line.program("sleep 600 & STARTED; wait", leaves_children=True)))
    await line.started()
    running.cancel()
    assert await line.all_ended()
    with pytest.raises(asyncio.CancelledError):
        await running


@pytest.mark.root
async def test_program_that_cannot_die_is_not_waited_for(tmp_path: Path) -> None:
    """A process that writes to a frozen file system waits in the kernel, as it does for a disk that hangs."""

    async def shell(script: str, timeout_s: float = LONG_S) -> ProgramResult:
        return await ChildProgram(("sh", "-ec", script), timeout_s=timeout_s, directory=str(tmp_path)).run()

    made = await shell("truncate -s 4M disk; mkfs.ext4 -q disk; mkdir at; mount -o loop disk at; fsfreeze -f at")
    try:
        assert made.status == 0, made.errors
        assert (await shell("echo > at/file", 0.3)).summary == "did not exit within 0.3 s"
    finally:
        await shell("fsfreeze -u at; umount --lazy at")


async def test_owned_program_that_ignores_sigterm_is_killed() -> None:
    process = await start_child_program(("sh", "-c", "trap '' TERM; echo ready; exec sleep 600"), {}, line_bytes=100)
    assert process.stdout is not None
    assert await process.stdout.readline() == b"ready\n"
    await stop_child_program(process, 0.05)
    assert await process.wait() == -signal.SIGKILL
