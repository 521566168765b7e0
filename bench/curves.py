"""Draw how figures grow with the size and the age of a cluster, for docs/explanation/size-and-cost.md."""

from __future__ import annotations

import math
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Final

from comparison import Run
from figures import shown

PICTURE: Final = Path(__file__).parent.parent / "docs/images/sizes.svg"
CURVES: Final = (
    ("Idle node, in % of a core", "nodes", r"(\d+) real nodes: processor time of the last node "),
    ("Longest outage after a power loss, in ms", "nodes", r"(\d+) real nodes: power loss .*\[default\], worst "),
    ("Start of all groups, in s", "groups", r"(\d+) groups: all started \[default\]"),
    (
        "Takeover of a third of the groups, in s",
        "groups",
        r"\d+ of (\d+) groups lose their node \[default\]: all taken",
    ),
)
"""The title of each curve, what grows, and the names of its figures."""
WIDTH, HEIGHT, MARGIN = 400, 240, 45
ZERO: Final = HEIGHT - MARGIN


def picture(kept: Sequence[Run]) -> str:
    """Return an SVG picture with the newest value of each figure. `kept` begins with the newest run."""
    figures = {name: value for run in reversed(kept) for one in run.figures.values() for name, value in one.items()}
    panels = list[Iterable[str]]()
    for title, what, pattern in CURVES:
        points = {int(found[1]): value for name, value in figures.items() if (found := re.match(pattern, name))}
        panels.append(_curve(title, what, points) if len(points) > 1 else ())
    return _grid(panels)


def over_time(series: Mapping[str, Sequence[float]], what: str) -> str:
    """Return an SVG picture with one panel for each series. `what` names the steps between two values."""
    return _grid([_series(title, what, values) for title, values in series.items()])


def _grid(panels: Sequence[Iterable[str]]) -> str:
    parts = [
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {2 * WIDTH} {math.ceil(len(panels) / 2) * HEIGHT}"',
        ' font-family="sans-serif" font-size="13" text-anchor="middle"><rect width="100%" height="100%" fill="white"/>',
    ]
    for place, panel in enumerate(panels):
        parts += [f'<g transform="translate({place % 2 * WIDTH},{place // 2 * HEIGHT})">', *panel, "</g>"]
    return "\n".join((*parts, "</svg>\n"))


def _axis(title: str, label: str) -> Iterator[str]:
    yield f'<text x="{WIDTH // 2}" y="22" font-weight="bold">{title}</text>'
    yield f'<text x="{WIDTH // 2}" y="{ZERO + 34}" fill="dimgray">{label}</text>'
    yield f'<path d="M{MARGIN} {ZERO}H{WIDTH - MARGIN}" stroke="gray"/>'


def _series(title: str, what: str, values: Sequence[float]) -> Iterator[str]:
    """Draw values at equal distances, and write the first, the middle and the last one. The scale begins at 0."""
    yield from _axis(title, what)
    line, last = list[str](), len(values) - 1
    for step, value in enumerate(values):
        x = round(MARGIN + (WIDTH - 2 * MARGIN) * step / last)
        y = round(ZERO - (ZERO - MARGIN - 10) * value / max(values))
        line.append(f"{x},{y}")
        if step in {0, last // 2, last}:
            yield f'<text x="{x}" y="{y - 10}">{shown(value, "")}</text><text x="{x}" y="{ZERO + 17}">{step + 1}</text>'
    yield f'<polyline points="{" ".join(line)}" fill="none" stroke="steelblue" stroke-width="2"/>'


def _curve(title: str, what: str, points: Mapping[int, float]) -> Iterator[str]:
    """Draw one curve. Its values begin at 0, and its sizes have a logarithmic scale."""
    yield from _axis(title, f"{what} (logarithmic)")
    line = list[str]()
    for size, value in sorted(points.items()):
        x = round(MARGIN + (WIDTH - 2 * MARGIN) * math.log(size / min(points), max(points) / min(points)))
        y = round(ZERO - (ZERO - MARGIN - 10) * value / max(points.values()))
        line.append(f"{x},{y}")
        yield f'<circle cx="{x}" cy="{y}" r="4" fill="steelblue"/><text x="{x}" y="{y - 10}">{shown(value, "")}</text>'
        yield f'<text x="{x}" y="{ZERO + 17}">{size}</text>'
    yield f'<polyline points="{" ".join(line)}" fill="none" stroke="steelblue" stroke-width="2"/>'
