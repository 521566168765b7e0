"""Build the heartbeat status of each peer for the sentinel's report to the daemon."""

from __future__ import annotations

from quorate.core.authority.heartbeat_intervals import PeerTimings
from quorate.core.authority.lease import Lease
from quorate.core.authority.messages import Heard
from quorate.core.network.liveness import PeerMonitor
from quorate.core.network.sessions import DUPLICATE_NODE_EXPIRY_S
from quorate.node.sentinel.heartbeat_exchange import HeartbeatExchange


def summarize_peers(
    links: PeerMonitor, lease: Lease, exchange: HeartbeatExchange, paces: PeerTimings, now: float
) -> tuple[Heard, ...]:
    """Return the status of each peer, derived from its latest heartbeat and acknowledgement."""
    heard = links.heard(now)
    return tuple(
        Heard(
            peer=beat.sender,
            epoch=beat.epoch,
            up=beat.up,
            acting=beat.acting,
            silent=beat.sender not in heard,
            heard=beat.heard,
            mutual=beat.mutual,
            ended=beat.ended,
            released_epoch=beat.released_epoch,
            acknowledged=lease.acknowledged_since(beat.sender) > now - paces.of(beat.sender.node).suspicion_s,
            boot_id=beat.boot_id,
            log=beat.log,
            log_in_use=beat.log_in_use,
            log_led=beat.log_led,
            seen_log=exchange.own_log_seen.get(beat.sender.node),
            refuses=now - exchange.refused_at.get(beat.sender.node, -DUPLICATE_NODE_EXPIRY_S) < DUPLICATE_NODE_EXPIRY_S,
            suspended=beat.suspended,
            at=at,
        )
        for beat, at in links.latest_heartbeats()
    )
