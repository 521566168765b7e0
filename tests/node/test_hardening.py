"""The lock that allows only one sentinel on a machine, and shows other processes if it still runs."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

from quorate.node.hardening import acquire_process_lock, is_locked

HOLDER = """
import pathlib, sys
from quorate.node.hardening import acquire_process_lock
print(acquire_process_lock(pathlib.Path(sys.argv[1]), 0.0) is not None, flush=True)
sys.stdin.read()
"""


def test_lock_is_held_until_the_process_that_holds_it_has_ended(tmp_path: Path) -> None:
    path = tmp_path / "lock"
    assert not is_locked(path)
    with subprocess.Popen(
        [sys.executable, "-c", HOLDER, str(path)], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
    ) as holder:
        assert holder.stdout is not None
        assert holder.stdout.readline() == "True\n"
        assert is_locked(path)
        assert is_locked(path), "looking takes nothing"
        assert acquire_process_lock(path, 0.0) is None
        holder.kill()
    assert not is_locked(path)
