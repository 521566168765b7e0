"""Define tags that identify the purpose of each of the daemon's etcd requests. Rule numbers refer to design §4.

A tag routes the request's outcome to its handler. At most one request per tag is in flight.
"""

from __future__ import annotations

from quorate.model.base import LocalValue
from quorate.model.keys import StatusKind


class RequestJoin(LocalValue):
    """Tag of the etcd write that asks the coordinator to admit this node (design §4, rule 11)."""


class DeclareSelfDown(LocalValue):
    """Tag of the etcd write by which this node declares itself down, so that its groups can fail over."""


class RenewLease(LocalValue):
    """Tag of the etcd read that renews this node's lease and coordinator role (design §4, rules 3 and 4)."""


class ClearSuspicion(LocalValue):
    """Tag of the etcd write by which a node suspected to be down shows that it is alive (design §4, rule 3)."""


class RecordLeaseTimes(LocalValue):
    """Tag of the etcd write that stores this node's lease and self-fencing times in its member record."""


class TakeCoordinatorRole(LocalValue):
    """Tag of the etcd write that makes this node, or its chosen successor, the coordinator (design §4, rule 12)."""


class SuspectNode(LocalValue):
    """Tag of the etcd write that marks a node as suspected to be down (design §4, rule 5)."""

    node: int


class DeclareDown(LocalValue):
    """Tag of the etcd write that declares a node down (design §4, rule 7)."""

    node: int


class CancelDeclareDown(LocalValue):
    """Tag of the etcd write that cancels an in-doubt node-down transaction, so it cannot commit late."""

    node: int


class AdmitNode(LocalValue):
    """Tag of the etcd write that admits a joining node to the cluster (design §4, rule 11)."""

    node: int


class WithdrawAdmission(LocalValue):
    """Tag of the etcd write that cancels an in-doubt admission of a node, so it cannot commit late."""

    node: int


class SuspectOldCoordinator(LocalValue):
    """Tag of the etcd write that marks the previous coordinator as suspected, before cluster formation."""

    incarnation: str


class FormCluster(LocalValue):
    """Tag of the etcd write that forms the cluster, with this node as coordinator (design §4, rule 13)."""


class CancelFormCluster(LocalValue):
    """Tag of the etcd write that cancels an in-doubt cluster formation, so it cannot commit late."""


MembershipPurpose = (
    RequestJoin
    | DeclareSelfDown
    | RenewLease
    | ClearSuspicion
    | RecordLeaseTimes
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
    """Tag of the coordinator's etcd write that assigns groups to nodes."""


class CountFailures(LocalValue):
    """Tag of the coordinator's etcd write that counts node failures, to decide on quarantine."""


class RecordWatchdogResets(LocalValue):
    """Tag of the coordinator's etcd write that records that watchdogs have reset lost nodes."""


class ReportGroups(LocalValue):
    """Tag of the etcd write that reports the states of the groups on this node."""


class ReportReplica(LocalValue):
    """Tag of the etcd write that reports this node's replication status for a resource."""

    resource: str


class ReportNode(LocalValue):
    """Tag of the etcd write that updates one of this node's status records."""

    kind: StatusKind


class ClearStoppingFlag(LocalValue):
    """Tag of the etcd write that clears the request to shut this node down."""


Purpose = (
    MembershipPurpose
    | AssignGroups
    | CountFailures
    | RecordWatchdogResets
    | ReportGroups
    | ReportReplica
    | ReportNode
    | ClearStoppingFlag
)
