"""Explain nodes that keep their groups running without a majority."""

from __future__ import annotations

from quorate.core.failover.maintenance import is_keep_running_maintenance
from quorate.core.fencing.targets import fence_history, fence_levels
from quorate.core.membership.expulsion_limit import remaining_expulsions
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name


def may_still_run(view: ClusterView, node: int) -> bool:
    """Return True if the node is unreachable, and nobody knows whether its groups run."""
    member = view.authority.members.get(node)
    if member is None or member.record.state != "up" or not member.record.keeps_running:
        return False
    if (suspicion := member.record.suspicion) is not None:
        return not suspicion.must_leave and node not in view.observed.kept_running_nodes
    return bool(view.observed.kept_running_nodes) and node in view.observed.silent_nodes


def why_fencing_is_suspended(view: ClusterView, wall_s: float) -> str:
    """Return why no node is fenced automatically now; empty if nothing forbids it."""
    if is_keep_running_maintenance(view, wall_s):
        return "the maintenance suspends fencing"
    return "the expulsion_limit suspends fencing" if remaining_expulsions(view, wall_s) == 0 else ""


def why_not_fenced(view: ClusterView, node: int, wall_s: float) -> str:
    """Return why a suspected node is not fenced yet."""
    if why := why_fencing_is_suspended(view, wall_s):
        return why
    if not fence_levels(view, node):
        return "it has no fence device that has passed a power-off test"
    last = fence_history(view, node).attempts[-1:]
    if last and not last[0].succeeded:
        return f"the last call of {last[0].device} has failed ({last[0].detail})"
    return "no fence device has confirmed that yet"


def explain_kept_running(view: ClusterView, node: int, wall_s: float) -> tuple[list[str], list[str]]:
    """Return sentences and remedies if the node runs, or may run, without a lease."""
    name = node_name(view, node)
    if node in view.observed.kept_running_nodes:
        sentence = f"{name} has no majority: its groups keep running, and cannot restart or fail over"
        return [sentence], ["repair the network, or start the other nodes"]
    if not may_still_run(view, node):
        return [], []
    sentence = f"no group of {name} can fail over until the node is off"
    if node not in view.authority.awaiting_fencing():  # without a majority, no suspicion is recorded
        return [sentence], ["see what the cluster waits for: quorate quorum show"]
    return [f"{sentence}, and {why_not_fenced(view, node, wall_s)}"], [
        "repair the network" + ("" if why_fencing_is_suspended(view, wall_s) else " or the fence device"),
        f"if {name} is certainly off, confirm it: quorate node confirm-off {name}",
    ]
