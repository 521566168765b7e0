"""One run of checks and tests. It counts each of them once, and repeats a test only after a stall of the machine."""

from __future__ import annotations

import contextlib
import functools
import os
import re
import shutil
import subprocess
import sys
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Final, TextIO

import msgspec
import pytest
from needs import Plan
from promises import FINDINGS

from quorate.runtime.clock import boot_time_s
from runner.outcomes import Outcome, Result, read_outcomes
from runner.stalls import SHORTEST_STALL_S, Stall, read_stalls

PYTEST: Final = (sys.executable, "-m", "pytest", "-q", "-rfE", "--tb=short")
NICENESS: Final = 5
"""Tests in the background give way to real nodes, but still get a quarter of a CPU beside a busy program."""
_ADVICE: Final = "read the first failure, and find its cause; run this test alone: .venv/bin/python -m pytest TEST"


def threads_below(pid: int) -> list[Path]:
    """Return the directories in /proc of all threads of a process and of its descendants."""
    threads = list[Path]()
    with contextlib.suppress(OSError):  # the process has ended
        for thread in Path(f"/proc/{pid}/task").iterdir():
            threads.append(thread)
            for child in (thread / "children").read_text().split():
                threads += threads_below(int(child))
    return threads


@functools.cache
def _can_use_sudo() -> bool:
    """Ask for a password only on a terminal, and only once."""
    if not shutil.which("sudo"):
        return False
    how = ("-p", "Some tests need root. Password of %u for sudo, or Ctrl-D to skip them: ")
    words = ("sudo", *(how if sys.stdin.isatty() else ("-n",)), "true")
    return subprocess.run(words, stderr=subprocess.DEVNULL, check=False).returncode == 0


def _as_root(words: list[str], variables: Mapping[str, str]) -> list[str]:
    """Return a command of pytest with sudo, if that is necessary and possible. Otherwise pytest skips some tests."""
    if os.geteuid() == 0 or not _can_use_sudo():
        return words
    # Nothing that belongs to root may stay behind in the tree.
    kept = {name: value for name, value in os.environ.items() if name.startswith("QUORATE_") or name == "PATH"}
    given = {**kept, **variables, "PYTHONDONTWRITEBYTECODE": "1"}
    return ["sudo", "env", *map("=".join, given.items()), *words, "-p", "no:cacheprovider"]


