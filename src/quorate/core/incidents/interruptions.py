"""Determine since when each group has been down, and why.

Every node computes this from etcd, but only the coordinator (the cluster's leader) stores the results. A new
coordinator therefore also knows the outages that the previous one had not stored yet.
"""

from __future__ import annotations

import math
from collections.abc import Iterable
from typing import Final

from quorate.core.incidents.clone_downtime import CloneDowntime
from quorate.core.incidents.downtime_causes import (
    first_stop_s,
    interruption_cause,
    last_failure_times,
    last_state_change_s,
    working_instances,
)
from quorate.core.incidents.lease_expiry import (
    RegainedLeaseTracker,
    outage_period_s,
    restart_duration_s,
    seconds_since_lease_loss,
    serving_time_after_loss_s,
)
from quorate.core.incidents.service_probes import groups_with_failed_probes
from quorate.core.network.discovery import timings_of
from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.base import Value, replace
from quorate.model.cluster.lease_expiry import LeaseGapReport
from quorate.model.cluster.membership import CoordinatorRecord
from quorate.model.monitoring.availability import EXCLUDED_DOWNTIME_CAUSES, Interruption, InterruptionCause
from quorate.model.resources.clones import strip_instance_suffix
from quorate.model.resources.workload import MIN_SERVING_RUN_S, Assignment

OWNER_REPORTED_CAUSES: Final = frozenset({"other", "planned_move", "resource_failure"})
"""The causes that a node can seem to have if it reports its killed groups before it is declared down."""
REQUESTED_START_GRACE_S: Final = 60.0
SAME_OUTAGE_WINDOW_S: Final = 30.0
INTERRUPTION_RETENTION_S: Final = 300.0
OUTAGE_END_TOLERANCE_S: Final = 0.5


class EndedInterruption(Value, frozen=True):
    """A finished period of downtime of one group."""

    group: str
    interruption: Interruption
    until_s: float


class KnownInterruptions(Value, frozen=True, kw_only=True):
    """The interruptions that a daemon saves, so that they survive its restart."""

    open: dict[str, Interruption] = {}
    ended: tuple[EndedInterruption, ...] = ()


