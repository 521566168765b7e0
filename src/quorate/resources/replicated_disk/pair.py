"""The state that the primary shares with its standby through the cluster database, and the replicas' positions.

Writes to a disk have no sequence numbers. So a position says only which replica has every acknowledged write:

    (generation, start, FOLLOWS)    a standby that has been in sync with this start of the primary
    (generation, start, LEADS)      the primary; after its clean stop, also a standby that was in sync until the end
    (generation, start, OUTLASTS)   a standby that received writes after the primary's disk had failed

So a previous primary that responds is chosen again, unless it stopped cleanly or has lost its disk.
"""

from __future__ import annotations

from typing import Final

from quorate.model.base import Value
from quorate.resources.replicated_disk.content import GenerationIds

Position = tuple[int, int, int]
FOLLOWS, LEADS, OUTLASTS = range(3)
INITIAL_POSITION: Final[Position] = (0, 0, FOLLOWS)


class ConnectionOffer(Value, frozen=True, kw_only=True):
    """The parameters and one-time secret for one DRBD connection. Nodes are named by address, which never changes."""

    source: str
    target: str
    port: int
    secret: str
    ancestry: GenerationIds | None = None
    """The generation identifiers of the data from which the target resyncs. None if both have the same data."""
    size_bytes: int = 0


class PairState(Value, frozen=True, kw_only=True):
    """The shared state of the two replicas, kept as a stored value. Only the group's owner can change it."""

    identity: int = 0
    """The identity of the data that the other fields describe. A cluster restore can bring back an older value."""
    standby: str = ""
    position: Position = INITIAL_POSITION
    """The position that the last primary assigned to `standby`."""
    invitation: ConnectionOffer | None = None

    def position_of(self, address: str, recorded: Position, *, has_diverged: bool) -> Position:
        """Return the position of an up-to-date replica. `recorded` is its position from when it was last primary.

        `has_diverged` is True if DRBD's bitmap has blocks that only this replica has. On a standby, that happens only
        if the primary's disk has failed. The primary records that too, but can lose power first.
        """
        if address != self.standby or self.position <= recorded:
            return recorded
        return (*self.position[:2], OUTLASTS) if has_diverged and self.position[2] == FOLLOWS else self.position

    def offer_without_resync(self, addresses: set[str], position: Position) -> ConnectionOffer | None:
        """Return the offer to connect without a resync, or None unless both replicas have this position."""
        found = self.invitation
        if found is None or found.ancestry is not None or {found.source, found.target} != addresses:
            return None
        return found if position == self.position else None
