"""Types find their programs where each distribution puts them, and name missing packages in its words."""

from __future__ import annotations

import re
from pathlib import Path

import pytest
from servers.postgresql_programs import DEFAULTS

from quorate.model.base import replace
from quorate.resources.packages import install_hint
from quorate.resources.postgresql.config.binaries import BinariesNotFound, find_bindir

SOURCE = Path(__file__).parents[2] / "src"


def install(directory: Path, version: str) -> Path:
    directory.mkdir(parents=True)
    (directory / "postgres").touch()
    (directory / "pg_controldata").write_bytes(b"\x7fELF\0pg_controldata (PostgreSQL) %s.2\0" % version.encode())
    return directory


def test_data_choose_the_version_of_postgresql_and_a_new_database_gets_the_newest(tmp_path: Path) -> None:
    debian = install(tmp_path / "usr/lib/postgresql/15/bin", "15")
    pgdg, rhel = install(tmp_path / "usr/pgsql-17/bin", "17"), install(tmp_path / "usr/bin", "16")
    install(tmp_path / "usr/lib/postgresql/20/bin", "20")
    assert [find_bindir(DEFAULTS, version, tmp_path) for version in ("15", "16", "17", "")] == [
        debian,
        rhel,
        pgdg,
        pgdg,
    ]
    with pytest.raises(BinariesNotFound, match="data of PostgreSQL 18, but this node does not have this version"):
        find_bindir(DEFAULTS, "18", tmp_path)
    with pytest.raises(BinariesNotFound, match="data of PostgreSQL 20, but this type needs PostgreSQL 15 to 19"):
        find_bindir(DEFAULTS, "20", tmp_path)


def test_named_directory_of_postgresql_is_the_only_one_that_is_used(tmp_path: Path) -> None:
    install(tmp_path / "usr/bin", "15")
    settings = replace(DEFAULTS, bin_directory=str(own := tmp_path / "opt/bin"))
    with pytest.raises(BinariesNotFound, match="opt/bin has none of PostgreSQL 15 to 19"):
        find_bindir(settings, "", tmp_path)
    install(own, "18")
    assert find_bindir(settings, "", tmp_path) == own
    with pytest.raises(BinariesNotFound, match="opt/bin does not have this version"):
        find_bindir(settings, "15", tmp_path)


@pytest.mark.parametrize(
    ("system", "step"),
    [
        ({"ID": "ubuntu", "ID_LIKE": "debian"}, "apt install bind9-dnsutils lvm2"),
        ({"ID": "rocky", "ID_LIKE": "rhel centos fedora"}, "dnf install bind-utils lvm2"),
        ({"ID": "arch"}, "install what Debian calls bind9-dnsutils and lvm2"),
    ],
)
def test_missing_package_has_the_name_of_the_distribution(system: dict[str, str], step: str) -> None:
    assert install_hint("bind9-dnsutils", "lvm2", system=system) == step


def test_no_code_names_a_package_a_library_or_a_directory_of_one_release_of_debian() -> None:
    status = re.compile(r"[Ii]nstall the Debian package|\.so\.\d+\"|postgresql/\d|python3\.\d")
    files = (*SOURCE.rglob("*.py"), *SOURCE.rglob("*.sh"))
    assert [f"{path}: {found[0]}" for path in files if (found := status.search(path.read_text()))] == []
