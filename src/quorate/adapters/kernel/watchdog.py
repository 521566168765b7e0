"""Control the machine's watchdog: a kernel device, or a file that fakes the device in tests.

Opening the device arms the watchdog, each write pings it, and writing V before closing disarms it.
"""

import array
import fcntl
import json
import os
import stat
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Final, Protocol

from quorate.adapters.kernel.own_kernel import OwnKernel, SharedKernel

WDIOC_GETSUPPORT: Final = 0x80285700
WDIOC_GETTIMEOUT: Final = 0x80045707
WDIOC_SETTIMEOUT: Final = 0xC0045706
WATCHDOG_INFO_BYTES: Final = 40
"""Size of the kernel's struct watchdog_info in bytes: options, firmware version, 32 bytes of identity."""
WDIOF_MAGICCLOSE: Final = 0x0100
WDIOF_SETTIMEOUT: Final = 0x0080
LEGACY_WATCHDOG_RDEV: Final = os.makedev(10, 130)
IPMI_PARAMETERS: Final = "/sys/module/ipmi_watchdog/parameters"
_IPMI_IDENTITY: Final = b"IPMI"
_NO_WAY_OUT: Final = "cannot be disarmed (nowayout), so a normal stop would reset the machine"
_NO_MAGIC_CLOSE: Final = "stops whenever its device is closed (no magic close), so also if the sentinel is killed"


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


def read_attribute(kernel: OwnKernel, name: str) -> str:
    """Return the content of a file in sysfs or procfs, or "" if this kernel lacks it."""
    try:
        return kernel.path(name).read_text().strip()
    except OSError:
        return ""


def has_ipmi_device(kernel: OwnKernel) -> bool:
    """Return True if /dev/watchdog belongs to ipmi_watchdog. The kernel then numbers all other watchdogs from 1."""
    return bool(read_attribute(kernel, f"{IPMI_PARAMETERS}/action")) and not read_attribute(
        kernel, "/sys/class/watchdog/watchdog0/dev"
    )


def driver_fault(kernel: OwnKernel, description: str) -> str:
    """Return why the watchdog that this directory of sysfs describes must not be armed, or "". Opens no device."""
    if read_attribute(kernel, f"{description}/nowayout") in {"1", "Y"}:
        return _NO_WAY_OUT
    if read_attribute(kernel, f"{description}/action") == "none":
        return "has the parameter action=none"
    options = read_attribute(kernel, f"{description}/options")  # older kernels tell them only through the device
    return _NO_MAGIC_CLOSE if options and not int(options, 16) & WDIOF_MAGICCLOSE else ""


class DeviceWatchdog:
    """A watchdog that is a character device, such as /dev/watchdog0."""

    def __init__(self, kernel: OwnKernel, name: str) -> None:
        self._kernel = kernel
        self._name = name
        self._path = kernel.path(name)
        self._device = -1

    def arm(self, timeout_s: int) -> float:
        """Open the device, set its timeout and read it back. May raise WatchdogUnusable, OSError."""
        number = self._path.stat().st_rdev  # the path can be a link, or have any name
        description = f"/sys/dev/char/{os.major(number)}:{os.minor(number)}"
        if number == LEGACY_WATCHDOG_RDEV:
            description = IPMI_PARAMETERS if has_ipmi_device(self._kernel) else "/sys/class/watchdog/watchdog0"
        if fault := driver_fault(self._kernel, description):
            raise WatchdogUnusable(f"{self._name} {fault}")
        self._device = os.open(self._path, os.O_WRONLY | os.O_CLOEXEC)
        try:
            return self._set_up(timeout_s)
        except BaseException:
            self.disarm()
            raise

    def _set_up(self, timeout_s: int) -> float:
        support = array.array("B", bytes(WATCHDOG_INFO_BYTES))
        fcntl.ioctl(self._device, WDIOC_GETSUPPORT, support)
        options = int.from_bytes(support[:4].tobytes(), sys.byteorder)
        if support[8:].tobytes().rstrip(b"\0") == _IPMI_IDENTITY:  # this driver has both, but reports no option
            options |= WDIOF_MAGICCLOSE | WDIOF_SETTIMEOUT
        if not options & WDIOF_MAGICCLOSE:
            raise WatchdogUnusable(f"{self._name} {_NO_MAGIC_CLOSE}")
        number = array.array("i", [timeout_s])
        if options & WDIOF_SETTIMEOUT:
            fcntl.ioctl(self._device, WDIOC_SETTIMEOUT, number)
        fcntl.ioctl(self._device, WDIOC_GETTIMEOUT, number)
        self.signal()  # IPMI's timer starts only now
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


def open_watchdog(name: str, kernel: OwnKernel | SharedKernel, now: Callable[[], float]) -> Watchdog:
    """Return the watchdog at a path, without arming it. Raises WatchdogUnusable.

    Without a kernel of its own, a node can have only a regular file.
    """
    try:
        path = kernel.path(name) if isinstance(kernel, OwnKernel) else Path(name)
        mode = path.stat().st_mode
    except OSError as problem:
        raise WatchdogUnusable(f"{name}: {problem.strerror or problem}") from problem
    except (SharedKernel, ValueError) as problem:
        raise WatchdogUnusable(f"{name} is no absolute path of this machine") from problem
    if stat.S_ISREG(mode):
        return FileWatchdog(path, now)
    if isinstance(kernel, SharedKernel):
        raise WatchdogUnusable(str(kernel))
    if stat.S_ISCHR(mode):
        return DeviceWatchdog(kernel, name)
    raise WatchdogUnusable(f"{name} is neither a device nor a file")
