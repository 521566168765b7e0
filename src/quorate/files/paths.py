"""Open files safely as root, despite symlink attacks by unprivileged users.

A configured path may lead through directories that other users can change. So it is resolved one component at a time,
with directory descriptors. A symlink is followed only if root owns it, and only root can change the directories above
it. Here, "root" includes this process's user and the owner of Quorate's code.

OSError
└── UnsafePath      another user controls where the path leads, or it is not a regular file

Keep the imports minimal, because this module is loaded at every start of a resource's program.
"""

from __future__ import annotations

import contextlib
import os
import pwd
import stat
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from quorate.runtime import file_status

MAX_SYMLINKS: Final = 40
_DIRECTORY: Final = os.O_PATH | os.O_DIRECTORY | os.O_NOFOLLOW | os.O_CLOEXEC
_OWN_CODE: Final = os.stat(__file__)  # noqa: PTH116 - see above
_KINDS: Final = {
    stat.S_IFIFO: "a pipe",
    stat.S_IFCHR: "a device",
    stat.S_IFBLK: "a device",
    stat.S_IFDIR: "a directory",
    stat.S_IFLNK: "a link",
    stat.S_IFSOCK: "a socket",
}


class UnsafePath(OSError):
    """Raised if an unprivileged user could redirect a path, or if the path is not a regular file."""


@dataclass(frozen=True, slots=True)
class FileLocation:
    """A resolved path: the entry `name` in the directory with the descriptor `directory`."""

    directory: int
    name: str
    guarded: bool
    """True if only root can replace the file with this name."""

    @property
    def path(self) -> str:
        """Return the current canonical path, as the kernel shows it. May raise OSError."""
        return f"{os.readlink(f'/proc/self/fd/{self.directory}').rstrip('/')}/{self.name}"  # noqa: PTH115 - see above


@contextlib.contextmanager
def locate_file(
    path: str, *, follow: bool = True, create_parents: bool = False, only_guarded: bool = False
) -> Iterator[FileLocation]:
    """Resolve an absolute path to an open directory and a name, valid within the `with` block.

    With `follow`, a safe symlink in the last component is followed. With `only_guarded`, the path is rejected if a
    non-root user can replace any component. May raise OSError and UnsafePath.
    """
    walk = _Walk(path, only_guarded=only_guarded)
    try:
        yield walk.resolve(follow=follow, create_parents=create_parents)
    finally:
        os.close(walk.directory)


def open_regular_file(directory: int, name: str, flags: int, mode: int = 0o600) -> int:
    """Open a regular file in a directory, without following symlinks or blocking. May raise OSError, UnsafePath."""
    with contextlib.suppress(FileNotFoundError):  # checked before opening, because opening a device may have effects
        _require_regular(os.stat(name, dir_fd=directory, follow_symlinks=False), name)
    descriptor = os.open(name, flags | os.O_NOFOLLOW | os.O_NONBLOCK | os.O_CLOEXEC, mode, dir_fd=directory)
    try:
        _require_regular(os.fstat(descriptor), name)
    except UnsafePath:
        os.close(descriptor)
        raise
    return descriptor


def write_file(directory: int, name: str, data: bytes, mode: int = 0o600, *, durable: bool = True) -> None:
    """Atomically write `data` to the file `name` in an open directory. May raise OSError and UnsafePath.

    A symlink is replaced, not followed. Without `durable`, fsync is skipped: faster, but a power loss can lose the
    file.
    """
    with contextlib.suppress(FileNotFoundError):
        status = os.stat(name, dir_fd=directory, follow_symlinks=False)
        if not stat.S_ISLNK(status.st_mode):
            _require_regular(status, name)
    partial = f".{name}.{os.urandom(4).hex()}.partial"
    descriptor = os.open(partial, os.O_RDWR | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC, mode, dir_fd=directory)
    try:
        with os.fdopen(descriptor, "w+b") as file:
            file.write(data)
            file.flush()
            if durable:
                os.fsync(descriptor)
            file.seek(0)
            if file.read() != data:
                raise OSError(0, "the file does not have the content that was written")
        os.replace(partial, name, src_dir_fd=directory, dst_dir_fd=directory)
    finally:
        with contextlib.suppress(OSError):
            os.unlink(partial, dir_fd=directory)
    if durable:
        fsync_directory(directory=directory)


def fsync_directory(path: str | os.PathLike[str] = ".", *, directory: int | None = None) -> None:
    """Fsync a directory. A relative path is resolved from the descriptor `directory`. May raise OSError."""
    descriptor = os.open(path, os.O_RDONLY | os.O_CLOEXEC, dir_fd=directory)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


