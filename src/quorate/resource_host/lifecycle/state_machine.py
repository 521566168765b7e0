"""The lifecycle state machine of one resource.

`step` is a pure function that returns the new state and the effects, which `resource_host.lifecycle.instance` executes.
Online and offline requests are not queued: the latest one wins. In the table, `online`, `offline` and `terminate` are
methods of the resource type, and "defer" means that the request is executed after the running method returns.

    phase        what runs     online requested       offline requested          terminate, failure, lease expiry
    OFFLINE      nothing       call online: STARTING  stay                       stay
    STARTING     `online`      stay                   TERMINATING, then OFFLINE  TERMINATING
    ONLINE       the resource  stay                   call offline: STOPPING     TERMINATING
    STOPPING     `offline`     defer                  stay                       TERMINATING
    TERMINATING  `terminate`   defer                  stay                       stay

FAILED and OFFLINE are reported only when all programs and addresses of the resource are gone. Until then, the reported
state is STOPPING, or UNABLE_TO_STOP if `terminate` keeps failing.

The pending timeout limits the time between two reports of progress, not the whole start or stop. Health checks run only
while the resource is ONLINE, one at a time. A failed `looks_alive` calls `is_alive` at once, and only that decides.
"""

from __future__ import annotations

from typing import Final, assert_never

from quorate.model.base import replace
from quorate.resource_host.lifecycle.phases import (
    CallOffline,
    CallOnline,
    CallReturned,
    CallTerminate,
    CheckReturned,
    Event,
    FailureCleared,
    FailureReported,
    FailureSuspected,
    HealthCheckKind,
    LifecycleMethod,
    LifecycleState,
    MaintenanceChanged,
    OfflineRequested,
    OnlineRequested,
    Phase,
    ProgressReported,
    ReportState,
    ResourceLockChanged,
    RunHealthCheck,
    StateMachineState,
    StopFailed,
    TerminateRequested,
    Tick,
    TransitionResult,
)
from quorate.wire.host_channel import FailureKind, OfflineReason, ReportedState

TRANSIENT_FAILURE_MIN_UPTIME_S: Final = 5.0
"""The uptime after which a failure can count as transient. A resource that fails sooner serves no clients."""


def next_tick_time(resource: StateMachineState) -> float | None:
    """Return when the next event `Tick` is due for the resource, or None."""
    match resource.phase:
        case Phase.STARTING | Phase.STOPPING:
            return resource.last_progress_s + resource.intervals.pending_s
        case Phase.ONLINE:
            return min(resource.next_looks_alive_s, resource.next_is_alive_s) if resource.polling is None else None
        case Phase.OFFLINE | Phase.TERMINATING:
            return None
        case _ as unreachable:
            assert_never(unreachable)


def awaited_call(phase: Phase) -> LifecycleMethod | None:
    """Return the method of the resource type that must return before `phase` can end."""
    match phase:
        case Phase.STARTING:
            return LifecycleMethod.ONLINE
        case Phase.STOPPING:
            return LifecycleMethod.OFFLINE
        case Phase.TERMINATING:
            return LifecycleMethod.TERMINATE
        case Phase.OFFLINE | Phase.ONLINE:
            return None
        case _ as unreachable:
            assert_never(unreachable)


def step(resource: StateMachineState, event: Event, now_s: float) -> TransitionResult:
    """Return the resource's new state after an event, and the effects that the resource host must execute."""
    match event:
        case OnlineRequested():
            return _start_if_wanted(replace(resource, wanted_online=True), now_s)
        case OfflineRequested(reason):
            return _go_offline(replace(resource, wanted_online=False), reason, now_s)
        case TerminateRequested(detail):
            outcome = LifecycleState(ReportedState.OFFLINE, detail)
            resource = replace(resource, wanted_online=False)
            return (
                (resource, (ReportState(),))
                if resource.phase is Phase.OFFLINE
                else _terminate(resource, outcome, now_s)
            )
        case CallReturned(call, problem):
            return _call_returned(resource, problem, now_s) if call is awaited_call(resource.phase) else (resource, ())
        case StopFailed(detail):
            return _stop_failed(resource, detail, now_s)
        case ProgressReported(detail, number):
            return _progress_reported(resource, detail, number, now_s)
        case FailureReported(kind, detail):
            return _failure_reported(resource, kind, detail, now_s)
        case FailureSuspected():
            return _failure_suspected(resource)
        case FailureCleared():
            return _failure_cleared(resource)
        case ResourceLockChanged(reason):
            return _lock_changed(resource, reason)
        case MaintenanceChanged(on):
            return _maintenance_changed(resource, now_s, on=on)
        case CheckReturned():
            return _check_returned(resource, event, now_s)
        case Tick():
            return _tick(resource, now_s)
        case _ as unreachable:
            assert_never(unreachable)


def _stop_failed(resource: StateMachineState, detail: str, now_s: float) -> TransitionResult:
    if resource.phase is not Phase.TERMINATING or resource.reported.state is ReportedState.UNABLE_TO_STOP:
        return resource, ()
    return _with_status(resource, LifecycleState(ReportedState.UNABLE_TO_STOP, detail), now_s), (ReportState(),)


