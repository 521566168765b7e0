"""Status commands print the same, with and without the libraries of the command line."""

from __future__ import annotations

import os
import pty
import subprocess
import sys
import sysconfig
from collections.abc import Iterator, Mapping
from pathlib import Path

import pytest
from in_memory.command_line import CommandLine, command_line

from quorate.api import text_views
from quorate.cli.exit_statuses import ExitStatus
from quorate.model import keys
from quorate.model.resources.workload import GroupStatus, ResourceStatus
from quorate.start import STATUS_COMMAND_PATHS

QUICK = """
import sys
import sysconfig
from quorate import start
sys.modules.update(dict.fromkeys(("click", "httpx2", "msgspec", "rich", "typing")))  # they cannot be imported now
start.RESPONSE_TIMEOUT_S = 120.0
start.main()
"""
START = "from quorate.start import main; main()"
ORDINARY = "from quorate.cli.main import main; main()"

HOSTILE = "\x1b]0;owned\x07\n\u202e\x7fend"
HARMLESS = r"\x1b]0;owned\x07\n\u202e\x7fend"


@pytest.fixture(scope="module")
def line(tmp_path_factory: pytest.TempPathFactory) -> Iterator[CommandLine]:
    """A cluster with a group that moves, and a resource that has failed with an escape sequence."""
    with command_line(tmp_path_factory.mktemp("cluster")) as made:
        made.run("group", "create", "web")
        made.run(
            "resource", "create", "site", "--group", "web", "--type", "Generic Application", "--set",
            "CommandLine=/bin/sleep 9", "--set", "user=root",
        )  # fmt: skip
        made.do(made.world.assign("web", 1))
        group, (resource,) = made.world.group_id("web"), made.world.view.resources
        failed = ResourceStatus(state="failed", detail=HOSTILE)
        status = GroupStatus(group=group, incarnation="1.a", number=1, resources={resource: failed})
        made.do(made.world.put((keys.group_status_key(1, group), status)))
        yield made


def run(line: CommandLine, program: str, words: str, **environment: str) -> tuple[int, bytes, bytes]:
    """Return the exit status and the output of a command that writes into files."""
    done = subprocess.run(
        [sys.executable, "-c", program, *words.split()],
        env=complete(line, environment), capture_output=True, check=False, timeout=240,
    )  # fmt: skip
    return done.returncode, done.stdout, done.stderr


def run_on_terminal(line: CommandLine, program: str, words: str, **environment: str) -> tuple[int, bytes]:
    """Return the exit status and the output of a command on a terminal."""
    ours, theirs = pty.openpty()
    done = subprocess.run(
        [sys.executable, "-c", program, *words.split()],
        env=complete(line, environment), stdout=theirs, stderr=theirs, check=False, timeout=240,
    )  # fmt: skip
    os.close(theirs)
    shown = os.read(ours, 1 << 16)
    os.close(ours)
    return done.returncode, shown


def complete(line: CommandLine, environment: Mapping[str, str]) -> dict[str, str]:
    inherited = {name: value for name, value in os.environ.items() if name in {"PATH", "PYTHONPATH"}}
    return {**inherited, "LC_ALL": "C.UTF-8", "TERM": "xterm", "QUORATE_ROOT": str(line.root), **environment}


@pytest.mark.parametrize("words", STATUS_COMMAND_PATHS)
def test_status_command_prints_the_same_text_and_json_without_libraries(line: CommandLine, words: str) -> None:
    for command in (words, f"{words} --json"):
        assert run(line, QUICK, command) == (0, line.run(*command.split()).encode(), b"")


@pytest.mark.parametrize(
    "environment",
    [{}, {"COLUMNS": "300", "COLORTERM": "truecolor", "TERM": "xterm-256color"}, {"NO_COLOR": "1"}],
)
def test_status_command_prints_the_same_on_a_terminal_without_libraries(
    line: CommandLine, environment: dict[str, str]
) -> None:
    quick = run_on_terminal(line, QUICK, "resource list", **environment)
    assert quick == run_on_terminal(line, ORDINARY, "resource list", **environment)
    assert quick[0] == 0
    assert (b"\x1b[" in quick[1]) == ("NO_COLOR" not in environment)


