"""ctypes wrappers for system calls: clone, prctl, capset, unshare, setns, mount.

All functions raise OSError on failure. Unlike the errors of `os`, these name the call.
"""

from __future__ import annotations

import contextlib
import ctypes
import errno
import os
import signal
import time
from collections.abc import Iterable, Iterator
from typing import Final

CLONE_NEWNS: Final = 0x0002_0000
CLONE_NEWUSER: Final = 0x1000_0000
CLONE_NEWPID: Final = 0x2000_0000
CLONE_NEWNET: Final = 0x4000_0000
MS_RDONLY: Final = 1
MS_NOSUID: Final = 2
MS_NODEV: Final = 4
MS_NOEXEC: Final = 8
MS_REMOUNT: Final = 32
MS_BIND: Final = 4096
MS_REC: Final = 16384
MS_PRIVATE: Final = 1 << 18
MS_SLAVE: Final = 1 << 19

_CLONE_PARENT: Final = 0x8000
_CLONE_CALL: Final = {"x86_64": 56, "aarch64": 220}
"""The syscall number of `clone`, by CPU architecture."""
_MNT_DETACH: Final = 2
_TIMER_ABSTIME: Final = 1
_PR_SET_PDEATHSIG: Final = 1
_PR_GET_PDEATHSIG: Final = 2
_PR_CAPBSET_DROP: Final = 24
_PR_SET_TIMERSLACK: Final = 29
_PR_SET_CHILD_SUBREAPER: Final = 36
_PR_SET_NO_NEW_PRIVS: Final = 38
_CAPABILITY_HEADER: Final = (0x2008_0522, 0)
"""The header for capget and capset: version 3 of the format, and 0 for the calling thread."""
_LIBRARY = ctypes.CDLL(None, use_errno=True)


def _raise_on_error(result: int, call: str) -> None:
    if result == -1:
        number = ctypes.get_errno()
        raise OSError(number, f"{call}: {os.strerror(number)}")


def set_parent_death_signal(signal_number: int) -> None:
    """Set the parent-death signal (prctl(2)). Call this after any UID change, which would clear the signal."""
    _raise_on_error(_LIBRARY.prctl(_PR_SET_PDEATHSIG, signal_number, 0, 0, 0), "prctl")


def get_parent_death_signal() -> int:
    """Return the parent-death signal, or 0 if none is set."""
    number = ctypes.c_int()
    _raise_on_error(_LIBRARY.prctl(_PR_GET_PDEATHSIG, ctypes.byref(number), 0, 0, 0), "prctl")
    return number.value


def become_subreaper() -> None:
    """Make this process the parent of all orphans among its descendants."""
    _raise_on_error(_LIBRARY.prctl(_PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0), "prctl")


def set_no_new_privs() -> None:
    """Set no_new_privs, so that setuid bits and file capabilities grant nothing from now on."""
    _raise_on_error(_LIBRARY.prctl(_PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0), "prctl")


def set_timer_slack(slack_us: int) -> None:
    """Set the timer slack of this process and its children, in microseconds."""
    _raise_on_error(_LIBRARY.prctl(_PR_SET_TIMERSLACK, 1000 * slack_us, 0, 0, 0), "prctl")


def create_timerfd(after_s: float) -> int:
    """Create a one-shot timerfd. `after_s` must be greater than 0 and less than 1."""
    descriptor: int = _LIBRARY.timerfd_create(time.CLOCK_MONOTONIC, os.O_CLOEXEC)
    _raise_on_error(descriptor, "timerfd_create")
    once = (ctypes.c_long * 4)(0, 0, 0, round(after_s * 1e9))
    _raise_on_error(_LIBRARY.timerfd_settime(descriptor, 0, once, None), "timerfd_settime")
    return descriptor


@contextlib.contextmanager
def kill_deadline(boot_time_s: float) -> Iterator[None]:
    """Have the kernel SIGKILL this process if it is still in the `with` block at `boot_time_s` (CLOCK_BOOTTIME).

    No code in the block can run after the deadline, even if the process is suspended and resumed.
    """
    event = (ctypes.c_int * 16)(0, 0, signal.SIGKILL)  # struct sigevent: a value of 8 bytes, the signal, SIGEV_SIGNAL
    timer_id = ctypes.c_void_p()
    _raise_on_error(_LIBRARY.timer_create(time.CLOCK_BOOTTIME, event, ctypes.byref(timer_id)), "timer_create")
    try:
        once = (ctypes.c_long * 4)(0, 0, *divmod(int(boot_time_s * 1e9), 10**9))
        _raise_on_error(_LIBRARY.timer_settime(timer_id, _TIMER_ABSTIME, once, None), "timer_settime")
        yield
    finally:
        _LIBRARY.timer_delete(timer_id)


def drop_bounding_capabilities(numbers: Iterable[int]) -> None:
    """Drop capabilities from the bounding set, which affects every program executed from now on."""
    for number in numbers:
        _raise_on_error(_LIBRARY.prctl(_PR_CAPBSET_DROP, number, 0, 0, 0), "prctl")


def drop_capabilities(numbers: Iterable[int]) -> None:
    """Drop capabilities from this thread and its future threads. A program executed as root regains them."""
    header = (ctypes.c_uint32 * 2)(*_CAPABILITY_HEADER)
    sets = (ctypes.c_uint32 * 6)()  # effective, permitted, inheritable: the lower 32 bits of each, then the upper ones
    _raise_on_error(_LIBRARY.capget(header, sets), "capget")
    for number in numbers:
        for kind in range(3):
            sets[3 * (number // 32) + kind] &= ~(1 << number % 32)
    _raise_on_error(_LIBRARY.capset(header, sets), "capset")


def fork_sibling(namespaces: int) -> int:
    """Clone a sibling (CLONE_PARENT) into new namespaces. Return 0 in the child, else the child's PID.

    This bypasses the fork handlers of libc and Python. So the caller must be single-threaded, and the child must exec
    soon.
    """
    number = _CLONE_CALL.get(os.uname().machine)
    if number is None:
        raise OSError(errno.ENOSYS, f"clone: the number of this call is unknown for {os.uname().machine}")
    flags = ctypes.c_ulong(_CLONE_PARENT | namespaces | signal.SIGCHLD)
    # PyDLL keeps the GIL. With CDLL, the child could wait forever to reacquire it.
    pid: int = ctypes.PyDLL(None, use_errno=True).syscall(number, flags, None, None, None, None)
    _raise_on_error(pid, "clone")
    return pid


def unshare(flags: int) -> None:
    """Move this process into new namespaces. CLONE_NEWPID affects only future children."""
    _raise_on_error(_LIBRARY.unshare(flags), "unshare")


def enter_namespace(descriptor: int, kind: int) -> None:
    """Call setns(2). CLONE_NEWPID affects only future children."""
    _raise_on_error(_LIBRARY.setns(descriptor, kind), "setns")


def mount(source: str, target: str, kind: str, flags: int) -> None:
    """Mount a file system, or change how a mount is propagated."""
    result = _LIBRARY.mount(source.encode(), target.encode(), kind.encode(), ctypes.c_ulong(flags), None)
    _raise_on_error(result, "mount")


def pivot_root(directory: str) -> None:
    """Pivot the root of the mount namespace to a mount point, and detach the old root."""
    os.chdir(directory)
    _raise_on_error(_LIBRARY.pivot_root(b".", b"."), "pivot_root")
    _raise_on_error(_LIBRARY.umount2(b".", _MNT_DETACH), "umount2")
    os.chdir("/")
