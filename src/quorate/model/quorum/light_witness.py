"""The record of a light witness: a file share or object store that breaks ties between two nodes.

`core.quorum.light_witness` decides which node may write this record (design §3).
"""

from __future__ import annotations

from typing import Final

from quorate.model.base import Value

WITNESS_ALLOWS_EITHER_NODE: Final = 0
"""The value of `holder` if either node may continue alone."""
WITNESS_ALLOWS_NO_NODE: Final = -1
"""The value of `holder` if no node may continue alone, because the light witness is being removed."""


MAX_WITNESS_RECORD_BYTES: Final = 1 << 16
"""Maximum record size that is read. Nodes write smaller ones, but a share or bucket can contain anything."""


class LightWitnessRecord(Value, frozen=True, kw_only=True):
    """The tiebreaker record on a file share or object store, which says which of two nodes may continue alone.

    `generation` increases with every write. `claim` is a random identifier of the last write.
    """

    cluster: str
    generation: int
    holder: int
    """The number of the only node that may continue alone, or `WITNESS_ALLOWS_EITHER_NODE` or
    `WITNESS_ALLOWS_NO_NODE`."""
    claim: str


def next_witness_record(
    previous: LightWitnessRecord | None, seen: int, *, cluster: str, holder: int, claim: str
) -> LightWitnessRecord:
    """Build the next tiebreaker record, with a generation above both `previous.generation` and `seen`."""
    generation = max(previous.generation if previous is not None else 0, seen) + 1
    return LightWitnessRecord(cluster=cluster, generation=generation, holder=holder, claim=claim)
