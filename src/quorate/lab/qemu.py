"""Make the image of a lab's virtual machines, say how QEMU runs them, and give commands to a running QEMU.

QEMU uses KVM if a kernel really boots with it. Otherwise it emulates the processor, which is about twenty times slower.
Then the clocks of the machines run slowly while there is work, so that time limits keep their meaning (decision 0260).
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
from quorate.lab.plan import IMAGE_FOLDER, Hardware, LabError, Machine
from quorate.lab.systemd_machine import SOURCE

PROGRAM: Final = ("qemu-system-x86_64", "-nodefaults", "-display", "none", "--m", "1024")
USUAL_SLOW: Final = 6
"""With this factor, three emulated nodes with the profile `wide` keep their leases on two cores."""
PROBE_LIMIT_S: Final = 20.0
MONITOR_LIMIT_S: Final = 60.0
CONSOLE_LOG: Final = "console.log"

_KVM: Final = ("-accel", "kvm", "-cpu", "host")
_KERNEL_OPTIONS: Final = (
    "console=ttyS0 net.ifnames=0 systemd.show_status=0 systemd.getty_auto=0 systemd.condition-needs-update=0"
)
_FOR_EMULATION: Final = "mitigations=off notsc no_timer_check init_on_alloc=0 cryptomgr.notests norandmaps"
"""With `norandmaps`, QEMU can use its translation of a library again in the next process.

Nothing can slow the counter of the processor, so with `notsc` the kernel reads an emulated clock.
"""
_SKIPPED: Final = "skipped-time"


def prepare(folder: Path, wanted: Hardware) -> Hardware:
    """Write the image into the folder of a lab. Return the hardware with all that depends on this computer."""
    script, image = SOURCE / "scripts/lab-image", folder / IMAGE_FOLDER
    if not script.exists():
        raise LabError("lab_image_failed", problem="this installation of Quorate has no scripts/lab-image")
    done = subprocess.run((script, image), capture_output=True, text=True, check=False, stdin=subprocess.DEVNULL)
    if done.returncode:
        raise LabError("lab_image_failed", problem=error_text(done))
    made = replace(wanted, made_s=datetime.now(UTC).timestamp())
    if not wanted.slow and _kvm_works(image):
        return replace(made, slow=1)
    (folder / _SKIPPED).write_bytes(bytes(8))
    return replace(made, slow=wanted.slow or USUAL_SLOW, is_emulated=True)


def command(folder: Path, machine: Machine, hardware: Hardware, options: Sequence[str], now_s: float) -> list[str]:
    """Return the command that starts a machine of the lab in `folder`. `options` are for its kernel."""
    image, own = folder / IMAGE_FOLDER, folder / machine.name
    cards = ",".join(f"{network.interface}:{network.address(machine.host)}/24" for network in machine.networks)
    kernel = [_KERNEL_OPTIONS, f"machine={machine.name}", f"cards={cards}", *options]
    words = [*PROGRAM, *_KVM]
    if hardware.is_emulated:
        kernel.append(_FOR_EMULATION)
        words = ["env", *map("=".join, slow_clock(folder, hardware).items()), _shared_time(folder), *PROGRAM]
    # The dates of the running machines have fallen behind. A machine that boots gets the same date.
    date = datetime.fromtimestamp(hardware.made_s + (now_s - hardware.made_s) / hardware.slow + skipped_s(folder), UTC)
    words += ["-rtc", f"base={date:%Y-%m-%dT%H:%M:%S},clock=rt", *_boot(image, " ".join(kernel))]
    words += ["-daemonize", "-pidfile", f"{own}/pid", "-qmp", f"unix:{own}/monitor,server=on,wait=off"]
    words += ["-chardev", f"file,id=console,path={own}/{CONSOLE_LOG},append=on", "-serial", "chardev:console"]
    words += ["-device", "virtio-rng-pci", "-device", "i6300esb"]
    # What QEMU has written stays in the cache of this computer when QEMU is killed, so it need not sync.
    words += ["-drive", f"id=system,if=none,file={own}/system.qcow2,cache=unsafe"]
    words += ["-device", "virtio-blk-pci,drive=system"]
    for disk in hardware.disks:
        below = "failing" if _failure_mark(own, disk).exists() else "file"
        errors = ",".join(
            f"inject-error.{index}.event=none,inject-error.{index}.iotype={kind}"
            for index, kind in enumerate(("read", "write", "write-zeroes", "discard"))  # a repair needs a flush
        )
        words += ["-blockdev", f"file,node-name={disk}-file,filename={disk_file(own, disk)},cache.no-flush=on"]
        words += ["-blockdev", f"blkdebug,node-name={disk}-failing,image={disk}-file,{errors}"]
        words += ["-blockdev", f"raw,node-name={disk},file={disk}-{below}"]
        words += ["-device", f"virtio-blk-pci,drive={disk},serial={disk},werror=report,rerror=report"]
    for network in machine.networks:
        address = network.hardware_address(machine.host)
        words += ["-netdev", f"tap,id={network.name},ifname={machine.port(network)},script=no,downscript=no"]
        words += ["-device", f"virtio-net-pci,netdev={network.name},mac={address},romfile="]
    return words


def slow_clock(folder: Path, hardware: Hardware) -> dict[str, str]:
    """Return the environment variables with which a program keeps the time of the lab's machines."""
    return {"LD_PRELOAD": str(folder / IMAGE_FOLDER / "slow-clock.so"), "QUORATE_LAB_SLOW": str(hardware.slow)}


