"""The daemon's state machine: cluster membership, group placement, and running the local groups.

The state machine does no I/O. Its caller, the daemon or the simulator, executes its outputs, such as etcd requests and
resource commands, and feeds back the results. Most input methods only store their input, and `step` processes it.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from itertools import chain
from typing import Final

from quorate.core.authority import purposes
from quorate.core.authority.membership import MAX_JOIN_DELAY_S, Membership
from quorate.core.authority.messages import SentinelDesiredState, SentinelReport
from quorate.core.authority.step_context import (
    CommitRequest,
    Outcome,
    ReadRequest,
    Request,
    ResponseOutcome,
    RuleLogEntry,
    UnknownOutcome,
)
from quorate.core.failover.replica_reports import replicated_resource
from quorate.core.fencing.watchdog_demand import WatchdogDemand
from quorate.core.fencing.watchdog_proof import WatchdogTimers
from quorate.core.group_run import BringOnline, GroupController
from quorate.core.group_run.start_order import StartOrder
from quorate.core.incidents.lease_expiry import LeaseExpiryTracker
from quorate.core.incidents.lease_history import LeaseHistory
from quorate.core.membership.admission_rules import nodes_barred_from_joining
from quorate.core.membership.expulsion_limit import remaining_expulsions
from quorate.core.membership.keep_running import should_keep_running
from quorate.core.membership.quarantine import SharedOutageTracker, failure_count_transaction
from quorate.core.membership.returning_site import awaited_nodes
from quorate.core.membership.versions import functional_level
from quorate.core.network.blocked_heartbeats import path_report_delay_s
from quorate.core.network.paths import PathState, distant_peers
from quorate.core.replication.replica import ReplicaState
from quorate.core.timings.suspend_limits import SuspendLimitTracker, with_node_liveness
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.decision_time import wait_start_times
from quorate.core.view.dirty_groups import DirtyGroups
from quorate.model import keys
from quorate.model.base import encode, replace
from quorate.model.records import KeyUnchanged, KeyValue, Put, StorePosition, StoreSnapshot, WatchEvent
from quorate.model.resources.workload import (
    EMPTY_RESOURCE_FLAGS,
    STOPPED_STATES,
    ResourceFlags,
    ResourceSpec,
    ResourceState,
)
from quorate.node.daemon.decisions.coordinator import Coordinator
from quorate.node.daemon.decisions.group_owner import LocalGroupManager
from quorate.node.daemon.decisions.node_status import (
    build_connectivity_write,
    build_lease_expiry_write,
    build_software_status_write,
    build_unreadable_status_delete,
    build_watchdog_status_write,
)
from quorate.node.daemon.decisions.outputs import Output, ReplicaCommand, StoreRequest

MAX_STEP_INTERVAL_S: Final = 1.0
"""The maximum interval between two steps. Often nothing changes for hours."""
TIMEOUT_FACTOR_BY_ATTEMPT: Final = (1, 1, 2, 4)
"""The timeout multipliers for a transaction and its retries.

