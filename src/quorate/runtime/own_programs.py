"""Command lines that start the package's own programs.

`python -m` looks for every module in the working folder first. A user who can write there could make root run a module
with the name of one that is needed. `-P` leaves that folder out. `-I` also ignores PYTHONPATH. The Debian
package starts every command with `-I`, and so all processes that this command starts.
"""

from __future__ import annotations

import sys
from typing import Final

RESTART_STATUS: Final = 6
"""The exit status with which a node asks the program that started it to start it again.

`RestartForceExitStatus` in quorate.service has the same number.
"""


def python_module(name: str, *arguments: str) -> tuple[str, ...]:
    """Return the command line that runs a module of this package."""
    return (sys.executable, "-I" if sys.flags.isolated else "-P", "-m", name, *arguments)


def start_command(unit: str = "quorate", without_systemd: str = "quorate node run") -> str:
    """Return the command that starts the node, or another service, of this machine. The package has units for this."""
    return f"systemctl enable --now {unit}" if sys.flags.isolated else without_systemd
