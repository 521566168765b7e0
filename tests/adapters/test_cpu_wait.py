"""The time that a process waits for a CPU is measured. Sleeping, stopped or blocked processes do not wait.

The test supplies the time: an hour passes between two measurements. A process waited for all of it or for none.
"""

from __future__ import annotations

import os
import signal
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

from quorate.adapters.process.cpu_wait import CpuWaitMeter
from quorate.adapters.process.proc import process_state

HOUR_S = 3600.0
TIMEOUT_S = 60.0
"""Only a failing test waits that long."""
BUSY = (sys.executable, "-I", "-S", "-c", "while True: pass")
SLEEPS = (sys.executable, "-I", "-S", "-c", "import signal; signal.pause()")


def until(so: Callable[[], bool]) -> None:
    end = time.monotonic() + TIMEOUT_S
    while not so():
        assert time.monotonic() < end, "nothing of the kind happened"
        time.sleep(0.001)


@contextmanager
def running(*argv: str) -> Iterator[int]:
    """Run a program on the first CPU only, in the session of this test, which is one unit of scheduling."""
    pid = os.posix_spawn(argv[0], argv, dict(os.environ))
    try:
        os.sched_setaffinity(pid, {min(os.sched_getaffinity(0))})
        yield pid
    finally:
        os.kill(pid, signal.SIGKILL)
        os.waitpid(pid, 0)


def waited_s(pid: int) -> float:
    """Return the waiting time that is added if an hour passes between two measurements."""
    wait = CpuWaitMeter(pid)
    before_s = wait.total_s(0.0)
    return wait.total_s(HOUR_S) - before_s


def test_process_that_gets_no_cpu_is_measured_while_it_still_waits() -> None:
    with running(*BUSY), running(*BUSY) as last:
        os.sched_setscheduler(last, os.SCHED_IDLE, os.sched_param(0))  # the other process gets nearly all of the time
        until(lambda: waited_s(last) >= HOUR_S)


def test_waits_that_have_ended_are_counted() -> None:
    with running(*BUSY), running(*BUSY) as one:
        wait = CpuWaitMeter(one)
        first_s = wait.total_s(0.0)
        until(lambda: wait.total_s(0.0) > first_s + 0.02)


def test_sleeping_process_does_not_wait_for_a_cpu() -> None:
    with running(*BUSY), running(*SLEEPS) as sleeper:
        until(lambda: process_state(sleeper) == "S" and waited_s(sleeper) == 0.0)
        assert waited_s(sleeper) == 0.0


def test_stopped_process_does_not_wait_for_a_cpu() -> None:
    with running(*BUSY), running(*BUSY) as stopped:
        os.kill(stopped, signal.SIGSTOP)
        until(lambda: process_state(stopped) == "T")
        assert waited_s(stopped) == 0.0


def test_blocked_process_does_not_wait_for_a_cpu(tmp_path: Path) -> None:
    """A process is blocked while it starts another program. Here the start first waits for a pipe."""
    pipe = tmp_path / "pipe"
    os.mkfifo(pipe)
    program = (
        "import os, sys\n"
        "wait = (os.POSIX_SPAWN_OPEN, 0, sys.argv[1], os.O_RDONLY, 0)\n"
        "os.posix_spawn('/bin/true', ['true'], {}, file_actions=[wait])"
    )
    with running(sys.executable, "-I", "-S", "-c", program, str(pipe)) as blocked:
        try:
            until(lambda: process_state(blocked) == "D")
            assert waited_s(blocked) == 0.0
        finally:
            opened = os.open(pipe, os.O_RDWR | os.O_NONBLOCK)  # lets both go on, also if one comes to the pipe only now
            until(lambda: process_state(blocked) == "Z")
            os.close(opened)


def test_wait_of_a_second_thread_is_counted_while_the_first_one_sleeps() -> None:
    """The thread that holds the interpreter's lock can be the one that waits, while the others sleep."""
    program = "import threading\nthreading.Thread(target=lambda: [None for _ in iter(int, 1)]).start()"
    with running(*BUSY), running(sys.executable, "-I", "-S", "-c", program) as one:
        wait = CpuWaitMeter(one)
        until(lambda: process_state(one) == "S")  # the first thread waits until the second one ends
        first_s = wait.total_s(0.0)
        until(lambda: wait.total_s(0.0) > first_s + 0.02)


def test_waiting_time_of_an_ended_thread_still_counts() -> None:
    """If they were taken out of the total, nobody would see that the other threads wait now."""
    program = (
        "import signal, threading\n"
        "asked = []\n"
        "signal.signal(signal.SIGUSR1, lambda *_: asked.append(1))\n"
        "thread = threading.Thread(target=lambda: [None for _ in iter(lambda: len(asked), 1)])\n"
        "thread.start()\n"
        "thread.join()\n"
        "signal.pause()"
    )
    with running(*BUSY), running(sys.executable, "-I", "-S", "-c", program) as one:
        tasks, wait = Path(f"/proc/{one}/task"), CpuWaitMeter(one)
        until(lambda: len(list(tasks.iterdir())) == 2)
        first_s = wait.total_s(0.0)
        until(lambda: wait.total_s(0.0) > first_s + 0.1)
        before_s = wait.total_s(0.0)
        os.kill(one, signal.SIGUSR1)
        until(lambda: len(list(tasks.iterdir())) == 1)
        assert wait.total_s(0.0) >= before_s


def test_ended_process_has_no_waiting_time() -> None:
    with running(*SLEEPS) as pid:
        pass
    assert CpuWaitMeter(pid).total_s(1.0) == 0.0
