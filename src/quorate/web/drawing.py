"""Draws the icons and small diagrams of the pages as SVG. Colors come from the stylesheet."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from markupsafe import Markup

ROW_HEIGHT_PX: Final = 52
GRAPH_COLUMN_WIDTH_PX: Final = 18


def _aria_attributes(label: str) -> Markup:
    return Markup('role="img" aria-label="{}"').format(label) if label else Markup('aria-hidden="true"')


def state_icon(name: str, label: str = "") -> Markup:
    """Return the icon for a state. `label` is the text for screen readers."""
    return Markup('<svg class="m m-{}" {}><use href="#m-{}"/></svg>').format(name, _aria_attributes(label), name)


def role_icon(name: str, label: str = "") -> Markup:
    """Return the icon that shows how a node relates to a group, such as owner or possible owner."""
    quiet = " quietly" if name in {"could", "never"} else ""
    return Markup('<svg class="seat{}" {}><use href="#m-{}"/></svg>').format(quiet, _aria_attributes(label), name)


def icon(name: str) -> Markup:
    """Return a decorative icon."""
    return Markup('<svg class="i" aria-hidden="true"><use href="#i-{}"/></svg>').format(name)


def draw_voter_dots(
    up: int, total: int, needed: int, label: str = "", *, radius: float = 3.5, gap: float = 3
) -> Markup:
    """Draw one dot per quorum voter, with a divider after the `needed` dots that make a majority.

    `up` is the number of working voters. Their dots are filled and come first.
    """
    step, notch, height = 2 * radius + gap, 2 * gap + 1.5, 2 * radius + 6
    parts, x = Markup(), radius + 0.75
    for number in range(total):
        if number == needed:
            at = x - radius - gap / 2 + notch / 2
            parts += Markup('<line class="need" x1="{0:g}" x2="{0:g}" y1="0" y2="{1:g}"/>').format(at, height)
            x += notch
        is_up = number < up
        kind, size = ("up", radius) if is_up else ("gone", radius - 0.6)
        parts += Markup('<circle class="{}" cx="{:g}" cy="{:g}" r="{:g}"/>').format(kind, x, height / 2, size)
        x += step
    width, short = x - step + radius + 0.75, " short" if up < needed else ""
    return Markup('<svg class="voters{}" width="{:g}" height="{:g}" viewBox="0 0 {:g} {:g}" {}>{}</svg>').format(
        short, width, height, width, height, _aria_attributes(label), parts
    )


def draw_timeline_bar(phases: Sequence[tuple[str, float, float]], whole: float) -> Markup:
    """Draw a timeline bar from (name, start, end) tuples. `whole` is the duration of the entire bar."""
    parts = Markup()
    for name, start, end in phases:
        x, width = 100 * start / whole, 100 * (end - start) / whole
        parts += Markup('<rect class="p-{}" x="{}%" width="{}%" height="100%"/>').format(
            name, f"{x:.2f}", f"{width:.2f}"
        )
    return Markup('<svg class="course" aria-hidden="true">{}</svg>').format(parts)


def draw_area_graph(points: Sequence[tuple[float, float]], label: str) -> Markup:
    """Draw a line with the area below it. Both coordinates of a point are between 0 and 1."""
    corners = [(round(100 * x, 1), round(100 - 100 * y, 1)) for x, y in points]
    line = "L".join(f"{x:g} {y:g}" for x, y in ((corners[0][0] - 1, corners[0][1]), *corners))
    return Markup(
        '<svg class="graph" viewBox="0 0 100 100" preserveAspectRatio="none" {}>'
        '<path class="area" d="M{}V100H{:g}Z"/><path class="line" d="M{}"/></svg>'
    ).format(_aria_attributes(label), line, corners[0][0] - 1, line)


def draw_dependency_graph(lanes: Sequence[int], lines: Sequence[tuple[int, int]], signs: Sequence[str]) -> Markup:
    """Draw the dependency graph next to a table of resources, with one icon from `signs` per row.

    `lanes` gives the graph column of each row's icon. `lines` lists the pairs of rows to connect.
    """

    def place(row: int) -> tuple[int, int]:
        return 12 + lanes[row] * GRAPH_COLUMN_WIDTH_PX, row * ROW_HEIGHT_PX + ROW_HEIGHT_PX // 2

    parts = Markup()
    for upper, lower in lines:
        (x1, y1), (x2, y2) = place(upper), place(lower)
        if x1 == x2:
            way = f"M{x1} {y1}V{y2}"
        elif x1 > x2:
            way = f"M{x1} {y1}V{y2 - GRAPH_COLUMN_WIDTH_PX}L{x2} {y2}"
        else:
            way = f"M{x1} {y1}L{x2} {y1 + GRAPH_COLUMN_WIDTH_PX}V{y2}"
        parts += Markup('<path d="{}"/>').format(way)
    for row, sign in enumerate(signs):
        x, y = place(row)
        parts += Markup('<use href="#m-{}" class="m-{}" x="{}" y="{}" width="14" height="14"/>').format(
            sign, sign, x - 7, y - 7
        )
    width, height = 24 + max(lanes, default=0) * GRAPH_COLUMN_WIDTH_PX, ROW_HEIGHT_PX * len(lanes)
    return Markup('<svg class="tree" width="{}" height="{}" viewBox="0 0 {} {}" aria-hidden="true">{}</svg>').format(
        width, height, width, height, parts
    )