def skip_command(folder: Path) -> tuple[str, ...]:
    """Return the command that moves the clocks of a lab's machines forward whenever this computer is idle."""
    return ("env", _shared_time(folder), str(folder / IMAGE_FOLDER / "skip-idle-time"))


def skipped_s(folder: Path) -> float:
    """Return by how many seconds the clocks of a lab's machines were moved forward so far."""
    file = folder / _SKIPPED
    return int.from_bytes(file.read_bytes(), sys.byteorder) / 1e9 if file.exists() else 0.0


def disk_file(own: Path, disk: str) -> Path:
    """Return the file with the bytes of a data disk. `own` is the folder of its machine."""
    return own / f"{disk}.img"


def set_failing(own: Path, disk: str, *, failing: bool, running: bool) -> None:
    """Let every read and write of a data disk fail, also after the next boot, or let the disk work again."""
    mark = _failure_mark(own, disk)
    mark.touch() if failing else mark.unlink(missing_ok=True)
    if running:
        below = f"{disk}-{'failing' if failing else 'file'}"
        ask(own, "blockdev-reopen", options=[{"driver": "raw", "node-name": disk, "file": below}])


def ask(own: Path, name: str, /, **arguments: object) -> dict[str, Any]:
    """Give a command to the QEMU of the machine whose folder is `own`, and return the answer. Raises LabError."""
    answer: dict[str, Any] = {}
    try:
        with socket.socket(socket.AF_UNIX) as monitor, monitor.makefile() as lines:
            monitor.settimeout(MONITOR_LIMIT_S)
            monitor.connect(str(own / "monitor"))
            for request in ({"execute": "qmp_capabilities"}, {"execute": name, "arguments": arguments}):
                monitor.sendall(json.dumps(request).encode())
                answers = (line for line in map(json.loads, lines) if "return" in line or "error" in line)
                answer = next(answers, {"error": {"desc": "QEMU has exited"}})
    except OSError as problem:
        answer = {"error": {"desc": problem}}
    if "error" in answer:
        problem_text, log = answer["error"]["desc"], own / CONSOLE_LOG
        raise LabError("lab_command_failed", command=name, machine=own.name, problem=problem_text, log=log)
    return dict(answer["return"])


def _shared_time(folder: Path) -> str:
    return f"QUORATE_LAB_SKIPPED={folder / _SKIPPED}"


def _failure_mark(own: Path, disk: str) -> Path:
    return own / f"{disk}.failing"


def _boot(image: Path, options: str) -> tuple[str, ...]:
    return ("-kernel", f"{image}/kernel", "-initrd", f"{image}/initrd", "-append", options)


def _kvm_works(image: Path) -> bool:
    """Return True if the kernel boots with KVM. On some computers that are virtual themselves, it only hangs.

    The answer is kept in /run, so until this computer boots again.
    """
    kept = Path("/run/quorate-lab-kvm")
    if not kept.exists():
        output = b""
        words = (*PROGRAM, *_KVM, "-no-reboot", "-serial", "stdio", *_boot(image, "console=ttyS0 quiet panic=-1"))
        if os.access("/dev/kvm", os.W_OK):
            with contextlib.suppress(subprocess.TimeoutExpired):
                output = subprocess.run(
                    words, input=b"", capture_output=True, timeout=PROBE_LIMIT_S, check=False
                ).stdout
        kept.write_text("yes" if b"the kernel has reached init" in output else "no")
    return kept.read_text() == "yes"
