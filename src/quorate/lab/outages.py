"""Detects outages and split brain from the recorded requests (probes) of a test client.

An outage is a long gap between two successful probes. It is measured from the earlier probe's request to the later
probe's response, so it is never underestimated.

A service cannot fail over and back within `SPLIT_BRAIN_WINDOW_MS`. So if nodes A, B and A respond in that order within
this time, both nodes were active at once.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from itertools import pairwise
from pathlib import Path
from typing import Final

OUTAGE_THRESHOLD_MS: Final = 50.0
"""Gaps up to this length are not outages, because the prober shares two cores with the cluster and may be late."""

SPLIT_BRAIN_WINDOW_MS: Final = 60.0
"""The longest gap between two responses of a node that stayed active. Two moves in a row take longer."""


@dataclass(frozen=True, slots=True)
class Probe:
    """One request of the prober and its result."""

    sent_ms: float
    result: str
    latency_ms: float
    node: str = ""

    @property
    def ok(self) -> bool:
        """Return True if the client got a correct response."""
        return self.result == "ok"

    @property
    def completed_ms(self) -> float:
        """Return the time (CLOCK_BOOTTIME, in ms) at which this probe completed."""
        return self.sent_ms + self.latency_ms


@dataclass(frozen=True, slots=True)
class Outage:
    """A period in which clients got no response from the service.

    `end_ms` is None if the outage lasted beyond the last probe. `length_ms` is then a lower bound.
    """

    begin_ms: float
    end_ms: float | None
    length_ms: float
    unprobed_ms: float
    """The sum of the prober's own pauses: gaps between two requests of more than half the threshold."""
    failed: int
    """The number of failed probes that were sent during the outage."""
    node_before: str
    node_after: str

    @property
    def is_certain(self) -> bool:
        """True if this outage is real: a request failed or was slow. False if only the test client stalled."""
        return self.failed > 0 or self.length_ms - self.unprobed_ms > OUTAGE_THRESHOLD_MS


@dataclass(frozen=True, slots=True)
class SplitBrainEvidence:
    """Evidence of split brain: one node responded while another was certainly active."""

    at_ms: float
    node: str
    other: str


def read_probes(path: Path) -> list[Probe]:
    """Read the prober's JSON Lines file, in the order sent. An incomplete last line is ignored."""
    whole, _, _ = path.read_text().rpartition("\n")
    return sorted((Probe(**json.loads(line)) for line in whole.splitlines()), key=lambda probe: probe.sent_ms)


def find_outages(probes: Iterable[Probe], threshold_ms: float = OUTAGE_THRESHOLD_MS) -> list[Outage]:
    """Return every gap between successful probes that is longer than the threshold.

    The time before the first successful probe is ignored.
    """
    ordered = sorted(probes, key=lambda probe: probe.sent_ms)
    served = [probe for probe in ordered if probe.ok]
    if not served:
        return []
    # For each successful probe, find the later successful one that completed first. A slow response must not hide a
    # later quick one.
    recoveries: list[Probe | None] = [None]
    for probe in reversed(served[1:]):
        best = recoveries[-1]
        recoveries.append(probe if best is None or probe.completed_ms <= best.completed_ms else best)
    recoveries.reverse()
    found: list[tuple[Probe, Probe | None]] = []
    for last, recovery in zip(served, recoveries, strict=True):
        if recovery is None and last is ordered[-1]:
            continue  # only the record ends here; the service is still up
        if _end_ms(ordered, recovery) - last.sent_ms <= threshold_ms:
            continue
        previous = found[-1][1] if found else None
        if found and (previous is None or previous.completed_ms > last.sent_ms):
            # This outage overlaps the previous one, so merge them.
            found[-1] = (found[-1][0], recovery)
        else:
            found.append((last, recovery))
    return [_outage(ordered, last, recovery, threshold_ms) for last, recovery in found]


def _end_ms(ordered: Sequence[Probe], recovery: Probe | None) -> float:
    return recovery.completed_ms if recovery is not None else max(probe.completed_ms for probe in ordered)


def _outage(ordered: Sequence[Probe], last: Probe, recovery: Probe | None, threshold_ms: float) -> Outage:
    end_ms = _end_ms(ordered, recovery)
    inside = [probe for probe in ordered if last.sent_ms <= probe.sent_ms <= end_ms]
    gaps = [later.sent_ms - earlier.sent_ms for earlier, later in pairwise(inside)]
    return Outage(
        begin_ms=last.sent_ms,
        end_ms=None if recovery is None else end_ms,
        length_ms=end_ms - last.sent_ms,
        unprobed_ms=sum(gap for gap in gaps if gap > threshold_ms / 2),
        failed=sum(not probe.ok for probe in inside),
        node_before=last.node,
        node_after="" if recovery is None else recovery.node,
    )


def longest_outage_ms(
    probes: Iterable[Probe], threshold_ms: float = OUTAGE_THRESHOLD_MS, *, only_certain: bool = False
) -> float:
    """Return the length of the longest outage in milliseconds, or 0 if there was none.

    Only gaps longer than `threshold_ms` count as outages, so `threshold_ms` must exceed the probe interval. With
    `only_certain`, gaps in which only the prober paused do not count.
    """
    found = find_outages(probes, threshold_ms)
    return max((outage.length_ms for outage in found if outage.is_certain or not only_certain), default=0.0)


def probes_between(probes: Iterable[Probe], begin_ms: float, end_ms: float) -> list[Probe]:
    """Return the probes that were sent between these times, inclusive."""
    return [probe for probe in probes if begin_ms <= probe.sent_ms <= end_ms]


def probes_since(probes: Sequence[Probe], began_ms: float) -> list[Probe]:
    """Return the probes that show the outages from `began_ms` on, and none that had ended by then.

    An outage is measured from the last successful probe before it, so the result begins with that probe.
    """
    first_ms = max((probe.sent_ms for probe in probes if probe.ok and probe.sent_ms <= began_ms), default=began_ms)
    return [probe for probe in probes if probe.sent_ms >= first_ms]


def find_split_brain(probes: Iterable[Probe]) -> list[SplitBrainEvidence]:
    """Return every response that proves that two nodes were active at the same time."""
    by_node: dict[str, list[Probe]] = {}
    for probe in sorted(probes, key=lambda probe: probe.sent_ms):
        if probe.ok and probe.node:
            by_node.setdefault(probe.node, []).append(probe)
    proofs = [
        SplitBrainEvidence(probe.completed_ms, node, other)
        for other, responses in by_node.items()
        for begin_ms, end_ms in _active_periods(responses)
        for node, others in by_node.items()
        if node != other
        for probe in others
        if begin_ms <= probe.sent_ms and probe.completed_ms <= end_ms
    ]
    return sorted(proofs, key=lambda proof: proof.at_ms)


def _active_periods(responses: Sequence[Probe]) -> list[tuple[float, float]]:
    periods: list[tuple[float, float]] = []
    begin_ms = responses[0].completed_ms
    for earlier, later in pairwise(responses):
        begin_ms = min(begin_ms, earlier.completed_ms)
        if later.sent_ms - earlier.sent_ms > SPLIT_BRAIN_WINDOW_MS:
            periods.append((begin_ms, earlier.sent_ms))
            begin_ms = later.completed_ms
    periods.append((min(begin_ms, responses[-1].completed_ms), responses[-1].sent_ms))
    return periods