def _progress_reported(resource: StateMachineState, detail: str, number: int, now_s: float) -> TransitionResult:
    if resource.phase not in (Phase.STARTING, Phase.STOPPING) or (detail, number) == resource.last_report:
        return resource, ()
    resource = replace(resource, last_report=(detail, number), reported=replace(resource.reported, detail=detail))
    return replace(resource, checkpoint=resource.checkpoint + 1, last_progress_s=now_s), (ReportState(),)


def _failure_cleared(resource: StateMachineState) -> TransitionResult:
    if resource.phase is not Phase.ONLINE or resource.reported.failure is None:
        return resource, ()
    return replace(resource, reported=LifecycleState(ReportedState.ONLINE)), (ReportState(),)


def _lock_changed(resource: StateMachineState, reason: str) -> TransitionResult:
    if resource.phase is Phase.OFFLINE or resource.locked == reason:
        return resource, ()
    return replace(resource, locked=reason), (ReportState(),)


def _with_status(resource: StateMachineState, reported: LifecycleState, now_s: float) -> StateMachineState:
    return replace(resource, reported=reported, since_s=now_s, checkpoint=0, last_progress_s=now_s, last_report=None)


def _start_if_wanted(resource: StateMachineState, now_s: float) -> TransitionResult:
    if resource.phase is Phase.OFFLINE and resource.wanted_online:
        reported = LifecycleState(ReportedState.STARTING, "coming online")
        resource = replace(resource, phase=Phase.STARTING, early_failure=None, suspected=False)
        return _with_status(resource, reported, now_s), (ReportState(), CallOnline())
    return resource, (ReportState(),)


def _go_offline(resource: StateMachineState, reason: OfflineReason, now_s: float) -> TransitionResult:
    match resource.phase:
        case Phase.ONLINE:
            reported = LifecycleState(ReportedState.STOPPING, f"going offline: {reason.value}")
            return _with_status(replace(resource, phase=Phase.STOPPING), reported, now_s), (
                ReportState(),
                CallOffline(reason),
            )
        case Phase.STARTING:
            return _terminate(resource, LifecycleState(ReportedState.OFFLINE, "stopped while coming online"), now_s)
        case Phase.OFFLINE:
            # An offline request to a failed resource succeeds.
            if resource.reported.state is not ReportedState.OFFLINE:
                resource = _with_status(resource, LifecycleState(ReportedState.OFFLINE), now_s)
            return resource, (ReportState(),)
        case Phase.STOPPING:
            return resource, (ReportState(),)
        case Phase.TERMINATING:
            return replace(resource, outcome=LifecycleState(ReportedState.OFFLINE, resource.outcome.detail)), (
                ReportState(),
            )
        case _ as unreachable:
            assert_never(unreachable)


def _terminate(resource: StateMachineState, outcome: LifecycleState, now_s: float) -> TransitionResult:
    if resource.phase is Phase.TERMINATING:
        return resource, (ReportState(),)
    reported = LifecycleState(ReportedState.STOPPING, f"ending: {outcome.detail}")
    resource = replace(resource, phase=Phase.TERMINATING, outcome=outcome, polling=None)
    return _with_status(resource, reported, now_s), (ReportState(), CallTerminate())


def _call_returned(resource: StateMachineState, problem: LifecycleState | None, now_s: float) -> TransitionResult:
    match resource.phase:
        case Phase.STARTING if problem is None and resource.early_failure is None:
            resource = replace(
                resource,
                phase=Phase.ONLINE,
                polling=None,
                next_looks_alive_s=now_s + resource.intervals.looks_alive_s,
                next_is_alive_s=now_s if resource.suspected else now_s + resource.intervals.is_alive_s,
                suspected=False,
            )
            return _with_status(resource, LifecycleState(ReportedState.ONLINE), now_s), (ReportState(),)
        case Phase.STARTING:
            # The resource host must not retry a failed start. The resource's restart policy decides.
            outcome = problem or resource.early_failure or LifecycleState(ReportedState.FAILED)
            return _terminate(replace(resource, wanted_online=False), outcome, now_s)
        case Phase.STOPPING if problem is None:
            stopped = replace(resource, phase=Phase.OFFLINE, locked="", maintained=False)
            return _start_if_wanted(_with_status(stopped, LifecycleState(ReportedState.OFFLINE), now_s), now_s)
        case Phase.STOPPING:
            detail = problem.detail if problem else ""
            return _terminate(
                resource, LifecycleState(ReportedState.OFFLINE, f"killed, because it did not stop: {detail}"), now_s
            )
        case Phase.TERMINATING:
            return _start_if_wanted(
                _with_status(
                    replace(resource, phase=Phase.OFFLINE, locked="", maintained=False), resource.outcome, now_s
                ),
                now_s,
            )
        case Phase.OFFLINE | Phase.ONLINE:
            return resource, ()
        case _ as unreachable:
            assert_never(unreachable)


