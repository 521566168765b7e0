"""Read a clock that keeps running while the hypervisor pauses this machine: its PTP clock, or else the RTC."""

import contextlib
import os
import time
from pathlib import Path
from typing import Final

from quorate.runtime import file_status

HOST_PTP_CLOCKS: Final = frozenset({"KVM virtual PTP", "ptp_vmw"})
"""These ask the host at each reading. Hyper-V's PTP clock extrapolates from a counter that stops in a pause."""
_CLOCKFD: Final = 3


class HypervisorClock:
    """The clocks of a guest that its hypervisor keeps running. `root` is the directory with `sys` and `dev`."""

    def __init__(self, root: Path = Path("/")) -> None:
        self._ptp = self._rtc = -1
        for name_file in file_status.glob(root / "sys/class/ptp", "*/clock_name"):
            with contextlib.suppress(OSError):
                if self._ptp < 0 and name_file.read_text().strip() in HOST_PTP_CLOCKS:
                    self._ptp = os.open(root / "dev" / name_file.parent.name, os.O_RDONLY)
        with contextlib.suppress(OSError):
            # Only one process can open /dev/rtc0, and hwclock and chrony need it. Containers have this file, too.
            self._rtc = os.open(root / "sys/class/rtc/rtc0/since_epoch", os.O_RDONLY)

    def read(self) -> tuple[float, float] | None:
        """Return the time and its resolution, in seconds; None if no clock can be read."""
        if self._ptp >= 0:
            with contextlib.suppress(OSError):  # KVM refuses it on a host whose clock source is not the TSC
                return time.clock_gettime(~self._ptp << 3 | _CLOCKFD), 0.0  # FD_TO_CLOCKID in clock_gettime(2)
        if self._rtc >= 0:
            with contextlib.suppress(OSError, ValueError):
                return float(os.pread(self._rtc, 32, 0)), 1.0
        return None
