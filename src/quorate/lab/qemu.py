"""Builds the image of a lab's virtual machines and their QEMU command line, and sends QMP commands.

QEMU uses KVM if a test boot succeeds. Otherwise QEMU emulates the CPU, which is about twenty times slower. The guest
clocks are then slowed down too, so that timeouts do not expire too early.
"""

from __future__ import annotations

import contextlib
import json
import os
import socket
import subprocess
import sys
from collections.abc import Sequence
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, Final

from quorate.lab.backends import error_text
from quorate.lab.plan import IMAGE_DIRECTORY, LabError, Machine, VirtualMachineSettings
from quorate.lab.systemd_machine import SOURCE_ROOT

QEMU_ARGV: Final = ("qemu-system-x86_64", "-nodefaults", "-display", "none", "--m", "1024")
DEFAULT_CLOCK_SLOWDOWN: Final = 6
"""The default factor by which guest clocks are slowed. Three emulated nodes with the `wide` profile then keep their
leases on two cores."""
KVM_PROBE_TIMEOUT_S: Final = 20.0
QMP_TIMEOUT_S: Final = 60.0
CONSOLE_LOG: Final = "console.log"

_KVM: Final = ("-accel", "kvm", "-cpu", "host")
_KERNEL_OPTIONS: Final = (
    "console=ttyS0 net.ifnames=0 systemd.show_status=0 systemd.getty_auto=0 systemd.condition-needs-update=0"
)
_FOR_EMULATION: Final = (
    "mitigations=off notsc no_timer_check init_on_alloc=0 cryptomgr.notests norandmaps "
    "sysctl.net.ipv4.tcp_invalid_ratelimit=0"
)
"""With `norandmaps`, QEMU can reuse its translation of a library in the next process.

The TSC cannot be slowed, so `notsc` makes the kernel read an emulated clock. The client's TCP keepalive cannot be
slowed either. With its rate limit, a slowed kernel would ignore so many probes that the client gives up."""
_SKIPPED: Final = "skipped-time"


def prepare_image(directory: Path, wanted: VirtualMachineSettings) -> VirtualMachineSettings:
    """Build the VM image in a lab's directory. Return `wanted`, with slower clocks if KVM is unusable."""
    script, image = SOURCE_ROOT / "scripts/lab-image", directory / IMAGE_DIRECTORY
    if not script.exists():
        raise LabError("lab_image_failed", problem="this installation of Quorate has no scripts/lab-image")
    done = subprocess.run((script, image), capture_output=True, text=True, check=False, stdin=subprocess.DEVNULL)
    if done.returncode:
        raise LabError("lab_image_failed", problem=error_text(done))
    made = replace(wanted, made_s=datetime.now(UTC).timestamp())
    if not wanted.slow and _kvm_works(image):
        return replace(made, slow=1)
    (directory / _SKIPPED).write_bytes(bytes(8))
    return replace(made, slow=wanted.slow or DEFAULT_CLOCK_SLOWDOWN, is_emulated=True)


def command(
    directory: Path, machine: Machine, hardware: VirtualMachineSettings, options: Sequence[str], now_s: float
) -> list[str]:
    """Return the command that starts a machine of the lab in `directory`. `options` are kernel parameters."""
    image, machine_directory = directory / IMAGE_DIRECTORY, directory / machine.name
    cards = ",".join(f"{network.interface}:{network.address(machine.host)}/24" for network in machine.networks)
    kernel = [_KERNEL_OPTIONS, f"machine={machine.name}", f"cards={cards}", *options]
    argv = [*QEMU_ARGV, *_KVM]
    if hardware.is_emulated:
        kernel.append(_FOR_EMULATION)
        argv = [
            "env",
            *map("=".join, slow_clock_environment(directory, hardware).items()),
            _shared_time(directory),
            *QEMU_ARGV,
        ]
    # The clocks of the running machines lag behind. A booting machine gets the same date.
    date = datetime.fromtimestamp(
        hardware.made_s + (now_s - hardware.made_s) / hardware.slow + skipped_idle_time_s(directory), UTC
    )
    argv += ["-rtc", f"base={date:%Y-%m-%dT%H:%M:%S},clock=rt", *_boot(image, " ".join(kernel))]
    argv += [
        "-daemonize",
        "-pidfile",
        f"{machine_directory}/pid",
        "-qmp",
        f"unix:{machine_directory}/monitor,server=on,wait=off",
    ]
    argv += [
        "-chardev",
        f"file,id=console,path={machine_directory}/{CONSOLE_LOG},append=on",
        "-serial",
        "chardev:console",
    ]
    argv += ["-device", "virtio-rng-pci", "-device", "i6300esb"]
    argv += ["-device", "ipmi-bmc-sim,id=bmc", "-device", "isa-ipmi-kcs,bmc=bmc"]  # unused until ipmi_si is loaded
    # QEMU's writes stay in the host's page cache when it is killed, so it need not sync.
    argv += ["-drive", f"id=system,if=none,file={machine_directory}/system.qcow2,cache=unsafe"]
    argv += ["-device", "virtio-blk-pci,drive=system"]
    for disk in hardware.disks:
        below = "failing" if _failure_mark(machine_directory, disk).exists() else "file"
        errors = ",".join(
            f"inject-error.{index}.event=none,inject-error.{index}.iotype={kind}"
            for index, kind in enumerate(("read", "write", "write-zeroes", "discard"))  # a repair needs a flush
        )
        argv += [
            "-blockdev",
            f"file,node-name={disk}-file,filename={disk_file(machine_directory, disk)},cache.no-flush=on",
        ]
        argv += ["-blockdev", f"blkdebug,node-name={disk}-failing,image={disk}-file,{errors}"]
        argv += ["-blockdev", f"raw,node-name={disk},file={disk}-{below}"]
        argv += ["-device", f"virtio-blk-pci,drive={disk},serial={disk},werror=report,rerror=report"]
    for network in machine.networks:
        address = network.mac_address(machine.host)
        argv += ["-netdev", f"tap,id={network.name},ifname={machine.port(network)},script=no,downscript=no"]
        argv += ["-device", f"virtio-net-pci,netdev={network.name},mac={address},romfile="]
    return argv


