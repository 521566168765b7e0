"""Decide which of two nodes may continue alone when they lose contact, using a light witness.

A light witness is a tie-breaker without an etcd member: one record in a file or an object store (design §3). While both
nodes have all changes, the record says *both*. The first node to replace *both* with its own name wins. From then on,
only the winner may continue alone or write the record, because its peer may lack changes.

The winner waits until the witness has confirmed the write. Otherwise a delayed earlier write of *both* could still
succeed, and let the peer continue without the winner's changes.

To regain etcd quorum, the winner starts an empty temporary member in place of its peer's member, and then removes it.
Every majority of two voters includes the winner, so this cannot cause a split brain.

The record returns to *both* only after the peer votes again, and etcd has committed a change that needed both votes.
"""

from __future__ import annotations

from typing import Final, Literal

from quorate.model.base import LocalValue
from quorate.model.quorum.light_witness import WITNESS_ALLOWS_EITHER_NODE, WITNESS_ALLOWS_NO_NODE, LightWitnessRecord

WITNESS_RECORD_LOST_MESSAGE: Final = "the record of the light witness is lost"
WITNESS_ROLLBACK_MESSAGE: Final = "the record of the light witness is older than the one that this node has seen"


class TieBreakInputs(LocalValue):
    """One node's inputs to the two-node tie-break: the state of etcd, of its peer, and of the witness record."""

    node: int
    record: LightWitnessRecord | None
    """The record of the light witness as this node last read it; None if there is no record."""
    seen: int
    """The highest generation of the witness record that this node has read. A lower one means a rollback."""
    reached: bool
    """True if the light witness responded to this node's last request."""
    leads: bool
    """True if the store responds, because this node's etcd member has a leader."""
    silent_s: float
    """Seconds for which the other node's heartbeats have been missing and etcd has not responded."""
    head_start: bool
    """True if this node owns groups, or if the other node is known to own none."""
    voters: Literal["alone", "both", "other"]
    """Who votes according to the local etcd member: only this node (`alone`), `both` nodes, or `other`."""
    applied: bool = False
    """True if the other node reports, in its current incarnation, that it has applied its own vote."""
    confirmed: bool = False
    """True if the store has committed a change since this node knew of both votes, and no vote is being changed."""
    wanted: int = WITNESS_ALLOWS_EITHER_NODE
    """Desired witness record: `WITNESS_ALLOWS_EITHER_NODE`, the only node that keeps its vote, or
    `WITNESS_ALLOWS_NO_NODE` if no longer in use."""
    coordinates: bool = False
    doubt: bool = False
    """True if an unconfirmed write of this node to the witness record may still be applied."""


class ReplaceWitnessRecord(LocalValue):
    """Tie-breaker action: compare-and-swap the record on the witness, so that it names `holder`."""

    holder: int


class ContinueAlone(LocalValue):
    """Action after winning the tie-break: regain etcd quorum alone, and remove the peer's etcd member."""


class WitnessWait(LocalValue):
    """Tie-breaker action: wait, because this node may neither claim the witness nor continue alone yet."""

    why: str


LightWitnessStep = ReplaceWitnessRecord | ContinueAlone | WitnessWait


def may_remove_other_vote(inputs: TieBreakInputs) -> bool:
    """Return True if this node may remove its peer's etcd vote in a cluster with a file or object witness.

    The witness record must name this node, and this node must have no unconfirmed write to that record.
    """
    named = inputs.record is not None and inputs.record.holder == inputs.node
    return inputs.leads and named and not inputs.doubt and inputs.voters == "both"


class ArbitrationDelays(LocalValue):
    """The seconds that a node waits after losing contact with its peer, before it tries to claim the witness."""

    suspicion_s: float
    behind_s: float
    """How much longer a node without groups waits than a node with groups."""


def next_tie_break_step(
    inputs: TieBreakInputs, waiting_times: ArbitrationDelays, won: LightWitnessRecord | None
) -> LightWitnessStep | None:
    """Return this node's next action in the two-node tie-breaker protocol; None if there is nothing to do.

    `won` is the record with which this node last claimed the witness, or None while a write is unconfirmed.
    """
    if not inputs.reached:
        return WitnessWait("the light witness does not respond") if not inputs.leads else None
    if inputs.record is None and inputs.seen:
        # What the lost record said, and which node relies on it, is unknown. Only an operator may open a new record,
        # after both nodes have stopped using the light witness.
        return WitnessWait(WITNESS_RECORD_LOST_MESSAGE)
    if inputs.record is not None and inputs.record.generation < inputs.seen:
        return WitnessWait(WITNESS_ROLLBACK_MESSAGE)
    return _step_with_quorum(inputs) if inputs.leads else _step_without_quorum(inputs, waiting_times, won)


def _step_with_quorum(inputs: TieBreakInputs) -> LightWitnessStep | None:
    record = inputs.record
    whole = inputs.voters == "both" and inputs.applied and inputs.confirmed
    if record is None or record.holder == WITNESS_ALLOWS_NO_NODE:
        opens = inputs.wanted != WITNESS_ALLOWS_NO_NODE and (inputs.voters == "alone" or (whole and inputs.coordinates))
        return ReplaceWitnessRecord(inputs.node) if opens else None
    if record.holder == inputs.wanted:
        # Replace the record before a vote is removed, so that a late write of *both* by this node fails.
        return (
            ReplaceWitnessRecord(inputs.node)
            if inputs.wanted == inputs.node and inputs.doubt and inputs.voters == "both"
            else None
        )
    if record.holder == WITNESS_ALLOWS_EITHER_NODE:
        return ReplaceWitnessRecord(inputs.wanted) if inputs.coordinates or inputs.wanted == inputs.node else None
    if record.holder != inputs.node:
        return None  # only the node that the record names knows which changes it has made alone
    return ReplaceWitnessRecord(inputs.wanted) if whole or inputs.wanted == WITNESS_ALLOWS_NO_NODE else None


def _step_without_quorum(
    inputs: TieBreakInputs, waiting_times: ArbitrationDelays, won: LightWitnessRecord | None
) -> LightWitnessStep | None:
    record = inputs.record
    if inputs.voters != "both":
        return (
            None
            if inputs.voters == "alone"
            else WitnessWait("this node's etcd member has no vote, so changes may be missing")
        )
    if record is None:
        return WitnessWait("the light witness has no record of this cluster")
    if record.holder not in {WITNESS_ALLOWS_EITHER_NODE, inputs.node}:
        return WitnessWait(f"node {record.holder} may have changes that are missing on this node")
    if inputs.silent_s < waiting_times.suspicion_s + (0.0 if inputs.head_start else waiting_times.behind_s):
        return WitnessWait("the other node may still be active")
    if won is not None and won == record:
        return ContinueAlone()
    return ReplaceWitnessRecord(inputs.node)
