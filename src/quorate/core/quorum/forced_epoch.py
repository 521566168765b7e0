"""Notice that quorum was forced on another node, from the epoch in its heartbeats (decision 0033)."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from quorate.core.authority.messages import Heard

EPOCH_STEP: Final = 1000
"""A forced quorum raises the epoch by this number, because the lost nodes may go on for a while."""


def is_abandoned(epoch: int, heard: Iterable[Heard]) -> bool:
    """Return True if a replica with this epoch is from a database that a forced quorum has replaced.

    Both databases use the same revisions for different changes, so no watch can bring such a replica up to date. An
    empty replica has the epoch 0.
    """
    return epoch > 0 and any(one.acting and not one.silent and one.epoch > epoch + EPOCH_STEP // 2 for one in heard)
