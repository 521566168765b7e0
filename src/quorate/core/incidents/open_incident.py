"""Track an ongoing incident, with its cause and the groups that have not recovered yet, and build its record."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Final

from quorate.core.fencing.required_proof import fencing_shortfall
from quorate.core.incidents.downtime_causes import last_failure_times
from quorate.core.incidents.lease_expiry import has_exceeded_suspend_limit, kill_reason
from quorate.core.incidents.timeline import AffectedGroup
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_label, node_name
from quorate.model.base import MutableState
from quorate.model.cluster.lease_expiry import LeaseGapReport
from quorate.model.messages.events import TIMELINE_ENTRIES
from quorate.model.messages.message import fill_template
from quorate.model.monitoring.incident import Incident, IncidentCause, IncidentEntry, IncidentOutcome, PhaseDurations
from quorate.model.resources.clones import instance_node
from quorate.model.text.formatting import join_names, pluralize

MAX_INCIDENT_DURATION_S = 1800.0
MAX_DETAILED_GROUPS = 20
MAX_GROUP_NAMES_IN_SUMMARY: Final = 3
_OUTCOMES: Final[dict[IncidentOutcome, str]] = {
    "on_hold": "went on hold",
    "failed": "stayed down",
    "offline": "stayed down on request",
    "next_owner_failed": "lost the next node, too",
    "not_finished": "had not recovered when this was recorded",
}


class IncidentTimeline(MutableState):
    """Collects the timestamped events of one incident."""

    _entries: list[tuple[float, str, str]] = []
    _counts: dict[str, int] = {}
    _latest: dict[str, tuple[float, str, str]] = {}

    @property
    def last_s(self) -> float:
        """The time of the newest event; 0.0 if there is none."""
        return max((at_s for at_s, _, _ in (*self._entries, *self._latest.values())), default=0.0)

    def add(self, at_s: float, node: str, code: str, **values: object) -> None:
        """Add an event on `node` to the timeline. `code` selects the text from the message catalog."""
        self._entries.append((at_s, node, fill_template(TIMELINE_ENTRIES[code].text, values)))

    def add_group_step(self, view: ClusterView, code: str, affected_group: AffectedGroup, of: int, at_s: float) -> None:
        """Add an event about one group to the timeline. `of` is the total number of groups in the incident."""
        known = view.assignments.get(affected_group.group)
        to = node_name(view, known.record.to) if known is not None else ""
        node = node_name(view, affected_group.owner) if code != "deleted" else ""
        entry = at_s, node, fill_template(TIMELINE_ENTRIES[code].text, {"group": affected_group.name, "to": to})
        self._counts[code] = self._counts.get(code, 0) + 1
        if of <= MAX_DETAILED_GROUPS or self._counts[code] == 1:
            self._entries.append(entry)
        else:
            self._latest[code] = entry

    def entries(self, began_s: float) -> tuple[IncidentEntry, ...]:
        """Return all entries of the timeline, sorted by the time since `began_s`."""
        found = list(self._entries)
        for code, (at_s, node, what) in self._latest.items():
            found.append((at_s, node, f"{what} (the last of {self._counts[code]} groups)"))
        made = (IncidentEntry(at_ms=max(0, round(1000 * (at - began_s))), node=by, what=what) for at, by, what in found)
        return tuple(sorted(made, key=lambda entry: entry.at_ms))


def describe_resource_failure(subject: str, detail: str) -> str:
    """Return a short sentence that says that a resource failed."""
    description = f" ({detail})" if detail else ""
    return f"resource {subject} failed{description}"


def describe_outcomes(
    view: ClusterView, affected_groups: list[AffectedGroup], began_s: float, *, began_earlier: bool
) -> list[str]:
    """Describe the outcomes for the groups of an incident. A time is given only for groups that are online again."""
    found: list[str] = []
    if online := [one for one in affected_groups if one.outcome == "online"]:
        length_s = max(one.done_s or began_s for one in online) - began_s
        bound = "at least " if began_earlier else ""
        found.append(f"{_describe_online_groups(view, online)}, {bound}{length_s:.2f} s after the failure")
    for outcome, text in _OUTCOMES.items():
        if others := [one for one in affected_groups if one.outcome == outcome]:
            tried = list(others[0].failed_on) if len(others) == 1 else []
            also = f": it failed on {_nodes(view, tried)}, too" if tried else ""
            found.append(f"{_format_groups(others)} {text}{also}")
    return found


def _describe_online_groups(view: ClusterView, online: list[AffectedGroup]) -> str:
    by_node: dict[int, list[AffectedGroup]] = {}
    for one in online:
        by_node.setdefault(one.owner, []).append(one)
    if len(online) > MAX_GROUP_NAMES_IN_SUMMARY:
        return f"{_format_groups(online)} are online on {_nodes(view, list(by_node))}"
    (node, first), *others = by_node.items()
    return join_names(
        [
            f"{_format_groups(first)} {'is' if len(first) == 1 else 'are'} online on {node_label(view, node)}",
            *(f"{_format_groups(groups)} on {node_label(view, other)}" for other, groups in others),
        ]
    )


def _format_groups(affected_groups: list[AffectedGroup]) -> str:
    if len(affected_groups) > MAX_GROUP_NAMES_IN_SUMMARY:
        return f"{len(affected_groups)} groups"
    return ("group " if len(affected_groups) == 1 else "groups ") + join_names([one.name for one in affected_groups])


def _describe_lost_instances(names: list[str]) -> str:
    if len(names) > MAX_GROUP_NAMES_IN_SUMMARY:
        return f"{len(names)} instances of cloned groups were lost"
    return f"instance {names[0]} was lost" if len(names) == 1 else f"instances {join_names(names)} were lost"


MAX_GROUPS_PER_INCIDENT = 500


@dataclass(slots=True)
class OpenIncident:
    """An incident that has not ended yet.

    All times are seconds on the clock of the node that records the incident.
    """

    id: str
    cause: IncidentCause
    node: int
    detail: str
    began_s: float
    detected_s: float
    """When the cluster suspected the lost node, or when the owner stopped trying to restart the failing group."""
    subject: str = ""
    """The name of the resource that failed."""
    affected_groups: dict[str, AffectedGroup] = field(default_factory=dict)
    unsettled_groups: set[str] = field(default_factory=set)
    """Ids of the groups that are neither online again nor have another final state."""
    timeline: IncidentTimeline = field(default_factory=IncidentTimeline)
    lost: list[int] = field(default_factory=list)
    """The nodes whose incarnations have ended."""
    lost_instances: dict[str, str] = field(default_factory=dict)
    """The names of the clone instances on the lost nodes, by id. They do not fail over, so they are not tracked."""
    resumed: dict[int, LeaseGapReport] = field(default_factory=dict)
    """The nodes that had no lease for a while, and have reported why."""
    kept_running: set[int] = field(default_factory=set)
    """The lost nodes whose machines kept running. They may still report that they had only been isolated."""
    resumed_s: float = 0.0
    """When the last suspended node resumed."""
    revisions: set[str] = field(default_factory=set)
    """The store revisions at which its nodes were added. Another node may have chosen any of them as the id."""
    is_cluster_restart: bool = False
    """True if the coordinator had to form the cluster again. Nodes that are still missing then failed, too."""
    began_earlier: bool = False
    """True if no running node saw the failure, as after a power loss of all. `began_s` is then the first boot."""
    lapsed_s: float | None = None
    """When an affected node lost its lease although its machine kept running. Others may report the same cause."""
    settled_s: float = 0.0
    """When the last node of the incident was declared down, or resumed."""
    waits_until_s: float = 0.0
    """Until when the incident stays open for reports from other affected nodes."""

    def add_group(self, affected_group: AffectedGroup) -> None:
        """Add a group that is affected by the incident."""
        self.affected_groups[affected_group.group] = affected_group
        self.unsettled_groups.add(affected_group.group)

    def add_killed_groups(self, view: ClusterView, node: int, resumption: LeaseGapReport, lapsed_s: float) -> None:
        """Add timeline entries for the groups that a node killed after its lease expired at `lapsed_s`."""
        for group in [one for one in resumption.killed if one in view.groups][:MAX_DETAILED_GROUPS]:
            spec, why = view.groups[group].record, kill_reason(view, group, resumption)
            at_s = lapsed_s + (spec.suspend_timeout_s if has_exceeded_suspend_limit(view, group, resumption) else 0.0)
            self.timeline.add(at_s, node_name(view, node), "kills", group=spec.name, reason=why)

    def groups_of(self, node: int) -> tuple[str, ...]:
        """Return the ids of the groups and clone instances that a lost node owned."""
        groups = (group for group, one in self.affected_groups.items() if one.previous == node)
        return (*groups, *(own for own in self.lost_instances if instance_node(own) == node))

    def advance_group(self, view: ClusterView, group: str, now_s: float) -> None:
        """Record the progress that an unsettled group has made."""
        affected_group = self.affected_groups[group]
        if affected_group.movable_since_s is None and fencing_shortfall(view, group) is None:
            affected_group.movable_since_s = now_s
        for code in affected_group.update(view, now_s):
            self.timeline.add_group_step(view, code, affected_group, len(self.affected_groups), now_s)
        if affected_group.done:
            self.unsettled_groups.discard(group)

    def has_ended(self, view: ClusterView, now_s: float) -> bool:
        """Return True if all groups have settled and no report is awaited, or if the incident has taken too long."""
        # A node that keeps running may have waited for fencing for hours, before its groups could move.
        is_overdue = now_s >= max(self.began_s, self.settled_s) + MAX_INCIDENT_DURATION_S
        return is_overdue or not (self.unsettled_groups or (now_s < self.waits_until_s and self._awaits_report(view)))

    def _awaits_report(self, view: ClusterView) -> bool:
        """Return True if another node may still report a lease expiry that belongs to this incident."""
        is_alone = len({*self.lost, *self.resumed}) == 1
        expected = (view.authority.up().keys() - set(self.lost)) | (set() if is_alone else self.kept_running)
        return not expected <= self.resumed.keys()

    def hand_over_group(self, group: str, now_s: float, why: str) -> None:
        """Stop tracking a group whose new owner has also failed. A newer incident tracks the group instead."""
        if group in self.unsettled_groups:
            self.unsettled_groups.remove(group)
            self.affected_groups[group].finish("next_owner_failed", now_s, why)

    def record(self, view: ClusterView, now_s: float, wall_s: float) -> Incident:
        """Return the record to store for the incident, after it has ended."""
        affected_groups = list(self.affected_groups.values())
        for one in affected_groups:
            if self.detail:  # the sentence of the incident has the error
                one.why = one.why.replace(f": {self.detail}", "")
        detect_ms = round(1000 * (self.detected_s - self.began_s))
        stayed = {node for node, one in self.resumed.items() if not one.is_new_incarnation}  # no fencing was needed
        each = [
            (one, one.durations(detect_ms, self.resumed_s if one.previous in stayed else self.detected_s))
            for one in affected_groups
        ]
        durations = [one for _, one in each]
        longest = PhaseDurations(
            detect_ms=detect_ms,
            fence_ms=max((one.fence_ms for one in durations), default=0),
            decide_ms=max((one.decide_ms for one in durations), default=0),
            stop_ms=max((one.stop_ms for one in durations), default=0),
            start_ms=max((one.start_ms for one in durations), default=0),
        )
        last_s = max((one.done_s or now_s for one in affected_groups), default=self.settled_s or now_s)
        return Incident(
            id=self.id,
            other_ids=tuple(sorted(self.revisions - {self.id})),
            cause=self.cause,
            nodes=self._nodes(),
            summary=self._summary(view),
            began_s=wall_s - (now_s - self.began_s),
            duration_ms=round(1000 * (last_s - self.began_s)),
            durations=longest,
            groups=tuple(affected_group.record(one) for affected_group, one in each[:MAX_GROUPS_PER_INCIDENT]),
            more_groups=max(0, len(each) - MAX_GROUPS_PER_INCIDENT),
            lost_instances=tuple(sorted(self.lost_instances.values())[:MAX_GROUPS_PER_INCIDENT]),
            timeline=self.timeline.entries(self.began_s),
        )

    def _nodes(self) -> tuple[int, ...]:
        """Return the numbers of the nodes that the incident record lists as involved, sorted."""
        further = {
            "node_lost": [],
            "suspension": list(self.resumed),
            "resource_failed": [node for one in self.affected_groups.values() for node in one.failed_on],
        }
        return tuple(sorted({self.node, *self.lost, *further[self.cause]}))

    def _summary(self, view: ClusterView) -> str:
        """Return the cause, a semicolon, and the outcome for the groups. Alerts rely on this format."""
        frozen = {group for one in self.resumed.values() for group in one.frozen} & self.affected_groups.keys()
        others = [one for group, one in self.affected_groups.items() if group not in frozen]
        outcomes = describe_outcomes(view, others, self.began_s, began_earlier=self.began_earlier)
        if frozen:
            suspended = f"{pluralize(len(frozen), 'group')} {'was' if len(frozen) == 1 else 'were'} suspended"
            failed = sorted(
                self.affected_groups[group].name
                for one in self.resumed.values()
                for group in frozen.intersection(one.frozen)
                if last_failure_times(view, group)[0] >= one.at_s - one.suspended_ms / 1000  # both are of one clock
            )
            end = " and resumed" if others else ", none was restarted"
            outcomes.insert(0, suspended + (f", and a resource of {join_names(failed)} failed" if failed else end))
        if self.lost_instances:
            outcomes.append(_describe_lost_instances(sorted(self.lost_instances.values())))
        return "; ".join((self._cause(view), *(outcomes or ["no group had to move"])))

    def _cause(self, view: ClusterView) -> str:
        if self.cause == "resource_failed":
            return f"{describe_resource_failure(self.subject, self.detail)} on {node_label(view, self.node)}"
        if self.cause == "node_lost":
            return f"{_nodes(view, self.lost)} failed" + (f" ({self.detail})" if len(self.lost) == 1 else " together")
        nodes = sorted({*self.lost, *self.resumed})
        if not (silent_ms := max(one.silent_ms for one in self.resumed.values())):
            without_s = max(one.suspended_ms for one in self.resumed.values()) / 1000
            return f"{_nodes(view, nodes)} had no lease for {without_s:.1f} s"
        of = "" if len(nodes) > 1 and view.authority.up().keys() <= set(nodes) else f" of {_nodes(view, nodes)}"
        lost = [node for node in self.lost if node not in self.resumed]
        also = f", and {_nodes(view, lost)} {'was' if len(lost) == 1 else 'were'} lost" if lost else ""
        return f"all networks{of} were down for {silent_ms / 1000:.1f} s{also}"


def _nodes(view: ClusterView, nodes: list[int]) -> str:
    return (
        node_label(view, nodes[0])
        if len(nodes) == 1
        else f"nodes {join_names([node_name(view, n) for n in sorted(nodes)])}"
    )
