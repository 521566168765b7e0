"""Disks that several lab machines share, as in a SAN.

Each machine has its own loop device for each disk, because machines on one kernel would otherwise share a page cache.
To simulate a power loss, the lab blocks all writes to one machine's devices, so its unsynced data is lost.
"""

from __future__ import annotations

import os
import subprocess
import threading
from collections.abc import Sequence
from typing import Final

from quorate.adapters import file_systems
from quorate.lab import backends, machine_disk
from quorate.lab.cleanup_ledger import CleanupLedger
from quorate.lab.cluster import Lab
from quorate.lab.plan import LEDGER_FILE, LabError, Machine
from quorate.runtime.clock import boot_time_s
from quorate.runtime.shell_scripts import read_script, shell_command

DEVICE_DIRECTORY: Final = "/run/disks"
SHARED_DISK_SIZE_BYTES: Final = 512 << 20
DISK_COMMAND_TIMEOUT_S: Final = 60.0

_SHOW: Final = read_script(__file__, "show-disk")


def disk_path(disk: str) -> str:
    """Return the path of a disk on every machine."""
    return f"{DEVICE_DIRECTORY}/{disk}"


class SharedDisks:
    """ext4 disks, backed by image files in the lab's directory."""

    def __init__(self, lab: Lab, disks: Sequence[str]) -> None:
        self.lab = lab
        self._images = {disk: lab.directory / f"{disk}.disk" for disk in disks}
        self._devices: dict[str, dict[str, str]] = {}
        self._power = threading.Lock()
        for image in self._images.values():
            CleanupLedger(lab.directory / LEDGER_FILE).record_disk(image)
            with image.open("wb") as file:
                file.truncate(SHARED_DISK_SIZE_BYTES)
            _run("mkfs.ext4", "-q", "-E", "nodiscard", str(image))

    def attach(self, machine: str | int) -> None:
        """Attach all disks to a machine. Call this after every power-on."""
        name = self.lab.machine(machine).name
        devices = self._devices[name] = {}
        for disk, image in self._images.items():
            device = devices[disk] = _run("losetup", "--find", "--show", str(image))
            number = file_systems.device_number(device)
            argv = shell_command(_SHOW, disk_path(disk), device, str(os.major(number)), str(os.minor(number)))
            done = backends.run(
                self.lab.backend, self.lab.machine(machine), argv, timeout_s=DISK_COMMAND_TIMEOUT_S, capture=True
            )
            if done.returncode:
                raise LabError("lab_program_failed", command=f"mknod on {name}", problem=backends.error_text(done))

    def detach(self, machine: str | int) -> None:
        """Detach the devices of a machine that is off."""
        for device in self._devices.pop(self.lab.machine(machine).name, {}).values():
            _run("losetup", "--detach", device)

    def power_off(self, machine: str | int) -> float:
        """Power off a machine, dropping its unsynced writes. Return the time (CLOCK_BOOTTIME) of the power loss.

        Do nothing if the machine is already off.
        """
        target = self.lab.machine(machine)
        began_s = boot_time_s()
        with self._power:
            if self.lab.backend.is_on(target):
                # During a file system shutdown, the kernel can report success for a write that it just dropped. Freeze
                # the machine first, so that no program acknowledges such a write to its clients.
                if not self.lab.backend.is_frozen(target):
                    self.lab.freeze(machine)
                self._stop_writes(target)
                self.lab.power_off(machine)
                self.detach(machine)
        return began_s

    def _stop_writes(self, target: Machine) -> None:
        for device in self._devices[target.name].values():
            if not file_systems.is_released(device):
                with machine_disk.open_root(device) as top:
                    file_systems.shut_down_fs_by_fd(top)
            file_systems.flush_device(device, file_systems.device_number(device))


def _run(*argv: str) -> str:
    done = subprocess.run(argv, capture_output=True, text=True, check=False)
    if done.returncode:
        raise LabError("lab_program_failed", command=" ".join(argv), problem=backends.error_text(done))
    return done.stdout.strip()
