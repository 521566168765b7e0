"""`./test` never hides a failure. These tests run a copy of the script in a tiny project."""

from __future__ import annotations

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Final

import pytest

ROOT: Final = Path(__file__).parents[2]
TEST: Final = """
import pathlib, pytest
from promises import check_one_owner

@pytest.mark.etcd
def test_fails_once():
    mark = pathlib.Path("seen")
    if not mark.exists():
        mark.touch()
        {failure}
"""
SLOW: Final = "raise TimeoutError"
TWO_OWNERS: Final = """try:
            check_one_owner(["node1 and node2"])
        finally:
            raise TimeoutError"""
SETTINGS: Final = "[pytest]\npythonpath = {helpers}\nmarkers =\n  root\n  etcd\n  soak\n"
PYTHON: Final = """#!/bin/bash
[[ " $* " != *" -n 2 "* ]] || set -- "$@" -n 0
PYTEST_DISABLE_PLUGIN_AUTOLOAD=1 PYTEST_PLUGINS=xdist.plugin exec {python} "$@"
"""
"""Runs the tests without workers and other plugins, which would take seconds to start."""


def run_script(folder: Path, failure: str, *, types_pass: bool = True, other_file: str = "") -> tuple[int, str]:
    """Return the exit status and the output of `./test` in a project with one test that fails once."""
    programs = dict.fromkeys(("scripts/setup", ".venv/bin/ruff", ".venv/bin/lint-imports"), "#!/bin/sh\n")
    programs[".venv/bin/mypy"] = f"#!/bin/sh\nexit {int(not types_pass)}\n"
    programs[".venv/bin/python"] = PYTHON.format(python=sys.executable)
    programs["bin/sudo"] = '#!/bin/sh\nexec "$@"\n'
    files = {"tests/test_once.py": TEST.format(failure=failure), "tests/test_other.py": other_file, "src/empty.py": ""}
    for name, text in {**programs, **files, "pytest.ini": SETTINGS.format(helpers=ROOT / "tests/helpers")}.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
        (folder / name).chmod(0o755)
    shutil.copy(ROOT / "test", folder)
    environment = {"PATH": f"{folder}/bin:{os.environ['PATH']}"}
    done = subprocess.run((folder / "test",), env=environment, capture_output=True, text=True, check=False)
    return done.returncode, done.stdout


@pytest.mark.slow
def test_two_owners_fail_the_run_although_another_exception_followed(tmp_path: Path) -> None:
    status, output = run_script(tmp_path, TWO_OWNERS)
    assert status == 1
    assert "test_fails_once (call): a group was active on two nodes" in output
    assert "again, alone" not in output


@pytest.mark.slow
def test_second_try_of_a_test_does_not_erase_a_failure_of_the_type_check(tmp_path: Path) -> None:
    status, output = run_script(tmp_path, SLOW, types_pass=False)
    assert "Failures that did not occur again: 1" in output
    assert (status, output.splitlines()[-1]) == (1, "6 passed, 1 failed")


@pytest.mark.slow
def test_second_try_does_not_erase_a_test_file_that_cannot_be_loaded(tmp_path: Path) -> None:
    status, output = run_script(tmp_path, SLOW, other_file="# mark.etcd\nimport missing\n")
    assert status == 1
    assert "again, alone" not in output


def test_no_test_checks_a_promise_with_a_plain_assertion() -> None:
    plain = re.compile(r"assert .*(both_active\(|active_on_two_nodes|\blost\()")
    folders = ("lab", "lab/quorum", "packaging", "resource_host", "helpers/real_nodes")  # the tests with real programs
    files = (path for folder in folders for path in (ROOT / "tests" / folder).glob("*.py"))
    found = [
        f"{path.name}: {line.strip()}" for path in files for line in path.read_text().splitlines() if plain.search(line)
    ]
    assert found == [], "use the checkers of tests/helpers/promises.py"
