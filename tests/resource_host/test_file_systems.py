"""The resource type File System with real file systems on loop devices, also if only the sentinel can end their use."""

from __future__ import annotations

import contextlib
import dataclasses
import os
import selectors
import signal
import subprocess
import sys
import time
import uuid
from collections.abc import Iterator
from pathlib import Path

import pytest
from in_soak import variant
from real_nodes.host_under_test import HostUnderTest, ServiceEnd, bring_online
from real_nodes.under_watch import until

from quorate import _compat
from quorate.adapters import file_systems
from quorate.adapters.hidden_holders import list_suspected_holders
from quorate.files.mounts import find_containing_mount, mounts_of_device
from quorate.files.unmounting import unmount_all
from quorate.model.base import replace
from quorate.model.resources.properties import PropertyValue
from quorate.node.sentinel.handles import HandleRegistry
from quorate.node.sentinel.handles_server import HandlesServer
from quorate.node.sentinel.processes import ChildProcessTable
from quorate.wire.handles import FileSystemHandle
from quorate.wire.host_channel import Offline, Online, Open, ReportedState, StateReport, Terminate

pytestmark = [pytest.mark.root, pytest.mark.needs("xfs")]

SIZE_BYTES = 320 << 20
"""XFS refuses smaller devices."""
NOBODY = 65_534
KINDS = ("ext4", "xfs")

WRITER = """
import itertools, os, signal, sys
os.chdir(sys.argv[1])
if sys.argv[2:]:
    signal.signal(signal.SIGTERM, signal.SIG_IGN)
opened = os.open("written", os.O_RDWR | os.O_CREAT)
for number in itertools.count():
    os.pwrite(opened, b"%20d" % number, number % 1000 * 4096)
    if number % 100 == 99:
        os.fsync(opened)
    if number == 200:
        print("writes", flush=True)
"""


