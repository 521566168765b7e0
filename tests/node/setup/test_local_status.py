"""The state of a machine, which can be read without a running cluster, and the command to clean the machine up."""

from __future__ import annotations

import fcntl
import os
from pathlib import Path

import pytest

from quorate.model.problems import Refused
from quorate.node.config.paths import FilePaths
from quorate.node.config.retired_state import archive_state, archived_states
from quorate.node.setup.create import SetupOptions, create_cluster
from quorate.node.setup.local_status import MachineState, clean_up_node_state, local_state


@pytest.fixture
def file_paths(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> FilePaths:
    monkeypatch.setenv("QUORATE_ROOT", str(tmp_path))
    return FilePaths(tmp_path)


class Held:
    """The lock of the sentinel, held while the `with` block runs."""

    def __init__(self, path: Path) -> None:
        path.parent.mkdir(parents=True, exist_ok=True)
        self._descriptor = os.open(path, os.O_RDWR | os.O_CREAT)

    def __enter__(self) -> None:
        fcntl.flock(self._descriptor, fcntl.LOCK_EX)

    def __exit__(self, *_: object) -> None:
        os.close(self._descriptor)


def become_a_node(file_paths: FilePaths) -> None:
    create_cluster(file_paths, SetupOptions(name="alpha", node_name="n1", networks={"a": "127.0.1.1/24"}, fabric=False))


def test_machine_state_is_not_installed_not_configured_not_running_or_running(
    file_paths: FilePaths, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.setenv("QUORATE_ETCD", str(tmp_path / "none"))
    found = local_state(file_paths)
    assert (found.value, found.state) == (0, "not_installed")
    assert [problem.code for problem in found.problems] == ["etcd_not_executable"]
    program = tmp_path / "etcd"
    program.write_text("#!/bin/sh\necho etcd Version: 3.4.23\n")
    program.chmod(0o755)
    monkeypatch.setenv("QUORATE_ETCD", str(program))
    assert local_state(file_paths).value == 1
    become_a_node(file_paths)
    stopped = local_state(file_paths)
    assert (stopped.value, stopped.cluster, stopped.node, stopped.number) == (3, "alpha", "n1", 1)
    with Held(file_paths.sentinel_lock):
        assert local_state(file_paths).value == MachineState.RUNNING
    assert local_state(file_paths).value == MachineState.NOT_RUNNING


def test_state_of_a_node_with_a_damaged_identity_can_still_be_read(file_paths: FilePaths) -> None:
    become_a_node(file_paths)
    file_paths.identity.write_bytes(b"{")
    found = local_state(file_paths)
    assert found.value == MachineState.NOT_RUNNING
    assert [problem.code for problem in found.problems] == ["identity_damaged"]


def test_clean_up_archives_all_state_of_a_stopped_node_and_deletes_nothing(file_paths: FilePaths) -> None:
    assert clean_up_node_state(file_paths, force=True) is None
    become_a_node(file_paths)
    files = sorted(path.name for path in file_paths.state.rglob("*"))
    with pytest.raises(Refused, match="node n1 of cluster alpha"):
        clean_up_node_state(file_paths, force=False)
    with Held(file_paths.sentinel_lock), pytest.raises(Refused, match="is running"):
        clean_up_node_state(file_paths, force=True)
    kept = clean_up_node_state(file_paths, force=True)
    assert kept is not None
    assert sorted(path.name for path in kept.rglob("*")) == files
    assert not file_paths.state.exists()
    become_a_node(file_paths)  # the machine can create the next cluster
    assert clean_up_node_state(file_paths, force=True) == kept.with_name(f"{kept.name}.2")
    assert len(archived_states(file_paths)) == 2


def test_state_directory_that_cannot_be_renamed_is_archived_inside_itself(
    file_paths: FilePaths, monkeypatch: pytest.MonkeyPatch
) -> None:
    """For example, the state directory is a mount point. The identity file is moved first."""
    become_a_node(file_paths)
    monkeypatch.setattr(Path, "is_mount", lambda _: True)
    real = Path.rename
    moved: list[str] = []

    def rename(self: Path, target: Path) -> Path:
        if self == file_paths.state:
            raise OSError(16, "Device or resource busy")
        moved.append(self.name)
        return real(self, target)

    monkeypatch.setattr(Path, "rename", rename)
    kept = archive_state(file_paths, "ab")
    assert kept == file_paths.state / "retired-ab"
    assert moved[0] == "identity.json"
    monkeypatch.undo()
    assert [entry.name for entry in file_paths.state.iterdir()] == ["retired-ab"]
    become_a_node(file_paths)
    assert local_state(file_paths).number == 1
