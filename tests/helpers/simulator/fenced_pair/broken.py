"""Break the rules P1 to P9 of docs/internals/quorum.md on purpose."""

from __future__ import annotations

from enum import Enum

from quorate.core.quorum.fenced_pair import (
    PairInputs,
    PairStep,
    RemovePeerVote,
    SaveSurvivor,
    SaveTicket,
    next_pair_step,
)
from quorate.model.base import replace


class Broken(Enum):
    """Names a broken rule. `decide` breaks those of the pure step, and `PairNode` the others."""

    TICKET_ON_DISK = "P1: a ticket survives a boot"
    TICKET_BEFORE_SYNC = "P1: a node draws a ticket before both nodes vote and have all changes"
    PAIR_WITH_ANY_TICKET = "P2: a node pairs with a ticket that is bound to an older one"
    OLD_SUCCESS = "P3: a fence call also counts for a later ticket"
    SILENCE_IS_EVIDENCE = "P3: a silent peer counts as rebooted"
    RECORD_IN_MEMORY = "P4: the survivor record does not survive a boot"
    REMOVE_WITHOUT_RECORD = "P4: a node removes the vote of a stopping peer without the record"
    ABANDON_REMOVAL = "P5: a survivor deletes its record although its request may still be executed"
    STOP_WITH_TICKET = "P6: a stopping node keeps its ticket, and its peer continues anyway"
    NEVER_RELEASE = "P6: a node keeps its ticket although its member has failed"
    FENCE_WITHOUT_TICKET = "P7: a node with neither ticket nor record fences and continues"
    PROOF_FOR_LATER_INCARNATION = "P8: the proof covers the incarnations that are known after the call"
    HEARTBEAT_IS_PROOF = "P8: a heartbeat also gives the groups"
    LEAVE_WITHOUT_REPORTS = "P9: the votes change before both nodes have left the model"


def decide(inputs: PairInputs, broken: Broken | None) -> PairStep | None:
    """Return the real step, or that of a node with a broken rule."""
    if broken is None:
        return next_pair_step(inputs)
    step = next_pair_step(_misread(inputs, broken))
    match broken, step:
        case Broken.STOP_WITH_TICKET | Broken.NEVER_RELEASE, SaveTicket(ticket=ticket) if ticket and ticket.is_released:
            return None if inputs.gives_up == (broken is Broken.STOP_WITH_TICKET) else step
        case Broken.REMOVE_WITHOUT_RECORD, None if inputs.peer_gives_up and inputs.voters == "both":
            return RemovePeerVote()
        case Broken.ABANDON_REMOVAL, RemovePeerVote() if not (inputs.peer_gives_up or inputs.temporary_member_runs):
            return SaveSurvivor(None) if inputs.in_sync else None
        case Broken.FENCE_WITHOUT_TICKET, None if inputs.powered_off and not (inputs.powered_off[0] or inputs.survivor):
            return SaveSurvivor(inputs.powered_off[1])
        case _:
            return step


def _misread(inputs: PairInputs, broken: Broken) -> PairInputs:
    ticket = inputs.ticket
    match broken:
        case Broken.TICKET_BEFORE_SYNC if inputs.survivor is None:
            return replace(inputs, in_sync=True)
        case Broken.PAIR_WITH_ANY_TICKET if ticket and inputs.offer:
            return replace(inputs, offer=replace(inputs.offer, bound_to=ticket.id))
        case Broken.OLD_SUCCESS if ticket and inputs.powered_off and inputs.leaderless_s is not None:
            return replace(inputs, powered_off=(ticket.id, inputs.powered_off[1]))
        case Broken.SILENCE_IS_EVIDENCE if ticket and not inputs.heard_boot_ids:
            return replace(inputs, peer_signal=ticket.peer_ticket)
        case Broken.STOP_WITH_TICKET if ticket and inputs.peer_gives_up:
            return replace(inputs, peer_signal=ticket.peer_ticket)
        case _:
            return inputs
