"""On a new Debian, one command builds the package from files with the locked hashes, and plain pytest passes.

The tests use the last commit, as `scripts/on-debian` does.
"""

from __future__ import annotations

import json
import platform
import re
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
from in_soak import SEED_VARIABLE
from promises import FINDINGS
from real_nodes.built_packages import ROOT, output_of

pytestmark = [pytest.mark.root, pytest.mark.soak, pytest.mark.needs("git", "mmdebstrap")]

LOCK = f"packaging/locks/{platform.machine()}.json"


@pytest.fixture
def clone(tmp_path: Path) -> Iterator[Path]:
    output_of("git", "clone", "--quiet", ROOT, directory := tmp_path / "clone")
    yield directory
    output_of("rm", "-rf", "--one-file-system", directory)  # more than a gigabyte


@pytest.fixture
def clone_with_tools(clone: Path) -> Path:
    for directory in (ROOT / "build/inputs", clone / "build"):
        directory.mkdir(parents=True, exist_ok=True)
    (clone / "build/inputs").symlink_to(ROOT / "build/inputs")
    return clone


@pytest.mark.parametrize(("release", "options", "ending"), [("bookworm", "", ".deb"), ("trixie", "--as rpm", ".rpm")])
def test_one_command_builds_only_the_asked_format(clone: Path, release: str, options: str, ending: str) -> None:
    printed = output_of(clone / "scripts/on-debian", release, "packaging/build", *options.split())
    system = clone / f"build/debian-{release}"
    (package,) = system.glob("srv/quorate/build/quorate*")
    assert (printed, package.suffix) == (f"/{package.relative_to(system)}", ending)
    assert (system / "usr/bin/rpmbuild").exists() == (ending == ".rpm")
    assert not (system / "srv/quorate/.venv").exists()


def test_tool_with_another_hash_is_refused(clone_with_tools: Path) -> None:
    lock = json.loads((clone_with_tools / LOCK).read_text())
    next(one for one in lock["tools"]["binutils"] if one["name"] == "zstd")["sha256"] = 64 * "0"
    (clone_with_tools / LOCK).write_text(json.dumps(lock))
    done = subprocess.run(clone_with_tools / "packaging/build", capture_output=True, text=True, check=False)
    assert (done.returncode, done.stdout) == (1, "")
    assert "lacks the locked files of zstd;" in done.stderr


@pytest.mark.parametrize(
    ("program", "lock"),
    [("packaging/inputs.py", LOCK), ("packaging/postgresql.py", f"tests/locks/postgresql-{platform.machine()}.json")],
)
def test_renewed_lock_is_complete_and_names_no_host(clone_with_tools: Path, program: str, lock: str) -> None:
    file = clone_with_tools / lock
    before = json.loads(file.read_text())
    file.unlink()
    output_of(clone_with_tools / "packaging/python", clone_with_tools / program, "renew")
    assert {name for name, files in json.loads(file.read_text()).items() if files} == before.keys()
    assert "://" not in file.read_text()


def test_plain_pytest_passes_for_a_user_in_a_container(clone: Path) -> None:
    """These are the first commands of CONTRIBUTING.md. A quick test that hides a need fails here."""
    commands = "\n".join(re.findall(r"(?m)^    (.*)", (ROOT / "CONTRIBUTING.md").read_text())[:3])
    own_variables = ("PYTEST_XDIST_WORKER", SEED_VARIABLE, FINDINGS)
    on_debian = ("env", *(f"--unset={name}" for name in own_variables), f"{clone}/scripts/on-debian", "bookworm")
    output_of(*on_debian, "packaging/from-debian", "python3-venv")
    output = output_of(*on_debian, "scripts/restricted", "container-user", "bash", "-ec", commands)
    assert re.fullmatch(r"=+ \d+ passed in .*", output.splitlines()[-1]), output
