"""Look up the Unix user that runs the web console. That user is never root."""

from __future__ import annotations

import os
import pwd
from typing import Final

CONSOLE_USER: Final = "quorate-console"
CONSOLE_FALLBACK_UID: Final = 65_530
"""The UID and GID to use if that user does not exist.

Neither Debian nor systemd assigns this ID. `nobody` is unsuitable: its other processes could read passwords from the
console's memory."""


def console_uid_and_gid() -> tuple[int, int]:
    """Return the UID and GID of the web console."""
    if os.geteuid() != 0:
        return os.geteuid(), os.getegid()
    try:
        user = pwd.getpwnam(CONSOLE_USER)
    except KeyError:
        return CONSOLE_FALLBACK_UID, CONSOLE_FALLBACK_UID
    return (user.pw_uid, user.pw_gid) if user.pw_uid and user.pw_gid else (CONSOLE_FALLBACK_UID, CONSOLE_FALLBACK_UID)
