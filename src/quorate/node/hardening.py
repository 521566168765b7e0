"""Protect the sentinel (the node's supervisor process) from running out of memory, CPU time and file descriptors.

This module also provides the sentinel's logging and single-instance lock.
"""

from __future__ import annotations

import contextlib
import ctypes
import fcntl
import os
import resource
import sys
import time
from collections.abc import Mapping
from datetime import UTC, datetime
from pathlib import Path
from typing import Final

from quorate.model.text.formatting import printable_text
from quorate.runtime.process_setup import try_raise_priority

_MCL_CURRENT: Final = 1
_MCL_FUTURE: Final = 2
_MCL_ONFAULT: Final = 4

OPEN_FILES_LIMIT: Final = 65536
"""The sentinel's RLIMIT_NOFILE, which its children inherit.

The sentinel needs a descriptor for each resource process, and for each connection to a resource host or the daemon."""

LOCK_RETRY_INTERVAL_S: Final = 0.05
"""Seconds between attempts to lock a file, because `flock` has no timeout."""


def log(text: str, process_name: str = "sentinel") -> None:
    """Log one line with the UTC time, the process name and the text.

    Control characters are neutralized, because names in the text may come from other machines.
    """
    stamp = datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%S.%f")[:-3]
    try:
        sys.stderr.write(f"{stamp}Z {process_name}: {printable_text(text)}\n")
        sys.stderr.flush()
    except OSError:
        pass  # a full disk or a closed terminal must not crash the node


class DeduplicatingLogger:
    """Logs a persistent problem once, instead of after every failed attempt."""

    def __init__(self, process_name: str = "sentinel") -> None:
        self._process_name = process_name
        self._logged: dict[str, str] = {}

    def report(self, what: str, problem: OSError) -> None:
        """Log an error of the operation named `what`, unless it repeats the last one logged for it."""
        if self._logged.get(what) != str(problem):
            log(f"{what}: {problem}", self._process_name)
        self._logged[what] = str(problem)

    def clear(self, what: str) -> None:
        """Forget the last error of the operation named `what`, so that a recurrence is logged again."""
        self._logged.pop(what, None)


def acquire_process_lock(path: Path, timeout_s: float) -> int | None:
    """Lock a file until this process exits. Return its descriptor, or None if it is still locked after `timeout_s`."""
    path.parent.mkdir(parents=True, exist_ok=True)
    # The kernel releases the lock when this process exits.
    descriptor = os.open(path, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
    if lock_with_timeout(descriptor, timeout_s):
        return descriptor
    os.close(descriptor)
    return None


def lock_with_timeout(descriptor: int, timeout_s: float) -> bool:
    """Lock an open file or directory. Return False if another process still holds the lock after `timeout_s`.

    This function polls, because `flock` has no timeout.
    """
    deadline_s = time.monotonic() + timeout_s
    while True:
        try:
            fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            if time.monotonic() >= deadline_s:
                return False
            time.sleep(LOCK_RETRY_INTERVAL_S)
        else:
            return True


def is_locked(path: Path) -> bool:
    """Return True if a process has locked the file with `acquire_process_lock`."""
    try:
        descriptor = os.open(path, os.O_RDONLY | os.O_CLOEXEC)
    except FileNotFoundError:
        return False
    try:
        fcntl.flock(descriptor, fcntl.LOCK_SH | fcntl.LOCK_NB)
    except BlockingIOError:
        return True
    finally:
        os.close(descriptor)
    return False


def drop_priority() -> None:
    """Drop to normal scheduling priority. `harden` restores the real-time priority."""
    with contextlib.suppress(OSError):  # an unprivileged process may be unable to change its scheduling
        os.sched_setscheduler(0, os.SCHED_OTHER, os.sched_param(0))
        os.setpriority(os.PRIO_PROCESS, 0, 0)


def harden(options: Mapping[str, object]) -> None:
    """Protect this process from running out of memory, CPU time and descriptors. `options` come from node.toml.

    Lock its memory, use real-time scheduling, raise the open-file limit, and opt out of the OOM killer. A measure that
    fails is logged, and the others are still applied.
    """
    realtime_priority = int(str(options.get("realtime_priority", 10)))
    if options.get("lock_memory", True) and ctypes.CDLL(None).mlockall(_MCL_CURRENT | _MCL_FUTURE | _MCL_ONFAULT) != 0:
        log(
            "memory cannot be locked (CAP_IPC_LOCK is missing); if the sentinel is swapped out, this node may "
            "lose its lease"
        )
    if realtime_priority > 0:
        try:
            os.sched_setscheduler(0, os.SCHED_RR | os.SCHED_RESET_ON_FORK, os.sched_param(min(realtime_priority, 99)))
        except OSError:
            log("no real-time priority (CAP_SYS_NICE is missing); heartbeats may be late if this machine is busy")
    if not try_raise_priority():
        log(
            "the daemon and etcd have no priority (CAP_SYS_NICE is missing); a single node may lose its lease "
            "if the machine is busy"
        )
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (max(soft, min(hard, OPEN_FILES_LIMIT)), hard))
    try:
        Path("/proc/self/oom_score_adj").write_text("-1000")
    except OSError:
        log("the out-of-memory score cannot be lowered (CAP_SYS_RESOURCE is missing); the kernel may kill the sentinel")
