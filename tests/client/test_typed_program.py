"""The manual promises that `mypy --strict` checks a program that uses the client."""

import subprocess
import sys
from pathlib import Path

import pytest


@pytest.mark.soak
def test_program_of_a_user_sees_the_types_of_the_client(tmp_path):
    words = (sys.executable, "-m", "mypy", "--strict", Path(__file__).with_name("typed_program.py"))
    done = subprocess.run(words, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout
