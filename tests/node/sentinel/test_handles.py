"""The list of handles on disk, and how one handle is terminated. A handle is a process or address of a resource."""

from __future__ import annotations

import json
import os
import select
import sys
import threading
from pathlib import Path

import pytest
from real_nodes.real_processes import SLEEPS, TIMEOUT_S, forked, has_ended, wait_until

from quorate.adapters.process.proc import start_time_ticks
from quorate.node.sentinel.handles import HandleRegistry, sort_for_termination, terminate_handle
from quorate.wire.handles import AddressHandle, FileSystemHandle, ProcessHandle

ADDRESS = AddressHandle(3, "192.0.2.7", 24)
PROCESS = ProcessHandle(4711, 99)


def wait_until_ended(handle: int) -> None:
    assert handle >= 0
    ready, _, _ = select.select([handle], [], [], TIMEOUT_S)
    os.close(handle)
    assert ready


def test_programs_are_ended_before_the_file_systems_to_which_they_write() -> None:
    disk = FileSystemHandle("/dev/sdb", 2064)
    assert sort_for_termination([disk, PROCESS, ADDRESS]) == [PROCESS, ADDRESS, disk]


# ---------------------------------------------------------------- the list


def test_next_sentinel_of_the_same_boot_knows_all_handles(tmp_path: Path) -> None:
    before = HandleRegistry(tmp_path / "holdings", "boot-1")
    before.begin_incarnation("1.a")
    before.add(ADDRESS, "web")
    before.add(PROCESS, "db", "resource-1")
    before.remove(ADDRESS)
    after = HandleRegistry(tmp_path / "holdings", "boot-1")
    assert (after.incarnation, after.same_boot, after.held) == ("1.a", True, {PROCESS: "db"})
    assert after.resources == {PROCESS: "resource-1"}


def test_after_a_reboot_no_handles_are_left_and_the_incarnation_is_known(tmp_path: Path) -> None:
    before = HandleRegistry(tmp_path / "holdings", "boot-1")
    before.begin_incarnation("1.a")
    before.add(PROCESS, "db")
    after = HandleRegistry(tmp_path / "holdings", "boot-2")
    assert (after.incarnation, after.same_boot, after.held) == ("1.a", False, {})


def test_missing_list_of_handles_does_not_count_as_the_same_boot(tmp_path: Path) -> None:
    assert not HandleRegistry(tmp_path / "holdings", "boot-1").same_boot


@pytest.mark.parametrize("cut", range(1, 12))
def test_truncated_list_of_handles_does_not_count_as_the_same_boot(tmp_path: Path, cut: int) -> None:
    path = tmp_path / "holdings"
    whole = HandleRegistry(path, "boot-1")
    whole.begin_incarnation("1.a")
    whole.add(PROCESS, "db")
    content = path.read_bytes()
    path.write_bytes(content[: len(content) * cut // 12])
    assert not HandleRegistry(path, "boot-1").same_boot


@pytest.mark.parametrize(
    "held",
    [None, {}, [{}], [{"holding": {"kind": "planet"}, "host": "x"}], [{"holding": None, "host": "x"}], ["x"]],
)
def test_invalid_list_of_handles_does_not_count_as_the_same_boot(tmp_path: Path, held: object) -> None:
    path = tmp_path / "holdings"
    path.write_text(json.dumps({"boot_id": "boot-1", "incarnation": "1.a", "held": held}))
    after = HandleRegistry(path, "boot-1")
    assert not after.same_boot or held == {}


def test_list_of_handles_with_too_many_levels_does_not_count_as_the_same_boot(tmp_path: Path) -> None:
    path = tmp_path / "holdings"
    path.write_text("[" * 3000)
    assert not HandleRegistry(path, "boot-1").same_boot


def test_adding_a_handle_fails_if_the_list_cannot_be_written(tmp_path: Path) -> None:
    handles = HandleRegistry(tmp_path / "missing" / "holdings", "boot-1")
    with pytest.raises(OSError, match="missing"):
        handles.add(PROCESS, "db")


# ---------------------------------------------------------------- one handle


def test_process_of_a_handle_is_killed_and_its_exit_is_reported() -> None:
    with forked(*SLEEPS) as pid:
        wait_until_ended(terminate_handle(ProcessHandle(pid, start_time_ticks(pid))))
        assert has_ended(pid)


def test_later_process_with_the_same_pid_is_not_killed() -> None:
    with forked(*SLEEPS) as pid:
        assert terminate_handle(ProcessHandle(pid, start_time_ticks(pid) - 1)) == -1
        os.kill(pid, 0)
        assert not has_ended(pid)


def test_handle_is_gone_if_its_process_has_exited() -> None:
    with forked(sys.executable, "-c", "pass") as pid:
        ticks = start_time_ticks(pid)
        os.waitpid(pid, 0)
        assert terminate_handle(ProcessHandle(pid, ticks)) == -1


@pytest.mark.parametrize("name", ["a) S 1 (b", "fourteen-bytesß"])
def test_start_time_is_read_correctly_from_a_process_with_an_unusual_name(tmp_path: Path, name: str) -> None:
    """The kernel cuts the second name in the middle of its last character."""
    odd = tmp_path / name
    odd.symlink_to("/bin/sleep")
    with forked(str(odd), "1000") as pid:
        plain = start_time_ticks(os.getpid())
        wait_until(lambda: Path(f"/proc/{pid}/comm").read_bytes() == name.encode()[:15] + b"\n")
        assert start_time_ticks(pid) >= plain


@pytest.mark.root
def test_address_handle_is_gone_if_its_interface_was_removed() -> None:
    assert terminate_handle(AddressHandle(999_999, "192.0.2.7", 24)) == -1


def test_process_handle_is_gone_if_its_pid_now_belongs_to_a_thread() -> None:
    """Otherwise the sentinel would exit, and the next sentinel would wait until that thread ends."""
    started, over = threading.Event(), threading.Event()
    numbers: list[int] = []

    def live() -> None:
        numbers.append(threading.get_native_id())
        started.set()
        over.wait(20)

    thread = threading.Thread(target=live)
    thread.start()
    started.wait(20)
    try:
        assert terminate_handle(ProcessHandle(numbers[0], 1)) == -1
    finally:
        over.set()
        thread.join()
