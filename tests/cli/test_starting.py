"""A command waits for a node that is starting. It does not wait if no node runs."""

from __future__ import annotations

import fcntl
import socket
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
from click.testing import CliRunner

from quorate.cli.main import main
from quorate.cli.wait_for_daemon import POLL_INTERVAL_S, START_TIMEOUT_S, wait_for_daemon
from quorate.client.endpoints import local_socket
from quorate.node.config.paths import FilePaths


@pytest.fixture
def file_paths(tmp_path: Path) -> FilePaths:
    found = FilePaths(tmp_path)
    found.run.mkdir(parents=True)
    return found


@contextmanager
def running_node(file_paths: FilePaths) -> Iterator[None]:
    """Hold the lock of the sentinel, as a running node does."""
    with file_paths.sentinel_lock.open("w") as held:
        fcntl.flock(held, fcntl.LOCK_EX)
        yield


class Pauses:
    """Counts the pauses, and starts to listen at the pause `opens_at`."""

    def __init__(self, file_paths: FilePaths, opens_at: int) -> None:
        self.count = 0
        self.opens_at = opens_at
        self._file_paths = file_paths
        self.socket = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)

    def __call__(self, pause_s: float) -> None:
        self.count += 1
        if self.count == self.opens_at:
            self._file_paths.daemon_socket.unlink(missing_ok=True)
            self.socket.bind(str(self._file_paths.daemon_socket))
            self.socket.listen()


@pytest.mark.parametrize("left_over", [False, True])
def test_command_waits_until_the_daemon_of_a_starting_node_listens(file_paths: FilePaths, left_over: bool) -> None:
    if left_over:  # the socket file of a daemon that was killed: nothing listens there
        file_paths.daemon_socket.touch()
    pauses = Pauses(file_paths, 3)
    with running_node(file_paths), pauses.socket:
        wait_for_daemon(file_paths, pause=pauses)
        assert pauses.count == 3
        wait_for_daemon(file_paths, pause=pauses)
    assert pauses.count == 3, "one that listens is not waited for"


def test_command_does_not_wait_if_no_node_runs_and_gives_up_after_the_timeout(file_paths: FilePaths) -> None:
    pauses = Pauses(file_paths, -1)
    wait_for_daemon(file_paths, pause=pauses)
    file_paths.sentinel_lock.touch()
    wait_for_daemon(file_paths, pause=pauses)
    assert pauses.count == 0
    with running_node(file_paths):
        wait_for_daemon(file_paths, pause=pauses)
    assert pauses.count == START_TIMEOUT_S / POLL_INTERVAL_S
    pauses.socket.close()


def test_command_for_another_endpoint_does_not_use_the_local_socket(
    file_paths: FilePaths, monkeypatch: pytest.MonkeyPatch
) -> None:
    for name in ("QUORATE_ENDPOINT", "QUORATE_PROFILE"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setenv("QUORATE_ROOT", str(file_paths.root))
    assert local_socket() == file_paths.daemon_socket
    assert local_socket("https://10.0.0.1:7400") is None
    for name in ("QUORATE_ENDPOINT", "QUORATE_PROFILE"):
        with monkeypatch.context() as elsewhere:
            elsewhere.setenv(name, "alpha")
            assert local_socket() is None


@pytest.mark.parametrize("left_over", [False, True], ids=["stopped", "killed"])
def test_command_on_a_node_without_a_daemon_says_what_to_do(file_paths: FilePaths, left_over: bool) -> None:
    file_paths.state.mkdir(parents=True)
    file_paths.identity.touch()
    if left_over:
        with socket.socket(socket.AF_UNIX) as previous:
            previous.bind(str(file_paths.daemon_socket))
    told = CliRunner().invoke(main, ["group", "list"], env={"QUORATE_ROOT": str(file_paths.root)})
    assert (told.exit_code, "[daemon_not_responding" in told.stderr) == (4, True), told.stderr
    assert "on another node" in told.stderr
    assert "systemctl start quorate" in told.stderr
