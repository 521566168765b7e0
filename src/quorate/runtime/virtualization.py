"""Detect whether this machine is a guest of a hypervisor, which can pause it together with its clocks."""

import contextlib
import os
from pathlib import Path
from typing import Final

VIRTUAL_ENV_VAR: Final = "QUORATE_VIRTUAL"
"""1 or 0 overrides the detection. A lab without virtual machines sets 0, because its nodes cannot be paused singly."""


def is_virtual_machine(cpuinfo: Path = Path("/proc/cpuinfo"), firmware: Path = Path("/sys/class/dmi/id")) -> bool:
    """Return True if this machine's CPU flags or firmware indicate a hypervisor."""
    if (chosen := os.environ.get(VIRTUAL_ENV_VAR)) in {"0", "1"}:
        return chosen == "1"
    with contextlib.suppress(OSError):
        if "hypervisor" in cpuinfo.read_text().split():
            return True
        product = (firmware / "product_name").read_text().casefold()  # only x86 CPUs have the flag
        return any(word in product for word in ("virtual", "kvm", "qemu", "vmware", "compute engine"))
    return False
