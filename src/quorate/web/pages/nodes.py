"""The list of nodes, and the page of one node."""

from __future__ import annotations

from typing import Final

from quorate.model.base import LocalValue
from quorate.model.text.formatting import pluralize
from quorate.output.badges import Badge, group_badge, node_badge
from quorate.output.changes import ActivityEntry, recent_activity
from quorate.output.cluster_summary import ClusterSummary, node_loss_forecasts
from quorate.schema.explanations import NodeExplanation
from quorate.schema.fencing import FenceDeviceList
from quorate.schema.history import PastChanges
from quorate.schema.objects import InterfaceList, InterfaceView, NodeView
from quorate.schema.previews import FailureImpactView
from quorate.web.pages.problem_panel import ProblemPanel, node_panel

MAX_LISTED_GROUPS: Final = 5
_UPDATE_STEPS: Final = {
    "wait": "waits until the cluster can do without it",
    "install": "drains and installs",
    "restart": "restarts",
    "resume": "takes its groups back",
}


class NodeRow(LocalValue):
    """A row of the node list."""

    name: str
    badge: Badge
    since: str
    votes: str
    groups: int
    version: str
    note: str
    action: str
    """The action that the list offers. Empty if the node is down."""


def node_rows(summary: ClusterSummary) -> tuple[NodeRow, ...]:
    """Return one row per node."""
    return tuple(
        NodeRow(
            node.name,
            node_badge(node),
            _since(summary, node),
            "yes" if node.voter else "no",
            len(node.groups),
            node.version,
            _note(node),
            {"up": "drain", "paused": "resume", "draining": "resume"}.get(node.state, ""),
        )
        for node in summary.status.nodes
    )


def _since(summary: ClusterSummary, node: NodeView) -> str:
    return summary.clock.when(node.since) if node.since and not node.suspected else ""


def _note(node: NodeView) -> str:
    if node.quarantined_until:
        return f"kept out until {node.quarantined_until}"
    return "coordinates the cluster" if node.coordinator else node.attestation


class HostedGroup(LocalValue):
    """A group on a node's page, with the node that it would fail over to."""

    name: str
    badge: Badge
    since: str
    why: str
    next_node: str
    """Empty if no node can take the group."""


class NodePage(LocalValue):
    """The content of a node's page."""

    node: NodeView
    badge: Badge
    since: str
    problem_panel: ProblemPanel | None
    groups: tuple[HostedGroup, ...]
    elsewhere: tuple[tuple[str, str], ...]
    interfaces: tuple[InterfaceView, ...]
    fence_devices: tuple[str, ...]
    """The devices that can fence the node."""
    free: str
    """The capacity that is left for more groups."""
    loss: FailureImpactView | None
    voters_left: int
    history: tuple[ActivityEntry, ...]


def node_page(
    summary: ClusterSummary,
    node: NodeView,
    found: NodeExplanation,
    interfaces: InterfaceList,
    devices: FenceDeviceList,
    changes: PastChanges,
) -> NodePage:
    """Return the content of a node's page."""
    loss = next((one for one in node_loss_forecasts(summary.forecast) if one.lost == node.name), None)
    goes = {step.group: step.target for step in loss.moves if step.what == "move"} if loss is not None else {}
    known = {group.name: group for group in summary.status.groups}
    groups = tuple(
        HostedGroup(
            one.group,
            group_badge(
                one.state, known[one.group].desired_state if one.group in known else "online", is_stale=summary.is_stale
            ),
            summary.clock.when(known[one.group].since) if one.group in known and known[one.group].since else "",
            "; ".join(one.why),
            goes.get(one.group, ""),
        )
        for one in found.hosts
    )
    able = [one.group for one in found.elsewhere if one.rank]
    reasons = dict[str, list[str]]()
    for one in found.elsewhere:
        if not one.rank:
            reasons.setdefault(one.why, []).append(one.group)
    elsewhere = [(pluralize(len(able), "group"), "can run here")] if able else []
    for why, names in reasons.items():
        about = f" ({', '.join(names)})" if len(names) <= MAX_LISTED_GROUPS else ""
        elsewhere.append((pluralize(len(names), "group"), f"cannot: {why}{about}"))
    return NodePage(
        node=node,
        badge=node_badge(node),
        since=_since(summary, node),
        problem_panel=node_panel(node, found),
        groups=groups,
        elsewhere=tuple(elsewhere),
        interfaces=tuple(one for one in interfaces.interfaces if one.node == node.name),
        fence_devices=tuple(device.name for device in devices.devices if node.name in device.plugs),
        free=", ".join(f"{name} {free} of {node.capacity[name]}" for name, free in node.free_capacity.items()),
        loss=loss,
        voters_left=len(set(summary.status.store.voters_up) - {node.name}),
        history=tuple(
            recent_activity(summary.clock, changes, tuple(one for one in summary.incidents if node.name in one.nodes))
        ),
    )


class UpdateSummary(LocalValue):
    """The progress of a rolling update."""

    headline: str
    problem: str
    """Why it has stopped. Empty while it runs."""
    nodes: tuple[tuple[str, str, str], ...]
    """The name, icon and step of each node, in the order of the update."""


def update_progress(summary: ClusterSummary) -> UpdateSummary | None:
    """Return the progress of the rolling update that is open, or None if there is none."""
    if (update := summary.status.rolling_update) is None:
        return None
    progress, names = update.progress, {node.number: node.name for node in summary.status.nodes}
    current = f"{_UPDATE_STEPS[progress.step]}, since {summary.clock.when(update.since)}"
    nodes = (
        *((node, "on", "is updated") for node in progress.done),
        *((node, "risk" if progress.problem else "half", current) for node in progress.remaining[:1]),
        *((node, "off", "follows") for node in progress.remaining[1:]),
    )
    state = "has stopped" if progress.problem else "is running"
    return UpdateSummary(
        f"The rolling update by {update.author} {state}: {len(progress.done)} of {len(nodes)} nodes are done.",
        progress.problem,
        tuple((names[node], icon, words) for node, icon, words in nodes if node in names),
    )
