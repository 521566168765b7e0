"""Control this node's replicas of replicated resources, and report their status.

This module applies the rules in `core.replication` to every group that this node may own.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from typing import Final

from quorate.core.authority import purposes
from quorate.core.authority.step_context import CommitRequest, Outcome, ResponseOutcome
from quorate.core.failover.initial_data import initial_data_obstacle
from quorate.core.failover.replica_reports import replica_statuses
from quorate.core.placement.replicas import durability_policy_of, has_replica, replica_nodes
from quorate.core.replication.adoption import (
    MakeDataAuthoritative,
    authoritative_data_number,
    format_data_set_id,
    next_authoritative_data_step,
)
from quorate.core.replication.durability import (
    ApplySyncSetting,
    PendingSyncSetting,
    WriteReplicationRecord,
    next_durability_step,
    pre_promotion_record,
)
from quorate.core.replication.replica import (
    CloseReplica,
    CreateInitialData,
    FollowPrimary,
    MarkInSync,
    MarkOutOfSync,
    OpenReplica,
    Promotion,
    RebuildReplica,
    RejectOldPrimary,
    ReplicaState,
    may_promote,
    next_replica_step,
)
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.dirty_groups import DirtyGroups
from quorate.model import keys
from quorate.model.base import decode, encode, replace
from quorate.model.records import CommitResult, KeyUnchanged, Put, unchanged_guard
from quorate.model.resources.replication import (
    REPLICATED_OCF_TYPE_PREFIX,
    CommitQuorum,
    DurabilityRecord,
    ReplicaStatus,
    ReplicationPosition,
    ReplicationRecord,
)
from quorate.model.resources.workload import Assignment, ResourceSpec, should_be_online
from quorate.node.daemon.decisions.outputs import ReplicaCommand

POSITION_REPORT_INTERVAL_S: Final = 5.0
"""Seconds between reports of a position that nobody waits for. They reveal lag and outdated disks."""
STANDBY_RECONNECT_GRACE_S: Final = 10.0
"""Seconds after a suspension in which a primary drops no replica: their connections have timed out meanwhile."""


class ReplicaManager:
    """Manages this node's primaries and standbys of replicated resources (PostgreSQL, Redis, DRBD)."""

    def __init__(self, node: int, view: ClusterView, dirty: DirtyGroups) -> None:
        self._node = node
        self._view = view
        self._dirty = dirty
        self._states: dict[str, ReplicaState] = {}
        self._steps: dict[str, object] = {}
        """The last step sent for each replica."""
        self._orders: dict[str, tuple[int, CommitQuorum]] = {}
        """The number and the setting of the last order to each primary."""
        self._reported_at: dict[str, float] = {}
        self._highest: dict[tuple[str, str], ReplicationPosition] = {}
        """The highest position that a host has reported, by resource and data identity. Only some of these reports
        are written to the store."""
        self._given_up: set[str] = set()
        """The resources whose local data may be deleted, because the store has recorded it as incomplete."""
        self._reconnect_until = 0.0
        """Until when the primaries wait for replicas to reconnect, in seconds since boot."""

    def on_resume(self, now: float, frozen: Collection[str]) -> None:
        """Record that the node has regained its lease. Replicas outside the `frozen` groups were killed."""
        self._reconnect_until = now + STANDBY_RECONNECT_GRACE_S
        for resource in list(self._steps):
            known = self._view.resources.get(resource)
            if known is not None and known.record.group not in frozen:
                del self._steps[resource]

    def reconnect_deadline(self, now: float) -> float | None:
        """Return until when standbys may reconnect after this node's lease loss; None after that time."""
        return self._reconnect_until if now < self._reconnect_until else None

    def on_report(self, resource: str, state: ReplicaState) -> None:
        """Record the state of a resource's local replica, as its resource host process reported it."""
        known = self._view.resources.get(resource)
        state = replace(state, data=state.data and format_data_set_id(state.data, state.adoption))
        if known is not None and self._states.get(resource) != state:
            if self._needs_another_resync(resource, state):
                del self._steps[resource]  # the same order must be sent again
            self._states[resource] = state
            self._highest[resource, state.data] = max(state.position, self._highest.get((resource, state.data), ()))
            self._dirty.ids.add(known.record.group)

    def _needs_another_resync(self, resource: str, state: ReplicaState) -> bool:
        before, known = self._states.get(resource), self._view.replication.get(resource)
        if before is None or known is None or not isinstance(self._steps.get(resource), RebuildReplica):
            return False
        was_whole = before.complete and before.fits and before.data == known.record.data
        return was_whole and not (state.complete and state.fits)

    def forget(self, resources: frozenset[str]) -> None:
        """Discard the known state of these replicas, after their host process has connected or disconnected.

        The replicas are then loaded again, and report their current state.
        """
        for resource in resources:
            self._states.pop(resource, None)
            self._steps.pop(resource, None)
            self._orders.pop(resource, None)

    def promotion(self, spec: ResourceSpec, incarnation: str) -> Promotion | None:
        """Return the parameters for promoting the local replica to primary, or None if it must not be promoted."""
        known, state = self._view.replication.get(spec.id), self._states.get(spec.id)
        if known is None or state is None:
            return None
        record, status = known.record, self._build_status(spec, state, incarnation)
        if not may_promote(self._node, record, status):
            return None
        if self._record_for_start(spec, record, state) != record:  # that record is written first
            return None
        return Promotion(generation=record.generation, setting=record.durability[-1].setting, reached=status.highest)

    def step(
        self, group: str, now: float, incarnation: str, busy: frozenset[purposes.Purpose]
    ) -> Iterator[ReplicaCommand | CommitRequest]:
        """Reconcile a group's local replicas: yield commands for their resource hosts, and etcd transactions."""
        assignment = self._view.assignments.get(group)
        for spec in self._view.resources_of.get(group, {}).values():
            state = self._states.get(spec.id)
            if not spec.is_replicated or assignment is None:
                continue
            if not has_replica(self._view, spec, self._node):
                is_closed = isinstance(self._steps.get(spec.id), CloseReplica)
                self.forget(frozenset({spec.id}))
                self._steps[spec.id] = CloseReplica()
                if state is not None and not is_closed:
                    yield ReplicaCommand(spec, CloseReplica())
                continue
            if state is None:
                if not isinstance(self._steps.get(spec.id), OpenReplica):
                    self._steps[spec.id] = OpenReplica()
                    yield ReplicaCommand(spec, OpenReplica())
                continue
            written = purposes.ReportReplica(spec.id) in busy
            for wanted in self._next_actions(spec, assignment.record, state, incarnation, now):
                match wanted:
                    case ReplicationRecord() if not written:
                        written = True
                        yield self._record_request(spec, wanted)
                    case ReplicationRecord():
                        pass
                    case ApplySyncSetting(setting=setting):
                        last, _ = self._orders.get(spec.id, (0, setting))
                        number = max(last + 1, int(now * 1000))  # higher than those of a previous daemon
                        self._orders[spec.id], self._steps[spec.id] = (number, setting), wanted
                        yield ReplicaCommand(spec, wanted, number)
                    case _ if self._steps.get(spec.id) != wanted:
                        self._steps[spec.id] = wanted
                        yield ReplicaCommand(spec, wanted)
                    case _:
                        pass
            # A stopped primary's last position is written immediately, so that rolled-back data is always noticed.
            is_stopped = assignment.record.owner == self._node and state.in_force is None
            urgent = is_stopped or assignment.record.phase == "choose"
            request = self._report(spec, state, incarnation, now, urgent=urgent)
            if request is not None and not written:
                yield request

    def _next_actions(
        self, spec: ResourceSpec, assignment: Assignment, state: ReplicaState, incarnation: str, now: float
    ) -> Iterator[
        ReplicationRecord
        | RejectOldPrimary
        | FollowPrimary
        | RebuildReplica
        | CreateInitialData
        | MakeDataAuthoritative
        | ApplySyncSetting
    ]:
        """Yield the next command for a local replica, or the replication record that must be written first."""
        known = self._view.replication.get(spec.id)
        leads = (assignment.owner, assignment.incarnation, assignment.phase) == (self._node, incarnation, "run")
        # Before a disk stops, its users must stop. They write, and would wait forever for a lost replica.
        stops = (assignment.owner, assignment.incarnation, assignment.phase) == (self._node, incarnation, "stop")
        if known is not None and known.record.adoption is not None and known.record.adoption.node == self._node:
            yield from self._adopting(spec, assignment, known.record, state, incarnation)
        elif leads and known is None:
            may_begin = initial_data_obstacle(self._view, spec, self._node) is None
            intent = self._view.intent(spec.group)
            if not may_begin or not should_be_online(spec, intent):
                return
            if intent.move is not None and intent.move.is_immediate:
                return  # the next owner would create another database, and this node could never follow it
            if not state.complete:
                yield CreateInitialData()
            elif state.is_exact and self._has_reported(spec.id, state.data):
                yield self._first_record(state)
        elif (leads or stops) and known is not None and state.in_force is not None:
            followers, ordered = self._followers(spec, known.record, state), self._unconfirmed(spec.id, state)
            missing = set(state.in_force.setting.members) - followers.keys()
            if now < self._reconnect_until and not missing.isdisjoint(self._view.authority.up()):
                return
            statuses, policy = replica_statuses(self._view, spec.id), durability_policy_of(self._view, spec)
            needing_resync = {node for node, status in statuses.items() if status.needs_rebuild(known.record.data)}
            match next_durability_step(
                known.record, self._node, state.in_force, followers, ordered, policy, needing_resync
            ):
                case WriteReplicationRecord(record=record):
                    yield record
                case ApplySyncSetting() as setting:
                    yield setting
                case None:
                    pass
        elif leads and known is not None and should_be_online(spec, self._view.intent(spec.group)):
            if (record := self._record_for_start(spec, known.record, state)) != known.record:
                yield record
        elif not leads and known is not None and state.in_force is None:
            yield from self._as_standby(spec, assignment, known.record, state, incarnation)

    def _adopting(
        self,
        spec: ResourceSpec,
        assignment: Assignment,
        record: ReplicationRecord,
        state: ReplicaState,
        incarnation: str,
    ) -> Iterator[ReplicationRecord | MakeDataAuthoritative]:
        self._given_up.discard(spec.id)
        status, known = (
            self._build_status(spec, state, incarnation),
            self._view.replicas.get(spec.id, {}).get(self._node),
        )
        report = known.record if known is not None else None
        wanted = next_authoritative_data_step(record, assignment.number, status, report, state.used_generation)
        if wanted is not None:
            yield wanted

    def _as_standby(
        self,
        spec: ResourceSpec,
        assignment: Assignment,
        record: ReplicationRecord,
        state: ReplicaState,
        incarnation: str,
    ) -> Iterator[ReplicationRecord | RejectOldPrimary | FollowPrimary | RebuildReplica]:
        request = self._view.intent(spec.group).replica_requests.get(self._node)
        request = request if request and request.number == assignment.number else None
        rebuild = RebuildReplica(
            primary=assignment.owner,
            number=assignment.number,
            adoption=authoritative_data_number(record.data),
            request=request if request and request.rebuilds else None,
        )
        if spec.id in self._given_up and assignment.phase == "run":
            self._given_up.discard(spec.id)
            yield rebuild
            return
        if self._steps.get(spec.id) == rebuild and not state.fits:
            return  # the host is about to resync, or is already doing so
        status = self._build_status(spec, state, incarnation)
        match next_replica_step(self._node, assignment, record, status, fits=state.fits):
            case MarkInSync(record=changed) | MarkOutOfSync(record=changed):
                yield changed
            case None:
                pass
            case RejectOldPrimary() if self._node in record.diverged and spec.type.startswith(
                REPLICATED_OCF_TYPE_PREFIX
            ):
                pass  # an agent cannot start a replica without letting it follow the primary
            case FollowPrimary() as follow:
                yield replace(follow, request=request)
            case RebuildReplica():
                yield rebuild
            case wanted:
                yield wanted

    def _unconfirmed(self, resource: str, state: ReplicaState) -> PendingSyncSetting | None:
        """Return the synchronous replication setting that the primary has yet to confirm, or None."""
        number, setting = self._orders.get(resource, (-1, None))
        return PendingSyncSetting(setting=setting) if state.order != number else None

    def _record_for_start(
        self, spec: ResourceSpec, record: ReplicationRecord, state: ReplicaState
    ) -> ReplicationRecord:
        """Return the replication record for starting the primary, with unavailable standbys removed."""
        if record.durability[-1].primary != self._node:
            return record
        available = () if state.is_not_followed else self._view.authority.up()
        return pre_promotion_record(record, durability_policy_of(self._view, spec), available)

    def _has_reported(self, resource: str, data: str) -> bool:
        """Return True if etcd records that this node has an intact replica of the data set `data`."""
        known = self._view.replicas.get(resource, {}).get(self._node)
        return known is not None and known.record.is_intact(data)

    def _first_record(self, state: ReplicaState) -> ReplicationRecord:
        generation = max((1, *state.position[:1]))
        alone = (DurabilityRecord(primary=self._node),)
        return ReplicationRecord(data=state.data, durability=alone, generation=generation)

    def _followers(
        self, spec: ResourceSpec, record: ReplicationRecord, state: ReplicaState
    ) -> Mapping[int, ReplicationPosition]:
        """Return the replication positions of the primary's in-sync standbys, by node.

        A standby on a node that should no longer have a replica is included until all other standbys are in sync.
        """
        # A resync can finish before its node has recorded that. If the primary were lost then, it could not take over.
        statuses = replica_statuses(self._view, spec.id)
        unfinished = {
            *record.incomplete,
            *record.diverged,
            *(node for node, status in statuses.items() if not status.complete),
        }
        complete = {node: position for node, position in state.followers.items() if node not in unfinished}
        needed = replica_nodes(self._view, spec)
        if not needed - complete.keys() - {self._node}:
            return {node: position for node, position in complete.items() if node in needed}
        return complete

    # ---------------------------------------------------------------- the store

    def _record_request(self, spec: ResourceSpec, record: ReplicationRecord) -> CommitRequest:
        """Build the etcd write of `record`. It fails if the group is reassigned or this node is suspected."""
        view, key, place = self._view, keys.REPLICATION + spec.id, keys.ASSIGNMENT + spec.group
        guards = (
            KeyUnchanged(keys.member_key(self._node), view.authority.members[self._node].revision),
            unchanged_guard(place, view.assignments.get(spec.group)),
            unchanged_guard(key, view.replication.get(spec.id)),
        )
        return CommitRequest(purposes.ReportReplica(spec.id), guards, (Put(key, encode(record)),))

    def on_outcome(self, resource: str, request: CommitRequest, outcome: Outcome) -> None:
        """Handle the result of writing a replica's status or a replication record to etcd."""
        known = self._view.resources.get(resource)
        if known is None:
            return
        self._dirty.ids.add(known.record.group)
        if (
            isinstance(outcome, ResponseOutcome)
            and isinstance(outcome.result, CommitResult)
            and outcome.result.succeeded
        ):
            for write in request.writes:
                if isinstance(write, Put) and write.key == keys.REPLICATION + resource:
                    self._record_given_up(resource, write.value)

    def _record_given_up(self, resource: str, value: bytes) -> None:
        written = decode(value, ReplicationRecord, resource)
        (self._given_up.add if self._node in written.incomplete else self._given_up.discard)(resource)

    def _build_status(self, spec: ResourceSpec, state: ReplicaState, incarnation: str) -> ReplicaStatus:
        known = self._view.replicas.get(spec.id, {}).get(self._node)
        record = self._view.replication.get(spec.id)
        # A replica that does not know its data's identity yet can follow the primary, which rejects different data.
        assumed = record.record.data if record is not None and state.complete else ""
        data = state.data or (assumed if authoritative_data_number(assumed) == state.adoption else "")
        written = known.record.highest if known is not None and known.record.data == data else ()
        highest = max(state.position, written, self._highest.get((spec.id, data), ()))
        return ReplicaStatus(
            incarnation=incarnation,
            number=state.number,
            data=data,
            position=state.position,
            # Some types acknowledge a change before it is durable. After a power loss, their position can be lower.
            highest=highest if spec.keeps_acknowledged_changes else state.position,
            complete=state.complete,
            has_data=state.complete or state.has_data,
            is_exact=state.is_exact,
            has_crashed=state.has_crashed,
            public_key=state.public_key,
            problem=state.problem,
            details=state.details,
            request=state.request,
            fits=state.fits,
            followers=tuple(sorted(state.followers)),
        )

    def _report(
        self, spec: ResourceSpec, state: ReplicaState, incarnation: str, now: float, *, urgent: bool
    ) -> CommitRequest | None:
        """Build the transaction for a replica's status, or return None if it is unchanged or rate-limited."""
        status, known = (
            self._build_status(spec, state, incarnation),
            self._view.replicas.get(spec.id, {}).get(self._node),
        )
        member = self._view.authority.members.get(self._node)
        if member is None or (known is not None and known.record == status):
            return None
        early = now - self._reported_at.get(spec.id, 0.0) < POSITION_REPORT_INTERVAL_S
        if (
            known is not None
            and early
            and not urgent
            and known.record.has_reliable_position == status.has_reliable_position
        ):
            details = replace(known.record.details, lags=status.details.lags, progress=status.details.progress)
            previous = replace(known.record, position=status.position, highest=status.highest, details=details)
            if previous.problem and status.problem:  # the text can differ at each attempt
                previous = replace(previous, problem=status.problem)
            if previous == status:
                return None
        self._reported_at[spec.id] = now
        key = keys.replica_status_key(self._node, spec.id)
        guards = (KeyUnchanged(keys.member_key(self._node), member.revision), unchanged_guard(key, known))
        return CommitRequest(purposes.ReportReplica(spec.id), guards, (Put(key, encode(status)),))
