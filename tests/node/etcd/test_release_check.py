"""Commands refuse a release of etcd that can lose data, and change nothing on disk."""

from __future__ import annotations

import os
import shutil
import subprocess
from pathlib import Path

import pytest
from user_directories import files_below

from quorate.model.base import encode
from quorate.model.quorum.etcd_versions import EtcdVersions
from quorate.node.config.paths import ROOT_ENV_VAR, FilePaths
from quorate.node.config.settings import Settings
from quorate.node.etcd.release_check import check_etcd, etcd_version_problem, parse_version
from quorate.node.setup.create import SetupOptions, create_cluster
from quorate.runtime.command_lines import python_module_argv
from quorate.wire.join_token import FINGERPRINT_BYTES, SECRET_BYTES, JoinToken, encode_token

QUORATE = python_module_argv("quorate")
TOKEN = encode_token(JoinToken((("127.88.72.9", 1),), bytes(FINGERPRINT_BYTES), bytes(SECRET_BYTES), 2**33))
COMMANDS = {
    "cluster create": ("alpha", "--node-name", "n1", "--network", "a=127.88.72.1/24", "--no-fabric"),
    "node join": (TOKEN, "--node-name", "n1", "--network", "a=127.88.72.1/24"),
    "node run": (),
    "witness join": (TOKEN, "--address", "127.88.72.1", "--name", "third"),
    "witness serve": (),
}


def etcd_of(release: str, directory: Path) -> Path:
    """Make a program that reports this release of etcd as its version, and return its path."""
    program = directory / "etcd"
    program.write_text(f"#!/bin/sh\necho etcd Version: {release}\necho Git SHA: abc\n")
    program.chmod(0o755)
    return program


@pytest.mark.slow
@pytest.mark.parametrize("command", COMMANDS)
def test_command_refuses_an_etcd_that_damages_data(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, command: str
) -> None:
    root = tmp_path / "machine"
    monkeypatch.setenv(ROOT_ENV_VAR, str(root))
    if command == "node run":
        monkeypatch.setenv("QUORATE_ETCD", str(etcd_of("3.5.16", tmp_path)))
        create_cluster(
            FilePaths(root), SetupOptions(name="alpha", node_name="n1", networks={"a": "127.88.72.1/24"}, fabric=False)
        )
    before = files_below(root)
    program = etcd_of("3.5.1", tmp_path)
    done = subprocess.run(
        (*QUORATE, *command.split(), *COMMANDS[command]),
        env={**os.environ, "QUORATE_ETCD": str(program)},
        check=False,
        capture_output=True,
        text=True,
        timeout=60,
    )
    assert done.returncode == 2, done.stderr
    assert "etcd 3.5.1 can damage data" in done.stderr
    assert "install etcd 3.4.21 or later" in done.stderr
    assert files_below(root) == before


@pytest.mark.root
def test_no_user_can_change_the_files_of_a_node_or_its_etcd(tmp_path: Path) -> None:
    root, program = tmp_path / "machine", etcd_of("3.5.16", tmp_path)

    def run(command: str) -> subprocess.CompletedProcess[str]:
        words = (*QUORATE, *command.split(), *COMMANDS[command])
        environment = {**os.environ, ROOT_ENV_VAR: str(root), "QUORATE_ETCD": str(program)}
        return subprocess.run(words, env=environment, umask=0, check=False, capture_output=True, text=True, timeout=60)

    assert run("cluster create").returncode == 0
    assert [path for path in (root, *root.rglob("*")) if path.stat().st_mode & 0o022] == []
    program.write_text(f"#!/bin/sh\ntouch {tmp_path}/ran\n")
    shutil.chown(program, "nobody")
    assert f"root must not use {program}, because user nobody can change" in run("node run").stderr
    FilePaths(root).settings.parent.chmod(0o777)
    assert "node.toml, because every user can change the directory" in run("node run").stderr
    assert not (tmp_path / "ran").exists()


