"""The resource type File System with a file system on a server (SFTP), also if only the sentinel can end its use."""

from __future__ import annotations

import os
import selectors
import signal
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from in_soak import variant
from real_nodes.host_under_test import HostUnderTest, ServiceEnd

from quorate.files.mounts import is_mounted_anywhere
from quorate.model.resources.properties import PropertyValue
from quorate.node.sentinel.handles import HandleRegistry
from quorate.node.sentinel.handles_server import HandlesServer
from quorate.node.sentinel.processes import ChildProcessTable
from quorate.wire.handles import NetworkFileSystemHandle
from quorate.wire.host_channel import Offline, Online, Open, ReportedState

pytestmark = [pytest.mark.root, pytest.mark.needs("sshfs")]

USER = "import os, sys, time; file = open(sys.argv[1] + '/used', 'w'); print('uses', flush=True); time.sleep(600)"


class Server:
    """An SFTP server that sshfs starts itself, without a connection."""

    def __init__(self, directory: Path) -> None:
        self.exported, self._program = directory / "exported", directory / "server"
        self.exported.mkdir()
        self.pid = directory / "pid"
        self._program.write_text(f"#!/bin/sh\necho $$ > {self.pid}\nexec /usr/lib/openssh/sftp-server\n")
        self._program.chmod(0o755)
        self.source = f"files.example:{self.exported}"
        self.options = f"ssh_command={self._program}"

    def opened(self, point: Path, **more: PropertyValue) -> Open:
        properties = {
            "device": self.source, "mount_point": str(point), "file_system": "sshfs", "options": self.options, **more,
        }  # fmt: skip
        return Open("r", "file_system", "data", properties, is_alive_poll_interval_ms=100)


@pytest.fixture
def server(tmp_path: Path) -> Iterator[Server]:
    server = Server(tmp_path)
    try:
        yield server
    finally:
        for point in ("data", "elsewhere"):
            subprocess.run(("umount", "--force", tmp_path / point), check=False, capture_output=True)


@pytest.fixture
def service(tmp_path: Path) -> Iterator[ServiceEnd]:
    with HostUnderTest(tmp_path) as host:
        yield host.connect()


def user_of(point: Path) -> subprocess.Popen[str]:
    program = subprocess.Popen((sys.executable, "-c", USER, point), stdout=subprocess.PIPE, text=True)
    assert program.stdout is not None
    assert program.stdout.readline() == "uses\n"
    return program


@pytest.mark.parametrize("owner", [0, 65_534], ids=["folder_of_root", "folder_of_a_user"])
def test_network_file_system_is_released_when_no_process_sees_it_any_more(
    service: ServiceEnd, server: Server, tmp_path: Path, owner: int
) -> None:
    os.chown(tmp_path, owner, owner)
    point = tmp_path / "data"
    service.send(server.opened(point, grace_ms=100), Online("r", 1))
    service.state(ReportedState.ONLINE)
    (point / "kept").write_text("kept")
    assert (server.exported / "kept").read_text() == "kept"
    with user_of(point) as program:
        service.send(Offline("r", 1))
        service.state(ReportedState.OFFLINE)
        assert program.wait(30) == -signal.SIGTERM
    assert not is_mounted_anywhere(server.source)


@variant
def test_resource_fails_if_the_server_does_not_respond_and_stops_without_the_server(
    service: ServiceEnd, server: Server, tmp_path: Path
) -> None:
    service.send(server.opened(tmp_path / "data"), Online("r", 1))
    service.state(ReportedState.ONLINE)
    os.kill(int(server.pid.read_text()), signal.SIGSTOP)
    try:
        assert "does not respond" in service.state(ReportedState.FAILED).detail
    finally:
        os.kill(int(server.pid.read_text()), signal.SIGKILL)
    assert not is_mounted_anywhere(server.source)


def test_wrong_kind_and_use_elsewhere_are_refused(service: ServiceEnd, server: Server, tmp_path: Path) -> None:
    service.send(server.opened(tmp_path / "data", file_system="ext4"), Online("r", 1))
    assert "set file_system to one of these: nfs" in service.state(ReportedState.CANNOT_ANYWHERE).detail
    elsewhere = tmp_path / "elsewhere"
    mount = ("mount", "--mkdir", "-t", "sshfs", "-o", server.options, server.source, elsewhere)
    subprocess.run(mount, check=True)
    service.send(server.opened(tmp_path / "data"), Online("r", 1))
    service.state(ReportedState.STARTING)
    assert f"already mounted on {elsewhere}" in service.state(ReportedState.CANNOT_ANYWHERE).detail


def test_sentinel_ends_the_use_of_a_network_file_system(server: Server, tmp_path: Path) -> None:
    point, selector, ended = tmp_path / "data", selectors.DefaultSelector(), list[str]()
    subprocess.run(("mount", "--mkdir", "-t", "sshfs", "-o", server.options, server.source, point), check=True)
    handles = HandleRegistry(tmp_path / "holdings", "this boot")
    handles.begin_incarnation("1.a")
    handles.add(NetworkFileSystemHandle(server.source), "r")
    no_children = ChildProcessTable(tmp_path / "log", lambda _: None, lambda *_: None)
    with user_of(point) as program:
        HandlesServer(handles, selector, lambda: False, ended.append).terminate_all("1.a", no_children)
        while not ended:
            for key, _ in selector.select(30.0):
                key.data()
        assert program.wait(30) == -signal.SIGKILL
    assert not is_mounted_anywhere(server.source)
    selector.close()
