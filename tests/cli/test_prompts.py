"""A command that gets no answer to its question says so, and names the option that replaces the answer."""

from __future__ import annotations

import re
from pathlib import Path

from in_memory.command_line import command_line

import quorate.cli
from quorate.model import keys
from quorate.model.cluster.membership import MemberRecord, SuspicionRecord


def test_command_without_a_terminal_is_refused_and_names_the_option(tmp_path: Path) -> None:
    with command_line(tmp_path) as line:
        silent = MemberRecord(
            node=2, state="up", incarnation="2.a", suspicion=SuspicionRecord(id="s", author=1, epoch=1)
        )
        line.do(line.world.put((keys.member_key(2), silent)))
        printed = line.run("node", "confirm-off", "node2", status=2)
        assert "question_not_answered" in printed
        assert "--yes" in printed
        backup = ("cluster", "backup", "--to", str(tmp_path / "backup"), "--passphrase")
        assert "--passphrase-file" in line.run(*backup, status=2)


def test_only_one_module_asks_questions() -> None:
    files = Path(quorate.cli.__file__).parent.rglob("*.py")
    asking = [file.name for file in files if re.search(r"click\.(prompt|confirm)\(", file.read_text())]
    assert asking == ["prompts.py"]