@pytest.fixture(params=KINDS)
def disk(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[tuple[str, str]]:
    """A loop device with a file system: its path and kind."""
    kind, image = request.param, tmp_path / "image"
    with image.open("wb") as file:
        file.truncate(SIZE_BYTES)
    subprocess.run((f"mkfs.{kind}", "-q", image), check=True)
    words = ("losetup", "--find", "--show", str(image))
    device = subprocess.run(words, check=True, capture_output=True, text=True).stdout.strip()
    try:
        yield device, kind
    finally:
        unmount_all(mounts_of_device(device, file_systems.device_number(device)))
        file_systems.clear_shutdown_markers(file_systems.device_number(device))
        subprocess.run(("losetup", "--detach", device), check=True)


@pytest.fixture
def service(tmp_path: Path) -> Iterator[ServiceEnd]:
    with HostUnderTest(tmp_path) as host:
        yield host.connect()


def opened(disk: tuple[str, str], point: Path, **more: PropertyValue) -> Open:
    device, kind = disk
    properties = {"device": device, "mount_point": str(point), "file_system": kind, **more}
    return Open("r", "file_system", "data", properties)


@contextlib.contextmanager
def writer(point: Path, *options: str) -> Iterator[subprocess.Popen[str]]:
    """Run a program that writes to a file system without a pause. With an option, the program ignores SIGTERM."""
    program = subprocess.Popen((sys.executable, "-c", WRITER, point, *options), stdout=subprocess.PIPE, text=True)
    assert program.stdout is not None
    assert program.stdout.readline() == "writes\n"
    try:
        yield program
    finally:
        program.kill()
        program.communicate()


def mount(*words: str | Path) -> None:
    subprocess.run(("mount", *words), check=True)


def sectors_written(device: str) -> int:
    number = file_systems.device_number(device)
    return int(Path(f"/sys/dev/block/{os.major(number)}:{os.minor(number)}/stat").read_text().split()[6])


@pytest.mark.shows("file_system")
def test_disk_is_released_with_all_data_although_a_foreign_program_writes_to_it(
    service: ServiceEnd, disk: tuple[str, str], tmp_path: Path
) -> None:
    point = tmp_path / "data"
    service.send(opened(disk, point, grace_ms=100), Online("r", 1))
    service.state(ReportedState.ONLINE)
    (point / "kept").write_text("kept")
    with writer(point, "stubborn") as program:
        assert not file_systems.is_released(disk[0])
        service.send(Offline("r", 1))
        service.state(ReportedState.OFFLINE)
        assert program.wait(30) < 0
    assert file_systems.is_released(disk[0])
    service.send(Online("r", 1))
    service.state(ReportedState.ONLINE)
    assert (point / "kept").read_text() == "kept"
    service.send(Offline("r", 1))
    service.state(ReportedState.OFFLINE)


@pytest.mark.parametrize("disk", ["xfs"], indirect=True)
def test_file_system_that_the_kernel_has_shut_down_fails_and_is_mounted_anew(
    service: ServiceEnd, disk: tuple[str, str], tmp_path: Path
) -> None:
    """XFS does this after an error of its disk. The list of mounts does not show it."""
    point = tmp_path / "data"
    service.send(replace(opened(disk, point), looks_alive_poll_interval_ms=20), Online("r", 1))
    service.state(ReportedState.ONLINE)
    subprocess.run(("xfs_io", "-x", "-c", "shutdown", point), check=True)
    assert service.state(ReportedState.FAILED).detail.startswith(f"the kernel has shut down {point}")
    service.send(Online("r", 1))
    service.state(ReportedState.ONLINE)
    (point / "file").write_text("works again")


def test_disk_that_is_mounted_elsewhere_is_refused_and_stays_there(
    service: ServiceEnd, disk: tuple[str, str], tmp_path: Path
) -> None:
    elsewhere = tmp_path / "elsewhere"
    subprocess.run(("mount", "--mkdir", disk[0], elsewhere), check=True)
    service.send(opened(disk, tmp_path / "data"), Online("r", 1))
    assert f"already mounted on {elsewhere}" in service.state(ReportedState.CANNOT_ANYWHERE).detail
    service.send(Offline("r", 1))
    service.state(ReportedState.OFFLINE)
    assert elsewhere.is_mount()
    (elsewhere / "file").write_text("still works")


def stays_online(service: ServiceEnd) -> None:
    """Let the host check the resource many times. It must report no other state."""
    service.seen.clear()
    service.pass_time(0.3)
    assert {one.state for one in service.seen if isinstance(one, StateReport)} <= {ReportedState.ONLINE}


def test_file_system_that_another_one_hides_fails_and_is_mounted_anew(
    service: ServiceEnd, disk: tuple[str, str], tmp_path: Path
) -> None:
    point = tmp_path / "data"
    bring_online(service, replace(opened(disk, point), looks_alive_poll_interval_ms=20))
    (point / "kept").write_text("kept")
    subprocess.run(("sync", "--file-system", point), check=True)
    mount("-t", "tmpfs", "other", point)
    assert f"other is mounted over {point}" in service.state(ReportedState.FAILED).detail
    service.send(Online("r", 2))
    service.state(ReportedState.ONLINE)
    assert (point / "kept").read_text() == "kept"
    service.send(Offline("r", 2))
    service.state(ReportedState.OFFLINE)


def test_sentinel_ends_a_file_system_that_another_one_hides(disk: tuple[str, str], tmp_path: Path) -> None:
    device, number, point = disk[0], file_systems.device_number(disk[0]), tmp_path / "data"
    mount("--mkdir", device, point)
    mount("-t", "tmpfs", "other", point)
    with writer(point):
        handle = file_systems.fork_device_release(device, number)
        ending = os.waitid(_compat.P_PIDFD, handle, os.WEXITED)
        os.close(handle)
    assert ending is not None
    assert (ending.si_status, file_systems.is_released(device)) == (0, True)


@pytest.mark.parametrize("disk", ["ext4"], indirect=True)
def test_disk_is_not_mounted_over_another_disk(service: ServiceEnd, disk: tuple[str, str], tmp_path: Path) -> None:
    point, image = tmp_path / "data", tmp_path / "other"
    subprocess.run(("mkfs.ext4", "-q", image, "8M"), check=True)
    mount("--mkdir", "-o", "loop", image, point)
    other = find_containing_mount(point)
    try:
        service.send(opened(disk, point), Online("r", 1))
        assert f"{other.source} is already mounted on {point}" in service.state(ReportedState.FAILED).detail
        assert find_containing_mount(point) == other
    finally:
        unmount_all([other])


@pytest.mark.parametrize("disk", ["ext4"], indirect=True)
def test_mount_point_may_be_a_link_of_root_but_not_of_another_user(
    service: ServiceEnd, disk: tuple[str, str], tmp_path: Path
) -> None:
    system, home = tmp_path / "system", tmp_path / "home"
    home.mkdir()
    os.chown(home, NOBODY, NOBODY)
    (system / "inner").mkdir(parents=True)
    (home / "data").symlink_to(system)
    os.lchown(home / "data", NOBODY, NOBODY)
    for point in (home / "data", home / "data/inner"):
        service.send(opened(disk, point), Online("r", 1))
        service.state(ReportedState.STARTING)
        assert "data is a symbolic link of user nobody" in service.state(ReportedState.FAILED).detail
        assert file_systems.is_released(disk[0])
    (tmp_path / "linked").symlink_to(system)
    service.send(replace(opened(disk, tmp_path / "linked"), looks_alive_poll_interval_ms=10), Online("r", 2))
    service.state(ReportedState.ONLINE)
    assert system.is_mount()
    stays_online(service)
    service.send(Offline("r", 2))
    service.state(ReportedState.OFFLINE)


@pytest.mark.parametrize("disk", ["ext4"], indirect=True)
def test_user_who_renames_a_directory_above_the_mount_gets_no_mount_on_the_system(
    service: ServiceEnd, disk: tuple[str, str], tmp_path: Path
) -> None:
    system, home = tmp_path / "system", tmp_path / "home"
    (home / "app").mkdir(parents=True)
    os.chown(home, NOBODY, NOBODY)
    mount("--mkdir", "-t", "tmpfs", "system", system / "data")
    try:
        bring_online(service, replace(opened(disk, home / "app/data"), looks_alive_poll_interval_ms=10))
        (home / "app").rename(home / "moved")
        (home / "app").symlink_to(system)
        os.lchown(home / "app", NOBODY, NOBODY)
        assert "is not mounted on" in service.state(ReportedState.FAILED).detail
        service.send(Online("r", 2))
        service.state(ReportedState.STARTING)
        assert "app is a symbolic link of user nobody" in service.state(ReportedState.FAILED).detail
        assert file_systems.is_released(disk[0])
        assert find_containing_mount(system / "data").source == "system"
    finally:
        subprocess.run(("umount", system / "data"), check=False)


@pytest.mark.parametrize("disk", ["ext4"], indirect=True)
def test_setuid_programs_and_devices_work_only_if_the_options_allow_them(
    service: ServiceEnd, disk: tuple[str, str], tmp_path: Path
) -> None:
    point, both = tmp_path / "data", {"nosuid", "nodev"}
    for token, (options, wanted) in enumerate((("", both), ("defaults", both), ("suid,noatime", {"nodev"})), 1):
        bring_online(service, opened(disk, point, options=options), token)
        assert find_containing_mount(point).options & both == wanted
        service.send(Offline("r", token))
        service.state(ReportedState.OFFLINE)


@pytest.mark.parametrize("disk", ["ext4"], indirect=True)
def test_ext4_accepts_no_write_after_it_has_found_corruption(
    service: ServiceEnd, disk: tuple[str, str], tmp_path: Path
) -> None:
    point = tmp_path / "data"
    commands = "mkdir damaged\nclri damaged\n"
    subprocess.run(("debugfs", "-w", "-f", "-", disk[0]), input=commands, text=True, check=True, capture_output=True)
    bring_online(service, opened(disk, point, options="noatime"))
    with pytest.raises(OSError, match=r"Structure needs cleaning|Bad message"):
        (point / "damaged").stat()
    with pytest.raises(OSError, match="Read-only file system"):
        (point / "new").write_text("a")
    service.state(ReportedState.FAILED)


@pytest.mark.parametrize("disk", ["ext4"], indirect=True)
def test_process_that_has_the_number_of_a_previous_holder_gets_no_signal(disk: tuple[str, str], tmp_path: Path) -> None:
    mount("--mkdir", disk[0], tmp_path / "data")
    with writer(tmp_path / "data") as program, writer(tmp_path) as other:
        (holder,) = file_systems.find_holders(find_containing_mount(tmp_path / "data"))
        dataclasses.replace(holder, pid=other.pid).send(signal.SIGKILL)
        holder.send(signal.SIGKILL)
        other.terminate()
        assert (program.wait(), other.wait()) == (-signal.SIGKILL, -signal.SIGTERM)


def test_unmount_does_not_follow_a_link_that_has_replaced_a_directory_above_the_mount(tmp_path: Path) -> None:
    for name in ("home", "system"):
        mount("--mkdir", "-t", "tmpfs", name, tmp_path / name / "data")
    found = find_containing_mount(tmp_path / "home/data")
    (tmp_path / "home").rename(tmp_path / "moved")
    (tmp_path / "home").symlink_to(tmp_path / "system")
    try:
        unmount_all([found])
        assert (tmp_path / "system/data").is_mount()
    finally:
        subprocess.run(("umount", tmp_path / "system/data", tmp_path / "moved/data"), check=False)


@pytest.mark.parametrize("stop", [Offline, Terminate])
def test_mounts_inside_the_file_system_are_unmounted_but_not_their_originals(
    service: ServiceEnd, disk: tuple[str, str], tmp_path: Path, stop: type[Offline | Terminate]
) -> None:
    point, original, single = tmp_path / "data", tmp_path / "dev", tmp_path / "single"
    bring_online(service, opened(disk, point, grace_ms=100))
    mount("--mkdir", "--make-shared", "-t", "tmpfs", "dev", original)
    try:
        mount("--mkdir", "-t", "tmpfs", "pts", original / "pts")
        mount("--mkdir", "--rbind", original, point / "chroot/dev")
        mount("--mkdir", "-t", "tmpfs", "inner", point / "inner")
        single.touch()
        (point / "single").touch()
        mount("--bind", point / "single", single)
        with writer(point / "inner") as program:
            service.send(stop("r", 1))
            service.state(ReportedState.OFFLINE)
            assert program.wait(30) < 0
        assert file_systems.is_released(disk[0])
        assert (original / "pts").is_mount()
    finally:
        subprocess.run(("umount", "--recursive", "--quiet", point, original), check=False)
        subprocess.run(("umount", "--recursive", "--quiet", original), check=False)


@pytest.mark.parametrize("disk", ["ext4"], indirect=True)
def test_disk_is_found_by_its_uuid_or_label_unless_a_copy_has_the_same_name(
    service: ServiceEnd, disk: tuple[str, str], tmp_path: Path
) -> None:
    point, unique = tmp_path / "data", str(uuid.uuid4())
    subprocess.run(("tune2fs", "-U", unique, "-L", f"a: {unique[:8]}", disk[0]), check=True, capture_output=True)
    for name in (f"UUID={unique}", f"LABEL=a: {unique[:8]}"):
        bring_online(service, opened((name, "ext4"), point))
        assert point.stat().st_dev == file_systems.device_number(disk[0])
        service.send(Offline("r", 1))
        service.state(ReportedState.OFFLINE)
        assert file_systems.is_released(disk[0])
    words = ("losetup", "--find", "--show", "--read-only", str(tmp_path / "image"))
    copy = subprocess.run(words, check=True, capture_output=True, text=True).stdout.strip()
    try:
        service.send(replace(opened((f"UUID={unique}", "ext4"), point), is_alternative=True), Online("r", 2))
        refusal = service.state(ReportedState.CANNOT_HERE).detail
    finally:
        subprocess.run(("losetup", "--detach", copy), check=True)
    assert f"several disks have this name: {', '.join(sorted((disk[0], copy)))}" in refusal


@variant
def test_missing_disk_cannot_come_online_on_this_node(service: ServiceEnd, tmp_path: Path) -> None:
    service.send(opened(("/dev/missing", "ext4"), tmp_path / "data"), Online("r", 1))
    assert "/dev/missing" in service.state(ReportedState.CANNOT_HERE).detail


@pytest.mark.parametrize("disk", ["ext4"], indirect=True)
def test_disk_whose_name_is_missing_for_a_moment_is_waited_for_and_does_not_fail(
    service: ServiceEnd, disk: tuple[str, str], tmp_path: Path
) -> None:
    name = tmp_path / "by-id"
    spec = replace(opened((str(name), "ext4"), tmp_path / "data"), looks_alive_poll_interval_ms=10)
    service.send(spec, Online("r", 1))
    service.until(lambda report: isinstance(report, StateReport) and report.detail.startswith("waiting"))
    name.symlink_to(disk[0])
    service.state(ReportedState.ONLINE)
    name.unlink()
    stays_online(service)
    service.send(Offline("r", 1))
    service.state(ReportedState.OFFLINE)
    assert file_systems.is_released(disk[0])


@variant
@pytest.mark.parametrize("disk", ["ext4"], indirect=True)
def test_disk_without_reservations_is_refused_only_if_they_are_required(
    service: ServiceEnd, disk: tuple[str, str], tmp_path: Path
) -> None:
    service.send(opened(disk, tmp_path / "data", reservation="required"), Online("r", 1))
    assert "cannot be reserved" in service.state(ReportedState.CANNOT_HERE).detail
    service.send(opened(disk, tmp_path / "data"), Online("r", 1))
    service.state(ReportedState.ONLINE)


def test_nothing_is_written_after_the_sentinel_has_ended_a_file_system_that_is_in_use(
    disk: tuple[str, str], tmp_path: Path
) -> None:
    device, _ = disk
    point, selector, ended = tmp_path / "data", selectors.DefaultSelector(), list[str]()
    subprocess.run(("mount", "--mkdir", device, point), check=True)
    mount("--mkdir", "-t", "tmpfs", "inner", point / "inner")
    handles = HandleRegistry(tmp_path / "holdings", "this boot")
    handles.begin_incarnation("1.a")
    handles.add(FileSystemHandle(device, file_systems.device_number(device)), "r")
    no_children = ChildProcessTable(tmp_path / "log", lambda _: None, lambda *_: None)
    with writer(point) as program:
        HandlesServer(handles, selector, lambda: False, ended.append).terminate_all("1.a", no_children)
        while not ended:
            for key, _ in selector.select(30.0):
                key.data()
        before = sectors_written(device)
        assert program.wait(30) in {1, -signal.SIGKILL}, "the program gets an error, unless it is killed first"
        for words in (("--file-system", point), (device,)):
            subprocess.run(("sync", *words), check=False, capture_output=True)  # a file system that is shut down fails
        assert sectors_written(device) == before
    assert not handles.held
    while mounts_of_device(device, file_systems.device_number(device)):
        time.sleep(0.01)  # the last program has ended, so nothing prevents the unmount any more
    selector.close()


@pytest.mark.parametrize("disk", ["ext4"], indirect=True)
def test_unused_file_system_is_unmounted_before_its_end_is_proven(disk: tuple[str, str], tmp_path: Path) -> None:
    """With Linux 6.1, the unmount of ext4 writes the superblock, even after a shutdown."""
    device, number = disk[0], file_systems.device_number(disk[0])
    mount("--mkdir", device, tmp_path / "data")
    handle = file_systems.fork_device_release(device, number)
    ending = os.waitid(_compat.P_PIDFD, handle, os.WEXITED)
    os.close(handle)
    assert ending is not None
    assert (ending.si_status, file_systems.is_released(device)) == (0, True)


@pytest.mark.parametrize("disk", ["ext4"], indirect=True)
def test_busy_ext4_counts_as_ended_only_when_no_unmount_can_write_any_more(
    disk: tuple[str, str], tmp_path: Path
) -> None:
    device, number = disk[0], file_systems.device_number(disk[0])

    def is_ended() -> bool:
        if (handle := file_systems.fork_device_release(device, number)) >= 0:
            os.waitid(_compat.P_PIDFD, handle, os.WEXITED)
            os.close(handle)
        return handle < 0

    mount("--mkdir", device, tmp_path / "data")
    file_systems.clear_shutdown_markers(number)
    with waiting("env", "-C", str(tmp_path / "data"), *STUBBORN) as shell:
        with waiting("unshare", "-m", *STUBBORN):
            assert not any(is_ended() for _ in range(3)), "a copy of the mount is left"
        until("it has ended", is_ended, 30)
        assert (file_systems.is_released(device), shell.wait(30)) == (True, -signal.SIGKILL)


@pytest.mark.parametrize("disk", ["ext4"], indirect=True)
def test_mount_that_a_lease_has_left_is_removed_before_the_disk_is_reserved(
    service: ServiceEnd, disk: tuple[str, str], tmp_path: Path
) -> None:
    """A loop device cannot be reserved, so the start gets no further than that."""
    mount("--mkdir", disk[0], tmp_path / "data")
    file_systems.shut_down_file_system(find_containing_mount(tmp_path / "data"))
    service.send(opened(disk, tmp_path / "data", reservation="required"), Online("r", 1))
    service.until(lambda report: "cannot be reserved" in repr(report))
    assert file_systems.is_released(disk[0])


def test_mount_does_not_use_blocks_that_this_node_has_read_before_another_node_changed_them(
    service: ServiceEnd, tmp_path: Path
) -> None:
    """Linux 6.1 uses such blocks if the block size does not change at the mount. Newer kernels drop them."""
    image, point = tmp_path / "image", tmp_path / "data"
    subprocess.run(("mkfs.ext4", "-q", "-b", "1024", image, "8M"), check=True, capture_output=True)
    device = subprocess.check_output(("losetup", "--find", "--show", image), text=True).strip()
    try:
        with Path(device).open("rb") as open_elsewhere:
            bring_online(service, opened((device, "ext4"), point))
            service.send(Offline("r", 1))
            service.state(ReportedState.OFFLINE)
            open_elsewhere.read()
            subprocess.run(("debugfs", "-w", "-R", "mkdir new", image), check=True, capture_output=True)
            bring_online(service, opened((device, "ext4"), point), 2)
            assert (point / "new").is_dir()
    finally:
        unmount_all(mounts_of_device(device, file_systems.device_number(device)))
        subprocess.run(("losetup", "--detach", device), check=True)


def test_file_system_is_shut_down_at_all_its_mounts(disk: tuple[str, str], tmp_path: Path) -> None:
    device, _ = disk
    first, second = tmp_path / "data", tmp_path / "second"
    subprocess.run(("mount", "--mkdir", device, first), check=True)
    subprocess.run(("mount", "--mkdir", "--bind", first, second), check=True)
    mounts = mounts_of_device(device, file_systems.device_number(device))
    assert {one.point for one in mounts} == {first, second}
    for one in mounts:
        file_systems.shut_down_file_system(one)
    with pytest.raises(OSError, match="Input/output error"):
        (second / "file").write_text("text")


def test_process_that_ends_a_file_system_ends_after_an_unexpected_error() -> None:
    try:
        handle = file_systems.fork_device_release("no path\0", 0)
    except ValueError:
        os._exit(77)  # only the new process comes here, and would run the other tests too
    result = os.waitid(_compat.P_PIDFD, handle, os.WEXITED)
    os.close(handle)
    assert result is not None
    assert result.si_status == 1


@contextlib.contextmanager
def waiting(*words: str) -> Iterator[subprocess.Popen[bytes]]:
    """Run a program that prints a line when it is ready, and then waits for its input."""
    with subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE, cwd="/") as program:
        assert program.stdout is not None
        assert program.stdout.readline() == b"\n"
        yield program


