"""Real child processes of the sentinel: how they are started, restarted with pauses, and ended."""

from __future__ import annotations

import os
import selectors
import signal
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from real_nodes.real_processes import SLEEPS, has_ended, turn_until, wait_until

from quorate.adapters.process.proc import process_state
from quorate.node.sentinel.processes import (
    BACKOFF_RESET_AFTER_S,
    BLOCKED_START_POLL_INTERVAL_S,
    CHILD_HANG_TIMEOUT_S,
    MAX_BACKOFF_S,
    MIN_BACKOFF_S,
    ChildProcess,
    ChildProcessTable,
)

ENDS = (sys.executable, "-c", "pass")


class Family:
    """Child processes with a selector, as in the sentinel. The tests set the time."""

    def __init__(self, log: Path) -> None:
        self.selector = selectors.DefaultSelector()
        self.children = ChildProcessTable(
            log, self._started, lambda child, status: self.ended.append((child.name, status))
        )
        self.ended: list[tuple[str, int]] = []
        self.started: list[int] = []
        self.now = 100.0

    def _started(self, child: ChildProcess) -> None:
        self.started.append(child.pid)
        self.selector.register(child.pidfd, selectors.EVENT_READ, lambda: self._reap(child))

    def _reap(self, child: ChildProcess) -> None:
        self.selector.unregister(child.pidfd)
        self.children.reap(child.name, self.now)

    def keep(self, name: str, argv: tuple[str, ...]) -> None:
        self.children.keep_running(name, argv, self.now)

    def wait_ended(self, times: int) -> None:
        turn_until(self.selector, lambda: len(self.ended) == times)

    def close(self) -> None:
        for name in self.children.table:
            self.children.stop(name, signal.SIGKILL)
        turn_until(self.selector, lambda: not self.children.running())
        self.selector.close()


@pytest.fixture
def family(tmp_path: Path) -> Iterator[Family]:
    made = Family(tmp_path / "log")
    yield made
    made.close()


def test_child_process_starts_immediately_and_its_output_goes_to_its_log(family: Family, tmp_path: Path) -> None:
    family.keep("talker", (sys.executable, "-c", "import sys; print('out'); print('bad', file=sys.stderr)"))
    family.wait_ended(1)
    assert sorted((tmp_path / "log" / "talker.log").read_text().split()) == ["bad", "out"]
    assert family.ended == [("talker", 0)]


@pytest.mark.parametrize(("name", "slack_ns"), [("etcd", "1000000"), ("host-shared", "50000")])
def test_only_etcd_gets_a_long_timer_slack(family: Family, tmp_path: Path, name: str, slack_ns: str) -> None:
    family.keep(name, ("/bin/cat", "/proc/self/timerslack_ns"))
    family.wait_ended(1)
    assert (tmp_path / "log" / f"{name}.log").read_text().strip() == slack_ns


def test_repeated_request_to_run_a_child_process_changes_nothing(family: Family) -> None:
    family.keep("one", SLEEPS)
    running = family.children.running()
    family.keep("one", SLEEPS)
    assert family.children.running() == running
    assert family.started == [running["one"]]


def test_first_restart_is_immediate_and_each_later_restart_waits_longer(family: Family) -> None:
    family.keep("weak", ENDS)
    pauses = []
    for run_number in range(1, 12):
        family.wait_ended(run_number)
        due = family.children.deadline()
        assert due is not None
        pauses.append(due - family.now)
        family.children.start_due(due - 1e-6)
        if due > family.now:
            assert not family.children.running()
        family.now = due
        family.children.start_due(family.now)
        assert family.children.running()
    assert pauses[0] == 0.0
    assert pauses[1] == pytest.approx(MIN_BACKOFF_S * 2)
    assert pauses[1:] == sorted(pauses[1:])
    assert pauses[-1] == pytest.approx(MAX_BACKOFF_S)
    family.wait_ended(12)


def test_child_process_that_ran_long_enough_is_restarted_immediately_again(family: Family) -> None:
    family.keep("weak", ENDS)
    for run_number in range(1, 5):
        family.wait_ended(run_number)
        due = family.children.deadline()
        assert due is not None
        family.now = due
        if run_number == 4:
            break
        family.children.start_due(due)
    family.children.table["weak"].argv = SLEEPS
    family.children.start_due(family.now)
    family.now += BACKOFF_RESET_AFTER_S
    family.children.kill("weak")
    family.wait_ended(5)
    assert family.children.deadline() == family.now


def test_killed_child_process_is_restarted_with_a_new_pid(family: Family) -> None:
    family.keep("one", SLEEPS)
    first = family.children.running()["one"]
    family.children.kill("one")
    family.wait_ended(1)
    assert os.WTERMSIG(family.ended[0][1]) == signal.SIGKILL
    family.children.start_due(family.now)
    assert family.children.running()["one"] != first


def test_child_process_that_was_told_to_end_restarts_only_on_request(family: Family) -> None:
    family.keep("one", SLEEPS)
    family.children.stop("one")
    family.wait_ended(1)
    assert family.children.deadline() is None
    family.children.start_due(family.now + 1000)
    assert family.children.running() == {}
    family.keep("one", SLEEPS)
    assert "one" in family.children.running()


def test_child_process_ends_if_it_is_told_to_end_while_it_starts(family: Family) -> None:
    """The new process once handled the signal like the sentinel, and ran on. A node then took five seconds to stop."""
    previous = signal.signal(signal.SIGTERM, lambda *_: None)
    try:
        for times in range(1, 21):
            family.keep("one", SLEEPS)
            family.children.stop("one")
            family.wait_ended(times)
    finally:
        signal.signal(signal.SIGTERM, previous)


