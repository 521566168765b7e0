"""The list of groups, and the page of one group."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping
from graphlib import TopologicalSorter
from typing import Final
from urllib.parse import quote

from quorate.model.base import LocalValue
from quorate.model.resources.properties import PropertyValue
from quorate.model.resources.resource_type import UINT32_MAX
from quorate.output.badges import Badge, group_badge, resource_badge
from quorate.output.changes import ActivityEntry, recent_activity, taken_offline_text
from quorate.output.cluster_summary import (
    ClusterSummary,
    failover_targets,
    groups_at_risk,
    is_online_if_desired,
    with_display_state,
)
from quorate.output.instances import location_text
from quorate.output.replicas import lag_text, replica_notes_text
from quorate.output.times import DAY_S
from quorate.schema.dependencies import DependencyView, GroupDependencies
from quorate.schema.explanations import GroupExplanation
from quorate.schema.history import PastChanges
from quorate.schema.incidents import IncidentList
from quorate.schema.objects import (
    CloneInstanceView,
    GroupView,
    NodeView,
    PlacementOptionsList,
    ReplicationView,
    ReplicaView,
    ResourceView,
)
from quorate.web.pages.pagination import MAX_ROWS_PER_PAGE
from quorate.web.pages.problem_panel import LogExcerpt, ProblemPanel, group_panel
from quorate.web.pages.settings import format_value

MAX_NODE_COLUMNS: Final = 16
_PLACEMENT: Final = {
    "priority": "Priority",
    "preferred_site": "Preferred site",
    "needs_instance_of": "Needs an instance of",
    "affinity_class_names": "Runs with",
    "anti_affinity_class_names": "Runs apart from",
    "demand": "Requires",
    "required_proof": "Proof before a failover",
}


class GroupRow(LocalValue):
    """A row of the group list."""

    name: str
    badge: Badge
    owner: str
    at_risk: bool
    next_node: str
    """The node that the forecast predicts would take over if the owner were lost."""
    eligible_nodes: frozenset[str]
    """The nodes on which the group could run now."""
    since: str
    priority: PropertyValue
    addresses: tuple[str, ...]
    location: str
    """A description of where a cloned group runs. Empty for other groups."""
    instances: dict[str, str] | None
    """The state of the instance on each node, or None if the group is not cloned."""


class GroupListPage(LocalValue):
    """One page of the groups that match the filter, with counts per category."""

    rows: tuple[GroupRow, ...]
    matching: int
    """The number of groups that match the filter, across all pages."""
    last: str
    """The name of the last group on this page, or "" if this is the last page."""
    category: str
    text: str
    total: int
    unserved: int
    at_risk: int
    moved: int
    """How many groups moved to another node in the last 24 hours."""
    summary: str
    """The number of groups in each state."""
    nodes: tuple[NodeView, ...]
    """The table's node columns. Empty if the cluster has too many nodes."""


def has_node_columns(summary: ClusterSummary) -> bool:
    """Return True if the cluster is small enough for one column per node in the group list."""
    return len(summary.status.nodes) <= MAX_NODE_COLUMNS and len(summary.status.groups) <= MAX_ROWS_PER_PAGE


def group_list_page(
    summary: ClusterSummary, places: PlacementOptionsList | None, text: str, shown: str, after: str
) -> GroupListPage:
    """Return one page of the groups whose name, owner, state, address or resource type contains `text`.

    `shown` selects a category: "unserved" (down), "at-risk", "moved", or "" for all. The page starts after the group
    named `after`.
    """
    risky = groups_at_risk(summary)
    next_nodes = failover_targets(summary.forecast)
    groups = sorted(summary.status.groups, key=lambda group: group.name)
    wanted = text.casefold()
    found = [
        group
        for group in groups
        if (shown != "unserved" or not is_online_if_desired(group))
        and (shown != "at-risk" or group.name in risky)
        and (shown != "moved" or _has_moved(summary, group))
        and any(wanted in word.casefold() for word in _search_terms(group))
    ]
    # If all groups on this page have been deleted, show the last remaining ones.
    following = [group for group in found if group.name > after] or found[-MAX_ROWS_PER_PAGE:]
    page = following[:MAX_ROWS_PER_PAGE]
    could = {one.group: frozenset(one.eligible) for one in places.groups} if places is not None else {}
    rows = tuple(
        GroupRow(
            group.name,
            group_badge(
                group.state, group.desired_state, at_risk=group.name in risky, is_stale=summary.is_outdated(group.owner)
            ),
            group.owner,
            group.name in risky,
            next_nodes.get(group.name, ""),
            could.get(group.name, frozenset()),
            summary.clock.when(group.since) if group.since else "",
            group.properties.get("priority"),
            group.virtual_ips,
            location_text(group) if group.instances else "",
            {one.node: one.state for one in group.instances.nodes} if group.instances else None,
        )
        for group in page
    )
    return GroupListPage(
        rows,
        len(found),
        page[-1].name if len(following) > MAX_ROWS_PER_PAGE else "",
        shown,
        text,
        len(groups),
        sum(not is_online_if_desired(group) for group in groups),
        len(risky),
        sum(_has_moved(summary, group) for group in groups),
        _summary(groups, len(risky)),
        summary.status.nodes if places is not None else (),
    )