AS_NOBODY = ("setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups")
STUBBORN = ("sh", "-c", "trap '' TERM; echo; read line")


@pytest.mark.parametrize("disk", ["ext4"], indirect=True)
def test_user_who_keeps_a_copy_of_the_mount_in_a_namespace_does_not_prevent_the_stop(
    service: ServiceEnd, disk: tuple[str, str], tmp_path: Path
) -> None:
    with waiting(*AS_NOBODY, "unshare", "-Urm", *STUBBORN) as without_copy:
        bring_online(service, opened(disk, tmp_path / "data", grace_ms=100))
        with waiting(*AS_NOBODY, "unshare", "-Urm", *STUBBORN) as with_copy:
            service.send(Offline("r", 1))
            service.state(ReportedState.OFFLINE)
            assert with_copy.wait(30) == -signal.SIGKILL
        assert file_systems.is_released(disk[0])
        assert without_copy.poll() is None


@pytest.mark.parametrize("disk", ["ext4"], indirect=True)
def test_sentinel_removes_the_mount_copy_of_a_user_and_only_names_that_of_root(
    disk: tuple[str, str], tmp_path: Path
) -> None:
    device, number = disk[0], file_systems.device_number(disk[0])
    mount("--mkdir", device, tmp_path / "data")
    with waiting(*AS_NOBODY, "unshare", "-Urm", *STUBBORN) as user, waiting("unshare", "-m", *STUBBORN) as root:
        unmount_all(mounts_of_device(device, number))
        handle = file_systems.fork_device_release(device, number)
        ending = os.waitid(_compat.P_PIDFD, handle, os.WEXITED)
        os.close(handle)
        assert ending is not None
        assert (ending.si_status, user.wait(10), root.poll()) == (1, -signal.SIGKILL, None)
        assert f"sh (process {root.pid} of user root) has it in another mount namespace" in list_suspected_holders(
            device, number
        )


