"""Load the machine of a lab with busy programs, and find the stops that nodes made only because of this load."""

from __future__ import annotations

import contextlib
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

from quorate.node.sentinel.freezer import FREEZE_LOG_PREFIX
from quorate.node.sentinel.node_processes import HANG_LOG_PREFIX
from quorate.node.sentinel.sentinel import TERMINATE_LOG_PREFIX

_BUSY = "import sys, time\nend = time.monotonic() + float(sys.argv[1])\nwhile time.monotonic() < end: pass"


@contextlib.contextmanager
def busy_programs(count: int, timeout_s: float) -> Iterator[None]:
    """Run this many busy programs during this block.

    Each program runs in its own session, like programs that an administrator or a service manager starts. The programs
    end by themselves after `timeout_s` seconds, even if this process is killed.
    """
    words = (sys.executable, "-I", "-S", "-c", _BUSY, str(timeout_s))
    running: list[subprocess.Popen[bytes]] = []
    try:
        for _ in range(count):
            running.append(subprocess.Popen(words, stdin=subprocess.DEVNULL, start_new_session=True))
        yield
    finally:
        for process in running:
            process.kill()
        for process in running:
            process.wait()


class NodeLogs:
    """The lines that the sentinels of a lab have logged since this object was made."""

    def __init__(self, directory: Path) -> None:
        """Note how long the logs are. `directory` is the directory of the lab."""
        self._sizes = {path: path.stat().st_size for path in directory.glob("node*/node.log")}

    def stops(self) -> list[str]:
        """Return the lines which say that a node killed or froze its resources, or killed a daemon that seemed to hang.

        If no node has lost its power, its networks or the store, these stops were needless.
        """
        found = []
        for path, size in self._sizes.items():
            with path.open("rb") as file:
                file.seek(size)
                lines = file.read().decode(errors="replace").splitlines()
            stops = [
                line
                for line in lines
                if any(words in line for words in (TERMINATE_LOG_PREFIX, FREEZE_LOG_PREFIX, HANG_LOG_PREFIX))
            ]
            found += [f"{path.parent.name}: {line}" for line in stops]
        return found
