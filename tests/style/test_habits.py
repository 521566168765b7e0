"""The files for hosted CI and for pre-commit are correct."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path
from typing import Final

import pytest
from real_nodes.built_packages import locked_tool

ROOT: Final = Path(__file__).parents[2]

pytestmark = pytest.mark.soak


def test_workflow_of_hosted_ci_has_no_fault() -> None:
    actionlint = locked_tool("actionlint") / "bin/actionlint"
    done = subprocess.run((actionlint,), cwd=ROOT, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


def test_every_hook_of_pre_commit_runs_and_passes() -> None:
    unformatted = subprocess.run((ROOT / ".venv/bin/ruff", "format", "--check", "-q"), cwd=ROOT, check=False)
    assert unformatted.returncode == 0, "the hook would change files; run: .venv/bin/ruff format"
    words = (sys.executable, "-m", "pre_commit", "run", "--all-files")
    done = subprocess.run(words, cwd=ROOT, capture_output=True, text=True, check=False)
    assert (done.returncode, done.stdout.count("Passed")) == (0, 4), done.stdout + done.stderr
