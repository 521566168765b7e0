"""Register the owner's key on a new path of a reserved multipath disk, before multipathd uses it.

The disk rejects writes on a path without a key. multipathd learns of a path only after udev has run its rules. So while
this node holds the reservation, a rule below /run makes udev run this module for each new path of the disk.
"""

from __future__ import annotations

import contextlib
import re
import sys
from pathlib import Path
from typing import Final

from quorate.adapters.scsi.commands import ReservationType, ScsiError, ScsiTransport
from quorate.adapters.scsi.reservations import KeyPattern, ReservationClient
from quorate.adapters.scsi.sg_device import SgDevice
from quorate.runtime import file_status
from quorate.runtime.command_lines import python_module_argv

UDEV_RULES_DIRECTORY: Final = Path("/run/udev/rules.d")
COMMAND_TIMEOUT_S: Final = 10.0


def set_udev_rule(wwid: str, keys: KeyPattern | None, directory: Path = UDEV_RULES_DIRECTORY) -> None:
    """Make udev register a key of `keys` on each new path of the disk `wwid`. None removes the rule.

    May raise OSError.
    """
    if not re.fullmatch(r"[\w.:-]+", wwid, re.ASCII):  # it comes from the device, and must not change the rule
        return
    file = directory / f"99-quorate-{wwid}.rules"
    if keys is None:
        file.unlink(missing_ok=True)
        return
    argv = python_module_argv("quorate.adapters.scsi.new_paths", "%k", str(keys.prefix), str(keys.counter_bits))
    program = " ".join(f"'{word}'" for word in argv)
    rule = (
        f'ACTION=="add", KERNEL=="sd*", ENV{{DEVTYPE}}=="disk", ENV{{ID_SERIAL}}=="{wwid}", '
        f'PROGRAM=="{program}", ENV{{QUORATE_NEW_PATH}}="1"\n'
    )
    if not file_status.exists(file) or file.read_text() != rule:
        directory.mkdir(exist_ok=True)
        file.with_suffix(".new").write_text(rule)
        file.with_suffix(".new").replace(file)


def register_unused_path(path: ScsiTransport, keys: KeyPattern) -> None:
    """If a key of `keys` holds the reservation, register it on `path`, which must not be in use yet.

    May raise OSError and ScsiError.
    """
    client = ReservationClient(path, ReservationType.REGISTRANTS)
    if (key := client.reservation().key) not in keys:
        return
    still_holds = False
    try:
        client.register(key)
        still_holds = client.reservation().key in keys  # another node may have taken over since the first read
    finally:
        if not still_holds:
            client.register(0)


def main(name: str, prefix: str, counter_bits: str) -> int:
    """Register the key on the block device `name`, such as `sdb`. Return the exit status."""
    if any(Path("/sys/block", name, "holders").iterdir()):
        return 0  # `udevadm trigger` repeats the event for a path that is in use
    try:
        with contextlib.closing(SgDevice(Path("/dev", name), timeout_s=COMMAND_TIMEOUT_S)) as device:
            register_unused_path(device, KeyPattern(int(prefix), int(counter_bits)))
    except (OSError, ScsiError) as problem:
        sys.stderr.write(f"{name} gets its reservation key only at the next health check: {problem}\n")
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
