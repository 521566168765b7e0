"""Describes the content of a DRBD backing disk, and decides whether the disk may be overwritten.

DRBD's metadata is at the end of the disk, and has the UUIDs of the current and earlier data generations.
"""

from __future__ import annotations

import struct
from typing import Final, Literal

from quorate.model.base import LocalValue, Value, field
from quorate.model.text.amounts import format_size
from quorate.sdk.resource_type import CannotComeOnlineHere

DRBD_BLOCK_BYTES: Final = 4096
_HEADER: Final = struct.Struct(">7Q2I")
"""The size in sectors, four UUIDs, the device UUID, an unused field, the flags and the magic number."""
_MAGIC_NUMBERS: Final = (0x8374026B, 0x8374026C)
_CONSISTENT, _WAS_UP_TO_DATE = 1 << 0, 1 << 4
UUID_JUST_CREATED: Final = 4


class GenerationIds(Value, frozen=True, kw_only=True):
    """The UUIDs with which DRBD identifies the current and earlier generations of a disk's data."""

    current: int = UUID_JUST_CREATED
    base: int = 0
    """The bitmap UUID: the generation since which DRBD has tracked every changed block. 0 if there is none."""
    history: tuple[int, ...] = field(default=(), name="former")

    def has(self, uuid: int) -> bool:
        """Return True if this UUID is the current generation, or an earlier one."""
        return uuid in {self.current, self.base, *self.history} - {0}


class DrbdMetadata(LocalValue, kw_only=True):
    """DRBD's on-disk metadata."""

    ancestry: GenerationIds = GenerationIds()
    size_bytes: int = 0
    """The size of the replicated device."""
    identity: int = 0
    """The random dataset id that the resource assigned at its first start. It is stored as the device UUID, which
    DRBD ignores."""
    is_up_to_date: bool = False
    """False during a resync (Inconsistent), and if an administrator has marked the disk Outdated."""


class DiskContent(LocalValue, kw_only=True):
    """The size, DRBD metadata and file system signatures of a node's backing disk."""

    size_bytes: int
    metadata: DrbdMetadata | None = None
    signatures: tuple[str, ...] = ()
    """The signatures of file systems, partition tables and so on, except that of DRBD's metadata."""

    @property
    def usable_bytes(self) -> int:
        """Return the disk's size minus the space that DRBD's metadata needs."""
        whole = self.size_bytes // DRBD_BLOCK_BYTES
        return (whole - -(-whole // (8 * DRBD_BLOCK_BYTES)) - 9) * DRBD_BLOCK_BYTES

    @property
    def is_empty(self) -> bool:
        """Return True if the disk has no DRBD data, file system, partition table or other known signature."""
        return not self.signatures and (self.metadata is None or self.metadata.ancestry.current == UUID_JUST_CREATED)


def parse_metadata(block: bytes) -> DrbdMetadata | None:
    """Parse the DRBD 8 metadata in the last full block of a disk. Return None if there is none."""
    sectors, current, base, *previous, identity, _, flags, magic = _HEADER.unpack_from(block)
    if magic not in _MAGIC_NUMBERS:
        return None
    ancestry = GenerationIds(current=current & ~1, base=base & ~1, history=tuple(uuid & ~1 for uuid in previous))
    is_up_to_date = bool(flags & _CONSISTENT and flags & _WAS_UP_TO_DATE)
    return DrbdMetadata(ancestry=ancestry, size_bytes=sectors * 512, identity=identity, is_up_to_date=is_up_to_date)


def disk_not_empty_error(content: DiskContent) -> str:
    """Return an error message if the disk has data that must not be overwritten, or "" if the disk is empty."""
    if content.is_empty:
        return ""
    if content.metadata is not None:
        return "it has data of DRBD; to use them, set take_over_from to the node with the valid data"
    return f"it contains {', '.join(content.signatures)}; set device to an empty disk"


def choose_resync(
    content: DiskContent, device: str, source: DrbdMetadata, *, has_failed: bool, takes_over: bool
) -> Literal["changes", "everything"]:
    """Choose a partial (`changes`) or full (`everything`) DRBD resync of the local disk.

    `source` is the primary's metadata. `has_failed` is True after an I/O error on the local disk, or an interrupted
    metadata reset. Raise CannotComeOnlineHere if the local disk is too small or must not be overwritten.

    A partial resync requires that DRBD's bitmap covers every block that differs. The choice is not left to DRBD, which
    would trust an incomplete bitmap.
    """
    if content.usable_bytes < source.size_bytes:
        raise CannotComeOnlineHere(
            f"{device} is too small: it has room for {format_size(max(content.usable_bytes, 0))}, and the replicated "
            f"disk has {format_size(source.size_bytes)}. "
            f"Enlarge it by {source.size_bytes - content.usable_bytes} bytes "
            "at least, or set device for this node to another disk"
        )
    own, other = content.metadata, source.ancestry
    if content.is_empty or (own is not None and own.ancestry.current == UUID_JUST_CREATED and has_failed):
        return "everything"
    is_behind = own is not None and other.has(own.ancestry.current)
    if own is not None and own.identity == source.identity:
        if own.ancestry == other and other.base:
            raise CannotComeOnlineHere(f"{device} is the disk of the primary itself; each node needs a disk of its own")
        is_related = other.base and (is_behind or own.ancestry.base == other.base)
        return "changes" if is_related and not has_failed else "everything"
    if takes_over and is_behind:
        return "changes"
    reason = disk_not_empty_error(content)
    if takes_over and own is not None:
        reason = (
            "it has changes that the primary lacks; check which of the two you need, or give this node an empty disk"
        )
    raise CannotComeOnlineHere(f"{device} is not resynced, because {reason}")
