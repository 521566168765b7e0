"""Notice what a server survives, but must not do: block its event loop, or have an error in a task.

Each finding is appended to the file that the variable `FINDINGS` names. Only the CPU time of the loop's own
thread counts, so a busy machine causes no finding. The limit grows while coverage is measured.
"""

from __future__ import annotations

import asyncio
import contextlib
import functools
import gc
import inspect
import logging
import os
import subprocess
import sys
import threading
import time
import traceback
from collections.abc import Callable
from types import FrameType
from typing import Any, override

FINDINGS = "QUORATE_TEST_HIDDEN_FAULTS"
SLOWDOWN = "QUORATE_TEST_SLOWDOWN"
"""`./test` sets this variable on a slow machine."""
LONGEST_CALLBACK_S = 0.5
"""The sentinel kills a daemon that makes no progress for about a second."""

_PRODUCT = "/src/quorate/"
_NO_SERVERS = ("cli/", "lab/", "client/", "node/setup/", "sdk/testing", "api/worker_jobs")
"""The command line and worker processes may block their event loops, because each loop runs only one job."""
_ON_PURPOSE = ("resource_host/type_limits", "resource_host/watchdog_thread")
"""No code of a type may run while its processes are killed, or while the host waits to be frozen."""
_DIRECTORIES_ON_DISKS = ("/var/lib/quorate/", "/var/log/quorate/", "/etc/quorate/")


def slowdown() -> int:
    """Return how many times longer Python code can take in this thread: on a slow machine, or under coverage."""
    return int(os.environ.get(SLOWDOWN, "1")) * (1 if sys.gettrace() is None else 5)


def _note(finding: str) -> None:
    with contextlib.suppress(OSError, KeyError):  # a process of another user, or with another environment
        file = os.open(os.environ[FINDINGS], os.O_WRONLY | os.O_APPEND)
        os.write(file, f"{finding}\n".encode())
        os.close(file)


def _is_server_code(file: str) -> bool:
    _, found, module = file.rpartition(_PRODUCT)
    return bool(found) and not module.startswith(_NO_SERVERS)


def _places_in_loop() -> list[str]:
    """Return the present calls of server code, if it runs as a coroutine or as a callback of the event loop.

    A test may call a blocking function of the product from its own coroutine.
    """
    if asyncio._get_running_loop() is None:
        return []
    places, is_driven, inner_is_server = [], False, False
    frame: FrameType | None = sys._getframe(1)
    while frame is not None:
        code = frame.f_code
        if code.co_filename.startswith("<frozen importlib"):
            return []  # the limit for CPU time finds a large import
        if _is_server_code(code.co_filename):
            places.append(f"{code.co_filename.rpartition(_PRODUCT)[2]}:{frame.f_lineno} {code.co_name}")
            is_driven |= bool(code.co_flags & (inspect.CO_COROUTINE | inspect.CO_ASYNC_GENERATOR))
        elif "/tests/" in code.co_filename and code.co_filename != __file__ and not places:
            return []  # a fake in memory, or another helper of a test
        is_driven |= code is _RUN_CALLBACK.__code__ and inner_is_server
        inner_is_server = _is_server_code(code.co_filename)
        frame = frame.f_back
    return places if is_driven else []


def _waits(what: str) -> None:
    if (places := _places_in_loop()) and not places[0].startswith(_ON_PURPOSE):
        _note(f"the event loop waits for {what}: {' < '.join(places[:4])}")


def _noticing(function: Callable[..., Any], what: str) -> Callable[..., Any]:
    @functools.wraps(function)
    def noticed(*arguments: Any, **named: Any) -> Any:
        _waits(what)
        return function(*arguments, **named)

    return noticed


def _audit(event: str, arguments: tuple[Any, ...]) -> None:
    if event == "subprocess.Popen" and any(place.endswith("run_blocking") for place in _places_in_loop()):
        _waits("a program")
    is_write = event == "open" and arguments[2] & (os.O_WRONLY | os.O_RDWR)  # reads come from the cache
    if is_write and any(directory in str(arguments[0]) for directory in _DIRECTORIES_ON_DISKS):
        _waits(f"the disk of {arguments[0]}")


class _Collections(threading.local):
    """Adds up the time of the garbage collector in each thread. In a test process, other tests have caused it."""

    total_s = 0.0

    def __call__(self, phase: str, _: object) -> None:
        self.total_s += time.thread_time() * (1 if phase == "stop" else -1)


_RUN_CALLBACK = asyncio.Handle._run
_collections = _Collections()


def _run_callback(handle: asyncio.Handle) -> None:
    callback = handle._callback
    began_s = time.thread_time() - _collections.total_s
    _RUN_CALLBACK(handle)
    if (took_s := time.thread_time() - _collections.total_s - began_s) > LONGEST_CALLBACK_S * slowdown():
        task = getattr(callback, "__self__", None)
        code = getattr(task.get_coro(), "cr_code", None) if isinstance(task, asyncio.Task) else None
        code = code or getattr(callback, "__code__", None)
        if code is not None and _is_server_code(code.co_filename):
            name = task.get_name() if isinstance(task, asyncio.Task) else ""
            _note(f"a callback of the event loop took {took_s:.2f} s of processor time: {code.co_qualname} {name}")


class _TaskErrors(logging.Filter):
    @override
    def filter(self, record: logging.LogRecord) -> bool:
        error = record.exc_info[1] if record.exc_info else None
        if not getattr(error, "is_on_purpose", False):
            _note(f"{record.getMessage()}:\n{''.join(traceback.format_exception(error))}")
        return True


def install() -> None:
    """Begin to watch this process."""
    asyncio.Handle._run = _run_callback
    for name in ("fsync", "fdatasync", "sync"):
        setattr(os, name, _noticing(getattr(os, name), "a disk"))
    time.sleep = _noticing(time.sleep, "a pause")
    subprocess.Popen.communicate = _noticing(subprocess.Popen.communicate, "a program")
    sys.addaudithook(_audit)
    gc.callbacks.append(_collections)
    logging.getLogger("quorate.tasks").addFilter(_TaskErrors())