An election loses at most the first two attempts. After that the store is slow, and each attempt makes it slower."""


class DaemonStateMachine:
    """The daemon's state machine for membership, group placement and the local groups. It does no I/O.

    Feed it inputs, call `step`, execute what `take_outputs` returns, and wait for more input or until `deadline`.
    """

    def __init__(
        self,
        membership: Membership,
        *,
        wall_s: Callable[[], float],
        now: float,
        view: ClusterView | None = None,
        received_packets: Callable[[], int] = int,
    ) -> None:
        self.node = node = membership.node
        self.view = view or ClusterView()
        self.dirty = DirtyGroups(everything=True)
        self.membership = membership
        self._due: float | None = now
        self._lease_margin_s: float | None = None
        self._settled: tuple[object, ...] | None = None
        """What the sentinel reported before the last step, if that step had nothing to do. Otherwise None."""
        self._shared_host_ready = self._keys_known = True
        self.starts_without_other_sites = False
        """True if a person has said that quorum was not forced at the silent sites."""
        self.hosts_ready = False
        """True if the shared host has reported its resources. Before this report, the state of no resource is known."""
        self._host_expected_at = now + 3 * MAX_JOIN_DELAY_S  # a busy machine gets more time before a report
        self._coordinator = Coordinator(node, self.view, wall_s)
        self._wall_s, self._future_times = wall_s, self._coordinator.future_times
        self._common_outage = SharedOutageTracker()
        self._resets = WatchdogTimers()
        self._group_owner = LocalGroupManager(node, self.view, self.dirty, wall_s)
        self._replicas = self._group_owner.replicas
        self.own_lapses = LeaseExpiryTracker(node, self.view, received_packets)
        self.lease_history = LeaseHistory(node, self.view)
        """The caller fills it, because only the caller knows when a report arrives, or when a request is sent."""
        self._own_limits = SuspendLimitTracker(node, self.view)
        self._watchdog_demand = WatchdogDemand(node, self.view)
        self.sentinel_report: SentinelReport | None = None
        self.paths: tuple[PathState, ...] = ()
        """Every path to every other node, as the sentinel last reported."""
        self._claimed_twice: tuple[int, ...] = ()
        self._paths_reported = True
        """True if the store has the paths as they were last measured."""
        self._paths_due_at = self._suspected_at = 0.0
        self._outputs: list[Output] = []
        self._requests: dict[int, Request] = {}
        self._timeouts: dict[purposes.Purpose, int] = {}
        """For each purpose, how many of its last transactions timed out."""
        self._next_id = 0
        self._order: SentinelDesiredState | None = None
        self._was_coordinator = False
        self._takes_groups = False
        self._next_reset_at: float | None = None
        """The time when the next watchdog has certainly reset its machine, in seconds since boot."""
        self._repeat_step = False
        """True if the last decision changes the order to the sentinel. The next step then follows immediately."""
        self._full_read: ResponseOutcome | None = None

    # ---------------------------------------------------------------- inputs

    def on_report(self, report: SentinelReport) -> None:
        """Record the report of the node's supervisor (the sentinel) on the lease and the peers' heartbeats."""
        if self._group_owner.lease_missed and report.lease_until > report.now:
            self._group_owner.lease_missed = False
            self.dirty.everything = True
        previous = self.sentinel_report
        if previous is not None and report.suspended is None and previous.suspended is not None:
            self._replicas.on_resume(report.now, previous.suspended)
            self.dirty.everything = True
        self.membership.adopt(report)
        if report.order is not None and report.order.incarnation:
            self._takes_groups = True  # this incarnation predates this daemon, so *stopping* was meant for it
        self.own_lapses.handle_report(report, self._wall_s())
        self.view.observed = with_node_liveness(self.view, self.node, report)
        self.sentinel_report = report
        if self._settled is not None and report.stable_fields() != self._settled:
            self._settled = None

    def on_paths(self, paths: tuple[PathState, ...], duplicate_nodes: tuple[int, ...]) -> None:
        """Record the state of the network paths to peers, and the node IDs that two machines are using."""
        self.paths, self._claimed_twice, self._paths_reported = paths, duplicate_nodes, False
        if (trips := distant_peers(self.node, paths)) != self.view.observed.round_trips_ms:
            self.view.observed = replace(self.view.observed, round_trips_ms=trips)

    def on_full_read(self, position: StorePosition, items: Iterable[KeyValue], sent_at: float | None = None) -> None:
        """Load a full read of etcd into the cache. If `sent_at` is given, the read also renews the lease.

        A separate renewal could come too late for a restarted daemon in a single-node cluster (design §4, rule 3).
        """
        items = tuple(items)
        self.view.reset(position, items)
        self.dirty.everything = True
        if sent_at is not None:
            self._full_read = ResponseOutcome(sent_at, StoreSnapshot(position, items))

    def on_watch(self, position: StorePosition, changes: Iterable[WatchEvent]) -> None:
        """Apply changes from the store's watch to the cache."""
        changes = tuple(changes)
        changed = [one.key for one in changes]
        before = wait_start_times(self.view, changed)
        self.dirty.add(self.view.apply(position, changes))
        for at_s in wait_start_times(self.view, changed) - before:
            self._future_times.note_written(at_s, self._wall_s())

    def on_outcome(self, request_id: int, outcome: Outcome, now: float) -> None:
        """Process the outcome of a store request."""
        request = self._requests.pop(request_id, None)
        if request is None:
            return
        purpose = request.purpose
        timeouts = self._timeouts.pop(purpose, 0)
        if isinstance(outcome, UnknownOutcome):
            self._timeouts[purpose] = min(timeouts + 1, len(TIMEOUT_FACTOR_BY_ATTEMPT) - 1)
        if isinstance(purpose, purposes.MembershipPurpose):
            renewal = self.membership.handle_outcome(request, outcome, now, self.view.authority)
            if renewal is not None:
                self._outputs.append(renewal)
            return
        match purpose:
            case purposes.ReportGroups():
                self._group_owner.on_status_outcome(outcome)
            case purposes.AssignGroups():
                self._coordinator.on_outcome(outcome)
            case purposes.ReportReplica():
                assert isinstance(request, CommitRequest)
                self._replicas.on_outcome(purpose.resource, request, outcome)
            case purposes.ReportNode("paths"):
                self._paths_due_at = 0.0  # a further report waits for a turn of its own
            case (
                purposes.ClearStoppingFlag()
                | purposes.CountFailures()
                | purposes.DeleteUnreadableStatus()
                | purposes.RecordWatchdogResets()
                | purposes.ReportNode()
            ):
                pass  # the store's watch shows the result

    def on_resource_state(
        self, group: str, resource: str, state: ResourceState, detail: str, flags: ResourceFlags = EMPTY_RESOURCE_FLAGS
    ) -> None:
        """Record the state and flags of a resource, as its resource host process reported them."""
        self._group_owner.on_resource_state(group, resource, state, detail, flags)

    def on_host_connected(self, resources: frozenset[str]) -> None:
        """Record that the host process of these resources has connected, so their replica commands are resent."""
        self._replicas.forget(resources)

    def on_replica_state(self, resource: str, state: ReplicaState) -> None:
        """Record the state of a resource's local replica, as its resource host process reported it."""
        self._replicas.on_report(resource, state)

    def spec_for_host(self, spec: ResourceSpec) -> ResourceSpec:
        """Return the resource's configuration as it must currently be sent to the process that hosts it."""
        run = self.runs.get(spec.group)
        return run.spec_for_host(spec) if run is not None else spec

    def on_contact_lost(self, resources: frozenset[str]) -> None:
        """Record that the connection to these resources' host process was lost, so that their state is unknown."""
        self._group_owner.on_contact_lost(resources)
        self._replicas.forget(resources)

    def on_host_lost(self, resources: frozenset[str]) -> None:
        """Record that the host process of these resources has died."""
        self._group_owner.on_host_lost(resources)

    def update_shared_host(self, *, ready: bool) -> None:
        """Record whether the shared resource host process has reported its resources.

        The node is not admitted to the cluster until `ready` is True.
        """
        self._shared_host_ready = ready
        self.membership.can_host = ready and self._keys_known

    def update_keys(self, *, known: bool) -> None:
        """Record whether this node has asked its peers for newer cluster keys.

        The node joins only after asking, because evicted machines still know the old keys and could pose as the
        cluster.
        """
        self._keys_known = known
        self.membership.can_host = known and self._shared_host_ready

    def update_dedicated_host(self, host: str, *, known: bool) -> None:
        """Record whether a single-resource host process has reported its state (True) or disconnected (False)."""
        self._group_owner.dedicated_hosts[host] = known

    def is_command_valid(self, command: BringOnline, now: float) -> bool:
        """Return True if a delayed command to start a resource may still be sent.

        The group's assignment must be unchanged, and this node must be up and have a valid lease.
        """
        spec, report = command.spec, self.sentinel_report
        run, known = self.runs.get(spec.group), self.view.assignments.get(spec.group)
        resource_run = run.resources.get(spec.id) if run is not None else None
        if (
            report is None
            or known is None
            or resource_run is None
            or resource_run.requested_state != "online"
            or self._group_owner.all_offline_requested
        ):
            return False
        assignment, incarnation = known.record, self.membership.incarnation
        is_assigned_here = (assignment.owner, assignment.incarnation, assignment.number, assignment.phase) == (
            self.node,
            incarnation,
            command.token,
            "run",
        )
        return is_assigned_here and self.is_up and now < report.lease_until and report.ended != incarnation

    def on_command_not_sent(self, spec: ResourceSpec, why: str) -> None:
        """Record that a delayed command to start a resource was dropped.

        Mark the resource as failed if `why` has an error message, or as offline if `why` is "". Do nothing if the
        resource's state is unknown.
        """
        run = self.runs.get(spec.group)
        resource_run = run.resources.get(spec.id) if run is not None else None
        if resource_run is not None and resource_run.requested_state == "online" and resource_run.known:
            self._group_owner.on_resource_state(spec.group, spec.id, "failed" if why else "offline", why)

    def online_resources(self) -> list[ResourceSpec]:
        """Return the specs of the resources that are online on this node."""
        found = (r for run in self.runs.values() for r, one in run.resources.items() if one.state == "online")
        return [self.view.resources[resource].record for resource in found if resource in self.view.resources]

    def runs_here(self, group: str, resource: str) -> bool:
        """Return True if the resource is known to be running on this node."""
        run = self.runs.get(group)
        one = run.resources.get(resource) if run is not None else None
        return one is not None and one.known and one.state not in STOPPED_STATES

    def forget_dedicated_host(self, host: str) -> None:
        """Drop the state of a single-resource host process that was stopped because it was idle."""
        self._group_owner.dedicated_hosts.pop(host, None)

    def take_all_offline(self) -> None:
        """Take all groups offline on this node, and start none again, because the node is being stopped."""
        self._group_owner.all_offline_requested = True
        self.dirty.everything = True

    def leave(self) -> None:
        """Begin leaving the cluster cleanly; `has_left` becomes True when done. Stop all local groups first."""
        self.membership.leaving = True

    # ---------------------------------------------------------------- the step

    def step(self, now: float) -> None:
        """Run one iteration: process all changed inputs and expired timers, and queue the resulting outputs."""
        report = self.sentinel_report
        if report is None:
            self._due = None  # nothing can be decided before the first report of the sentinel
            return
        busy = frozenset(request.purpose for request in self._requests.values())
        self.membership.compatible = functional_level(self.view) <= self.membership.software.release
        self._write_own_status(report, busy, now)
        self.view.authority.barred = nodes_barred_from_joining(self.view, self._wall_s())
        self.view.authority.expulsions_left = remaining_expulsions(self.view, self._wall_s())
        self.view.authority.stopping = frozenset(n for n, one in self.view.node_intents.items() if one.record.stopping)
        self._common_outage.handle_report(self.view, report, self.membership.timings.profile_lease_s)
        self.view.observed = with_node_liveness(self.view, self.node, report)
        self._await_silent_sites(report, now)
        self.membership.wall_s = self._wall_s()
        self.membership.should_keep_running = should_keep_running(self.view, self.node, self._wall_s())
        key_change = self.view.key_change
        self.membership.single_node_lease.members_restart = key_change is not None and key_change.record.step != "done"
        step = self.membership.step(now, self.view.authority, report, busy)
        if self._full_read is not None:
            answered, self._full_read = self._full_read, None
            read = ReadRequest(purposes.RenewLease(), (keys.member_key(self.node), keys.COORDINATOR))
            renewal = self.membership.handle_outcome(read, answered, now, self.view.authority)
            self._outputs += [renewal] if renewal is not None else []
        self._outputs += step.notes
        if step.order is not self._order:
            self._order = step.order
            self._outputs.append(step.order)
        for request in step.requests:
            self._send(request)
        leads = self.membership.is_coordinator(self.view.authority, report)
        touched = self._groups_to_check(now, newly_leading=leads and not self._was_coordinator)
        self._was_coordinator = leads
        self._next_reset_at = None
        if not leads:
            self._resets.reset()
            self._coordinator.reset()
        again: set[str] = set()
        if leads:
            self._count_failures(busy)
            self._record_resets(now, busy)
            again = self._assign(touched, busy)
        if self.hosts_ready:
            self._outputs += self._own_limits.update(touched, self.membership.incarnation)
            self._outputs += self._watchdog_demand.update(touched, self.membership.incarnation)
            self._run(touched, now, report, busy)
        self.dirty.ids |= again
        deadlines = [due for due in self._group_owner.due.values() if due > now]
        if self._coordinator.next_check_s is not None:
            deadlines.append(now + max(0.0, self._coordinator.next_check_s - self._wall_s()))
        deadlines += [due for due in (step.deadline, self._next_reset_at) if due is not None]
        deadlines += [due for due in (self.own_lapses.due_at, self._paths_due_at) if due is not None and due > now]
        self._due = now if self._repeat_step else min(deadlines, default=None)
        self._lease_margin_s = step.lease_margin_s
        self._repeat_step = False
        self._settled = report.stable_fields() if self._has_nothing_to_do(report, now) else None
        if self._settled is not None:
            self._timeouts.clear()

    def _await_silent_sites(self, report: SentinelReport, now: float) -> None:
        is_free = self.starts_without_other_sites or (self.is_up and now < report.lease_until)
        awaited = () if is_free else awaited_nodes(self.view, self.node, self.membership.boot_id, report.heard)
        self.membership.awaits_site = bool(awaited)
        if awaited != self.view.observed.awaited_nodes:
            self.view.observed = replace(self.view.observed, awaited_nodes=awaited)

    @property
    def deadline(self) -> float | None:
        """When `step` must be called next, in seconds since boot, or None."""
        return self._due

    def needs_step(self, now: float) -> bool:
        """Return True if `step` must run now: an input has changed, a timer is due, or the daemon is not idle."""
        report = self.sentinel_report
        if report is None or self._settled is None:
            return True
        if self._lease_margin_s is not None and report.lease_until - report.now < self._lease_margin_s:
            return True
        return self._due is not None and self._due <= now

    def _has_nothing_to_do(self, report: SentinelReport, now: float) -> bool:
        """Return True if the daemon is idle, so that `step` need not run in every heartbeat interval."""
        authority = self.view.authority
        return (
            self.is_up
            and self.hosts_ready
            and (self._paths_reported or now < self._paths_due_at)
            and not (self._outputs or self._requests or self._group_owner.has_pending_status or self.dirty)
            and not (report.silent or report.is_ending or self.membership.leaving or self.membership.is_giving_up)
            and not self._group_owner.all_offline_requested
            and not any(one.suspended and not one.silent for one in report.heard)
            and all(map(self._needs_no_action_for, {*authority.listed, *authority.members, *authority.joins}))
        )

    def _needs_no_action_for(self, node: int) -> bool:
        """Return True if this node need not admit, suspect or expel `node` now."""
        authority = self.view.authority
        if authority.coordinator and len({self.node, node, authority.coordinator.record.node}) == 3:
            return True
        known = authority.members.get(node)
        return bool(known and known.record.state == "up" and not known.record.suspicion and node not in authority.joins)

    def _groups_to_check(self, now: float, *, newly_leading: bool) -> set[str]:
        self.dirty.everything |= newly_leading
        touched = self.dirty.take(chain(self.view.groups, self._group_owner.runs, self._own_limits.groups))
        return touched | {group for group, due in self._group_owner.due.items() if due <= now}

    def _assign(self, touched: set[str], busy: frozenset[purposes.Purpose]) -> set[str]:
        if purposes.AssignGroups() in busy:
            return touched
        request, decided, again = self._coordinator.assign(touched)
        self._outputs += decided
        if request is not None:
            self._send(request)
        return again

    def _count_failures(self, busy: frozenset[purposes.Purpose]) -> None:
        if purposes.CountFailures() not in busy:
            guards, writes = failure_count_transaction(self.view, self._wall_s(), self._common_outage)
            if writes:
                self._send(CommitRequest(purposes.CountFailures(), guards, writes))

    def _record_resets(self, now: float, busy: frozenset[purposes.Purpose]) -> None:
        (guards, writes), self._next_reset_at = self._resets.step(self.view, now)
        if writes and purposes.RecordWatchdogResets() not in busy:
            self._send(CommitRequest(purposes.RecordWatchdogResets(), guards, writes))

    def _write_own_status(self, report: SentinelReport, busy: frozenset[purposes.Purpose], now: float) -> None:
        """Write this node's status records, but only while it is a cluster member (design §4, rule 14)."""
        if not self.is_up:
            return
        incarnation = self.membership.incarnation
        if self.view.authority.members[self.node].record.suspicion is not None:
            self._suspected_at = now
        paths = None
        if not self._paths_reported:  # paths are reported only after a new measurement, once a second
            not_hearing_us = frozenset(h.peer.node for h in report.heard if not h.silent and self.node not in h.heard)
            paths = build_connectivity_write(self.view, self.node, self.paths, not_hearing_us, self._claimed_twice)
            self._paths_reported = paths is None
            if paths is None:
                self._paths_due_at = 0.0
            elif not self._has_turn_for_paths(report, busy, now):
                paths = None
        lacks_host = not self.hosts_ready and now >= self._host_expected_at
        for request in (
            build_unreadable_status_delete(self.view, self.node),
            build_software_status_write(
                self.view, self.node, replace(self.membership.software, lacks_resource_host=lacks_host)
            ),
            build_watchdog_status_write(self.view, self.node, incarnation, report),
            build_lease_expiry_write(self.view, self.node, self.own_lapses.status(now, self._wall_s())),
            paths,
        ):
            if request is not None and request.purpose not in busy:
                self._send(request)

    def _has_turn_for_paths(self, report: SentinelReport, busy: frozenset[purposes.Purpose], now: float) -> bool:
        """Return True if this node's connectivity report is due, and writing it cannot delay a lease renewal."""
        timings = self.membership.timings_in_use
        if now < self._suspected_at + timings.declaration_wait_s:
            self._paths_due_at = now  # the coordinator needs the paths to resolve a partition
        self._paths_due_at = self._paths_due_at or now + path_report_delay_s(self.view, self.node, timings)
        is_lease_safe = purposes.RenewLease() not in busy and report.lease_until - now > timings.lease_s / 2
        return now >= self._paths_due_at and is_lease_safe

    def _run(self, touched: set[str], now: float, report: SentinelReport, busy: frozenset[purposes.Purpose]) -> None:
        incarnation = self.membership.incarnation
        up = self.membership.is_up(self.view.authority)
        lease_valid = now < report.lease_until and report.ended != incarnation
        order = StartOrder(self.view, self._wall_s(), self._future_times)
        due = touched | self._group_owner.delayed_groups if touched else touched
        for group in self._in_order(due):
            self._outputs += self._group_owner.run(group, now, incarnation, order, lease_valid=lease_valid, up=up)
            self._outputs += self._group_owner.prepare(group)
            if not lease_valid and replicated_resource(self.view, group) is not None:
                self._group_owner.lease_missed = True  # its replica must be rechecked, even as a standby
            if replicated_resource(self.view, group) is not None and (until := self._replicas.reconnect_deadline(now)):
                self._group_owner.due[group] = min(until, self._group_owner.due.get(group, until))
            for wanted in self._replicas.step(group, now, incarnation, busy) if up and lease_valid else ():
                if isinstance(wanted, ReplicaCommand):
                    self._outputs.append(wanted)
                else:
                    self._send(wanted)
        spent = self.view.authority.expulsions_left == 0
        if up and self._group_owner.stuck_groups and not spent and self.membership.give_up():
            stuck = ", ".join(sorted(self._group_owner.stuck_groups.values()))
            self._outputs.append(RuleLogEntry(10, "gives up its incarnation", self.node, f"{stuck} does not stop"))
            self._repeat_step = True
        if up and purposes.ReportGroups() not in busy:
            request = self._group_owner.report_status(now)
            if request is not None:
                self._send(request)

    def _in_order(self, groups: set[str]) -> list[str]:
        """Sort groups in start order: first the group with the cluster's virtual IP, then by priority."""
        known = self.view.groups
        return sorted(groups, key=lambda g: known[g].record.start_rank if g in known else (True, 0, g))

    def _send(self, request: Request) -> None:
        self._next_id += 1
        self._requests[self._next_id] = request
        is_urgent = request.purpose != purposes.ReportNode("paths")
        factor = TIMEOUT_FACTOR_BY_ATTEMPT[self._timeouts.get(request.purpose, 0) if is_urgent else -1]
        self._outputs.append(StoreRequest(self._next_id, request, factor))

    def take_outputs(self) -> list[Output]:
        """Return and clear the queued outputs: messages to the sentinel, etcd requests, and resource commands."""
        outputs, self._outputs = self._outputs, []
        return outputs

    # ---------------------------------------------------------------- queries

    @property
    def has_left(self) -> bool:
        """True if this node has left cleanly, or was never a part of the cluster."""
        return self.membership.left

    @property
    def is_up(self) -> bool:
        """True if etcd lists this node as up. A record from before the node's last restart does not count."""
        return self.membership.is_up(self.view.authority)

    @property
    def runs(self) -> dict[str, GroupController]:
        """The groups that are running or being terminated on this node."""
        return self._group_owner.runs

    @property
    def being_stopped(self) -> bool:
        """True if a stop of this node was requested after it last started."""
        return self._takes_groups and self.view.node_intent(self.node).stopping

    def clear_stopping(self) -> None:
        """At startup, clear the `stopping` flag that the last shutdown left in etcd. Safe to call repeatedly."""
        known = self.view.node_intents.get(self.node)
        if self._takes_groups or known is None or not known.record.stopping:
            self._takes_groups = True  # from now on, *stopping* is meant for this incarnation
        elif not any(request.purpose == purposes.ClearStoppingFlag() for request in self._requests.values()):
            renewed = replace(known.record, stopping=False, restarting=False)
            key = f"{keys.INTENT_NODE}{self.node}"
            self._send(
                CommitRequest(
                    purposes.ClearStoppingFlag(), (KeyUnchanged(key, known.revision),), (Put(key, encode(renewed)),)
                )
            )
