"""Read a directory tree into a `FileTree`, and write a `FileTree` back to disk.

A `FileTree` holds each file's content, mode, owner and xattrs, and each symlink's target. Devices, sockets and FIFOs
are ignored. Writing replaces each file atomically, and deletes files that are not in the `FileTree`.

This code runs as root, and the tree's owner could replace a directory with a symlink at any time. So all access goes
through directory descriptors, and symlinks are never followed.
"""

from __future__ import annotations

import contextlib
import errno
import os
import secrets
import stat
from collections.abc import Iterator
from pathlib import Path
from typing import Final

from quorate.files.paths import UnsafePath, locate_file, open_regular_file
from quorate.model.backup.checkpoint import MAX_CHECKPOINT_KIB, FileEntry, FileTree
from quorate.model.base import LocalValue

MAX_TREE_DEPTH: Final = 100
"""Maximum depth of a tree. It is limited because every ancestor directory stays open."""
ENTRY_OVERHEAD_BYTES: Final = 512
MAX_XATTR_BYTES: Final = 64 << 10
"""Maximum size of one file's extended attributes. Most file systems allow 4 KiB."""

_REMOVABLE_XATTRS: Final = ("user.", "system.posix_acl_")
"""Prefixes of the attributes that a restore removes. Others, such as an SELinux label, belong to the node."""
_NEW: Final = "new"
_DIRECTORY: Final = os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW | os.O_CLOEXEC


class TreeTooLarge(Exception):
    """Raised if a directory tree exceeds a limit on its size, depth, file count or xattrs.

    `size_bytes` is the tree's total size if the size limit was exceeded. Otherwise it is 0.
    """

    def __init__(self, why: str, size_bytes: int = 0) -> None:
        super().__init__(why)
        self.size_bytes = size_bytes


class TreeModifiedError(Exception):
    """Raised if a file changed while it was read. Retry later."""


class _TreeEntry(LocalValue):
    """A file, directory or symlink found while walking a directory tree.

    `directory` is the parent's file descriptor. `opened` is the entry's own descriptor, for directories only.
    """

    path: str
    directory: int
    name: str
    status: os.stat_result
    opened: int = -1


def tree_metadata(root: Path) -> tuple[tuple[str, int, int, int, int, int], ...]:
    """Return path, times, size, inode and mode of every entry, for change detection.

    May raise OSError, TreeTooLarge, TreeModifiedError.
    """
    found = []
    for each in _walk_tree(root):
        status = each.status
        times = status.st_mtime_ns, status.st_ctime_ns
        found.append((each.path, *times, status.st_size, status.st_ino, status.st_mode))
    return tuple(found)


def read_tree(root: Path, limit_bytes: int) -> FileTree:
    """Return the whole tree below `root`. May raise OSError, TreeTooLarge, TreeModifiedError."""
    entries, total = list[FileEntry](), 0
    for found in _walk_tree(root):
        total += ENTRY_OVERHEAD_BYTES + (found.status.st_size if stat.S_ISREG(found.status.st_mode) else 0)
        if total <= limit_bytes:
            entries.append(_read(found))
            total += sum(map(len, entries[-1].attributes.values()))
    if total > limit_bytes:
        raise TreeTooLarge(f"{root} is larger than {limit_bytes >> 10} KiB", total)
    return FileTree(entries=tuple(entries))


def _walk_tree(root: Path) -> Iterator[_TreeEntry]:
    """Yield `root` and all entries below it, sorted by path. Yield nothing if `root` does not exist."""
    with contextlib.ExitStack() as stack:
        try:
            location = stack.enter_context(locate_file(str(root), follow=False))
        except FileNotFoundError:
            return
        yield from _Walk().walk(location.directory, location.name, "", 0)


class _Walk:
    def __init__(self) -> None:
        self._left_bytes = MAX_CHECKPOINT_KIB << 10

    def walk(self, directory: int, name: str, path: str, depth: int) -> Iterator[_TreeEntry]:
        status = _stat_entry(directory, name)
        if status is None:
            return
        if stat.S_ISREG(status.st_mode) or stat.S_ISLNK(status.st_mode):
            yield _TreeEntry(path, directory, name, status)
        if not stat.S_ISDIR(status.st_mode):
            return
        opened = _open_directory(directory, name, depth)
        try:
            yield _TreeEntry(path, directory, name, os.fstat(opened), opened)
            for below in self._sorted(opened, path):
                yield from self.walk(opened, below, f"{path}/{below}" if path else below, depth + 1)
        finally:
            os.close(opened)

    def _sorted(self, opened: int, path: str) -> list[str]:
        found = []
        for name in _names(opened):
            self._left_bytes -= ENTRY_OVERHEAD_BYTES + len(path) + len(name)
            if self._left_bytes < 0:
                raise TreeTooLarge(
                    f"the directory has more files than a checkpoint of {MAX_CHECKPOINT_KIB} KiB can hold"
                )
            if not _is_temporary(name):
                found.append(name)
        return sorted(found)


