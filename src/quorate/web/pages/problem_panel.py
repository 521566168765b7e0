"""The problem panel at the top of an object's page: what is wrong and why, the log, and suggested fixes."""

from __future__ import annotations

import datetime as dt
from collections.abc import Collection, Iterable
from typing import Final

from quorate.model.base import LocalValue
from quorate.model.problems import Problem
from quorate.model.text.formatting import capitalize_sentence, join_names
from quorate.output.badges import node_badge, resource_badge
from quorate.output.cluster_summary import (
    ClusterSummary,
    groups_in_doubt,
    groups_without_failover_target,
    is_in_transition,
    is_online_if_desired,
    quorum_critical_nodes,
)
from quorate.output.times import DisplayClock
from quorate.schema.explanations import GroupExplanation, NodeExplanation, ResourceExplanation
from quorate.schema.objects import GroupView, NodeView, ResourceView
from quorate.schema.support import ResourceLog
from quorate.web.pages.remedies import (
    Button,
    Remedy,
    action_button,
    edit_button,
    object_path,
    parse_remedy,
    placement_remedies,
    view_button,
)

GROUP_PAGE_WARNING_CODES: Final = frozenset(
    {
        *("change_not_in_effect", "health_check_never_passed", "port_missing", "resource_hangs", "group_unreachable"),
        *(
            "replica_fails",
            "replica_stalled",
            "replica_diverged",
            "replica_lags",
            "failover_drops_slots",
            "restart_pending",
            "database_backup_problem",
        ),
        *("adoption_pending", "unmanaged_server_runs", "unmanaged_server_stopped"),
    }
)


class LogExcerpt(LocalValue):
    """A resource's newest log lines."""

    resource: str
    link: str
    """The path of the full log page."""
    lines: tuple[tuple[str, str, str], ...]
    """The time, node and text of each line."""
    note: str
    """Why lines are missing. Empty if none are."""


class ProblemPanel(LocalValue):
    """The box at the top of an object's page that explains a problem. The box is red if `icon` is `fail`."""

    icon: str
    headline: str
    causes: tuple[str, ...]
    remedies: tuple[Remedy, ...]
    log: LogExcerpt | None = None


def log_excerpt(clock: DisplayClock, resource: ResourceView, found: ResourceLog | None) -> LogExcerpt:
    """Format a log for display. `found` is None if the request timed out."""
    link = f"{object_path('resources', resource.full_name)}/log"
    if found is None:
        return LogExcerpt(resource.name, link, (), "The nodes have not sent the log in time.")
    times = (dt.datetime.fromtimestamp(line.at_us / 1e6, dt.UTC).isoformat() for line in found.lines)
    lines = tuple((clock.when(at), line.node, line.text) for at, line in zip(times, found.lines, strict=True))
    note = (
        f"No response from {join_names(found.unreachable)}."
        if found.unreachable
        else ""
        if lines
        else "It has written nothing."
    )
    return LogExcerpt(resource.name, link, lines, note)


def find_failed_resource(resources: Iterable[ResourceView]) -> ResourceView | None:
    """Return a resource that failed to stop or should be online but has failed, preferring the former; else None."""
    failed = (one for one in resources if one.last_failure and one.state != "online")
    stuck = (one for one in resources if one.state == "unable_to_stop")
    return next(stuck, None) or next((one for one in failed if one.desired_state == "online"), None)


def is_group_resource_problem(problem: Problem, group: GroupView) -> bool:
    """Return True if a status problem concerns a resource of this group."""
    return any(problem.where in {f"resource.{one.name}", f"resource.{one.full_name}"} for one in group.resources)


