"""The shared memory page that publishes the node's lease to the processes that run resources (design §2(a)).

The page has two slots, each with a sequence number, a `Lease` and an XOR checksum. The writer overwrites the older
slot, and a reader uses the newest slot with a valid checksum. So readers never block, and still see the previous value
if the writer is killed midway.

The sentinel is the writer. The file is never replaced, so readers can keep their mappings when the sentinel restarts.
"""

from __future__ import annotations

import functools
import mmap
import operator
import os
import struct
from collections.abc import Iterable
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Final

MAGIC: Final = b"QLEASE\x00\x00"
PAGE_FORMAT_VERSION: Final = 2
PAGE_BYTES: Final = 256
ADDRESS_LIFETIME_MARGIN_S: Final = 10.0

_HEADER = struct.Struct("<8sQ")
_CONTENT = struct.Struct("<QQdddd")
_WORDS = struct.Struct("<7Q")
"""A slot's content as 64-bit words, followed by its checksum."""
_SLOT_OFFSETS: Final = (64, 128)
_GRANTED = struct.Struct("<d")
_GRANTED_AT: Final = slice(_HEADER.size, _HEADER.size + _GRANTED.size)
"""The end of the real lease of a node that keeps running. It is outside the slots, which older hosts must read."""
_SALT: Final = 0x51554F5241544531  # an all-zero slot must not look valid


class BadLeasePage(Exception):
    """Raised if the shared memory file for the node's lease is too short, or has the wrong format or version."""


@dataclass(frozen=True, slots=True)
class Lease:
    """This node's lease to run resources. `lease_until_s` is the expiry time, in seconds since boot."""

    incarnation_hash: int
    lease_until_s: float
    freezing_s: float = 0.0
    """Seconds after expiry during which the sentinel may freeze the reader instead of killing it."""
    end_limit_s: float = 0.0
    """Seconds after expiry by which a reader that still runs must have stopped its resources."""
    suspended_s: float = 0.0
    """How long the resource hosts have been frozen since the boot of the machine, in seconds."""

    def is_valid_at(self, now_s: float) -> bool:
        """Return True if resources may run on this node at the time `now_s`."""
        return now_s < self.lease_until_s


NO_LEASE: Final = Lease(0, 0.0)


def incarnation_hash(incarnation: str) -> int:
    """Return a 64-bit hash of an incarnation ID. A node gets a new ID each time it rejoins the cluster."""
    # FNV-1a is enough to distinguish the incarnations of one node. A hash library would cost the sentinel megabytes.
    value = 0xCBF29CE484222325
    for byte in incarnation.encode():
        value = (value ^ byte) * 0x100000001B3 & 0xFFFFFFFFFFFFFFFF
    return value


def address_lifetime_s(lease_left_s: float) -> float:
    """Return the lifetime (`valid_lft`) to set on a virtual IP: the remaining lease plus a safety margin.

    The margin keeps the kernel from removing the address during a stall that ends before the lease expires.
    """
    return ADDRESS_LIFETIME_MARGIN_S + lease_left_s


def _slot(sequence: int, lease: Lease) -> bytes:
    times = lease.lease_until_s, lease.freezing_s, lease.end_limit_s, lease.suspended_s
    content = _CONTENT.pack(sequence, lease.incarnation_hash, *times)
    words = _WORDS.unpack(content.ljust(_WORDS.size, b"\0"))[:-1]
    return _WORDS.pack(*words, functools.reduce(operator.xor, words, _SALT))


def _read_slot(page: mmap.mmap, offset: int) -> tuple[int, Lease] | None:
    return _decoded(page[offset : offset + _WORDS.size])


@functools.lru_cache(maxsize=4)  # the clock of a resource host reads the page much more often than it changes
def _decoded(slot: bytes) -> tuple[int, Lease] | None:
    if functools.reduce(operator.xor, _WORDS.unpack(slot)) != _SALT:
        return None
    sequence, *lease = _CONTENT.unpack_from(slot)
    return sequence, Lease(*lease)


def _newest(page: mmap.mmap) -> tuple[int, Lease]:
    slots = [slot for offset in _SLOT_OFFSETS if (slot := _read_slot(page, offset)) is not None]
    return max(slots, key=lambda slot: slot[0], default=(0, NO_LEASE))


