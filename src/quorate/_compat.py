"""Add the pidfd and memfd functions that Python lacks if it was built against an old libc.

The polyfills are patched into `os` and `signal` under the standard names, so other modules call them as usual.
"""

import os
import sys

_PIDFD_SEND_SIGNAL, _PIDFD_OPEN = 424, 434
"""Syscall numbers, which are the same on all architectures."""
_P_PIDFD, _MFD_CLOEXEC = 3, 1


def _call(function: str, *arguments: int | bytes) -> int:
    import ctypes

    converted = (ctypes.c_long(one) if isinstance(one, int) else one for one in arguments)
    result: int = getattr(ctypes.CDLL(None, use_errno=True), function)(*converted)
    if result < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return result


def pidfd_open(pid: int, flags: int = 0) -> int:
    """Return a file descriptor that refers to a process, like `os.pidfd_open`."""
    return _call("syscall", _PIDFD_OPEN, pid, flags)


def pidfd_send_signal(descriptor: int, number: int) -> None:
    """Send a signal to the process of a pidfd, like `signal.pidfd_send_signal`."""
    _call("syscall", _PIDFD_SEND_SIGNAL, descriptor, number, 0, 0)


def memfd_create(name: str, flags: int = _MFD_CLOEXEC) -> int:
    """Create an anonymous in-memory file, like `os.memfd_create`."""
    return _call("memfd_create", os.fsencode(name), flags)


def install_polyfills() -> None:
    """Patch the pidfd and memfd functions into the `os` and `signal` modules."""
    vars(os).update(pidfd_open=pidfd_open, memfd_create=memfd_create, P_PIDFD=_P_PIDFD)
    # `signal` is slow to import, and copies all names from `_signal` when it is.
    for module in filter(None, (__import__("_signal"), sys.modules.get("signal"))):
        vars(module).update(pidfd_send_signal=pidfd_send_signal)
