"""The overview page: which groups are down or at risk, the latest changes, and what runs where."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from collections.abc import Set as AbstractSet
from typing import Final

from quorate.model.base import LocalValue, replace
from quorate.model.problems import Problem, Severity
from quorate.model.text.formatting import capitalize_sentence, join_names, pluralize
from quorate.output.badges import group_badge, node_badge
from quorate.output.changes import ActivityEntry, change_entry, recent_activity, taken_offline_text
from quorate.output.cluster_summary import (
    ClusterSummary,
    StatusIndicator,
    availability_indicator,
    groups_in_doubt,
    groups_without_failover_target,
    is_in_transition,
    is_online_if_desired,
    majority_loss_text,
    node_loss_forecasts,
    quorum_critical_nodes,
    unavailable_groups,
)
from quorate.output.incidents import incident_outcome
from quorate.schema.history import PastChanges
from quorate.schema.incidents import IncidentView
from quorate.schema.objects import ClusterStatus, GroupView, NodeView
from quorate.web.pages.problem_panel import is_group_resource_problem

MAX_NODES_FOR_FULL_OVERVIEW: Final = 16
MAX_GROUPS_FOR_FULL_OVERVIEW: Final = 200

PROBLEM_CODES_SHOWN_ELSEWHERE: Final = frozenset((
    "group_failed", "group_not_online", "group_partly_offline",
    "no_failover_target", "store_no_further_loss", "node_not_up",
    "node_quarantined",
))  # fmt: skip
MAX_LISTED_OFFLINE_GROUPS: Final = 3
MAX_PROBLEM_PANELS: Final = 2


class SummaryCard(LocalValue):
    """A card at the top of the overview: a question about cluster health, a short answer, and details."""

    question: str
    answer: StatusIndicator
    details: str
    link: str = ""
    link_label: str = ""
    stale_answer: str = ""
    """The answer in the past tense, shown if the page's node stops responding."""


class PlacedGroup(LocalValue):
    """A group as shown under its node on the overview page."""

    name: str
    icon: str
    label: str
    came_from: str = ""
    went_to: str = ""


class NodeColumn(LocalValue):
    """A node and its groups on the overview page. For a node that is down, it shows where the groups moved."""

    name: str
    icon: str
    label: str
    is_down: bool
    total: int
    """The number of groups on the node."""
    groups: tuple[PlacedGroup, ...]


class NodeLossRow(LocalValue):
    """The predicted effect of losing one node."""

    node: str
    is_down: bool
    moves: int
    stranded: tuple[str, ...]
    voters_left: int


class Overview(LocalValue):
    """The content of the overview page."""

    cards: tuple[SummaryCard, ...]
    is_large: bool
    """True if the map shows only the groups that are down or have no failover target."""
    columns: tuple[NodeColumn, ...]
    losses: tuple[NodeLossRow, ...]
    problems: tuple[Problem, ...]
    """Problems that the rest of the page does not show."""
    latest: tuple[ActivityEntry, ...]


def intentionally_stopped_groups(status: ClusterStatus) -> tuple[str, ...]:
    """Return the names of the groups whose desired state is offline, or () if there are too many to list."""
    names = tuple(group.name for group in status.groups if group.desired_state == "offline")
    return names if len(names) <= MAX_LISTED_OFFLINE_GROUPS else ()


def problem_groups(summary: ClusterSummary) -> list[GroupView]:
    """Return the groups that get a problem panel on the overview."""
    return [group for group in unavailable_groups(summary.status) if not is_in_transition(group)][:MAX_PROBLEM_PANELS]


def overview_page(
    summary: ClusterSummary, last: IncidentView | None, changes: PastChanges, offline: Mapping[str, PastChanges]
) -> Overview:
    """Return the content of the overview page.

    `offline` maps each intentionally stopped group to its change history, which tells who stopped it.
    """
    status, placed = summary.status, dict[str, list[GroupView]]()
    is_large = len(status.nodes) > MAX_NODES_FOR_FULL_OVERVIEW or len(status.groups) > MAX_GROUPS_FOR_FULL_OVERVIEW
    for group in status.groups:
        placed.setdefault(group.owner, []).append(group)
        for instance in group.instances.nodes if group.instances is not None else ():
            if instance.state != "offline":
                placed.setdefault(instance.node, []).append(replace(group, state=instance.state))
    risky = groups_without_failover_target(summary.forecast).keys()
    explained = problem_groups(summary)
    return Overview(
        (_served_card(summary, offline), _risk_card(summary), _change_card(summary, last, changes)),
        is_large,
        tuple(_column(summary, node, placed.get(node.name, []), risky, last, is_large) for node in status.nodes),
        tuple(_loss_rows(summary)),
        tuple(problem for problem in status.problems if not _is_shown_elsewhere(problem, explained)),
        tuple(recent_activity(summary.clock, changes, summary.incidents)),
    )


