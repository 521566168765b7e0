"""Run the groups that are assigned to this node, and report their status.

This module does no I/O. It returns commands, which the daemon sends to the processes that host the resources.
"""

from __future__ import annotations

from collections.abc import Callable

from quorate.control.execution.executor import allow_corrupt_overwrite
from quorate.core.authority import purposes
from quorate.core.authority.authority_view import Versioned
from quorate.core.authority.step_context import CommitRequest, Outcome, ResponseOutcome
from quorate.core.eligibility.unit_control import systemd_unit_names, uncontrolled_unit_reason
from quorate.core.failover.addresses import AddressHolders, claim_guards
from quorate.core.failover.hanging_disk import HUNG_DISK_RESET_DELAY_S, may_reset_node
from quorate.core.failover.maintenance import maintenance_end_s, maintenance_reason
from quorate.core.group_run import GroupController
from quorate.core.group_run.durations import last_durations
from quorate.core.group_run.ports import last_ports
from quorate.core.group_run.probation import known_good_digests
from quorate.core.group_run.resource_maintenance import next_resource_maintenance_end_s, resources_in_maintenance
from quorate.core.group_run.start_order import StartOrder
from quorate.core.group_run.unmanaged import unmanaged_server_obstacle
from quorate.core.group_run.withdrawal import ingress_resources, plan_traffic_withdrawal
from quorate.core.placement.choose import rank_nodes
from quorate.core.view.clones import is_clone_instance
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.dirty_groups import DirtyGroups
from quorate.model import keys
from quorate.model.base import encode, replace
from quorate.model.records import Guard, KeyUnchanged, Put, unchanged_guard
from quorate.model.resources.probation import settings_digest
from quorate.model.resources.workload import (
    CORE_GROUP_ID,
    EMPTY_RESOURCE_FLAGS,
    STOPPED_STATES,
    Assignment,
    GroupStatus,
    ResourceFlags,
    ResourceSpec,
    ResourceState,
    ResourceStatus,
    should_be_online,
    should_group_be_online,
)
from quorate.node.daemon.decisions.outputs import (
    SHARED_HOST_NAME,
    ConnectToHost,
    GroupStateChanged,
    HostCommand,
    Output,
    PrepareResources,
    dedicated_host_name,
    resource_host_name,
)
from quorate.node.daemon.decisions.replicas import ReplicaManager

MAX_STATUSES_PER_COMMIT = 100
"""The maximum number of status records in one transaction. etcd allows 2,048 operations and 1.5 MiB."""
TRANSIENT_STATUS_DELAY_S = 0.2
"""How long a group's transient state must last before it is written to the store.

Every write wakes all nodes. Without this debounce, a moving group would cause many writes."""
MIN_STATUS_WRITE_INTERVAL_S = 0.2
"""The minimum interval between status transactions, unless another node waits for a status.

If hundreds of groups start, one transaction each would take more CPU time than their programs."""


