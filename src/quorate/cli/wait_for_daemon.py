"""Waits while the local daemon is starting, so that a command does not report that no node runs here.

Other nodes see a starting node shortly before it accepts commands, because it opens its sockets only when its lease is
safe. A command that a script sends at that moment must still reach the cluster.
"""

from __future__ import annotations

import socket
import time
from collections.abc import Callable
from pathlib import Path
from typing import Final

from quorate.node.config.paths import FilePaths
from quorate.node.hardening import is_locked

START_TIMEOUT_S: Final = 10.0
POLL_INTERVAL_S: Final = 0.05


def wait_for_daemon(file_paths: FilePaths, *, pause: Callable[[float], None] = time.sleep) -> None:
    """Wait until the local daemon accepts connections, at most `START_TIMEOUT_S`, if a node runs here."""
    attempts = 0
    while (
        not _listens(file_paths.daemon_socket)
        and attempts * POLL_INTERVAL_S < START_TIMEOUT_S
        and _node_runs(file_paths)
    ):
        attempts += 1
        pause(POLL_INTERVAL_S)


def _listens(path: Path) -> bool:
    with socket.socket(socket.AF_UNIX, socket.SOCK_STREAM) as connection:
        try:
            connection.connect(str(path))
        except PermissionError:
            return True  # the socket exists, and the request itself will fail with the reason
        except OSError:
            return False
    return True


def _node_runs(file_paths: FilePaths) -> bool:
    try:
        return is_locked(file_paths.sentinel_lock) or (file_paths.identity.exists() and _is_unit_active())
    except PermissionError:
        return False  # a user without this permission uses a client context instead


def _is_unit_active() -> bool:
    """Covers the time before the sentinel has its lock: after `systemctl start`, a crash or a drill."""
    from quorate.runtime.child_programs import ChildProgram

    if not Path("/run/systemd/system").exists():
        return False
    asked = ChildProgram(("systemctl", "is-active", "quorate"), timeout_s=START_TIMEOUT_S).run_blocking()
    return asked.output.strip() in {b"active", b"activating"}
