"""Read the backend database of a stopped etcd member, and copy it for a new etcd cluster.

In every etcd 3 release, `member/snap/db` is a bbolt version 2 file: a tree of pages whose root lists the buckets. Only
the two meta pages have a checksum.

The file is not mmapped: on stalled storage, a page fault would block all threads of the process.
"""

from __future__ import annotations

import contextlib
import os
import shutil
import struct
from collections.abc import Iterator
from pathlib import Path
from typing import Final

from quorate.adapters.etcd.wal import UnreadableWal, has_wrong_member_id, read_wal_end
from quorate.files.paths import create_directory, fsync_directory

_PAGE: Final = struct.Struct("=QHHI")
"""Page header: ID, flags, element count, overflow pages."""
_META: Final = struct.Struct("=III4xQ24xQ")
"""Magic number, version, page size, root page, transaction."""
_BRANCH_ELEMENT: Final = struct.Struct("=8xQ")
_LEAF_ELEMENT: Final = struct.Struct("=4xIII")
_BUCKET: Final = struct.Struct("=Q8x")
_CHECKSUM: Final = struct.Struct("=Q")
_NUMBER: Final = struct.Struct(">Q")
_FORMAT: Final = (0xED0CDAED, 2)
_BRANCH, _LEAF = 1, 2
_APPLIED: Final = b"consistent_index"


class UnreadableDataFile(Exception):
    """Raised if the data file is missing or corrupt."""


def data_file_path(data_dir: Path) -> Path:
    """Return the path of a member's data file."""
    return data_dir / "member" / "snap" / "db"


def read_applied_index(data_dir: Path) -> int:
    """Return the index of the last Raft entry applied to the data file. May raise UnreadableDataFile."""
    with _open_tree(data_file_path(data_dir)) as tree:
        return tree.unpack(_NUMBER, tree.values(tree.bucket(b"meta"))[_APPLIED])[0]


def has_mismatched_wal(data_dir: Path, member: str = "") -> bool:
    """Return True if etcd's database file is ahead of its WAL, which would make etcd skip new Raft entries.

    If `member` is given, also return True for an empty WAL that belongs to a different member ID.
    """
    try:
        end = read_wal_end(data_dir)
        if member and has_wrong_member_id(end, member):
            return True
        return end is not None and read_applied_index(data_dir) > end.last_entry
    except UnreadableWal, UnreadableDataFile:
        return False  # etcd reports such corruption when it starts


def copy_for_new_cluster(source: Path, target: Path) -> None:
    """Create the data directory `target` with the keys and revisions of `source`, but no members or WAL.

    `etcdutl snapshot restore` makes the same changes. May raise UnreadableDataFile and OSError.
    """
    path = data_file_path(target)
    target.mkdir(mode=0o700)
    create_directory(path.parent)
    shutil.copy(data_file_path(source), path)
    with _open_tree(path, write=True) as tree:
        for name in tree.buckets.keys() & {b"members", b"members_removed", b"alarm"}:
            at = tree.bucket(name)
            number, _, _, overflow = tree.unpack(_PAGE, at)
            os.pwrite(tree.descriptor, _PAGE.pack(number, _LEAF, 0, overflow), at)
        meta = tree.values(tree.bucket(b"meta"))
        os.pwrite(tree.descriptor, _NUMBER.pack(0), meta[_APPLIED])
        if b"term" in meta:  # since etcd 3.5
            os.pwrite(tree.descriptor, _NUMBER.pack(1), meta[b"term"])
        os.fsync(tree.descriptor)
    fsync_directory(path.parent)


class _Tree:
    def __init__(self, descriptor: int) -> None:
        self.descriptor = descriptor
        self._page_size = self.unpack(_META, _PAGE.size)[2]
        _, root = max(self._transactions())
        self.buckets = self.values(root * self._page_size)

    def unpack(self, layout: struct.Struct, at: int) -> tuple[int, ...]:
        """Read and unpack the struct at file offset `at`."""
        return layout.unpack(os.pread(self.descriptor, layout.size, at))

    def _transactions(self) -> Iterator[tuple[int, int]]:
        for at in (_PAGE.size, self._page_size + _PAGE.size):
            magic, version, _, root, transaction = self.unpack(_META, at)
            (checksum,) = self.unpack(_CHECKSUM, at + _META.size)
            if (magic, version) == _FORMAT and checksum == _fnv1a(os.pread(self.descriptor, _META.size, at)):
                yield transaction, root

    def bucket(self, name: bytes) -> int:
        """Return the file offset of a bbolt bucket's root page, which is stored inline if the bucket is small."""
        root = self.unpack(_BUCKET, self.buckets[name])[0]
        return root * self._page_size or self.buckets[name] + _BUCKET.size

    def values(self, root: int) -> dict[bytes, int]:
        """Return the file offset of each value, by key, in the subtree whose root page is at offset `root`."""
        found: dict[bytes, int] = {}
        pages, seen = [root], set[int]()
        while pages:
            page = pages.pop()
            _, kind, count, _ = self.unpack(_PAGE, page)
            if page in seen or kind not in {_BRANCH, _LEAF}:
                raise ValueError(f"bad page at offset {page}")
            seen.add(page)
            for index in range(count):
                at = page + _PAGE.size + index * _LEAF_ELEMENT.size
                if kind == _BRANCH:
                    pages.append(self.unpack(_BRANCH_ELEMENT, at)[0] * self._page_size)
                    continue
                distance, key_size, _ = self.unpack(_LEAF_ELEMENT, at)
                if key_size > self._page_size:
                    raise ValueError(f"bad key at offset {at}")
                found[os.pread(self.descriptor, key_size, at + distance)] = at + distance + key_size
        return found


@contextlib.contextmanager
def _open_tree(path: Path, *, write: bool = False) -> Iterator[_Tree]:
    try:
        with path.open("r+b" if write else "rb") as file:
            yield _Tree(file.fileno())
    except (OSError, ValueError, KeyError, OverflowError, struct.error) as problem:
        raise UnreadableDataFile(f"the data file is missing or damaged ({problem})") from problem


def _fnv1a(data: bytes) -> int:
    value = 0xCBF29CE484222325
    for byte in data:
        value = (value ^ byte) * 0x100000001B3 % (1 << 64)
    return value
