"""Builds the table rows of `quorate top`: nodes and groups, or the resources of one group."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from quorate.model.base import LocalValue
from quorate.model.text.formatting import (
    capitalize_sentence,
    humanize_identifier,
    join_names,
    pluralize,
    printable_text,
)
from quorate.output.actions import ObjectKind
from quorate.output.badges import Badge, group_badge, node_badge, resource_badge
from quorate.output.cluster_summary import (
    ClusterSummary,
    failover_targets,
    groups_without_failover_target,
    is_online_if_desired,
    node_loss_forecasts,
)
from quorate.output.instances import is_group_on_node, location_text
from quorate.output.replicas import lag_text, replica_notes_text, replica_state_label
from quorate.schema.objects import GroupView, NodeView, ReplicaView, ResourceView

STATE_ICONS: Final = {
    "on": ("●", "$success"),
    "off": ("○", "dim"),
    "half": ("◐", "$primary"),
    "wait": ("◆", "$warning"),
    "risk": ("▲", "$warning"),
    "down": ("×", "$warning"),
    "fail": ("■", "bold $error"),
    "pause": ("‖", "$primary"),
    "old": ("◌", "dim"),
}
"""The character and style of each state icon. A text label always accompanies the icon."""


class Cell(LocalValue):
    """The text and style of one table cell."""

    text: str
    style: str = ""
    is_quiet: bool = False
    """True if only the first character has the style."""


class Row(LocalValue):
    """A table row for a node, group or resource, or a heading if `kind` is None."""

    cells: tuple[Cell, ...]
    kind: ObjectKind | None = None
    name: str = ""
    detail: str = ""
    """A full sentence about the object, because cells are truncated on a narrow screen."""


class ViewScope(LocalValue):
    """What `quorate top` currently lists: the whole cluster, or the contents of one node or group."""

    kind: ObjectKind | None = None
    name: str = ""


_EMPTY: Final = Row((Cell(""),) * 5)


def build_rows(summary: ClusterSummary, scope: ViewScope, text: str) -> tuple[Row, ...]:
    """Return the table rows for the cluster, a node or a group, filtered to those that contain `text`."""
    status, wanted = summary.status, text.casefold()
    if scope.kind == "groups":
        opened = next((group for group in status.groups if group.name == scope.name), None)
        resources = opened.resources if opened else ()
        found = [
            (_heading("resource", "state", "type", "since", "reason"), [_resource(summary, one) for one in resources])
        ]
        if opened and opened.replication:
            replicas = [_replica(one) for one in opened.replication.replicas]
            found.append((_heading("replica on", "state", "behind", "", "note"), replicas))
    elif scope.kind == "nodes":
        found = [_groups(summary, (group for group in status.groups if is_group_on_node(group, scope.name)))]
    else:
        nodes = [_node(summary, node) for node in sorted(status.nodes, key=lambda node: node.name)]
        found = [(_heading("node", "state", "role", "vote", "groups"), nodes), _groups(summary, status.groups)]
    shown = list[Row]()
    for heading, rows in found:
        shown += [_EMPTY] if shown else []
        shown += [heading, *(row for row in rows if any(wanted in cell.text.casefold() for cell in row.cells))]
    return tuple(shown)


def build_state_cell(sign: Badge) -> Cell:
    """Build a table cell that shows a state as an icon and a label."""
    character, style = STATE_ICONS[sign[0]]
    return Cell(f"{character} {sign[1]}", style, is_quiet=sign[0] == "on")


def _heading(*words: str) -> Row:
    return Row(tuple(Cell(word.upper(), "bold") for word in words))


def _node(summary: ClusterSummary, node: NodeView) -> Row:
    sign = (
        ("old", f"was {humanize_identifier(node.state)}")
        if summary.is_stale and node.state != "suspended"
        else node_badge(node)
    )
    cells = (
        Cell(printable_text(node.name)),
        build_state_cell(sign),
        Cell("coordinator" if node.coordinator else ""),
        Cell("yes" if node.voter else "no"),
        Cell(str(len(node.groups))),
    )
    return Row(cells, "nodes", node.name, _sentences(f"{node.name}: {sign[1]}", _node_outlook(summary, node)))


def _node_outlook(summary: ClusterSummary, node: NodeView) -> str:
    if node.awaits_fencing:
        return f"If it is certainly off: quorate node confirm-off {node.name}"
    if node.quarantined_until:
        return f"It is kept out until {summary.clock.when(node.quarantined_until)}"
    loss = next((one for one in node_loss_forecasts(summary.forecast) if one.lost == node.name), None)
    if loss is None:
        return node.attestation
    if not loss.keeps_majority:
        return "If it is lost, " + ("no group can fail over" if loss.keeps_running else "the whole cluster stops")
    without = f", and {pluralize(len(loss.unserved), 'group')} would not be served" if loss.unserved else ""
    moves = pluralize(sum(step.what == "move" for step in loss.moves), "group")
    return f"If it is lost, the cluster would move {moves}{without}"


def _groups(summary: ClusterSummary, groups: Iterable[GroupView]) -> tuple[Row, list[Row]]:
    following, risky = failover_targets(summary.forecast), groups_without_failover_target(summary.forecast)
    rows = [
        _group(summary, group, following.get(group.name, ""), risky.get(group.name, []))
        for group in sorted(groups, key=lambda group: group.name)
    ]
    return _heading("group", "state", "owner", "since", "next owner"), rows


def _group(summary: ClusterSummary, group: GroupView, next_owner: str, fatal: list[str]) -> Row:
    changed_at = max((resource.changed_at for resource in group.resources), default="")
    sign = group_badge(group.state, group.desired_state, at_risk=bool(fatal), is_stale=summary.is_outdated(group.owner))
    if not is_online_if_desired(group):
        more = f"{group.owner} has no lease" if group.state == "suspended" else printable_text(_outage_reason(group))
        note = Cell(more, "$warning")
    elif group.desired_state == "offline":
        note, more = Cell(""), ""
    elif fatal:
        lost = join_names(fatal, "or")
        note, more = Cell(f"none if {lost} is lost", "$warning"), f"If {lost} is lost, no other node can take it"
    else:
        note, more = Cell(next_owner), f"If {group.owner} is lost, {next_owner} takes it" if next_owner else ""
    cells = (
        Cell(printable_text(group.name)),
        build_state_cell(sign),
        Cell(location_text(group)),
        Cell(summary.clock.when(changed_at) if changed_at else ""),
        note,
    )
    place = f" on {group.owner or location_text(group)}" if location_text(group) else ""
    return Row(cells, "groups", group.name, _sentences(f"{group.name}: {sign[1]}{place}", more))


def _replica(replica: ReplicaView) -> Row:
    icon = {"primary": "on", "complete": "on", "asynchronous": "on", "catching_up": "half", "node_down": "down"}
    state, note = replica_state_label(replica.role), printable_text(replica_notes_text(replica))
    sign = build_state_cell((icon.get(replica.role, "risk"), state))
    cells = (Cell(printable_text(replica.node)), sign, Cell(lag_text(replica)), Cell(""), Cell(note))
    return Row(cells, "nodes", replica.node, _sentences(f"The replica on {replica.node}: {state}", note))


def _sentences(state: str, more: str) -> str:
    found = f"{state}. {capitalize_sentence(more)}." if more else f"{state}."
    return printable_text(found)


def _outage_reason(group: GroupView) -> str:
    found = (one.last_failure or one.detail for one in group.resources if one.state != "online")
    return next(filter(None, found), "; ".join(group.reasons))


def _resource(summary: ClusterSummary, resource: ResourceView) -> Row:
    sign = resource_badge(resource.state, resource.desired_state)
    if summary.is_stale:
        sign = "old", f"was {humanize_identifier(resource.state)}"
    flags = (words or humanize_identifier(flag) for flag, words in resource.flags.items())
    reason = resource.detail or resource.last_failure or next(flags, "")
    cells = (
        Cell(printable_text(resource.name)),
        build_state_cell(sign),
        Cell(printable_text(resource.type)),
        Cell(summary.clock.when(resource.changed_at) if resource.changed_at else ""),
        Cell(printable_text(reason)),
    )
    return Row(cells, "resources", resource.full_name, _sentences(f"{resource.name}: {sign[1]}", reason))
