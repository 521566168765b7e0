"""Detect from heartbeats which nodes' member records are stale. Safety does not depend on this module.

A member record says *up* until a coordinator has declared the node down. After a power loss of all nodes, or at the
rate limit for declaring nodes down, that takes a while, and the node's last status still shows its groups as online.
"""

from __future__ import annotations

from typing import Final

from quorate.core.authority.messages import Report
from quorate.core.authority.step_context import peer_of
from quorate.core.network.blocked_heartbeats import possibly_down_nodes
from quorate.core.view.cluster_view import ClusterView

STUCK_STOP_THRESHOLD_S: Final = 2.0
"""Seconds after lease expiry from which a node that is still stopping resources reports itself as stuck."""


def nodes_without_lease(view: ClusterView, node: int, report: Report) -> set[int]:
    """Return the nodes that run nothing although they are recorded as up, as far as the sentinel of `node` knows."""
    up = {number: known.record for number, known in view.authority.up().items()}
    has_restarted = node in up and up[node].incarnation != report.incarnation
    has_lapsed = bool(report.lapsed_at) and report.lease_until <= report.now
    found = {node} if has_restarted or has_lapsed or report.is_ending else set()
    is_led = report.acting or any(one.acting and not one.silent for one in report.heard)
    for other, record in up.items():
        if other == node or (is_led and record.suspicion is None):
            continue  # the coordinator knows more than this node
        known = [one for one in report.heard if one.peer.node == other]
        if heard := [one for one in known if not one.silent]:
            is_gone = not any(one.up and one.peer == peer_of(record) for one in heard)
        else:
            is_gone = other in possibly_down_nodes(view) or (
                not known and (has_restarted or record.suspicion is not None)
            )
        if is_gone:
            found.add(other)
    return found


def stuck_stopping_nodes(view: ClusterView, node: int, report: Report) -> frozenset[int]:
    """Return the nodes that lost their lease a while ago, and have not finished stopping their resources."""
    found = {node} if report.is_ending and report.now - report.lease_until >= STUCK_STOP_THRESHOLD_S else set()
    for one in report.heard:
        if one.up or one.silent or one.ended == one.peer.incarnation or one.peer.node in view.authority.joins:
            continue
        known = view.authority.members.get(one.peer.node)
        if known and peer_of(known.record) == one.peer and known.record.proof == "lease_over":
            found.add(one.peer.node)
    return frozenset(found)


def unreachable_nodes(view: ClusterView, node: int, report: Report) -> frozenset[int]:
    """Return the other nodes that are recorded as up, but whose heartbeats do not arrive at `node`."""
    heard = {one.peer for one in report.heard if not one.silent}
    return frozenset(other for other, known in view.authority.up().items() if peer_of(known.record) not in heard) - {
        node
    }
