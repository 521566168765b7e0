"""A small data file and a small log of etcd, for tests without etcd."""

from __future__ import annotations

import struct
from pathlib import Path

from quorate.adapters.etcd.data_file import _fnv1a, data_file_path

PAGE = 512


def _leaf(items: dict[bytes, bytes]) -> bytes:
    elements, data = b"", b""
    for key, value in items.items():
        elements += struct.pack("=4I", 0, 16 * len(items) - len(elements) + len(data), len(key), len(value))
        data += key + value
    return struct.pack("=QHHI", 0, 2, len(items), 0) + elements + data


def write_data_file(data_dir: Path, applied: int) -> Path:
    """Write a file whose second meta page is torn, and whose root is a branch."""
    meta = struct.pack("=III4xQ24xQ", 0xED0CDAED, 2, PAGE, 2, 1)
    buckets = {
        b"members": struct.pack("=QQ", 4, 0),
        b"meta": bytes(16) + _leaf({b"consistent_index": applied.to_bytes(8), b"term": bytes(8)}),
    }
    pages = (
        bytes(16) + meta + struct.pack("=Q", _fnv1a(meta)),
        bytes(16) + struct.pack("=III4xQ24xQ", 0xED0CDAED, 2, PAGE, 99, 2),
        struct.pack("=QHHI8xQ", 2, 1, 1, 0, 3),
        _leaf(buckets),
        _leaf({b"b1": b"{}"}),
    )
    path = data_file_path(data_dir)
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(b"".join(page.ljust(PAGE, b"\0") for page in pages))
    return path


def write_log(data_dir: Path, member: int, last_entry: int) -> None:
    """Write a log of etcd with one entry: each record has a length, a kind (field 1) and data (field 3)."""
    data = {1: bytes([0x08, *member.to_bytes(2, "big")]), 2: bytes([0x18, last_entry])}
    records = [bytes([0x08, kind, 0x1A, len(content)]) + content for kind, content in data.items()]
    directory = data_dir / "member" / "wal"
    directory.mkdir(parents=True, exist_ok=True)
    (directory / "0.wal").write_bytes(b"".join(len(one).to_bytes(8, "little") + one for one in records) + bytes(8))
