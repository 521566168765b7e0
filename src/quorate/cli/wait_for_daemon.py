"""Waits for a local daemon that is still starting, so that a command does not fail with "no node runs here".

Other nodes can show a node as up shortly before its daemon opens the API socket. A script may send a command during
that gap.
"""

from __future__ import annotations

import socket
import time
from collections.abc import Callable
from pathlib import Path
from typing import Final

from quorate.node.config.paths import FilePaths
from quorate.node.hardening import is_locked
from quorate.runtime import file_status

START_TIMEOUT_S: Final = 10.0
POLL_INTERVAL_S: Final = 0.05


def wait_for_daemon(file_paths: FilePaths, *, pause: Callable[[float], None] = time.sleep) -> None:
    """If a node is starting on this machine, wait up to `START_TIMEOUT_S` until its daemon accepts connections."""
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
        return is_locked(file_paths.sentinel_lock) or (file_status.exists(file_paths.identity) and _is_unit_active())
    except PermissionError:
        return False  # a user without this permission uses a client context instead


def _is_unit_active() -> bool:
    """Return True if the systemd unit `quorate` is active or activating."""
    from quorate.runtime.child_programs import ChildProgram

    if not file_status.exists(Path("/run/systemd/system")):
        return False
    asked = ChildProgram(("systemctl", "is-active", "quorate"), timeout_s=START_TIMEOUT_S).run_blocking()
    return asked.output.strip() in {b"active", b"activating"}
