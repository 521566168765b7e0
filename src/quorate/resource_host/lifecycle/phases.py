"""Define the phases, events and effects with which a resource host describes one resource (behaviours 04 §5).

`resource_host.lifecycle.state_machine` decides which effects follow from an event.
"""

from __future__ import annotations

import enum

from quorate.model.base import LocalValue
from quorate.wire.host_channel import FailureKind, OfflineReason, ReportedState


class Phase(enum.Enum):
    """What a resource is doing in its resource host. `state_machine` has a table of all phases."""

    OFFLINE = "offline"
    STARTING = "coming"
    ONLINE = "online"
    STOPPING = "going"
    TERMINATING = "ending"


class Poll(enum.Enum):
    """The two health checks of a resource: a quick one and a thorough one."""

    LOOKS_ALIVE = "looks_alive"
    IS_ALIVE = "is_alive"


class Intervals(LocalValue):
    """Seconds between health checks of a resource, and the longest time without progress during its start or stop."""

    looks_alive_s: float
    is_alive_s: float
    pending_s: float


class ResourceStatus(LocalValue):
    """The part of a resource's state that the resource host reports to the service."""

    state: ReportedState
    detail: str = ""
    failure: FailureKind | None = None


class HostedResource(LocalValue):
    """The state of one resource in its resource host. All times are boot times in seconds."""

    intervals: Intervals
    phase: Phase = Phase.OFFLINE
    wanted_online: bool = False
    shown: ResourceStatus = ResourceStatus(ReportedState.OFFLINE)
    since_s: float = 0.0
    checkpoint: int = 0
    silent_since_s: float = 0.0
    last_report: tuple[str, int] | None = None
    """The text and the step of the last report of progress in this state."""
    polling: Poll | None = None
    next_looks_alive_s: float = 0.0
    next_is_alive_s: float = 0.0
    outcome: ResourceStatus = ResourceStatus(ReportedState.OFFLINE)
    locked: str = ""
    """Why the resource type has locked the resource. Empty if the resource is not locked.

    The lock ends when the resource is offline (behaviours 03 §14.1: volatile).
    """
    maintained: bool = False
    """True if the resource is in maintenance: failed health checks are shown, but have no effect (behaviours 03 §14.2).

    Maintenance ends when the resource is offline.
    """
    suspected: bool = False
    """True if the resource type has reported a possible failure, and the thorough health check has not begun since
    then."""
    early_failure: ResourceStatus | None = None
    """A failure that the resource type reported while its `online` was still running, for example because a program
    ended."""


# Events ---------------------------------------------------------------------------------------------------------------


class OnlineWanted(LocalValue):
    """The service wants the resource to come online."""


class OfflineWanted(LocalValue):
    """The service wants the resource to go offline in the normal way."""

    reason: OfflineReason


class EndWanted(LocalValue):
    """The resource must end at once, because of a command, the end of the lease, or the end of the resource host."""

    detail: str


class Call(enum.Enum):
    """The functions of a resource type after which the resource is in another phase."""

    ONLINE = "online"
    OFFLINE = "offline"
    TERMINATE = "terminate"


class CallReturned(LocalValue):
    """A function of the resource type has returned. If the function failed, `problem` says why.

    The event is ignored if the function does not belong to the present phase. For example, a cancelled `online` may
    still return before `terminate` has begun. The return of a cancelled `online` does not mean that the resource has
    ended.
    """

    call: Call
    problem: ResourceStatus | None = None


class StopFailed(LocalValue):
    """`terminate` has failed several times, so programs or addresses of the resource may be left.

    The resource host calls `terminate` again until it succeeds.
    """

    detail: str


class Progress(LocalValue):
    """The resource type has reported progress while the resource is starting or stopping.

    A report that equals the last one is no progress.
    """

    detail: str
    step: int = 0


class FailureReported(LocalValue):
    """The resource type reports that the resource has failed."""

    kind: FailureKind
    detail: str


class Suspected(LocalValue):
    """The resource type reports that the resource may have failed. A thorough health check follows at once (C5)."""


class FailureCleared(LocalValue):
    """The resource type reports that an internal failure of the resource is over."""


class Locked(LocalValue):
    """The resource type locks the resource for the given reason, or unlocks it if the reason is empty."""

    reason: str


class MaintenanceChanged(LocalValue):
    """Maintenance of the resource begins or ends. When maintenance ends, the resource is checked at once."""

    on: bool


class CheckReturned(LocalValue):
    """A health check of the resource has returned its result."""

    poll: Poll
    alive: bool
    detail: str = ""


class Tick(LocalValue):
    """Time has passed, so that a health check or a time limit may be due."""


Event = (
    OnlineWanted
    | OfflineWanted
    | EndWanted
    | CallReturned
    | StopFailed
    | Progress
    | FailureReported
    | Suspected
    | FailureCleared
    | Locked
    | MaintenanceChanged
    | CheckReturned
    | Tick
)


# Effects --------------------------------------------------------------------------------------------------------------


class CallOnline(LocalValue):
    """Tells the resource host to call `online` of the resource type."""


class CallOffline(LocalValue):
    """Tells the resource host to call `offline` of the resource type."""

    reason: OfflineReason


class CallTerminate(LocalValue):
    """Tells the resource host to cancel the running functions of the resource type, and then to call `terminate`."""


class CallPoll(LocalValue):
    """Tells the resource host to start a health check."""

    poll: Poll


class Show(LocalValue):
    """Tells the resource host to report the state of the resource to the service."""


Effect = CallOnline | CallOffline | CallTerminate | CallPoll | Show
Step = tuple[HostedResource, tuple[Effect, ...]]
