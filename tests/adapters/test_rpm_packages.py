"""On a machine with rpm and without dpkg, the package of a file is found, with its version and configuration files."""

from __future__ import annotations

import shutil
import subprocess
from pathlib import Path

import pytest

from quorate.adapters.packages import PackageQueryFailed, find_packages

SPEC = """
Name: shop
Epoch: 2
Version: 1.4
Release: 3
Summary: A package for a test
License: none
BuildArch: noarch
AutoReqProv: no
%description
%install
mkdir -p %{buildroot}%{place}
cd %{buildroot}%{place}
touch server shop.conf 'more settings.conf' manual
%files
%{place}/server
%config(noreplace) %{place}/shop.conf
%config "%{place}/more settings.conf"
%doc %{place}/manual
"""


def use_as_rpm(directory: Path, script: str, monkeypatch: pytest.MonkeyPatch) -> None:
    """Set a PATH that has this shell script as `rpm`, and no dpkg."""
    directory.mkdir()
    (directory / "rpm").write_text(f"#!/bin/sh\n{script}\n")
    (directory / "rpm").chmod(0o755)
    for name in ("setpriv", "sh"):
        (directory / name).symlink_to(str(shutil.which(name)))
    monkeypatch.setenv("PATH", str(directory))


@pytest.mark.needs("rpm")
async def test_package_of_a_file_is_found_in_the_rpm_database(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    place, database = tmp_path / "shop", tmp_path / "database"
    install_package(tmp_path, place, database)
    use_as_rpm(tmp_path / "bin", f'exec {shutil.which("rpm")} --dbpath {database} "$@"', monkeypatch)
    found = await find_packages([f"{place}/server", __file__, f"{place}/missing"])
    assert list(found) == [f"{place}/server"]
    (package,) = found.values()
    assert (package.name, package.version) == ("shop", "2:1.4-3")
    assert package.config_files == (f"{place}/more settings.conf", f"{place}/shop.conf")
    assert package.installed_s > 0


def install_package(work: Path, place: Path, database: Path) -> None:
    """Build the package of `SPEC` with its files in `place`, and enter it into its own rpm database."""
    (work / "shop.spec").write_text(SPEC)
    macros = (f"--define=_topdir {work}", f"--define=_dbpath {database}", f"--define=place {place}")
    subprocess.run(["rpmbuild", "-bb", *macros, work / "shop.spec"], check=True, capture_output=True)
    (built,) = work.glob("RPMS/noarch/*.rpm")
    subprocess.run(["rpm", "--dbpath", database, "-i", "--justdb", "--nodeps", built], check=True, capture_output=True)


async def test_rpm_that_crashes_is_an_error_and_not_a_file_without_a_package(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    use_as_rpm(tmp_path / "bin", "kill -KILL $$", monkeypatch)
    with pytest.raises(PackageQueryFailed, match="rpm"):
        await find_packages([__file__])