def test_pending_restart_is_cancelled_if_the_child_process_is_told_to_end(family: Family) -> None:
    family.keep("weak", ENDS)
    family.wait_ended(1)
    family.children.stop("weak")
    assert family.children.deadline() is None


def test_child_process_restarts_if_it_is_requested_again_while_it_ends(family: Family) -> None:
    family.keep("one", SLEEPS)
    family.children.stop("one")
    family.keep("one", SLEEPS)
    family.wait_ended(1)
    family.children.start_due(family.now)
    assert "one" in family.children.running()


def test_new_arguments_of_a_child_process_apply_from_its_next_start(family: Family, tmp_path: Path) -> None:
    family.keep("one", SLEEPS)
    family.keep("one", (sys.executable, "-c", "print('changed')"))
    family.children.kill("one")
    family.wait_ended(1)
    family.children.start_due(family.now)
    family.wait_ended(2)
    assert "changed" in (tmp_path / "log" / "one.log").read_text()


def test_missing_program_is_logged_and_its_start_is_tried_again(family: Family, tmp_path: Path) -> None:
    family.keep("missing", ("/nowhere/to/be/found",))
    family.wait_ended(1)
    assert os.WEXITSTATUS(family.ended[0][1]) == 127
    assert "/nowhere/to/be/found" in (tmp_path / "log" / "missing.log").read_text()
    assert family.children.deadline() is not None


def test_child_process_does_not_inherit_the_signal_handling_of_the_sentinel(family: Family, tmp_path: Path) -> None:
    """The sentinel catches SIGTERM and ignores SIGPIPE. Its child processes must not inherit that."""
    result_file = tmp_path / "told"
    program = f"import signal; open({str(result_file)!r}, 'w').write(repr(signal.getsignal(signal.SIGTERM)))"
    before = signal.signal(signal.SIGTERM, signal.SIG_IGN)
    try:
        family.keep("one", (sys.executable, "-c", program))
    finally:
        signal.signal(signal.SIGTERM, before)
    family.wait_ended(1)
    assert "SIG_DFL" in result_file.read_text()


def test_child_processes_die_if_their_parent_is_killed(tmp_path: Path) -> None:
    program = f"""
import signal
from pathlib import Path
from quorate.node.sentinel.processes import ChildProcessTable
children = ChildProcessTable(Path({str(tmp_path)!r}), lambda child: None, lambda child, status: None)
for name in ("a", "b"):
    children.keep_running(name, {SLEEPS!r}, 0.0)
print(*children.running().values(), flush=True)
signal.pause()
"""
    with subprocess.Popen((sys.executable, "-c", program), stdout=subprocess.PIPE, text=True) as parent:
        assert parent.stdout is not None
        pids = [int(word) for word in parent.stdout.readline().split()]
        assert len(pids) == 2
        assert not any(has_ended(pid) for pid in pids)
        parent.kill()
        parent.wait()
    wait_until(lambda: all(has_ended(pid) for pid in pids))


def test_child_process_that_may_not_start_yet_is_started_later(tmp_path: Path) -> None:
    """Example: a resource host, while processes of the host before it are still ending."""
    allowed: list[str] = []
    started: list[str] = []
    children = ChildProcessTable(
        tmp_path, lambda child: started.append(child.name), lambda *_: None, lambda n: n in allowed
    )
    children.keep_running("host-shared", SLEEPS, 100.0)
    children.keep_running("service", SLEEPS, 100.0)
    assert children.deadline() == 100.0 + BLOCKED_START_POLL_INTERVAL_S
    children.start_due(100.0 + BLOCKED_START_POLL_INTERVAL_S)
    assert started == []
    allowed.append("host-shared")
    children.start_due(100.0 + 3 * BLOCKED_START_POLL_INTERVAL_S)
    assert started == ["host-shared"]
    (child,) = [one for one in children.table.values() if one.pid]
    os.kill(child.pid, signal.SIGKILL)
    children.reap(child.name, 200.0)


def test_child_process_that_is_suspended_for_too_long_is_reported(family: Family) -> None:
    family.keep("host-shared", SLEEPS)
    family.keep("service", SLEEPS)
    pid = family.children.running()["host-shared"]
    assert family.children.find_hung(100.0) == []
    os.kill(pid, signal.SIGSTOP)
    wait_until(lambda: process_state(pid) == "T")
    assert family.children.find_hung(101.0) == []
    assert family.children.find_hung(101.0 + CHILD_HANG_TIMEOUT_S) == ["host-shared"]
    os.kill(pid, signal.SIGCONT)
    wait_until(lambda: process_state(pid) != "T")
    assert family.children.find_hung(200.0) == []
    os.kill(pid, signal.SIGSTOP)
    wait_until(lambda: process_state(pid) == "T")
    assert family.children.find_hung(300.0) == [], "counted anew"


def test_child_process_that_does_not_end_on_request_is_reported(family: Family, tmp_path: Path) -> None:
    """The code of a resource type can make its host ignore signals."""
    family.keep("host-own-1", ("/bin/sh", "-c", "trap '' TERM; echo deaf; exec sleep 86400"))
    log = tmp_path / "log/host-own-1.log"
    wait_until(lambda: log.exists() and bool(log.read_text()))
    assert family.children.find_hung(100.0) == []
    family.children.stop("host-own-1")
    assert family.children.find_hung(101.0) == []
    assert family.children.find_hung(101.0 + CHILD_HANG_TIMEOUT_S) == ["host-own-1"]
