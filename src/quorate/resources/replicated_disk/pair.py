"""The state that a DRBD primary shares with its standby through the cluster database, and their positions.

The replica with the highest *position* is promoted. Disk writes have no sequence numbers, so a position says only which
replica has every acknowledged write. It is (generation, start count of the primary, rank), and the rank is:

- `RANK_STANDBY`: a standby that has been in sync since this start of the primary.
- `RANK_PRIMARY`: the primary. After its clean stop, also a standby that was in sync until the end.
- `RANK_AHEAD_OF_PRIMARY`: a standby that received writes after the primary's disk had failed.

So a previous primary that responds is chosen again, unless it stopped cleanly or has lost its disk.
"""

from __future__ import annotations

from typing import Final

from quorate.model.base import Value
from quorate.resources.replicated_disk.content import GenerationIds

DiskPosition = tuple[int, int, int]
RANK_STANDBY, RANK_PRIMARY, RANK_AHEAD_OF_PRIMARY = range(3)
INITIAL_POSITION: Final[DiskPosition] = (0, 0, RANK_STANDBY)


class ConnectionOffer(Value, frozen=True, kw_only=True):
    """The IP addresses, port and one-time secret that a DRBD primary publishes so that its standby can connect."""

    source: str
    target: str
    port: int
    secret: str
    ancestry: GenerationIds | None = None
    """The generation identifiers of the data from which the target resyncs. None if both have the same data."""
    size_bytes: int = 0


class PairState(Value, frozen=True, kw_only=True):
    """The state that the two DRBD replicas share through the cluster database. Only the owner can write it."""

    identity: int = 0
    """The id of the dataset that the other fields describe. A restore of the cluster database can bring back an old
    one."""
    standby: str = ""
    position: DiskPosition = INITIAL_POSITION
    """The position that the last primary assigned to `standby`."""
    invitation: ConnectionOffer | None = None

    def position_of(self, address: str, recorded: DiskPosition, *, has_diverged: bool) -> DiskPosition:
        """Return the position by which the up-to-date DRBD replica at `address` is ranked for promotion.

        `recorded` is its position from when it was last primary. `has_diverged` is True if DRBD's bitmap has blocks
        that only this replica has. On a standby, that happens only if the primary's disk has failed. The primary
        records that too, but can lose power first.
        """
        if address != self.standby or self.position <= recorded:
            return recorded
        return (
            (*self.position[:2], RANK_AHEAD_OF_PRIMARY)
            if has_diverged and self.position[2] == RANK_STANDBY
            else self.position
        )

    def offer_without_resync(self, addresses: set[str], position: DiskPosition) -> ConnectionOffer | None:
        """Return the stored connection parameters if both replicas are at `position` (no resync), or else None."""
        found = self.invitation
        if found is None or found.ancestry is not None or {found.source, found.target} != addresses:
            return None
        return found if position == self.position else None
