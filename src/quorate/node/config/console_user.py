"""Find the user that runs the web console. It is never root (decision 0180).

The sentinel loads this module, so this module uses only Python's standard library.
"""

from __future__ import annotations

import os
import pwd
from typing import Final

CONSOLE_USER: Final = "quorate-console"
"""The Debian package makes this user."""
NAMELESS_ID: Final = 65_530
"""The number of the user and of its group on a machine without that user.

Neither Debian nor systemd gives this number to anybody. `nobody` would not do: its other programs could read passwords
in the memory of the console.
"""


def console_ids() -> tuple[int, int]:
    """Return the numbers of the user that runs the web console, and of its group."""
    if os.geteuid() != 0:
        return os.geteuid(), os.getegid()
    try:
        user = pwd.getpwnam(CONSOLE_USER)
    except KeyError:
        return NAMELESS_ID, NAMELESS_ID
    return (user.pw_uid, user.pw_gid) if user.pw_uid and user.pw_gid else (NAMELESS_ID, NAMELESS_ID)