IN_SOCKET = "ends = socket.socketpair(); socket.send_fds(ends[0], [b'x'], [file])"
IN_MEMORY = "ctypes.CDLL(None).mmap(None, 4096, 1, 1, file, None)"


def hiding(how: str, file: Path, user: int) -> tuple[str, ...]:
    """Return a command that keeps a file in use without a file descriptor."""
    before = f"import ctypes, os, socket; file = os.open('{file}', os.O_CREAT)"
    return sys.executable, "-c", f"{before}; {how}; os.close(file); os.setuid({user}); print(flush=True); input()"


@variant
@pytest.mark.parametrize("disk", ["ext4"], indirect=True)
def test_user_who_hides_open_files_does_not_keep_the_disk(
    service: ServiceEnd, disk: tuple[str, str], tmp_path: Path
) -> None:
    file = tmp_path / "data/file"
    bring_online(service, opened(disk, file.parent, grace_ms=100))
    with (
        waiting(*hiding(IN_SOCKET, file, NOBODY)),
        waiting(*hiding(IN_MEMORY, file, NOBODY)),
        waiting(*hiding(IN_MEMORY, tmp_path / "other", NOBODY)) as innocent,
        waiting(*hiding(IN_SOCKET, tmp_path / "other", 1)) as daemon,
    ):
        service.send(Offline("r", 1))
        service.state(ReportedState.OFFLINE)
        assert file_systems.is_released(disk[0])
        assert (innocent.poll(), daemon.poll()) == (None, None)


