"""The badge (icon and label) for each state of a group, resource or node."""

from __future__ import annotations

from quorate.model.resources.workload import DisplayResourceState, GroupState
from quorate.model.text.formatting import humanize_identifier
from quorate.schema.objects import DesiredState, NodeView

Badge = tuple[str, str]
"""A state as shown to users: the name of an icon, and a text label."""


def group_badge(state: GroupState, desired: DesiredState, *, at_risk: bool = False, is_stale: bool = False) -> Badge:
    """Return the badge for a group's state.

    `at_risk` means that one node failure would take the group offline. `is_stale` means that the data may be outdated.
    """
    if is_stale and state != "suspended":  # a node knows this state without the store
        return "old", f"was {humanize_identifier(state)}"
    match state:
        case "online":
            return ("risk", "online, at risk") if at_risk else ("on", "online")
        case "starting":
            return "half", "coming online"
        case "stopping":
            return "half", "going offline"
        case "offline":
            return ("off", "offline by request") if desired == "offline" else ("fail", "offline")
        case "on_hold":
            return "wait", "on hold"
        case "suspended":
            return "wait", "suspended"
        case "partly_online":
            return "risk", "partly online"
        case "failed":
            return "fail", "failed"


def resource_badge(state: DisplayResourceState, desired: DesiredState) -> Badge:
    """Return the badge for a resource's state."""
    match state:
        case "online":
            return "on", "online"
        case "starting":
            return "half", "coming online"
        case "stopping":
            return "half", "going offline"
        case "offline":
            return ("off", "offline by request") if desired == "offline" else ("wait", "offline")
        case "failed":
            return "fail", "failed"
        case "suspended":
            return "wait", "suspended"
        case "unable_to_stop":
            return "fail", "does not stop"


def node_badge(node: NodeView) -> Badge:
    """Return the badge for a node's state."""
    match node.state:
        case "up":
            doubt = ("fail", "waits for fencing") if node.awaits_fencing else ("risk", "not heard by others")
            return doubt if node.suspected or node.awaits_fencing else ("on", "up")
        case "suspended":
            return "wait", "suspended"
        case "paused":
            return "pause", "paused"
        case "draining" | "stopping" | "joining":
            return "half", node.state
        case "being_evicted":
            return "half", "being evicted"
        case "down":
            return "down", "down"
        case "in_quarantine":
            return "down", "kept out"
