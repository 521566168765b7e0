"""Reconcile the actual state of a group's resources with their desired state.

This code runs on the group's owner, and returns commands for the processes that run the resources (resource hosts). It
is level-triggered: each step acts on the current state. Each resource has at most one command in progress.
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Mapping
from types import MappingProxyType
from typing import assert_never

from quorate.core.group_run import restart_policy
from quorate.core.group_run.commands import BringOnline, Command, ForceOffline, TakeOffline, UpdateSpec
from quorate.core.group_run.durations import StartStopDurations
from quorate.core.group_run.order import ResourceOrder
from quorate.core.group_run.ports import KnownPorts, updated_ports
from quorate.core.group_run.resource_failures import failover_reason, terminate_failed_resources
from quorate.core.group_run.resource_tracker import ResourceTracker
from quorate.core.group_run.withdrawal import TrafficWithdrawal
from quorate.core.replication.replica import Promotion
from quorate.model.base import replace
from quorate.model.resources.probation import combined_digest
from quorate.model.resources.workload import (
    EMPTY_RESOURCE_FLAGS,
    FAILED_STATES,
    STOPPED_STATES,
    TRANSITIONAL_STATES,
    Assignment,
    GroupIntent,
    GroupStatus,
    Reason,
    ResourceFlags,
    ResourceSpec,
    ResourceState,
    should_be_online,
)


class GroupController:
    """Reconciles one group's resources with their desired states, on the node that owns the group."""

    def __init__(self, group: str) -> None:
        self.group = group
        self.resources: dict[str, ResourceTracker] = {}
        self.reset_due_at: float | None = None
        """When a disk of the group will have hung for long enough to reset the node; None if no disk hangs."""
        self._number = 0
        self._incarnation = ""
        self._cleared = 0
        self._is_first_start = False
        """True if the group has not worked since it was created, or since a user started it."""
        self._gave_up: Reason | None = None

    @property
    def is_initialized(self) -> bool:
        """True if `step` was called for this group, or if its state was restored from a previous daemon."""
        return self._number != 0

    def restore(self, status: GroupStatus, now: float, wall_s: float = 0.0) -> None:
        """Restore the group's state from its last stored status, after a daemon restart."""
        self._number, self._cleared = status.number, status.clear_failures
        self._gave_up = status.gives_up or status.gave_up
        for resource, known in status.resources.items():
            self.resources.setdefault(resource, ResourceTracker()).restore(known, now, wall_s)

    def inherit_durations(self, durations: Mapping[str, StartStopDurations]) -> None:
        """Inherit the start and stop durations that previous owners have measured."""
        for resource, known in durations.items():
            run = self.resources.setdefault(resource, ResourceTracker())
            run.start_ms, run.stop_ms = known.start_ms, known.stop_ms

    def inherit_ports(self, ports: Mapping[str, KnownPorts]) -> None:
        """Inherit the ports on which the resources listened on the previous owner."""
        for resource, known in ports.items():
            self.resources.setdefault(resource, ResourceTracker()).ports = known

    def record_state(
        self, resource: str, state: ResourceState, detail: str, flags: ResourceFlags = EMPTY_RESOURCE_FLAGS
    ) -> None:
        """Record a resource's state, as reported by the process that runs the resource."""
        self.resources.setdefault(resource, ResourceTracker()).set_state(state, detail, flags)

    def contact_lost(self, resources: frozenset[str]) -> None:
        """Record that the connection to the process that runs these resources was lost.

        The resources may still be running. No commands are sent for them until the process reports their state again.
        """
        for resource in resources & self.resources.keys():
            self.resources[resource].known = False

    def host_lost(self, resources: frozenset[str]) -> None:
        """Record that the process that ran `resources` has exited. Running resources count as failed."""
        for resource in resources & self.resources.keys():
            run = self.resources[resource]
            if run.state not in STOPPED_STATES:
                run.set_state("failed", "the resource host of the resource exited")
            else:
                run.requested_state, run.known = "", True

    def end(self) -> tuple[Command, ...]:
        """Return the commands that terminate all running resources, because the group was deleted."""
        running = [
            r
            for r, run in self.resources.items()
            if run.state not in STOPPED_STATES and run.state != "unable_to_stop" and run.requested_state != "offline"
        ]
        for resource in running:
            self.resources[resource].requested_state = "offline"
        return tuple(ForceOffline(resource, self._number) for resource in running)

    def has_pending_changes(self) -> bool:
        """Return True if any resource of the group is starting or stopping."""
        return any(
            run.known and (run.requested_state or run.state in TRANSITIONAL_STATES) for run in self.resources.values()
        )

    def is_stopped(self) -> bool:
        """Return True if no resource of the group runs or is about to start."""
        return all(
            run.known and run.state in STOPPED_STATES and run.requested_state != "online"
            for run in self.resources.values()
        )

    def resource_that_needs_fencing(self, members: Mapping[str, ResourceSpec]) -> str:
        """Return the name of a resource that cannot be stopped and so requires fencing this node; empty if none."""
        stuck = [
            r
            for r, run in self.resources.items()
            if run.known and run.state == "unable_to_stop" and not run.must_not_fence_node
        ]
        return next((members[r].name for r in stuck if r in members and members[r].stop_failure_action == "fence"), "")

    def resource_with_hanging_disk(self, members: Mapping[str, ResourceSpec]) -> str:
        """Return the name of a critical resource whose failover is blocked by hung disk I/O, or "" if there is none."""
        stuck = (r for r, run in self.resources.items() if run.known and run.flags.disk_hangs)
        specs = (members[r] for r in stuck if r in members)
        return next((spec.name for spec in specs if spec.critical and spec.restart_action == 2), "")

    def step(
        self,
        now: float,
        assignment: Assignment,
        members: Mapping[str, ResourceSpec],
        intent: GroupIntent,
        *,
        may_start: bool,
        paused: bool,
        in_maintenance: bool = False,
        maintained: frozenset[str] = frozenset(),
        unknown: frozenset[str] = frozenset(),
        promotions: Mapping[str, Promotion | None] = MappingProxyType({}),
        proven_anywhere: Mapping[str, frozenset[str]] = MappingProxyType({}),
        withdrawal: TrafficWithdrawal | None = None,
        wall_s: float = 0.0,
    ) -> tuple[tuple[Command, ...], GroupStatus, float | None]:
        """Reconcile the group once. Return the commands for the resource hosts, its status, and the next deadline.

        - `may_start`: the lease is valid, so resources may start
        - `paused`: no resource may be brought online on this node
        - `in_maintenance`: the group is in maintenance, so no resource is started or terminated automatically
        - `maintained`: resources in maintenance, whose failed health checks have no effect
        - `unknown`: resources whose host has not reported their state yet, so they get no commands
        - `promotions`: how to promote each replicated resource to primary; None if it must not start yet
        - `proven_anywhere`: digests of the specs with which each resource has been online on any node
        - `withdrawal`: set if this is a clone instance whose traffic another instance can take
        - `wall_s`: the wall-clock time, for timestamps in the status
        """
        paused = paused or in_maintenance
        for run in self.resources.values():
            run.record_durations(now)
            run.record_run_length(now)
        self._apply_assignment(assignment, members, intent, unknown)
        for resource, spec in members.items():
            run = self.resources[resource]
            run.update_spec(spec, proven_anywhere.get(resource, frozenset()))
            run.ports = updated_ports(run.ports, spec, run.flags.processes, assignment.owner, run.effective_digest)
        self._record_check_passes(now, members, intent, proven_anywhere)
        stopping = assignment.phase != "run"
        restarting = self._stopping_for_restart(assignment.number, intent)
        wanted = {r: not (stopping or r in restarting) and should_be_online(one, intent) for r, one in members.items()}
        wanted |= self._apply_withdrawal(None if in_maintenance else withdrawal, members, wanted, maintained)
        due = self._apply_policy(now, members, wanted, paused=paused)
        resource_order = ResourceOrder(members, self.resources, wanted, paused=paused)
        for resource, run in self.resources.items():
            run.is_spare = resource_order.is_spare(resource)
        self._update_first_start(members, wanted)
        ignored_failures = frozenset(members) if in_maintenance else maintained
        commands = terminate_failed_resources(
            now, assignment.number, members, self.resources, wanted, intent, ignored_failures
        )
        for run in self.resources.values():
            due += [at for at in (run.check_counts_at, run.check_is_current_at) if now < at < math.inf]
            due += [run.serves_from] if run.is_crash_looping and run.serves_from is not None else []
        for resource, spec in members.items():
            run = self.resources[resource]
            if run.known and run.state == "unable_to_stop":
                commands.append(UpdateSpec(self.spec_for_host(spec)))  # the stop failure action may be new
            elif run.known and not run.requested_state:
                starts = run.state == "offline" or (run.state in FAILED_STATES and _due(run, now))
                ready = starts and wanted[resource] and may_start and not paused and resource_order.may_start(spec)
                ready = ready and not (resource in promotions and promotions[resource] is None)
                may_stay = starts or (
                    wanted[resource] and (in_maintenance or resource_order.dependencies_are_met(spec))
                )
                command = self._next_command(
                    spec,
                    run,
                    assignment,
                    now,
                    ready=ready,
                    must_stop=not may_stay and resource_order.may_stop(resource),
                )
                host_is_informed = run.state != "online" or run.flags.maintained == (resource in maintained)
                if command is None and wanted[resource] and not host_is_informed:
                    command = UpdateSpec(self.spec_for_host(spec), maintained=resource in maintained)
                commands += [command] if command is not None else []
        for resource, run in self.resources.items():
            if resource not in members and not run.requested_state and run.state != "unable_to_stop":
                run.requested_state = "offline"
                commands.append(ForceOffline(resource, assignment.number))
        commands = [_with_promotion(command, promotions) for command in commands]
        self._record_command_times(commands, now)
        why_leave = failover_reason(
            members, self.resources, wanted, resource_order, is_first_start=self._is_first_start
        )
        if not stopping:
            self._gave_up = None if in_maintenance else why_leave
        elif assignment.cause == "returned":  # a move fails before the restarts are used up
            self._gave_up = self._gave_up or next(iter(assignment.reasons), None)
        status = GroupStatus(
            group=self.group,
            incarnation=assignment.incarnation,
            number=assignment.number,
            resources={r: run.status(now, wall_s) for r, run in sorted(self.resources.items())},
            stopped=stopping and self.is_stopped(),
            gives_up=None if stopping else self._gave_up,
            gave_up=self._gave_up if stopping else None,
            is_first_start=why_leave is not None and self._is_first_start,
            clear_failures=intent.clear_failures,
        )
        return tuple(commands), status, min(due, default=None)

    def spec_for_host(self, spec: ResourceSpec) -> ResourceSpec:
        """Return the spec to run the resource with. Fencing on a failed stop is off until the spec has worked once."""
        run = self.resources.get(spec.id)
        if spec.stop_failure_action == "fence" and run is not None and run.must_not_fence_node:
            return replace(spec, stop_failure_action="end")
        return spec

    def _apply_withdrawal(
        self,
        withdrawal: TrafficWithdrawal | None,
        members: Mapping[str, ResourceSpec],
        wanted: Mapping[str, bool],
        maintained: frozenset[str],
    ) -> dict[str, bool]:
        managed = {r: is_wanted and r not in maintained for r, is_wanted in wanted.items()}
        reasons = withdrawal.reasons(members, self.resources, managed) if withdrawal is not None else {}
        for resource, run in self.resources.items():
            run.withdrawn = reasons.get(resource)
        return dict.fromkeys(reasons, False)

    def _stopping_for_restart(self, number: int, intent: GroupIntent) -> set[str]:
        found = set[str]()
        for resource, request in intent.fail.items():
            run = self.resources.get(resource)
            if run is not None and request.is_restart and request.number == number:
                if run.known and run.state in STOPPED_STATES and not run.requested_state:
                    run.last_fail_request = request.id
                if run.last_fail_request != request.id:
                    found.add(resource)
        return found

    def _record_check_passes(
        self,
        now: float,
        members: Mapping[str, ResourceSpec],
        intent: GroupIntent,
        proven_anywhere: Mapping[str, frozenset[str]],
    ) -> None:
        if checked := [spec for spec in members.values() if spec.health_check]:
            wanted = (r for r, spec in members.items() if should_be_online(spec, intent))
            digest = combined_digest({r: self.resources[r].effective_digest for r in wanted})
            for spec in checked:
                self.resources[spec.id].record_check_pass(spec, digest, proven_anywhere.get(spec.id, frozenset()), now)

    def _record_command_times(self, commands: Iterable[Command], now: float) -> None:
        for command in commands:
            match command:
                case BringOnline(spec=spec):
                    self.resources[spec.id].starting_since = now
                case TakeOffline(resource=resource):
                    self.resources[resource].stopping_since = now
                case ForceOffline() | UpdateSpec():
                    pass
                case _:
                    assert_never(command)

    def _apply_assignment(
        self, assignment: Assignment, members: Mapping[str, ResourceSpec], intent: GroupIntent, unknown: frozenset[str]
    ) -> None:
        previous, self._incarnation = self._incarnation, assignment.incarnation
        for run in self.resources.values() if previous not in {"", assignment.incarnation} else ():
            if run.state == "online":  # it died with the previous incarnation, but its host has not said so yet
                run.state = "stopping"
        must_clear_counts = intent.clear_failures != self._cleared
        if assignment.number != self._number:
            searches = any(reason.code == "cannot_come_online_here" for reason in assignment.reasons)
            self._is_first_start = (
                searches or bool(assignment.failed_starts) or assignment.cause in {"created", "cannot_run"}
            )
            must_clear_counts = must_clear_counts or (
                assignment.phase == "run" and assignment.cause not in {"", "created"}
            )
        self._number, self._cleared = assignment.number, intent.clear_failures
        for run in self.resources.values() if must_clear_counts else ():
            run.clear_counts()
        for resource in members:
            run = self.resources.setdefault(resource, ResourceTracker())
            # if the resource does not count as stopped, another host has the resource and has reported it
            if resource in unknown and run.state in STOPPED_STATES:
                run.known = False
        for resource in [r for r, run in self.resources.items() if r not in members and run.state in STOPPED_STATES]:
            del self.resources[resource]

    def _update_first_start(self, members: Mapping[str, ResourceSpec], wanted: Mapping[str, bool]) -> None:
        needed = [self.resources[r] for r, spec in members.items() if wanted[r] and spec.critical]
        if not any(wanted.values()):
            self._is_first_start = True
        elif all(run.state == "online" or run.is_spare for run in needed):
            self._is_first_start = False

    def _apply_policy(
        self, now: float, members: Mapping[str, ResourceSpec], wanted: Mapping[str, bool], *, paused: bool
    ) -> list[float]:
        due: list[float] = []
        for resource, spec in members.items():
            run = self.resources[resource]
            if not run.known or run.requested_state or run.state not in FAILED_STATES:
                continue
            if not wanted[resource]:
                run.reset_to_offline()  # the host has already terminated the failed resource
                continue
            assert run.state in ("failed", "cannot_here", "cannot_anywhere")
            run.counts = restart_policy.apply_restart_policy(
                run.counts, spec, run.state, now, paused=paused, is_transient=run.flags.transient_failure
            )
            if run.counts.retry_at is not None and run.starting_digest not in {"", run.digest} and not paused:
                run.clear_counts()  # its settings were changed, so the earlier failures no longer count
            due += [at for at in (run.counts.restart_at, run.counts.retry_at) if at is not None and at > now]
        return due

    def _next_command(
        self,
        spec: ResourceSpec,
        run: ResourceTracker,
        assignment: Assignment,
        now: float,
        *,
        ready: bool,
        must_stop: bool,
    ) -> Command | None:
        match run.state:
            case "offline" if ready:
                run.requested_state = "online"
                run.starting_digest = run.digest
                return BringOnline(self.spec_for_host(spec), assignment.number)
            case "failed" | "cannot_here" | "cannot_anywhere" if ready:
                run.requested_state, run.counts, run.starting_digest = (
                    "online",
                    restart_policy.counts_after_restart(run.counts, now),
                    run.digest,
                )
                return BringOnline(self.spec_for_host(spec), assignment.number, is_restart=True)
            case "starting" if must_stop:
                run.requested_state = "offline"
                return ForceOffline(spec.id, assignment.number)
            case "online" if must_stop:
                run.requested_state = "offline"
                if assignment.phase == "run":
                    return TakeOffline(spec.id, assignment.number, "request")
                return TakeOffline(spec.id, assignment.number, assignment.cause, assignment.to)
            case _:
                return None


def _with_promotion(command: Command, promotions: Mapping[str, Promotion | None]) -> Command:
    if isinstance(command, BringOnline) and command.spec.id in promotions:
        return replace(command, promotion=promotions[command.spec.id])
    return command


def _due(run: ResourceTracker, now: float) -> bool:
    return run.counts.restart_at is not None and now >= run.counts.restart_at
