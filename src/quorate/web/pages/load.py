"""The graphs of CPU, memory and disks on the page of a node."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from quorate.model.base import LocalValue
from quorate.model.text.formatting import pluralize
from quorate.schema.nodes import LoadSample, NodeLoad

GRAPH_SPAN_S: Final = 3600


class LoadGraph(LocalValue):
    """The use of one of a node's resources over time."""

    title: str
    now: str
    """The newest value as text, such as `12 % of 4 CPUs`."""
    peak_percent: int
    points: tuple[tuple[float, float], ...]
    """Each sample as its position in the last hour and its share of the capacity, both from 0 to 1."""


def load_graphs(load: NodeLoad) -> tuple[LoadGraph, ...]:
    """Return a graph for CPU, memory and each disk. There are none before the node has taken its first sample."""
    if not load.samples:
        return ()
    last = load.samples[-1]

    def graph(title: str, size: float, words: str, used: Callable[[LoadSample], float | None]) -> LoadGraph:
        points = tuple(
            (1 - (last.at_s - one.at_s) / GRAPH_SPAN_S, min(value / (size or 1), 1))
            for one in load.samples
            if 0 <= last.at_s - one.at_s <= GRAPH_SPAN_S and (value := used(one)) is not None
        )
        peak = round(100 * max(share for _, share in points))
        return LoadGraph(title, f"{100 * points[-1][1]:.0f} % of {words}", peak, points)

    def disk(point: str, size: int) -> LoadGraph:
        return graph(f"Disk {point}", size, _gibibytes(size), lambda one: one.disks_used_bytes.get(point))

    return (
        graph("CPU", 100, pluralize(load.cpus, "CPU"), lambda one: one.cpu_percent),
        graph("Memory", load.memory_bytes, _gibibytes(load.memory_bytes), lambda one: one.memory_used_bytes),
        *(disk(point, size) for point, size in load.disks_bytes.items()),
    )


def _gibibytes(size_bytes: int) -> str:
    return f"{size_bytes / (1 << 30):,.1f} GiB"
