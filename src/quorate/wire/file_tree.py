"""Convert a folder with all its files into bytes and back.

The bytes are compressed JSON. Folders with equal content give equal bytes.

The same limits apply in both directions, so every folder that was saved can be written back. The limits are checked
before the JSON is decoded, because many small files take much memory. A tree is refused if it has files outside of its
folder or below a link, because root would write to these places.
"""

from __future__ import annotations

import zlib
from typing import Final

from quorate.model.backup.checkpoint import FileTree
from quorate.model.backup.compression import decompress
from quorate.model.base import Damaged, decode, encode

SIZE_MOST_BYTES: Final = 64 << 20
OBJECTS_MOST: Final = 250_000
"""The most JSON objects in a tree.

Each file, folder and link needs one object, and a second object for its extended attributes.
"""


_MODES: Final = 0o7777
"""The bits of a file mode that are allowed. The other bits distinguish devices, pipes and sockets from files."""


class TooManyFiles(ValueError):
    """The tree is larger than the limits of this format."""


def pack_tree(tree: FileTree) -> bytes:
    """Return a tree of files as bytes. Raises TooManyFiles."""
    plain = encode(tree)
    if len(plain) > SIZE_MOST_BYTES or _has_too_many(plain):
        raise TooManyFiles("it has too many files, or they are too large")
    return zlib.compress(plain, 6)


def unpack_tree(data: bytes, where: str) -> FileTree:
    """Return the tree of files that `pack_tree` has converted to bytes. Raises Damaged."""
    plain = decompress(data, SIZE_MOST_BYTES, where)
    if _has_too_many(plain):
        raise Damaged(where, "it has too many files")
    tree = decode(plain, FileTree, where)
    if fault := _fault_of(tree):
        raise Damaged(where, fault)
    return tree


def _has_too_many(plain: bytes) -> bool:
    return plain.count(b"{") > OBJECTS_MOST


def _fault_of(tree: FileTree) -> str:
    """Return the reason why a tree must not be written to a disk. Return an empty text if the tree has no fault."""
    kinds: dict[str, str] = {}
    for entry in tree.entries:
        parent, _, name = entry.path.rpartition("/")
        if entry.path in kinds:
            return f"it has {entry.path!r} twice"
        if kinds and (name in {"", ".", ".."} or kinds.get(parent) != "folder"):
            return f"{entry.path!r} is not in one of its directories"
        if not kinds and entry.path:
            return f"it begins with {entry.path!r}, not with itself"
        if entry.mode != entry.mode & _MODES or "\0" in entry.path + entry.target:
            return f"{entry.path!r} is not a file, directory or link"
        kinds[entry.path] = entry.kind
    return ""
