"""Let the sentinel of a virtual node compare its boot clock with the hypervisor's clock (design §4, rule 19)."""

from quorate.adapters.kernel.hypervisor_clock import HypervisorClock
from quorate.core.authority.clock_gap import ClockOffset
from quorate.node.hardening import log
from quorate.node.sentinel.loop import SentinelLoop
from quorate.runtime.clock import boot_time_s


class PauseDetector:
    """Measures the offset of the two clocks whenever the sentinel's loop needs it."""

    def __init__(self, loop: SentinelLoop, clock: HypervisorClock) -> None:
        self._loop, self._clock = loop, clock
        self._has_clock = clock.read() is not None
        if not self._has_clock:
            log("this virtual machine has no PTP clock of its host, and no RTC; only other nodes can reveal a pause")

    def check(self) -> None:
        """Tell the loop about the offset if that is due. Call this before taking the loop's outputs."""
        before = boot_time_s()
        if not self._has_clock or not self._loop.needs_clock_offset(before) or (reading := self._clock.read()) is None:
            return
        (time_s, resolution_s), after = reading, boot_time_s()
        if gap := self._loop.on_clock_offset(ClockOffset(time_s - after, time_s + resolution_s - before, after)):
            log(
                f"the hypervisor's clock is {gap.min_s:.2f} to {gap.max_s:.2f} s further than expected: this machine "
                "was paused, or that clock was set; the lease is shortened until its next renewal"
            )