class LocalGroupManager:
    """Runs the groups that are assigned to this node."""

    def __init__(self, node: int, view: ClusterView, dirty: DirtyGroups, wall_s: Callable[[], float]) -> None:
        self.node = node
        self._dirty = dirty
        self._wall_s = wall_s
        self.stuck_groups: dict[str, str] = {}
        """The groups that do not stop and so force this node to end its incarnation, each with the name of the stuck
        resource."""
        self.runs: dict[str, GroupController] = {}
        self.due: dict[str, float] = {}
        """The time when each group must be checked again, in seconds since boot."""
        self.delayed_groups: set[str] = set()
        """Groups that wait for other groups or monitor other instances. They are rechecked after every change."""
        self._begun: dict[str, int] = {}
        """For each group, the number of the assignment under which it was allowed to start, or was already running."""
        self.all_offline_requested = False
        """True if the node is being stopped: all groups are taken offline here, and none starts again."""
        self.lease_missed = False
        """True if a group was checked while the lease was not valid. A valid lease starts a check of all groups."""
        self.dedicated_hosts: dict[str, bool] = {}
        """For each dedicated host (one that runs a single resource): True if it has reported its resources."""
        self.replicas = ReplicaManager(node, view, dirty)
        self._view = view
        self._pending_status: dict[str, GroupStatus] = {}
        self._transient_until: dict[str, float] = {}
        self._status_sent: frozenset[str] = frozenset()
        self._status_revision = 0
        """The revision that the cache must reach before it shows which status records are still unwritten."""
        self._status_pause_until = 0.0
        self._addresses: tuple[StartOrder, AddressHolders] | None = None
        self._online: set[str] = set()
        self._prepared: dict[str, tuple[int, int]] = {}

    def on_resource_state(
        self, group: str, resource: str, state: ResourceState, detail: str, flags: ResourceFlags = EMPTY_RESOURCE_FLAGS
    ) -> None:
        """Record the state of a resource, as its resource host process reported it."""
        self._run_of(group).record_state(resource, state, detail, flags)
        self._dirty.ids.add(group)

    def on_contact_lost(self, resources: frozenset[str]) -> None:
        """Record that the connection to these resources' host process was lost. The resources may still run."""
        for run in self.runs.values():
            run.contact_lost(resources)

    def on_host_lost(self, resources: frozenset[str]) -> None:
        """Record that the host process of these resources has died."""
        for group, run in self.runs.items():
            if resources & run.resources.keys():
                run.host_lost(resources)
                self._dirty.ids.add(group)

    def _run_of(self, group: str) -> GroupController:
        run = self.runs.get(group)
        if run is None:
            run = self.runs[group] = GroupController(group)
        return run

    # ---------------------------------------------------------------- running

    def run(
        self, group: str, now: float, incarnation: str, order: StartOrder, *, lease_valid: bool, up: bool
    ) -> list[Output]:
        """Reconcile one group on this node, and return the commands for the processes that host its resources.

        If the group is assigned elsewhere, or was assigned before this node restarted, its resources are terminated.
        """
        self.due.pop(group, None)
        known = self._view.assignments.get(group)
        if known is None:
            return self._terminate_foreign_group(group, end=True)
        assignment = known.record
        if assignment.owner != self.node or assignment.incarnation != incarnation:
            return self._terminate_foreign_group(group, end=up and assignment.owner != self.node)
        self.lease_missed = self.lease_missed or not lease_valid
        run = self._run_of(group)
        if not run.is_initialized:
            self._resume(run, assignment, now)
        if self.all_offline_requested:
            assignment = replace(assignment, phase="stop", cause="shutdown")
        members = self._view.resources_of.get(group, {})
        missing = {spec.id: host for spec in members.values() if (host := self._unreported_host(spec))}
        promotions = {
            r: self.replicas.promotion(spec, incarnation) for r, spec in members.items() if spec.is_replicated
        }
        maintained_resources = resources_in_maintenance(self._view, group, order.wall_s)
        addresses = self._addresses_for(order)
        may_start = lease_valid and up and not (run.is_stopped() and addresses.obstacle(group))
        may_start = may_start and self._may_start(run, assignment, order, now)
        # A unit that is added to a running group can still run on other nodes, too.
        stopped = (spec for r, spec in members.items() if r not in run.resources or run.resources[r].state == "offline")
        may_start = may_start and uncontrolled_unit_reason(self._view, assignment, systemd_unit_names(stopped)) is None
        idle = (
            spec for r, spec in members.items() if r not in run.resources or run.resources[r].state in STOPPED_STATES
        )
        may_start = may_start and unmanaged_server_obstacle(self._view, self.node, idle) is None
        if unclaimed := addresses.unclaimed(group, self._active(group)):
            self.delayed_groups.add(group)
        commands, status, due = run.step(
            now,
            assignment,
            members,
            self._view.intent(group),
            may_start=may_start,
            paused=self._view.node_intent(self.node).paused,
            in_maintenance=maintenance_reason(self._view, group, self.node, order.wall_s) is not None,
            maintained=frozenset(maintained_resources),
            unknown=frozenset(missing),
            promotions=promotions | dict.fromkeys(unclaimed),  # None keeps only this resource from starting
            proven_anywhere=known_good_digests(self._view, group),
            withdrawal=plan_traffic_withdrawal(self._view, assignment),
            wall_s=self._wall_s(),
        )
        if ingress_resources(self._view, group):
            self.delayed_groups.add(group)
        for over_s in (
            maintenance_end_s(self._view, group, self.node, order.wall_s),
            next_resource_maintenance_end_s(maintained_resources),
        ):
            if over_s is not None:
                again = now + max(0.0, over_s - order.wall_s)
                self.due[group] = min(again, self.due.get(group, again))
        if due is not None:
            self.due[group] = min(due, self.due.get(group, due))
        stuck = run.resource_that_needs_fencing(members) or self._needs_reset(run, now, order.wall_s)
        if stuck:
            self.stuck_groups[group] = stuck
        else:
            self.stuck_groups.pop(group, None)
        intent = self._view.intents.get(group)
        claim = addresses.next_claim(group, self._active(group))
        status = replace(status, intent=intent.revision if intent is not None else 0, addresses=claim)
        written = self._view.facts.get((self.node, group))
        self._pending_status.pop(group, None)
        if written is None or written.record != status:
            # Only the coordinator must react to a move request, so this node need not report immediately that it has
            # seen it too.
            only_intent_differs = (
                intent is not None and intent.record.move is not None and _same_but_intent(written, status)
            )
            transient = (run.has_pending_changes() or only_intent_differs) and not _is_awaited(addresses, status)
            self._report(group, status, now, transient=transient)
        else:
            self._transient_until.pop(group, None)
        needed = [ConnectToHost(host) for host in sorted(set(missing.values()))]
        return [*needed, *(HostCommand(group, command) for command in commands), *self._settled_outputs(group, run)]

    def _addresses_for(self, order: StartOrder) -> AddressHolders:
        """Return the holders of addresses. Like `order`, they are computed once for all groups of a step."""
        if self._addresses is None or self._addresses[0] is not order:
            self._addresses = order, AddressHolders(self._view)
        return self._addresses[1]

    def _active(self, group: str) -> set[str]:
        """Return the group's resources that run on this node, or were told to start."""
        run = self.runs.get(group)
        resources = run.resources.items() if run is not None else ()
        return {r for r, one in resources if one.state not in STOPPED_STATES or one.requested_state == "online"}

    def _needs_reset(self, run: GroupController, now: float, wall_s: float) -> str:
        """Return the name of a resource whose hung disk requires a reboot of this node now, or ""."""
        group = run.group
        if not (hanging := run.resource_with_hanging_disk(self._view.resources_of.get(group, {}))):
            run.reset_due_at = None
            return ""
        if run.reset_due_at is None or not may_reset_node(self._view, self.node, group, wall_s):
            run.reset_due_at = now + HUNG_DISK_RESET_DELAY_S
        if now >= run.reset_due_at:
            return hanging
        self.due[group] = min(run.reset_due_at, self.due.get(group, run.reset_due_at))
        return ""

    def _may_start(self, run: GroupController, assignment: Assignment, order: StartOrder, now: float) -> bool:
        """Return True if the group need not wait for other groups before it starts.

        A group whose start has already begun never waits.
        """
        group, spec = run.group, self._view.groups.get(run.group)
        self.delayed_groups.discard(group)
        wanted = assignment.phase == "run" and should_group_be_online(self._view.intent(group))
        if spec is None or not wanted:
            self._begun.pop(group, None)
            return True
        if self._begun.get(group) == assignment.number or not run.is_stopped():
            self._begun[group] = assignment.number
            return True
        move = self._view.intent(group).move
        if move is not None and move.is_immediate:
            # The coordinator decides on the move immediately, and could undo a start here.
            return False
        wait = order.wait_of(spec.record, self._starting_here())
        if wait is None:
            self._begun[group] = assignment.number
            return True
        self.delayed_groups.add(group)
        if wait.until_s is not None:
            self.due[group] = now + max(0.0, wait.until_s - order.wall_s)
        return False

    def _starting_here(self) -> int:
        """Return the number of groups that are starting on this node, or 0 if no `start_limit` is set."""
        if not self._view.cluster_spec.start_limit:
            return 0
        begun = (self.runs[other] for other in self._begun if other in self.runs and other != CORE_GROUP_ID)
        return sum(1 for other in begun if other.has_pending_changes())

    def _resume(self, run: GroupController, assignment: Assignment, now: float) -> None:
        """After a daemon restart, restore the group's state from its last status record.

        If that record predates a reassignment or a node restart, restore only the ports and the measured durations.
        """
        written = self._view.facts.get((self.node, run.group))
        previous = (written.record.incarnation, written.record.number) if written is not None else None
        if written is not None and previous == (assignment.incarnation, assignment.number):
            if any(known.state != "offline" for known in written.record.resources.values()):
                self._begun[run.group] = assignment.number
            run.restore(written.record, now, self._wall_s())
        else:
            run.inherit_durations(last_durations(self._view, run.group))
            run.inherit_ports(last_ports(self._view, run.group))

    def _unreported_host(self, spec: ResourceSpec) -> str:
        """Return the name of the resource's dedicated host process until that process has reported; then ""."""
        own = dedicated_host_name(spec)
        needed = resource_host_name(spec) != SHARED_HOST_NAME or own in self.dedicated_hosts
        return own if needed and not self.dedicated_hosts.get(own, False) else ""

    def _report(self, group: str, status: GroupStatus, now: float, *, transient: bool) -> None:
        """Queue a group's status for writing. A `transient` status is queued only if it persists for a while."""
        if not transient:
            self._transient_until.pop(group, None)
            self._pending_status[group] = status
            return
        until = self._transient_until.setdefault(group, now + TRANSIENT_STATUS_DELAY_S)
        if now < until:
            self.due[group] = min(self.due.get(group, until), until)
        else:
            del self._transient_until[group]
            self._pending_status[group] = status

    def _terminate_foreign_group(self, group: str, *, end: bool) -> list[Output]:
        self.stuck_groups.pop(group, None)
        run = self.runs.get(group)
        commands = run.end() if run is not None and end else ()
        self._forget_if_quiet(group)
        return [HostCommand(group, command) for command in commands]

    def _forget_if_quiet(self, group: str) -> None:
        run = self.runs.get(group)
        if run is not None and run.is_stopped():
            del self.runs[group]
            self._begun.pop(group, None)
            self.delayed_groups.discard(group)
            self._online.discard(group)
            self._pending_status.pop(group, None)
            self._transient_until.pop(group, None)

    def _settled_outputs(self, group: str, run: GroupController) -> list[Output]:
        members, intent = self._view.resources_of.get(group, {}), self._view.intent(group)
        online = bool(members) and all(
            (run.resources[r].state == "online") == should_be_online(spec, intent)
            or (not spec.critical and bool(run.resources[r].counts.no_restart_reason))
            or run.resources[r].is_spare
            for r, spec in members.items()
        )
        if online == (group in self._online):
            return []
        (self._online.add if online else self._online.discard)(group)
        return [GroupStateChanged(group, online)]

    def prepare(self, group: str) -> list[Output]:
        """Return a `PrepareResources` command if the group may soon start on this node, or else an empty list.

        A start is likely if the group is moving here, or if this node is the failover target of a suspected owner.
        """
        known = self._view.assignments.get(group)
        spec = self._view.groups.get(group)
        if known is None or spec is None or known.record.owner == self.node or is_clone_instance(group):
            self._prepared.pop(group, None)
            return []
        owner = self._view.authority.members.get(known.record.owner)
        suspected = owner is not None and owner.record.suspicion is not None
        trigger = (known.record.number, owner.revision if owner else 0)
        if self._prepared.get(group) == trigger or not self._may_move_here(known.record, group, suspected=suspected):
            return []
        self._prepared[group] = trigger
        report = self._view.facts.get((known.record.owner, group))
        statuses = report.record.resources if report is not None else {}
        members = self._view.resources_of.get(group, {}).values()
        return [PrepareResources(tuple(one for one in members if _may_prepare(one, statuses.get(one.id))))]

    def _may_move_here(self, assignment: Assignment, group: str, *, suspected: bool) -> bool:
        if assignment.phase == "stop" and assignment.to == self.node:
            return True
        if not suspected:
            return False
        without = frozenset({assignment.owner})
        spec = self._view.groups[group].record
        best = rank_nodes(self._view, spec, "failover", owner=assignment.owner, without=without).best
        return best is not None and best.node == self.node

    # ---------------------------------------------------------------- status

    @property
    def has_pending_status(self) -> bool:
        """True if changed status records are waiting to be written."""
        return bool(self._pending_status)

    def report_status(self, now: float) -> CommitRequest | None:
        """Return the etcd transaction that writes the changed group statuses, or None if none is due.

        The transaction fails if this node's membership or a stored status has changed (design §4 rule 14). Otherwise a
        timed-out write that etcd applies late could overwrite a newer status.
        """
        view = self._view
        me = view.authority.members.get(self.node)
        if not self._pending_status or me is None or view.position.revision < self._status_revision:
            return None
        addresses = AddressHolders(view)
        urgent = any(_is_awaited(addresses, status) for status in self._pending_status.values())
        if now < self._status_pause_until and not urgent:
            for group in self._pending_status:
                self.due[group] = min(self.due.get(group, self._status_pause_until), self._status_pause_until)
            return None
        self._status_pause_until = now + MIN_STATUS_WRITE_INTERVAL_S
        batch = dict(list(self._pending_status.items())[:MAX_STATUSES_PER_COMMIT])
        self._status_sent = frozenset(batch)
        guards: list[Guard] = [KeyUnchanged(keys.member_key(self.node), me.revision)]
        writes, for_claims = list[Put](), list[Guard]()
        for group, status in batch.items():
            del self._pending_status[group]
            if status.addresses != addresses.held_by(group):
                if not addresses.try_claim(group, status.addresses, self._active(group)):
                    self._dirty.ids.add(group)
                    continue
                for_claims += claim_guards(view, group)
            key = keys.group_status_key(self.node, group)
            guards.append(unchanged_guard(key, view.facts.get((self.node, group))))
            writes.append(Put(key, encode(status)))
        if for_claims:
            guards += allow_corrupt_overwrite(view, {guard.key: guard for guard in for_claims}.values())
            writes.append(Put(keys.ASSIGNMENT_WRITE_GUARD, b"{}"))
        return CommitRequest(purposes.ReportGroups(), tuple(guards), tuple(writes)) if writes else None

    def on_status_outcome(self, outcome: Outcome) -> None:
        """Handle the result of writing group statuses, and mark those groups dirty: a lost write is then retried."""
        if isinstance(outcome, ResponseOutcome):
            self._status_revision = outcome.result.position.revision
        self._dirty.ids |= self._status_sent
        self._status_sent = frozenset()


def _is_awaited(addresses: AddressHolders, status: GroupStatus) -> bool:
    """Return True if a move, a failover or the start of an address waits for this status."""
    return status.stopped or status.gives_up is not None or status.addresses != addresses.held_by(status.group)


def _same_but_intent(written: Versioned[GroupStatus] | None, status: GroupStatus) -> bool:
    return written is not None and replace(written.record, intent=status.intent) == status


def _may_prepare(spec: ResourceSpec, status: ResourceStatus | None) -> bool:
    """Return False for an address that the owner does not have.

    A response to its early probe would be taken for the owner's, and the address of another machine would be announced.
    """
    if spec.type != "ip_address":
        return True
    return status is not None and status.state == "online" and status.started_with in {"", settings_digest(spec)}
