"""Decide which node may upgrade in place now. Only one node does so at a time."""

from __future__ import annotations

from quorate.core.membership.versions import reported_software
from quorate.core.view.cluster_view import ClusterView


def pending_upgrade(view: ClusterView, node: int) -> str:
    """Return the id of the node's pending upgrade request; an empty string if there is none."""
    request, member = view.node_intent(node).upgrade, view.authority.up().get(node)
    if request is None or member is None or request.incarnation != member.record.incarnation:
        return ""
    return request.id if request.id != reported_software(view, node).upgrade else ""


def next_node_to_upgrade(view: ClusterView) -> int:
    """Return the node that may upgrade in place now; 0 if there is none.

    The oldest request goes first. No node may upgrade while another one restarts its etcd member.
    """
    if any(reported_software(view, node).etcd.restarts for node in view.authority.up()):
        return 0
    requests = {node: view.node_intent(node).upgrade for node in view.authority.up() if pending_upgrade(view, node)}
    return min(((one.turn, node) for node, one in requests.items() if one is not None), default=(0, 0))[1]