class InterruptionRecorder:
    """Tracks the downtime of groups from changes in the cached cluster state.

    Call `update` after each change, and persist the interruptions that appear in `ended`.
    """

    def __init__(self, node: int = 0) -> None:
        self._node = node
        self.open: dict[str, Interruption] = {}
        """The current interruptions, by group id."""
        self.ended: list[EndedInterruption] = []
        self._requested: set[str] = set()
        self._probed: set[str] = set()
        self._silent_since_s: dict[int, float] = {}
        """When each suspected node sent its last heartbeat. Its groups may have stopped at that time."""
        self._resumptions = RegainedLeaseTracker()
        self._silences: dict[int, tuple[LeaseGapReport, float]] = {}
        """Each node's last report that it heard no other node, and when the report arrived."""
        self._stopped_s: dict[int, tuple[float, float]] = {}
        """When each node last stopped, as (time in its member record, time on the local clock)."""
        self._owners: dict[str, tuple[int, str]] = {}
        self._failed_owners: dict[str, int] = {}
        """The node whose failure has interrupted each group last."""
        self._clones = CloneDowntime()
        self._instance_owners: dict[str, list[Assignment]] = {}
        """For each cloned group, the assignments of the instances that have worked last."""
        self._worked_under: dict[str, int] = {}
        """The number of the last assignment under which each group has worked. Its move is over."""
        self._stop_ordered_s: dict[str, tuple[int, float]] = {}
        """For each group that its owner should stop: the assignment's number, and when it arrived."""
        self._incarnations: dict[int, str] = {}
        """The incarnation of each node that is up."""
        self._cluster_outage: tuple[Interruption, float] | None = None
        """The last period without a coordinator, and the time until which the loss of a node belongs to it."""
        self._last_failure_s: dict[str, float] = {}
        """When a resource of each group last failed. A quick restart is over before its owner has reported it."""

    def update(self, view: ClusterView, changed: Iterable[str] | None, wall_s: float) -> None:
        """Update the groups' interruptions after the store keys in `changed` were modified (None: all keys)."""
        kept = None if changed is None else list(changed)
        have_members_changed = kept is None or any(key.startswith(keys.MEMBER) for key in kept)
        if have_members_changed:
            self._track_failure_times(view, wall_s)
            self._track_cluster_restart(view, wall_s)
        # Whether a failed probe counts depends on many records, also those of other nodes and of networks.
        previous, self._probed = self._probed, groups_with_failed_probes(view)
        groups = view.stored_groups.keys() | self.open.keys() if kept is None else _affected_groups(view, kept)
        for group in groups | previous | self._probed:
            if kept is not None and group not in self._last_failure_s:
                self.open[group] = Interruption(since_s=wall_s, cause="on_request")  # its first start is requested
            self._update_group(view, group, wall_s)
        # This comes last, because one update can bring both the end of an incarnation and the next one.
        for node, known in view.authority.up().items() if have_members_changed else ():
            if known.record.suspicion is None:
                self._silent_since_s.pop(node, None)
        for node, resumption in self._resumptions.poll(view, wall_s):
            if not resumption.is_new_incarnation:
                self._add_suspension(view, node, resumption, wall_s)
            if resumption.silent_ms:
                self._silences[node] = resumption, wall_s
                self._attribute_to_network(wall_s)
            self._clones.add_report(node, resumption, wall_s)

        def stopped_s(node: int) -> float:
            return min(self._failure_time(view, node, wall_s), view.authority.members[node].record.at_s)

        for group, since_s, until_s in self._clones.new_periods(view, stopped_s, wall_s):
            self._add_downtime(group, since_s, until_s)
        self.ended = [one for one in self.ended if one.until_s > wall_s - INTERRUPTION_RETENTION_S]

    def _track_failure_times(self, view: ClusterView, wall_s: float) -> None:
        for node, known in view.authority.members.items():
            if (suspicion := known.record.suspicion) is not None:
                suspected_s = wall_s - suspicion.age_s(self._node, wall_s, is_first_read=not self._incarnations)
                self._silent_since_s.setdefault(node, suspected_s - suspicion.silent_ms / 1000)
            if not (written_s := known.record.stopped_at_s):
                self._stopped_s.pop(node, None)
            elif node not in self._stopped_s or self._stopped_s[node][0] != written_s:
                stopped_s = wall_s - seconds_since_lease_loss(view, known.record, self._node, wall_s)
                self._stopped_s[node] = written_s, stopped_s

    def _track_cluster_restart(self, view: ClusterView, wall_s: float) -> None:
        """If a node has formed the cluster again after a reboot, count from the first start of any lost node."""
        previous = self._incarnations
        self._incarnations = {node: member.record.incarnation for node, member in view.authority.up().items()}
        lost = [node for node, incarnation in previous.items() if self._incarnations.get(node) != incarnation]
        known, returned = view.authority.coordinator, self._incarnations.keys() & lost
        if known is not None and known.record.node in returned and _has_formed_after_reboot(known.record):
            self.add_cluster_outage(view, Interruption(since_s=wall_s, cause="node_failure"), wall_s)
        if self._cluster_outage is not None and lost:
            outage, until_s = self._cluster_outage
            first_s = min(self._failure_time(view, node, wall_s) for node in lost)
            if first_s < min(outage.since_s, until_s) and outage.cause == "node_failure":
                self._cluster_outage = replace(outage, since_s=first_s), until_s
                self.open = {group: self._with_cluster_outage(one) for group, one in self.open.items()}
                self.ended = [
                    replace(one, interruption=self._with_cluster_outage(one.interruption))
                    if one.until_s >= outage.since_s
                    else one
                    for one in self.ended
                ]

    def add_cluster_outage(self, view: ClusterView, outage: Interruption, until_s: float) -> None:
        """Record a period without a coordinator. Nodes that are still missing at its end were lost in it."""
        self._cluster_outage = outage, until_s + timings_of(view.cluster_spec).takeover_bound_s

    def _with_cluster_outage(self, one: Interruption) -> Interruption:
        """Return the outage of the cluster instead of a node failure that belongs to it."""
        if self._cluster_outage is None or one.cause != "node_failure":
            return one
        outage, until_s = self._cluster_outage
        return outage if outage.since_s <= one.since_s < until_s else one

    def _add_suspension(self, view: ClusterView, node: int, resumption: LeaseGapReport, wall_s: float) -> None:
        """Record the downtime that a node's groups had between the expiry and the renewal of the node's lease."""
        since_s, resumed_s = outage_period_s(resumption, wall_s)
        for group in (*resumption.frozen, *resumption.killed):
            if group in resumption.killed:
                self._add_downtime(group, since_s, resumed_s + restart_duration_s(view, node, resumption, group))
            else:  # it has worked again, so a later interruption has another cause
                self._add_downtime(group, since_s, resumed_s, next_s=resumed_s + OUTAGE_END_TOLERANCE_S)

    def _add_downtime(self, group: str, since_s: float, until_s: float, next_s: float = math.inf) -> None:
        """Record a suspension. If the group is still down, only move the start of its interruption back.

        Interruptions that began at `next_s` or later are separate from the suspension.
        """
        made, now = Interruption(since_s=since_s, cause="suspension"), self.open.get(group)
        if now is None or now.since_s >= next_s:
            self.ended = [
                one for one in self.ended if one.group != group or not since_s <= one.interruption.since_s < next_s
            ]
            self.ended.append(EndedInterruption(group, made, until_s))
        elif now.cause not in EXCLUDED_DOWNTIME_CAUSES and since_s < now.since_s:
            self.open[group] = made

    def _recent_network_outages(self, wall_s: float) -> dict[int, tuple[float, float]]:
        """Return the start and the end of the network outage that each node has just reported."""
        return {
            node: outage_period_s(one, at_s)
            for node, (one, at_s) in self._silences.items()
            if 0 <= wall_s - at_s < SAME_OUTAGE_WINDOW_S
        }

    def _attribute_to_network(self, wall_s: float) -> None:
        """If several nodes have just reported the same network outage, count its node failures as suspensions."""
        reported = self._recent_network_outages(wall_s)
        outages = {
            node: (since_s, until_s)
            for node, (since_s, until_s) in reported.items()
            if any(
                other != node and began_s <= until_s and since_s <= ended_s
                for other, (began_s, ended_s) in reported.items()
            )
        }

        def corrected(group: str, one: Interruption, until_s: float) -> Interruption:
            outage = outages.get(self._failed_owners.get(group, 0))
            if one.cause != "node_failure" or outage is None or until_s < outage[0] or outage[1] < one.since_s:
                return one
            return Interruption(since_s=min(one.since_s, outage[0]), cause="suspension")

        if outages:
            self.open = {group: corrected(group, one, wall_s) for group, one in self.open.items()}
            self.ended = [
                replace(one, interruption=corrected(one.group, one.interruption, one.until_s)) for one in self.ended
            ]

    def undecided_groups(self, wall_s: float) -> set[str]:
        """Return the groups whose node failure may still turn out to be a network outage that several nodes report."""
        if not (outages := self._recent_network_outages(wall_s)):
            return set()
        began_s = min(since_s for since_s, _ in outages.values())
        ended_s = max(until_s for _, until_s in outages.values()) + OUTAGE_END_TOLERANCE_S
        known = (*self.open.items(), *((one.group, one.interruption) for one in self.ended if one.until_s >= began_s))
        return {group for group, one in known if one.cause == "node_failure" and one.since_s <= ended_s}

    def known(self) -> KnownInterruptions:
        """Return the current and recent interruptions, to be saved across a restart of the daemon."""
        starting = {
            group: Interruption(since_s=one.since_s, cause="on_request")
            for group, one in self.open.items()
            if group in self._requested
        }
        return KnownInterruptions(open=self.open | starting, ended=tuple(self.ended))

    def take_over(self, view: ClusterView, previous: KnownInterruptions) -> None:
        """Add the interruptions that the previous daemon of this node knew. Call this after the first `update`."""
        self.ended = [*previous.ended, *self.ended]
        for group, earlier in previous.open.items():
            if group in view.groups:
                self.backdate(view, group, earlier)

    def backdate(self, view: ClusterView, group: str, earlier: Interruption) -> None:
        """Replace the start time and cause of a group's latest outage with those of `earlier`."""
        now = self.open.get(group)
        if now is not None and now.cause not in EXCLUDED_DOWNTIME_CAUSES:
            self.open[group] = earlier
        elif now is None and (online_s := last_state_change_s(view, group)) > earlier.since_s:
            self.ended.insert(0, EndedInterruption(group, earlier, online_s))

    def _update_group(self, view: ClusterView, group: str, wall_s: float) -> None:
        known, stop_ordered_s = self.open.get(group), self._stop_order_time(view, group, wall_s)
        if group not in view.groups:
            self._stop_ordered_s.pop(group, None)
            self.open.pop(group, None)
            self._last_failure_s.pop(group, None)
            self._owners.pop(group, None)
            self._failed_owners.pop(group, None)
            self._instance_owners.pop(group, None)
            self._worked_under.pop(group, None)
            self._requested.discard(group)
            return
        cause, owner = self._cause_and_owner(view, group, wall_s)
        if cause == "node_failure":
            self._failed_owners[group] = owner
        failure_s, online_s = last_failure_times(view, group)
        seen_s = self._last_failure_s.get(group, failure_s)
        self._last_failure_s[group] = failure_s
        if cause is None and known is None and seen_s < failure_s < online_s:
            short = Interruption(since_s=wall_s - (online_s - failure_s), cause="resource_failure")
            self.ended.append(EndedInterruption(group, short, wall_s))  # the two times are from the owner's clock
        if known is not None and group in self._requested:
            known = self.open[group] = self._after_request(group, known, cause, wall_s)
        if known is not None and known.cause in OWNER_REPORTED_CAUSES and cause == "node_failure":
            lost = Interruption(since_s=self._failure_time(view, owner, wall_s), cause=cause)
            known = self.open[group] = min(known, lost, key=lambda one: one.since_s)
        if (
            known is not None
            and cause is not None
            and (known.cause in EXCLUDED_DOWNTIME_CAUSES) == (cause in EXCLUDED_DOWNTIME_CAUSES)
        ):
            return  # keep the first cause, unless only one of the two is counted as downtime
        if known is not None and known.cause == "on_request" and cause in {"other", "planned_move"}:
            self._requested.add(group)
            cause = "other"
        since_s = wall_s
        if cause == "node_failure":
            since_s = self._failure_time(view, owner, wall_s)
        elif cause == "planned_move" and stop_ordered_s is not None:
            since_s = max(stop_ordered_s, min(first_stop_s(view, group), wall_s))  # the owner's clock may differ
        elif cause == "resource_failure" and known is None:  # a run that fails at once is no uptime
            brief = (one.until_s for one in self.ended if one.group == group)
            since_s = max((at_s for at_s in brief if 0 <= wall_s - at_s < MIN_SERVING_RUN_S), default=wall_s)
        if known is not None:
            del self.open[group]
            self.ended.append(EndedInterruption(group, known, max(known.since_s, since_s)))
        if cause is not None:
            self.open[group] = self._with_cluster_outage(Interruption(since_s=since_s, cause=cause))

    def _stop_order_time(self, view: ClusterView, group: str, wall_s: float) -> float | None:
        """Return when the group's current order to stop arrived; None if it has none."""
        known, seen = view.assignments.get(group), self._stop_ordered_s.pop(group, None)
        if known is None or known.record.phase != "stop":
            return None
        ordered_s = seen[1] if seen is not None and seen[0] == known.record.number else wall_s
        self._stop_ordered_s[group] = known.record.number, ordered_s
        return ordered_s

    def _cause_and_owner(self, view: ClusterView, group: str, wall_s: float) -> tuple[InterruptionCause | None, int]:
        """Return why a group is down, and its owner. Just after a failover, return the owner that failed."""
        cause, known = interruption_cause(view, group, wall_s), view.assignments.get(group)
        if known is None:
            return self._cause_and_last_owner(view, group, cause, wall_s)
        now = known.record.owner, known.record.incarnation
        previous, self._owners[group] = self._owners.get(group, now), now
        if known.record.phase == "run" and view.owner_is_up(known.record):
            if cause is None:
                self._worked_under[group] = known.record.number
            elif cause == "planned_move" and self._worked_under.get(group) == known.record.number:
                cause = "other"
        if cause == "other" and known.record.cause == "node_lost" and previous != now:
            return "node_failure", previous[0]
        return cause, now[0]

    def _cause_and_last_owner(
        self, view: ClusterView, group: str, cause: InterruptionCause | None, wall_s: float
    ) -> tuple[InterruptionCause | None, int]:
        """Return why a cloned group is down. If its last working instances were lost, also the node lost last."""
        if working := working_instances(view, group):
            self._instance_owners[group] = [view.assignments[own].record for own in working]
        last = self._instance_owners.get(group, [])
        if cause not in {"other", "node_failure"} or not last or any(map(view.owner_is_up, last)):
            return cause, 0
        return "node_failure", max((one.owner for one in last), key=lambda node: self._failure_time(view, node, wall_s))

    def _after_request(
        self, group: str, known: Interruption, cause: InterruptionCause | None, wall_s: float
    ) -> Interruption:
        if cause in {"other", "planned_move"}:
            return known
        self._requested.remove(group)
        if cause is not None and cause not in EXCLUDED_DOWNTIME_CAUSES:
            return Interruption(since_s=known.since_s, cause=cause)
        return (
            Interruption(since_s=known.since_s, cause="on_request")
            if wall_s - known.since_s < REQUESTED_START_GRACE_S
            else known
        )

    def _failure_time(self, view: ClusterView, node: int, wall_s: float) -> float:
        """Return the Unix time at which a lost node is assumed to have stopped serving clients."""
        last_s = min(self._silent_since_s.get(node, wall_s), self._stopped_s.get(node, (0.0, wall_s))[1])
        return min(last_s + serving_time_after_loss_s(view, node), wall_s)


def _has_formed_after_reboot(coordinator: CoordinatorRecord) -> bool:
    return coordinator.has_formed and not coordinator.machine_kept_running


def _affected_groups(view: ClusterView, changed: list[str]) -> set[str]:
    if keys.INTENT_CLUSTER in changed:
        return {*view.stored_groups}
    found: set[str] = set()
    nodes: set[int] = set()
    for key in changed:
        if key.startswith((keys.MEMBER, keys.INTENT_NODE)):
            nodes.add(int(key.rpartition("/")[2]))
        elif key.startswith((keys.ASSIGNMENT, keys.INTENT_GROUP, keys.SPEC_GROUP)) or (
            key.startswith(keys.STATUS) and "/group/" in key
        ):
            found.add(key.rpartition("/")[2])
        elif key.startswith(keys.SPEC_RESOURCE):
            known = view.resources.get(key.removeprefix(keys.SPEC_RESOURCE))
            found |= {known.record.group} if known is not None else set()
    if nodes:
        found |= {group for group, owned in view.assignments.items() if owned.record.owner in nodes}
    return set(map(strip_instance_suffix, found))