def test_release_check_uses_the_etcd_binary_that_node_toml_names(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "bad").mkdir()
    monkeypatch.setenv("QUORATE_ETCD", str(etcd_of("3.5.16", tmp_path)))
    assert (check_etcd(Settings()).version, codes(Settings())) == ("3.5.16", [])
    assert codes(Settings(etcd=str(etcd_of("3.5.4", tmp_path / "bad")))) == ["etcd_release_refused"]


def codes(settings: Settings, *, may_be_missing: bool = False) -> list[str]:
    return [problem.code for problem in check_etcd(settings, may_be_missing=may_be_missing).problems]


def test_missing_etcd_is_a_problem_for_a_start_but_not_for_a_join(tmp_path: Path) -> None:
    assert codes(Settings(etcd=str(tmp_path / "none"))) == ["etcd_not_executable"]
    assert codes(Settings(etcd=str(tmp_path / "none")), may_be_missing=True) == []


def test_untested_series_needs_a_setting_which_allows_no_release_that_damages_data(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delenv("QUORATE_ALLOW_UNTESTED_ETCD", raising=False)
    program = str(etcd_of("3.8.1", tmp_path))
    assert "allow_untested_etcd" in check_etcd(Settings(etcd=program)).problems[0].what
    assert codes(Settings(etcd=program, allow_untested_etcd=True)) == []
    monkeypatch.setenv("QUORATE_ALLOW_UNTESTED_ETCD", "1")
    assert codes(Settings(etcd=program)) == []
    assert codes(Settings(etcd=str(etcd_of("3.5.1", tmp_path)), allow_untested_etcd=True)) == ["etcd_release_refused"]


def test_node_does_not_start_with_an_etcd_that_skips_a_series(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    paths = FilePaths(tmp_path / "machine")
    monkeypatch.setenv(ROOT_ENV_VAR, str(tmp_path / "machine"))
    monkeypatch.setenv("QUORATE_ETCD", str(etcd_of("3.6.14", tmp_path)))
    create_cluster(paths, SetupOptions(name="alpha", node_name="n1", networks={"a": "127.88.72.1/24"}, fabric=False))
    paths.etcd_versions.write_bytes(encode(EtcdVersions(data="3.4", members={"n1": "3.4.23"})))
    done = subprocess.run((*QUORATE, "node", "run"), check=False, capture_output=True, text=True, timeout=60)
    assert done.returncode == 2, done.stderr
    assert "install etcd 3.5.26 or a later 3.5 on n1" in done.stderr
    assert not paths.store.exists()


@pytest.mark.parametrize(
    ("release", "accepted"),
    [
        ("3.3.27", False),
        ("3.4.19", False),
        ("3.4.20", False),
        ("3.4.21", True),
        ("3.4.23", True),
        ("3.4.42", True),
        ("3.5.0", False),
        ("3.5.2", False),
        ("3.5.4", False),
        ("3.5.5", False),
        ("3.5.6", True),
        ("3.5.16+ds1", True),
        ("3.5.4+ds1", False),
        ("3.5.28", True),
        ("3.6.0", True),
        ("3.6.9", True),
        ("3.7.0", True),
        ("3.8.0", False),
        ("4.0.0", False),
    ],
)
def test_only_releases_of_etcd_that_are_known_to_be_safe_are_accepted(
    release: str, monkeypatch: pytest.MonkeyPatch, *, accepted: bool
) -> None:
    monkeypatch.delenv("QUORATE_ALLOW_UNTESTED_ETCD", raising=False)
    problem = etcd_version_problem(parse_version(f"etcd Version: {release}\nGit SHA: abc\nGo Version: go1.19.8\n"))
    assert (not problem) == accepted
    assert accepted or release.partition("+")[0] in problem


@pytest.mark.parametrize("printed", ["unknown", "3.5.0-rc.1"])
def test_unreadable_version_of_etcd_is_reported_as_a_problem(tmp_path: Path, printed: str) -> None:
    assert printed in check_etcd(Settings(etcd=str(etcd_of(printed, tmp_path)))).problems[0].what


@pytest.mark.etcd
def test_installed_etcd_binary_has_an_accepted_release() -> None:
    assert codes(Settings()) == []
