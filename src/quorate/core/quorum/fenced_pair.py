"""Decide which of two nodes may continue alone, with fence devices as the only tie-breaker.

While both nodes have all changes, each keeps a ticket in memory, bound to the other's. A node may continue alone if it
still has its ticket, and knows that the other one is gone. Two tickets cannot both outlive each other, so safety needs
no clock. The winner syncs a survivor record to its disk, and removes the peer's vote as with a light witness.

The numbers P1 to P9 are the rules of the decision. `core.fencing.pair_waits` decides when a node fences.
"""

from __future__ import annotations

from typing import Final, Literal

from quorate.model.base import LocalValue, replace
from quorate.model.cluster.fenced_pair import PairTicket, SurvivorRecord

LEADERLESS_TIMEOUT_S: Final = 15.0
"""Seconds without an etcd leader, after which a reachable node's etcd member counts as failed."""
SURVIVOR_SIGNAL: Final = "survivor"
PRESENT_SIGNAL: Final = "present"


class PeerOffer(LocalValue):
    """The peer's ticket, as its status record in the cluster database shows it."""

    ticket: str
    bound_to: str
    boot_id: str
    may_continue: bool


class PairInputs(LocalValue):
    """What one node of a fenced pair knows. All of it but its own ticket and record may be stale."""

    ticket: PairTicket | None
    survivor: SurvivorRecord | None
    voters: Literal["alone", "both", "other"]
    """Who votes according to the local etcd member. `other` also if that member does not respond."""
    peer_member: int
    """The id of the peer's voting etcd member; 0 if it has none."""
    leaderless_s: float | None
    """For how long the local etcd member has had no leader; None if it has one."""
    in_sync: bool
    """True if both nodes have applied both votes, and a later change needed both (as for a light witness)."""
    temporary_member_runs: bool = False
    offer: PeerOffer | None = None
    heard_boot_ids: frozenset[str] = frozenset()
    """The boot ids in the peer's current heartbeats. Empty if the peer is silent."""
    peer_signal: str = ""
    powered_off: tuple[str, SurvivorRecord] | None = None
    """The id of the paired ticket that this node had before a fence call or a confirmation, and the proof from it."""
    gives_up: bool = False
    peer_gives_up: bool = False
    """Whether each node should lose its vote, because it stops, is evicted, or its etcd member is rebuilt."""
    is_leaving_model: bool = False


class DrawTicket(LocalValue):
    """Step: make sure that no survivor record is on the disk, then replace the ticket with a new one."""


class SaveTicket(LocalValue):
    """Step: replace the ticket with this one, or destroy it."""

    ticket: PairTicket | None


class SaveSurvivor(LocalValue):
    """Step: sync this survivor record to the disk, or its removal. Then destroy the ticket."""

    record: SurvivorRecord | None


class StartTemporaryMember(LocalValue):
    """Step: regain the majority with an empty etcd member in place of the peer's."""


class RemovePeerVote(LocalValue):
    """Step: remove the peer's etcd member."""


PairStep = DrawTicket | SaveTicket | SaveSurvivor | StartTemporaryMember | RemovePeerVote


def is_paired(ticket: PairTicket | None) -> bool:
    """Return True if this ticket allows its node to fence the peer, and then to continue alone."""
    return ticket is not None and ticket.is_paired and not ticket.is_released


def pair_signal(ticket: PairTicket | None, survivor: SurvivorRecord | None) -> str:
    """Return what this node's heartbeats say. The id of a released ticket stays true, however late it arrives."""
    if survivor is not None:
        return SURVIVOR_SIGNAL
    return ticket.id if ticket is not None and ticket.is_released else PRESENT_SIGNAL


def may_start_member(ticket: PairTicket | None, survivor: SurvivorRecord | None, peer_signal: str) -> bool:
    """Return True if this node may start its etcd member, whose disk could still say that it votes alone (P7)."""
    return survivor is not None or is_paired(ticket) or peer_signal not in {"", SURVIVOR_SIGNAL}