def try_fsync_directory(path: Path) -> None:
    """Fsync a directory and ignore a failure, because some network file systems do not support it."""
    descriptor = os.open(path, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
    try:
        with contextlib.suppress(OSError):
            os.fsync(descriptor)
    finally:
        os.close(descriptor)


def create_directory(path: Path, mode: int = 0o755) -> None:
    """Durably create a directory and its missing parents. May raise OSError."""
    if not file_status.is_dir(path):
        create_directory(path.parent)
        path.mkdir(mode, exist_ok=True)
        fsync_directory(path.parent)


def read_head(path: str, limit_bytes: int) -> bytes:
    """Return the first `limit_bytes` of a regular file. May raise OSError, UnsafePath."""
    with locate_file(path) as location:
        descriptor = open_regular_file(location.directory, location.name, os.O_RDONLY)
    with os.fdopen(descriptor, "rb") as file:
        return file.read(limit_bytes)


def read_tail(path: str, limit_bytes: int) -> bytes:
    """Return the last `limit_bytes` of a regular file. May raise OSError, UnsafePath."""
    with locate_file(path) as location:
        descriptor = open_regular_file(location.directory, location.name, os.O_RDONLY)
    with os.fdopen(descriptor, "rb") as file:
        file.seek(max(0, os.fstat(descriptor).st_size - limit_bytes))
        return file.read(limit_bytes)


def describe_non_root_writers(directory: int, name: str = ".") -> str:
    """Describe who besides root can write to `name` in `directory`, or return "". May raise OSError."""
    status = os.stat(name, dir_fd=directory, follow_symlinks=False)
    if not _is_trusted(status.st_uid):
        return f"user {_name(status.st_uid)}"
    if status.st_mode & stat.S_IWOTH:
        return "every user"
    if not status.st_mode & stat.S_IWGRP:
        return ""
    with contextlib.suppress(OSError):  # with an ACL, the group bits are its mask
        os.getxattr(f"/proc/self/fd/{directory}/{name}", "system.posix_acl_access")
        return "the users in an access list"
    is_own = status.st_gid == _OWN_CODE.st_gid and _OWN_CODE.st_mode & stat.S_IWGRP
    return "" if is_own or status.st_gid in {0, os.getegid()} else f"the members of group {status.st_gid}"


def _require_regular(status: os.stat_result, name: str) -> None:
    kind = stat.S_IFMT(status.st_mode)
    if kind != stat.S_IFREG:
        raise UnsafePath(f"{name} is {_KINDS.get(kind, 'something else')}, not a regular file")


class _Walk:
    def __init__(self, path: str, *, only_guarded: bool) -> None:
        if not path.startswith("/"):
            raise UnsafePath(f"{path} is not an absolute path")
        self._path = path
        self._only_guarded = only_guarded
        self._remaining = _parts(path)
        """The unresolved components, in reverse order."""
        self._guarded = True
        self._links = 0
        self.directory = os.open("/", _DIRECTORY)

    def resolve(self, *, follow: bool, create_parents: bool) -> FileLocation:
        while self._remaining:
            name = self._remaining.pop()
            if name == "..":
                self._enter(name)
                continue
            status = self._stat_entry(name)
            guarded = self._guarded and self._is_guarded(status)
            if self._only_guarded and not guarded:
                directory = os.readlink(f"/proc/self/fd/{self.directory}")  # noqa: PTH115 - see above
                raise UnsafePath(
                    f"{describe_non_root_writers(self.directory) or 'another user'} can change the directory "
                    f"{directory}"
                )
            if status is not None and stat.S_ISLNK(status.st_mode) and (self._remaining or follow):
                self._follow_link(name, status, guarded=guarded)
            elif not self._remaining:
                return FileLocation(self.directory, name, guarded)
            else:
                if status is None and create_parents:
                    with contextlib.suppress(FileExistsError):
                        os.mkdir(name, 0o755, dir_fd=self.directory)
                self._guarded = guarded
                self._enter(name)
        raise UnsafePath(f"{self._path} is not the path of a file")

    def _stat_entry(self, name: str) -> os.stat_result | None:
        try:
            return os.stat(name, dir_fd=self.directory, follow_symlinks=False)
        except FileNotFoundError:
            return None

    def _enter(self, name: str) -> None:
        below = os.open(name, _DIRECTORY, dir_fd=self.directory)
        os.close(self.directory)
        self.directory = below

    def _follow_link(self, name: str, status: os.stat_result, *, guarded: bool) -> None:
        self._links += 1
        if not guarded or not _is_trusted(status.st_uid):
            raise UnsafePath(
                f"{self._path}: {name} is a symbolic link of user {_name(status.st_uid)}, or in a directory that "
                "other users can write to; such links are not followed. Give the path to which the link "
                "points"
            )
        if self._links > MAX_SYMLINKS:
            raise UnsafePath(f"{self._path}: too many symbolic links")
        target = os.readlink(name, dir_fd=self.directory)
        self._remaining += _parts(target)
        if target.startswith("/"):
            os.close(self.directory)
            self.directory = os.open("/", _DIRECTORY)

    def _is_guarded(self, entry: os.stat_result | None) -> bool:
        directory = os.fstat(self.directory)
        if not _is_trusted(directory.st_uid):
            return False
        if not describe_non_root_writers(self.directory):
            return True
        # In a sticky directory like /tmp, anybody can create files, but only a file's owner can replace it.
        return bool(directory.st_mode & stat.S_ISVTX) and entry is not None and _is_trusted(entry.st_uid)


def _parts(path: str) -> list[str]:
    return [part for part in reversed(path.split("/")) if part not in {"", "."}]


def _is_trusted(user: int) -> bool:
    return user in {0, os.geteuid(), _OWN_CODE.st_uid}


def _name(user: int) -> str:
    try:
        return pwd.getpwuid(user).pw_name
    except KeyError:
        return str(user)
