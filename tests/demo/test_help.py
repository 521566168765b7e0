"""`./demo --help` and `./test --help`."""

from __future__ import annotations

import re
import shutil
import subprocess
from pathlib import Path

import pytest

CLONE = Path(__file__).parents[2]
PARSERS = {"demo": "src/quorate/demo/__main__.py", "test": "tests/helpers/runner/__main__.py"}


def show_help(directory, script, *words):
    """Run the script from a clone that has nothing else, so that any attempt to install fails."""
    shutil.copy(CLONE / script, directory)
    done = subprocess.run(
        (f"{directory.name}/{script}", *words), cwd=directory.parent, capture_output=True, text=True, check=False
    )
    assert (done.returncode, done.stderr) == (0, "")
    return done.stdout


@pytest.mark.parametrize("script", PARSERS)
@pytest.mark.parametrize("words", [["--help"], ["-h"], ["--other", "--help"]])
def test_help_installs_nothing(tmp_path, script, words):
    assert show_help(tmp_path, script, *words).startswith(f"usage: ./{script} ")
    assert list(tmp_path.iterdir()) == [tmp_path / script]


@pytest.mark.parametrize("script", PARSERS)
def test_help_describes_exactly_the_options_that_exist(tmp_path, script):
    described = re.findall(r"(?m)^  (--[\w-]+)", show_help(tmp_path, script, "--help"))
    parsed = re.findall(r'(?:add_argument|click\.option)\(\s*"(--[\w-]+)"', (CLONE / PARSERS[script]).read_text())
    assert sorted(described) == sorted(parsed)
