"""Decide when a node's watchdog is armed and fed, so that its status record is true at all times (rule 7).

The record promises: so many seconds after the end of its lease, this node has stopped everything, or has been reset.
Other nodes rely on that without asking. So the sentinel keeps a stricter promise at once, and a weaker one only after
the record has it. To be disarmed is the weakest promise.

Each new promise has a new serial. The daemon copies the sentinel's reports into the record, and returns the serial that
it reads there. Each write is guarded by the record's revision, so no earlier report can be written after that.
"""

import math
from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class WatchdogOrder:
    """Message from the daemon: what the groups of this node need, and which promise the store has."""

    stop_s: float = math.inf
    """How long stop commands may run after the end of the lease. Infinite if no group needs the watchdog."""
    stored_serial: int = 0


@dataclass(frozen=True, slots=True)
class WatchdogCondition:
    """What the sentinel reports about its watchdog, besides the timeout. `WatchdogStatus` explains the fields."""

    serial: int = 0
    device: str = ""
    problem: str = ""


class WatchdogPromise:
    """The sentinel's part of the promise."""

    def __init__(self) -> None:
        self.serial = 0
        self.offered_stop_s = math.inf
        """The stop time that the sentinel reports."""
        self.binding_stop_s = math.inf
        """The shortest stop time that the record may still have."""

    @property
    def must_be_armed(self) -> bool:
        """True if the record may promise a watchdog, or is to promise one."""
        return self.binding_stop_s < math.inf

    def offer(self, stop_s: float, now: float) -> None:
        """Begin to report another promise."""
        if stop_s != self.offered_stop_s:
            self.serial = max(self.serial + 1, int(now * 1000))  # the next program of the sentinel repeats none
            self.offered_stop_s, self.binding_stop_s = stop_s, min(stop_s, self.binding_stop_s)

    def apply_order(self, order: WatchdogOrder, now: float) -> None:
        """Follow the daemon."""
        self.offer(order.stop_s, now)
        if order.stored_serial == self.serial:
            self.binding_stop_s = self.offered_stop_s

    def timeout_s(self, armed_s: float) -> float:
        """Return how long other nodes must wait, if the device has the timeout `armed_s`. 0.0 promises nothing."""
        return armed_s + self.offered_stop_s if armed_s and self.offered_stop_s < math.inf else 0.0

    def is_stop_on_time(self, lease_end: float, now: float) -> bool:
        """Return True if the watchdog may be fed, although resources still stop after the end of the lease."""
        return now < lease_end + self.binding_stop_s