def _failure_reported(resource: StateMachineState, kind: FailureKind, detail: str, now_s: float) -> TransitionResult:
    if kind is FailureKind.TRANSIENT and (
        resource.phase is not Phase.ONLINE or now_s < resource.since_s + TRANSIENT_FAILURE_MIN_UPTIME_S
    ):
        kind = FailureKind.GENERAL
    if resource.phase is Phase.STARTING and kind is not FailureKind.EMBEDDED:
        return replace(resource, early_failure=LifecycleState(ReportedState.FAILED, detail, kind)), ()
    if resource.phase is not Phase.ONLINE:
        return resource, ()
    if kind is FailureKind.EMBEDDED:
        return replace(resource, reported=LifecycleState(ReportedState.ONLINE, detail, kind)), (ReportState(),)
    if resource.maintained:
        return _ignore_failure(resource, detail)
    return _terminate(replace(resource, wanted_online=False), LifecycleState(ReportedState.FAILED, detail, kind), now_s)


def _failure_suspected(resource: StateMachineState) -> TransitionResult:
    """React to a suspected failure of the resource by starting a health check (`is_alive`).

    If a check is already running, queue another one, because the running check may have begun before the failure.
    """
    if resource.phase is Phase.STARTING or (
        resource.phase is Phase.ONLINE and resource.polling is HealthCheckKind.IS_ALIVE
    ):
        return replace(resource, suspected=True), ()
    if resource.phase is not Phase.ONLINE:
        return resource, ()
    return replace(resource, polling=HealthCheckKind.IS_ALIVE), (RunHealthCheck(HealthCheckKind.IS_ALIVE),)


def _check_returned(resource: StateMachineState, result: CheckReturned, now_s: float) -> TransitionResult:
    if resource.phase is not Phase.ONLINE or resource.polling is not result.poll:
        return resource, ()
    looks_alive_s = now_s + resource.intervals.looks_alive_s
    match result.poll:
        case HealthCheckKind.LOOKS_ALIVE if result.alive:
            return replace(resource, polling=None, next_looks_alive_s=looks_alive_s), ()
        case HealthCheckKind.LOOKS_ALIVE:
            return replace(resource, polling=HealthCheckKind.IS_ALIVE), (RunHealthCheck(HealthCheckKind.IS_ALIVE),)
        case HealthCheckKind.IS_ALIVE if resource.suspected and result.alive:
            return replace(resource, suspected=False), (RunHealthCheck(HealthCheckKind.IS_ALIVE),)
        case HealthCheckKind.IS_ALIVE if result.alive or resource.maintained:
            is_alive_s = now_s + resource.intervals.is_alive_s
            resource = replace(resource, polling=None, next_looks_alive_s=looks_alive_s, next_is_alive_s=is_alive_s)
            return _ignore_failure(resource, "" if result.alive else result.detail or "the health check failed")
        case HealthCheckKind.IS_ALIVE:
            outcome = LifecycleState(
                ReportedState.FAILED, result.detail or "the health check failed", FailureKind.GENERAL
            )
            return _terminate(replace(resource, wanted_online=False), outcome, now_s)
        case _ as unreachable:
            assert_never(unreachable)


def _maintenance_changed(resource: StateMachineState, now_s: float, *, on: bool) -> TransitionResult:
    if resource.maintained == on:
        return resource, ()
    resource = replace(resource, maintained=on)
    if on or resource.phase is not Phase.ONLINE:
        return resource, (ReportState(),)
    if resource.reported.failure is None:
        resource = replace(resource, reported=LifecycleState(ReportedState.ONLINE))
    return replace(resource, next_is_alive_s=now_s), (ReportState(),)


def _ignore_failure(resource: StateMachineState, detail: str) -> TransitionResult:
    reported = LifecycleState(ReportedState.ONLINE, f"in maintenance, failure ignored: {detail}" if detail else "")
    if not resource.maintained or resource.reported.failure is not None or reported == resource.reported:
        return resource, ()
    return replace(resource, reported=reported), (ReportState(),)


def _tick(resource: StateMachineState, now_s: float) -> TransitionResult:
    due_s = next_tick_time(resource)
    if due_s is None or now_s < due_s:
        return resource, ()
    if resource.phase is Phase.ONLINE:
        # If both checks are due, only is-alive runs. A missed check is skipped.
        poll = HealthCheckKind.IS_ALIVE if now_s >= resource.next_is_alive_s else HealthCheckKind.LOOKS_ALIVE
        return replace(resource, polling=poll), (RunHealthCheck(poll),)
    silence = f"no progress for {resource.intervals.pending_s:g} s"
    if resource.phase is Phase.STARTING:
        outcome = LifecycleState(ReportedState.FAILED, f"{silence} while coming online", FailureKind.GENERAL)
        return _terminate(replace(resource, wanted_online=False), outcome, now_s)
    return _terminate(resource, LifecycleState(ReportedState.OFFLINE, f"killed: {silence} while going offline"), now_s)
