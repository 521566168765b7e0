"""Find the processes that must die before the waiting writes of a Replicated Disk may end (its rule 7)."""

from __future__ import annotations

import os
import subprocess
import tempfile

import pytest

from quorate.adapters.hidden_holders import iter_process_dirs
from quorate.adapters.replicated_disks import uses_device


@pytest.mark.parametrize("has_file", [True, False])
def test_process_uses_a_device_only_with_an_open_file_also_a_deleted_one(has_file: bool) -> None:
    with tempfile.TemporaryFile(dir="/dev/shm") as file:  # no program or library is on this device
        output = file if has_file else subprocess.DEVNULL
        with subprocess.Popen(["cat"], stdin=subprocess.PIPE, stdout=output, stderr=subprocess.DEVNULL) as child:
            (process,) = (one for one in iter_process_dirs() if one.name == str(child.pid))
            assert uses_device(process, os.fstat(file.fileno()).st_dev) == has_file
