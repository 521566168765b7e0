"""Output for a terminal contains no control characters of users, and only characters that the terminal can show."""

from __future__ import annotations

import io
import os
import pty
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from click.testing import CliRunner
from command_tree import COMMANDS
from in_memory.command_line import CommandLine, command_line

from quorate.cli.main import main
from quorate.cli.terminal import use_fixed_width_replacements

HOSTILE = "\x1b]0;owned\x07\x9b2Jx\n\u202e\u2028\x7fend"
HARMLESS = r"\x1b]0;owned\x07\x9b2Jx\n\u202e\u2028\x7fend"


@pytest.fixture(scope="module")
def line(tmp_path_factory: pytest.TempPathFactory) -> Iterator[CommandLine]:
    with command_line(tmp_path_factory.mktemp("cluster")) as made:
        made.run("group", "create", "web", "--reason", HOSTILE)
        yield made


def only_text(output: str) -> bool:
    return all(c == "\n" or c.isprintable() for c in output)


def test_control_characters_in_texts_of_users_are_escaped_in_the_output(line: CommandLine) -> None:
    line.run("cluster", "set", f"description={HOSTILE}")
    for words in (("history", "list"), ("config", "show", "cluster"), ("diff", "--history", "1")):
        shown = line.run(*words)
        assert only_text(shown), words
        assert HARMLESS in shown, words
        assert line.run(*words, "--json").isascii()
    for wrong in (("group", "show", HOSTILE), ("group", "create", "web", f"--{HOSTILE}")):
        assert only_text(line.run(*wrong, status=2))


def test_control_characters_in_texts_of_users_are_escaped_in_coloured_output(line: CommandLine) -> None:
    ours, theirs = pty.openpty()
    environment = {**os.environ, "QUORATE_ROOT": str(line.root), "TERM": "xterm", "COLUMNS": "300"}
    subprocess.run(
        [sys.executable, "-m", "quorate", "history", "list"], stdout=theirs, env=environment, check=True, timeout=240
    )
    os.close(theirs)
    shown = os.read(ours, 1 << 16).decode()
    os.close(ours)
    assert "\x1b[1m" in shown, "it is in colour"
    assert HARMLESS in shown
    assert "\x1b]" not in shown


def test_every_help_text_is_shown_on_a_terminal_without_unicode() -> None:
    for path in COMMANDS:
        result = CliRunner(charset="iso-8859-1").invoke(main, [*path.split(), "--help"])
        assert (result.exit_code, result.exception) == (0, None), path


def test_problems_and_views_are_shown_on_a_terminal_without_unicode(line: CommandLine) -> None:
    assert "  -> " in line.run("group", "show", "nothing", status=2, charset="iso-8859-1")
    for words in (("status",), ("network", "list", "--matrix"), ("explain", "group", "web"), ("quorum", "show")):
        line.run(*words, charset="iso-8859-1")


def test_output_is_only_ascii_in_the_c_locale(tmp_path: Path) -> None:
    environment = {**os.environ, "QUORATE_ROOT": str(tmp_path), "LC_ALL": "C"}
    told = subprocess.run(
        [sys.executable, "-m", "quorate", "cluster", "backup", "--show-snapshot"],
        capture_output=True, env=environment, check=False, timeout=240,
    )  # fmt: skip
    assert (told.returncode, told.stdout) == (2, b"")
    assert b"  -> " in told.stderr
    assert told.stderr.isascii()


def test_screen_keeps_its_columns_on_a_terminal_without_unicode(monkeypatch: pytest.MonkeyPatch) -> None:
    shown = io.BytesIO()
    terminal = io.TextIOWrapper(shown, encoding="ascii", write_through=True)
    monkeypatch.setattr(sys, "stderr", terminal)
    use_fixed_width_replacements()
    terminal.write("╭─╮ ● café → db…")
    assert shown.getvalue() == b"+-+ * caf? > db~"
