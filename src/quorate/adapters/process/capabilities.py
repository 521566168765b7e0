"""The capabilities of root that parts of Quorate do not need (capabilities(7)).

This module imports only the standard library, because the sentinel loads it.
"""

from __future__ import annotations

from typing import Final

_NET_BIND_SERVICE: Final = 10

NEVER_NEEDED: Final = frozenset(
    {
        16,  # SYS_MODULE: load kernel modules. The kernel still loads what a mount or a packet filter needs.
        20,  # SYS_PACCT: process accounting
        22,  # SYS_BOOT: reboot. The watchdog resets a machine without this capability.
        25,  # SYS_TIME: set the clock
        26,  # SYS_TTY_CONFIG: configure terminals
        30,  # AUDIT_CONTROL: change the rules of the audit
        32,  # MAC_OVERRIDE: ignore the rules of Smack
        34,  # SYSLOG: read and clear the messages of the kernel
        35,  # WAKE_ALARM: wake the machine from sleep
        36,  # BLOCK_SUSPEND: keep the machine from sleeping
        37,  # AUDIT_READ: read the audit
        38,  # PERFMON: measure other processes
        39,  # BPF: load programs into the kernel
        40,  # CHECKPOINT_RESTORE: choose process ids
    }
)
"""The capabilities for system calls that neither the service, nor a fence agent, nor a resource host makes.

They keep SYS_PTRACE, to read the executable and the working directory of other processes (decision 0298).
"""
NOT_FOR_THE_DATABASE: Final = frozenset(range(64)) - {_NET_BIND_SERVICE}
"""The capabilities that are taken from the member of the cluster database. The member keeps only the capability to use
ports below 1024, because node.toml may choose such ports."""
