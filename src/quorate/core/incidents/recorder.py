"""Detect incidents, and record their events, from the cached cluster state (design §1, promise 5).

An incident begins when a node fails, when a node reports that its lease expired, or when an owner stops trying to
restart a group. Nodes that lose their leases at the same time share one incident. An incident ends when each affected
group is online again or known to stay down.

Every node tracks the incidents, so none is lost if the node that stores them (the coordinator) changes. The first call
of `IncidentRecorder.update` takes a baseline, and opens only the incident of a suspension that has just ended.
"""

from __future__ import annotations

from collections.abc import Iterable

from quorate.core.authority.timings import MAX_SUSPICION_DELAY_S
from quorate.core.failover.failover_limits import failover_limit, failovers_since_reset
from quorate.core.fencing.required_proof import fencing_shortfall
from quorate.core.fencing.targets import active_power_off_test
from quorate.core.group_run.restart_policy import RETRY_BACKOFF_RESET_S
from quorate.core.incidents.downtime_causes import is_out_of_service
from quorate.core.incidents.lease_expiry import (
    RegainedLeaseTracker,
    outage_period_s,
    restart_duration_s,
    seconds_since_lease_loss,
    serving_time_after_loss_s,
)
from quorate.core.incidents.open_incident import OpenIncident
from quorate.core.incidents.timeline import AffectedGroup
from quorate.core.membership.expulsion_limit import remaining_expulsions
from quorate.core.network.discovery import timings_of
from quorate.core.view.clones import is_clone_instance
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import format_reason, node_name, proof_sentence
from quorate.model import keys
from quorate.model.base import MutableState, replace
from quorate.model.cluster.lease_expiry import LeaseGapReport
from quorate.model.cluster.membership import MemberRecord
from quorate.model.monitoring.incident import Incident
from quorate.model.resources.clones import INSTANCE_SEPARATOR, strip_instance_suffix
from quorate.model.resources.workload import (
    FAILED_STATES,
    Assignment,
    GroupStatus,
    ResourceStatus,
    should_group_be_online,
)
from quorate.model.text.formatting import pluralize

MAX_UNWRITTEN_INCIDENTS = 50
SAME_CAUSE_WINDOW_S = 0.5
"""Node failures within this many seconds form one incident. For lease expiries, the lease duration is added."""
RELATED_FAILURE_WAIT_S = 2.0
"""Seconds that an incident stays open for more nodes with the same cause. After a network outage, the time for their
links to recover is added (rule 16)."""
COORDINATOR_WRITE_WAIT_S = 20.0
"""Seconds that other nodes wait for the coordinator to store an ended incident, before they store it."""


class ObservedSuspicion(MutableState):
    """When a node was suspected of failure, by which node, and how long its heartbeats had been missing."""

    incarnation: str
    at_s: float
    silent_s: float
    author: int
    is_failover_suspended: bool


