"""Find the watchdogs that an installed node may arm, and load softdog. The search opens, and so arms, nothing."""

import os
from typing import Final

from quorate.adapters.kernel.own_kernel import NODE_UNIT, OwnKernel, SharedKernel
from quorate.adapters.kernel.watchdog import IPMI_PARAMETERS, driver_fault, has_ipmi_device, read_attribute
from quorate.runtime import file_status
from quorate.runtime.process_setup import tool_environment

SOFTDOG: Final = "softdog"
"""Stands for the device that this module creates, until it is loaded."""
_SOFTDOG_IDENTITY: Final = "Software Watchdog"
_CLASS: Final = "/sys/class/watchdog"
_MODPROBE: Final = "/sbin/modprobe"


def find_watchdogs(kernel: OwnKernel | SharedKernel, *, has_module: bool) -> dict[str, str]:
    """Return the watchdogs, best first, each with the reason why it cannot be armed, or with "".

    A timer in hardware comes first, because it also resets a kernel that hangs. With `has_module`, an earlier search
    has found the files of softdog, and this one waits for no disk.
    """
    if isinstance(kernel, SharedKernel):
        return {SOFTDOG: str(kernel)}
    if not kernel.is_installed:
        return {SOFTDOG: f"{NODE_UNIT} has not started it"}
    hardware, software = dict[str, str](), dict[str, str]()
    for name in sorted(path.name for path in file_status.glob(kernel.path(_CLASS), "watchdog*")):
        description, device = f"{_CLASS}/{name}", f"/dev/{name}"
        is_software = read_attribute(kernel, f"{description}/identity") == _SOFTDOG_IDENTITY
        fault = _state_fault(read_attribute(kernel, f"{description}/state")) or driver_fault(kernel, description)
        (software if is_software else hardware)[device] = fault and f"{device} {fault}"
    if has_ipmi_device(kernel) and file_status.exists(kernel.path("/dev/watchdog")):
        hardware["/dev/watchdog"] = (fault := driver_fault(kernel, IPMI_PARAMETERS)) and f"IPMI's watchdog {fault}"
    return hardware | (software or {SOFTDOG: _softdog_fault(kernel, has_module=has_module)})


def _state_fault(state: str) -> str:
    if not state:
        return "is not described in sysfs, so nobody can tell if it can be disarmed"
    return "" if state == "inactive" else "is used by another program"


def _softdog_fault(kernel: OwnKernel, *, has_module: bool) -> str:
    if read_attribute(kernel, "/proc/sys/kernel/modules_disabled") == "1":
        return "the kernel loads no further module, such as softdog (kernel.modules_disabled)"
    if has_module:
        return ""
    release = read_attribute(kernel, "/proc/sys/kernel/osrelease")
    if not any(file_status.glob(kernel.path(f"/lib/modules/{release}/kernel/drivers/watchdog"), "softdog.ko*")):
        return f"the module softdog is not installed for the kernel {release}"
    return "" if file_status.is_file(kernel.path(_MODPROBE)) else f"{_MODPROBE} is missing"


def start_loading_softdog(kernel: OwnKernel) -> int:
    """Start modprobe, and return its PID. The module arms nothing by itself. May raise OSError."""
    if not kernel.is_installed:
        raise PermissionError(f"{NODE_UNIT} has not started this node")
    argv = ("modprobe", SOFTDOG, "soft_noboot=0", "nowayout=0")  # these override the options in modprobe.d
    return os.posix_spawn(kernel.path(_MODPROBE), argv, tool_environment(), setsigmask=())  # noqa: TID251 - sentinel
