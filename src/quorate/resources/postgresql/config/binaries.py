"""Find PostgreSQL's binaries on this node. Distributions install each major version in its own directory."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Final

from quorate.resources.postgresql.config.manifest import Settings
from quorate.runtime import file_status

SUPPORTED_VERSIONS: Final = ("15", "16", "17", "18", "19")
BINDIR_PATTERNS: Final = ("usr/lib/postgresql/*/bin", "usr/pgsql-*/bin", "usr/local/pgsql/bin", "usr/bin")
"""The bindirs of Debian and Ubuntu, PGDG's RHEL packages, a source build, and RHEL itself."""


class BinariesNotFound(Exception):
    """Raised if no installed PostgreSQL version can use the data. The message says what to do."""


def find_bindir(settings: Settings, data_version: str, root: Path = Path("/")) -> Path:
    """Return the bindir for the major version `data_version`, or the newest bindir if `data_version` is "".

    An existing database thus keeps its version when a newer PostgreSQL is installed. May raise BinariesNotFound.
    """
    directories = [Path(settings.bin_directory)] if settings.bin_directory else _usual_directories(root)
    installed = {_version_in(directory): directory for directory in reversed(directories)}
    wanted = (data_version,) if data_version else reversed(SUPPORTED_VERSIONS)
    for version in wanted:
        if version in SUPPORTED_VERSIONS and version in installed:
            return installed[version]
    where, supported = (
        settings.bin_directory or "this node",
        f"PostgreSQL {SUPPORTED_VERSIONS[0]} to {SUPPORTED_VERSIONS[-1]}",
    )
    if not data_version:
        raise BinariesNotFound(f"{where} has none of {supported}; install it, or set bin_directory")
    has = f"{settings.data_directory} has data of PostgreSQL {data_version}"
    if data_version in SUPPORTED_VERSIONS:
        raise BinariesNotFound(f"{has}, but {where} does not have this version; install it, or set bin_directory")
    raise BinariesNotFound(
        f"{has}, but this type needs {supported}; upgrade them with pg_upgrade, or set another data_directory"
    )


def _usual_directories(root: Path) -> list[Path]:
    return [directory for pattern in BINDIR_PATTERNS for directory in sorted(file_status.glob(root, pattern))]


def _version_in(directory: Path) -> str:
    """Return the PostgreSQL major version in `directory`, or "". No binary is run, as the caller is root."""
    small = directory / "pg_controldata"
    try:
        if not (file_status.exists(directory / "postgres") and file_status.is_file(small)):
            return ""
        with small.open("rb") as file:
            found = re.search(rb"pg_controldata \(PostgreSQL\) (\d+)", file.read(1 << 22))
    except OSError:
        return ""
    return found[1].decode() if found else ""
