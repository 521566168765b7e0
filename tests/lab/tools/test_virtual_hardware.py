"""The parts of a lab with virtual machines that need no QEMU. `tests/lab/virtual` has the tests that boot machines."""

from __future__ import annotations

import socket
import struct
import threading
from collections.abc import Iterator
from pathlib import Path

import pytest
from click.testing import CliRunner
from real_nodes.beacons import Report, late_reports
from real_nodes.made_labs import lab_directory, on_loopback

from quorate.cli.commands.failover_tests.lab import lab
from quorate.lab import qemu
from quorate.lab.plan import CONTROL_NETWORK, LabError, LabPlan, VirtualMachineSettings, parse_networks

EMULATED = VirtualMachineSettings(disks_mib=[16], slow=6, is_emulated=True)
PLAN = LabPlan("test", 2, "wide", "word", namespaces=True, systemd=True, hardware=EMULATED)


def _command(directory: Path, hardware: VirtualMachineSettings = EMULATED, now_s: float = 0.0) -> str:
    return " ".join(qemu.command(directory, PLAN.machine("1"), hardware, (), now_s))


@pytest.fixture
def own() -> Iterator[Path]:
    """Return the directory of machine 1. Its path is short enough for a socket."""
    with lab_directory() as directory:
        directory.with_name("node1").mkdir()
        yield directory.with_name("node1")


def test_next_command_finds_the_same_hardware(tmp_path: Path) -> None:
    PLAN.write(tmp_path)
    assert LabPlan.read(tmp_path) == PLAN
    assert PLAN.slow == 6


def test_no_fault_reaches_the_network_for_commands() -> None:
    assert set(PLAN.machine("1").networks) - set(parse_networks(())) == {CONTROL_NETWORK}


def test_emulated_machine_boots_with_the_slow_date_and_the_skipped_time(tmp_path: Path) -> None:
    (tmp_path / "skipped-time").write_bytes(struct.pack("q", 7 * 10**9))
    command = _command(tmp_path, now_s=3600.0)
    for part in ("QUORATE_LAB_SLOW=6 ", " notsc ", "base=1970-01-01T00:10:07,"):
        assert part in command
    assert "-accel kvm" not in command


def test_machine_with_kvm_keeps_its_clocks(tmp_path: Path) -> None:
    command = _command(tmp_path, VirtualMachineSettings(slow=1))
    assert ("-accel kvm" in command, "LD_PRELOAD" in command, "notsc" in command) == (True, False, False)


def test_disk_that_has_failed_still_fails_after_a_boot(own: Path) -> None:
    qemu.set_disk_failing(own, "data1", failing=True, running=False)
    assert "node-name=data1,file=data1-failing" in _command(own.parent)
    qemu.set_disk_failing(own, "data1", failing=False, running=False)
    assert "node-name=data1,file=data1-file" in _command(own.parent)


def test_response_of_qemu_is_found_between_its_events(own: Path) -> None:
    def answer(listener: socket.socket) -> None:
        with listener.accept()[0] as connection:
            for lines in (b'{"QMP": {}}\n{"return": {}}\n', b'{"event": "STOP"}\n{"return": {"running": false}}\n'):
                connection.recv(1000)
                connection.sendall(lines)

    with socket.create_server(str(own / "monitor"), family=socket.AF_UNIX) as listener:
        thread = threading.Thread(target=answer, args=(listener,))
        thread.start()
        assert qemu.qmp_command(own, "query-status") == {"running": False}
        thread.join()
    with pytest.raises(LabError, match=r"blockdev-reopen failed on node1: .*refused"):
        qemu.set_disk_failing(own, "data1", failing=True, running=True)


@pytest.mark.parametrize("words", ["disk 1 data1 fail", "cut 1 --delay 50"])
def test_faults_of_virtual_machines_are_refused_in_other_labs(words: str) -> None:
    with on_loopback("plain", 1), pytest.raises(LabError, match="lab plain has no virtual machines"):
        CliRunner().invoke(lab, words, catch_exceptions=False)


def test_virtual_machines_need_namespaces_and_have_no_shared_directory() -> None:
    with pytest.raises(LabError, match="has no virtual machines"):
        LabPlan("test", 2, "wide", "word", namespaces=False, hardware=EMULATED)
    with pytest.raises(LabError, match="has no shared directory"):
        LabPlan("test", 2, "wide", "word", namespaces=True, quorum="share", hardware=EMULATED)


def test_checker_finds_a_run_that_goes_on_after_the_next_one_has_begun() -> None:
    old, new, late = Report("web", 1, "a", 0), Report("web", 2, "b", 0), Report("web", 1, "a", 1)
    assert late_reports([old, late, new, new]) == []
    assert late_reports([old, new, late, new]) == [late]
