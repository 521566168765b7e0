"""Reports for each item of a Pacemaker or keepalived configuration whether it was imported.

An importer marks the items that it handles. The report lists all unmarked items as not imported, so that nothing is
dropped silently.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Final, Literal, Protocol

from quorate.model.base import Value, replace
from quorate.model.problems import Problem, warning
from quorate.schema.configuration import Configuration
from quorate.wire.configuration_file import serialize_configuration

MAX_IMPORT_BYTES: Final = 32 << 20
"""The limit of a file to import. The status section of a CIB can be far larger than its configuration."""


class ImportReportEntry(Value, frozen=True, kw_only=True):
    """One line of the import report: a source item and its `result`, which is empty for an unneeded item."""

    line: int
    source: str
    result: str = ""


class ImportResult(Value, frozen=True, kw_only=True):
    """The result of an import: the text of a configuration file, and a report on every part of the source."""

    text: str
    carried_over: tuple[ImportReportEntry, ...]
    not_needed: tuple[ImportReportEntry, ...]
    not_carried_over: tuple[Problem, ...]
    """The parts that were left out or changed their meaning, each with its line and advice."""


ImportState = Literal["unread", "overridden", "read", "closed"]
"""How far the importer has handled a part of the source.

- `unread`: not at all. The report lists the part as not carried over.
- `overridden`: another part takes precedence.
- `read`: the part is handled, but not yet its details and nested parts.
- `closed`: the part is reported with everything in it."""


class BaseSourceItem:
    """Base class of CIB elements and keepalived statements. It tracks whether the item was imported."""

    def __init__(self, line: int) -> None:
        self.line = line
        self.state: ImportState = "unread"

    def accept(self) -> None:
        """Mark this source item as handled, without an entry in the import report."""
        if self.state != "closed":
            self.state = "read"


class SourceItem(Protocol):
    """An item of the source configuration: a CIB element or a keepalived statement."""

    line: int
    state: ImportState

    @property
    def title(self) -> str:
        """The item's label in the import report. It contains no secret."""

    @property
    def parent_title(self) -> str:
        """The label of the enclosing item in the import report."""

    def parts(self) -> Sequence[SourceItem]:
        """Return the nested elements or statements."""

    def unread_details(self) -> Iterable[str]:
        """Return the item's attributes or arguments that the importer has not handled."""

    def accept(self) -> None:
        """Mark this source item as handled, without an entry in the import report."""


class ImportReport:
    """Records for each item of a Pacemaker or keepalived configuration whether and how it was imported."""

    def __init__(self, source: SourceItem) -> None:
        self._source = source
        self._lines: list[ImportReportEntry] = []
        self._problems: list[tuple[int, Problem]] = []
        self._unneeded: list[SourceItem] = []
        self._significant: set[SourceItem] = set()
        """The parts that were carried over or left out. Such a default can still be unneeded for another object."""
        source.accept()

    def mark_imported(self, part: SourceItem, result: str) -> None:
        """Record that a source item was imported. `result` describes what it became."""
        part.accept()
        self._significant.add(part)
        self._lines.append(ImportReportEntry(line=part.line, source=part.title, result=result))

    def mark_unneeded(self, part: SourceItem) -> None:
        """Record that a source item has no effect, or that Quorate behaves the same without it."""
        part.accept()
        self._unneeded.append(part)

    def mark_unused(self, part: SourceItem, why: str) -> None:
        """Record that a source item and its children had no effect in the original cluster, and why."""
        part.state = "closed"
        self._lines.append(ImportReportEntry(line=part.line, source=f"{part.title}, {why}"))

    def mark_changed(self, part: SourceItem, problem: Problem) -> None:
        """Record a warning that a source item was imported with different behavior."""
        part.accept()
        self._problems.append((part.line, replace(problem, where=f"line {part.line}")))

    def mark_skipped(self, part: SourceItem, problem: Problem | None = None) -> None:
        """Record that a source item and its children were not imported. `problem` can give reason and advice."""
        self._significant.add(part)
        self.mark_changed(part, problem or warning("import_setting", setting=part.title, name=part.parent_title))
        part.state = "closed"

    def problems(self) -> tuple[Problem, ...]:
        """Return all import warnings in line order, including one for each source item that was not handled."""
        self._report_rest(self._source)
        return tuple(problem for _, problem in sorted(dict.fromkeys(self._problems), key=lambda one: one[0]))

    def finish(self, configuration: Configuration, name: str, notes: Sequence[str] = ()) -> ImportResult:
        """Return the import's result: the configuration file, with `notes` and the report as a comment header."""
        problems = self.problems()
        needless = (
            ImportReportEntry(line=one.line, source=f"{one.title} of {one.parent_title}")
            for one in self._unneeded
            if one not in self._significant
        )
        lines = sorted(dict.fromkeys((*self._lines, *needless)), key=lambda one: one.line)
        imported = tuple(one for one in lines if one.result)
        unneeded = tuple(one for one in lines if not one.result)
        sections = {
            "Not carried over, or with another meaning:": [f"{one.where}: {one.what}" for one in problems],
            "Where the source sets nothing, the defaults of Quorate apply:": notes,
            "Carried over:": [f"line {one.line}: {one.source} -> {one.result}" for one in imported],
            "Not needed:": [f"line {one.line}: {one.source}" for one in unneeded],
        }
        comments = [f"Generated from {name}. Check the file, then look at the plan: quorate apply -f FILE --dry-run"]
        for heading, entries in sections.items():
            comments += ["", heading, *(f"  {entry}" for entry in entries)] if entries else []
        clean = [" ".join(comment.splitlines()) for comment in comments]
        text = serialize_configuration(configuration, [*clean, ""])
        return ImportResult(text=text, carried_over=imported, not_needed=unneeded, not_carried_over=problems)

    def _report_rest(self, part: SourceItem) -> None:
        match part.state:
            case "unread":
                self.mark_skipped(part)
            case "overridden":
                self.mark_unused(part, "which another value overrides")
            case "read":
                for detail in part.unread_details():
                    self.mark_changed(part, warning("import_setting", setting=detail, name=part.title))
                for inner in part.parts():
                    self._report_rest(inner)
            case "closed":
                pass
