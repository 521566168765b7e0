"""Define the outputs of the service's decisions. `node.service` and the simulator execute these outputs."""

from __future__ import annotations

from quorate.core.authority.messages import Order, Renewal, SuspendLimits
from quorate.core.authority.step_context import Note, Request
from quorate.core.group_run import Command
from quorate.core.replication.adoption import Adopt
from quorate.core.replication.durability import UseSetting
from quorate.core.replication.replica import Close, Create, Follow, Open, Rebuild, Seal
from quorate.model.base import LocalValue
from quorate.model.resources.workload import Assignment, ResourceSpec
from quorate.wire.host_names import OWN_PREFIX

SHARED = "shared"
"""The name of the host in which resources run together."""


class StoreRequest(LocalValue):
    """Asks the caller to execute a request to the database, and to call `outcome` with the same `id`."""

    id: int
    request: Request
    patience: int = 1
    """The factor for the time limit of a transaction. It grows while the database answers too late."""


class HostCommand(LocalValue):
    """Asks the caller to send a command to the host of a resource of the group."""

    group: str
    command: Command


class ReplicaOrder(LocalValue):
    """Asks the caller to tell the host of a replicated resource what its replica must do now."""

    spec: ResourceSpec
    step: Open | Close | Seal | Follow | Rebuild | Create | Adopt | UseSetting
    number: int = 0
    """If the step tells the primary to use another setting: the number by which its confirmation is recognised."""


class Prepare(LocalValue):
    """Asks the caller to tell the resource hosts that a group may soon come online on this node."""

    group: str


class NeedHost(LocalValue):
    """Asks the caller to connect to a host that runs only one resource and has not reported yet."""

    host: str


class Settled(LocalValue):
    """Reports that a group of this node has reached its desired state (`online` is True), or has left this state."""

    group: str
    online: bool


class Decided(LocalValue):
    """Reports that the coordinator requests an assignment, for the log and for explanations."""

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
    | Settled
    | Note
    | Decided
)


def host_of(spec: ResourceSpec) -> str:
    """Return the name of the host in which a resource runs."""
    return own_host_of(spec) if spec.separate_monitor else SHARED


def own_host_of(spec: ResourceSpec) -> str:
    """Return the name of the host that runs only this resource while `separate_monitor` is set."""
    return f"{OWN_PREFIX}{spec.id[:8]}"
