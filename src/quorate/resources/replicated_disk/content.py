"""Say what is on the disk of a node, and whether the resource may write to it.

DRBD keeps its metadata at the end of the disk. It names each state of the data by a UUID, and remembers former ones.
"""

from __future__ import annotations

import struct
from typing import Final, Literal

from quorate.model.amounts import size_text
from quorate.model.base import LocalValue, Value
from quorate.sdk.resource_type import CannotComeOnlineHere

BLOCK_BYTES: Final = 4096
_HEAD: Final = struct.Struct(">7Q2I")
"""The size in sectors, four UUIDs, the UUID of the device, a free number, the flags and the magic number."""
_MAGIC_NUMBERS: Final = (0x8374026B, 0x8374026C)
_CONSISTENT, _WAS_UP_TO_DATE = 1 << 0, 1 << 4
JUST_CREATED: Final = 4


class Ancestry(Value, frozen=True, kw_only=True):
    """The UUIDs of the data on one disk, without the bit that says if its node was primary."""

    current: int = JUST_CREATED
    base: int = 0
    """The data from which these have parted. DRBD has noted every block that was changed since. 0: there are none."""
    former: tuple[int, ...] = ()

    def has(self, uuid: int) -> bool:
        """Return True if these data are, or once were, those with this UUID."""
        return uuid in {self.current, self.base, *self.former} - {0}


class Metadata(LocalValue, kw_only=True):
    """What DRBD has noted on a disk."""

    ancestry: Ancestry = Ancestry()
    size_bytes: int = 0
    """The size of the replicated device."""
    identity: int = 0
    """The number that the data have got at the first start of their resource. DRBD keeps it, but does not use it."""
    is_whole: bool = False
    """False during a copy, and if a person has called the data outdated."""


class Content(LocalValue, kw_only=True):
    """What a node finds on its disk."""

    size_bytes: int
    metadata: Metadata | None = None
    signatures: tuple[str, ...] = ()
    """The file systems, partition tables and so on, except the metadata of DRBD."""

    @property
    def usable_bytes(self) -> int:
        """Return what is left beside the metadata: one bit for each block, and 36 KiB."""
        whole = self.size_bytes // BLOCK_BYTES
        return (whole - -(-whole // (8 * BLOCK_BYTES)) - 9) * BLOCK_BYTES

    @property
    def is_empty(self) -> bool:
        """Return True if the disk has no known kind of data."""
        return not self.signatures and (self.metadata is None or self.metadata.ancestry.current == JUST_CREATED)


def metadata_in(block: bytes) -> Metadata | None:
    """Return the metadata of DRBD 8 in the last whole block of a disk, or None if it has none."""
    sectors, current, base, *former, identity, _, flags, magic = _HEAD.unpack_from(block)
    if magic not in _MAGIC_NUMBERS:
        return None
    ancestry = Ancestry(current=current & ~1, base=base & ~1, former=tuple(uuid & ~1 for uuid in former))
    is_whole = bool(flags & _CONSISTENT and flags & _WAS_UP_TO_DATE)
    return Metadata(ancestry=ancestry, size_bytes=sectors * 512, identity=identity, is_whole=is_whole)


def foreign_data(content: Content) -> str:
    """Return which data a disk has that must not be replaced, and what helps. Return "" if it is empty."""
    if content.is_empty:
        return ""
    if content.metadata is not None:
        return "it has data of DRBD; to use them, set take_over_from to the node with the valid data"
    return f"it contains {', '.join(content.signatures)}; set device to an empty disk"


def way_to_copy(
    content: Content, device: str, source: Metadata, *, has_failed: bool, takes_over: bool
) -> Literal["changes", "everything"]:
    """Return what a disk must get to become equal to `source`. Raise CannotComeOnlineHere if it must not be changed.

    `has_failed` is True if this disk has reported an error, or if an earlier attempt to prepare it was interrupted.

    Left to itself, DRBD refuses unrelated data for ever. And for distant relatives, it copies only the blocks that it
    has noted, although others differ, too. So only the two relations for which its notes are complete are used.
    """
    if content.usable_bytes < source.size_bytes:
        raise CannotComeOnlineHere(
            f"{device} is too small: it has room for {size_text(max(content.usable_bytes, 0))}, and the replicated "
            f"disk has {size_text(source.size_bytes)}. Enlarge it by {source.size_bytes - content.usable_bytes} bytes "
            "at least, or set device for this node to another disk"
        )
    own, other = content.metadata, source.ancestry
    if content.is_empty or (own is not None and own.ancestry.current == JUST_CREATED and has_failed):
        return "everything"
    is_behind = own is not None and other.has(own.ancestry.current)
    if own is not None and own.identity == source.identity:
        if own.ancestry == other and other.base:
            raise CannotComeOnlineHere(f"{device} is the disk of the primary itself; each node needs a disk of its own")
        is_related = other.base and (is_behind or own.ancestry.base == other.base)
        return "changes" if is_related and not has_failed else "everything"
    if takes_over and is_behind:
        return "changes"
    reason = foreign_data(content)
    if takes_over and own is not None:
        reason = (
            "it has changes that the primary lacks; check which of the two you need, or give this node an empty disk"
        )
    raise CannotComeOnlineHere(f"{device} is not resynced, because {reason}")
