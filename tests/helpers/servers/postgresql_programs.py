"""The PostgreSQL that the tests use: that of this machine, or the version or bindir in QUORATE_TEST_POSTGRESQL."""

from __future__ import annotations

import os
import subprocess
import sys
from functools import cache
from pathlib import Path
from typing import Final

import msgspec

from quorate.resources.postgresql.config.binaries import BinariesNotFound, _version_in, find_bindir
from quorate.resources.postgresql.config.manifest import MANIFEST, Settings

DEFAULTS: Final = msgspec.convert({one.name: one.default for one in MANIFEST.properties}, Settings)
INSTALLER: Final = Path(__file__).parents[3] / "packaging/postgresql.py"


@cache
def programs_of(version: str) -> Path:
    """Return the directory with the programs of a major version. Install them if this machine lacks them."""
    try:
        return find_bindir(DEFAULTS, version)
    except BinariesNotFound:
        return Path(subprocess.check_output([sys.executable, INSTALLER, version], text=True, timeout=600).strip())


def _of_this_machine() -> Path:
    try:
        return find_bindir(DEFAULTS, "")
    except BinariesNotFound:
        return Path("/nonexistent")  # pytest must load the tests before it can skip them


_CHOSEN: Final = os.environ.get("QUORATE_TEST_POSTGRESQL", "")
PROGRAMS: Final = Path(_CHOSEN) if "/" in _CHOSEN else programs_of(_CHOSEN) if _CHOSEN else _of_this_machine()
VERSION: Final = _version_in(PROGRAMS) or "0"
PROGRAM_DIRECTORY: Final = str(PROGRAMS) if _CHOSEN else ""
"""The value of the property `bin_directory` with which a new database gets this version."""
