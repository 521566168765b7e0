"""Define the identifiers of the daemon's etcd requests, one class for each purpose.

The daemon uses the identifier to route an outcome to its handler. At most one request per identifier is in flight.
"""

from __future__ import annotations

from quorate.model.base import LocalValue
from quorate.model.keys import StatusKind


class RequestJoin(LocalValue):
    """Identifies the etcd request in which this node asks to join the cluster (design §4, rule 11)."""


class DeclareSelfDown(LocalValue):
    """Identifies the etcd request in which this node declares itself down, so its groups can fail over."""


class RenewLease(LocalValue):
    """Identifies the etcd read that renews this node's lease (design §4, rules 3 and 4)."""


class ClearSuspicion(LocalValue):
    """Identifies the etcd request in which this node refutes a suspicion that it is down."""


class RecordLeaseTimes(LocalValue):
    """Identifies the etcd request that stores this node's lease duration and self-fencing time."""


class RecordKeepsRunning(LocalValue):
    """Identifies the etcd request that stores whether this node keeps running without a lease."""


class TakeCoordinatorRole(LocalValue):
    """Identifies the etcd request that makes this node, or its chosen successor, the coordinator."""


class SuspectNode(LocalValue):
    """Identifies the etcd request that marks a node as suspected to be down (design §4, rule 5)."""

    node: int


class DeclareDown(LocalValue):
    """Identifies the etcd request that declares a node down (design §4, rule 7)."""

    node: int


class CancelDeclareDown(LocalValue):
    """Identifies the etcd request that prevents an in-doubt `DeclareDown` from committing late."""

    node: int


class AdmitNode(LocalValue):
    """Identifies the etcd request that admits a joining node to the cluster (design §4, rule 11)."""

    node: int


class WithdrawAdmission(LocalValue):
    """Identifies the etcd request that prevents an in-doubt `AdmitNode` from committing late."""

    node: int


class SuspectOldCoordinator(LocalValue):
    """Identifies the etcd request that marks the previous coordinator as suspected to be down."""

    incarnation: str


class FormCluster(LocalValue):
    """Identifies the etcd request that forms the cluster, with this node as coordinator."""


class CancelFormCluster(LocalValue):
    """Identifies the etcd request that prevents an in-doubt `FormCluster` from committing late."""


MembershipPurpose = (
    RequestJoin
    | DeclareSelfDown
    | RenewLease
    | ClearSuspicion
    | RecordLeaseTimes
    | RecordKeepsRunning
    | TakeCoordinatorRole
    | SuspectNode
    | DeclareDown
    | CancelDeclareDown
    | AdmitNode
    | WithdrawAdmission
    | SuspectOldCoordinator
    | FormCluster
    | CancelFormCluster
)
"""The tags of the etcd requests whose outcomes are routed to `Membership`."""


class AssignGroups(LocalValue):
    """Identifies the etcd request in which the coordinator assigns groups to nodes."""


class CountFailures(LocalValue):
    """Identifies the etcd request that updates the failure counts used to quarantine nodes."""


class RecordWatchdogResets(LocalValue):
    """Identifies the etcd request that records lost nodes as reset by their watchdogs."""


class ReportGroups(LocalValue):
    """Identifies the etcd request that reports the states of the groups on this node."""


class ReportReplica(LocalValue):
    """Identifies the etcd request that reports this node's replication status for a resource."""

    resource: str


class ReportNode(LocalValue):
    """Identifies the etcd request that updates one of this node's status records."""

    kind: StatusKind


class DeleteUnreadableStatus(LocalValue):
    """Identifies the etcd request that deletes one of this node's status records, because it cannot be decoded."""


class ClearStoppingFlag(LocalValue):
    """Identifies the etcd request that clears this node's shutdown flag."""


Purpose = (
    MembershipPurpose
    | AssignGroups
    | CountFailures
    | RecordWatchdogResets
    | ReportGroups
    | ReportReplica
    | ReportNode
    | DeleteUnreadableStatus
    | ClearStoppingFlag
)
