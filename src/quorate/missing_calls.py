"""Give Python the system calls that it lacks if it was built for an old C library, as that of conda-forge is.

The kernel has these calls. They get their usual names, so that no other module, and no custom resource type, must know
which Python runs it. Every command loads this module, so `ctypes` is loaded only at the first call.
"""

import os
import sys

_PIDFD_SEND_SIGNAL, _PIDFD_OPEN = 424, 434
"""The numbers of the system calls. They are the same on all processors."""
_P_PIDFD, _MFD_CLOEXEC = 3, 1


def _call(function: str, *arguments: int | bytes) -> int:
    import ctypes

    words = (ctypes.c_long(one) if isinstance(one, int) else one for one in arguments)
    result: int = getattr(ctypes.CDLL(None, use_errno=True), function)(*words)
    if result < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return result


def pidfd_open(pid: int, flags: int = 0) -> int:
    """See `os.pidfd_open`."""
    return _call("syscall", _PIDFD_OPEN, pid, flags)


def pidfd_send_signal(descriptor: int, number: int) -> None:
    """See `signal.pidfd_send_signal`."""
    _call("syscall", _PIDFD_SEND_SIGNAL, descriptor, number, 0, 0)


def memfd_create(name: str, flags: int = _MFD_CLOEXEC) -> int:
    """See `os.memfd_create`."""
    return _call("memfd_create", os.fsencode(name), flags)


def add_missing_calls() -> None:
    """Add the calls to the modules `os` and `signal`."""
    vars(os).update(pidfd_open=pidfd_open, memfd_create=memfd_create, P_PIDFD=_P_PIDFD)
    # The module `signal` loads slowly. When it is loaded, it takes all names of `_signal`.
    for module in filter(None, (__import__("_signal"), sys.modules.get("signal"))):
        vars(module).update(pidfd_send_signal=pidfd_send_signal)
