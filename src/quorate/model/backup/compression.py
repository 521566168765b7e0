"""Decompress untrusted data, enforcing the size limit during decompression to stop zip bombs."""

from __future__ import annotations

import zlib

from quorate.model.base import CorruptData


def decompress(data: bytes, max_bytes: int, where: str) -> bytes:
    """Decompress zlib data. Raise CorruptData if it is truncated, corrupt or expands beyond `max_bytes`."""
    unpacking = zlib.decompressobj()
    try:
        plain = unpacking.decompress(data, max_bytes + 1)
    except zlib.error as problem:
        raise CorruptData(where, str(problem)) from problem
    if len(plain) > max_bytes:
        raise CorruptData(where, f"the data are larger than {max_bytes} bytes")
    if not unpacking.eof:
        raise CorruptData(where, "the data are incomplete")
    return plain
