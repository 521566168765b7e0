"""Measure recovery times from the prober's results. An outage that has not ended has no recovery time."""

from __future__ import annotations

from collections.abc import Sequence

from quorate.lab.outages import Probe, find_outages


def has_recovered(probes: Sequence[Probe], fault_ms: float) -> bool:
    """Return True if the service was interrupted, and the last probe was sent after `fault_ms` and succeeded.

    A probe is recorded only when it completes or times out. So just after a fault, the last result is still a success.
    """
    was_interrupted = any(not one.ok or one.node != probes[0].node for one in probes)
    return was_interrupted and probes[-1].ok and probes[-1].sent_ms > fault_ms


def recovery_ms(probes: Sequence[Probe]) -> float:
    """Return the length of the longest outage in milliseconds, or 0. Raise RuntimeError if it has not ended."""
    longest = max(find_outages(probes), key=lambda outage: outage.length_ms, default=None)
    if longest is None:
        return 0.0
    if longest.end_ms is None:
        raise RuntimeError(f"the prober was stopped {longest.length_ms:.0f} ms into an outage; wait for its end")
    return longest.length_ms
