"""Define the purposes of the daemon's requests to the store. The rules are those of design §4.

The purpose routes the outcome to its handler. At most one request per purpose is in flight.
"""

from __future__ import annotations

from quorate.model.base import LocalValue
from quorate.model.keys import StatusKind


class Join(LocalValue):
    """Asks the coordinator to admit this node (rule 11)."""


class WriteOwnEnd(LocalValue):
    """Records this node's own incarnation as down, so that its groups can start elsewhere (rules 3, 10 and 13)."""


class RenewLease(LocalValue):
    """Reads the records that prove the lease and the role of this node (rules 3 and 4)."""


class ClearSuspicion(LocalValue):
    """Removes the suspicion against this node, which proves that it is alive (rule 3)."""


class RecordLeaseTimes(LocalValue):
    """Writes this node's lease time and stop time to its member record, for others to wait on (rule 17)."""


class TakeOver(LocalValue):
    """Makes this node the coordinator, or the successor to which it hands the role (rule 12)."""


class Suspect(LocalValue):
    """Records the suspicion against a node (rule 5)."""

    node: int


class DeclareDown(LocalValue):
    """Declares a node down (rule 7)."""

    node: int


class SettleDeclaration(LocalValue):
    """Cancels a declaration with an unknown outcome, so that it cannot commit late (rule 8)."""

    node: int


class Admit(LocalValue):
    """Admits a node (rule 11)."""

    node: int


class WithdrawAdmission(LocalValue):
    """Cancels an admission with an unknown outcome, so that it cannot commit late (rule 8)."""

    node: int


class SuspectBeforeForming(LocalValue):
    """Records the suspicion against the previous coordinator, before this node forms the cluster (rule 13)."""

    incarnation: str


class Form(LocalValue):
    """Forms the cluster (rule 13)."""


class SettleForming(LocalValue):
    """Cancels a forming transaction with an unknown outcome, so that it cannot commit late (rule 8)."""


MembershipPurpose = (
    Join
    | WriteOwnEnd
    | RenewLease
    | ClearSuspicion
    | RecordLeaseTimes
    | TakeOver
    | Suspect
    | DeclareDown
    | SettleDeclaration
    | Admit
    | WithdrawAdmission
    | SuspectBeforeForming
    | Form
    | SettleForming
)
"""The purposes of the requests of `Membership`, which also gets their outcomes."""


class Assign(LocalValue):
    """Assigns groups to nodes, as the coordinator."""


class CountFailures(LocalValue):
    """Counts the failures of nodes for their quarantine, as the coordinator."""


class RecordResets(LocalValue):
    """Records that watchdogs have reset their machines, as the coordinator."""


class ReportGroups(LocalValue):
    """Reports the states of the groups on this node."""


class ReportReplica(LocalValue):
    """Writes what this node knows about the replicas of a resource."""

    resource: str


class ReportNode(LocalValue):
    """Writes a status record of this node."""

    kind: StatusKind


class ClearStopping(LocalValue):
    """Removes *stopping* from the intent of this node."""


Purpose = (
    MembershipPurpose
    | Assign
    | CountFailures
    | RecordResets
    | ReportGroups
    | ReportReplica
    | ReportNode
    | ClearStopping
)
