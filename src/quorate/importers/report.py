"""Report what became of each part of a foreign configuration: carried over, not needed, or not carried over.

An importer tells the report about the parts that it knows. At the end, the report walks through the whole source, and
lists everything else as not carried over. So an importer cannot lose a part by overlooking it (decision 0218).
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Literal, Protocol

from quorate.model.base import Value, replace
from quorate.model.problems import Problem, warning
from quorate.schema.configuration import Configuration
from quorate.wire.configuration_file import write_file


class ImportedLine(Value, frozen=True, kw_only=True):
    """A part of a foreign configuration, and what it has become. If `result` is empty, Quorate does not need it."""

    line: int
    source: str
    result: str = ""


class Imported(Value, frozen=True, kw_only=True):
    """The result of an import: the text of a configuration file, and a report about every part of the source."""

    text: str
    carried_over: tuple[ImportedLine, ...]
    not_needed: tuple[ImportedLine, ...]
    not_carried_over: tuple[Problem, ...]
    """What was left out or has another meaning now, each with its line and with what to do."""


State = Literal["unread", "overridden", "read", "closed"]
"""What the importer has done with a part of the source.

- `unread`: nothing. The report lists the part as not carried over.
- `overridden`: it has found that another part takes precedence.
- `read`: it has handled the part, but not yet its details and the parts inside it.
- `closed`: it has reported the part with everything in it.
"""


class Tracked:
    """The base class of parts, which remembers their line and their state."""

    def __init__(self, line: int) -> None:
        self.line = line
        self.state: State = "unread"

    def accept(self) -> None:
        """Note that the part is handled. It gets no line of its own in the report, because its object has one."""
        if self.state != "closed":
            self.state = "read"


class Part(Protocol):
    """A part of a foreign configuration: an element of XML, or a statement."""

    line: int
    state: State

    @property
    def title(self) -> str:
        """The words with which the report names the part. They contain no secret."""

    @property
    def holder(self) -> str:
        """The name of the object to which the part belongs."""

    def parts(self) -> Sequence[Part]:
        """Return the parts directly inside this one."""

    def unread_details(self) -> Iterable[str]:
        """Return the attributes or words of the part that the importer has not asked for."""

    def accept(self) -> None:
        """Note that the part is handled."""


class ImportReport:
    """Collects the report while the configuration `source` is read."""

    def __init__(self, source: Part) -> None:
        self._source = source
        self._lines: list[ImportedLine] = []
        self._problems: list[tuple[int, Problem]] = []
        self._unneeded: list[Part] = []
        self._matter: set[Part] = set()
        """The parts that were carried over or left out. Such a default can still be needless for another object."""
        source.accept()

    def carried(self, part: Part, result: str) -> None:
        """Note what a part has become."""
        part.accept()
        self._matter.add(part)
        self._lines.append(ImportedLine(line=part.line, source=part.title, result=result))

    def unneeded(self, part: Part) -> None:
        """Note that a part has no effect, or that Quorate does the same without it."""
        part.accept()
        self._unneeded.append(part)

    def unused(self, part: Part, why: str) -> None:
        """Note that the source itself does not use a part, so that nothing in the part matters."""
        part.state = "closed"
        self._lines.append(ImportedLine(line=part.line, source=f"{part.title}, {why}"))

    def differs(self, part: Part, problem: Problem) -> None:
        """Note that a part was carried over, but that its meaning is not the same."""
        part.accept()
        self._problems.append((part.line, replace(problem, where=f"line {part.line}")))

    def left_out(self, part: Part, problem: Problem | None = None) -> None:
        """Note that a part was left out, with everything in it. `problem` can say why, and what to do instead."""
        self._matter.add(part)
        self.differs(part, problem or warning("import_setting", setting=part.title, name=part.holder))
        part.state = "closed"

    def problems(self) -> tuple[Problem, ...]:
        """Return all problems in the order of their lines. Every part that is still unread becomes a problem."""
        self._report_rest(self._source)
        return tuple(problem for _, problem in sorted(dict.fromkeys(self._problems), key=lambda one: one[0]))

    def finish(self, configuration: Configuration, name: str, notes: Sequence[str] = ()) -> Imported:
        """Return the configuration file, which begins with `notes` and the report. `name` is the name of the source."""
        problems = self.problems()
        needless = (
            ImportedLine(line=one.line, source=f"{one.title} of {one.holder}")
            for one in self._unneeded
            if one not in self._matter
        )
        lines = sorted(dict.fromkeys((*self._lines, *needless)), key=lambda one: one.line)
        carried = tuple(one for one in lines if one.result)
        unneeded = tuple(one for one in lines if not one.result)
        sections = {
            "Not carried over, or with another meaning:": [f"{one.where}: {one.what}" for one in problems],
            "Where the source sets nothing, the defaults of Quorate apply:": notes,
            "Carried over:": [f"line {one.line}: {one.source} -> {one.result}" for one in carried],
            "Not needed:": [f"line {one.line}: {one.source}" for one in unneeded],
        }
        comments = [f"Made from {name}. Check the file, then look at the plan: quorate apply -f FILE --dry-run"]
        for heading, entries in sections.items():
            comments += ["", heading, *(f"  {entry}" for entry in entries)] if entries else []
        clean = [" ".join(comment.splitlines()) for comment in comments]
        text = write_file(configuration, [*clean, ""])
        return Imported(text=text, carried_over=carried, not_needed=unneeded, not_carried_over=problems)

    def _report_rest(self, part: Part) -> None:
        match part.state:
            case "unread":
                self.left_out(part)
            case "overridden":
                self.unused(part, "which another value overrides")
            case "read":
                for detail in part.unread_details():
                    self.differs(part, warning("import_setting", setting=detail, name=part.title))
                for inner in part.parts():
                    self._report_rest(inner)
            case "closed":
                pass