def _has_moved(summary: ClusterSummary, group: GroupView) -> bool:
    return bool(group.since) and summary.clock.age_s(group.since) < DAY_S


def _summary(groups: Iterable[GroupView], at_risk: int) -> str:
    states = Counter(group_badge(group.state, group.desired_state)[1] for group in groups)
    parts = [
        f"{count} {words}" + (f", {at_risk} of them at risk" if at_risk and words == "online" else "")
        for words, count in states.most_common()
    ]
    return "; ".join(parts)


def _search_terms(group: GroupView) -> Iterable[str]:
    return group.name, group.owner, group.state, *group.virtual_ips, *(resource.type for resource in group.resources)


class ResourceRow(LocalValue):
    """A row of the resource table on a group's page."""

    name: str
    badge: Badge
    type: str
    detail: str
    since: str


class PlacementRow(LocalValue):
    """A row of the placement table on a group's page: a node, and whether it can run the group."""

    node: str
    can: str
    """`here`, `down`, `yes` or `no`."""
    why: str


class GroupPage(LocalValue):
    """The content of a group's page."""

    name: str
    badge: Badge
    taken_offline: str
    """Who took the group offline and when, or "" if it is not offline by request."""
    owner: str
    since: str
    is_wanted: bool
    """True if the desired state is online."""
    problem_panel: ProblemPanel | None
    headline: str
    """Empty if the problem panel shows the headline, or if it may be stale."""
    why: tuple[str, ...]
    resources: tuple[ResourceRow, ...]
    lanes: tuple[int, ...]
    lines: tuple[tuple[int, int], ...]
    replication: ReplicationView | None
    replica_notes: tuple[tuple[str, str], ...]
    """The lag and the notes of each replica, as text."""
    placements: tuple[PlacementRow, ...]
    location: str
    """A description of where a cloned group runs. Empty for other groups."""
    instances: tuple[tuple[CloneInstanceView, Badge], ...]
    settings: tuple[tuple[str, str], ...]
    history: tuple[ActivityEntry, ...]


def group_page(
    summary: ClusterSummary,
    group: GroupView,
    found: GroupExplanation,
    dependencies: GroupDependencies,
    changes: PastChanges,
    incidents: IncidentList,
    log: LogExcerpt | None,
) -> GroupPage:
    """Return the content of a group's page."""
    group = with_display_state(group, summary.clock)
    states = {node.name: node.state for node in summary.status.nodes}
    trouble = group_panel(summary, group, found, log)
    is_told = trouble is not None and trouble.headline == found.headline
    ordered, lanes, lines = _dependency_layout(dependencies.resources)
    sign = group_badge(group.state, group.desired_state, is_stale=summary.is_outdated(group.owner))
    taken = taken_offline_text(summary.clock, changes, group.name) if sign[0] == "off" else ""
    resources = {resource.name: resource for resource in group.resources}
    return GroupPage(
        name=group.name,
        badge=(sign[0], "offline") if taken else sign,
        taken_offline=taken,
        owner=group.owner,
        since=summary.clock.when(group.since) if group.since else "",
        is_wanted=group.desired_state == "online",
        problem_panel=trouble,
        headline="" if is_told or summary.is_stale else found.headline,
        why=found.why_here if is_told else (*found.why_not_running, *found.why_here, *found.waits_for, *found.due_now),
        resources=tuple(_resource_row(summary, resources[name]) for name in ordered if name in resources),
        lanes=lanes,
        lines=lines,
        replication=group.replication,
        replica_notes=tuple((lag_text(one), replica_notes_text(one)) for one in group.replication.replicas)
        if group.replication
        else (),
        placements=tuple(
            PlacementRow(
                one.node,
                "down" if states.get(one.node) == "down" else "here" if one.owner else "yes" if one.rank else "no",
                "" if one.owner else one.why,
            )
            for one in sorted(found.nodes, key=lambda one: one.node)
        ),
        location=location_text(group) if group.instances else "",
        instances=tuple(
            (
                one,
                group_badge(one.state, "online", is_stale=summary.is_stale)
                if one.state != "offline"
                else ("off", "none"),
            )
            for one in (group.instances.nodes if group.instances else ())
        ),
        settings=_placement_settings(group, len(summary.status.nodes)),
        history=tuple(recent_activity(summary.clock, changes, incidents.incidents)),
    )


