"""A release from a tag: equal twice, signed, accepted by the checkers of packages, and usable with glibc 2.34."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from pathlib import Path

import pytest
from real_nodes.built_packages import ROOT, locked_tool, output_of
from runner.soak import RECORD, read_parts

from quorate.model.cluster.versions import VERSION

pytestmark = [
    pytest.mark.root,
    pytest.mark.soak,
    pytest.mark.needs("release", "package-lint", "git"),
]

PASS = '{"part":"%s","date":"","commit":"%s","result":"passed","seconds":1,"seed":1,"passed":1}'
TRIAL = """
import importlib, pkgutil, ssl, sys, zoneinfo, quorate
for module in pkgutil.walk_packages(quorate.__path__, "quorate."):
    if not module.name.endswith("__main__"):
        importlib.import_module(module.name)
import obstore, os, psycopg.pq
from google.protobuf.internal.api_implementation import Type
assert Type() == 'upb'  # and not the slow version in Python
from quorate import _compat
_compat.pidfd_send_signal(_compat.pidfd_open(os.getpid()), 0)
_compat.memfd_create("trial")
print(open("/proc/self/maps").read())
"""


def shell(script: str) -> str:
    return output_of("bash", "-euc", script)


@pytest.fixture(scope="module")
def clone(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Path]:
    """The working files with a tag whose soak has passed, and a key for signatures."""
    directory = tmp_path_factory.mktemp("clone")
    shell(f"""
        cd {ROOT}; git ls-files -z | xargs -0 cp --parents -t {directory}; mkdir -p build/inputs; cd {directory}
        sed -i 's/(not released)/(2026-01-01)/' CHANGELOG.md
        sed -i 's/is the commit `[0-9a-f]*`/is the commit `previous`/' CHANGELOG.md
        commit() {{ git -c user.name=test -c user.email=test@localhost commit -qam "$@"; }}
        git init -q; git add .; commit previous; git tag previous; commit soaked --allow-empty
        for part in {" ".join(read_parts(ROOT))}; do printf '{PASS}\\n' $part $(git rev-parse HEAD); done >{RECORD}
        commit release
        git tag v{VERSION}
        ln -s {ROOT}/.venv .; mkdir build; ln -s {ROOT}/build/inputs build
        printf '#!/bin/sh\\n' >scripts/setup  # it would install this folder into the environment
        mkdir -m 700 keys; GNUPGHOME=$PWD/keys gpg -q --batch --passphrase '' --quick-gen-key test ed25519
    """)
    yield directory
    shell(f"GNUPGHOME={directory}/keys gpgconf --kill all")


@pytest.fixture(scope="module")
def release(clone: Path) -> Path:
    return clone / shell(f"cd {clone}; GNUPGHOME=$PWD/keys QUORATE_SIGNING_KEY=test scripts/release v{VERSION}")


@pytest.fixture(scope="module")
def program(release: Path, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The directory of the program, from the RPM."""
    directory = tmp_path_factory.mktemp("rpm")
    shell(f"cd {directory}; rpm2archive -n - <$(ls {release}/*.rpm) | tar -x")
    return directory / "usr/lib/quorate/package"


def test_wrong_tag_is_refused_with_all_problems(clone: Path) -> None:
    said = shell(f"cd {clone}; git tag v9; ! QUORATE_SIGNING_KEY=none GNUPGHOME=$PWD/keys scripts/release v9 2>&1")
    assert [word in said for word in ("pyproject.toml", "CHANGELOG.md", "no secret key")] == [True] * 3, said
    assert not (clone / "dist/9").exists()


def test_two_releases_from_one_tag_are_equal(clone: Path, release: Path, tmp_path: Path) -> None:
    shell(f"cd {clone}; umask 077; TZ=Asia/Tokyo scripts/release v{VERSION} --to {tmp_path}/again")
    for name in ("SHA256SUMS", "apt/Release"):
        assert (tmp_path / "again" / name).read_text() == (release / name).read_text()


