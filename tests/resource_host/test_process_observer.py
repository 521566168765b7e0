"""The resource host sees the ports of a resource's processes, and that they hang."""

from __future__ import annotations

import contextlib
import os
import signal
import socket
import subprocess
from pathlib import Path

import pytest
from habits import HABITS, Habits
from real_nodes.host_under_test import HostUnderTest, bring_online, open_program

from quorate.core.incidents.service_probes import CLIENT_PORTS
from quorate.files.listening import ephemeral_ports, tcp_listeners
from quorate.lab.scenario import WEB_SERVER_ARGV
from quorate.model.resources.workload import ListeningPort, ProcessObservation
from quorate.resource_host.process_observer import START_SCANS, ProcessWatch
from quorate.resources import BUILT_IN_TYPES, find_manifest
from quorate.wire.host_channel import StateReport

NOT_FOR_CLIENTS = {
    "network_name": "the port of the DNS server",
    "probe_port": "a load balancer uses the address of the node, not the virtual IP",
    "replicated_disk": "the port for the other replica",
}
PAGE = Path(__file__).parents[2] / "docs/reference/resources.md"


class Scans:
    """Scans real processes 10 s apart, after the start is over. Only the port `ephemeral` counts as ephemeral."""

    def __init__(self, pid: int, ephemeral: int = 0) -> None:
        self._watch, self._ephemeral = ProcessWatch(lambda: {pid}, lambda: None), range(ephemeral, ephemeral + 1)
        assert not any(self._scan(0.0).is_complete for _ in range(START_SCANS - 1))

    def _scan(self, now_s: float) -> ProcessObservation:
        return self._watch.scan(tcp_listeners(), self._ephemeral, now_s) or ProcessObservation()

    def next(self) -> ProcessObservation:
        return self._scan(10.0 * self._watch.scans)


def test_only_own_ports_count_that_are_fixed_and_stay_open() -> None:
    with socket.create_server(("127.0.0.1", 0)) as fixed, socket.create_server(("127.0.0.1", 0)) as random:
        scans, port = Scans(os.getpid(), random.getsockname()[1]), fixed.getsockname()[1]
        ports = scans.next().ports
        assert ListeningPort(address="127.0.0.1", port=port) in ports
        assert random.getsockname()[1] not in {one.port for one in ports}
        assert port not in {one.port for one in Scans(os.getppid()).next().ports}
        with socket.create_server(("127.0.0.1", 0)):
            assert scans.next().ports == ports
        assert scans.next().ports == ports
    assert [port in {one.port for one in scans.next().ports} for _ in range(2)] == [True, False]


def test_client_that_is_never_accepted_is_a_hang_and_a_queue_that_moves_is_not() -> None:
    with socket.create_server(("127.0.0.1", 0)) as server, contextlib.ExitStack() as sockets:
        scans = Scans(os.getpid())
        sockets.enter_context(socket.create_connection(server.getsockname()))
        for _ in range(3):
            assert scans.next().hang == ""
            sockets.enter_context(socket.create_connection(server.getsockname()))
            sockets.enter_context(server.accept()[0])
        assert scans.next().hang == ""
        sockets.close()  # a client that gives up changes nothing
        assert f"clients wait at port {server.getsockname()[1]}" in scans.next().hang
        server.accept()[0].close()
        assert scans.next().hang == ""


def test_stopped_process_is_a_hang_until_it_continues() -> None:
    with subprocess.Popen(("sleep", "9999"), start_new_session=True) as sleeper, contextlib.ExitStack() as afterwards:
        afterwards.callback(sleeper.kill)
        scans = Scans(sleeper.pid)
        sleeper.send_signal(signal.SIGSTOP)
        os.waitpid(sleeper.pid, os.WUNTRACED)
        assert [scans.next().hang for _ in range(2)] == ["", f"sleep (process {sleeper.pid}) is stopped by a signal"]
        sleeper.send_signal(signal.SIGCONT)
        os.waitpid(sleeper.pid, os.WCONTINUED)
        assert scans.next().hang == ""


@pytest.mark.root
@pytest.mark.slow
def test_real_host_reports_the_port_of_a_program_in_its_sandbox(tmp_path: Path) -> None:
    address, port = f"127.67.{os.getpid() // 250 % 250}.{os.getpid() % 250 + 1}", ephemeral_ports().start - 1
    with HostUnderTest(tmp_path) as host:
        daemon = host.connect()
        bring_online(daemon, open_program(f"/bin/sh -c '{' '.join(WEB_SERVER_ARGV)} {address} {port}; exit'"))
        report = daemon.until(lambda one: isinstance(one, StateReport) and one.processes is not None)
    assert isinstance(report, StateReport)
    assert report.processes == ProcessObservation(ports=(ListeningPort(address=address, port=port),))


@pytest.mark.parametrize("name", BUILT_IN_TYPES)
def test_other_nodes_probe_every_port_that_a_built_in_type_declares_for_clients(name: str) -> None:
    port = find_manifest(name).find("port")
    assert CLIENT_PORTS.get(name) == (port.default if port is not None and name not in NOT_FOR_CLIENTS else None)


@pytest.mark.parametrize("name", HABITS)
def test_every_type_says_how_it_is_checked_and_is_made_to_hang_in_the_soak(name: str) -> None:
    table = PAGE.read_text().partition("## How each type is checked")[2].partition("\n## ")[0]
    assert any(f"`{name}`" in row.split("|")[1] for row in table.splitlines() if row.startswith("|"))
    has_processes = name not in BUILT_IN_TYPES or "process" in find_manifest(name).handle_kinds
    habits = HABITS[name]
    assert not (has_processes and isinstance(habits, Habits)) or habits.server or habits.processes
