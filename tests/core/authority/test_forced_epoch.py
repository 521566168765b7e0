"""Only the coordinator of a forced cluster makes a node give up its cache."""

from __future__ import annotations

from quorate.core.authority.forced_epoch import forced_epoch, was_quorum_forced_since
from quorate.core.authority.messages import Peer, PeerObservation

FORCED = PeerObservation(Peer(1, "1.a"), epoch=forced_epoch(7, 5000.0) + 3, up=True, acting=True, silent=False)


def test_cache_is_abandoned_also_if_the_lost_nodes_have_changed_their_coordinator() -> None:
    assert was_quorum_forced_since(7, [FORCED])
    assert was_quorum_forced_since(57, [FORCED])


def test_empty_or_late_cache_is_kept() -> None:
    assert not was_quorum_forced_since(0, [FORCED])
    assert not was_quorum_forced_since(FORCED.epoch - 3, [FORCED])


def test_cache_is_kept_if_the_forced_cluster_does_not_work() -> None:
    assert not was_quorum_forced_since(7, [FORCED._replace(acting=False), FORCED._replace(silent=True)])