def group_panel(
    summary: ClusterSummary, group: GroupView, found: GroupExplanation, log: LogExcerpt | None
) -> ProblemPanel | None:
    """Return a group's problem panel, or None if the group is healthy and would survive a node failure."""
    since = {node.name: summary.clock.when(node.since) for node in summary.status.nodes if node.since}
    remedies, failed = tuple(map(parse_remedy, found.what_would_help)), find_failed_resource(group.resources)
    is_in_doubt = group.name in groups_in_doubt(summary.status)
    if failed is not None or is_in_doubt or not (is_online_if_desired(group) or is_in_transition(group)):
        if failed is not None:
            remedies = _with_settings_button(remedies, failed)
        elif group.state == "on_hold":
            remedies = placement_remedies(found, since) or remedies
        if not any(one.buttons for one in remedies):
            remedies += (_fallback_remedy(summary, group),)
        names = {group.name, *(one.name for one in group.resources)}
        causes = _sentences((*found.why_not_running, *found.waits_for, *found.due_now), names)
        return ProblemPanel("risk" if is_online_if_desired(group) else "fail", found.headline, causes, remedies, log)
    if summary.is_stale:
        return None
    if warnings := [
        one
        for one in summary.status.problems
        if one.code in GROUP_PAGE_WARNING_CODES
        and (one.where == f"group.{group.name}" or is_group_resource_problem(one, group))
    ]:
        told = _sentences((one.what for one in warnings), ())
        return ProblemPanel(
            "risk", told[0], told[1:], tuple(dict.fromkeys(parse_remedy(one.remedy) for one in warnings))
        )
    if group.desired_state == "offline":
        return None
    if nodes := groups_without_failover_target(summary.forecast).get(group.name):
        headline = f"If {join_names(nodes, 'or')} is lost, no other node can take {group.name}."
        return ProblemPanel("risk", headline, (), placement_remedies(found, since) or remedies)
    if fatal := quorum_critical_nodes(summary.forecast):
        store = summary.status.store
        effect = "cannot fail over" if group.owner in store.keeps_running else "stops"
        headline = f"If {join_names(fatal, 'or')} is lost, the cluster has no majority, and {group.name} {effect}."
        down = [node.name for node in summary.status.nodes if node.voter and node.name not in store.voters_up]
        repairs = (Remedy(f"Repair {node}.", (view_button("nodes", node),)) for node in down)
        return ProblemPanel(
            "risk", headline, (), (*repairs, Remedy("Add a voter.", (Button("See who votes", "/quorum"),)))
        )
    return None


def _fallback_remedy(summary: ClusterSummary, group: GroupView) -> Remedy:
    is_up = any(node.name == group.owner and node.state == "up" for node in summary.status.nodes)
    if group.owner and (not is_up or group.state == "suspended"):
        return Remedy(f"Find out what is wrong with {group.owner}.", (view_button("nodes", group.owner),))
    return Remedy("Try another node.", (action_button("groups", group.name, "move"),))


def _with_settings_button(remedies: tuple[Remedy, ...], failed: ResourceView) -> tuple[Remedy, ...]:
    button, (first, *others) = (
        edit_button(failed.full_name),
        remedies or (Remedy(f"Check the settings of {failed.name}."),),
    )
    if any(known.words == button.words for one in remedies for known in one.buttons):
        return remedies
    return (Remedy(first.words, (button, *first.buttons)), *others)


def _sentences(texts: Iterable[str], names: Collection[str]) -> tuple[str, ...]:
    return tuple(
        f"{(text if text.split()[0] in names else capitalize_sentence(text)).removesuffix('.')}." for text in texts
    )


def resource_panel(resource: ResourceView, found: ResourceExplanation, log: LogExcerpt | None) -> ProblemPanel | None:
    """Return the problem panel of a resource that has failed or has suggested fixes, or else None."""
    sign, _ = resource_badge(resource.state, resource.desired_state)
    if sign not in {"fail", "wait"} and (sign == "off" or not found.what_would_help):
        return None
    remedies = tuple(map(parse_remedy, found.what_would_help))
    if find_failed_resource((resource,)) is not None:
        remedies = _with_settings_button(remedies, resource)
    if not any(one.buttons for one in remedies):
        remedies += (Remedy("The page of its group says more.", (view_button("groups", resource.group),)),)
    causes = _sentences((*found.why_so, *found.waits_for), {resource.name, resource.group})
    return ProblemPanel("risk" if sign == "on" else sign, found.headline, causes, remedies, log)


def node_panel(node: NodeView, found: NodeExplanation) -> ProblemPanel | None:
    """Return the problem panel of a node, or None if the node is up and has no suggested fixes."""
    sign, _ = node_badge(node)
    if sign == "on" and not found.what_would_help:
        return None
    remedies = tuple(map(parse_remedy, found.what_would_help))
    if node.state == "down":
        if node.groups:
            words = "If the machine is certainly off, its groups need not wait."
            remedies += (Remedy(words, (action_button("nodes", node.name, "confirm-off"),)),)
        gone = f"If it will never come back, remove it. Or give it a new machine: quorate node replace {node.name} HOST"
        remedies += (Remedy(gone, (action_button("nodes", node.name, "evict"),)),)
    elif node.suspected or node.state == "suspended":
        remedies += (Remedy("Check its networks.", (Button("See the heartbeats", "/networks"),)),)
    causes = _sentences((*found.why_so, *found.leaving), {node.name, *node.groups})
    return ProblemPanel("risk" if sign == "on" else sign, found.headline, causes, remedies)
