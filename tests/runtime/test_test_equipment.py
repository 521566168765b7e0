"""The clock of the tests, and the search for leaks. All other tests rely on them."""

from __future__ import annotations

import asyncio
import os
import subprocess
import sys
import time
from pathlib import Path

from loop_clock import leap, pass_time

LEAKS = """
import asyncio, socket, pytest

def leak():
    circle = [socket.socket()]
    circle.append(circle)
    return circle

@pytest.fixture
def leaking():
    return leak()

def test_leaks(): leak()
def test_fixture_leaks(leaking): pass
def test_fails_and_leaks():
    kept = leak()
    assert not kept
def test_innocent():
    import gc; gc.unfreeze(); gc.collect()
"""


def test_open_socket_fails_the_test_that_left_it_and_no_later_test(tmp_path: Path) -> None:
    (tmp_path / "test_it.py").write_text(LEAKS)
    words = (sys.executable, "-m", "pytest", "-p", "leaks", "-W", "error", "-rfE", "--tb=no")
    environment = {**os.environ, "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    printed = subprocess.run(words, cwd=tmp_path, env=environment, capture_output=True, text=True, check=False).stdout
    assert {line.split(" - ")[0] for line in printed.splitlines() if line.startswith(("ERROR", "FAILED"))} == {
        "ERROR test_it.py::test_leaks",
        "ERROR test_it.py::test_fixture_leaks",
        "FAILED test_it.py::test_fails_and_leaks",
        "ERROR test_it.py::test_fails_and_leaks",
    }


async def test_virtual_time_and_leaps_run_exactly_the_timers_that_are_due() -> None:
    loop, due = asyncio.get_running_loop(), list[int]()
    for hours in (1, 2, 3):
        loop.call_later(hours * 3600, due.append, hours)
    await pass_time(1.5 * 3600)
    assert due == [1]
    leap(3600)
    await pass_time(0.001)
    assert due == [1, 2]


async def test_clock_is_slow_while_child_processes_wait_for_a_cpu() -> None:
    loop, cpu = asyncio.get_running_loop(), str(min(os.sched_getaffinity(0)))
    words = ("taskset", "-c", cpu, "sh", "-c", "while :; do :; done")
    busy = [await asyncio.create_subprocess_exec(*words) for _ in range(3)]
    try:
        behind_s = time.monotonic() - loop.time()
        async with asyncio.timeout(20):
            while time.monotonic() - loop.time() < behind_s + 0.2:
                assert loop.time() < loop.time(), "it never stands still"
                await asyncio.sleep(0.01)
    finally:
        for process in busy:
            process.kill()
            await process.wait()
