"""The outputs of the daemon's decisions. `node.service` and the simulator execute them."""

from __future__ import annotations

from quorate.core.authority.messages import Order, Renewal, SuspendLimits
from quorate.core.authority.step_context import Request, RuleNote
from quorate.core.group_run import Command
from quorate.core.replication.adoption import Adopt
from quorate.core.replication.durability import UseSetting
from quorate.core.replication.replica import Close, Create, Follow, Open, Rebuild, Seal
from quorate.model.base import LocalValue
from quorate.model.resources.workload import Assignment, ResourceSpec
from quorate.wire.host_names import OWN_PREFIX

SHARED_HOST = "shared"
"""The name of the resource host that resources share by default."""


class StoreRequest(LocalValue):
    """An output: execute a store request, and call `outcome` with the same `id`."""

    id: int
    request: Request
    timeout_factor: int = 1
    """The multiplier for the transaction's timeout. It grows while the store keeps timing out."""


class HostCommand(LocalValue):
    """An output: send a command to the host of one of the group's resources."""

    group: str
    command: Command


class ReplicaOrder(LocalValue):
    """An output: send the next step for its replica to the host of a replicated resource."""

    spec: ResourceSpec
    step: Open | Close | Seal | Follow | Rebuild | Create | Adopt | UseSetting
    number: int = 0
    """For a step that changes the primary's setting, the number that identifies its confirmation."""


class Prepare(LocalValue):
    """An output: notify the resource hosts that a group may soon come online on this node."""

    group: str


class NeedHost(LocalValue):
    """An output: connect to a dedicated host that has not reported yet."""

    host: str


class GroupSettled(LocalValue):
    """An output: a group on this node has reached its desired state (`online` is True), or has left it."""

    group: str
    online: bool


class AssignmentDecided(LocalValue):
    """An output for the log and for explanations: the coordinator requests an assignment."""

    assignment: Assignment


Output = (
    Order
    | Renewal
    | SuspendLimits
    | StoreRequest
    | HostCommand
    | ReplicaOrder
    | Prepare
    | NeedHost
    | GroupSettled
    | RuleNote
    | AssignmentDecided
)


def host_of(spec: ResourceSpec) -> str:
    """Return the name of the host in which a resource runs."""
    return dedicated_host_of(spec) if spec.separate_monitor else SHARED_HOST


def dedicated_host_of(spec: ResourceSpec) -> str:
    """Return the name of the dedicated host that runs only this resource while `separate_monitor` is set."""
    return f"{OWN_PREFIX}{spec.id[:8]}"
