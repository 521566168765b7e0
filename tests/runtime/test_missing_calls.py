"""A Python that was built for an old C library gets the system calls that it lacks."""

from __future__ import annotations

import subprocess
import sys

WITHOUT_THE_CALLS = """
import _signal, os
for name in ("pidfd_open", "memfd_create", "P_PIDFD"):
    vars(os).pop(name, None)  # this Python itself may lack it
vars(_signal).pop("pidfd_send_signal", None)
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
