"""The common way in which benchmarks report a figure: one line for people, and the same figure for `bench/all`.

`bench/all` compares figures that have the same name. So the name contains everything on which the value depends, such
as the profile and the number of groups, and never a measured value.
"""

from __future__ import annotations

import os
from collections.abc import Sequence
from pathlib import Path
from statistics import median
from typing import Final

from quorate.model.base import Value, encode

REPORT: Final = "QUORATE_BENCH_REPORT"
"""The environment variable with the name of the file to which every figure is added, one JSON object in each line."""
SMALLEST: Final = "QUORATE_BENCH_SMALLEST"
"""The environment variable with which `bench/all --smallest` chooses the sizes."""
MISSED: Final = 3
"""The exit status of a benchmark that has measured everything, but misses a target."""
LEFT_OUT: Final = "left out: "
"""The first words of the last line of a benchmark that cannot measure on this machine. Its exit status is 0."""
CHANCE, CHANCE_OF_WORST = 0.25, 0.5
"""A figure that is worse by up to this part of its last value does not count as worse.

The worst of a few runs varies more than their median.
"""

_missed = list[str]()


def sized[Size](usual: Size, smallest: Size) -> Size:
    """Return a count or a duration. The smallest one only shows that the benchmark works."""
    return smallest if os.environ.get(SMALLEST) else usual


class Figure(Value, frozen=True, kw_only=True):
    """A measured value, and what it should be. Without a target, the figure is only compared with earlier runs."""

    name: str
    value: float
    unit: str
    target: float | None = None
    larger_is_better: bool = False
    chance: float = CHANCE
    """How much two runs can differ by chance, as a part of the value."""

    @property
    def is_met(self) -> bool:
        """True if the figure meets its target, or has none."""
        if self.target is None:
            return True
        return self.value >= self.target if self.larger_is_better else self.value <= self.target

    @property
    def target_text(self) -> str:
        """The target in words, or an empty text."""
        if self.target is None:
            return ""
        return f"{'at least' if self.larger_is_better else 'at most'} {shown(self.target, self.unit)}"


def shown(value: float, unit: str) -> str:
    """Return a value with its unit, and with as many digits as people need."""
    digits = 0 if abs(value) >= 100 else 1 if abs(value) >= 10 else 2
    return f"{round(value, digits):.10g} {unit}".rstrip()


def report(
    name: str,
    value: float,
    unit: str,
    target: float | None = None,
    *,
    larger_is_better: bool = False,
    chance: float = CHANCE,
    note: str = "",
) -> None:
    """Print a figure, with a note if there is one. If `bench/all` runs the benchmark, it gets the figure, too."""
    figure = Figure(name=name, value=value, unit=unit, target=target, larger_is_better=larger_is_better, chance=chance)
    words = [f"target: {figure.target_text}" if figure.target_text else "no target", *([note] if note else [])]
    print(f"{name}: {shown(value, unit)} ({'; '.join(words)})", flush=True)
    if not figure.is_met:
        _missed.append(name)
    if path := os.environ.get(REPORT):
        with Path(path).open("ab") as file:
            file.write(encode(figure) + b"\n")


def report_runs(
    name: str, values: Sequence[float], unit: str, target: float | None = None, worst: float | None = None
) -> None:
    """Report the median and the worst value of several runs. Their targets are `target` and `worst`."""
    report(f"{name}, median", median(values), unit, target, note=f"{len(values)} runs")
    report(f"{name}, worst", max(values), unit, worst, chance=CHANCE_OF_WORST)


def exit_status() -> int:
    """Return the exit status of a benchmark that has measured everything: 0, or 3 if a figure misses its target."""
    return MISSED if _missed else 0
