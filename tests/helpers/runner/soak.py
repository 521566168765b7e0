"""The parts of the soak (tests/soak.toml), and the record of their runs (tests/soak-record.jsonl)."""

from __future__ import annotations

import subprocess
from collections import defaultdict
from collections.abc import Callable, Iterable, Sequence
from pathlib import Path
from typing import Final, Literal

import click
import msgspec

PARTS: Final = "tests/soak.toml"
RECORD: Final = "tests/soak-record.jsonl"
ALL_MARKS: Final = "soak or not soak"
PRODUCT: Final = ("src", "packaging", "requirements", "pyproject.toml")
"""The files that decide what a release does."""


class Part(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """One part. tests/soak.toml explains the fields."""

    about: str
    tests: tuple[str, ...] = ()
    marks: str = ALL_MARKS
    as_root: bool = True
    workers: int = 2
    environment: dict[str, str] = {}
    measures_coverage: bool = False


class Entry(msgspec.Struct, frozen=True, kw_only=True):
    """One run of one part."""

    part: str
    date: str
    """The end of the run, in UTC."""
    commit: str
    """It ends with `-dirty` if the tree had changes that were not committed."""
    result: Literal["passed", "failed"]
    seconds: int
    seed: int
    passed: int
    failed: tuple[str, ...] = ()
    repeated: tuple[str, ...] = ()


def read_parts(root: Path) -> dict[str, Part]:
    return msgspec.toml.decode((root / PARTS).read_bytes(), type=dict[str, Part])


def read_record(root: Path) -> list[Entry]:
    """Return all runs, the oldest first. Raises ClickException, which names every damaged line."""
    entries, problems = list[Entry](), list[str]()
    for number, line in enumerate((root / RECORD).read_bytes().splitlines(), 1):
        try:
            entries.append(msgspec.json.decode(line, type=Entry))
        except msgspec.DecodeError as problem:
            problems.append(f"{RECORD}, line {number}: {problem}; correct or delete this line")
    if problems:
        raise click.ClickException("\n".join(problems))
    return sorted(entries, key=lambda entry: entry.date)


def add_to_record(root: Path, entry: Entry) -> None:
    with (root / RECORD).open("ab") as file:
        file.write(msgspec.json.encode(entry) + b"\n")


def last_runs(parts: Iterable[str], record: Sequence[Entry]) -> dict[str, Entry | None]:
    last = {entry.part: entry for entry in record}
    return {part: last.get(part) for part in parts}


def has_this_product(root: Path, commit: str) -> bool:
    """Return True if a recorded commit has the same product as the working tree. False if git does not know it."""
    words = ("git", "diff", "--quiet", commit, "--", *PRODUCT)
    return subprocess.run(words, cwd=root, capture_output=True, check=False).returncode == 0


def stale_parts(parts: Iterable[str], record: Sequence[Entry], counts: Callable[[str], bool]) -> list[str]:
    """Return the parts that must run again. `counts` says if a pass on a commit is still valid.

    Parts that have never run, or have failed, come first, and then those whose pass is oldest.
    """
    last = last_runs(parts, record)
    passes = {part: run for part, run in last.items() if run and run.result == "passed"}
    stale = [part for part in last if part not in passes or not counts(passes[part].commit)]
    return sorted(stale, key=lambda part: passes[part].date if part in passes else "")


def failed_seeds(part: str, record: Sequence[Entry]) -> dict[int, set[str]]:
    """Return each seed with which tests of this part have ever failed, with these tests."""
    found = defaultdict[int, set[str]](set)
    for entry in record:
        for test in entry.failed:
            if entry.part == part and "::" in test:
                found[entry.seed].add(test)
    return found