def _is_shown_elsewhere(problem: Problem, explained: Iterable[GroupView]) -> bool:
    return problem.code in PROBLEM_CODES_SHOWN_ELSEWHERE or any(
        (problem.where == f"group.{group.name}" and problem.severity is Severity.ERROR)
        or (problem.code == "resource_on_probation" and is_group_resource_problem(problem, group))
        for group in explained
    )


def _served_card(summary: ClusterSummary, offline: Mapping[str, PastChanges]) -> SummaryCard:
    status, question = summary.status, "Is everything served?"
    online = sum(group.state == "online" for group in status.groups)
    online -= 0 if summary.is_stale else len(groups_in_doubt(status))
    taken = {name: taken_offline_text(summary.clock, changes, name) for name, changes in offline.items()}
    known = {name: how for name, how in taken.items() if how}
    others = [group.name for group in status.groups if group.desired_state == "offline" and group.name not in known]
    text = f"{pluralize(online, 'group')} {'is' if online == 1 else 'are'} online."
    text += "".join(f" {name} was {how}." for name, how in known.items())
    if others:
        names = join_names(others) if len(others) <= MAX_LISTED_OFFLINE_GROUPS else pluralize(len(others), "group")
        text += f" {names} {'is' if len(others) == 1 else 'are'} offline, as somebody wanted."
    if summary.is_stale:
        then = "It was" if not unavailable_groups(status) else "Not all of it"
        text = text.replace(" is ", " was ").replace(" are ", " were ")
        return SummaryCard(question, StatusIndicator("old", f"{then}, {summary.age_s:.0f} s ago."), text)
    if not status.groups:
        return SummaryCard(
            question, StatusIndicator("off", "There is nothing to serve yet."), "This cluster has no groups."
        )
    if not (unavailable_groups(status) or groups_in_doubt(status)):
        return SummaryCard(question, StatusIndicator("on", "Yes, all of it."), text, stale_answer="It was.")
    found = availability_indicator(status)
    words = StatusIndicator(found.icon, f"{found.text}.", found.link, found.name)
    return SummaryCard(question, words, text, found.link, f"See {found.name}" if found.name else "See what is not")


def _risk_card(summary: ClusterSummary) -> SummaryCard:
    question, fatal, groups = (
        "What is at risk?",
        quorum_critical_nodes(summary.forecast),
        groups_without_failover_target(summary.forecast),
    )
    if not summary.forecast.losses:
        return SummaryCard(
            question, StatusIndicator("off", "Not known yet."), "The node has not calculated the forecast yet."
        )
    if fatal:
        answer = StatusIndicator("risk", f"{majority_loss_text(summary.forecast)}.", "/quorum")
        more = "Too few voters would be left for a majority."
        return SummaryCard(question, answer, more, "/quorum", "See who votes")
    if not groups:
        if summary.is_stale:
            return SummaryCard(question, StatusIndicator("old", f"Nothing was, {summary.age_s:.0f} s ago."), "")
        if unavailable_groups(summary.status):
            is_online = any(group.state == "online" for group in summary.status.groups)
            more = "The groups that are online survive the loss of any one node." if is_online else ""
            return SummaryCard(
                question, StatusIndicator("off", "Nothing else." if is_online else "No group is online."), more
            )
        more = "After the loss of any one node, all groups run on other nodes."
        return SummaryCard(question, StatusIndicator("on", "Nothing."), more, stale_answer="Nothing was.")
    name, nodes = next(iter(groups.items()))
    if len(groups) > 1:
        answer = StatusIndicator("risk", f"{len(groups)} groups have no failover target.", "/groups?show=at-risk")
        return SummaryCard(
            question, answer, f"They are {join_names(list(groups)[:5])}.", "/groups?show=at-risk", "See them"
        )
    more = (
        f"If {join_names(nodes, 'or')} is lost, no other node can take it. "
        "The other online groups survive any one loss."
    )
    answer = StatusIndicator("risk", "has no failover target.", f"/groups/{name}", name)
    return SummaryCard(question, answer, more, f"/groups/{name}", "See what would help")


