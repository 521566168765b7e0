"""A plugin of pytest that writes the outcome of each test into a file, so that nobody has to search its output."""

from __future__ import annotations

from pathlib import Path
from typing import Final, Literal

import msgspec
import pytest

from quorate.runtime.clock import boot_time_s

WITH_REAL_NODES: Final = ("tests/demo/", "tests/lab/", "tests/packaging/")
"""The directories with tests on real nodes."""
REASON_LENGTH: Final = 1500
LATE_FREEZE: Final = ("late freeze", "yes")
"""The property of a report that sets `Outcome.has_late_freeze`."""

Result = Literal["passed", "skipped", "failed"]
_BEST_FIRST: Final[tuple[Result, ...]] = ("passed", "skipped", "failed")


class Outcome(msgspec.Struct, frozen=True):
    """What became of one test, with its set-up and its teardown. Times are those of `boot_time_s`."""

    test: str
    result: Result
    began_s: float = 0.0
    ended_s: float = 0.0
    on_real_nodes: bool = False
    reason: str = ""
    """The beginning of the report of its failure, or why it was skipped."""
    has_late_freeze: bool = False
    """True if the test has failed, and a node has missed its freeze deadline during the test."""

    @property
    def file(self) -> str:
        return self.test.partition("::")[0]


def worse(one: Result, other: Result) -> Result:
    return max(one, other, key=_BEST_FIRST.index)


def read_outcomes(path: Path) -> dict[str, Outcome]:
    """Return the last outcome of each test. A file that could not be loaded counts as one failed test."""
    return {outcome.test: outcome for outcome in msgspec.json.Decoder(Outcome).decode_lines(path.read_bytes())}


def _reason(report: pytest.TestReport | pytest.CollectReport) -> str:
    if isinstance(report.longrepr, tuple):
        return report.longrepr[2].removeprefix("Skipped: ")
    return "" if report.passed else report.longreprtext[:REASON_LENGTH]


class _Writer:
    def __init__(self, path: Path) -> None:
        self._path = path
        self._running: dict[str, tuple[float, Result, str]] = {}

    def pytest_runtest_logstart(self, nodeid: str) -> None:
        self._running[nodeid] = (boot_time_s(), "passed", "")

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        began_s, result, reason = self._running.get(report.nodeid, (boot_time_s(), "passed", ""))
        reason = reason if result == "failed" else _reason(report) or reason
        result = worse(result, "failed" if report.failed else "skipped" if report.skipped else "passed")
        self._running[report.nodeid] = (began_s, result, reason)
        if report.when == "teardown" or report.failed:  # a worker that crashes reports no teardown
            is_real = report.nodeid.startswith(WITH_REAL_NODES) and bool({"root", "etcd"} & report.keywords.keys())
            is_late = LATE_FREEZE in map(tuple, report.user_properties)
            self._write(Outcome(report.nodeid, result, began_s, boot_time_s(), is_real, reason, is_late))

    def pytest_collectreport(self, report: pytest.CollectReport) -> None:
        if not report.passed:
            self._write(Outcome(report.nodeid, "failed" if report.failed else "skipped", reason=_reason(report)))

    def _write(self, outcome: Outcome) -> None:
        with self._path.open("ab") as file:
            file.write(msgspec.json.encode(outcome) + b"\n")


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--outcomes", type=Path, help="append the outcome of each test to this file")


def pytest_configure(config: pytest.Config) -> None:
    if not hasattr(config, "workerinput"):  # workers of xdist send their reports to the process that started them
        config.pluginmanager.register(_Writer(config.getoption("outcomes")))
