"""A watchdog that cannot be disarmed is refused under each of its names, before it is opened."""

from __future__ import annotations

import os
import stat
from pathlib import Path

import pytest

from quorate.adapters.kernel.watchdog import DeviceWatchdog, WatchdogUnusable

pytestmark = pytest.mark.root

NO_DRIVER = 60
"""A major number that the kernel keeps for experiments."""


@pytest.mark.parametrize(
    ("number", "description"),
    [(os.makedev(10, 130), "class/watchdog/watchdog0"), (os.makedev(NO_DRIVER, 1), f"dev/char/{NO_DRIVER}:1")],
)
def test_watchdog_with_nowayout_is_refused_under_any_name(tmp_path: Path, number: int, description: str) -> None:
    (tmp_path / description).mkdir(parents=True)
    (tmp_path / description / "nowayout").write_text("1\n")
    # The device is a block device, so that even faulty code cannot arm the watchdog of the test machine.
    os.mknod(tmp_path / "device", stat.S_IFBLK, number)
    (tmp_path / "link").symlink_to("device")
    with pytest.raises(WatchdogUnusable, match="nowayout"):
        DeviceWatchdog(tmp_path / "link", sysfs=tmp_path).arm(5)
