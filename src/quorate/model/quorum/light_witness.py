"""Defines the record of a light witness (design §3, decision 0035).

`core.quorum.light_witness` decides which node may write this record.
"""

from __future__ import annotations

from typing import Final

from quorate.model.base import Value

BOTH: Final = 0
"""The value of `holder` if either node may continue alone."""
CLOSED: Final = -1
"""The value of `holder` if no node may continue alone, because the light witness is being removed."""


MAX_RECORD_BYTES: Final = 1 << 16
"""Maximum record size that is read. Nodes write smaller ones, but a share or bucket can contain anything."""


class LightRecord(Value, frozen=True, kw_only=True):
    """The record on the light witness.

    `generation` rises with every change of the record. `claim` is a random name for the last change.
    """

    cluster: str
    generation: int
    holder: int
    """The number of the only node that may continue alone, or BOTH or CLOSED."""
    claim: str


def next_record(previous: LightRecord | None, seen: int, *, cluster: str, holder: int, claim: str) -> LightRecord:
    """Return the record that replaces `previous`.

    The new generation is higher than that of `previous`, and higher than `seen`.
    """
    generation = max(previous.generation if previous is not None else 0, seen) + 1
    return LightRecord(cluster=cluster, generation=generation, holder=holder, claim=claim)
