"""Runs a real systemd as the init process of a lab machine.

The machine's root file system is an overlay: the host's files are the lower layer, and the machine's disk
(`lab.machine_disk`) is the upper layer. So the machine has the host's programs, but cannot change the host's files.
QUORATE_LAB_SYSTEM can name another Linux root directory as the lower layer.

To protect the host's kernel, /proc/sys and /sys are read-only, except for the machine's network settings and cgroups.
The host's services and the unit `quorate` are not enabled on a new machine.
"""

from __future__ import annotations

import contextlib
import os
import shutil
import subprocess
import sys
import time
import uuid
from pathlib import Path
from typing import Final, NoReturn

from quorate.adapters.process import syscalls
from quorate.lab import machine_disk
from quorate.lab.plan import SHARED_DIRECTORY, SHARED_MOUNT_POINT

SYSTEMD_EXECUTABLE: Final = "/lib/systemd/systemd"
ROOTFS_ENV_VAR: Final = "QUORATE_LAB_SYSTEM"
QUORATE_UNIT: Final = "quorate.service"
DEFAULT_SEARCH_PATH: Final = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
BOOT_CHECK_INTERVAL_S: Final = 0.05

SOURCE_ROOT: Final = Path(__file__).resolve().parents[3]
_DEVICES: Final = ("null", "zero", "full", "random", "urandom", "tty")
_LINKS: Final = {"ptmx": "pts/ptmx", "fd": "/proc/self/fd", "stdin": "fd/0", "stdout": "fd/1", "stderr": "fd/2"}
_CONSOLES: Final = ("getty.target", "console-getty.service", "systemd-pstore.service")
"""Units that are useless without a screen or a kernel of the machine's own."""


def create_root(machine: str, directory: Path) -> Path:
    """Mount a lab machine's file systems, and return its root directory. May raise OSError.

    Call this in the machine's mount namespace, after an empty tmpfs has been mounted on /run.
    """
    disk, root = machine_disk.MOUNT_POINT, Path("/run/lab/root")
    machine_disk.mount(directory)
    new = not (disk / "files").exists()
    for made in (root, disk / "files", disk / "work"):
        made.mkdir(exist_ok=True)
    system = os.environ.get(ROOTFS_ENV_VAR) or "/"
    _mount("-t", "overlay", "-o", f"lowerdir={system},upperdir={disk}/files,workdir={disk}/work", "overlay", str(root))
    if new:
        _install(machine, root, with_quorate=system == "/")
        machine_disk.sync()
    _mount_kernel_files(root)
    for path, place in (
        (directory.parent / SHARED_DIRECTORY, SHARED_MOUNT_POINT),
        (directory.parent / "administrator", ""),
    ):
        path.mkdir(exist_ok=True)
        _bind(path, root / (place or str(path)).lstrip("/"))
    for path in {SOURCE_ROOT, Path(sys.prefix), Path(sys.base_prefix)}:
        if path.stat().st_dev != Path("/").stat().st_dev:  # an overlay covers only one file system
            _bind(path, root / str(path).lstrip("/"))
    return root


def start(root: Path, arguments: tuple[str, ...] = ()) -> NoReturn:
    """Exec systemd with `root` as its root directory. May raise OSError.

    `arguments` are kernel command line options that systemd reads.
    """
    syscalls.pivot_root(str(root))
    _mount("--make-rshared", "/")
    environment = {"container": "lxc", "PATH": DEFAULT_SEARCH_PATH}
    os.execve(SYSTEMD_EXECUTABLE, (SYSTEMD_EXECUTABLE, "--system", "--log-target=journal", *arguments), environment)


def wait_for_boot(command: list[str], timeout_s: float) -> str:
    """Wait until systemd has started all units. Return "" on success, otherwise the error.

    `command` is the argv prefix that runs a command on the machine.
    """
    # Enter the machine anew for each query. A process that enters while `start` changes the root directory can keep the
    # previous root, and would never find systemd.
    argv = (*command, "systemctl", "is-system-running", "--wait")
    deadline_s, output = time.monotonic() + timeout_s, "none"
    with contextlib.suppress(subprocess.TimeoutExpired):
        while (left_s := deadline_s - time.monotonic()) > 0:
            done = subprocess.run(argv, capture_output=True, text=True, timeout=left_s, check=False)
            if done.stdout.strip() in {"running", "degraded"}:
                return ""
            output = " ".join((done.stdout + done.stderr).split())
            if output.startswith("nsenter: cannot open"):  # the machine has exited
                return output
            time.sleep(BOOT_CHECK_INTERVAL_S)
    return f"systemd has not started all units within {timeout_s:.0f} s (its last response: {output})"


