"""`quorate node run` on a machine with damaged or wrong files: it reports them, and starts and changes nothing."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest
from user_directories import files_below

from quorate.model.cluster.nodes import ClusterSpec
from quorate.node.config.identity import SavedCluster, save_cluster
from quorate.node.config.paths import ROOT_ENV_VAR, FilePaths
from quorate.node.daemon.load_context import PREVENT_QUORUM_ENV_VAR, load_context
from quorate.node.setup.create import SetupOptions, create_cluster

RUN = (sys.executable, "-c", "from quorate.cli.main import main; main()", "node", "run", "--root")


@pytest.fixture
def file_paths(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> FilePaths:
    monkeypatch.setenv(ROOT_ENV_VAR, str(tmp_path))
    made = FilePaths(tmp_path)
    create_cluster(made, SetupOptions(name="alpha", node_name="n1", networks={"a": "127.88.71.1/24"}, fabric=False))
    return made


def run(file_paths: FilePaths) -> tuple[int, str]:
    done = subprocess.run((*RUN, str(file_paths.root)), check=False, capture_output=True, text=True, timeout=240)
    return done.returncode, done.stderr


def refused(file_paths: FilePaths) -> str:
    before = files_below(file_paths.root)
    status, output = run(file_paths)
    assert status == 2, output
    assert "Traceback" not in output
    assert files_below(file_paths.root) == before
    return output


def test_start_reports_all_wrong_settings_together(file_paths: FilePaths) -> None:
    with file_paths.settings.open("a") as settings:
        settings.write('api_prot = 1\nlock_memory = "yes"\n')
    output = refused(file_paths)
    assert "did you mean api_port?" in output
    assert "lock_memory" in output


@pytest.mark.parametrize("name", ["identity.json", "replica.json"])
def test_start_names_a_corrupt_identity_or_saved_cluster_file(file_paths: FilePaths, name: str) -> None:
    path = file_paths.state / name
    path.write_bytes(path.read_bytes()[:-20])
    assert name in refused(file_paths)


@pytest.mark.slow
@pytest.mark.parametrize(
    "name", ["node.key", "node.pem", "node-ca.pem", "heartbeat.key", "secrets.key", "api.key", "user-ca.pem"]
)
@pytest.mark.parametrize("content", [b"x", b""])
def test_start_names_a_damaged_key_or_certificate_file(file_paths: FilePaths, name: str, content: bytes) -> None:
    (file_paths.pki / name).write_bytes(content)
    assert name in refused(file_paths)


@pytest.mark.root
def test_start_is_refused_without_perl(file_paths: FilePaths) -> None:
    hide = ("unshare", "--mount", "sh", "-c", 'mount --bind /dev/null /usr/bin/perl && exec "$@"', "sh")
    words = (*hide, *RUN, str(file_paths.root))
    done = subprocess.run(words, check=False, capture_output=True, text=True, timeout=240)
    assert (done.returncode, "perl_missing" in done.stderr) == (2, True), done.stderr


def test_start_names_all_missing_key_files_together(file_paths: FilePaths) -> None:
    for name in ("node.key", "heartbeat.key"):
        (file_paths.pki / name).unlink()
    output = refused(file_paths)
    assert "node.key" in output
    assert "heartbeat.key" in output


def test_start_is_refused_if_the_cluster_has_no_node_with_this_number(file_paths: FilePaths) -> None:
    text = file_paths.identity.read_text()
    file_paths.identity.write_text(text.replace('"node":1', '"node":7'))
    assert text != file_paths.identity.read_text()
    assert "node 7" in refused(file_paths)


def test_start_is_refused_with_the_data_of_another_cluster(file_paths: FilePaths) -> None:
    save_cluster(file_paths, SavedCluster(cluster_id="other", cluster=ClusterSpec(name="b", id="other"), nodes=()))
    assert "belongs to cluster other" in refused(file_paths)


def test_start_outside_a_cluster_names_the_commands_to_create_or_join_one(tmp_path: Path) -> None:
    status, output = run(FilePaths(tmp_path))
    assert status == 4
    assert "cluster create" in output
    assert "node join" in output


@pytest.mark.etcd
def test_start_loads_no_python_module_from_the_working_directory(file_paths: FilePaths, tmp_path: Path) -> None:
    """For example, root runs the command in the home directory of another user."""
    working = tmp_path / "home"
    working.mkdir()
    (working / "tomllib.py").write_text("raise SystemExit('somebody else was here')")
    file_paths.sentinel_lock.mkdir(parents=True)  # so the sentinel exits before it does anything
    words = (Path(sys.executable).with_name("quorate"), "node", "run", "--root", str(file_paths.root))
    done = subprocess.run(words, cwd=working, check=False, capture_output=True, text=True, timeout=240)
    assert "sentinel: the node was not started: IsADirectoryError" in done.stderr


@pytest.mark.parametrize(("value", "prevents"), [("1", True), ("yes", True), ("0", False), ("no", False), ("", False)])
async def test_node_may_form_the_cluster_unless_the_environment_prevents_it(
    file_paths: FilePaths, monkeypatch: pytest.MonkeyPatch, value: str, prevents: bool
) -> None:
    monkeypatch.setenv(PREVENT_QUORUM_ENV_VAR, value)
    context = load_context(file_paths)
    assert (context.prevents_quorum, context.membership.may_form) == (prevents, not prevents)


@pytest.mark.parametrize(("user", "mode"), [("me:word@", 0o640), ("", 0o644)])
async def test_node_hides_the_password_of_its_proxy_from_other_users(
    file_paths: FilePaths, user: str, mode: int
) -> None:
    file_paths.settings.parent.mkdir(parents=True, exist_ok=True)
    file_paths.settings.write_text(f'proxy = "http://{user}proxy:3128"')
    file_paths.settings.chmod(0o644)
    load_context(file_paths)
    assert file_paths.settings.stat().st_mode & 0o777 == mode
