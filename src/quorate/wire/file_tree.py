"""Serialize a directory tree as deterministic, compressed JSON, and parse it again.

Serializing and parsing enforce the same size limits, so every serialized tree can be parsed. The parser checks the
limits before decoding, to bound memory use. It rejects entries outside the tree or below a symlink, because restoring
them as root could overwrite any file.
"""

from __future__ import annotations

import zlib
from typing import Final

from quorate.model.backup.checkpoint import FileTree
from quorate.model.backup.compression import decompress
from quorate.model.base import CorruptData, decode, encode

MAX_TREE_BYTES: Final = 64 << 20
MAX_JSON_OBJECTS: Final = 250_000
"""Maximum number of JSON objects in a tree. Each entry needs one, plus one for its xattrs."""


_MODES: Final = 0o7777
"""The allowed mode bits. The others encode the file type."""


class TooManyFiles(ValueError):
    """Raised if a tree exceeds the limits of this format."""


def pack_tree(tree: FileTree) -> bytes:
    """Serialize a file tree as compressed JSON. Raise TooManyFiles if it exceeds the size limits."""
    plain = encode(tree)
    if len(plain) > MAX_TREE_BYTES or _has_too_many(plain):
        raise TooManyFiles("it has too many files, or they are too large")
    return zlib.compress(plain, 6)


def unpack_tree(data: bytes, where: str) -> FileTree:
    """Parse and validate the output of `pack_tree`. May raise CorruptData."""
    plain = decompress(data, MAX_TREE_BYTES, where)
    if _has_too_many(plain):
        raise CorruptData(where, "it has too many files")
    tree = decode(plain, FileTree, where)
    if fault := _fault_of(tree):
        raise CorruptData(where, fault)
    return tree


def _has_too_many(plain: bytes) -> bool:
    return plain.count(b"{") > MAX_JSON_OBJECTS


def _fault_of(tree: FileTree) -> str:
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
