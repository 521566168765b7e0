"""The parts of the soak (tests/soak.toml), and the record of their last runs (tests/soak-record.jsonl)."""

from __future__ import annotations

import random
from collections.abc import Mapping
from pathlib import Path, PurePath
from typing import Final, Literal

import click
import msgspec

from runner.history import History

PARTS: Final = "tests/soak.toml"
RECORD: Final = "tests/soak-record.jsonl"
ALL_MARKS: Final = "soak or not soak"


class Part(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """One part. tests/soak.toml explains the fields."""

    about: str
    minutes: int
    paths: tuple[str, ...]
    tests: tuple[str, ...] = ()
    marks: str = ALL_MARKS
    as_root: bool = True
    workers: int = 2
    environment: dict[str, str] = {}
    measures_coverage: bool = False

    def covers(self, file: str) -> bool:
        """Return True if a change of this file, named from the repository's root, makes the part stale."""
        return any(matches(path, file) for path in self.paths)


def matches(path: str, file: str) -> bool:
    """Return True if an item of `paths` names this file, or a directory above it."""
    pattern, named = PurePath("/src/quorate", path), PurePath("/", file)
    return named.full_match(pattern) or named.is_relative_to(pattern)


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


def read_record(root: Path) -> dict[str, Entry]:
    """Return the last run of each part. Raises ClickException, which names every damaged line."""
    entries, problems = list[Entry](), list[str]()
    for number, line in enumerate((root / RECORD).read_bytes().splitlines(), 1):
        try:
            entries.append(msgspec.json.decode(line, type=Entry))
        except msgspec.DecodeError as problem:
            problems.append(f"{RECORD}, line {number}: {problem}; correct or delete this line")
    if problems:
        raise click.ClickException("\n".join(problems))
    return {entry.part: entry for entry in sorted(entries, key=lambda entry: entry.date)}


def record_run(root: Path, entry: Entry) -> None:
    """Replace the line of the entry's part."""
    record = read_record(root) | {entry.part: entry}
    (root / RECORD).write_bytes(msgspec.json.Encoder().encode_lines(record[part] for part in sorted(record)))


def stale_parts(parts: Mapping[str, Part], record: Mapping[str, Entry], history: History) -> dict[str, str]:
    """Return the parts that must run, each with the reason. The shortest come first, so that a failure shows early."""
    shortest_first = sorted(parts, key=lambda name: parts[name].minutes)
    return {name: why for name in shortest_first if (why := _why_stale(parts[name], record.get(name), history))}


def _why_stale(part: Part, last: Entry | None, history: History) -> str:
    if last is None:
        return "it has never run"
    if last.result == "failed":
        return "its last run failed"
    if not history.knows(last.commit):
        return f"it passed on {last.commit}, which is no commit of this repository"
    return (file := _changed_file(part, history, last.commit)) and f"{file} has changed"


def touched_parts(parts: Mapping[str, Part], history: History, commit: str) -> dict[str, Part]:
    """Return the parts that cover a change since this commit."""
    return {name: part for name, part in parts.items() if _changed_file(part, history, commit)}


def _changed_file(part: Part, history: History, commit: str) -> str:
    covered = filter(part.covers, history.differing_files(commit))
    return next((file for file in covered if history.code_differs(commit, file)), "")


def next_seed(last: Entry | None) -> int:
    """Return a new seed, or the one that failed: a pass with another seed would hide the failure."""
    return last.seed if last and last.result == "failed" else random.randrange(10**6, 10**9)
