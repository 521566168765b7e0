"""Run one resource: feed events to its state machine, and call the resource type's methods accordingly.

`Instance.handle_event` passes an event to `state_machine.step`, and executes the returned effects, such as a call of
the type's `online` method. The result of that call becomes the next event.
"""

from __future__ import annotations

import asyncio
import contextlib
import itertools
from collections.abc import Awaitable, Callable, Coroutine, Iterator, Mapping
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, Protocol, assert_never, cast

from quorate.files.path_uses import PATH_USES_CHECKED_AT_START, unsafe_path_error
from quorate.model.base import replace
from quorate.model.resources.agents import is_ocf_agent_type
from quorate.model.resources.properties import PropertyApplyMode, PropertyValue
from quorate.model.resources.resource_type import UINT32_MAX, Manifest
from quorate.model.security.secret import Secret
from quorate.resource_host.facilities.bundle import Facilities
from quorate.resource_host.facilities.start_markers import AgentAction, StartMarkerStore
from quorate.resource_host.lifecycle import phases, state_machine
from quorate.resource_host.lifecycle.context import LOG_RATE_LIMIT, InstanceContext, ResourceHostProtocol
from quorate.resource_host.lifecycle.health_check import OUTAGE_RETRY_DELAY_S, PeriodicHealthCheck
from quorate.resource_host.lifecycle.program_reports import ProgramStatusTracker
from quorate.resource_host.lifecycle.replica import ReplicaRunner
from quorate.resource_host.lifecycle.terminator import ResourceTerminator
from quorate.resource_host.lifecycle.type_calls import INFINITE_TIMEOUT_S, ResourceTypeCaller
from quorate.resource_host.outages import OutageDetector
from quorate.resource_host.process_observer import ProcessObserver, ProcessWatch
from quorate.resource_host.type_code import RateLimiter, call_type_method, sanitize_report_text
from quorate.runtime.clock import boot_time_s, total_frozen_s, unfrozen_time_s
from quorate.runtime.disk_executor import DiskExecutor
from quorate.runtime.tasks import start_task
from quorate.runtime.threads import in_thread
from quorate.sdk.facilities import SHORT_FAULT_MS, FacilityError, HoldRefused
from quorate.sdk.replicated_type import Promotion, Replica, ReplicatedType
from quorate.sdk.resource_type import (
    CannotComeOnlineAnywhere,
    CannotComeOnlineHere,
    Json,
    LogLevel,
    MissingForNow,
    ResourceFailed,
    ResourceProblem,
    ResourceType,
    UnknownVerb,
)
from quorate.wire.host_channel import (
    ControlResponse,
    FailureKind,
    Open,
    ReplicaReport,
    ReportedState,
    StateReport,
    encode,
)

if TYPE_CHECKING:
    from quorate.resources.ocf.agent import OcfAgent

PROBE_INSTANCE_ID_SUFFIX: Final = "~"
"""Appended to the resource ID for a temporary instance that only probes or stops a stray OCF resource."""
Notification = tuple[str, Callable[[], Coroutine[Any, Any, None]]]
"""The name of a notification, for logs and timeouts, and the callback that delivers it."""
DISK_TIMEOUT_S: Final = 30.0
START_RETRY_DELAY_S: Final = 0.2


class ResourceHost(ResourceHostProtocol, Protocol):
    """The interface of the resource host process that an `Instance` uses."""

    start_notes: StartMarkerStore
    outages: OutageDetector
    process_observer: ProcessObserver

    def report(self, state: StateReport | ReplicaReport) -> None:
        """Send the state of a resource to every connected daemon."""
        ...

    def replica_file(self, resource_id: str) -> Path:
        """Return the path of the file with the persistent state of this node's replica of a resource."""
        ...

    def facilities(self, instance: Instance) -> Facilities:
        """Return the APIs with which a resource type starts programs, adds virtual IPs, mounts disks and so on."""
        ...

    def set_active(self, resource_id: str, *, active: bool) -> None:
        """Record whether any program or address of the resource may exist."""
        ...

    def handle_resume(self) -> None:
        """After this process is unfrozen, mark resources killed on lease expiry as terminated rather than failed."""
        ...

    def release_locks(self, instance: Instance) -> None:
        """Release the locks that the programs of a resource have taken."""
        ...

    async def register_side_effects(self, instance: Instance) -> None:
        """Tell the node's supervisor that this resource makes changes that killing its processes does not undo.

        Raises HoldRefused if the supervisor (the sentinel) refuses or does not respond.
        """
        ...

    async def release_side_effects(self, instance: Instance) -> None:
        """Tell the node's supervisor (the sentinel) that the resource has undone all its changes to this node."""
        ...