class IncidentRecorder:
    """Detects incidents from changes in the cached cluster state.

    Call `update` after each change, and take finished incidents from `ended`.
    """

    def __init__(self, node: int = 0) -> None:
        self._node = node
        self.ended: dict[str, Incident] = {}
        """Incidents that have ended but are not in the store yet, by id."""
        self.open: dict[str, OpenIncident] = {}
        self._members: dict[int, MemberRecord] = {}
        self._suspected: dict[int, ObservedSuspicion] = {}
        self._failing: dict[str, tuple[float, str, str]] = {}
        """For each failing group: since when it fails, which resource failed, and the description of the failure."""
        self._given_up: dict[str, int] = {}
        """Groups that have not recovered since an owner gave them up, each with its assignment number at that time."""
        self._owned: dict[str, Assignment] = {}
        """Each group's assignment at the last call of `update`. These show which groups a lost node owned, even if
        the same change already brought their next assignments."""
        self._tested: set[int] = set()
        """The nodes with a power-off test at the last call of `update`. One call can bring both the node's new
        incarnation and the end of the test."""
        self._resumptions = RegainedLeaseTracker()
        self._coordinator = 0
        self._begun_s: float | None = None
        self._ended_at_s: dict[str, float] = {}
        """End times of the incidents in `ended` that began after this daemon's start, except this node's failures."""

    @property
    def in_progress(self) -> bool:
        """True if an incident is open, so that `update` must be called again even if nothing changes."""
        return bool(self.open)

    def update(self, view: ClusterView, changed: Iterable[str] | None, now_s: float, wall_s: float) -> None:
        """Update the incidents after the store keys in `changed` were modified (None: all keys).

        `now_s` comes from a monotonic clock. `wall_s` is the wall-clock time that users see.
        """
        kept = None if changed is None else list(dict.fromkeys(changed))
        nodes = view.authority.members.keys() if kept is None else _changed_nodes(kept)
        groups = view.groups.keys() if kept is None else changed_groups(kept)
        resumptions = self._resumptions.poll(view, wall_s)
        was_tested = self._tested
        self._tested = {node for node in view.fence_histories if active_power_off_test(view, node, wall_s)}
        if self._begun_s is None:
            self._members = {node: known.record for node, known in view.authority.members.items()}
            for node in view.authority.members:  # a node may be suspected already
                self._check_member(view, node, now_s, wall_s, is_tested=False)
            self._begun_s = now_s
            coordinator = view.authority.coordinator
            self._coordinator = coordinator.record.node if coordinator is not None else 0
            self._cache_assignments(view, view.groups.keys())
            self._given_up = _already_failed_groups(view)
            for node, resumption in resumptions:
                if not _has_incident_since(view, node, outage_period_s(resumption, wall_s)[0]):
                    self._add_resumption(view, node, resumption, now_s)
            return
        for node, resumption in resumptions:
            if not resumption.is_new_incarnation:
                self._add_resumption(view, node, resumption, now_s)
        leader = view.authority.coordinator.record.node if view.authority.coordinator is not None else 0
        # If the coordinator has formed the cluster again, the other lost nodes belong to its incident.
        for node in sorted(nodes, key=lambda node: (node != leader, node)):
            self._check_member(view, node, now_s, wall_s, is_tested=node in was_tested or node in self._tested)
        for node, resumption in resumptions:
            if resumption.is_new_incarnation:
                self._add_isolation(view, node, resumption, now_s)
        self._track_coordinator(view, now_s)
        for group in sorted(groups):
            self._check_group(view, group, now_s)
        for known in list(self.open.values()):
            self._advance(
                view,
                known,
                now_s,
                wall_s,
                known.unsettled_groups if not kept or nodes or resumptions else known.unsettled_groups & groups,
            )
        self._cache_assignments(view, view.assignments.keys() | self._owned.keys() if kept is None else groups)
        if self.ended:
            stored = {own for known in view.incidents.values() for own in known.record.all_ids}
            self.ended = {own: one for own, one in self.ended.items() if stored.isdisjoint(one.all_ids)}
            self._ended_at_s = {own: at_s for own, at_s in self._ended_at_s.items() if own in self.ended}

    def missed_incidents(self, view: ClusterView, now_s: float) -> list[Incident]:
        """Return the ended incidents that the coordinator should have stored by now, and that this node may store."""
        ended_by_s = now_s - COORDINATOR_WRITE_WAIT_S
        overdue = (one for own, one in self.ended.items() if self._ended_at_s.get(own, now_s) <= ended_by_s)
        return [one for one in overdue if not any(_has_incident_since(view, node, one.began_s) for node in one.nodes)]

    def _cache_assignments(self, view: ClusterView, groups: Iterable[str]) -> None:
        for group in list(groups):
            known = view.assignments.get(group)
            if known is None:
                self._owned.pop(group, None)
            else:
                self._owned[group] = known.record

    def _track_coordinator(self, view: ClusterView, now_s: float) -> None:
        known = view.authority.coordinator
        if known is None or known.record.node == self._coordinator:
            return
        previous, self._coordinator = self._coordinator, known.record.node
        for incident in self.open.values() if previous else ():
            incident.timeline.add(now_s, node_name(view, self._coordinator), "coordinating")
            if previous in incident.lost and len(view.authority.up()) > 2:  # else no further node can be missing
                incident.waits_until_s = max(incident.waits_until_s, now_s + _new_coordinator_wait_s(view))

    # ---------------------------------------------------------------- nodes

    def _check_member(self, view: ClusterView, node: int, now_s: float, wall_s: float, *, is_tested: bool) -> None:
        known, before = view.authority.members.get(node), self._members.get(node)
        if known is None:
            self._members.pop(node, None)
            return
        record = self._members[node] = known.record
        suspicion = record.suspicion
        seen = self._suspected.get(node)  # one update can bring both the end of an incarnation and the next one
        if record.state == "up" and suspicion is None:
            self._suspected.pop(node, None)
        elif suspicion is not None and node not in self._suspected:
            at_s = now_s - suspicion.age_s(self._node, wall_s, is_first_read=self._begun_s is None)
            silent_s = suspicion.silent_ms / 1000
            is_suspended = remaining_expulsions(view, wall_s) == 0
            seen = self._suspected[node] = ObservedSuspicion(
                record.incarnation, at_s, silent_s, suspicion.author, is_suspended
            )
        if before is None or before.state != "up":
            if before is not None and record.proof not in {"", before.proof}:  # an admitted node has no proof
                self._add_proof_entry(view, record, now_s)
            return
        if record.state == "up" and record.incarnation == before.incarnation:
            return
        proof = record.proof if record.state == "down" else "replaced"
        if (
            proof != "released"
            and not view.node_intent(node).stopping
            and not (is_tested and self._is_idle(view, node))
        ):
            stopped_s = now_s - seconds_since_lease_loss(view, record, self._node, wall_s)
            self._suspected.pop(node, None)
            seen = seen if seen is not None and seen.incarnation == before.incarnation else None
            self._open_for_lost_node(view, before, proof, seen, now_s, stopped_s)

    def _is_idle(self, view: ClusterView, node: int) -> bool:
        """Return True if the loss of the node has interrupted no group."""
        owned = (group for group, now in self._owned.items() if now.owner == node and view.resources_of.get(group))
        return not any(should_group_be_online(view.intent(group)) for group in owned)

    def _open_for_lost_node(
        self,
        view: ClusterView,
        member: MemberRecord,
        proof: str,
        seen: ObservedSuspicion | None,
        now_s: float,
        stopped_s: float,
    ) -> None:
        """Open an incident for a node that went down without a clean stop.

        `stopped_s` is the time at which the node lost its lease.
        """
        incident = self._unused_id(view.authority.members[member.node].revision)
        detected_s, silent_s = (seen.at_s, seen.silent_s) if seen is not None else (now_s, 0.0)
        proof_text, lost = proof_sentence(proof), node_name(view, member.node)
        began_s = min(min(detected_s - silent_s, stopped_s) + serving_time_after_loss_s(view, member.node), now_s)
        has_run = proof in {"ended", "replaced"} and stopped_s < now_s
        made = self._find_related_incident(view, member.node, began_s, began_s, has_run=has_run)
        made = made or OpenIncident(incident, "node_lost", member.node, proof_text, began_s, max(began_s, detected_s))
        made.lost.append(member.node)
        made.revisions.add(incident)
        coordinator = view.authority.coordinator
        if proof == "replaced" and coordinator is not None and coordinator.record.node == member.node:
            made.is_cluster_restart, made.waits_until_s = True, now_s + _new_coordinator_wait_s(view)
            made.began_earlier = not coordinator.record.machine_kept_running
        made.began_s, made.settled_s = min(made.began_s, began_s), now_s
        if has_run:
            made.kept_running.add(member.node)
            made.lapsed_s, made.waits_until_s = began_s, max(made.waits_until_s, now_s + RELATED_FAILURE_WAIT_S)
        if made.cause == "suspension" and not any(one.silent_ms for one in made.resumed.values()):
            made.cause, made.node, made.detail = "node_lost", member.node, proof_text  # the others lost the store
            made.detected_s = detected_s
        if stopped_s < detected_s - silent_s:
            made.timeline.add(stopped_s, lost, "no_authority")
        elif silent_s:
            made.timeline.add(detected_s - silent_s, lost, "silent")
        if seen is not None:
            made.timeline.add(seen.at_s, node_name(view, seen.author), "suspects", suspect=lost)
            if seen.is_failover_suspended and now_s - seen.at_s > timings_of(view.cluster_spec).takeover_bound_s:
                made.timeline.add(seen.at_s, lost, "failover_suspended")
        made.timeline.add(now_s, lost, "declared_down", proof=proof_text)
        for group, now in self._owned.items():
            if now.owner != member.node or now.incarnation != member.incarnation or now.phase == "hold":
                continue
            stored = strip_instance_suffix(group)  # the same change may have removed the instance
            if stored not in view.groups or not should_group_be_online(view.intent(stored)):
                continue
            name = view.groups[stored].record.name
            if is_clone_instance(group):
                made.lost_instances[group] = f"{name}{INSTANCE_SEPARATOR}{lost}"
                continue
            previous = made.affected_groups[group].previous if group in made.unsettled_groups else member.node
            for other in self.open.values():
                other.hand_over_group(group, now_s, f"the new owner failed, too (incident {made.id})")
            movable_since_s = now_s if fencing_shortfall(view, group) is None else None
            made.add_group(AffectedGroup(group, name, previous, member.node, movable_since_s, now.number))
        self.open[made.id] = made

    def _find_related_incident(
        self, view: ClusterView, node: int, began_s: float, until_s: float, *, has_run: bool
    ) -> OpenIncident | None:
        """Return an open incident of other nodes that overlaps in time with the outage of `node`, or None.

        `has_run` is True if the machine of `node` kept running after its lease expired. The outage's start time is then
        imprecise, so the tolerance grows by one lease duration.
        """
        lease_s = timings_of(view.cluster_spec).lease_s
        for known in self.open.values():
            apart_s = SAME_CAUSE_WINDOW_S + (lease_s if has_run or known.lapsed_s is not None else 0.0)
            is_new = known.cause != "resource_failed" and node not in (*known.lost, *known.resumed)
            overlaps = known.began_s <= until_s and began_s <= max(known.began_s, known.resumed_s)
            if is_new and (abs(known.began_s - began_s) <= apart_s or overlaps or known.is_cluster_restart):
                return known
        return None

    def _add_resumption(self, view: ClusterView, node: int, resumption: LeaseGapReport, now_s: float) -> None:
        began_s, resumed_s = outage_period_s(resumption, now_s)
        lapsed_s = resumed_s - resumption.suspended_ms / 1000
        made = self._find_related_incident(view, node, began_s, resumed_s, has_run=True)
        made = made or OpenIncident(
            self._unused_id(view.lapses[node].revision), "suspension", node, "", began_s, lapsed_s
        )
        made.revisions.add(str(view.lapses[node].revision))
        made.cause = "suspension" if resumption.silent_ms else made.cause
        made.resumed[node], made.lapsed_s, made.resumed_s = resumption, lapsed_s, max(made.resumed_s, resumed_s)
        made.began_s, made.settled_s = min(made.began_s, began_s), max(made.settled_s, resumed_s)
        made.waits_until_s = now_s + RELATED_FAILURE_WAIT_S + min(resumption.suspended_ms / 1000, MAX_SUSPICION_DELAY_S)
        name = node_name(view, node)
        made.timeline.add(lapsed_s, name, "suspends")
        going_on = f", and lets {pluralize(len(resumption.frozen), 'group')} resume" if resumption.frozen else ""
        made.timeline.add(resumed_s, name, "resumes", frozen=going_on)
        made.add_killed_groups(view, node, resumption, lapsed_s)
        for group in (*resumption.frozen, *resumption.killed):
            if group in view.groups and group in view.assignments and group not in made.affected_groups:
                number = view.assignments[group].record.number
                one = AffectedGroup(group, view.groups[group].record.name, node, node, resumed_s, number)
                one.assigned_s = resumed_s
                made.add_group(one)
                if group in resumption.frozen or not is_out_of_service(view, group):
                    restarted_s = (
                        0.0 if group in resumption.frozen else restart_duration_s(view, node, resumption, group)
                    )
                    one.finish("online", resumed_s + restarted_s)
                    made.unsettled_groups.remove(group)
        self.open[made.id] = made

    def _add_isolation(self, view: ClusterView, node: int, resumption: LeaseGapReport, now_s: float) -> None:
        """Record that `node` was partitioned, not down. Reclassify incidents in which no node was really down."""
        for known in self.open.values():
            if node in known.lost and len({*known.lost, *known.resumed}) > 1:
                known.resumed[node] = resumption
                known.began_s = min(known.began_s, outage_period_s(resumption, now_s)[0])
                # A daemon that started without a lease does not know which groups its node had.
                killed = resumption.killed or known.groups_of(node)
                lapsed_s = now_s - (resumption.ago_ms + resumption.suspended_ms) / 1000
                known.add_killed_groups(view, node, replace(resumption, killed=killed), lapsed_s)
                if known.resumed.keys() >= set(known.lost):
                    known.cause = "suspension"

    def _add_proof_entry(self, view: ClusterView, record: MemberRecord, now_s: float) -> None:
        for known in self.open.values():
            if record.node in known.lost:
                name = node_name(view, record.node)
                known.timeline.add(now_s, name, "proved", proof=proof_sentence(record.proof))

    # ---------------------------------------------------------------- groups

    def _check_group(self, view: ClusterView, group: str, now_s: float) -> None:
        assigned = view.assignments.get(group)
        status = view.group_status(assigned.record) if assigned is not None else None
        self._add_preempted_group(view, group, now_s)
        if any(group in known.unsettled_groups for known in self.open.values()):
            return
        if assigned is None or status is None or group not in view.groups:
            self._failing.pop(group, None)
            return
        failing, number = _failing(view, group, status), assigned.record.number
        if status.gives_up is None or self._given_up.get(group) != number:
            self._given_up.pop(group, None)
        if failing is None or group in self._given_up:
            self._failing.pop(group, None)
            return
        began_s, _, _ = self._failing.setdefault(group, (now_s, *failing))
        if status.gives_up is None or not should_group_be_online(view.intent(group)):
            return
        if _is_late_retry(view, assigned.record, status):
            del self._failing[group]
            return  # a late retry has failed, which belongs to an earlier incident
        owner = assigned.record.owner
        subject, detail = failing
        spec = view.groups[group].record
        own_id = self._unused_id(view.facts[(owner, group)].revision)
        made = OpenIncident(own_id, "resource_failed", owner, detail, began_s, now_s, subject)
        name = node_name(view, owner)
        why = replace(status.gives_up, detail="") if detail and detail in status.gives_up.detail else status.gives_up
        made.timeline.add(began_s, name, "failed", resource=subject)
        made.timeline.add(now_s, name, "gave_up", group=spec.name, reason=format_reason(view, why))
        self._given_up[group] = number
        made.add_group(AffectedGroup(group, spec.name, owner, owner, now_s, number, gave_up_s=now_s))
        del self._failing[group]
        self.open[own_id] = made

    def _unused_id(self, revision: int) -> str:
        """Return a unique incident id based on an etcd revision.

        One revision can open several incidents, for example if an owner reports several failed groups at once.
        """
        used = {own for known in self.open.values() for own in (known.id, *known.revisions)}
        used |= {own for one in self.ended.values() for own in one.all_ids}
        ids = (str(revision), *(f"{revision}.{further}" for further in range(2, len(used) + 2)))
        return next(own for own in ids if own not in used)

    def _add_preempted_group(self, view: ClusterView, group: str, now_s: float) -> None:
        assigned, before = view.assignments.get(group), self._owned.get(group)
        if assigned is None or assigned.record.cause not in {"preempted", "followed"} or group not in view.groups:
            return
        now = assigned.record
        if before is None or before.number == now.number:
            return
        preempting_groups = {reason.subject for reason in now.reasons if reason.code == "preempted"}
        failed = (reason for reason in now.reasons if reason.code == "copy_failed")
        preempting_groups |= {
            f"{reason.subject}{INSTANCE_SEPARATOR}{node_name(view, reason.node)}" for reason in failed
        }
        name = view.groups[group].record.name
        for known in self.open.values():
            if group not in known.unsettled_groups and any(
                affected_group.name in preempting_groups for affected_group in known.affected_groups.values()
            ):
                known.add_group(AffectedGroup(group, name, before.owner, now.owner, now_s, before.number))

    # ---------------------------------------------------------------- progress

    def _advance(self, view: ClusterView, known: OpenIncident, now_s: float, wall_s: float, groups: set[str]) -> None:
        for group in sorted(groups):
            known.advance_group(view, group, now_s)
        if not known.has_ended(view, now_s):
            return
        del self.open[known.id]
        self.ended[known.id] = known.record(view, now_s, wall_s)
        was_away = known.cause == "node_lost" and self._node in known.lost
        if self._begun_s is not None and self._begun_s < known.began_s and not was_away:
            self._ended_at_s[known.id] = now_s
        while len(self.ended) > MAX_UNWRITTEN_INCIDENTS:
            del self.ended[next(iter(self.ended))]


