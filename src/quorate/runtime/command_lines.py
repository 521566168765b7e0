"""Command lines that start Quorate's processes.

`python -m` puts the working directory first in `sys.path`, so a user who can write there could make root import a rogue
module. The options `-P` and `-I` prevent that. A child gets `-I` if its parent has it, as in the Debian package, and
otherwise `-P`.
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
    """Return the start command to suggest: systemctl in a package installation, or else `without_systemd`."""
    return f"systemctl enable --now {unit}" if sys.flags.isolated else without_systemd
