"""The membership records in etcd, which determine the nodes that may run groups (design §4).

`core.authority` has the rules for writing these records.
"""

from __future__ import annotations

from typing import Final, Literal

from quorate.model.base import Value
from quorate.model.cluster.versions import SoftwareInfo

MemberState = Literal["up", "down"]
AttestationKind = Literal["fenced", "confirmed"]
StopProof = Literal["lease_over", "watchdog", "released", "ended", "fenced", "confirmed", ""]


class CoordinatorRecord(Value, frozen=True, kw_only=True):
    """Which node is the coordinator (the cluster's leader). `epoch` increases with each new coordinator."""

    node: int
    epoch: int
    has_formed: bool = False
    """True if the coordinator formed the cluster; False if it took the role over in a running cluster."""
    machine_kept_running: bool = False
    """True if the coordinator formed the cluster, and its machine had not restarted since the node was last up. Such a
    start of the cluster is not a cold start."""


class ClusterFormationRecord(Value, frozen=True, kw_only=True):
    """When the cluster was last formed, and which nodes were expected to join it.

    The record affects how groups are started after a cold start of the cluster.
    """

    epoch: int
    at_s: float
    """The wall time of the node that formed the cluster, in seconds."""
    expected_nodes: tuple[int, ...] = ()
    """The nodes that are expected to return, because they were up before, or all nodes had left cleanly."""
    machine_kept_running: bool = False
    """True if the forming node's machine had not rebooted since the node was last up, so it had only lost its lease."""


class PowerOffAttestation(Value, frozen=True, kw_only=True):
    """A confirmation, by an operator or a fence device, that an unreachable node is powered off.

    If the node is in fact alive, it deletes its `SuspicionRecord`, which holds this confirmation (design §4, rule 10).
    """

    kind: AttestationKind
    by: str
    """The name of the operator or of the fence device."""
    at: str
    """The wall time of the statement. Informational only."""
    reason: str = ""
    on_request: bool = False
    """True if an operator has requested the fencing."""

    @property
    def is_from_operator(self) -> bool:
        """True if this proof also counts while automatic failover is suspended."""
        return self.kind == "confirmed" or self.on_request


PLAUSIBLE_SUSPICION_AGE_S: Final = 15.0


class SuspicionRecord(Value, frozen=True, kw_only=True):
    """The record that a node is suspected of failure because its heartbeats are missing."""

    id: str
    author: int
    """The number of the node that suspects this node."""
    epoch: int
    must_leave: bool = False
    """True if the node must leave the cluster even if it is alive. Then the node does not clear the suspicion."""
    attestation: PowerOffAttestation | None = None
    silent_ms: int = 0
    """How long the node had been unreachable when it was suspected. Informational only (`core.incidents`)."""
    at_s: float = 0.0
    """The author's wall-clock time when it sent this record; 0.0 if unknown. Informational only."""

    def age_s(self, observer: int, wall_s: float, *, is_first_read: bool) -> float:
        """Return how long ago the record was sent; 0.0 for any node but its author, whose clock may differ.

        Without a majority, etcd can keep the write for hours before it commits it. A daemon that finds the record in
        its first read has not seen it arrive, so it believes another node's clock if the age is plausible.
        """
        age_s = max(0.0, wall_s - self.at_s) if self.at_s else 0.0
        return age_s if observer == self.author or (is_first_read and age_s <= PLAUSIBLE_SUSPICION_AGE_S) else 0.0


class MemberRecord(Value, frozen=True, kw_only=True):
    """A node's membership record: up or down. For a down node, it includes the proof that it stopped."""

    node: int
    state: MemberState
    incarnation: str
    suspicion: SuspicionRecord | None = None
    proof: StopProof = ""
    attestation: PowerOffAttestation | None = None
    """The statement that the node is off, if the proof is *fenced* or *confirmed*."""
    boot_id: str = ""
    at_s: float = 0.0
    """The wall time in seconds at which the node went up or down, on the writer's clock. No lease depends on
    it. 0.0 means unknown."""
    stopped_at_s: float = 0.0
    """When the node's previous incarnation lost its right to run resources, on the same clock as `at_s`.
    Informational only. 0.0 means unknown."""
    lease_ms: int = 0
    """The longest lease on which this incarnation may rely (design §4, rule 17). 0 if the node is down."""
    ending_ms: int = 0
    """Maximum time that this incarnation may take to stop its resources after its lease expires."""
    keeps_running: bool = False
    """True if this incarnation may keep its groups running without a lease. Then waiting does not prove that they have
    stopped (design §4, rule 18)."""
    keeps_running_applied: bool = False
    """True once the node's sentinel has applied `keeps_running`. Commands wait for it; safety does not depend on it."""


class NodeFailureHistory(Value, frozen=True, kw_only=True):
    """A node's recent failures, counted to enforce the limits on repeated failures."""

    last_counted: str = ""
    """The last incarnation whose end was counted."""
    failures: tuple[float, ...] = ()
    """The Unix times of the failures, by the coordinator's clock. Used for the quarantine, never for leases."""
    expulsions: tuple[float, ...] = ()
    """The wall times of the failures after which the node did not return immediately
    (`core.membership.expulsion_limit`)."""


class WatchdogStatus(Value, frozen=True, kw_only=True):
    """A node's report about its watchdog. It is valid until the node restarts (`core.authority.watchdog_promise`)."""

    incarnation: str
    timeout_s: float = 0.0
    """So many seconds after the end of its lease, the node has stopped everything or is reset. 0.0: it is not armed."""
    serial: int = 0
    """Identifies this promise to the node's sentinel."""
    device: str = ""
    """The watchdog that is armed, or that the node will arm for a group that needs one."""
    problem: str = ""
    """Why the node has no such device."""


class JoinRequest(Value, frozen=True, kw_only=True):
    """A node's request to be admitted as an active member, after each start or loss of membership."""

    node: int
    incarnation: str
    boot_id: str = ""
    at_s: float = 0.0
    """The wall time of the request in seconds, on the requesting node's clock. Informational only."""
    stopped_at_s: float = 0.0
    """When the previous incarnation lost its right to run resources; see `MemberRecord.stopped_at_s`."""
    lease_ms: int = 0
    ending_ms: int = 0
    """With `lease_ms`, the incarnation's initial timings. The coordinator copies them into the member record."""
    software: SoftwareInfo = SoftwareInfo()
    """The software that the node runs now. The coordinator admits only nodes with compatible software."""
