"""Everything that a lab has created can be removed, even if its creation was interrupted."""

from __future__ import annotations

import contextlib
import os
import signal
import socket
import subprocess
import sys
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import override

import pytest
from in_soak import first
from real_nodes import stand_ins
from user_directories import Directories

from quorate.lab import backends, cgroup
from quorate.lab.cleanup_ledger import CleanupLedger, ProcessIdentity
from quorate.lab.cluster import Lab, destroy_lab
from quorate.lab.loopback import LoopbackBackend
from quorate.lab.plan import (
    LAB_DIRECTORY_ENV_VAR,
    LEDGER_FILE,
    LOOPBACK_PREFIX_ENV_VAR,
    LabError,
    LabPlan,
    Machine,
    default_directory,
)
from quorate.runtime.command_lines import python_module_argv

QUORATE = (sys.executable, "-c", "from quorate.cli.main import main; main(prog_name='quorate')")


@pytest.fixture
def directory(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    directory = tmp_path / "lab"
    monkeypatch.setenv(LAB_DIRECTORY_ENV_VAR, str(directory))
    yield directory
    with contextlib.suppress(LabError):
        destroy_lab(directory)


def quorate(*words: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run((*QUORATE, "lab", *words), capture_output=True, text=True, check=False)


def left_behind(directory: Path) -> list[str]:
    """Return all that is left of the lab in this directory. Its processes have the directory in their environment."""
    mark = f"{LAB_DIRECTORY_ENV_VAR}={directory}".encode()
    found = [str(directory)] if directory.exists() else []
    for entry in Path("/proc").iterdir():
        with contextlib.suppress(OSError):
            others = entry.name.isdigit() and int(entry.name) != os.getpid()
            if others and mark in (entry / "environ").read_bytes():
                found.append(f"{entry.name}: {(entry / 'cmdline').read_bytes()!r}")
    files = subprocess.check_output(("losetup", "--list", "--noheadings", "--output", "BACK-FILE"), text=True)
    found += [file for file in files.splitlines() if file.startswith(f"{directory}/")]
    root = cgroup.find_root()
    assert root is not None
    return found + [str(group) for group in root.glob("quorate-lab-interrupted-*")]


@pytest.mark.root
@pytest.mark.parametrize("lines", first(2, [3, 8, 1, 5, 7]))
@pytest.mark.parametrize("number", first(1, [signal.SIGKILL, signal.SIGINT]))
def test_interrupted_creation_of_a_lab_can_be_removed_completely(
    directory: Path, lines: int, number: signal.Signals
) -> None:
    """The command is interrupted when its ledger has this many lines: long before the four nodes exist."""
    making = subprocess.Popen(
        # A shell makes its background jobs ignore this signal, and these tests would pass that on.
        ("env", "--default-signal=INT", *QUORATE, "lab", "up", "--nodes", "4", "--name", "interrupted", "--bare"),
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
    )
    tick = threading.Event()
    while making.poll() is None:
        with contextlib.suppress(FileNotFoundError):
            if (directory / "ledger").read_text().count("\n") >= lines:
                break
        tick.wait(0.001)
    making.send_signal(number)
    code = making.wait(20)
    assert code != 0, "it was interrupted before it was done"
    if number is signal.SIGKILL:
        done = quorate("down", "--name", "interrupted")
        assert done.returncode == 0, done.stderr
    assert left_behind(directory) == []


@pytest.mark.root
def test_a_cgroup_is_removed_although_processes_still_join_it() -> None:
    """An interrupted command can have processes that just start: one of 25 interrupted labs was not removed."""
    root = cgroup.find_root()
    assert root is not None
    group = root / f"quorate-lab-joined-{os.getpid()}"
    group.mkdir()
    late = [
        subprocess.Popen(
            ("sh", "-c", 'sleep "$1"; echo $$ >"$0/cgroup.procs" && exec sleep 60', str(group), f"{n / 500}")
        )
        for n in range(100)
    ]
    try:
        assert cgroup.remove(group)
        assert not group.exists()
    finally:
        for process in late:
            process.kill()
            process.wait()
        cgroup.remove(group)


@pytest.mark.root
def test_lab_can_be_created_used_and_removed_on_the_command_line(directory: Path) -> None:
    up = quorate("up", "--nodes", "1", "--name", "interrupted", "--bare")
    assert up.returncode == 0, up.stderr
    assert quorate("exec", "1", "--", "sh", "-c", "exit 7").returncode == 7
    again = quorate("up", "--nodes", "1", "--name", "interrupted")
    assert again.returncode == 1
    assert "there is already a lab" in again.stderr
    assert "node1    on      a=10.77.1.1" in quorate("status").stdout
    down = quorate("down")
    assert (down.returncode, down.stdout) == (0, "lab interrupted is deleted\n")
    assert left_behind(directory) == []
    assert "there is no lab" in quorate("status").stderr
    assert "there was no lab" in quorate("down").stdout


def test_renamed_copy_of_a_lab_is_deleted_and_not_the_original(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv(LAB_DIRECTORY_ENV_VAR, raising=False)
    original, copy = (default_directory(f"{name}-{os.getpid()}") for name in ("first", "copy"))
    original.parent.mkdir(mode=0o755, exist_ok=True)
    try:
        for one in (original, copy):
            one.mkdir(mode=0o755)
            (one / LEDGER_FILE).touch()
            LabPlan(original.name, nodes=1, profile="default", word="", namespaces=False).write(one)
        done = quorate("down", "--name", copy.name)
        assert done.returncode == 0, done.stderr
        assert (original.exists(), copy.exists()) == (True, False)
    finally:
        destroy_lab(original)
        destroy_lab(copy)


def test_lab_is_refused_at_once_without_etcd(directory: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("QUORATE_ETCD", "/no/such/etcd")
    refused = quorate("up")
    assert (refused.returncode, "/no/such/etcd" in refused.stderr, directory.exists()) == (2, True, False)


def test_directory_that_is_not_a_lab_is_not_deleted(directory: Path) -> None:
    directory.mkdir()
    (directory / "letters").write_text("precious")
    with pytest.raises(LabError, match="nothing was deleted"):
        destroy_lab(directory)
    assert (directory / "letters").read_text() == "precious"


def test_later_process_with_the_same_process_id_is_not_killed(tmp_path: Path) -> None:
    bystander = subprocess.Popen(["sleep", "1000"])
    try:
        process = ProcessIdentity.from_pid(bystander.pid)
        ledger = CleanupLedger(tmp_path / "ledger")
        ledger.record_process("node1", ProcessIdentity(process.pid, process.start_ticks - 1, process.boot_id))
        ledger.record_process("node1", ProcessIdentity(process.pid, process.start_ticks, "another boot"))
        assert ledger.init_process("node1") is None
        assert ledger.clean_up() == []
        assert process.alive
        ledger.record_process("node1", process)
        assert ledger.init_process("node1") == process
        assert ledger.clean_up() == []
        assert not process.alive
    finally:
        bystander.kill()
        bystander.wait()


def test_incomplete_line_of_the_ledger_is_ignored(tmp_path: Path) -> None:
    path = tmp_path / "ledger"
    path.write_text('{"cgroup": "/nowhere/at/all"}\n{"machine": "no')
    assert CleanupLedger(path).clean_up() == []


def test_power_off_ends_with_an_error_if_a_process_cannot_be_killed(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """As one that is blocked in the kernel: SIGKILL changes nothing, and it is found again and again."""

    class Blocked(LoopbackBackend):
        @override
        def processes(self, machine: Machine) -> list[int]:
            return [ended.pid]

    monkeypatch.setattr("quorate.lab.loopback.POWER_OFF_TIMEOUT_S", 0.01)
    # It keeps its number until this test asks for its result.
    with subprocess.Popen(["true"]) as ended, pytest.raises(LabError, match=f"node1 cannot be killed: {ended.pid}"):
        Blocked(tmp_path).power_off(Machine("node1", 1, ()))


def test_unreadable_cgroup_does_not_count_as_empty(tmp_path: Path) -> None:
    assert cgroup.kill(tmp_path / "removed")
    (tmp_path / "cgroup.events").mkdir()  # it is there, but cannot be read
    with pytest.raises(IsADirectoryError):
        cgroup.kill(tmp_path)


def test_loopback_lab_avoids_the_addresses_of_a_running_lab(directory: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv(LOOPBACK_PREFIX_ENV_VAR)
    taken = Lab.create("plain", 2, "fast", namespaces=False).plan.block
    destroy_lab(directory)
    with socket.socket(type=socket.SOCK_DGRAM) as heartbeats:
        heartbeats.bind((f"{taken}.2", 7401))
        assert Lab.create("plain", 2, "fast", namespaces=False).plan.block != taken


def test_lab_without_root_uses_directories_and_loopback_addresses(directory: Path, tmp_path: Path) -> None:
    """A smoke test: start, find, pause and end a process."""
    programs = stand_ins.make(tmp_path / "programs")
    lab = Lab.create("plain", 2, "fast", namespaces=False)
    machine = lab.machine(1)
    with pytest.MonkeyPatch.context() as environment:
        environment.setenv("PYTHONPATH", str(programs))
        backends.start(lab.backend, machine, python_module_argv("quorate.node.daemon.main"), tmp_path / "log")
    tick = threading.Event()
    while not lab.status()[0][0].processes.get("daemon"):
        tick.wait(0.01)
    assert lab.status()[0][0].addresses == {"loopback": f"{lab.plan.block}.1"}
    assert lab.status()[0][1].processes == {}
    lab.freeze(1)
    assert lab.backend.is_frozen(machine)
    lab.unfreeze(1)
    with pytest.raises(LabError, match="no connections to cut"):
        lab.partition(1, 2)
    shown = backends.run(lab.backend, machine, ("sh", "-c", "echo $QUORATE_ROOT"), capture=True)
    assert shown.stdout.strip() == str(directory / "node1/root")
    lab.power_off(1)
    assert lab.backend.processes(machine) == []
    backends.start(lab.backend, lab.machine(2), ("sleep", "1000"), tmp_path / "log")
    destroy_lab(directory)
    assert lab.backend.processes(lab.machine(2)) == []
    assert not directory.exists()


@pytest.mark.root
def test_lab_in_a_directory_that_another_user_can_replace_is_neither_created_nor_used(
    directories: Directories, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The user could name his own process in the directory, and root ran commands in this process's namespaces."""
    directory = directories.users / "lab"
    monkeypatch.setenv(LAB_DIRECTORY_ENV_VAR, str(directory))
    with pytest.raises(LabError, match="another user can replace it"):
        Lab.create("other", 1, "fast", namespaces=True)
    assert not directory.exists()
    directory.mkdir()
    with pytest.raises(LabError, match="another user can replace it"):
        Lab.find("other")