class Instance:
    """Runs one resource in a resource host, from `open` to `close`."""

    def __init__(
        self,
        spec: Open,
        kind: type[ResourceType],
        properties: Mapping[str, PropertyValue],
        resource_host: ResourceHost,
        *,
        is_probe_only: bool = False,
    ) -> None:
        self.is_probe_only = is_probe_only
        """True if this instance only probes or stops a resource that should not be running on this node."""
        self.resource_id = spec.resource_id + PROBE_INSTANCE_ID_SUFFIX * is_probe_only
        self.spec = spec
        self.properties = properties
        self.secrets: Mapping[str, Secret] = spec.secrets
        self.token = 0
        self.moves_to = ""
        """The node to which the group moved when the resource last went offline. Empty if the group stayed."""
        self.found = ""
        """Describes the resource's programs or addresses that were already active before the cluster started it
        here."""
        self.reports = ProgramStatusTracker()
        """What the programs of the resource have reported since the last start."""
        self._has_start_marker = False
        self._waits_for_network = self._disk_hangs = False
        self._probed_token = 0
        self._lost_network_token = 0
        """The group assignment number under which the resource lost its network. The next start does not wait for
        it."""
        self._resource_host = resource_host
        self._pending_properties: tuple[Mapping[str, PropertyValue], Mapping[str, Secret]] | None = None
        self.resource = phases.StateMachineState(
            _intervals(spec, kind), since_s=unfrozen_time_s(), maintained=spec.maintained
        )
        self._log_lines = RateLimiter(*LOG_RATE_LIMIT)
        self._facilities = facilities = resource_host.facilities(self)
        self._context = InstanceContext(self, resource_host, facilities)
        self._watch: ProcessWatch | None = None
        self._type = kind(self._context)
        self._calls = ResourceTypeCaller(
            self.resource_id, resource_host.calls, resource_host.log, spec.deadlock_timeout_ms
        )
        self._terminator = ResourceTerminator(
            self._type,
            self._calls,
            facilities.force_cleanup,
            partial(resource_host.log, self.resource_id),
        )
        self._paths = _PathSafetyChecker(kind.manifest)
        self._terminate_task: asyncio.Task[None] | None = None
        self._timer: asyncio.TimerHandle | None = None
        self._health_check = PeriodicHealthCheck(lambda: resource_host.report(self.state()), resource_host.outages)
        self._notification_task: asyncio.Task[None] | None = None
        """The task that delivers notifications to the resource type, in order.

        It is never canceled, because each notification must be delivered exactly once."""
        self.promotion: Promotion | None = None
        """The parameters for promoting this resource's replica. None for resources that are not replicated."""
        self.replica: ReplicaRunner | None = None
        self.offline_event = asyncio.Event()
        self.offline_event.set()

    @property
    def kind(self) -> type[ResourceType]:
        """Return the class of the resource type."""
        return type(self._type)

    def state(self) -> StateReport:
        """Return the state of the resource as it is sent to the daemon."""
        resource = self.resource
        is_transient = resource.reported.failure is FailureKind.TRANSIENT
        return StateReport(
            resource_id=self.resource_id,
            token=self.token,
            state=resource.reported.state,
            detail=resource.reported.detail,
            since_boot_s=resource.since_s + total_frozen_s(),
            checkpoint=resource.checkpoint,
            failure=FailureKind.GENERAL if is_transient else resource.reported.failure,
            is_transient=is_transient,
            locked=resource.locked,
            found=self.found,
            maintained=resource.maintained,
            check=self._health_check.result,
            waits_for_network=self._waits_for_network and self.is_primary,
            disk_hangs=self._disk_hangs,
            is_reserved=self._facilities.is_reserved(),
            waiting_properties=self._pending_property_names() if self.is_primary else (),
            processes=self._watch.result if self._watch is not None else None,
        )

    def _pending_property_names(self) -> tuple[str, ...]:
        properties, secrets = self._pending_properties or (self.properties, self.secrets)
        old, new = ({name: one.set_by for name, one in found.items()} for found in (self.secrets, secrets))
        changed = {name for name in old.keys() | new.keys() if old.get(name) != new.get(name)}
        return tuple(sorted(changed.union(name for name in properties if properties[name] != self.properties[name])))

    def report_network_wait(self, waits: bool) -> None:
        """Report to the daemon whether one of the resource's virtual IPs is waiting for its interface to return."""
        is_changed, self._waits_for_network = waits != self._waits_for_network, waits
        if is_changed and self.is_primary:
            self._resource_host.report(self.state())

    def report_disk_hang(self, hangs: bool) -> None:
        """Report whether a hung disk keeps the resource from stopping. If so, only a reboot stops its writes."""
        is_changed, self._disk_hangs = hangs != self._disk_hangs, hangs
        if is_changed:
            self._resource_host.report(self.state())

    def update_spec(self, spec: Open, properties: Mapping[str, PropertyValue]) -> None:
        """Apply a changed resource configuration.

        Health check intervals change immediately, and so do properties that the manifest marks as `AT_ONCE`. Other
        properties change after the resource's next stop. Notify the resource type if the resource's name, group or
        dependencies have changed.
        """
        notifications = tuple(_spec_change_notifications(self._type, self.spec, spec))
        if notifications:
            self._notification_task = start_task(
                self._notify_type(self._notification_task, notifications), f"tell {self.resource_id}"
            )
        live_properties = {
            one.name for one in self.kind.manifest.properties if one.takes_effect is PropertyApplyMode.AT_ONCE
        }
        if self._has_start_marker and spec != self.spec:
            with contextlib.suppress(OSError):  # a stop with outdated values fails, and reports that
                self._resource_host.start_notes.update(spec, live_properties)
        self.spec = spec
        self._update_replicas()
        self._calls.set_timeout(spec.deadlock_timeout_ms)
        self.resource = replace(self.resource, intervals=_intervals(spec, self.kind))
        if self.resource.phase is phases.Phase.OFFLINE:
            self.properties, self.secrets = properties, spec.secrets
        else:
            self._pending_properties = properties, spec.secrets
            self.properties = {
                name: (properties if name in live_properties else self.properties)[name] for name in properties
            }
            self.secrets = {name: secret for name, secret in self.secrets.items() if name not in live_properties} | {
                name: secret for name, secret in spec.secrets.items() if name in live_properties
            }
        self.handle_event(phases.MaintenanceChanged(spec.maintained))

    def _update_replicas(self) -> None:
        if isinstance(self._type, ReplicatedType):
            self._type.replicas = tuple(
                Replica(node, address, self.spec.public_keys.get(node)) for node, address in self.spec.replicas.items()
            )

    def handle_event(self, event: phases.Event) -> None:
        """Pass an event to the resource's state machine, and execute the effects."""
        self._resource_host.handle_resume()
        self.resource, effects = state_machine.step(self.resource, event, unfrozen_time_s())
        if self.resource.reported.failure is FailureKind.NETWORK_LOSS:
            self._lost_network_token = self.token
        is_offline = self.resource.phase is phases.Phase.OFFLINE
        self.update_active()
        if self.resource.phase in (phases.Phase.STOPPING, phases.Phase.TERMINATING):
            self.reports.announce_stop()
        if is_offline:
            self._apply_pending_properties()  # a replica keeps running while its resource is offline
            self._reset_program_reports()
            self.offline_event.set()
        else:
            self.offline_event.clear()
        if self.resource.phase is phases.Phase.ONLINE and self.spec.health_check:
            self._health_check.run(self.spec, self._context.processes, self.resource.since_s)
        else:
            self._health_check.stop()
        self._watch_processes(on=self.resource.phase is phases.Phase.ONLINE)
        for effect in effects:
            self._execute(effect)
        self._set_timer()

    def _watch_processes(self, *, on: bool) -> None:
        if on and self._watch is None:
            self._watch = ProcessWatch(self._facilities.list_pids, lambda: self._resource_host.report(self.state()))
            self._resource_host.process_observer.add(self._watch)
        elif not on and self._watch is not None:
            self._resource_host.process_observer.remove(self._watch)
            self._watch = None

    async def open(self) -> None:
        """Call the resource type's `open` method. Its exceptions propagate."""
        self._update_replicas()
        async with self._calls.exclusive("open"):
            await call_type_method(self._type.open)
        if isinstance(self._type, ReplicatedType):
            file = self._resource_host.replica_file(self.resource_id)
            self.replica = ReplicaRunner(self.resource_id, self._type, file, self._calls, self)

    async def close(self, *, deleted: bool = False) -> None:
        """Terminate the resource if it is running, then call the resource type's `close` method.

        If `deleted` is True, call the type's `deleted` hook before `close`.
        """
        if self.resource.phase is not phases.Phase.OFFLINE:
            self.handle_event(phases.TerminateRequested("closed"))
            await self.offline_event.wait()
        if self.replica is not None:
            await self.terminate_standby()
            await self.replica.close()
        if self._timer is not None:
            self._timer.cancel()
        self._calls.interrupt()
        last = (("deleted", self._type.deleted),) if deleted else ()
        await self._notify_type(self._notification_task, (*last, ("close", self._type.close)))
        self._calls.close()

    async def search(self, action: AgentAction) -> str:
        """Probe for or stop a copy of the resource that runs outside the cluster's control, as `action` says.

        Return a description of what the probe found running, or "". The resource type's exceptions propagate.
        """
        try:
            if action == "undo":
                undo = partial(cast("OcfAgent", self._type).clean_up, may_use_disk=self.spec.may_use_disk)
                await self._calls.call("stop", undo)
                return ""
            found = await self._calls.call("probe", self._type.probe)
            if action == "stop if found":
                await self._calls.call("end found", self._type.end_found)
            return found
        finally:
            try:
                await self._calls.call("terminate", self._type.terminate)
                self._calls.close()
            finally:
                self._facilities.close_socket()

    @property
    def is_primary(self) -> bool:
        """True if the resource is online on this node. For a replicated resource, its replica is then the primary."""
        return self.resource.phase is phases.Phase.ONLINE

    def update_active(self) -> None:
        """Report to the process that hosts this resource whether the resource or its standby may be running."""
        stands_by = self.replica is not None and self.replica.is_running
        if not (active := self.resource.phase is not phases.Phase.OFFLINE or stands_by):
            self._facilities.close_socket()
        self._resource_host.set_active(self.resource_id, active=active)

    def log_replica_failure(self, name: str, problem: Exception) -> None:
        """Log that a call into the resource type has failed."""
        self.log(f"{name}: {sanitize_report_text(problem)}", level="warning")

    def report_replica(self, report: ReplicaReport) -> None:
        """Send the state of the resource's local replica to the daemon."""
        self._resource_host.report(report)

    async def terminate_standby(self) -> None:
        """Terminate the resource's local replica if it is running as a standby."""
        if self.replica is None or not self.replica.is_running or self.resource.phase is not phases.Phase.OFFLINE:
            return
        await self._terminator.run(self._may_force, partial(self.log, level="error"))
        self.replica.ended()
        self.update_active()

    async def _notify_type(self, previous: asyncio.Task[None] | None, notifications: tuple[Notification, ...]) -> None:
        if previous is not None:
            await previous
        for name, call in notifications:
            async with self._calls.exclusive(name):
                try:
                    await call_type_method(call)
                except Exception:  # noqa: BLE001 - the type's fault must not stop the host, and changes nothing
                    self._calls.log_traceback(name)

    def prepare(self) -> None:
        """Queue a call of the resource type's `prepare` hook. The call is skipped unless the resource is offline."""
        self._calls.spawn("prepare", self._prepare())

    def control(self, request_id: int, verb: str, body: Json, respond: Callable[[ControlResponse], None]) -> None:
        """Run the resource type's custom operation `verb` in the background, and pass the result to `respond`."""
        self._calls.spawn("control", self._control(request_id, verb, body, respond))

    def log(self, text: str, *, level: LogLevel = "info") -> None:
        """Write one line about the resource to the cluster log."""
        if self._log_lines.allow():
            self._resource_host.log(self.resource_id, level, sanitize_report_text(text))
            if self._log_lines.is_last:
                message = (
                    f"more than {LOG_RATE_LIMIT[0]} log lines in {LOG_RATE_LIMIT[1]:g} s: the next ones are dropped"
                )
                self._resource_host.log(self.resource_id, "warning", message)

    def _apply_pending_properties(self) -> None:
        if self._pending_properties is not None:
            (self.properties, self.secrets), self._pending_properties = self._pending_properties, None

    def _reset_program_reports(self) -> None:
        if self.reports.uses_locks:
            self._resource_host.release_locks(self)
        self.reports = ProgramStatusTracker()

    def _execute(self, effect: phases.Effect) -> None:
        match effect:
            case phases.ReportState():
                self._resource_host.report(self.state())
            case phases.CallOnline():
                self._reset_program_reports()
                self._apply_pending_properties()
                start = self._come_online
                # If the start does not wait, the group continues with another alternative, or on another node.
                if not self.spec.is_alternative and self._lost_network_token != self.token:
                    start = partial(start_with_retry, start, self._context.report_progress)
                self._lost_network_token = 0
                self._calls.spawn(
                    "online", self._run_transition(phases.LifecycleMethod.ONLINE, start, ReportedState.FAILED)
                )
            case phases.CallOffline():
                self._calls.spawn(
                    "offline",
                    self._run_transition(phases.LifecycleMethod.OFFLINE, self._go_offline, ReportedState.OFFLINE),
                )
            case phases.CallTerminate():
                self._terminate_task = start_task(self._terminate(), f"terminate {self.resource_id}")
            case phases.RunHealthCheck(poll):
                self._calls.spawn(poll.value, self._poll(poll))
            case _ as unreachable:
                assert_never(unreachable)

    async def _run_transition(
        self, which: phases.LifecycleMethod, call: Callable[[], Coroutine[Any, Any, None]], failed: ReportedState
    ) -> None:
        name = which.value
        problem: phases.LifecycleState | None = None
        async with self._calls.exclusive(name, pending=True):
            try:
                await call_type_method(call)
            except CannotComeOnlineAnywhere as cause:
                problem = phases.LifecycleState(ReportedState.CANNOT_ANYWHERE, sanitize_report_text(cause))
            except (CannotComeOnlineHere, HoldRefused) as cause:
                problem = phases.LifecycleState(ReportedState.CANNOT_HERE, sanitize_report_text(cause))
            except (ResourceProblem, FacilityError) as cause:
                problem = phases.LifecycleState(failed, sanitize_report_text(cause), FailureKind.GENERAL)
            except Exception as cause:  # noqa: BLE001 - a type may raise anything
                self._calls.log_traceback(name)
                problem = phases.LifecycleState(
                    failed, sanitize_report_text(f"{name} raised {cause!r}"), FailureKind.GENERAL
                )
        if problem is not None:
            self.log(f"{name} failed: {problem.detail}", level="warning")
        self.handle_event(phases.CallReturned(which, problem))

    async def _come_online(self) -> None:
        """Bring the resource online. Before the group's first start on this node, probe for a running copy.

        If the probe finds one, the property `already_running_action` decides whether to stop that copy first, take it
        over, or fail.
        """
        token = self.token
        if self._probed_token != token:
            await self._context.register_secrets()  # the command line of a program that is found may contain a secret
            self.found, found = "", await self._probe()
            if found:
                self._context.report_found(found)
                if self.spec.already_running_action == "fail":
                    # The resource must not start on other nodes either, because it would then run twice.
                    raise CannotComeOnlineAnywhere(
                        f"it is already running on this node, but the cluster did not start it: {found}"
                    )
                if self.spec.already_running_action == "adopt" and self.kind.manifest.can_adopt:
                    await self._resource_host.register_side_effects(self)
                    await call_type_method(self._type.adopt)
                    self._probed_token = token
                    return
                await call_type_method(self._type.end_found)
            self._probed_token = token
        await self._paths.require_safe(self.properties)
        await self._write_start_marker()  # first, because the sentinel needs it to stop what is registered
        await self._resource_host.register_side_effects(self)
        if self.replica is None:
            await call_type_method(self._type.online)
        elif self.promotion is None:
            raise ResourceFailed("the cluster has not chosen this replica as primary")
        else:
            await self.replica.promote(self.promotion, token, partial(call_type_method, self._type.online))

    async def _write_start_marker(self) -> None:
        if not is_ocf_agent_type(self.spec.type_name):
            return
        notes, self._has_start_marker = self._resource_host.start_notes, True
        try:
            await in_thread(notes.write, self.spec, self.token, changes_more=self.kind.manifest.changes_more)
        except OSError as problem:  # a full disk must not prevent a failover
            self.log(f"after a crash, the cluster will not know that it ran here: {problem}", level="warning")

    def _delete_start_marker(self) -> None:
        if self._has_start_marker:
            self._has_start_marker = False
            self._resource_host.start_notes.delete(self.resource_id)

    async def _go_offline(self) -> None:
        await call_type_method(self._type.offline)
        if self.replica is not None:
            await self.replica.on_primary_stopped()
        # The node may stop as soon as the resource is reported as offline, so notify the sentinel first.
        await self._resource_host.release_side_effects(self)
        self._delete_start_marker()

    async def _probe(self) -> str:
        try:
            return await call_type_method(self._type.probe)
        except ResourceProblem as doubt:  # do not start the resource if it may already be running
            if self.spec.already_running_action == "fail":
                raise CannotComeOnlineAnywhere(str(doubt)) from doubt
            raise
        except Exception:  # noqa: BLE001 - a type may raise anything; what cannot be looked for is not found
            self._calls.log_traceback("probe")
            return ""

    def _may_force(self) -> bool:
        return self.spec.end_by_force  # an administrator can allow it while the stop is failing

    async def _terminate(self) -> None:
        await self._terminator.run(self._may_force, lambda problem: self.handle_event(phases.StopFailed(problem)))
        await self._resource_host.release_side_effects(self)
        if self.kind.manifest.changes_more:  # other agents were only killed, and may have left files
            self._delete_start_marker()
        if self.replica is not None:
            self.replica.ended()
        self.handle_event(phases.CallReturned(phases.LifecycleMethod.TERMINATE))

    async def _poll(self, poll: phases.HealthCheckKind) -> None:
        check = self._type.looks_alive if poll is phases.HealthCheckKind.LOOKS_ALIVE else self._type.is_alive
        detail, before_s, began_s = "the thorough health check failed", total_frozen_s(), boot_time_s()
        async with self._calls.exclusive(poll.value):
            try:
                result: object = await call_type_method(check)
            except (ResourceProblem, FacilityError) as problem:
                alive, detail = False, sanitize_report_text(problem)
            except Exception as cause:  # noqa: BLE001 - a type may raise anything
                self._calls.log_traceback(poll.value)
                alive, detail = False, sanitize_report_text(f"{poll.value} raised {cause!r}")
            else:
                alive = result is True
                if not isinstance(result, bool):
                    detail = sanitize_report_text(f"{poll.value} returned {result!r}, and not True or False")
        if not alive and total_frozen_s() != before_s:  # a suspension has disturbed the check
            await self._poll(poll)
            return
        if not alive and self._resource_host.outages.may_have_affected(began_s):
            await asyncio.sleep(OUTAGE_RETRY_DELAY_S)
            if self.resource.phase is phases.Phase.ONLINE:
                self._calls.spawn(poll.value, self._poll(poll))
            return
        if not alive and poll is not phases.HealthCheckKind.LOOKS_ALIVE:
            self.log(f"{poll.value} failed: {detail}", level="warning")
        self.handle_event(phases.CheckReturned(poll, alive, detail))

    async def _prepare(self) -> None:
        async with self._calls.exclusive("prepare"):
            if self.resource.phase is not phases.Phase.OFFLINE:
                return
            try:
                await self._paths.require_safe(self.properties)
                await call_type_method(self._type.prepare)
            except Exception:  # noqa: BLE001 - a hint; what is wrong will show when it comes online
                self._calls.log_traceback("prepare")

    async def _control(
        self, request_id: int, verb: str, body: Json, respond: Callable[[ControlResponse], None]
    ) -> None:
        reply = ControlResponse(
            request_id, problem="the operation was interrupted, because the resource is being killed"
        )
        try:
            async with self._calls.exclusive(f"control {verb}"):
                reply = ControlResponse(request_id, await call_type_method(partial(self._type.control, verb, body)))
                encode(reply)  # raises if the result cannot be serialized
        except UnknownVerb:
            reply = ControlResponse(request_id, problem=f"resource type {self.spec.type_name} has no operation {verb}")
        except (ResourceProblem, FacilityError) as problem:
            reply = ControlResponse(request_id, problem=sanitize_report_text(problem))
        except Exception as problem:  # noqa: BLE001 - a type may raise anything
            self._calls.log_traceback(verb)
            reply = ControlResponse(request_id, problem=sanitize_report_text(repr(problem)))
        finally:
            respond(reply)

    def _set_timer(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
        due_s = state_machine.next_tick_time(self.resource)
        if due_s is not None:
            self._timer = asyncio.get_running_loop().call_later(max(due_s - unfrozen_time_s(), 0), self._tick)

    def _tick(self) -> None:
        self._timer = None
        self.handle_event(phases.Tick())


def _intervals(spec: Open, kind: type[ResourceType]) -> phases.ResourceTimings:
    pending_s = INFINITE_TIMEOUT_S if spec.pending_timeout_ms == UINT32_MAX else spec.pending_timeout_ms / 1000
    looks_alive_s = INFINITE_TIMEOUT_S if kind.manifest.watches_itself else spec.looks_alive_poll_interval_ms / 1000
    return phases.ResourceTimings(looks_alive_s, spec.is_alive_poll_interval_ms / 1000, pending_s)


# Notify a resource type that its resource's name, group or dependencies have changed.
def _spec_change_notifications(type_object: ResourceType, before: Open, now: Open) -> Iterator[Notification]:
    """Yield the notifications that a resource type gets when its resource's name, group or dependencies change."""
    if before.name != now.name:
        yield "renamed", partial(type_object.renamed, before.name)
    if before.group_id != now.group_id:
        yield "leaving group", partial(type_object.leaving_group, before.group)
        yield "joining group", partial(type_object.joining_group, now.group)
    for other in sorted(before.depends_on.keys() - now.depends_on.keys()):
        yield "dependency removed", partial(type_object.dependency_removed, other, before.depends_on[other])
    for other in sorted(now.depends_on.keys() - before.depends_on.keys()):
        yield "dependency added", partial(type_object.dependency_added, other, now.depends_on[other])


# Keep a resource type from using a path that an unprivileged user of this node can modify.
class _PathSafetyChecker:
    """Checks that no unprivileged user can modify the paths in a resource's properties."""

    def __init__(self, manifest: Manifest) -> None:
        self._definitions = manifest.properties
        self._disk = DiskExecutor("its disk", DISK_TIMEOUT_S)

    async def require_safe(self, values: Mapping[str, PropertyValue]) -> None:
        """Raise CannotComeOnlineHere if an unprivileged user of this node can modify a path in the properties."""
        if refusal := await unsafe_path_error(self._definitions, values, PATH_USES_CHECKED_AT_START, self._disk):
            raise CannotComeOnlineHere(refusal)


# Retry the start of a resource while something that it needs is temporarily missing.
async def start_with_retry(start: Callable[[], Awaitable[None]], report: Callable[[str, int], None]) -> None:
    """Call `start`, and retry while it raises the transient error MissingForNow, for up to `SHORT_FAULT_MS`."""
    clock = asyncio.get_running_loop()
    deadline_s = clock.time() + SHORT_FAULT_MS / 1000
    for attempt in itertools.count():
        try:
            return await start()
        except MissingForNow as problem:
            if clock.time() >= deadline_s:
                raise
            report(f"waiting: {problem}", attempt)
        await asyncio.sleep(min(START_RETRY_DELAY_S, deadline_s - clock.time()))
