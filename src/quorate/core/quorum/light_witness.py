"""Decide which of two voters may continue alone with a light witness, and when (design §3).

The record on the witness says *both*, or it names one node. While it says *both*, every commit needs both etcd members.
So each node has all changes, and the node that replaces the record first may continue alone. If the record names one
node, that node may have changes that the other lacks. So the other node must never continue alone, and only the named
node writes the record.

The node that may continue alone (the winner) keeps its etcd member running. An empty *temporary member* takes the place
of the other node's member, until the winner is elected and has removed that member. With two voters, every majority
contains the winner itself, so the temporary member cannot cause a split brain.

Before the winner starts the temporary member, the witness must have *confirmed* that it replaced the record. The
confirmation shows that no earlier write of the winner can still succeed. Without it, an earlier *both* could be applied
late, and let the other node continue without the winner's changes.

The record returns to *both* only under two conditions. The other node must have reported that it applied its own vote.
And the store must have committed a change after the named node knew of both votes, because that commit needed both
members.
"""

from __future__ import annotations

from typing import Final, Literal

from quorate.model.base import LocalValue
from quorate.model.quorum.light_witness import HOLDER_CLOSED, HOLDER_EITHER_NODE, LightWitnessRecord

RECORD_LOST_MESSAGE: Final = "the record of the light witness is lost"
RECORD_ROLLED_BACK_MESSAGE: Final = "the record of the light witness is older than the one that this node has seen"


class WitnessInputs(LocalValue):
    """One node's view of its etcd member, the other voter, and the tie-breaker record on the light witness."""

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
    wanted: int = HOLDER_EITHER_NODE
    """Desired witness record: `HOLDER_EITHER_NODE`, the only node that keeps its vote, or `HOLDER_CLOSED` if no longer
    in use."""
    coordinates: bool = False
    doubt: bool = False
    """True if an unconfirmed write of this node to the witness record may still be applied."""


class ReplaceWitnessRecord(LocalValue):
    """Light-witness action: compare-and-swap the witness record, so that it names `holder`."""

    holder: int


class ContinueAlone(LocalValue):
    """Light-witness action: regain etcd quorum with a temporary member, then remove the other node's member."""


class WitnessWait(LocalValue):
    """Light-witness result: this node may neither write the witness record nor continue alone, because of `why`."""

    why: str


LightWitnessStep = ReplaceWitnessRecord | ContinueAlone | WitnessWait


def may_remove_other_vote(inputs: WitnessInputs) -> bool:
    """Return True if this node may remove the other node's etcd vote in a cluster with a light witness.

    The witness record must name this node, and no earlier write of this node may still change it.
    """
    named = inputs.record is not None and inputs.record.holder == inputs.node
    return inputs.leads and named and not inputs.doubt and inputs.voters == "both"


class ArbitrationDelays(LocalValue):
    """How long a node waits after losing the other voter before it tries to win the witness, in seconds."""

    suspicion_s: float
    behind_s: float
    """How much longer a node without groups waits than a node with groups."""


def light_witness_step(
    inputs: WitnessInputs, waiting_times: ArbitrationDelays, won: LightWitnessRecord | None
) -> LightWitnessStep | None:
    """Return this node's next action in the light-witness tie-breaker protocol; None if there is none.

    `won` is the witness record that this node has written to continue alone, once the witness has confirmed the write.
    It is None again as soon as this node sends another write.
    """
    if not inputs.reached:
        return WitnessWait("the light witness does not respond") if not inputs.leads else None
    if inputs.record is None and inputs.seen:
        # What the lost record said, and which node relies on it, is unknown. Only an operator may open a new record,
        # after both nodes have stopped using the light witness.
        return WitnessWait(RECORD_LOST_MESSAGE)
    if inputs.record is not None and inputs.record.generation < inputs.seen:
        return WitnessWait(RECORD_ROLLED_BACK_MESSAGE)
    return _step_with_quorum(inputs) if inputs.leads else _step_without_quorum(inputs, waiting_times, won)


def _step_with_quorum(inputs: WitnessInputs) -> LightWitnessStep | None:
    record = inputs.record
    whole = inputs.voters == "both" and inputs.applied and inputs.confirmed
    if record is None or record.holder == HOLDER_CLOSED:
        opens = inputs.wanted != HOLDER_CLOSED and (inputs.voters == "alone" or (whole and inputs.coordinates))
        return ReplaceWitnessRecord(inputs.node) if opens else None
    if record.holder == inputs.wanted:
        # Replace the record before a vote is removed, so that a late write of *both* by this node fails.
        return (
            ReplaceWitnessRecord(inputs.node)
            if inputs.wanted == inputs.node and inputs.doubt and inputs.voters == "both"
            else None
        )
    if record.holder == HOLDER_EITHER_NODE:
        return ReplaceWitnessRecord(inputs.wanted) if inputs.coordinates or inputs.wanted == inputs.node else None
    if record.holder != inputs.node:
        return None  # only the node that the record names knows which changes it has made alone
    return ReplaceWitnessRecord(inputs.wanted) if whole or inputs.wanted == HOLDER_CLOSED else None


def _step_without_quorum(
    inputs: WitnessInputs, waiting_times: ArbitrationDelays, won: LightWitnessRecord | None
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
    if record.holder not in {HOLDER_EITHER_NODE, inputs.node}:
        return WitnessWait(f"node {record.holder} may have changes that are missing on this node")
    if inputs.silent_s < waiting_times.suspicion_s + (0.0 if inputs.head_start else waiting_times.behind_s):
        return WitnessWait("the other node may still be active")
    if won is not None and won == record:
        return ContinueAlone()
    return ReplaceWitnessRecord(inputs.node)
