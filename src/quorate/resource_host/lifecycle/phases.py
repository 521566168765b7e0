"""The types of a resource's lifecycle state machine: states (phases), input events and output effects.

The transitions are in `resource_host.lifecycle.state_machine`.
"""

from __future__ import annotations

import enum

from quorate.model.base import LocalValue
from quorate.wire.host_channel import FailureKind, OfflineReason, ReportedState


class Phase(enum.Enum):
    """The phase of a resource in the resource host's lifecycle state machine."""

    OFFLINE = "offline"
    STARTING = "coming"
    ONLINE = "online"
    STOPPING = "going"
    TERMINATING = "ending"


class HealthCheckKind(enum.Enum):
    """The two health checks of a resource: looks-alive (quick) and is-alive (thorough)."""

    LOOKS_ALIVE = "looks_alive"
    IS_ALIVE = "is_alive"


class ResourceTimings(LocalValue):
    """A resource's health check intervals, and how long a start or stop may go without progress."""

    looks_alive_s: float
    is_alive_s: float
    pending_s: float


class LifecycleState(LocalValue):
    """The part of a resource's state that the resource host reports to the daemon."""

    state: ReportedState
    detail: str = ""
    failure: FailureKind | None = None


class StateMachineState(LocalValue):
    """The state of one resource's lifecycle state machine. Times are seconds since boot, minus time suspended."""

    intervals: ResourceTimings
    phase: Phase = Phase.OFFLINE
    wanted_online: bool = False
    reported: LifecycleState = LifecycleState(ReportedState.OFFLINE)
    since_s: float = 0.0
    checkpoint: int = 0
    last_progress_s: float = 0.0
    last_report: tuple[str, int] | None = None
    """The text and step number of the resource type's last progress report in this state."""
    polling: HealthCheckKind | None = None
    next_looks_alive_s: float = 0.0
    next_is_alive_s: float = 0.0
    outcome: LifecycleState = LifecycleState(ReportedState.OFFLINE)
    locked: str = ""
    """Why the resource type has locked the resource, or "". The lock ends when it goes offline."""
    maintained: bool = False
    """True if the resource is in maintenance: failed health checks are shown, but have no effect.

    Maintenance ends when the resource is offline.
    """
    suspected: bool = False
    """True if the type has reported a possible failure, and no is-alive check has started since."""
    early_failure: LifecycleState | None = None
    """A failure that the type reported while its `online` was still running, for example because a program exited."""


# Events ---------------------------------------------------------------------------------------------------------------


class OnlineRequested(LocalValue):
    """Event: the daemon requests that the resource come online."""


class OfflineRequested(LocalValue):
    """Event: the daemon requests that the resource go offline gracefully."""

    reason: OfflineReason


class TerminateRequested(LocalValue):
    """Event: the resource must be killed immediately, on command, lease expiry or resource host shutdown."""

    detail: str


class LifecycleMethod(enum.Enum):
    """The methods of a resource type that change a resource's state: online, offline and terminate."""

    ONLINE = "online"
    OFFLINE = "offline"
    TERMINATE = "terminate"


class CallReturned(LocalValue):
    """Event: a method of the resource type has returned. If it failed, `problem` says why.

    The state machine ignores this event unless the current phase is waiting for that method. For example, the return of
    a canceled `online` must not be mistaken for the end of `terminate`.
    """

    call: LifecycleMethod
    problem: LifecycleState | None = None


class StopFailed(LocalValue):
    """`terminate` has failed several times, so programs or addresses of the resource may be left.

    The resource host retries `terminate` until it succeeds.
    """

    detail: str


class ProgressReported(LocalValue):
    """Event: the resource type has reported progress of a start or stop. A repeated report is ignored."""

    detail: str
    step: int = 0


class FailureReported(LocalValue):
    """Event: the resource type reports that the resource has failed."""

    kind: FailureKind
    detail: str


class FailureSuspected(LocalValue):
    """Event: the resource type suspects a failure, which triggers an immediate is-alive health check."""


class FailureCleared(LocalValue):
    """Event: the resource type reports that an earlier non-fatal failure is resolved."""


class ResourceLockChanged(LocalValue):
    """Event: the resource type blocks start, stop and move requests. An empty `reason` lifts the block."""

    reason: str


class MaintenanceChanged(LocalValue):
    """Event: the resource enters or leaves maintenance mode. Leaving it triggers an immediate health check."""

    on: bool


class CheckReturned(LocalValue):
    """Event: a health check of the resource has finished."""

    poll: HealthCheckKind
    alive: bool
    detail: str = ""


class Tick(LocalValue):
    """Event: a timer has fired, so a health check or a timeout may be due."""


Event = (
    OnlineRequested
    | OfflineRequested
    | TerminateRequested
    | CallReturned
    | StopFailed
    | ProgressReported
    | FailureReported
    | FailureSuspected
    | FailureCleared
    | ResourceLockChanged
    | MaintenanceChanged
    | CheckReturned
    | Tick
)


# Effects --------------------------------------------------------------------------------------------------------------


class CallOnline(LocalValue):
    """Effect: call the resource type's `online`."""


class CallOffline(LocalValue):
    """Effect: call the resource type's `offline`."""

    reason: OfflineReason


class CallTerminate(LocalValue):
    """Effect: cancel the resource type's running calls, and then call its `terminate`."""


class RunHealthCheck(LocalValue):
    """Effect: start a health check."""

    poll: HealthCheckKind


class ReportState(LocalValue):
    """Effect: report the resource's state to the daemon."""


Effect = CallOnline | CallOffline | CallTerminate | RunHealthCheck | ReportState
TransitionResult = tuple[StateMachineState, tuple[Effect, ...]]
