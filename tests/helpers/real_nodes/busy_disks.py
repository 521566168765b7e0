"""Let a backup fill the queue of each node's disk, so that `fsync` is slow. Needs the controller blkio of cgroup v1."""

from __future__ import annotations

import contextlib
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Final

from quorate.lab import backends
from quorate.lab.cluster import Lab
from quorate.lab.machine_disk import IMAGE_FILE
from quorate.runtime.shell_scripts import read_script, shell_command

WRITE_LIMITS: Final = Path("/sys/fs/cgroup/blkio/blkio.throttle.write_bps_device")
DISK_MIB_PER_S: Final = 4
BACK_UP: Final = read_script(__file__, "back-up")


@contextlib.contextmanager
def full_disk_queues(lab: Lab, fsync_s: int) -> Iterator[None]:
    """Let each `fsync` on a machine with systemd wait for up to `fsync_s` seconds.

    The backups begin in turn. If all queues ran empty at the same moment, etcd could elect a leader in that moment.
    """
    machines = lab.plan.node_machines
    with contextlib.ExitStack() as stack:
        for machine in machines:
            directory = lab.directory / machine.name
            words = ("losetup", "--noheadings", "--output=MAJ:MIN", "--associated", directory / IMAGE_FILE)
            device = subprocess.check_output(words, text=True).strip()
            WRITE_LIMITS.write_text(f"{device} {DISK_MIB_PER_S << 20}")
            stack.callback(WRITE_LIMITS.write_text, f"{device} 0")
            backup = shell_command(BACK_UP, str(fsync_s * DISK_MIB_PER_S))
            backends.start(lab.backend, machine, backup, directory / "output")
            time.sleep(fsync_s / len(machines))
        yield
