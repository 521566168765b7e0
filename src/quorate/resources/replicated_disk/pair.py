"""The state that a DRBD primary shares with its standby through the cluster database.

The cluster promotes the replica with the highest *position*, because that replica has every acknowledged write. A
position is the tuple (promotion number, number of primary starts, rank). The ranks, from low to high, are:

- `RANK_STANDBY`: a standby that has been in sync since the primary last started.
- `RANK_PRIMARY`: the primary, or a standby that was in sync when the primary stopped cleanly.
- `RANK_AHEAD_OF_PRIMARY`: a standby that received writes after the primary's disk had failed.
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
    """The state that two DRBD replicas share in the cluster database. Only the group's owner can write it."""

    identity: int = 0
    """The id of the dataset that the other fields describe. A restore of the cluster database can bring back an old
    one."""
    standby: str = ""
    position: DiskPosition = INITIAL_POSITION
    """The position that the last primary assigned to `standby`."""
    invitation: ConnectionOffer | None = None

    def position_of(self, address: str, recorded: DiskPosition, *, has_diverged: bool) -> DiskPosition:
        """Return how up to date the DRBD replica at `address` is. A failover promotes the highest position.

        `recorded` is the position that the replica saved when it was last primary. `has_diverged` is True if the
        replica has blocks that its peer lacks. A standby with such blocks outranks the primary, because only a failure
        of the primary's disk can cause this difference.
        """
        if address != self.standby or self.position <= recorded:
            return recorded
        return (
            (*self.position[:2], RANK_AHEAD_OF_PRIMARY)
            if has_diverged and self.position[2] == RANK_STANDBY
            else self.position
        )

    def offer_without_resync(self, addresses: set[str], position: DiskPosition) -> ConnectionOffer | None:
        """Return the DRBD connection parameters if both replicas are in sync at `position`, or else None."""
        found = self.invitation
        if found is None or found.ancestry is not None or {found.source, found.target} != addresses:
            return None
        return found if position == self.position else None
