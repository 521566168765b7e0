"""Quorate works on a Python that was built for an old C library, and changes nothing in that Python."""

from __future__ import annotations

import subprocess
import sys

import pytest

WITHOUT_THE_CALLS = """
import os, signal
for name in ("pidfd_open", "memfd_create", "P_PIDFD", "pidfd_send_signal"):
    vars(os).pop(name, None), vars(signal).pop(name, None)
"""
CALLS = """
import subprocess
from quorate import _compat
child = subprocess.Popen(["sleep", "30"])
handle = _compat.pidfd_open(child.pid)
_compat.pidfd_send_signal(handle, signal.SIGKILL)
print(os.waitid(_compat.P_PIDFD, handle, os.WEXITED).si_status, os.write(_compat.memfd_create("test"), b"ab"))
try:
    _compat.pidfd_open(child.pid)
except ProcessLookupError:
    print("gone")
"""
PID_OF_A_THREAD = """
import threading
from quorate import _compat
done = threading.Event()
thread = threading.Thread(target=done.wait, daemon=True)
thread.start()
try:
    _compat.pidfd_open(thread.native_id)
except OSError as problem:
    print(type(problem).__name__)
"""
IMPORTS = """
import asyncio, builtins, http.client, json, logging, socket, ssl, subprocess, threading, time
watched = (asyncio, builtins, http.client, json, logging, os, signal, socket, ssl, subprocess, threading, time)
watched += (ssl.SSLContext, ssl.SSLSocket, socket.socket, http.client.HTTPResponse)
before = [dict(vars(one)) for one in watched]
import quorate.client, quorate.sdk.application, quorate.sdk.author, quorate.sdk.testing
quorate.client.Cluster, quorate.client.AsyncCluster
print([name for one, old in zip(watched, before) for name, now in vars(one).items() if old.get(name, old) is not now])
"""


def output_of(program: str) -> str:
    return subprocess.check_output((sys.executable, "-c", WITHOUT_THE_CALLS + program), text=True)


def test_own_calls_work_as_those_of_python_do() -> None:
    assert output_of(CALLS).split() == ["9", "2", "gone"]


@pytest.mark.parametrize("preparation", ["", WITHOUT_THE_CALLS], ids=["call of Python", "own call"])
def test_pid_that_a_thread_has_reused_counts_as_an_ended_process(preparation: str) -> None:
    printed = subprocess.check_output((sys.executable, "-c", preparation + PID_OF_A_THREAD), text=True)
    assert printed == "ProcessLookupError\n"


@pytest.mark.slow
def test_importing_the_client_and_the_sdk_patches_nothing_in_the_standard_library() -> None:
    assert output_of(IMPORTS) == "[]\n"
