"""Writes docs/conformance.json and docs/conformance.md: which behaviours of the checklist are tested.

pytest collects the tests without running them. Each marker `conformance("CF-01", ...)` adds its test to that line of
the checklist. A line is *tested* if a test has its marker, *not applicable* if docs/conformance-ids.toml gives a
reason, and otherwise *open*. For an open line, the ids file can say what the product does instead. Tests that are
always skipped or expected to fail do not count. `./test` checks in each run that a test of each tested line has passed.
A line whose tests run only in the soak is tested only if the record of the soak has a pass for it.

    scripts/conformance            write both files
    scripts/conformance --check    report if they are current; exit 1 if not
"""

from __future__ import annotations

import argparse
import json
import sys
import tomllib
from collections import defaultdict
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

import pytest
from runner import soak

ROOT = Path(__file__).resolve().parents[3]
IDS = ROOT / "docs/conformance-ids.toml"
PAGE = ROOT / "docs/conformance.md"
DATA = ROOT / "docs/conformance.json"

HEAD = """# Conformance

`scripts/conformance` writes this page from the tests; do not edit it. A test has the number of a behaviour only if the
test fails when Quorate does not show this behaviour. The column *Behaviour* has the names of these tests. Tier 1
belongs to the first complete release, tier 2 to later ones. In a complete area, each line needs a test or a reason.

A line counts as tested only with a pass: in each run of `./test`, or in the last run of its part of the soak
(`tests/soak-record.jsonl`).
"""
NO_PASS: Final = "its tests run only in the soak, whose record has no pass for them"


@dataclass(frozen=True, slots=True)
class Checklist:
    """All lines of the checklist: tiers by id, subjects of the areas, and reasons why a line does not apply."""

    tiers: Mapping[str, int]
    areas: Mapping[str, str]
    reasons: Mapping[str, str]
    complete: frozenset[str] = frozenset()
    """Areas in which no line may be open."""
    instead: Mapping[str, str] = field(default_factory=dict)
    """What the product does instead, for open lines that it meets in part or in another way."""

    @classmethod
    def committed(cls) -> Checklist:
        """Read the list in docs/."""
        data = tomllib.loads(IDS.read_text())
        tiers: dict[str, int] = {}
        for area, lines in data["areas"].items():
            numbered = [(number, tier) for tier in (1, 2) for number in lines[f"tier_{tier}"]]
            tiers |= {f"{area}-{number:02}": tier for number, tier in sorted(numbered)}
        reasons, instead = data["not_applicable"], data["open"]
        if unknown := sorted({*reasons, *instead} - set(tiers)):
            raise ValueError(f"{IDS.name}: not_applicable or open names lines that do not exist: {unknown}")
        complete = frozenset(area for area, lines in data["areas"].items() if lines.get("complete", False))
        return cls(tiers, {area: lines["about"] for area, lines in data["areas"].items()}, reasons, complete, instead)


@dataclass(frozen=True, slots=True)
class Report:
    """The state of every line, and the two files that show it."""

    checklist: Checklist
    tests: Mapping[str, list[str]]
    without_pass: frozenset[str] = frozenset()
    """Lines whose tests run only in the soak, and have no recorded pass."""

    def __post_init__(self) -> None:
        if both := sorted(set(self.tests) & {*self.checklist.reasons, *self.checklist.instead}):
            raise ValueError(f"these lines are tested, so they do apply; take them out of {IDS.name}: {both}")

    def reason(self, line: str) -> str | None:
        """Return why the line is not tested, if that is known."""
        if line in self.without_pass:
            return NO_PASS
        return self.checklist.reasons.get(line) or self.checklist.instead.get(line)

    def status(self, line: str) -> str:
        """Return `tested`, `not_applicable` or `open`."""
        if line in self.tests and line not in self.without_pass:
            return "tested"
        return "not_applicable" if line in self.checklist.reasons else "open"

    def missing_lines(self) -> list[str]:
        """Return the lines of complete areas that have neither a test nor a reason."""
        lists = self.checklist
        settled = {*self.tests, *lists.reasons}
        return [line for line in lists.tiers if line[:2] in lists.complete and line not in settled]

    def data(self) -> str:
        """Return the file for programs."""
        lines = {
            line: {
                "tier": tier,
                "status": self.status(line),
                "tests": self.tests.get(line, []),
                "reason": self.reason(line),
            }
            for line, tier in self.checklist.tiers.items()
        }
        return json.dumps(lines, indent=1) + "\n"

    def page(self) -> str:
        """Return the file for people."""
        text = [HEAD, "| | Tested | Not applicable | Open |", "|---|---|---|---|"]
        for tier in (1, 2):
            states = [self.status(line) for line, its in self.checklist.tiers.items() if its == tier]
            counts = " | ".join(str(states.count(state)) for state in ("tested", "not_applicable", "open"))
            text.append(f"| Tier {tier} | {counts} |")
        for area, about in self.checklist.areas.items():
            text += ["", f"## {area}: {about}", ""]
            text += ["All lines of this area have a test or a reason.", ""] if area in self.checklist.complete else []
            text += ["| Line | Tier | State | Behaviour | Tests, or reason |", "|---|---|---|---|---|"]
            for line, tier in self.checklist.tiers.items():
                if line.startswith(f"{area}-"):
                    tests = self.tests.get(line, [])
                    result = self.reason(line) or "<br>".join(f"`{t}`" for t in tests)
                    state = self.status(line).replace("_", " ")
                    text.append(f"| {line} | {tier} | {state} | {'<br>'.join(map(behaviour_of, tests))} | {result} |")
        return "\n".join(text) + "\n"


