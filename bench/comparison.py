"""Keep the figures of a run in a file, and compare new figures with those that were kept."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final

import msgspec

from figures import Figure, shown
from quorate.model.base import Value, decode, encode, replace
from quorate.output.page import Page, Section, Table

SMALL: Final = 0.05
"""A figure that is worse by less than this part of its target does not count as worse. A CPU time of 0.1 % can
double by chance."""


class Run(Value, frozen=True, kw_only=True):
    """A kept run: the figures of each benchmark, by the command that measured them."""

    date: str
    commit: str
    machine: str
    figures: dict[str, dict[str, float]]
    stolen_percent: dict[str, float] = {}
    """For each command: how much of the CPU time that it wanted went to other guests of the host."""


@dataclass(frozen=True, slots=True)
class Comparison:
    """A figure beside its value in the last kept run, if there is one."""

    figure: Figure
    last: float | None = None
    difference: str = ""
    """What was different in the kept run, so that the two values only give an idea. Empty if they can be compared."""

    @property
    def is_clearly_worse(self) -> bool:
        """True if the figure got worse by more than chance explains, on the same machine and with the same options."""
        if self.last is None or self.difference:
            return False
        figure = self.figure
        loss = self.last - figure.value if figure.larger_is_better else figure.value - self.last
        return loss > max(figure.chance * abs(self.last), SMALL * (figure.target or 0))

    @property
    def change(self) -> str:
        """The change since the last kept run in words."""
        if self.last is None:
            return "new"
        percent = f"{100 * (self.figure.value / self.last - 1):+.0f} %" if self.last else ""
        return " ".join(word for word in (percent, f"({self.difference})" if self.difference else "") if word)


def key_of(figure: Figure) -> str:
    """Return the name of a figure in the file of a run. It has the unit, so that values in two units never meet."""
    return f"{figure.name} ({figure.unit})" if figure.unit else figure.name


def write(directory: Path, run: Run) -> Path:
    """Keep a run, and delete the earlier figures of its commands. Return the path of its file."""
    directory.mkdir(exist_ok=True)
    for older in read(directory):
        current = older.figures.keys() - run.figures.keys()
        figures = {command: values for command, values in older.figures.items() if command in current}
        stolen = {command: percent for command, percent in older.stolen_percent.items() if command in current}
        _save(directory, replace(older, figures=figures, stolen_percent=stolen))
    return _save(directory, run)


def _save(directory: Path, run: Run) -> Path:
    path = directory / f"{run.date.replace(':', '')}.json"  # the names sort by date
    if run.figures:
        path.write_bytes(msgspec.json.format(encode(run), indent=2) + b"\n")
    else:
        path.unlink()
    return path


def read(directory: Path) -> list[Run]:
    """Return all kept runs, the newest first."""
    return [decode(path.read_bytes(), Run, str(path)) for path in sorted(directory.glob("*.json"), reverse=True)]


def compare(figure: Figure, command: str, machine: str, kept: Iterable[Run]) -> Comparison:
    """Compare a figure with the newest kept value of the same machine and options, or else with the newest value."""
    found = [
        Comparison(figure, values[key_of(figure)], _difference(run, previous, command, machine))
        for run in kept
        for previous, values in run.figures.items()
        if key_of(figure) in values
    ]
    return min(found, key=lambda one: bool(one.difference), default=Comparison(figure))


def _difference(run: Run, previous: str, command: str, machine: str) -> str:
    if run.machine != machine:
        return "other machine"
    return "other options" if previous != command else ""


def _side_by_side(comparisons: Iterable[Comparison]) -> list[Comparison]:
    """Put figures together if their names differ only in the square brackets, which name a profile or a program."""
    by_name = dict[str, list[Comparison]]()
    for one in comparisons:
        by_name.setdefault(re.sub(r" \[.*?\]", "", one.figure.name), []).append(one)
    return [one for same in by_name.values() for one in same]


def page(comparisons: Sequence[Comparison], failures: Mapping[str, str], left_out: Mapping[str, str]) -> Page:
    """Return the table of all figures, those that miss their target or got worse, and what is missing or failed."""
    rows = tuple(
        (
            one.figure.name,
            shown(one.figure.value, one.figure.unit),
            one.figure.target_text or "-",
            ("yes" if one.figure.is_met else "NO") if one.figure.target_text else "-",
            shown(one.last, one.figure.unit) if one.last is not None else "-",
            one.change,
        )
        for one in _side_by_side(comparisons)
    )
    worse = tuple(
        f"{one.figure.name}: {shown(one.figure.value, one.figure.unit)}, before: {shown(one.last, one.figure.unit)}"
        for one in comparisons
        if one.is_clearly_worse and one.last is not None
    )
    missed = tuple(
        f"{one.name}: {shown(one.value, one.unit)}, target: {one.target_text}"
        for one in (compared.figure for compared in comparisons)
        if not one.is_met
    )
    failed = tuple(f"{command}: {problem}" for command, problem in failures.items())
    missing = tuple(f"{command}: {reason}" for command, reason in left_out.items())
    sections = [Section(table=Table(("figure", "value", "target", "met", "last", "change"), rows))]
    sections += [Section("Targets that were missed", sentences=missed)] if missed else []
    sections += [Section("Clearly worse than in the last kept run", sentences=worse)] if worse else []
    sections += [Section("Benchmarks that were left out", sentences=missing)] if missing else []
    sections += [Section("Benchmarks that failed", sentences=failed)] if failed else []
    return Page(tuple(sections))
