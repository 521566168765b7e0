"""What each node of a fenced pair keeps outside the cluster database (`core.quorum.fenced_pair`)."""

from __future__ import annotations

from quorate.model.base import Value
from quorate.model.cluster.fencing import FenceDevice
from quorate.model.cluster.membership import PowerOffAttestation


class FencePlan(Value, frozen=True, kw_only=True):
    """How and when a node fences its peer without the cluster database."""

    levels: tuple[tuple[FenceDevice, ...], ...] = ()
    """The peer's proven levels of devices, with encrypted secrets."""
    goes_first: bool = False
    turn_s: float = 0.0
    """How long one node waits so that the other one can fence first."""
    suspended_by: str = ""
    """Why no node is fenced automatically now. Empty if fencing is allowed."""


class PairTicket(Value, frozen=True, kw_only=True):
    """A random id that exists only in memory. The node whose ticket outlives its peer's may continue alone."""

    id: str
    boot_id: str
    """The boot in which the ticket is valid, qualified by cluster and node."""
    peer_ticket: str = ""
    """The peer's ticket to which this one is bound. It is set only once."""
    peer_boot_id: str = ""
    is_paired: bool = False
    """True if the peer's ticket is known to be bound to this one, too."""
    is_released: bool = False
    """True if the node has given the ticket up. Only its id remains, so that heartbeats can tell the peer."""
    plan: FencePlan = FencePlan()


class SurvivorRecord(Value, frozen=True, kw_only=True):
    """The durable right to continue without the peer, which may lack changes from now on."""

    removing: int = 0
    """The id of the etcd member whose removal this node may have requested; 0 if there is none."""
    attestation: PowerOffAttestation | None = None
    """Who says that the peer was off. None if only a heartbeat showed the end of its ticket."""
    incarnations: tuple[str, ...] = ()
    """The peer's incarnations that this node knew before it got the attestation."""
