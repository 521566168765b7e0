"""A Python that was built for an old C library gets the system calls that it lacks."""

from __future__ import annotations

import subprocess
import sys

WITHOUT_THE_CALLS = """
import _signal, os
del os.pidfd_open, os.memfd_create, os.P_PIDFD, _signal.pidfd_send_signal
import quorate, signal, subprocess
child = subprocess.Popen(["sleep", "30"])
handle = os.pidfd_open(child.pid)
signal.pidfd_send_signal(handle, signal.SIGKILL)
print(os.waitid(os.P_PIDFD, handle, os.WEXITED).si_status, os.write(os.memfd_create("test"), b"ab"))
try:
    os.pidfd_open(child.pid)
except ProcessLookupError:
    print("gone")
"""


def test_added_calls_work_as_those_of_python_do() -> None:
    done = subprocess.run((sys.executable, "-c", WITHOUT_THE_CALLS), capture_output=True, text=True, check=False)
    assert done.stdout.split() == ["9", "2", "gone"], done.stderr