def behaviour_of(test: str) -> str:
    """Return the behaviour that the name of a test states.

    If only one case of the test has the marker, return the name of the case.
    """
    name, _, case = test.partition("::")[2].partition("[")
    return (case.removesuffix("]").rpartition("/")[2] or name.removeprefix("test_")).replace("_", " ").replace("-", " ")


def markers_of(item: pytest.Item) -> list[str]:
    """Return the lines of the checklist that a test has as markers."""
    return [str(line) for marker in item.iter_markers("conformance") for line in marker.args]


def _of_all_cases(item: pytest.Item) -> set[str]:
    """Return the lines that all cases of the test have as markers."""
    marks = [*getattr(getattr(item, "function", None), "pytestmark", []), *_of_module(item)]
    return {str(line) for mark in marks if mark.name == "conformance" for line in mark.args}


def _of_module(item: pytest.Item) -> list[pytest.Mark]:
    return [mark for parent in item.listchain()[:-1] for mark in parent.own_markers]


REPORT: Final = pytest.StashKey["Report"]()
"""The report of all collected tests, if the whole directory was collected."""


def report_of(items: Iterable[pytest.Item]) -> Report:
    """Return the report of these collected tests."""
    tests: defaultdict[str, set[str]] = defaultdict(set)
    with_pass = set(soak.recorded_behaviours(soak.read_parts(ROOT), soak.read_record(ROOT)))
    for item in items:
        if any(item.get_closest_marker(idle) for idle in ("skip", "xfail")):
            continue
        for line in markers_of(item):
            whole = item.nodeid.partition("[")[0]  # one entry for all cases, if all of them have the marker
            tests[line].add(whole if line in _of_all_cases(item) else item.nodeid)
            if not item.get_closest_marker("soak"):
                with_pass.add(line)
    listed = {line: sorted(names) for line, names in tests.items()}
    return Report(Checklist.committed(), listed, frozenset(tests.keys() - with_pass))


def stale_files(report: Report) -> list[Path]:
    """Return the published files that differ from the report."""
    files = {DATA: report.data(), PAGE: report.page()}
    return [path for path, text in files.items() if not path.exists() or path.read_text() != text]


class _Collector:
    """A pytest plugin that keeps the collected tests."""

    def __init__(self) -> None:
        self.items: list[pytest.Item] = []

    def pytest_collection_finish(self, session: pytest.Session) -> None:
        self.items = session.items


def gather() -> Report:
    """Collect all tests. Exit with the messages of pytest if that fails."""
    collector = _Collector()
    code = pytest.main(
        ["--collect-only", "-qq", "-m", soak.ALL_MARKS, "-p", "no:cacheprovider", str(ROOT / "tests")], [collector]
    )
    if code not in {pytest.ExitCode.OK, pytest.ExitCode.NO_TESTS_COLLECTED}:
        sys.exit("the tests cannot be collected; see above")
    return report_of(collector.items)


def main() -> None:
    """Write or check both files."""
    parser = argparse.ArgumentParser(prog="scripts/conformance", description="Which behaviours are tested.")
    parser.add_argument("--check", action="store_true", help="change nothing; exit 1 if the files are not current")
    given = parser.parse_args()
    report = gather()
    if not given.check:
        DATA.write_text(report.data())
        PAGE.write_text(report.page())
    stale = stale_files(report)
    if missing_lines := report.missing_lines():
        sys.exit(f"neither a test nor a reason: {', '.join(missing_lines)}; mark the test, or say why in {IDS.name}")
    if stale:
        sys.exit(f"not current: {', '.join(str(p.relative_to(ROOT)) for p in stale)}; run scripts/conformance")


if __name__ == "__main__":
    main()
