"""Draw how the kept figures grow with the number of nodes and of groups, for docs/explanation/size-and-cost.md."""

from __future__ import annotations

import math
import re
from collections.abc import Iterator, Mapping, Sequence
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


def picture(kept: Sequence[Run]) -> str:
    """Return an SVG picture with the newest value of each figure. `kept` begins with the newest run."""
    figures = {name: value for run in reversed(kept) for one in run.figures.values() for name, value in one.items()}
    parts = [
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {2 * WIDTH} {2 * HEIGHT}"',
        ' font-family="sans-serif" font-size="13" text-anchor="middle"><rect width="100%" height="100%" fill="white"/>',
    ]
    for place, (title, what, pattern) in enumerate(CURVES):
        points = {int(found[1]): value for name, value in figures.items() if (found := re.match(pattern, name))}
        if len(points) > 1:
            parts.append(f'<g transform="translate({place % 2 * WIDTH},{place // 2 * HEIGHT})">')
            parts += [*_curve(title, what, points), "</g>"]
    return "\n".join((*parts, "</svg>\n"))


def _curve(title: str, what: str, points: Mapping[int, float]) -> Iterator[str]:
    """Draw one curve. Its values begin at 0, and its sizes have a logarithmic scale."""
    zero, line = HEIGHT - MARGIN, list[str]()
    yield f'<text x="{WIDTH // 2}" y="22" font-weight="bold">{title}</text>'
    yield f'<text x="{WIDTH // 2}" y="{zero + 34}" fill="dimgray">{what} (logarithmic)</text>'
    yield f'<path d="M{MARGIN} {zero}H{WIDTH - MARGIN}" stroke="gray"/>'
    for size, value in sorted(points.items()):
        x = round(MARGIN + (WIDTH - 2 * MARGIN) * math.log(size / min(points), max(points) / min(points)))
        y = round(zero - (zero - MARGIN - 10) * value / max(points.values()))
        line.append(f"{x},{y}")
        yield f'<circle cx="{x}" cy="{y}" r="4" fill="steelblue"/><text x="{x}" y="{y - 10}">{shown(value, "")}</text>'
        yield f'<text x="{x}" y="{zero + 17}">{size}</text>'
    yield f'<polyline points="{" ".join(line)}" fill="none" stroke="steelblue" stroke-width="2"/>'
