"""Decide if a node may run programs without PID namespaces. Only a node of a lab on loopback may (decision 0307)."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Final

MARKER: Final = "weak-isolation"
"""A file that the lab creates beside the root directory of a node, if the kernel refuses PID namespaces."""


def has_weak_isolation(environment: Mapping[str, str]) -> bool:
    """Return True if this is the environment of a lab node that has the marker.

    The state of the node must really be in the lab. An installed node has it in /var/lib/quorate, so no variable,
    file or symlink gives that node weak isolation.
    """
    if not (named := environment.get("QUORATE_LAB_MACHINE")):
        return False
    machine = Path(named).resolve()
    state = Path(environment.get("QUORATE_ROOT", "/"), "var/lib/quorate").resolve()
    is_installed = state == Path("/var/lib/quorate").resolve()
    return not is_installed and state == machine / "root/var/lib/quorate" and (machine / MARKER).exists()
