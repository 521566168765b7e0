"""Command lines that start Quorate's processes.

`python -m` puts the working directory first in `sys.path`, so a user who can write there could make root import a rogue
module. To prevent that, each child gets Python's `-P` option, or `-I` if the parent runs in isolated mode.
"""

from __future__ import annotations

import sys
from typing import Final

RESTART_EXIT_STATUS: Final = 6
"""The exit status with which a node requests a restart from its supervisor.

It must match `RestartForceExitStatus` in quorate.service."""


def python_module_argv(name: str, *arguments: str) -> tuple[str, ...]:
    """Return the command line that runs a module of this package."""
    return (sys.executable, "-I" if sys.flags.isolated else "-P", "-m", name, *arguments)


def start_command_hint(unit: str = "quorate", without_systemd: str = "quorate node run") -> str:
    """Return the command that starts Quorate: `systemctl` for a packaged install, else `without_systemd`."""
    return f"systemctl enable --now {unit}" if sys.flags.isolated else without_systemd