class Run:
    """Runs programs in the directory `root`, and keeps its own files in `scratch`.

    A run in the `background` writes into that file, and its tests have a lower priority.
    """

    def __init__(self, root: Path, scratch: Path, background: TextIO | None = None) -> None:
        self.root = root
        self._background = background
        self.stalls = scratch / "stalls"
        self._findings = scratch / "findings"
        self._outcomes = scratch / "outcomes"
        self._findings.touch()
        self.stalls.touch()
        self.outcomes: dict[str, Outcome] = {}
        """Of tests by their ids, and of checks by their headings."""
        self.repeated: dict[str, Stall] = {}
        self._pytest_pid = 0

    def say(self, text: str = "") -> None:
        print(text, file=self._background, flush=True)

    def stop_giving_way(self) -> None:
        """Give the running tests the priority of this process. Without root this fails, and they take longer."""
        for thread in threads_below(self._pytest_pid) if self._pytest_pid else ():
            with contextlib.suppress(OSError):
                os.setpriority(os.PRIO_PROCESS, int(thread.name), os.getpriority(os.PRIO_PROCESS, 0))

    def with_result(self, result: Result) -> list[str]:
        return [name for name, outcome in self.outcomes.items() if outcome.result == result]

    def check(self, heading: str, advice: str, find_problems: Callable[[], str]) -> None:
        """Run a check that is no test. It returns its problems as text."""
        self.say(f"\n== {heading}")
        began_s = boot_time_s()
        if problems := find_problems():
            self.say(problems.rstrip())
        self._count({heading: Outcome(heading, "failed" if problems else "passed")})
        self._say_result(began_s, advice if problems else "")

    def check_program(self, heading: str, advice: str, *words: str) -> None:
        """Run a program as a check. Show its output only if it fails."""

        def find_problems() -> str:
            done = subprocess.run(words, cwd=self.root, capture_output=True, text=True, check=False)
            return f"{done.stdout}{done.stderr}exit status {done.returncode}" if done.returncode else ""

        self.check(heading, advice, find_problems)

    def tests(
        self,
        heading: str,
        options: Sequence[str],
        paths: Sequence[str] = (),
        *,
        environment: Mapping[str, str] = {},
        as_root: bool = False,
        plugins: Sequence[str] = (),
    ) -> None:
        """Run pytest, and then once more the tests on real nodes that have failed while the machine stalled."""
        self.say(f"\n== {heading}")
        began_s = boot_time_s()
        options = [*(word for name in (*plugins, "runner.outcomes") for word in ("-p", name)), *options]
        found = self._pytest(heading, [*options, *paths], environment, as_root=as_root)
        if excused := self._excused(found):
            for name, stall in excused.items():
                self.say(f"   once more, because the machine stood still for {stall.length_s:.2f} s during it: {name}")
            files = sorted({found[name].file for name in excused})  # a test can need the tests before it in its file
            again = self._pytest(heading, [*options, *files], environment, as_root=as_root)
            found |= {name: outcome for name, outcome in again.items() if name in excused or outcome.result == "failed"}
            self.repeated |= excused
        self._count(found)
        self._say_result(began_s, _ADVICE if any(outcome.result == "failed" for outcome in found.values()) else "")

    def set_up(self, marks: str, paths: Sequence[str], *, as_root: bool) -> Plan | None:
        """Find the chosen tests, and install what they need. Return None after a failure."""
        file, plan = self.stalls.with_name("plan"), list[Plan]()

        def find_problems() -> str:
            file.touch()
            words = [*PYTEST, "--collect-only", "-qq", "-m", marks, f"--write-plan={file}", *paths]
            words = _as_root(words, {}) if as_root else words
            done = subprocess.run(words, cwd=self.root, capture_output=True, text=True, check=False)
            if done.returncode == pytest.ExitCode.NO_TESTS_COLLECTED:
                return "No test was chosen. For the tests of the soak, see: ./test --soak --list"
            if done.returncode:
                return re.sub(r"(?m)^\S+: \d+\n", "", done.stdout) + done.stderr or "pytest has failed"
            found = msgspec.json.decode(file.read_bytes(), type=Plan)
            if subprocess.run((self.root / "scripts/setup", *found.install), check=False).returncode:
                return "scripts/setup has failed"
            plan.append(found)
            return ""

        self.check("set-up", "correct what the lines above name, and run this command again", find_problems)
        return next(iter(plan), None)

    def refuse_skips(self) -> None:
        """Count every skipped test as failed."""
        for name in self.with_result("skipped"):
            self.outcomes[name] = Outcome(
                name, "failed", reason=f"--strict allows no skip: {self.outcomes[name].reason}"
            )

    def check_promises(self, title: str = "promises") -> None:
        self.check(title, "find the cause, even if the test passes the next time", self._findings.read_text)

    def say_totals(self) -> None:
        """Print the end of the output. Its last line begins with `N passed, N failed`."""
        self.say()
        for name, stall in self.repeated.items():
            self.say(f"repeated after a stall of {stall.length_s:.2f} s: {name}")
        for name in self.with_result("failed")[:3]:  # of a long output, a server for CI may keep only the end
            self.say(self.outcomes[name].reason)
        for name in self.with_result("failed"):
            self.say(f"failed: {name}")
        skipped = Counter(self.outcomes[name].reason for name in self.with_result("skipped"))
        for reason, count in skipped.most_common():
            self.say(f"{count:5} skipped: {reason}")
        totals = f"{len(self.with_result('passed'))} passed, {len(self.with_result('failed'))} failed"
        self.say(f"{totals}, {skipped.total()} skipped" if skipped else totals)

    def include(self, other: Run) -> None:
        """Count the checks and tests of another run, too."""
        self._count(other.outcomes)
        self.repeated |= other.repeated

    def _count(self, found: Mapping[str, Outcome]) -> None:
        """Count each test once. A pass never replaces a failure."""
        failed = set(self.with_result("failed"))
        self.outcomes |= {name: outcome for name, outcome in found.items() if name not in failed}

    def _excused(self, found: Mapping[str, Outcome]) -> dict[str, Stall]:
        """Return the failed tests that may run once more, each with its longest stall."""
        if self._findings.read_text():
            return {}
        stalls = sorted(read_stalls(self.stalls), key=lambda stall: stall.length_s)
        failed = [outcome for outcome in found.values() if outcome.result == "failed" and outcome.on_real_nodes]
        return {
            one.test: stall
            for one in failed
            for stall in stalls
            if stall.is_within(one.began_s, one.ended_s) and (stall.length_s >= SHORTEST_STALL_S or one.has_late_freeze)
        }

    def _pytest(
        self, heading: str, arguments: Sequence[str], environment: Mapping[str, str], *, as_root: bool
    ) -> dict[str, Outcome]:
        self._outcomes.write_bytes(b"")
        variables = {**environment, FINDINGS: str(self._findings)}
        words = [*PYTEST, f"--outcomes={self._outcomes}", *arguments]
        if as_root:
            words = _as_root(words, variables)
        if self._background:
            words = ["nice", "-n", str(NICENESS), *words]
        output, variables = self._background, {**os.environ, **variables}
        with subprocess.Popen(words, cwd=self.root, env=variables, stdout=output, stderr=output) as process:
            self._pytest_pid = process.pid
            try:
                status = process.wait()
            except KeyboardInterrupt:
                process.wait()  # it has got the signal, too, and removes its labs
                raise
            finally:
                self._pytest_pid = 0
        found = read_outcomes(self._outcomes)
        has_failure = any(outcome.result == "failed" for outcome in found.values())
        if status != int(has_failure) and not any("::" not in name for name in found):
            # pytest has not run all tests, or has had an error outside of them. No second try can erase this.
            name = f"{heading}: pytest ended with status {status}"
            found[name] = Outcome(name, "failed")
        return found

    def _say_result(self, began_s: float, advice: str) -> None:
        seconds = f"{boot_time_s() - began_s:.1f} s"
        self.say(f"   FAILED after {seconds}\n   what to do: {advice}" if advice else f"   passed in {seconds}")
