"""Decide if a node may run programs without PID namespaces. Only test cluster nodes may."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Final

from quorate.runtime import file_status

WEAK_ISOLATION_MARKER: Final = "weak-isolation"
"""A file that the lab creates beside the root directory of a node, if the kernel refuses PID namespaces."""


def has_weak_isolation(environment: Mapping[str, str]) -> bool:
    """Return True if this is a test cluster node that may run resources without PID namespaces.

    The result is always False if the state directory resolves to /var/lib/quorate. So no environment variable, file or
    symlink can weaken the isolation of a production node.
    """
    if not (named := environment.get("QUORATE_LAB_MACHINE")):
        return False
    machine = Path(named).resolve()
    state = Path(environment.get("QUORATE_ROOT", "/"), "var/lib/quorate").resolve()
    is_installed = state == Path("/var/lib/quorate").resolve()
    return (
        not is_installed
        and state == machine / "root/var/lib/quorate"
        and file_status.exists(machine / WEAK_ISOLATION_MARKER)
    )
