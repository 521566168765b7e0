"""If a test of real nodes fails, its report gets the end of all logs of every node.

The machine of the test may not exist any more when somebody reads the report.
"""

from __future__ import annotations

import contextlib
import os
from collections import deque
from collections.abc import Generator, Iterator
from pathlib import Path

import pytest

from quorate.lab.plan import LAB_DIRECTORY_ENV_VAR

LINES = 40
FEW = 8
"""Lines from the logs of other processes than the daemon."""
WIDTH = 300


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(
    item: pytest.Item, call: pytest.CallInfo[None]
) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """Add the logs of the running lab to the report of a failed test."""
    report = yield
    if report.failed and (directory := os.environ.get(LAB_DIRECTORY_ENV_VAR)):
        report.sections += ends_of_logs(Path(directory))
    return report


def ends_of_logs(lab: Path) -> Iterator[tuple[str, str]]:
    """Yield a heading and the last lines of each log in the directory of a lab."""
    patterns = ("node*/node.log", "node*/log/*.log", "node*/root/var/log/quorate/*.log")
    for log in sorted(path for pattern in patterns for path in lab.glob(pattern)):
        with contextlib.suppress(OSError), log.open(encoding="utf-8", errors="replace") as file:
            last = [line.rstrip()[:WIDTH] for line in deque(file, LINES if log.stem == "service" else FEW)]
            yield f"{log.relative_to(lab).parts[0]}: end of {log.name}", "\n".join(last)
