"""Drop the privileges that a node's child process does not need, between fork and exec.

If the kernel refuses, as in some containers, the web console fails to start. Other children log a warning and run.

etcd also gets its own, nearly empty mount namespace, so that it never blocks the unmount of a resource's file system.
"""

from __future__ import annotations

import contextlib
import os
import resource
import stat
import sys
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import TYPE_CHECKING, Final

from quorate.adapters.process import capabilities, syscalls
from quorate.files.mounts import is_root_mount_shared
from quorate.node.config.console_user import console_uid_and_gid
from quorate.node.hardening import log
from quorate.runtime import file_status

if TYPE_CHECKING:
    from quorate.node.config.paths import FilePaths
    from quorate.node.sentinel.processes import ChildProcess

_SYSTEM: Final = (
    *("/usr", "/opt", "/bin", "/sbin", "/lib", "/lib32", "/lib64", "/libx32", "/etc/alternatives", "/etc/ld.so.cache"),
    *("/etc/localtime", "/dev/null", "/proc", "/sys"),
)
"""The system paths that an etcd process sees: programs, libraries, the time zone and kernel data."""
_LINKS: Final = ("*", "*/member/*")
"""Where in etcd's data directory an administrator may have put a symlink to another disk."""
CONSOLE_MEMORY_LIMIT_BYTES: Final = 512 << 20
"""The web console's RLIMIT_DATA. It normally needs a tenth of this."""
CONSOLE_OOM_SCORE: Final = 1000
"""The highest `oom_score_adj`: the OOM killer picks the console before any program of a resource."""


class PrivilegeDropper:
    """Drops the privileges of a node's processes. Call an instance in the child, before exec."""

    def __init__(self, file_paths: FilePaths) -> None:
        self._keys = file_paths.pki
        self._hidden = file_paths.hosts
        self._console = file_paths.console
        self._data = {"etcd": file_paths.store, "temporary-member": file_paths.run / "temporary-member"}

    def __call__(self, child: ChildProcess) -> None:
        """Drop the privileges of this process, which is about to exec `child`."""
        refused: list[str] = []
        if child.name in self._data:
            with _collect_refusals(refused, "it can see all files"):
                if not is_root_mount_shared():
                    raise OSError("mounts are private on this machine")
                self._enter_sandbox((self._keys,), self._data[child.name], _paths_in(child.argv))
            with _collect_refusals(refused, "it keeps the capabilities of its user"):
                _drop_capabilities(capabilities.ETCD_DROPPED_CAPABILITIES)
            syscalls.set_no_new_privs()
        elif child.name == "console":
            self._confine_console()
        elif child.essential:
            with _collect_refusals(refused, "it keeps the capabilities of its user"):
                _drop_capabilities(capabilities.UNNEEDED_CAPABILITIES)
        # A resource host keeps all its privileges, because the resources' programs inherit them.
        if refused:
            log(f"process {child.name} has more rights than it needs: {'; '.join(refused)}")

    def _confine_console(self) -> None:
        """Limit the web console's memory and drop root. Raises OSError rather than run the console unconfined."""
        user_id, group_id = console_uid_and_gid()
        limit = min(CONSOLE_MEMORY_LIMIT_BYTES, resource.getrlimit(resource.RLIMIT_DATA)[1])
        resource.setrlimit(resource.RLIMIT_DATA, (limit, limit))
        Path("/proc/self/oom_score_adj").write_text(str(CONSOLE_OOM_SCORE))
        syscalls.set_no_new_privs()
        directory = self._console.absolute()
        if user_id != os.geteuid():
            os.chown(directory, user_id, group_id, follow_symlinks=False)
            code = _code_directories()
            if any(map(_has_untraversable_parent, code)):  # for example, Quorate was installed below /root
                os.umask(0o022)
                self._enter_sandbox(code, directory, (Path(sys.executable),))
        os.chdir(directory)  # the console finds its sockets here, regardless of the parents' permissions
        if user_id != os.geteuid():
            os.setgroups(())
            os.setresgid(group_id, group_id, group_id)
            os.setresuid(user_id, user_id, user_id)

    def _enter_sandbox(self, readable: Iterable[Path], data: Path, needed: Iterable[Path]) -> None:
        """Enter a mount namespace that contains only system paths, the `readable` directories, and `data`.

        Raises OSError, and stays in the old namespace, if the kernel refuses or a path in `needed` is not visible.
        """
        previous = os.open("/proc/self/ns/mnt", os.O_RDONLY | os.O_CLOEXEC)
        syscalls.unshare(syscalls.CLONE_NEWNS)
        try:
            syscalls.mount("none", "/", "none", syscalls.MS_REC | syscalls.MS_SLAVE)
            root = self._hidden  # the mount point of the new root; any unneeded directory would do
            syscalls.mount("tmpfs", str(root), "tmpfs", syscalls.MS_NOSUID)
            for path in map(Path, _SYSTEM):
                _bind_system_path(root, path)
            for path in readable:
                _make_read_only(_bind_mount(root, path.absolute(), syscalls.MS_REC))
            _bind_mount(root, data.absolute(), syscalls.MS_REC)
            _make_read_only(root)
            syscalls.pivot_root(str(root))
            # Check that the files are visible. Without them, etcd fails to start, or starts without its data.
            linked = (
                path for pattern in _LINKS for path in file_status.glob(data, pattern) if file_status.is_symlink(path)
            )
            for path in (*needed, data, *linked):
                path.stat()
        except OSError:
            syscalls.enter_namespace(previous, syscalls.CLONE_NEWNS)
            raise
        finally:
            os.close(previous)


