"""The support archive has the states, status records and logs of the nodes, but none of their secrets."""

from __future__ import annotations

import json
import os
import sys
import tarfile
from datetime import UTC, datetime
from pathlib import Path

import pytest
from in_memory.command_line import CommandLine

SECRET = "correct-horse-battery"


JOURNALCTL = f"""#!{sys.executable}
import json, sys
from pathlib import Path
options = dict(word.partition("=")[::2] for word in sys.argv[1:])
assert options["--unit"] == "quorate"
until_us = round(float(options["--until"].removeprefix("@")) * 1_000_000)
entries = json.loads(Path(__file__).with_suffix(".json").read_text())
entries = [one for one in entries if int(one["__REALTIME_TIMESTAMP"]) <= until_us]
print(*map(json.dumps, entries[::-1][:int(options["--lines"])]), sep="\\n")
"""
"""A journal with the entries of a file. It understands the options that a node uses."""


def content_of(target: Path) -> dict[str, str]:
    """Return the files of an archive."""
    with tarfile.open(target) as archive:
        files = {entry.name.partition("/")[2]: archive.extractfile(entry) for entry in archive}
        return {name: file.read().decode() for name, file in files.items() if file is not None}


def test_archive_has_the_journal_of_the_sentinel(
    line: CommandLine, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    program = tmp_path / "programs" / "journalctl"
    program.parent.mkdir()
    program.write_text(JOURNALCTL)
    program.chmod(0o755)
    began_us = int(datetime.now(UTC).timestamp() - 600) * 1_000_000
    messages = ["Started quorate.service", *(f"2026-12-21T04:00:00.123Z sentinel: line {n}" for n in range(5100))]
    messages += ["x" * 40_000 for _ in range(60)]
    messages += ["-----BEGIN PRIVATE KEY-----", "abc", "-----END PRIVATE KEY-----", "Traceback", "  in main"]
    entries = [{"__REALTIME_TIMESTAMP": f"{began_us + n}", "MESSAGE": one} for n, one in enumerate(messages)]
    program.with_suffix(".json").write_text(json.dumps(entries))
    monkeypatch.setenv("PATH", f"{program.parent}:{os.environ['PATH']}")
    line.run("cluster", "support-bundle", "--to", str(line.root / "found.tar.gz"))
    content = content_of(line.root / "found.tar.gz")
    journal = content["node1/logs/journal.log"].splitlines()
    assert [one.partition("Z ")[2] for one in journal[:5101]] == [
        "Started quorate.service",
        *(f"sentinel: line {n}" for n in range(5100)),
    ]
    assert "abc" not in content["node1/logs/journal.log"]
    words = [one.partition("node1  ")[2] for one in content["timeline.txt"].splitlines()]
    assert words[0] == "Started quorate.service"
    assert words[-2:] == ["Traceback", "  in main"]


def test_archive_lists_its_content_has_a_timeline_and_no_secrets(line: CommandLine) -> None:
    password = line.root / "password"
    password.write_text(SECRET)
    line.run(
        *("fence", "create", "pdu", "--agent", "fence_ipdu", "--node", "node1=1"),
        *("--secret-file", f"password={password}"),
    )
    (line.root / "environment").write_text("API_TOKEN=only-the-value")
    line.run("group", "create", "shop")
    line.run(
        *("resource", "create", "till", "--group", "shop", "--type", "generic_application", "--set", "user=nobody"),
        *("--set", "command_line=/bin/true", "--secret-file", f"secret_environment={line.root / 'environment'}"),
    )
    logs = line.world.signer._file_paths.log
    logs.mkdir(parents=True)
    key = "-----BEGIN PRIVATE KEY-----\nabc\n-----END PRIVATE KEY-----"
    lines = [
        {"timestamp": "2027-01-15T08:00:02Z", "event": "second", "detail": f"login with {SECRET} only-the-value"},
        {"timestamp": "2027-01-15T08:00:01Z", "event": "first", "level": "info", "detail": key},
    ]
    (logs / "service.log").write_text("".join(json.dumps(entry) + "\n" for entry in lines) + "no json\n")
    (logs / "etcd.log").write_text("x" * 5_000_000 + "\nthe last line\n")
    old = json.dumps({"timestamp": "2020-01-15T08:00:00Z", "event": "old", "detail": "y" * 200}) + "\n"
    (logs / "sentinel.log").write_text(old * 30_000)
    target = line.root / "found.tar.gz"
    told = json.loads(line.run("cluster", "support-bundle", "--to", str(target), "--json"))
    content = content_of(target)
    assert sorted(content) == told["files"]
    assert {"README.txt", "cluster/cluster.json", "node1/memory.txt", "node1/logs/service.log"} <= content.keys()
    assert "node2: " in content["README.txt"], "a node that does not answer is named"
    assert content["timeline.txt"].index("first") < content["timeline.txt"].index("second")
    assert "the last line" in content["node1/logs/etcd.log"]
    assert "login with *** ***" in content["timeline.txt"]
    assert not [name for name, text in content.items() if SECRET in text or "\nabc\n" in text or text == "abc"]
    assert 0 < len(content["node1/logs/sentinel.log"]) < len(old) * 15_000, "the oldest lines are left out"
    assert target.stat().st_mode & 0o077 == 0
    assert "cannot be written" in line.run("cluster", "support-bundle", "--to", str(target), status=2)
