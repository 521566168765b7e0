"""If a test of real nodes fails, its report gets the end of all logs of every node.

The machine of the test may not exist any more when somebody reads the report.
"""

from __future__ import annotations

import contextlib
import os
import subprocess
from collections import deque
from collections.abc import Generator, Iterator
from datetime import datetime
from pathlib import Path

import pytest
from runner.outcomes import LATE_FREEZE

from quorate.core.authority.lease import LATE_FREEZE_REASON
from quorate.lab import backends
from quorate.lab.cluster import Lab
from quorate.lab.plan import LAB_DIRECTORY_ENV_VAR, LabError, LabPlan

SENTINEL_LOGS = "node*/node.log"
LINES = 40
FEW = 8
"""Lines from the logs of other processes than the daemon."""
WIDTH = 300
READ_TIMEOUT_S = 10.0


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(
    item: pytest.Item, call: pytest.CallInfo[None]
) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """Add the logs of the running lab to the report of a failed test."""
    report = yield
    if report.failed and (directory := os.environ.get(LAB_DIRECTORY_ENV_VAR)):
        report.sections += ends_of_logs(Path(directory))
        if has_late_freeze(Path(directory), call.start):
            item.user_properties.append(LATE_FREEZE)  # for the report of the teardown
            report.user_properties.append(LATE_FREEZE)
    return report


def has_late_freeze(lab: Path, since_s: float) -> bool:
    """Return True if a sentinel has logged since this wall time that it was too late to freeze its groups."""
    lines = (line for log in lab.glob(SENTINEL_LOGS) for line in log.read_text(errors="replace").splitlines())
    return any(
        datetime.fromisoformat(line.split()[0]).timestamp() >= since_s for line in lines if LATE_FREEZE_REASON in line
    )


def ends_of_logs(lab: Path) -> Iterator[tuple[str, str]]:
    """Yield a heading and the last lines of each log in the directory of a lab."""
    # A server for CI may keep only the beginning of a report, so the short logs of the sentinels come first.
    patterns = (SENTINEL_LOGS, "node*/log/*.log", "node*/root/var/log/quorate/*.log")
    for log in (path for pattern in patterns for path in sorted(lab.glob(pattern))):
        with contextlib.suppress(OSError), log.open(encoding="utf-8", errors="replace") as file:
            last = [line.rstrip()[:WIDTH] for line in deque(file, LINES if log.stem == "service" else FEW)]
            yield f"{log.relative_to(lab).parts[0]}: end of {log.name}", "\n".join(last)
    with contextlib.suppress(LabError, OSError, subprocess.SubprocessError):
        yield from _logs_on_machines(Lab(LabPlan.read(lab), lab))


def _logs_on_machines(lab: Lab) -> Iterator[tuple[str, str]]:
    """Machines with systemd keep their logs on their own disks, and the sentinel's log in the journal."""
    script = (
        f"journalctl -qu quorate -o short-precise -n {LINES // 2}; cd /var/log/quorate; "
        f"tail -vn {FEW} etcd.log host-*.log; tail -vn {LINES} service.log"
    )
    for machine in lab.plan.node_machines if lab.plan.systemd and not lab.plan.hardware else ():
        if lab.backend.is_on(machine):
            done = backends.run(lab.backend, machine, ("sh", "-c", script), timeout_s=READ_TIMEOUT_S, capture=True)
            yield f"{machine.name}: end of its logs", "\n".join(line[:WIDTH] for line in done.stdout.splitlines())
