"""Ask dpkg or rpm which package has a file, and for the package's version and configuration files."""

from __future__ import annotations

import contextlib
import os
import shutil
from collections.abc import Collection
from pathlib import Path
from typing import Final

from quorate.model.base import LocalValue
from quorate.runtime import file_status
from quorate.runtime.child_programs import ChildProgram

QUERY_TIMEOUT_S: Final = 20.0
DPKG_INFO_DIRECTORY: Final = Path("/var/lib/dpkg/info")


class Package(LocalValue):
    """An installed package."""

    name: str
    version: str
    installed_s: float
    """The Unix time of the installation of this version."""
    config_files: tuple[str, ...]


class PackageQueryFailed(Exception):
    """Raised if the package manager does not respond."""


async def find_packages(paths: Collection[str]) -> dict[str, Package]:
    """Return the package of each path that belongs to one. May raise PackageQueryFailed."""
    if paths and shutil.which("dpkg-query") and file_status.is_dir(DPKG_INFO_DIRECTORY):
        return await _ask_dpkg(paths)
    found = {path: await _ask_rpm(path) for path in paths} if shutil.which("rpm") else {}
    return {path: package for path, package in found.items() if package is not None}


async def _ask_dpkg(paths: Collection[str]) -> dict[str, Package]:
    spellings = {path: _spellings(path) for path in paths}
    owners = dict[str, str]()
    for line in (await _query("dpkg-query", "--search", "--", *set[str]().union(*spellings.values()))).splitlines():
        names, _, path = line.partition(": ")
        if " " not in names:  # neither a diversion, nor a directory of several packages
            owners[path] = names
    form = "--showformat=\\n\\n${binary:Package} ${Version}\\n${Conffiles}"
    output = await _query("dpkg-query", "--show", form, "--", *set(owners.values())) if owners else ""
    packages = dict[str, Package]()
    for head, *files in (entry.splitlines() for entry in output.split("\n\n") if entry.strip()):
        name, _, version = (head or files.pop(0)).partition(" ")
        installed_s = 0.0
        with contextlib.suppress(OSError):
            installed_s = (DPKG_INFO_DIRECTORY / f"{name}.list").stat().st_mtime
        config_files = tuple(line.split()[0] for line in files if line.strip() and not line.endswith(" obsolete"))
        packages[name] = Package(name.partition(":")[0], version, installed_s, config_files)
    return {
        path: packages[owners[one]] for path, names in spellings.items() for one in names if owners.get(one) in packages
    }


def _spellings(path: str) -> tuple[str, str]:
    """Return both names of a file in a merged /usr. dpkg knows only one of them."""
    real = os.path.realpath(path)
    return real, real.removeprefix("/usr")


async def _ask_rpm(path: str) -> Package | None:
    form = "package %{NAME} %{EVR} %{INSTALLTIME}\\n[%{FILEFLAGS:fflags} %{FILENAMES}\\n]"
    head, *files = (await _query("rpm", "--query", "--queryformat", form, "--file", path)).splitlines() or [""]
    match head.split():
        case ["package", name, version, installed_s]:
            entries = (line.partition(" ") for line in files)
            return Package(name, version, float(installed_s), tuple(file for flags, _, file in entries if "c" in flags))
        case _:
            return None


async def _query(*argv: str) -> str:
    try:
        result = await ChildProgram(argv, timeout_s=QUERY_TIMEOUT_S, errors="dropped").run()
    except OSError as problem:
        raise PackageQueryFailed(f"{argv[0]} cannot start: {problem.strerror}") from problem
    if result.status not in {0, 1}:  # 1: a file belongs to no package
        raise PackageQueryFailed(f"{argv[0]} {result.summary}")
    return result.output.decode(errors="replace")