def _install(machine: str, root: Path, *, with_quorate: bool) -> None:
    """Make `root` look like a fresh Linux installation. With `with_quorate`, also install Quorate."""
    for path in (*root.glob("etc/systemd/system/*.wants"), *root.glob("etc/systemd/system/*.requires")):
        shutil.rmtree(path)
    # The set-up masks only the services that it has installed itself. A lab must not depend on who installed them.
    for entry in root.glob("etc/systemd/system/*"):
        if entry.is_symlink() and entry.readlink() == Path(os.devnull):
            entry.unlink()
    for service in root.glob("etc/rc?.d/S*"):
        service.unlink()
    (root / "usr/sbin/policy-rc.d").unlink(missing_ok=True)  # container images use it to forbid starting services
    for state in ("etc", "var/lib", "var/log"):
        shutil.rmtree(root / state / "quorate", ignore_errors=True)
    (root / "etc/hostname").write_text(f"{machine}\n")
    (root / "etc/machine-id").write_text(f"{uuid.uuid4().hex}\n")
    (root / "etc/fstab").write_text("")
    masked = [root / "etc/systemd/system" / unit for unit in _CONSOLES]
    # systemd cleans /tmp at every boot, and the overlay would then hide host files that are in use. For the same
    # reason, nothing is mounted there.
    for path in (*masked, root / "etc/tmpfiles.d/tmp.conf", root / "etc/systemd/system/tmp.mount"):
        path.unlink(missing_ok=True)
        path.symlink_to("/dev/null")
    packaged, unit = root / "usr/lib/systemd/system" / QUORATE_UNIT, SOURCE_ROOT / "packaging/systemd" / QUORATE_UNIT
    if with_quorate and unit.exists():  # this release runs from its source, so no package has installed it
        shutil.copyfile(unit, packaged)
        program = root / "usr/bin/quorate"
        program.unlink(missing_ok=True)
        program.symlink_to(Path(sys.prefix, "bin/quorate"))
        version = root / "usr/lib/quorate/current"
        version.parent.mkdir(exist_ok=True)
        version.unlink(missing_ok=True)
        version.symlink_to(sys.prefix)
        _make_accessible(root, {SOURCE_ROOT, Path(sys.prefix), Path(sys.base_prefix)})


def _make_accessible(root: Path, directories: set[Path]) -> None:
    """Let all users of a lab machine reach `directories`, by making the parent directories searchable.

    This is needed for directories under root's home. The permissions on the host do not change.
    """
    for parent in {parent for directory in directories for parent in directory.resolve().parents}:
        place = root / str(parent).lstrip("/")
        if place.exists():
            place.chmod(place.stat().st_mode | 0o011)


def _mount_kernel_files(root: Path) -> None:
    _mount("-t", "proc", "proc", f"{root}/proc")
    _bind(Path("/proc/sys"), root / "proc/sys")
    _mount("-o", "remount,bind,ro", f"{root}/proc/sys")
    _bind(Path("/proc/sys/net"), root / "proc/sys/net")  # these settings belong to the machine's network namespace
    _mount("-t", "sysfs", "sysfs", f"{root}/sys")
    _mount("-o", "remount,bind,ro", f"{root}/sys")
    _mount("-t", "cgroup2", "cgroup2", f"{root}/sys/fs/cgroup")
    _mount("-t", "tmpfs", "-o", "mode=755", "dev", f"{root}/dev")
    for name in _DEVICES:
        (root / "dev" / name).touch()
        _mount("--bind", f"/dev/{name}", f"{root}/dev/{name}")
    for name in ("pts", "shm"):
        (root / "dev" / name).mkdir()
    (root / "dev/shm").chmod(0o1777)
    _mount("-t", "devpts", "-o", "newinstance,ptmxmode=0666,mode=0620", "devpts", f"{root}/dev/pts")
    for name, target in _LINKS.items():
        (root / "dev" / name).symlink_to(target)
    _mount("-t", "tmpfs", "-o", "mode=755", "run", f"{root}/run")
    (root / "run/lock").mkdir()


def _bind(path: Path, place: Path) -> None:
    place.mkdir(parents=True, exist_ok=True)
    _mount("--bind", str(path), str(place))


def _mount(*argv: str) -> None:
    machine_disk.run("mount", *argv)
