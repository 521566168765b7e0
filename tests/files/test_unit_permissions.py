"""The files with which the cluster controls systemd units, against an ordinary user of the node."""

from __future__ import annotations

import os
import subprocess

import pytest

from quorate.files.unit_permissions import stop_list_path, write_stop_list


@pytest.mark.root
def test_ordinary_user_cannot_take_the_lock_that_the_sentinel_needs_to_stop_a_unit() -> None:
    unit = f"test-{os.getpid()}.service"
    write_stop_list(unit, (unit,))
    try:
        words = ("flock", "--nonblock", stop_list_path(unit), "true")
        results = [subprocess.run(words, user=user, check=False).returncode for user in ("root", "nobody")]
    finally:
        stop_list_path(unit).unlink()
    assert [result == 0 for result in results] == [True, False]