@pytest.mark.slow
@pytest.mark.parametrize(
    "environment",
    [{"LC_ALL": "C"}, {"PYTHONIOENCODING": "iso-8859-1"}, {"TERM": "dumb"}],
)
def test_status_command_prints_the_same_on_unusual_terminals(line: CommandLine, environment: dict[str, str]) -> None:
    assert run_on_terminal(line, START, "node list", **environment) == run_on_terminal(
        line, ORDINARY, "node list", **environment
    )


def test_control_characters_in_texts_of_resources_stay_harmless(line: CommandLine) -> None:
    assert HARMLESS.encode() in run(line, QUICK, "resource list")[1]
    shown = run_on_terminal(line, QUICK, "resource list", COLUMNS="300")[1]
    assert HARMLESS.encode() in shown
    assert b"\x1b]" not in shown


def test_status_command_works_if_the_daemon_refuses_to_render_text(
    line: CommandLine, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(text_views, "MAX_TEXT_RESPONSE_ITEMS", 0)
    assert run(line, START, "group list") == (0, line.run("group", "list").encode(), b"")


def test_status_command_without_a_daemon_says_that_none_runs(line: CommandLine, tmp_path: Path) -> None:
    status, shown, problems = run(line, START, "status", QUORATE_ROOT=str(tmp_path))
    assert (status, shown) == (4, b"")
    assert b"no_cluster_here" in problems


def test_status_command_ends_quietly_if_nobody_reads_its_output(line: CommandLine) -> None:
    reading, writing = os.pipe()
    os.close(reading)
    done = subprocess.run(
        [sys.executable, "-c", QUICK, "status"],
        env=complete(line, {}), stdout=writing, stderr=subprocess.PIPE, check=False, timeout=240,
    )  # fmt: skip
    os.close(writing)
    assert (done.returncode, done.stderr) == (1, b"")


LISTING = "import atexit, sys; atexit.register(lambda: print(*sys.modules, file=sys.stderr)); " + START
EVERYDAY = (
    *("status --check", "group show web", "group set web priority=2000 --dry-run", "group move web --dry-run"),
    *("group list web", "resource show site", "resource set site restart_threshold=2 --dry-run"),
    *("node show node1", "explain group web", "history list", "incident list"),
)
LIBRARIES = {"quorate", "click", "msgspec", "typing_extensions", sysconfig._get_sysconfigdata_name()}
SLOW = (
    *("asyncio", "concurrent", "hashlib", "importlib.metadata", "logging", "subprocess"),
    *("quorate.api", "quorate.control", "quorate.node.daemon", "quorate.resources", "quorate.sdk"),
)
MAX_OWN_MODULES = 190
"""With 175 modules, a command takes 9 times the start of Python. It may take 12 times."""


@pytest.mark.slow
@pytest.mark.parametrize("words", EVERYDAY)
def test_everyday_command_loads_only_what_it_needs(line: CommandLine, words: str) -> None:
    """Loading takes nearly all the time of a command. `bench/cli.py` measures that time."""
    at_start = run(line, "import sys; print(*sys.modules)", "")[1].decode().split()
    status, _, listed = run(line, LISTING, words)
    assert status != ExitStatus.REFUSED, listed
    loaded = set(listed.decode().splitlines()[-1].split()).difference(at_start)
    assert {name.partition(".")[0] for name in loaded} - sys.stdlib_module_names <= LIBRARIES
    assert loaded.isdisjoint(SLOW), loaded.intersection(SLOW)
    assert sum(name.startswith("quorate.") for name in loaded) <= MAX_OWN_MODULES
