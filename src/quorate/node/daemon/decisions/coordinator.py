"""Decide which node runs each group. This code runs only on the coordinator, the cluster's leader.

Placements depend on each other, and etcd may still apply a transaction after a timeout. So each transaction succeeds
only if no placement has changed since the decision (design §4, rule 14). `core.failover` has the placement rules.
"""

from __future__ import annotations

from collections.abc import Callable

from quorate.control.execution.executor import allow_corrupt_overwrite
from quorate.control.local_time import decision_time_at
from quorate.core.authority import purposes
from quorate.core.authority.step_context import CommitRequest, Outcome, ResponseOutcome
from quorate.core.failover.batch import decide_batch, intent_after_decision
from quorate.core.failover.cold_start import build_formation_record
from quorate.core.failover.decision import Decision, DecisionResult
from quorate.core.failover.maintenance import next_node_maintenance_end_s
from quorate.core.placement.filters import incompatible_groups
from quorate.core.placement.state import PlacementState
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.decision_time import DecisionTime, FutureTimestampTracker
from quorate.model import keys
from quorate.model.base import encode, replace
from quorate.model.records import Delete, Guard, KeyUnchanged, Put, Write, unchanged_guard
from quorate.model.resources.clones import strip_instance_suffix
from quorate.model.resources.workload import Assignment, should_group_be_online
from quorate.node.daemon.decisions.outputs import AssignmentDecided

MAX_ASSIGNMENTS_PER_COMMIT = 1_000
MAX_GUARDS_PER_COMMIT = 1_500
MAX_BYTES_PER_COMMIT = 768 * 1024
"""The maximum size of one transaction with assignments.

etcd allows 2,048 guards, as many writes, and 1.5 MiB per transaction. All groups of a lost node should be assigned
in one. Otherwise the new owners start the first groups immediately, which delays the next transaction on a busy
machine."""


class Coordinator:
    """Assigns groups to nodes while this node is the coordinator."""

    def __init__(self, node: int, view: ClusterView, wall_s: Callable[[], float]) -> None:
        self.future_times = FutureTimestampTracker()
        """The stored times that this node has seen on another clock, also before it became the coordinator."""
        self.next_check_s: float | None = None
        """The Unix time at which the first waiting group must be checked again."""
        self._next_maintenance_end_s: float | None = None
        """The Unix time at which the next node maintenance ends. All groups are checked then."""
        self._node = node
        self._view = view
        self._wall_s = wall_s
        self._last_wall_s = 0.0
        self._uptimes = NodeUptimeTracker(self.future_times)
        self._min_revision = 0
        """The revision that the cache must reach before assignments are decided again."""
        self._waiting: dict[str, float | None] = {}
        """Groups that wait, and the time when the wait ends, if known. Every decision checks these groups again."""

    def on_outcome(self, outcome: Outcome) -> None:
        """Handle the result of the transaction that assigned groups to nodes.

        No further placement is decided until the cache has caught up with the result's etcd revision.
        """
        if isinstance(outcome, ResponseOutcome):
            self._min_revision = outcome.result.position.revision

    def reset(self) -> None:
        """Discard all pending placement checks and timers, because this node is no longer the coordinator."""
        self._waiting.clear()
        self._uptimes.reset()
        self.next_check_s = self._next_maintenance_end_s = None

    def assign(self, touched: set[str]) -> tuple[CommitRequest | None, list[AssignmentDecided], set[str]]:
        """Decide on which node each group in `touched` runs. `touched` holds the IDs of the changed groups.

        Return the etcd transaction (or None), the new assignments, and the IDs of the groups to check again.
        """
        view, wall_s = self._view, self._wall_s()
        coordinator = view.authority.coordinator
        was_set_back, self._last_wall_s = wall_s < self._last_wall_s, wall_s
        if self.next_check_s is not None and (wall_s >= self.next_check_s or was_set_back):
            touched = touched | {group for group, at_s in self._waiting.items() if at_s is not None}
        if self._next_maintenance_end_s is not None and wall_s >= self._next_maintenance_end_s:
            touched = touched | view.groups.keys()
        if not touched or coordinator is None or view.position.revision < self._min_revision:
            return None, [], touched
        leads = KeyUnchanged(keys.COORDINATOR, coordinator.revision)
        formed = build_formation_record(view, self._node, wall_s)
        if formed is not None:
            (before,) = allow_corrupt_overwrite(view, [unchanged_guard(keys.CLUSTER_FORMATION, view.formed)])
            return (
                CommitRequest(purposes.AssignGroups(), (leads, before), (Put(keys.CLUSTER_FORMATION, encode(formed)),)),
                [],
                touched,
            )
        decision_time = self._uptimes.decision_time(view, wall_s)
        batch = _Transaction(view)
        due = (touched | view.groups_affected_by(touched) | self._waiting.keys()) & view.stored_groups.keys()
        self._waiting = {group: at_s for group, at_s in self._waiting.items() if group in view.groups}
        found = decide_batch(view, due, decision_time, take=batch.add)
        for group, group_result in found.results.items():
            self._update_waiting(group, group_result)
        decided = [AssignmentDecided(decision.assignment) for decision in found.decisions if not decision.removes]
        again = {decision.assignment.group for decision in found.decisions} | found.postponed
        self._next_maintenance_end_s = next_node_maintenance_end_s(view, wall_s)
        check_times_s = (self._next_maintenance_end_s, *self._waiting.values())
        self.next_check_s = min((at_s for at_s in check_times_s if at_s is not None), default=None)
        if not batch.writes:
            return None, [], again
        guards = (leads, unchanged_guard(keys.ASSIGNMENT_WRITE_GUARD, view.last_assigned), *batch.guards.values())
        writes = (*batch.writes.values(), Put(keys.ASSIGNMENT_WRITE_GUARD, b"{}"))
        return CommitRequest(purposes.AssignGroups(), guards, writes), decided, again

    def _update_waiting(self, group: str, group_result: DecisionResult) -> None:
        if group_result.waits or group_result.next_check_s is not None:
            self._waiting[group] = group_result.next_check_s
        else:
            self._waiting.pop(group, None)


