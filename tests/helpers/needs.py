"""A plugin of pytest that chooses tests by what they need, and skips those that this machine cannot run.

A test declares its needs with the marks `root`, `etcd` and `needs`. Without them, it must pass for an ordinary user in
a container that has only Python. In `tests/lab`, the mark `root` includes etcd, which every node of a lab runs.

    pytest                  the tests without needs that are not `slow`, on all CPUs
    pytest PATH...          all tests there, except the soak
    pytest PATH::NAME       this test, also from the soak
    pytest -m EXPRESSION    exactly these
"""

from __future__ import annotations

import functools
import os
import shutil
import tempfile
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Final

import msgspec
import pytest

from quorate import _compat
from quorate.lab.privileges import can_use_pid_namespaces, namespaces_unavailable_reason

ROOT: Final = Path(__file__).parents[2]
TABLE: Final = "requirements/system.txt"
QUICK: Final = "not (root or etcd or needs or slow or soak)"
MAX_WORKERS: Final = 8
"""Each worker needs seconds to collect the tests, and about 500 MiB."""


def _can_collapse_range() -> bool:
    with tempfile.TemporaryFile() as file:
        file.truncate(2 * (block_bytes := os.fstatvfs(file.fileno()).f_bsize))
        try:
            _compat.collapse_range(file.fileno(), 0, block_bytes)
        except OSError:
            return False
    return True


ABILITIES: Final[Mapping[str, Callable[[], str]]] = {
    "root": lambda: (
        namespaces_unavailable_reason() and f"needs root with all capabilities, but {namespaces_unavailable_reason()}"
    ),
    "blkio": lambda: "" if Path("/sys/fs/cgroup/blkio/tasks").exists() else "needs the controller blkio of cgroup v1",
    "collapse-range": lambda: "" if _can_collapse_range() else "needs a temporary directory on ext4 or XFS",
    "pid-namespaces": lambda: "" if can_use_pid_namespaces() else "needs PID namespaces, which this machine forbids",
}
"""What nobody can install. Each function returns the reason for a skip, or an empty text."""

_ROWS: Final = [line.split() for line in (ROOT / TABLE).read_text().splitlines() if not line.startswith("#")]
PROGRAMS: Final = {need: [row[1] for row in _ROWS if row[0] == need] for need, *_ in _ROWS}
"""The evidence for each need that `scripts/setup` can install."""


class Plan(msgspec.Struct, frozen=True):
    """What `./test` must know of the chosen tests before it runs them."""

    install: list[str]
    """The programs for those tests that this machine can run."""
    with_nodes: list[str]
    """The files that have tests with the mark `root` or `etcd`."""
    without_nodes: list[str]


def needs_of(item: pytest.Item) -> list[str]:
    """Return what a test needs, the abilities first."""
    found = {str(name) for mark in item.iter_markers("needs") for name in mark.args}
    found |= {"root", "namespaces"} if item.get_closest_marker("root") else set()
    has_lab_machines = "root" in found and item.path.is_relative_to(ROOT / "tests/lab")
    found |= {"etcd"} if has_lab_machines or item.get_closest_marker("etcd") else set()
    return sorted(found, key=lambda need: (need != "root", need not in ABILITIES, need))


@functools.cache
def why_missing(need: str) -> str:
    """Return the reason to skip a test with this need, or an empty text."""
    if need in ABILITIES:
        return ABILITIES[need]()
    if need == "etcd" and os.environ.get("QUORATE_ETCD"):
        return ""
    is_there = all(any(map(_is_present, evidence.split("|"))) for evidence in PROGRAMS[need])
    return "" if is_there else f"needs {need}; to install it: scripts/setup {need}"


def _is_present(evidence: str) -> bool:
    if "/" not in evidence:
        return shutil.which(evidence) is not None
    return any((Path("/") if evidence.startswith("/") else ROOT).glob(evidence.removeprefix("/")))


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--write-plan", type=Path, help="write what the chosen tests need into this file")


@pytest.hookimpl(tryfirst=True)  # before xdist reads its options
def pytest_cmdline_main(config: pytest.Config) -> None:
    """Choose the tests, unless the command line does that. Each worker reads the command line anew."""
    # Debian leaves these out for ordinary users, and without root the set-up puts etcd into the environment.
    os.environ["PATH"] += f":/usr/sbin:/sbin:{ROOT}/.venv/bin"
    option, given = config.option, config.invocation_params
    if option.markexpr or all("::" in word for word in config.args):
        return
    is_everything = any((given.dir / word).resolve() in {ROOT, ROOT / "tests"} for word in config.args)
    option.markexpr = QUICK if is_everything else "not soak"
    is_for_debugging = option.usepdb or option.capture == "no" or option.keyword
    may_start_workers = not hasattr(config, "workerinput") and getattr(option, "numprocesses", 0) is None
    if is_everything and may_start_workers and not is_for_debugging:
        option.numprocesses, option.dist = min(len(os.sched_getaffinity(0)) + 1, MAX_WORKERS), "worksteal"


def pytest_report_header(config: pytest.Config) -> list[str]:
    return ["only quick tests that need nothing; ./test runs the others, too"] * (config.option.markexpr == QUICK)


@pytest.hookimpl(tryfirst=True)  # also the tests that are not chosen
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    known = {*ABILITIES, *PROGRAMS}
    if wrong := {f"{item.path.name}: {need}" for item in items for need in needs_of(item) if need not in known}:
        raise pytest.UsageError(f"no such need in {TABLE}:\n  " + "\n  ".join(sorted(wrong)))


def pytest_collection_finish(session: pytest.Session) -> None:
    if (path := session.config.getoption("write_plan")) is None:
        return
    install, files = set[str](), {True: set[str](), False: set[str]()}
    for item in session.items:
        needs = set(needs_of(item))
        files[any(map(item.get_closest_marker, ("root", "etcd")))].add(item.nodeid.partition("::")[0])
        if not any(map(why_missing, needs & ABILITIES.keys())):
            install |= needs & PROGRAMS.keys()
    path.write_bytes(msgspec.json.encode(Plan(sorted(install), sorted(files[True]), sorted(files[False]))))


@pytest.hookimpl(tryfirst=True)  # before any fixture
def pytest_runtest_setup(item: pytest.Item) -> None:
    if reason := next(filter(None, map(why_missing, needs_of(item))), ""):
        pytest.skip(reason)
