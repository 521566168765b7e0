"""The sentinel executes another program in its own process, and a copy of it keeps running meanwhile."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.root

SENTINEL = """
import os, selectors, sys
from pathlib import Path
from quorate.node.config.paths import FilePaths
from quorate.node.sentinel.next_program import SentinelReexec
from quorate.wire.sentinel_channel import ReexecSentinel

os.sched_setscheduler(0, os.SCHED_RR, os.sched_param(10))
program = SentinelReexec(
    FilePaths(Path(sys.argv[1])),
    {"lock_memory": False},
    selectors.DefaultSelector(),
    lambda: None,
    lambda answer: print(answer.problem, flush=True),
    lambda: os._exit(0),
)
program.pending = ReexecSentinel(sys.argv[2], "request")
program.execute_pending()
print("goes on with priority", os.sched_getparam(0).sched_priority)
"""


def execute(directory: Path, program: Path) -> str:
    """Let a sentinel execute `program` in its own process. Return what this process prints."""
    words = (sys.executable, "-c", SENTINEL, str(directory), str(program))
    return subprocess.run(words, capture_output=True, text=True, check=True).stdout


def test_next_program_loads_with_ordinary_priority(tmp_path: Path) -> None:
    """With the sentinel's real-time priority, it would stop the programs of resources while it loads."""
    program = tmp_path / "program"
    program.write_text("#!/bin/sh\nchrt -p $$\nnice\n")
    program.chmod(0o700)
    policy, *_, nice = execute(tmp_path, program).splitlines()
    assert "SCHED_OTHER" in policy
    assert nice == "0"


def test_sentinel_goes_on_if_the_next_program_cannot_be_executed(tmp_path: Path) -> None:
    why, result = execute(tmp_path, tmp_path / "missing").splitlines()
    assert "cannot be executed" in why
    assert result == "goes on with priority 10"