def next_pair_step(inputs: PairInputs) -> PairStep | None:
    """Return this node's next step, or None. Execute one step completely before the next call."""
    if inputs.survivor is not None:
        return _step_of_survivor(inputs, inputs.survivor)
    ticket = inputs.ticket
    if inputs.is_leaving_model:
        return SaveTicket(None) if ticket is not None else None  # P9
    if (
        ticket is not None
        and is_paired(ticket)
        and inputs.voters == "both"
        and (won := _right_to_continue(inputs, ticket))
    ):
        return SaveSurvivor(replace(won, removing=inputs.peer_member))  # P3, P4
    if ticket is not None and not ticket.is_released and _should_release(inputs, ticket):
        return SaveTicket(replace(ticket, is_released=True))  # P6
    return _pairing_step(inputs, ticket)


def _right_to_continue(inputs: PairInputs, ticket: PairTicket) -> SurvivorRecord | None:
    if inputs.powered_off is not None and inputs.powered_off[0] == ticket.id:
        return inputs.powered_off[1]
    has_rebooted = bool(inputs.heard_boot_ids) and ticket.peer_boot_id not in inputs.heard_boot_ids
    is_gone = has_rebooted or inputs.peer_signal == ticket.peer_ticket
    return SurvivorRecord() if is_gone and _should_continue_alone(inputs) else None


def _should_continue_alone(inputs: PairInputs) -> bool:
    if inputs.peer_gives_up and not inputs.gives_up:
        return True
    leaderless_s = inputs.leaderless_s
    return leaderless_s is not None and (not inputs.heard_boot_ids or leaderless_s >= LEADERLESS_TIMEOUT_S)


def _should_release(inputs: PairInputs, ticket: PairTicket) -> bool:
    if inputs.voters == "other":
        return bool(inputs.heard_boot_ids) and (inputs.leaderless_s or 0.0) >= LEADERLESS_TIMEOUT_S
    return inputs.gives_up and not inputs.peer_gives_up and _can_peer_continue(inputs, ticket)


def _can_peer_continue(inputs: PairInputs, ticket: PairTicket) -> bool:
    return inputs.offer is not None and inputs.offer.may_continue and inputs.offer.bound_to == ticket.id


def needs_new_ticket(inputs: PairInputs) -> bool:
    """Return True if this node has no ticket that is paired with the peer's current one, or can still be."""
    ticket, offer = inputs.ticket, inputs.offer
    if ticket is None:
        return True
    if ticket.is_released:
        return not _should_release(inputs, ticket)
    # A paired ticket stays until the peer offers a new one, so this node can continue if the peer never returns.
    return bool(ticket.peer_ticket) and offer is not None and offer.ticket not in {"", ticket.peer_ticket}


def _pairing_step(inputs: PairInputs, ticket: PairTicket | None) -> PairStep | None:
    """Bind each ticket to exactly one of the peer's, so that it is never part of two pairs (P2)."""
    if ticket is None or needs_new_ticket(inputs):
        return DrawTicket() if inputs.in_sync else None
    offer = inputs.offer
    if ticket.is_paired or ticket.is_released or offer is None or not offer.ticket:
        return None
    # Once this boot is heard, a heartbeat with another boot id can only come from a later one.
    if offer.bound_to not in {"", ticket.id} or inputs.heard_boot_ids != {offer.boot_id}:
        return None
    bound = replace(ticket, peer_ticket=offer.ticket, peer_boot_id=offer.boot_id, is_paired=offer.bound_to == ticket.id)
    return SaveTicket(bound) if bound != ticket else None


def _step_of_survivor(inputs: PairInputs, record: SurvivorRecord) -> PairStep | None:
    has_leader = inputs.leaderless_s is None
    if inputs.voters == "both" and record.removing == inputs.peer_member:
        # A request that has timed out can still be executed, so a removal is never abandoned (P5).
        if has_leader:
            return RemovePeerVote()
        return None if inputs.temporary_member_runs else StartTemporaryMember()
    if inputs.temporary_member_runs:
        return None
    if inputs.voters == "both" and _should_continue_alone(inputs):
        return SaveSurvivor(replace(record, removing=inputs.peer_member))
    is_unused = inputs.is_leaving_model and has_leader and inputs.voters == "alone"
    return SaveSurvivor(None) if inputs.in_sync or is_unused else None
