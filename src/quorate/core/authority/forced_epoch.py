"""Detect from a peer's heartbeats that an operator has forced quorum on that peer.

Forcing quorum forks etcd's history into a new *timeline*. The leader's term, or *epoch*, encodes the timeline number.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from quorate.core.authority.messages import PeerObservation

EPOCHS_PER_TIMELINE: Final = 1_000_000


def timeline_of(epoch: int) -> int:
    """Return the timeline number encoded in a coordinator term. Each forced quorum raises this number."""
    return epoch // EPOCHS_PER_TIMELINE


def forced_epoch(epoch: int, wall_s: float) -> int:
    """Return the epoch (coordinator term) to use after a forced quorum. A later `wall_s` gives a higher epoch."""
    return max(timeline_of(epoch) + 1, int(wall_s)) * EPOCHS_PER_TIMELINE


def peers_on_newer_timeline(epoch: int, heard: Iterable[PeerObservation]) -> list[PeerObservation]:
    """Return the reachable peers on which quorum was forced after `epoch`; none if `epoch` is 0 (unknown)."""
    return [one for one in heard if epoch and not one.silent and timeline_of(one.epoch) > timeline_of(epoch)]


def peers_on_older_timeline(epoch: int, heard: Iterable[PeerObservation]) -> list[PeerObservation]:
    """Return the reachable peers that still use the cluster database from before a forced quorum."""
    return [one for one in heard if one.epoch and not one.silent and timeline_of(one.epoch) < timeline_of(epoch)]


def was_quorum_forced_since(epoch: int, heard: Iterable[PeerObservation]) -> bool:
    """Return True if a peer's heartbeats show that quorum was forced after the coordinator term `epoch`.

    This node's cache is then obsolete, and an etcd watch cannot repair it, because the new etcd cluster reuses revision
    numbers. Return False if `epoch` is 0, which means an empty cache.
    """
    return any(one.acting for one in peers_on_newer_timeline(epoch, heard))