def slow_clock_environment(directory: Path, hardware: VirtualMachineSettings) -> dict[str, str]:
    """Return the environment variables that slow a host program's clock to match the emulated VMs."""
    return {"LD_PRELOAD": str(directory / IMAGE_DIRECTORY / "slow-clock.so"), "QUORATE_LAB_SLOW": str(hardware.slow)}


def fast_forward_command(directory: Path) -> tuple[str, ...]:
    """Return the command of a helper that fast-forwards the guest clocks whenever the host is idle."""
    return ("env", _shared_time(directory), str(directory / IMAGE_DIRECTORY / "skip-idle-time"))


def skipped_idle_time_s(directory: Path) -> float:
    """Return the total seconds by which the guest clocks have been fast-forwarded while the host was idle."""
    file = directory / _SKIPPED
    return int.from_bytes(file.read_bytes(), sys.byteorder) / 1e9 if file.exists() else 0.0


def disk_file(machine_directory: Path, disk: str) -> Path:
    """Return the image file of a data disk. `machine_directory` is its machine's directory."""
    return machine_directory / f"{disk}.img"


def set_disk_failing(machine_directory: Path, disk: str, *, failing: bool, running: bool) -> None:
    """Make every read and write of a data disk fail, even across reboots, or make the disk work again."""
    mark = _failure_mark(machine_directory, disk)
    mark.touch() if failing else mark.unlink(missing_ok=True)
    if running:
        below = f"{disk}-{'failing' if failing else 'file'}"
        qmp_command(machine_directory, "blockdev-reopen", options=[{"driver": "raw", "node-name": disk, "file": below}])


def qmp_command(machine_directory: Path, name: str, /, **arguments: object) -> dict[str, Any]:
    """Send a QMP command to the machine whose directory is `machine_directory`, and return the result.

    May raise LabError.
    """
    response: dict[str, Any] = {}
    try:
        with socket.socket(socket.AF_UNIX) as monitor, monitor.makefile() as lines:
            monitor.settimeout(QMP_TIMEOUT_S)
            monitor.connect(str(machine_directory / "monitor"))
            for request in ({"execute": "qmp_capabilities"}, {"execute": name, "arguments": arguments}):
                monitor.sendall(json.dumps(request).encode())
                responses = (line for line in map(json.loads, lines) if "return" in line or "error" in line)
                response = next(responses, {"error": {"desc": "QEMU has exited"}})
    except OSError as problem:
        response = {"error": {"desc": problem}}
    if "error" in response:
        problem_text, log = response["error"]["desc"], machine_directory / CONSOLE_LOG
        raise LabError(
            "lab_command_failed", command=name, machine=machine_directory.name, problem=problem_text, log=log
        )
    return dict(response["return"])


def _shared_time(directory: Path) -> str:
    return f"QUORATE_LAB_SKIPPED={directory / _SKIPPED}"


def _failure_mark(machine_directory: Path, disk: str) -> Path:
    return machine_directory / f"{disk}.failing"


def _boot(image: Path, options: str) -> tuple[str, ...]:
    return ("-kernel", f"{image}/kernel", "-initrd", f"{image}/initrd", "-append", options)


def _kvm_works(image: Path) -> bool:
    """Return True if the kernel boots with KVM. Under nested virtualization, it sometimes just hangs.

    The result is cached in /run until the host reboots.
    """
    kept = Path("/run/quorate-lab-kvm")
    if not kept.exists():
        output = b""
        argv = (*QEMU_ARGV, *_KVM, "-no-reboot", "-serial", "stdio", *_boot(image, "console=ttyS0 quiet panic=-1"))
        if os.access("/dev/kvm", os.W_OK):
            with contextlib.suppress(subprocess.TimeoutExpired):
                output = subprocess.run(
                    argv, input=b"", capture_output=True, timeout=KVM_PROBE_TIMEOUT_S, check=False
                ).stdout
        kept.write_text("yes" if b"the kernel has reached init" in output else "no")
    return kept.read_text() == "yes"
