"""Report which share of the lines and branches of each package the tests reach, and keep this share from falling."""

from __future__ import annotations

import json
import tomllib
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any, Final

from coverage import Coverage

FLOORS: Final = "tests/coverage.toml"


def measured(root: Path, data: Sequence[Path], report: Path) -> dict[str, float]:
    """Return the percentage of each package, and of `all`. Write the lines that no test has reached to `report`."""
    coverage = Coverage(data_file=report.with_suffix(".data"), config_file=root / "pyproject.toml")
    coverage.erase()
    coverage.combine([str(path) for path in data], strict=True, keep=True)
    coverage.json_report(outfile=str(report.with_suffix(".json")))
    reached, existing, missing = Counter[str](), Counter[str](), list[str]()
    for name, figures in json.loads(report.with_suffix(".json").read_text())["files"].items():
        package, is_directory, _ = name.rpartition("src/quorate/")[2].partition("/")
        for row in (package, "all") if is_directory else ("all",):
            reached[row] += figures["summary"]["covered_lines"] + figures["summary"]["covered_branches"]
            existing[row] += figures["summary"]["num_statements"] + figures["summary"]["num_branches"]
        missing += [f"{name} {line}\n" for line in _not_reached(figures["functions"])]
    report.write_text("".join(missing))
    return {row: 100 * reached[row] / existing[row] for row in sorted(existing, key=lambda row: (row == "all", row))}


def _not_reached(functions: Mapping[str, Any]) -> Iterator[str]:
    for name, figures in functions.items():
        lines = figures["missing_lines"]
        jumps = (jump for jump in figures["missing_branches"] if set(jump).isdisjoint(lines))
        branches = [f"{begin}->{end if end > 0 else 'exit'}" for begin, end in jumps]
        if lines and not figures["executed_lines"]:
            yield f"{name}: never called"
        elif lines or branches:
            yield f"{name}: {' '.join([*map(str, lines), *branches])}"


def read_floors(root: Path) -> dict[str, float]:
    return tomllib.loads((root / FLOORS).read_text())


def problems(figures: Mapping[str, float], floors: Mapping[str, float]) -> list[str]:
    """Return a line for each package that is below its floor."""
    return [
        # Rounded down, so that the figure never looks equal to the floor.
        f"{package} has fallen to {int(figure * 100) / 100} %, below {floors[package]} %: "
        "test the new code, or remove it"
        for package, figure in figures.items()
        if figure < floors.get(package, 0.0)
    ]
