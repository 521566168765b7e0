"""Control the machine's watchdog: a kernel device, or a file that fakes the device in tests.

Opening the device arms the watchdog, each write pings it, and writing V before closing disarms it. A driver that cannot
be disarmed (nowayout, or no WDIOF_MAGICCLOSE) is rejected, because stopping Quorate would reset the machine.
"""

from __future__ import annotations

import array
import fcntl
import json
import os
import stat
from collections.abc import Callable
from pathlib import Path
from typing import Final, Protocol

from quorate.runtime import file_status

WDIOC_GETSUPPORT: Final = 0x80285700
WDIOC_GETTIMEOUT: Final = 0x80045707
WDIOC_SETTIMEOUT: Final = 0xC0045706
WATCHDOG_INFO_BYTES: Final = 40
"""Size of the kernel's struct watchdog_info in bytes: options, firmware version, 32 bytes of identity."""
WDIOF_MAGICCLOSE: Final = 0x0100
WDIOF_SETTIMEOUT: Final = 0x0080
LEGACY_WATCHDOG_RDEV: Final = os.makedev(10, 130)


class WatchdogUnusable(Exception):
    """Raised if the watchdog must not be armed. The message says why."""


class Watchdog(Protocol):
    """A watchdog, which resets the machine if it is armed and not pinged in time."""

    def arm(self, timeout_s: int) -> float:
        """Arm the watchdog and return its actual timeout in seconds. May raise WatchdogUnusable, OSError."""
        ...

    def signal(self) -> None:
        """Ping the watchdog, which restarts its timeout. May raise OSError."""
        ...

    def disarm(self) -> None:
        """Disarm the watchdog. May raise OSError."""
        ...


class DeviceWatchdog:
    """A watchdog that is a character device, such as /dev/watchdog0."""

    def __init__(self, path: Path, sysfs: Path = Path("/sys")) -> None:
        self._path = path
        self._sysfs = sysfs
        self._device = -1

    def arm(self, timeout_s: int) -> float:
        """Open the device, set its timeout and read it back. May raise WatchdogUnusable, OSError."""
        number = self._path.stat().st_rdev  # the path can be a link, or have any name
        description = (
            "class/watchdog/watchdog0"
            if number == LEGACY_WATCHDOG_RDEV
            else f"dev/char/{os.major(number)}:{os.minor(number)}"
        )
        nowayout = self._sysfs / description / "nowayout"
        if file_status.exists(nowayout) and nowayout.read_text().strip() == "1":
            raise WatchdogUnusable(
                f"watchdog {self._path} cannot be disarmed (nowayout): a normal stop would reset this machine"
            )
        self._device = os.open(self._path, os.O_WRONLY | os.O_CLOEXEC)
        try:
            return self._set_up(timeout_s)
        except BaseException:
            self.disarm()
            raise

    def _set_up(self, timeout_s: int) -> float:
        support = array.array("B", bytes(WATCHDOG_INFO_BYTES))
        fcntl.ioctl(self._device, WDIOC_GETSUPPORT, support)
        options = int.from_bytes(support[:4].tobytes(), "little")
        if not options & WDIOF_MAGICCLOSE:
            raise WatchdogUnusable(
                f"watchdog {self._path} cannot be stopped cleanly (no magic close): a normal stop would reset "
                "this machine"
            )
        number = array.array("i", [timeout_s])
        if options & WDIOF_SETTIMEOUT:
            fcntl.ioctl(self._device, WDIOC_SETTIMEOUT, number)
        fcntl.ioctl(self._device, WDIOC_GETTIMEOUT, number)
        return float(number[0])

    def signal(self) -> None:
        """Ping the watchdog by writing one byte. May raise OSError."""
        os.write(self._device, b"\0")

    def disarm(self) -> None:
        """Disarm the watchdog by a magic close, even if a previous process armed it. May raise OSError."""
        device = self._device if self._device >= 0 else os.open(self._path, os.O_WRONLY | os.O_CLOEXEC)
        self._device = -1
        try:
            os.write(device, b"V")
        finally:
            os.close(device)


class FileWatchdog:
    """A fake watchdog that records its state in a regular file, and never resets the machine."""

    def __init__(self, path: Path, now: Callable[[], float]) -> None:
        self._path = path
        self._now = now
        self._state: dict[str, object] = {
            "armed": False,
            "timeout_s": 0,
            "signalled_at": 0.0,
            "signals": 0,
            "times_armed": 0,
        }
        if path.read_text():
            self._state = json.loads(path.read_text())

    def arm(self, timeout_s: int) -> float:
        """Record that the watchdog is armed, and return the timeout."""
        times = int(str(self._state["times_armed"])) + 1
        self._record(armed=True, timeout_s=timeout_s, signalled_at=self._now(), signals=0, times_armed=times)
        return float(timeout_s)

    def signal(self) -> None:
        """Record a ping."""
        self._record(signalled_at=self._now(), signals=int(str(self._state["signals"])) + 1)

    def disarm(self) -> None:
        """Record that the watchdog is disarmed."""
        self._record(armed=False)

    def _record(self, **changes: object) -> None:
        self._state.update(changes)
        temporary = self._path.with_name(self._path.name + ".new")
        temporary.write_text(json.dumps(self._state))
        temporary.replace(self._path)


def open_watchdog(path: Path, now: Callable[[], float]) -> Watchdog:
    """Return the watchdog at that path. Raises WatchdogUnusable if the path is neither a device nor a file."""
    try:
        mode = path.stat().st_mode
    except OSError as problem:
        raise WatchdogUnusable(f"{path}: {problem.strerror or problem}") from problem
    if stat.S_ISCHR(mode):
        return DeviceWatchdog(path)
    if stat.S_ISREG(mode):
        return FileWatchdog(path, now)
    raise WatchdogUnusable(f"{path} is neither a device nor a file")
