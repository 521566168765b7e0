"""The commands and events that the daemon's state machine emits. The daemon or the simulator executes them."""

from __future__ import annotations

from quorate.core.authority.messages import RenewLease, SentinelDesiredState, SuspendLimits
from quorate.core.authority.step_context import Request, RuleLogEntry
from quorate.core.authority.watchdog_promise import WatchdogOrder
from quorate.core.group_run import Command
from quorate.core.replication.adoption import MakeDataAuthoritative
from quorate.core.replication.durability import ApplySyncSetting
from quorate.core.replication.replica import (
    CloseReplica,
    CreateInitialData,
    FollowPrimary,
    OpenReplica,
    RebuildReplica,
    RejectOldPrimary,
)
from quorate.model.base import LocalValue
from quorate.model.resources.workload import Assignment, ResourceSpec
from quorate.wire.host_names import DEDICATED_HOST_PREFIX

SHARED_HOST_NAME = "shared"
"""The name of the resource host that resources share by default."""


class StoreRequest(LocalValue):
    """An etcd request for the daemon to execute. Its result goes to `on_outcome` with the same `id`."""

    id: int
    request: Request
    timeout_factor: int = 1
    """The multiplier for the transaction's timeout. It grows while the store keeps timing out."""


class HostCommand(LocalValue):
    """A command for the daemon to send to the host process of one of a group's resources."""

    group: str
    command: Command


class ReplicaCommand(LocalValue):
    """A command for the local replica of a replicated resource, to be sent to its resource host process."""

    spec: ResourceSpec
    step: (
        OpenReplica
        | CloseReplica
        | RejectOldPrimary
        | FollowPrimary
        | RebuildReplica
        | CreateInitialData
        | MakeDataAuthoritative
        | ApplySyncSetting
    )
    number: int = 0
    """For a step that changes the primary's setting, the number that identifies its confirmation."""


class PrepareResources(LocalValue):
    """A hint that resources may soon start on this node, so that they can prepare."""

    specs: tuple[ResourceSpec, ...]


class ConnectToHost(LocalValue):
    """A command for the daemon: connect to a resource's dedicated host process to learn its state."""

    host: str


class GroupStateChanged(LocalValue):
    """An event: a group on this node has reached its desired state (`online` is True), or has left it."""

    group: str
    online: bool


class AssignmentDecided(LocalValue):
    """An event for the log: the coordinator has decided on a group's new assignment."""

    assignment: Assignment


Output = (
    SentinelDesiredState
    | RenewLease
    | SuspendLimits
    | WatchdogOrder
    | StoreRequest
    | HostCommand
    | ReplicaCommand
    | PrepareResources
    | ConnectToHost
    | GroupStateChanged
    | RuleLogEntry
    | AssignmentDecided
)


def resource_host_name(spec: ResourceSpec) -> str:
    """Return the name of the resource host process in which a resource runs."""
    return dedicated_host_name(spec) if spec.separate_monitor else SHARED_HOST_NAME


def dedicated_host_name(spec: ResourceSpec) -> str:
    """Return the name of the separate host process that this resource gets if `separate_monitor` is set."""
    return f"{DEDICATED_HOST_PREFIX}{spec.id[:8]}"
