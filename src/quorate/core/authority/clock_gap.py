"""Detect that this machine's boot clock has stood still, as it does while a hypervisor pauses a guest (rule 19).

The evidence is a clock that the hypervisor keeps running. Its offset from the boot clock grows by the length of a
pause. The offset also grows if somebody sets that clock, so a gap is a reason to doubt the lease, and not a proof.
"""

from typing import Final, NamedTuple

from quorate.core.authority.timings import MAX_CLOCK_DRIFT

MIN_GAP_S: Final = 0.05
"""Smaller steps are ignored until they add up to this. The kernel causes one when it rewrites the RTC, every 11 min."""


class ClockOffset(NamedTuple):
    """The bounds on how far the hypervisor's clock is ahead of the boot clock, at the boot time `at`."""

    min_s: float
    max_s: float
    at: float


class ClockGap(NamedTuple):
    """The bounds on the time that the boot clock has missed. They are about a second apart with an RTC."""

    min_s: float
    max_s: float


def compare_offsets(known: ClockOffset | None, measured: ClockOffset) -> tuple[ClockOffset, ClockGap | None]:
    """Return what is known about the offset after a new measurement, and the gap if the offset has grown.

    An RTC counts whole seconds. Measurements on both sides of a full second narrow the bounds to their interval.
    """
    if known is None:
        return measured, None
    drift_s = MAX_CLOCK_DRIFT * (measured.at - known.at)
    low, high = known.min_s - drift_s, known.max_s + drift_s
    if measured.min_s > high + MIN_GAP_S:
        return measured, ClockGap(measured.min_s - high, measured.max_s - low)
    if measured.max_s < low:  # the clock was set back
        return measured, None
    return ClockOffset(min(high, max(low, measured.min_s)), min(high, measured.max_s), measured.at), None