class _Transaction:
    def __init__(self, view: ClusterView) -> None:
        self._view = view
        self.guards: dict[str, Guard] = {}
        self.writes: dict[str, Write] = {}
        self._size_bytes = 0

    def add(self, decision: Decision, placement_state: PlacementState) -> bool:
        """Add a group's new assignment to the etcd transaction. Return False if the transaction is now full.

        The commit fails if the group's assignment or an involved node's membership has changed (design §4, rule 14).
        """
        made, view = decision.assignment, self._view
        key = keys.ASSIGNMENT + made.group
        known = view.assignments.get(made.group)
        self.guards[key] = unchanged_guard(key, known)
        for node in decision.guarded_nodes:
            member = view.authority.members.get(node)
            if member is not None:
                self.guards[keys.member_key(node)] = KeyUnchanged(keys.member_key(node), member.revision)
        value = encode(made)
        self.writes[key] = Delete(key) if decision.removes else Put(key, value)
        if known is None:  # otherwise an assignment could outlive its deleted group
            stored = strip_instance_suffix(made.group)
            self.guards[keys.SPEC_GROUP + stored] = unchanged_guard(keys.SPEC_GROUP + stored, view.groups[stored])
        self._size_bytes += len(key) + len(value)
        wanted, intent = intent_after_decision(view, decision), view.intents.get(made.group)
        if wanted is not None and intent is not None:
            record_key = keys.INTENT_GROUP + made.group
            self.guards[record_key] = KeyUnchanged(record_key, intent.revision)
            self.writes[record_key] = Put(record_key, encode(wanted))
        if decision.new_primary is not None:
            record_key, record = keys.REPLICATION + decision.new_primary.resource, encode(decision.new_primary.record)
            self.guards[record_key] = unchanged_guard(record_key, view.replication.get(decision.new_primary.resource))
            self.writes[record_key] = Put(record_key, record)
        self._guard_incompatible(placement_state, made)
        has_room = len(self.writes) < MAX_ASSIGNMENTS_PER_COMMIT and len(self.guards) < MAX_GUARDS_PER_COMMIT
        return has_room and self._size_bytes < MAX_BYTES_PER_COMMIT

    def _guard_incompatible(self, placement_state: PlacementState, made: Assignment) -> None:
        """Make the transaction fail if someone concurrently starts a group whose anti-affinity conflicts with `made`.

        `made` is the new assignment. The added guards compare the groups' desired states.
        """
        view = self._view
        if made.phase != "run":
            return
        group = view.groups[strip_instance_suffix(made.group)].record
        if should_group_be_online(view.intent(group.id)):
            others = incompatible_groups(placement_state, group)
        else:  # an offline group is placed without regard to its rivals and its demand
            others = [group.id] if group.anti_affinity_class_names or group.demand else []
        for other in map(strip_instance_suffix, others):
            # The record is only compared, so an unreadable one need not keep this group from starting.
            key = keys.INTENT_GROUP + other
            (guard,) = allow_corrupt_overwrite(view, [unchanged_guard(key, view.intents.get(other))])
            self.guards.setdefault(key, guard)


class NodeUptimeTracker:
    """Tracks when the coordinator (the cluster's leader) first saw each node as up or joining.

    Some delays in group placement count from these times. A new coordinator restarts the delays, which is safe.
    """

    def __init__(self, future_times: FutureTimestampTracker) -> None:
        self._up_since: dict[int, tuple[str, float]] = {}
        self._joining: dict[int, float] = {}
        self._future_times = future_times

    def reset(self) -> None:
        """Discard the recorded times, so that every node's uptime restarts at zero."""
        self._up_since.clear()
        self._joining.clear()

    def decision_time(self, view: ClusterView, wall_s: float) -> DecisionTime:
        """Update the node uptimes, and return them with the current time as input for group placement."""
        up = view.authority.up()
        up_since = {
            node: (known[0], min(known[1], wall_s))
            if (known := self._up_since.get(node)) is not None and known[0] == member.record.incarnation
            else (member.record.incarnation, wall_s)
            for node, member in up.items()
        }
        self._up_since = up_since
        self._joining = {
            node: min(self._joining.get(node, wall_s), wall_s) for node in view.authority.joins if node not in up
        }
        made = decision_time_at(view, wall_s, {node: since_s for node, (_, since_s) in up_since.items()}, self._joining)
        return replace(made, future_times=self._future_times)