def _has_incident_since(view: ClusterView, node: int, wall_s: float) -> bool:
    """Return True if a stored incident of the node has ended after the wall-clock time `wall_s`."""
    incidents = (known.record for known in view.incidents.values())
    return any(node in one.nodes and one.began_s + one.duration_ms / 1000 > wall_s for one in incidents)


def _new_coordinator_wait_s(view: ClusterView) -> float:
    """Return the seconds in which a new coordinator declares the nodes down that were lost with the previous one."""
    return RELATED_FAILURE_WAIT_S + 2 * timings_of(view.cluster_spec).takeover_bound_s


def _already_failed_groups(view: ClusterView) -> dict[str, int]:
    return {
        group: known.record.number
        for group, known in view.assignments.items()
        if (status := view.group_status(known.record)) is not None and status.gives_up is not None
    }


def _failing(view: ClusterView, group: str, status: GroupStatus) -> tuple[str, str] | None:
    for resource in view.resources_of.get(group, {}).values():
        one = status.resources.get(resource.id)
        if one is not None and (one.state in FAILED_STATES or one.state == "unable_to_stop"):
            return view.resource_name(resource), one.detail or one.last_failure
    if status.gives_up is not None:
        named = view.find_resource(group, status.gives_up.subject)
        return view.resource_name(named) if named is not None else status.gives_up.subject, status.gives_up.detail
    for resource in view.resources_of.get(group, {}).values():
        one = status.resources.get(resource.id)
        if one is not None and (one.flags.waits_for_network or (one.restarts and one.state == "starting")):
            return view.resource_name(resource), one.last_failure
    return None


