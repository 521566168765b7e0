"""Take down a DRBD device, even while writes are blocked by an unreachable peer.

The device cannot be unmounted until I/O is resumed. But resuming could acknowledge writes that the new primary never
received. So this module first kills all processes that use the device.
"""

from __future__ import annotations

import contextlib
import errno
import os
import re
import selectors
import signal
import time
from pathlib import Path
from typing import Final

from quorate import _compat
from quorate.adapters.hidden_holders import iter_process_dirs
from quorate.files import drbd
from quorate.runtime import file_status

DRBDSETUP_TIMEOUT_S: Final = 10.0
IO_DRAIN_TIMEOUT_S: Final = 5.0
"""Seconds to wait for in-flight I/O. An abandoned request can still change the disk or memory."""
IO_DRAIN_POLL_INTERVAL_S: Final = 0.01
TAKE_DOWN_RETRY_DELAY_S: Final = 0.1


def fork_drbd_takedown(minor: int) -> int:
    """Take a DRBD device down in a forked child. Return the child's pidfd, or -1 if it is already down."""
    if drbd.is_stopped(minor):
        return -1
    child = os.fork()
    if child == 0:
        try:
            os.closerange(0, os.sysconf("SC_OPEN_MAX"))  # if the disk hangs, this process must not keep the sockets
            with contextlib.suppress(OSError):
                take_down_drbd_device(minor)
                os._exit(0)
            time.sleep(TAKE_DOWN_RETRY_DELAY_S)
        finally:  # otherwise this child would continue as a second sentinel
            os._exit(1)
    return _compat.pidfd_open(child)


def take_down_drbd_device(minor: int) -> None:
    """Take a DRBD device down. May raise OSError.

    If the device is in use, kill its users and detach the backing disk. The caller must retry once they have exited.
    """
    name, marks = drbd.resource_name(minor), drbd.marker_directory(minor)
    if (status := drbd.read_status(minor)) is None:
        if file_status.exists(drbd.PROC_DRBD):
            _drbdsetup("down", name)  # waits for an attach that was cancelled midway
        return
    if status.has_disk:
        (marks / drbd.DETACHED_MARKER).touch()
    if not status.is_standalone:
        refusal = _drbdsetup(*drbd.disconnect_arguments(minor))
        if (now := drbd.read_status(minor)) is not None and not now.is_standalone:
            raise OSError(errno.EBUSY, f"/dev/drbd{minor} is still connected: {refusal}")
    if status.is_primary and _drbdsetup("secondary", str(minor)):
        _drbdsetup("suspend-io", str(minor))  # no write begins after the search for users
        _kill_users(os.makedev(drbd.DRBD_MAJOR, minor))
        _wait_until_idle(minor)
        _drbdsetup("detach", str(minor), "--force")
        # With a disk that is still there, the waiting writes would succeed.
        if (left := drbd.read_status(minor)) is None or not left.has_disk:
            _drbdsetup("resume-io", str(minor))
            _wait_until_idle(minor)
        problem = "it still has its disk"
    else:
        problem = (
            "its disk hangs" if drbd.is_stuck_on_failed_disk(minor, status) else _drbdsetup("down", name)
        )  # that would wait
    if not drbd.is_stopped(minor):
        raise OSError(errno.EBUSY, f"/dev/drbd{minor} cannot be stopped: {problem}")


def _drbdsetup(*arguments: str) -> str:
    """Run drbdsetup. Return its error message, or "" on success."""
    with os.fdopen(_compat.memfd_create("drbdsetup"), "w+b") as output:
        outputs = [(os.POSIX_SPAWN_DUP2, output.fileno(), number) for number in (1, 2)]
        pid = os.posix_spawn(drbd.DRBDSETUP, (drbd.DRBDSETUP, *arguments), {}, file_actions=outputs, setsigmask=())  # noqa: TID251 - sentinel
        with os.fdopen(_compat.pidfd_open(pid), "rb") as handle, selectors.DefaultSelector() as end:
            end.register(handle, selectors.EVENT_READ)
            if not end.select(DRBDSETUP_TIMEOUT_S):
                _compat.pidfd_send_signal(handle.fileno(), signal.SIGKILL)  # noqa: TID251 - an own child
        status = os.waitpid(pid, 0)[1]  # no timeout: a late command could take down the next device
        output.seek(0)
        return (" ".join(output.read().decode(errors="replace").split()) or "drbdsetup has failed") if status else ""


def _wait_until_idle(minor: int) -> None:
    deadline_s = time.monotonic() + IO_DRAIN_TIMEOUT_S
    while (status := drbd.read_status(minor)) and status.local_requests and time.monotonic() < deadline_s:
        time.sleep(IO_DRAIN_POLL_INTERVAL_S)


def _kill_users(number: int) -> None:
    for process in iter_process_dirs():
        if int(process.name) in {1, os.getpid()}:
            continue
        with contextlib.suppress(OSError):  # the process has exited
            handle = _compat.pidfd_open(int(process.name))  # first, to guard against PID reuse
            try:
                if uses_device(process, number):
                    _compat.pidfd_send_signal(handle, signal.SIGKILL)  # noqa: TID251 - it uses the disk
            finally:
                os.close(handle)


def uses_device(process: Path, number: int) -> bool:
    """Return True if a process has the DRBD device, or a file on it, open or mapped.

    This never calls stat on open files, because they may be on a hung file server.
    """
    major, minor = os.major(number), os.minor(number)
    if b" %02x:%02x " % (major, minor) in (process / "maps").read_bytes():
        return True
    mounts = re.findall(rb"^(\d+) \d+ %d:%d " % (major, minor), (process / "mountinfo").read_bytes(), re.MULTILINE)
    for file in (process / "fd").iterdir():
        with contextlib.suppress(OSError):  # the file was closed
            details = (process / "fdinfo" / file.name).read_bytes() if mounts else b""
            if file.readlink() == Path(f"/dev/drbd{minor}") or any(b"mnt_id:\t%s\n" % one in details for one in mounts):
                return True
    return False