@contextlib.contextmanager
def _collect_refusals(refused: list[str], effect: str) -> Iterator[None]:
    try:
        yield
    except OSError as problem:
        refused.append(f"{effect} ({problem})")


def _paths_in(argv: Iterable[str]) -> list[Path]:
    values = (argument.partition("=")[2] if argument.startswith("--") else argument for argument in argv)
    return [path for path in map(Path, values) if path.is_absolute() and file_status.exists(path)]


def _code_directories() -> list[Path]:
    names = (sys.prefix, sys.base_prefix, os.path.realpath(sys.base_prefix), *sys.path)
    found = list[Path]()
    for path in sorted({Path(name) for name in names if name.startswith("/") and name != "/"}):
        if file_status.is_dir(path) and not any(path.is_relative_to(outer) for outer in (*map(Path, _SYSTEM), *found)):
            found.append(path)
    return found


def _has_untraversable_parent(path: Path) -> bool:
    return any(not directory.stat().st_mode & stat.S_IXOTH for directory in (*path.parents, *path.resolve().parents))


def _drop_capabilities(numbers: Iterable[int]) -> None:
    last = int(Path("/proc/sys/kernel/cap_last_cap").read_text())
    syscalls.drop_bounding_capabilities(number for number in numbers if number <= last)


def _bind_system_path(root: Path, path: Path) -> None:
    if file_status.is_symlink(path):  # for example /lib, if it is a link to usr/lib
        mounted_path = _path_below(root, path)
        mounted_path.parent.mkdir(parents=True, exist_ok=True)
        mounted_path.symlink_to(path.readlink())
    elif file_status.exists(path):
        _make_read_only(_bind_mount(root, path))


def _bind_mount(root: Path, path: Path, flags: int = 0) -> Path:
    mounted_path = _path_below(root, path)
    if file_status.is_dir(path):
        mounted_path.mkdir(parents=True, exist_ok=True)
    else:
        mounted_path.parent.mkdir(parents=True, exist_ok=True)
        mounted_path.touch()
    syscalls.mount(str(path), str(mounted_path), "none", syscalls.MS_BIND | flags)
    return mounted_path


def _path_below(root: Path, path: Path) -> Path:
    return root / path.relative_to("/")


def _make_read_only(mounted_path: Path) -> None:
    flags = syscalls.MS_REMOUNT | syscalls.MS_BIND | syscalls.MS_RDONLY | syscalls.MS_NOSUID
    syscalls.mount("none", str(mounted_path), "none", flags)