def _open_directory(directory: int, name: str, depth: int = 0) -> int:
    if depth > MAX_TREE_DEPTH:
        raise TreeTooLarge(f"the directory has more than {MAX_TREE_DEPTH} levels of subdirectories")
    try:
        return os.open(name, _DIRECTORY, dir_fd=directory)
    except (FileNotFoundError, NotADirectoryError) as problem:
        raise TreeModifiedError(f"{name} was replaced while it was read: it is not a directory any more") from problem


def _names(opened: int) -> Iterator[str]:
    with os.scandir(opened) as entries:
        for entry in entries:
            yield entry.name


def _is_temporary(name: str) -> bool:
    return name.startswith(".quorate-") and name.endswith(".partial")


def _read(found: _TreeEntry) -> FileEntry:
    path, status = found.path, found.status
    if stat.S_ISLNK(status.st_mode):
        target = os.readlink(found.name, dir_fd=found.directory)
        return FileEntry(path=path, kind="link", user=status.st_uid, group=status.st_gid, target=target)
    if stat.S_ISDIR(status.st_mode):
        return _make_entry(path, found.opened, status, b"")
    try:
        descriptor = open_regular_file(found.directory, found.name, os.O_RDONLY)
    except (FileNotFoundError, UnsafePath) as problem:
        raise TreeModifiedError(f"{path} was replaced while it was read: it is not a file any more") from problem
    with os.fdopen(descriptor, "rb") as file:
        content = file.read(status.st_size + 1)
        after = os.fstat(descriptor)
        if (after.st_mtime_ns, after.st_size, after.st_ino) != (status.st_mtime_ns, len(content), status.st_ino):
            raise TreeModifiedError(f"{path} changes while it is read")
        return _make_entry(path, descriptor, after, content)


def _make_entry(path: str, descriptor: int, status: os.stat_result, content: bytes) -> FileEntry:
    attributes, size = dict[str, bytes](), 0
    with contextlib.suppress(OSError):  # the file system may have no extended attributes
        for each in sorted(os.listxattr(descriptor)):
            attributes[each] = os.getxattr(descriptor, each)
            size += len(attributes[each])
            if size > MAX_XATTR_BYTES:
                raise TreeTooLarge(f"{path} has more than {MAX_XATTR_BYTES} bytes of extended attributes")
    return FileEntry(
        path=path,
        kind="folder" if stat.S_ISDIR(status.st_mode) else "file",
        mode=stat.S_IMODE(status.st_mode),
        user=status.st_uid,
        group=status.st_gid,
        attributes=attributes,
        content=content,
    )


def write_tree(root: Path, tree: FileTree) -> None:
    """Make the files below `root` match the tree.

    May raise OSError, TreeModifiedError. Idempotent: after an error, call it again.
    """
    with locate_file(str(root), follow=False, create_parents=True) as location:
        _put_tree(location.directory, location.name, tree)


def set_tree_aside(root: Path, label: str) -> Path:
    """Move `root` into a new directory beside it, which only root can read, and return the new path.

    The directory is hidden, so that a pattern such as `conf.d/*` does not match it. May raise OSError, TreeTooLarge,
    TreeModifiedError.
    """
    name = f".quorate-unsaved-{label}-{secrets.token_hex(2)}"
    with locate_file(str(root), follow=False) as location, _private_directory(location.directory, name) as private:
        try:
            os.rename(location.name, location.name, src_dir_fd=location.directory, dst_dir_fd=private)
        except OSError as problem:
            if problem.errno not in {errno.EBUSY, errno.EXDEV}:
                raise
            # A mount point cannot be renamed, nor can a directory in the lower layer of an overlay.
            _put_tree(private, location.name, read_tree(root, MAX_CHECKPOINT_KIB << 10))
    return root.parent / name / root.name


def _put_tree(directory: int, name: str, tree: FileTree) -> None:
    below: dict[str, dict[str, FileEntry]] = {}
    for entry in tree.entries:
        if entry.path:
            parent, _, own = entry.path.rpartition("/")
            below.setdefault(parent, {})[own] = entry
    if tree.entries:
        _put(directory, name, tree.entries[0], below)
    else:
        _remove(directory, name)