def _is_late_retry(view: ClusterView, now: Assignment, status: GroupStatus) -> bool:
    """Return True if the group's failure only repeats an earlier failure, and so is no new incident.

    A failure is a repeat if the failed resource was already retried, or if the group has just exceeded its failover
    limit.
    """
    limit = failover_limit(view, view.groups[now.group].record)
    is_beyond = now.cause == "resource_failed" and len(failovers_since_reset(view, now)) > limit
    failed = (one for one in _critical_statuses(view, now.group, status) if one.state in FAILED_STATES)
    return any(one.retries or (is_beyond and one.failed_at_s < now.at_s + RETRY_BACKOFF_RESET_S) for one in failed)


def _critical_statuses(view: ClusterView, group: str, status: GroupStatus) -> list[ResourceStatus]:
    members = view.resources_of.get(group, {})
    return [one for resource, one in status.resources.items() if resource in members and members[resource].critical]


def _changed_nodes(changed: list[str]) -> set[int]:
    found = (key.removeprefix(keys.MEMBER) for key in changed if key.startswith(keys.MEMBER))
    return {int(node) for node in found if node.isdigit()}


def changed_groups(changed: Iterable[str]) -> set[str]:
    """Return the ids of the groups whose assignment or status record is among the `changed` store keys."""
    statuses = {key.rpartition("/")[2] for key in changed if key.startswith(keys.STATUS) and "/group/" in key}
    return statuses | {key.removeprefix(keys.ASSIGNMENT) for key in changed if key.startswith(keys.ASSIGNMENT)}