def test_apt_takes_the_package_from_the_signed_repository(clone: Path, release: Path, tmp_path: Path) -> None:
    shell(f"cd {release}; sha256sum -c SHA256SUMS; gpgv --keyring $PWD/apt/quorate.gpg SHA256SUMS.asc SHA256SUMS")
    (tmp_path / "sources.list").write_text(f"deb [signed-by={release}/apt/quorate.gpg] copy:{release}/apt ./\n")
    (lists := tmp_path / "lists").mkdir()  # apt deletes all other files there
    own = f"-o Dir::Etc={tmp_path} -o Dir::State::Lists={lists} -o Dir::Cache={tmp_path} -o APT::Sandbox::User=root"
    shell(f"cd {tmp_path}; apt-get {own} --error-on=any update; apt-get {own} download quorate")
    assert (tmp_path / next(release.glob("*.deb")).name).exists()


def test_checkers_of_packages_find_no_error_that_is_not_explained(release: Path) -> None:
    shell(f"lintian --fail-on error --display-level '>=error' {release}/*.deb")
    assert ": E: " not in shell(f"rpmlint --config {ROOT}/packaging/rpm/rpmlint.toml {release}/*.rpm")


def test_every_component_is_listed_and_has_its_licence(release: Path, program: Path) -> None:
    components = json.loads(next(release.glob("*.cdx.json")).read_text())["components"]
    assert {"python", "openssl", "libpq", "etcd", "golang-google-grpc", "click", "idiomorph"} <= {
        one["name"] for one in components
    }
    for one in components:
        name = one["name"]
        if one["purl"].startswith("pkg:pypi/"):
            (directory,) = (
                path for path in program.rglob("*.dist-info") if f"\nName: {name}\n" in (path / "METADATA").read_text()
            )
            assert [path for path in directory.rglob("*") if re.match("LICEN[CS]E|COPYING", path.name)], name
        else:
            assert (program / "licences" / name).exists() or (program / "licences/etcd" / name).exists()


def test_files_run_with_the_c_library_of_rhel_9_and_with_their_own_libpq(program: Path) -> None:
    system = locked_tool("glibc-of-rhel-9")
    (loader,) = system.glob("*/sysroot/lib64/ld-linux-x86-64.so.2")
    old = (loader, "--library-path", f"{loader.parent}:{system}/lib")
    assert "etcd Version" in output_of(*old, program / "bin/etcd", "--version")
    loaded = set(
        re.findall(r"/\S+/(?:libc|libpq|libssl)\.so\S*", output_of(*old, program / "bin/python", "-Ic", TRIAL))
    )
    assert {Path(one).name.partition(".")[0]: Path(one).parent for one in loaded} == {
        "libc": loader.parent.resolve(),
        "libpq": program / "lib",
        "libssl": program / "lib",
    }


def test_package_asks_for_each_library_that_it_loads_from_the_machine(release: Path, program: Path) -> None:
    # A library of Python can work on without its compiled part, only slower, so a missing one may go unnoticed.
    (readelf,) = locked_tool("binutils").glob("bin/*-readelf")
    listed = output_of(readelf, "--dynamic", program / "bin/python", *program.rglob("*.so*"))
    needed = set(re.findall(r"\(NEEDED\).*\[(.*)\]", listed)) - {one.name for one in program.rglob("*.so*")}
    of_glibc = {"ld-linux-x86-64", "libc", "libdl", "libm", "libpthread", "libresolv", "librt", "libutil"}
    packages = {"libgcc_s": ("libgcc-s1", "libgcc"), "libstdc++": ("libstdc++6", "libstdc++")}
    assert {name.partition(".")[0] for name in needed} - of_glibc == set(packages)
    of_debian = shell(f"dpkg-deb --field {release}/*.deb Depends").strip().split(", ")
    of_rpm = shell(f"rpm --query --requires --package {release}/*.rpm").split()
    assert [names for names in packages.values() if names[0] not in of_debian or names[1] not in of_rpm] == []