def _resource_row(summary: ClusterSummary, resource: ResourceView) -> ResourceRow:
    return ResourceRow(
        resource.name,
        resource_badge(resource.state, resource.desired_state),
        resource.type,
        resource.detail or resource.last_failure or next(iter(resource.flags.values()), "") or _first_value(resource),
        summary.clock.when(resource.changed_at) if resource.changed_at else "",
    )


def _first_value(resource: ResourceView) -> str:
    """Return the resource's first non-empty property value, typically its address or command."""
    return next((format_value(value) for value in resource.properties.values() if value not in (None, "", [])), "")


def _dependency_layout(
    found: tuple[DependencyView, ...],
) -> tuple[tuple[str, ...], tuple[int, ...], tuple[tuple[int, int], ...]]:
    """Lay out the dependency graph: return the resources (dependents first), their columns, and the edges."""
    needs = {one.resource: set(one.depends_on) for one in found}
    depth = dict[str, int]()
    for name in TopologicalSorter(needs).static_order():
        depth[name] = 1 + max((depth[one] for one in needs.get(name, ())), default=0)
    ordered = tuple(sorted(needs, key=lambda name: (-depth[name], name)))
    rows = {name: row for row, name in enumerate(ordered)}
    same_depth: Mapping[int, list[str]] = {
        level: [name for name in ordered if depth[name] == level] for level in depth.values()
    }
    lanes = tuple(same_depth[depth[name]].index(name) for name in ordered)
    lines = tuple((rows[name], rows[one]) for name in ordered for one in sorted(needs[name]) if one in rows)
    return ordered, lanes, lines


def _placement_settings(group: GroupView, nodes: int) -> tuple[tuple[str, str], ...]:
    shown = [("Preferred owners", ", ".join(group.preferred_owners) or "none"), ("Failback", group.failback)]
    if group.depends_on:
        shown.insert(0, ("Depends on", group.depends_on))
    for name, words in _PLACEMENT.items():
        if (value := group.properties.get(name)) not in (None, "", []):
            shown.append((words, format_value(value)))
    threshold = group.properties.get("failover_threshold")
    maximum = nodes - 1 if threshold == UINT32_MAX else threshold
    limit = f"{maximum} within {group.properties.get('failover_period_h')} h"
    shown.append(("Failovers", f"{group.failovers}; after {limit}, the next ones are delayed"))
    return tuple(shown)


def replica_actions(group: GroupView, replica: ReplicaView) -> list[tuple[str, str]]:
    """Return the label and the relative link of each action that can succeed on a replica."""
    is_running = group.replication is not None and any(one.role == "primary" for one in group.replication.replicas)
    if not is_running or replica.role in {"primary", "node_down"}:
        return []
    node, is_in_sync = quote(replica.node), replica.role in {"complete", "asynchronous"}
    return [
        *([("Switch over", f"move?to={node}")] if is_in_sync else []),
        *([("Restart", f"restart-replica?node={node}")] if replica.role not in {"incomplete", "diverged"} else []),
        ("Rebuild", f"rebuild-replica?node={node}"),
    ]