def _change_card(summary: ClusterSummary, last: IncidentView | None, changes: PastChanges) -> SummaryCard:
    question, found, clock = "What changed last?", summary.last_failure, summary.clock
    if found is None or last is None:
        is_well = not unavailable_groups(summary.status) and all(node.state != "down" for node in summary.status.nodes)
        answer = (
            StatusIndicator("on", "No failures are recorded.")
            if is_well
            else StatusIndicator("off", "No failover is recorded.")
        )
        return SummaryCard(question, answer, "The last changes are listed below.")
    if found.link != f"/incidents/{last.id}":
        return SummaryCard(question, replace(found, text=f"{found.text}."), "No incident is recorded for that.")
    down = [node.name for node in summary.status.nodes if summary.is_down_since(node, last)]
    later = [one for one in changes.changes if clock.age_s(one.record.at) < clock.age_s(last.at)]
    if later and not down:
        entry = change_entry(clock, newest := min(later, key=lambda one: clock.age_s(one.record.at)))
        answer = StatusIndicator("off", f"{entry.what} {clock.ago(newest.record.at)}.", entry.link)
        return SummaryCard(question, answer, f"The last incident: {found.text}.", found.link, "Read the report")
    more = f"{'At that time: ' if later else ''}{capitalize_sentence(incident_outcome(last))}."
    if down:
        more += f" {join_names(down)} {'is' if len(down) == 1 else 'are'} still down."
    return SummaryCard(
        question, StatusIndicator("down", f"{found.text}.", found.link), more, found.link, "Read the report"
    )


def _column(
    summary: ClusterSummary,
    node: NodeView,
    here: list[GroupView],
    risky: AbstractSet[str],
    last: IncidentView | None,
    is_large: bool,
) -> NodeColumn:
    sign, words = node_badge(node)
    owners = {group.name: group.owner for group in summary.status.groups}
    moved = {one.group: one for one in (last.groups if last else ()) if owners.get(one.group) == one.owner}
    if node.state in {"down", "in_quarantine"}:
        moved = moved if summary.is_down_since(node, last) else {}
        went = [one for one in moved.values() if one.previous_owner == node.name and one.owner not in {"", node.name}]
        gone = [PlacedGroup(one.group, "", "", went_to=one.owner) for one in sorted(went, key=lambda one: one.group)]
        left = (PlacedGroup(one.name, *group_badge(one.state, one.desired_state)) for one in here)
        return NodeColumn(node.name, sign, words, True, len(here), (*left, *gone))
    came = {name: one.previous_owner for name, one in moved.items() if one.owner == node.name != one.previous_owner}
    shown = [group for group in here if not is_online_if_desired(group) or group.name in risky] if is_large else here
    placed = tuple(
        PlacedGroup(
            group.name,
            *group_badge(
                group.state, group.desired_state, at_risk=group.name in risky, is_stale=summary.is_outdated(group.owner)
            ),
            came_from=came.get(group.name, ""),
        )
        for group in sorted(shown, key=lambda one: one.name)
    )
    return NodeColumn(
        node.name, "old" if summary.is_stale and node.state != "suspended" else sign, words, False, len(here), placed
    )


def _loss_rows(summary: ClusterSummary) -> list[NodeLossRow]:
    store = summary.status.store
    losses, rows = {loss.lost: loss for loss in node_loss_forecasts(summary.forecast)}, list[NodeLossRow]()
    for node in summary.status.nodes:
        loss = losses.get(node.name)
        left = len(set(store.voters_up) - {node.name})
        if loss is None:
            rows.append(NodeLossRow(node.name, True, 0, (), left))
            continue
        without = tuple(one.group for one in loss.unserved)
        moves = sum(step.what not in {"stop", "hold"} for step in loss.moves)
        rows.append(NodeLossRow(node.name, False, moves, without, left))
    return rows
