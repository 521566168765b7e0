"""Which devices are refused, and how the others are set up. No test here can reach a watchdog of this machine."""

import array
import fcntl
import os
import re
import stat
import sys
from pathlib import Path

import pytest
from fakes.kernel_files import KernelFiles

import quorate
from quorate.adapters.kernel import watchdog
from quorate.adapters.kernel.own_kernel import find_own_kernel
from quorate.adapters.kernel.watchdog import DeviceWatchdog, WatchdogUnusable

NO_DRIVER = 60
"""A major number that the kernel keeps for experiments."""


@pytest.mark.root
@pytest.mark.parametrize(
    ("number", "description"),
    [
        (os.makedev(10, 130), "class/watchdog/watchdog0"),
        (os.makedev(10, 130), "module/ipmi_watchdog/parameters"),
        (os.makedev(NO_DRIVER, 1), f"dev/char/{NO_DRIVER}:1"),
    ],
)
def test_watchdog_with_nowayout_is_refused_under_any_name(tmp_path, number, description):
    kernel = KernelFiles(tmp_path)
    if "ipmi" in description:
        kernel.add_ipmi()
    kernel.write(f"sys/{description}/nowayout", "Y\n" if "ipmi" in description else "1\n")
    # The device is a block device, so that even faulty code cannot arm the watchdog of the test machine.
    os.mknod(tmp_path / "device", stat.S_IFBLK, number)
    (tmp_path / "link").symlink_to("device")
    with pytest.raises(WatchdogUnusable, match="nowayout"):
        DeviceWatchdog(find_own_kernel(tmp_path), "/link").arm(5)


def arm_without_options(root, monkeypatch, identity):
    """Arm a regular file, whose ioctls are those of a driver that reports no option and starts with 10 s."""
    timeout = array.array("i", [10])

    def ioctl(_, request, buffer):
        if request == watchdog.WDIOC_GETSUPPORT:
            buffer[:] = array.array("B", (0).to_bytes(8, sys.byteorder) + identity.ljust(32, b"\0"))
        elif request == watchdog.WDIOC_SETTIMEOUT:
            timeout[0] = buffer[0]
        else:
            buffer[0] = timeout[0]

    monkeypatch.setattr(fcntl, "ioctl", ioctl)
    KernelFiles(root).write("dev/watchdog", "")
    device = DeviceWatchdog(find_own_kernel(root), "/dev/watchdog")
    timeout_s = device.arm(5)
    device.disarm()
    return timeout_s


def test_ipmi_gets_its_timeout_and_the_first_signal_that_starts_its_timer(tmp_path, monkeypatch):
    assert arm_without_options(tmp_path, monkeypatch, b"IPMI") == 5
    assert (tmp_path / "dev/watchdog").read_bytes() == b"\0V"


def test_other_driver_without_magic_close_is_refused_and_closed(tmp_path, monkeypatch):
    with pytest.raises(WatchdogUnusable, match="stops whenever its device is closed"):
        arm_without_options(tmp_path, monkeypatch, b"other")
    assert (tmp_path / "dev/watchdog").read_bytes() == b"V"


def test_proof_of_an_own_kernel_is_created_in_one_place():
    source = Path(quorate.__file__).parent
    creators = [path.name for path in source.rglob("*.py") if re.search(r"\bOwnKernel\(", path.read_text())]
    assert creators == ["own_kernel.py"]
