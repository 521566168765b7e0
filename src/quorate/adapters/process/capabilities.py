"""The capabilities(7) that Quorate's processes drop."""

from __future__ import annotations

from typing import Final

_NET_BIND_SERVICE: Final = 10

UNNEEDED_CAPABILITIES: Final = frozenset(
    {
        16,  # SYS_MODULE: load kernel modules. The kernel still loads what a mount or a packet filter needs.
        20,  # SYS_PACCT: process accounting
        22,  # SYS_BOOT: reboot. The watchdog resets a machine without this capability.
        25,  # SYS_TIME: set the clock
        26,  # SYS_TTY_CONFIG: configure terminals
        30,  # AUDIT_CONTROL: change audit rules
        32,  # MAC_OVERRIDE: override Smack
        34,  # SYSLOG: read and clear the kernel log
        35,  # WAKE_ALARM: wake the machine from sleep
        36,  # BLOCK_SUSPEND: keep the machine from sleeping
        37,  # AUDIT_READ: read the audit log
        38,  # PERFMON: measure other processes
        39,  # BPF: load BPF programs
        40,  # CHECKPOINT_RESTORE: choose process ids
    }
)
"""Capabilities that the daemon, fence agents and resource hosts never need.

They keep SYS_PTRACE, to read the executable and the working directory of other processes.
"""
ETCD_DROPPED_CAPABILITIES: Final = frozenset(range(64)) - {_NET_BIND_SERVICE}
"""Capabilities dropped for etcd. It keeps only NET_BIND_SERVICE, because node.toml may set ports below 1024."""
