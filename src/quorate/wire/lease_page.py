"""Read and write the small memory page in which the sentinel tells resource hosts the end of the lease (design §2(a)).

The page has two slots of (sequence, incarnation, lease_until, check). The writer fills the slot with the lower
sequence, so that the other slot stays complete while the writer works. A reader uses the complete slot with the higher
sequence. A slot is complete if its check is the exclusive-or of its other words. With two slots, readers never wait. If
the writer is killed while it writes, readers still see the former value.

The file with the page is made once and never replaced, so that readers can keep their memory maps when the sentinel
restarts. The sentinel loads this module, so this module uses only Python's standard library.
"""

from __future__ import annotations

import mmap
import os
import struct
from dataclasses import dataclass
from pathlib import Path
from typing import Final

MAGIC: Final = b"QLEASE\x00\x00"
VERSION: Final = 1
PAGE_BYTES: Final = 128

_HEADER = struct.Struct("<8sQ")
_SLOT = struct.Struct("<QQdQ")
_BITS = struct.Struct("<Q")
_FLOAT = struct.Struct("<d")
_SLOT_OFFSETS: Final = (32, 64)
_SALT: Final = 0x51554F5241544531  # a slot with only zeros must not look complete


class BadLeasePage(Exception):
    """The file is not a lease page of this version. A reader cannot repair the file; only the sentinel can write it."""


@dataclass(frozen=True, slots=True)
class Lease:
    """The lease of this node as the sentinel last wrote it: the incarnation, and the end in seconds since boot."""

    incarnation_hash: int
    lease_until_s: float

    def is_valid_at(self, now_s: float) -> bool:
        """Return True if resources may run on this node at the time `now_s`."""
        return now_s < self.lease_until_s


NO_LEASE: Final = Lease(0, 0.0)


def incarnation_hash(incarnation: str) -> int:
    """Return the 64-bit number that stands for an incarnation in the lease page."""
    # FNV-1a is enough to distinguish the incarnations of one node. A hash library would cost the sentinel megabytes.
    value = 0xCBF29CE484222325
    for byte in incarnation.encode():
        value = (value ^ byte) * 0x100000001B3 & 0xFFFFFFFFFFFFFFFF
    return value


def _check(sequence: int, incarnation: int, lease_until_s: float) -> int:
    (bits,) = _BITS.unpack(_FLOAT.pack(lease_until_s))
    return int(sequence ^ incarnation ^ bits ^ _SALT)


def _read_slot(page: mmap.mmap, offset: int) -> tuple[int, Lease] | None:
    """Return the sequence and the lease of a slot, or None if the slot is not complete."""
    sequence, incarnation, lease_until_s, check = _SLOT.unpack_from(page, offset)
    if check != _check(sequence, incarnation, lease_until_s):
        return None
    return sequence, Lease(incarnation, lease_until_s)


class LeaseWriter:
    """Writes the lease to the lease page. There must never be two writers for the same file."""

    def __init__(self, path: Path) -> None:
        """Open the lease page, or make it. The value of a former writer stays readable until the first `write`."""
        descriptor = os.open(path, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o644)
        try:
            if os.fstat(descriptor).st_size < PAGE_BYTES:
                os.ftruncate(descriptor, PAGE_BYTES)
            self._page = mmap.mmap(descriptor, PAGE_BYTES)
        finally:
            os.close(descriptor)
        _HEADER.pack_into(self._page, 0, MAGIC, VERSION)
        slots = [_read_slot(self._page, offset) for offset in _SLOT_OFFSETS]
        sequences = [slot[0] if slot is not None else 0 for slot in slots]
        self._sequence = max(sequences)
        self._next_slot = sequences.index(min(sequences))

    def write(self, incarnation_hash: int, lease_until_s: float) -> None:
        """Write the end of the lease to the page. A time in the past ends the lease at once."""
        self._sequence += 1
        check = _check(self._sequence, incarnation_hash, lease_until_s)
        _SLOT.pack_into(
            self._page, _SLOT_OFFSETS[self._next_slot], self._sequence, incarnation_hash, lease_until_s, check
        )
        self._next_slot = 1 - self._next_slot

    def close(self) -> None:
        """Remove the page from this process. The file keeps the last value of the page."""
        self._page.close()


class LeaseReader:
    """Reads the lease from the lease page. Reading takes about a microsecond, so it can be done before every action."""

    def __init__(self, path: Path) -> None:
        """Map the lease page into memory. Raises FileNotFoundError and BadLeasePage."""
        descriptor = os.open(path, os.O_RDONLY | os.O_CLOEXEC)
        try:
            if os.fstat(descriptor).st_size < PAGE_BYTES:
                raise BadLeasePage(f"{path} is shorter than {PAGE_BYTES} bytes")
            self._page = mmap.mmap(descriptor, PAGE_BYTES, prot=mmap.PROT_READ)
        finally:
            os.close(descriptor)
        magic, version = _HEADER.unpack_from(self._page, 0)
        if magic != MAGIC or version != VERSION:
            raise BadLeasePage(f"{path} is not a lease page of version {VERSION}")

    def read(self) -> Lease:
        """Return the newest complete lease in the page, or NO_LEASE if no lease was ever written."""
        slots = [slot for offset in _SLOT_OFFSETS if (slot := _read_slot(self._page, offset)) is not None]
        return max(slots, key=lambda slot: slot[0])[1] if slots else NO_LEASE

    def close(self) -> None:
        """Remove the page from the memory of this process."""
        self._page.close()