def _kept_path(page: Path) -> Path:
    return page.with_name(f"{page.name}.kept")


class LeaseWriter:
    """Writes the node's lease to a shared memory page. There must never be two writers for the same file."""

    def __init__(self, path: Path) -> None:
        """Open or create the lease page. A previous writer's value stays readable until the first `write`."""
        descriptor = os.open(path, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o644)
        try:
            if os.fstat(descriptor).st_size < PAGE_BYTES:
                os.ftruncate(descriptor, PAGE_BYTES)
            self._page = mmap.mmap(descriptor, PAGE_BYTES)
        finally:
            os.close(descriptor)
        _HEADER.pack_into(self._page, 0, MAGIC, PAGE_FORMAT_VERSION)
        slots = [_read_slot(self._page, offset) for offset in _SLOT_OFFSETS]
        sequences = [slot[0] if slot is not None else 0 for slot in slots]
        self._sequence, self._lease = _newest(self._page)
        self._next_slot = sequences.index(min(sequences))
        self._kept = _kept_path(path)

    def write(
        self,
        incarnation_hash: int,
        lease_until_s: float,
        *,
        freezing_s: float = 0.0,
        stop_timeout_s: float = 0.0,
        granted_until_s: float = 0.0,
    ) -> None:
        """Publish the lease's expiry time. A time in the past revokes the lease immediately.

        `granted_until_s` is the end of the real lease, if the node keeps running beyond it (design §4, rule 18).
        """
        self._page[_GRANTED_AT] = _GRANTED.pack(granted_until_s)
        self._write(Lease(incarnation_hash, lease_until_s, freezing_s, stop_timeout_s, self._lease.suspended_s))

    def record_suspension(self, frozen_s: float, kept: Iterable[str]) -> None:
        """Publish how long resources were frozen while the node had no lease.

        `kept` lists the ids of the resources that resume. May raise OSError.
        """
        self._kept.write_text(" ".join(kept))
        self._write(replace(self._lease, suspended_s=self._lease.suspended_s + frozen_s))

    def _write(self, lease: Lease) -> None:
        self._sequence, self._lease = self._sequence + 1, lease
        offset = _SLOT_OFFSETS[self._next_slot]
        self._page[offset : offset + _WORDS.size] = _slot(self._sequence, lease)
        self._next_slot = 1 - self._next_slot

    def close(self) -> None:
        """Unmap the page. The file keeps its last value."""
        self._page.close()


class LeaseReader:
    """Reads the node's lease from shared memory. A read takes about 1 µs, so callers need not cache it."""

    def __init__(self, path: Path) -> None:
        """Map the lease page into memory. May raise FileNotFoundError and BadLeasePage."""
        descriptor = os.open(path, os.O_RDONLY | os.O_CLOEXEC)
        try:
            if os.fstat(descriptor).st_size < PAGE_BYTES:
                raise BadLeasePage(f"{path} is shorter than {PAGE_BYTES} bytes")
            self._page = mmap.mmap(descriptor, PAGE_BYTES, prot=mmap.PROT_READ)
        finally:
            os.close(descriptor)
        magic, version = _HEADER.unpack_from(self._page, 0)
        if magic != MAGIC or version != PAGE_FORMAT_VERSION:
            raise BadLeasePage(f"{path} is not a lease page of version {PAGE_FORMAT_VERSION}")
        self._kept = _kept_path(path)

    def read(self) -> Lease:
        """Return the newest valid lease in the page, or NO_LEASE if none was ever written."""
        return _newest(self._page)[1]

    def granted_until_s(self) -> float:
        """Return the end of the lease that the cluster has granted. A node that keeps running publishes a later one."""
        return float(_GRANTED.unpack(self._page[_GRANTED_AT])[0]) or self.read().lease_until_s

    def resumed_resources(self) -> frozenset[str]:
        """Return the ids of the resources that were frozen, not killed, when the lease last expired."""
        try:
            return frozenset(self._kept.read_text().split())
        except OSError:
            return frozenset()

    def close(self) -> None:
        """Unmap the page."""
        self._page.close()