def _put(directory: int, name: str, entry: FileEntry, below: dict[str, dict[str, FileEntry]]) -> None:
    if entry.kind != "folder":
        _put_file(directory, name, entry)
        return
    existing = _stat_entry(directory, name)
    if existing is not None and not stat.S_ISDIR(existing.st_mode):
        os.unlink(name, dir_fd=directory)
    with contextlib.suppress(FileExistsError):
        os.mkdir(name, 0o700, dir_fd=directory)
    opened = _open_directory(directory, name)
    try:
        with contextlib.suppress(PermissionError):  # chown first, so that the new directory is not seen owned by root
            os.fchown(opened, entry.user, entry.group)
        wanted = below.get(entry.path, {})
        for previous in _names(opened):
            if previous not in wanted and not _is_temporary(previous):
                _remove(opened, previous)
        for each, wanted_entry in wanted.items():
            _put(opened, each, wanted_entry, below)
        _set_attributes(opened, entry)
    finally:
        os.close(opened)


def _stat_entry(directory: int, name: str) -> os.stat_result | None:
    try:
        return os.stat(name, dir_fd=directory, follow_symlinks=False)
    except FileNotFoundError:
        return None


def _remove(directory: int, name: str, depth: int = 0, *, devices: bool = False) -> None:
    """Remove the entry `name` from `directory`, recursively.

    Devices, sockets and FIFOs are removed only if `devices` is True. Otherwise their directories remain too.
    """
    existing = _stat_entry(directory, name)
    if existing is None:
        return
    if stat.S_ISDIR(existing.st_mode):
        opened = _open_directory(directory, name, depth)
        try:
            for below in _names(opened):
                _remove(opened, below, depth + 1, devices=devices)
        finally:
            os.close(opened)
        with contextlib.suppress(OSError):  # the directory may still contain a device, socket or FIFO
            os.rmdir(name, dir_fd=directory)
    elif devices or stat.S_ISREG(existing.st_mode) or stat.S_ISLNK(existing.st_mode):
        os.unlink(name, dir_fd=directory)


def _put_file(directory: int, name: str, entry: FileEntry) -> None:
    existing = _stat_entry(directory, name)
    if existing is not None and stat.S_ISDIR(existing.st_mode):
        _remove(directory, name, devices=True)
    with _private_directory(directory) as private:
        if entry.kind == "link":
            os.symlink(entry.target, _NEW, dir_fd=private)
            with contextlib.suppress(PermissionError):  # without root all files belong to one user
                os.chown(_NEW, entry.user, entry.group, dir_fd=private, follow_symlinks=False)
        else:
            descriptor = os.open(_NEW, os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_NOFOLLOW, 0o600, dir_fd=private)
            with os.fdopen(descriptor, "wb") as file:
                file.write(entry.content)
                file.flush()
                os.fsync(descriptor)
                _set_attributes(descriptor, entry)
        os.replace(_NEW, name, src_dir_fd=private, dst_dir_fd=directory)


@contextlib.contextmanager
def _private_directory(directory: int, name: str = "") -> Iterator[int]:
    """Create a subdirectory with mode 0700, and yield its file descriptor. It is removed if it is empty afterwards.

    This prevents a symlink attack. Otherwise the owner of `directory` could move a new symlink, while root still owns
    it, to a place where root would follow it. May raise OSError, TreeModifiedError.
    """
    name = name or f".quorate-{secrets.token_hex(6)}.partial"
    os.mkdir(name, 0o700, dir_fd=directory)
    try:
        opened = os.open(name, os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW | os.O_CLOEXEC, dir_fd=directory)
        try:
            status = os.fstat(opened)
            if status.st_uid != os.geteuid() or stat.S_IMODE(status.st_mode) & 0o077:
                raise TreeModifiedError(f"the directory {name} was replaced while files were written to it")
            yield opened
        finally:
            with contextlib.suppress(OSError):
                if _is_temporary(name):
                    os.unlink(_NEW, dir_fd=opened)
            os.close(opened)
    finally:
        with contextlib.suppress(OSError):
            os.rmdir(name, dir_fd=directory)


def _set_attributes(descriptor: int, entry: FileEntry) -> None:
    with contextlib.suppress(PermissionError):
        os.fchown(descriptor, entry.user, entry.group)
    with contextlib.suppress(OSError):  # the file system may have no extended attributes
        for name in os.listxattr(descriptor):  # an old directory keeps its ACL, and a new file inherits one
            if name.startswith(_REMOVABLE_XATTRS) and name not in entry.attributes:
                os.removexattr(descriptor, name)
    for name, value in entry.attributes.items():
        with contextlib.suppress(OSError):  # the file system may have no extended attributes
            os.setxattr(descriptor, name, value)
    os.fchmod(descriptor, entry.mode)