@variant
@pytest.mark.parametrize("disk", ["ext4"], indirect=True)
def test_process_of_root_that_hides_a_file_in_a_socket_is_named_and_the_disk_stays(
    service: ServiceEnd, disk: tuple[str, str], tmp_path: Path
) -> None:
    bring_online(service, opened(disk, tmp_path / "data", grace_ms=100))
    with waiting(*hiding(IN_SOCKET, tmp_path / "data/file", 0)) as program:
        service.send(Offline("r", 1))
        named = f"(process {program.pid} of user root) may have one of its files in a socket"
        service.until(lambda report: isinstance(report, StateReport) and named in report.detail)
        assert not file_systems.is_released(disk[0])
        program.kill()
    service.send(Offline("r", 1))
    service.state(ReportedState.OFFLINE)
    assert file_systems.is_released(disk[0])


@variant
@pytest.mark.parametrize("disk", ["ext4"], indirect=True)
def test_file_system_fails_if_its_writes_hang_and_stops_only_when_they_have_ended(
    service: ServiceEnd, disk: tuple[str, str], tmp_path: Path
) -> None:
    """The disk is a file in another file system, which the test freezes."""
    outer, point = tmp_path / "outer", tmp_path / "data"
    mount("--mkdir", disk[0], outer)
    subprocess.run(("mkfs.ext4", "-q", outer / "image", "32M"), check=True)
    device = subprocess.check_output(("losetup", "--find", "--show", outer / "image"), text=True).strip()
    with contextlib.ExitStack() as stack:
        stack.callback(subprocess.run, ("losetup", "--detach", device), check=True)
        stack.callback(file_systems.clear_shutdown_markers, file_systems.device_number(device))
        stack.callback(subprocess.run, ("umount", "--quiet", device), check=False)
        bring_online(service, opened((device, "ext4"), point, disk_timeout_ms=2000))
        stack.enter_context(writer(point))
        subprocess.run(("fsfreeze", "--freeze", outer), check=True)
        try:
            stuck = service.state(ReportedState.UNABLE_TO_STOP)
        finally:
            subprocess.run(("fsfreeze", "--unfreeze", outer), check=True)
        assert stuck.disk_hangs
        assert stuck.detail.endswith(f"the disk {device} hangs: it has not responded for 2 s")
        assert not service.state(ReportedState.FAILED).disk_hangs
        assert file_systems.is_released(device)
