"""Detects whether a lab (a test cluster) can use namespaces on this host, by trying to create them.

Checking the UID is not enough: root in a container may be unable to create namespaces, while other users often can.
"""

from __future__ import annotations

import functools
import os
import subprocess
import tempfile
from pathlib import Path
from typing import Final

from quorate.files.mounts import is_root_mount_shared
from quorate.lab import cgroup

_CAP_NET_ADMIN: Final = 12
_TIMEOUT_S: Final = 60.0


def can_use_namespaces() -> bool:
    """Return True if each node of a lab can have its own network, mounts, disk and cgroup."""
    return not namespaces_unavailable_reason()


@functools.cache
def namespaces_unavailable_reason() -> str:
    """Return the reason why a lab cannot use namespaces on this host, or "" if it can."""
    if os.geteuid() != 0:
        return "you are not root"
    if not _can_unshare("--net", "--uts", "--ipc", "--mount-proc"):
        return "namespaces are forbidden here"
    effective = Path("/proc/self/status").read_text().partition("CapEff:")[2].split()[0]
    if not int(effective, 16) >> _CAP_NET_ADMIN & 1:
        return "the capability CAP_NET_ADMIN is missing"
    if not _can_create_cgroup():
        return "cgroup v2 is missing or read-only"
    try:
        os.close(os.open("/dev/loop-control", os.O_RDWR))
    except OSError:
        return "loop devices are not available"
    return ""


@functools.cache
def can_use_pid_namespaces() -> bool:
    """Return True if the current user can create the PID namespaces that sandbox resources."""
    user = ["--map-current-user"] if os.geteuid() else []
    return _can_unshare(*user, *(["--mount-proc"] if is_root_mount_shared() else []))


def _can_unshare(*options: str) -> bool:
    argv = ("unshare", "--pid", "--fork", *options, "true")
    try:
        return subprocess.run(argv, capture_output=True, check=False, timeout=_TIMEOUT_S).returncode == 0
    except FileNotFoundError:
        return False


def _can_create_cgroup() -> bool:
    if (root := cgroup.find_root()) is None:
        return False
    try:
        Path(tempfile.mkdtemp(prefix="quorate-probe-", dir=root)).rmdir()
    except OSError:
        return False
    return True
