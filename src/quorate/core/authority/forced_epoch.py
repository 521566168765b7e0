"""Detect from the epoch in a node's heartbeats that quorum was forced there (decisions 0033 and 0279).

Each forced quorum begins a new *timeline* of the cluster database. The upper digits of the epoch identify it.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from quorate.core.authority.messages import Heard

EPOCHS_PER_TIMELINE: Final = 1_000_000
LEGACY_FORCED_EPOCH_INCREMENT: Final = 1000
"""Amount by which release 1.0 raises the coordinator epoch when it forces quorum."""


def timeline_of(epoch: int) -> int:
    """Return the timeline number in a coordinator epoch. Each forced quorum raises it; 0 if none occurred."""
    return epoch // EPOCHS_PER_TIMELINE


def forced_epoch(epoch: int, wall_s: float) -> int:
    """Return the coordinator epoch to use after a forced quorum. Of two isolated nodes, the later one wins."""
    return max(timeline_of(epoch) + 1, int(wall_s)) * EPOCHS_PER_TIMELINE


def peers_on_newer_timeline(epoch: int, heard: Iterable[Heard]) -> list[Heard]:
    """Return the reachable peers on which quorum was forced after `epoch`; none if `epoch` is 0 (unknown)."""
    return [one for one in heard if epoch and not one.silent and timeline_of(one.epoch) > timeline_of(epoch)]


def peers_on_older_timeline(epoch: int, heard: Iterable[Heard]) -> list[Heard]:
    """Return the reachable peers that still use the cluster database from before a forced quorum."""
    return [one for one in heard if one.epoch and not one.silent and timeline_of(one.epoch) < timeline_of(epoch)]


def is_superseded(epoch: int, heard: Iterable[Heard]) -> bool:
    """Return True if a cache with this epoch comes from a store that a forced quorum has superseded.

    Both stores use the same revisions for different changes, so no watch can bring such a cache up to date. An empty
    cache has epoch 0.
    """
    return epoch > 0 and any(
        one.acting and not one.silent and one.epoch > epoch + LEGACY_FORCED_EPOCH_INCREMENT // 2 for one in heard
    )
