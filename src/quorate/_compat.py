"""System calls that Python lacks. Some are missing only with an old libc, as in the Python of the package.

Lint refuses the names of `os` and `signal` everywhere else.
"""

import errno
import os
import signal
from collections.abc import Callable
from typing import Final

_PIDFD_SEND_SIGNAL, _PIDFD_OPEN = 424, 434
"""Syscall numbers, which are the same on all architectures."""
_MFD_CLOEXEC: Final = 1
_FALLOC_FL_COLLAPSE_RANGE: Final = 8
P_PIDFD: Final = 3


def _call(function: str, *arguments: int | bytes) -> int:
    import ctypes

    converted = (ctypes.c_long(one) if isinstance(one, int) else one for one in arguments)
    result: int = getattr(ctypes.CDLL(None, use_errno=True), function)(*converted)
    if result < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return result


_pidfd_open: Callable[[int], int] = vars(os).get("pidfd_open", lambda pid: _call("syscall", _PIDFD_OPEN, pid, 0))
pidfd_send_signal: Callable[[int, int], object] = vars(signal).get(
    "pidfd_send_signal", lambda descriptor, number: _call("syscall", _PIDFD_SEND_SIGNAL, descriptor, number, 0, 0)
)
memfd_create: Callable[[str], int] = vars(os).get(
    "memfd_create", lambda name: _call("memfd_create", os.fsencode(name), _MFD_CLOEXEC)
)


def pidfd_open(pid: int) -> int:
    """Return a pidfd for a process. Raise ProcessLookupError if no process has this PID. May raise OSError.

    The kernel's error is not always ESRCH. It is EINVAL or ENOENT, depending on the kernel's version, if a thread has
    reused the PID, or if the process is just being reaped.
    """
    try:
        return _pidfd_open(pid)
    except OSError as problem:
        if problem.errno in {errno.EINVAL, errno.ENOENT}:
            raise ProcessLookupError(errno.ESRCH, os.strerror(errno.ESRCH)) from problem
        raise


def collapse_range(descriptor: int, offset: int, length: int) -> None:
    """Remove whole blocks from a file, atomically. No Python has this call. May raise OSError."""
    _call("fallocate", descriptor, _FALLOC_FL_COLLAPSE_RANGE, offset, length)
