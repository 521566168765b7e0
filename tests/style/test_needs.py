"""Tests are chosen by their needs, and the set-up installs only these, after a question."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from pathlib import Path
from typing import Final

import pytest

pytestmark = pytest.mark.slow

ROOT: Final = Path(__file__).parents[2]
TABLE: Final = "tea ./has-tea tea\ncake ./has-cake cake\nshell sh dash\n"
APT_GET: Final = """#!/bin/sh
./policy dependency start; [ $? = 101 ] || touch has-started-a-service
for word; do case $word in tea | cake | dash) touch "has-$word"; esac; done
"""
TESTS: Final = """
from pytest import mark as is_marked
def test_quick(): pass
@is_marked.slow
def test_slow(): pass
@is_marked.needs("tea")
def test_missing(): assert False
@is_marked.needs("shell")
def test_present(): pass
@is_marked.soak
@is_marked.needs("cake")
def test_long(): pass
"""


@pytest.fixture
def project(tmp_path: Path) -> Path:
    """A tiny project with the real plugin and the real set-up. Its apt-get creates a file for each package."""
    files = {
        "requirements/system.txt": TABLE,
        "requirements/dev.txt": "",
        "pyproject.toml": '[tool.pytest.ini_options]\nmarkers = ["slow", "needs", "soak"]\n',
        "tests/test_all.py": TESTS,
        ".venv/bin/python": "#!/bin/sh\n",
        ".venv/bin/pip": "#!/bin/sh\n",
        "bin/apt-get": APT_GET,
        "bin/sudo": '#!/bin/sh\n[ "$1" = -n ] || exec "$@"\n',
        **{name: (ROOT / name).read_text() for name in (".python-version", "scripts/setup", "tests/helpers/needs.py")},
    }
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text.replace("/usr/sbin/policy-rc.d", f"{tmp_path}/policy"))
        (tmp_path / name).chmod(0o755)
    return tmp_path


def run(project: Path, *words: str, terminal: int | None = None) -> str:
    variables = {"PYTHONPATH": f"{project}/tests/helpers", "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    variables["PATH"] = f"{project}/bin:{os.defpath}"
    done = subprocess.run(
        words,
        cwd=project,
        env=variables,
        stdin=terminal or subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=terminal or subprocess.STDOUT,
        text=True,
        check=False,
    )
    return f"{done.stdout}exit status {done.returncode}"


def run_pytest(project: Path, *words: str) -> str:
    return run(project, sys.executable, "-m", "pytest", *words, "-p", "needs", "-rs")


def test_workers_of_plain_pytest_run_only_the_quick_tests(project: Path) -> None:
    assert " 1 passed in " in run_pytest(project, "-p", "xdist.plugin")


def test_path_chooses_all_but_the_soak_and_only_their_needs(project: Path) -> None:
    output = run_pytest(project, "tests/test_all.py", "--write-plan=plan")
    assert " 3 passed, 1 skipped, 1 deselected " in output
    assert "needs tea; to install it: scripts/setup tea" in output
    assert json.loads((project / "plan").read_text())["install"] == ["shell", "tea"]


def test_unknown_need_is_refused_even_if_its_test_is_not_chosen(project: Path) -> None:
    (project / "tests/test_all.py").write_text(TESTS.replace("cake", "pie"))
    assert "no such need in requirements/system.txt:\n  test_all.py: pie" in run_pytest(project)


@pytest.mark.parametrize(("directory", "needs_etcd"), [("lab", True), ("adapters", False)])
def test_lab_test_with_the_mark_root_needs_etcd(project: Path, directory: str, *, needs_etcd: bool) -> None:
    """The table of this project has no etcd, so the error lists the files that need it."""
    (project / "tests" / directory).mkdir()
    (project / "tests" / directory / "test_nodes.py").write_text(TESTS.replace("slow\n", "root\n"))
    assert ("test_nodes.py: etcd" in run_pytest(project)) == needs_etcd


@pytest.mark.parametrize(("answer", "installed"), [(b"y\n", ["has-tea"]), (b"n\n", []), (b"\x04", [])])
def test_set_up_lists_the_missing_packages_and_asks(project: Path, answer: bytes, installed: list[str]) -> None:
    ours, theirs = os.openpty()
    with os.fdopen(ours, "r+b", buffering=0) as screen, os.fdopen(theirs):
        screen.write(answer)
        assert run(project, "scripts/setup", "tea", "shell", terminal=theirs).endswith("exit status 0")
        os.write(theirs, b"\nend\n")
        assert b"these Debian packages are missing: tea\r\n" in b"".join(iter(screen.readline, b"end\r\n"))
    assert [path.name for path in project.glob("has-*")] == installed
    assert not (project / "policy").exists()


def test_set_up_names_all_unknown_needs_and_installs_nothing(project: Path) -> None:
    assert run(project, "scripts/setup", "pie", "tea", "jam").splitlines() == [
        "setup: no such need: pie jam",
        "setup: the needs are: cake shell tea",
        "exit status 1",
    ]
    assert not list(project.glob("has-*"))
