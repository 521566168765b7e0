"""Decide the next change to etcd's set of voters, one step at a time (dynamic quorum, design §3).

Every step is idempotent, so it can be repeated after a crash. A vote is recorded as *pending* while it is being added
or removed, and only one vote is pending at a time. Every quorum calculation must hold both with and without a pending
vote.

A failed node loses its vote only if the cluster can then survive more failures. So two failed voters of five lose their
votes, but one failed voter of three does not.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Final

from quorate.model.base import LocalValue
from quorate.model.quorum.configuration import (
    QUORUM_RESOURCE_VOTER_ID,
    TIE_BREAKER_MODELS,
    QuorumModel,
)

MAX_VOTERS: Final = 7
"""The maximum number of voters in the cluster database.

More voters would make every write slower, and the cluster would hardly survive more losses (design §3). Nodes beyond
this number do everything except vote."""

LIGHT_WITNESS_VOTER_COUNT: Final = 2
"""The number of voters in a cluster with a light witness."""


def majority_size(voters: int) -> int:
    """Return the number of votes that is a majority of `voters`."""
    return voters // 2 + 1


def failure_tolerance(voters: Iterable[int], up: Iterable[int]) -> int:
    """Return how many more voters may fail before the majority is lost; negative if it is already lost."""
    all_voters = set(voters)
    return len(all_voters & set(up)) - majority_size(len(all_voters)) if all_voters else 0


def has_majority(voters: Iterable[int], up: Iterable[int]) -> bool:
    """Return True if the voters that are up have a majority."""
    return failure_tolerance(voters, up) >= 0


def removable_voters(voters: frozenset[int], up: frozenset[int]) -> frozenset[int]:
    """Return the smallest set of failed voters whose removal lets the cluster survive more failures.

    Return an empty set if no removal helps, or if etcd has no majority and so cannot change its membership.
    """
    dead = sorted(voters - up, reverse=True)
    now = failure_tolerance(voters, up)
    if now < 0:
        return frozenset()
    for count in range(1, len(dead) + 1):
        kept = voters - set(dead[:count])
        if failure_tolerance(kept, up) > now:
            return frozenset(dead[:count])
    return frozenset()


class StoreMember(LocalValue):
    """An entry of etcd's member list. `voter` is its node number, `QUORUM_RESOURCE_VOTER_ID`, or -1 if unknown."""

    id: int
    voter: int
    learner: bool
    in_place: bool = True
    """True if the member runs at its recorded address.

    The quorum resource's member runs at the address of the node that controls the quorum storage.
    """


class NodeVote(LocalValue):
    """A node's current etcd vote, and the inputs that decide whether it should have one."""

    votes: bool
    pending: bool
    weight: int = 1
    up: bool = True
    returns: bool = False
    """True if the node lacks its vote only while its etcd member is rebuilt. No other node gets the vote."""


class VoteState(LocalValue):
    """All inputs to the decision about the next change of etcd's voters."""

    model: QuorumModel
    nodes: Mapping[int, NodeVote]
    members: tuple[StoreMember, ...]
    quorum_votes: bool = False
    quorum_pending: bool = False
    quorum_member: str = ""
    storage: bool = False
    """True if a quorum storage is configured."""
    placed: bool = False
    """True if the quorum resource's member can run, because a node controls the storage or a witness host responds."""
    runs: bool = False
    """True if the quorum resource's member runs."""
    lacks_data: bool = False
    """True if the data directory of the quorum resource's member is missing on the quorum storage."""
    is_empty: bool = False
    """True if no node controls the quorum storage, and a node finds it without the claim of this cluster."""
    quorum_must_leave: bool = False
    """True if the witness host has failed, and its vote would cost the majority when a node has stopped."""
    violation: str = ""
    """The reason that blocks giving the quorum storage a vote, such as an unreachable storage; empty if none."""
    record_open: str = ""
    """Why a node may still rely on the light witness's record; empty once the record is closed.

    Until then, only the node that the record names may remove a vote."""
    dynamic: bool = True
    lower_priority: int = 0
    forced_by_voter: bool = True
    """True if the node on which quorum was forced had a vote (`ForcedQuorum.had_vote`)."""
    forced_without: frozenset[int] | None = None
    """The voters that *force quorum* declared lost; None if quorum was not forced."""


class AddQuorumMember(LocalValue):
    """Step: add the etcd member of the witness host or quorum storage as a learner."""


class MoveQuorumMember(LocalValue):
    """Step: change the address of the quorum storage's etcd member to that of the node that now runs it.

    Never do this to a learner: etcd would list it as a voter although it never votes (etcd issue 21694). Removing the
    other votes would then lose quorum permanently.
    """

    id: int


class PromoteLearner(LocalValue):
    """Step: give a learner (a member without a vote) its vote."""

    id: int


class RemoveMember(LocalValue):
    """Step: remove a member from etcd permanently."""

    id: int
    voter: int


class RecordQuorumVote(LocalValue):
    """Step: record whether the witness host or quorum storage votes, and whether its vote is being changed."""

    votes: bool
    pending: bool
    member: str
    forget_storage: bool = False


class RecordNodeVote(LocalValue):
    """Step: record whether a node votes, and whether its vote is being changed."""

    node: int
    votes: bool
    pending: bool


class ClearForcedQuorum(LocalValue):
    """Step: delete the record that quorum was forced, because a majority of the previous voters is back."""


class VoteWait(LocalValue):
    """Step: wait, because a needed change of etcd's voters is blocked. `why` gives the reason."""

    why: str


VoteStep = (
    AddQuorumMember
    | MoveQuorumMember
    | PromoteLearner
    | RemoveMember
    | RecordQuorumVote
    | RecordNodeVote
    | ClearForcedQuorum
    | VoteWait
)


def is_configured_to_vote(node: int, vote_state: VoteState) -> bool:
    """Return True if `node` should have a vote according to the configuration."""
    vote = vote_state.nodes.get(node)
    if vote is None or vote.weight == 0:
        return False
    match vote_state.model:
        case "disk_only":
            return not vote_state.quorum_votes
        case "light_witness" | "fenced_pair":
            return node in _light_witness_voters(vote_state)
        case "node_majority" | "node_and_disk_majority":
            return not _loses_vote_for_odd_count(node, vote_state)


def _light_witness_voters(vote_state: VoteState) -> list[int]:
    """Return the two nodes that should vote in a cluster with a file or object-store witness.

    A node with a pending vote is preferred to other non-voters, because etcd may already count its vote.
    """
    votes = vote_state.nodes

    def rank(number: int) -> tuple[bool, bool, bool, int]:
        vote = votes[number]
        return not (vote.votes or vote.returns), not (vote.pending and vote.up), not vote.up, number

    return sorted((number for number, vote in votes.items() if vote.weight or vote.returns), key=rank)[
        :LIGHT_WITNESS_VOTER_COUNT
    ]


def may_become_voter(node: int, vote_state: VoteState) -> bool:
    """Return True if the etcd member of `node` may be added or promoted to voter now.

    The node must be up, and configured to vote. With a file or object-store witness, the cluster is limited to two
    voters, because a third could never be removed again.
    """
    taken = len(_voters(vote_state) - {node}) >= LIGHT_WITNESS_VOTER_COUNT and vote_state.model in TIE_BREAKER_MODELS
    return vote_state.nodes[node].up and is_configured_to_vote(node, vote_state) and not taken


def _loses_vote_for_odd_count(node: int, vote_state: VoteState) -> bool:
    """Return True if `node` is configured to give up its vote, and must do so to keep the voter count odd."""
    if node != vote_state.lower_priority or vote_state.model != "node_majority":
        return False
    able = [number for number, vote in vote_state.nodes.items() if vote.weight]
    return len(able) > 1 and len(able) % 2 == 0


def next_vote_step(vote_state: VoteState) -> VoteStep | None:
    """Return the next step that changes a vote; None if no vote must change. Only one vote changes at a time."""
    step = _quorum_step(vote_state)
    if step is not None and not isinstance(step, VoteWait):
        return step
    return _node_step(vote_state) or _forced_quorum_step(vote_state) or step


def _forced_quorum_step(vote_state: VoteState) -> VoteStep | None:
    lost = vote_state.forced_without
    if lost is None or not (vote_state.forced_by_voter or lost - {QUORUM_RESOURCE_VOTER_ID} <= _up(vote_state)):
        return None
    previous = lost | _voters(vote_state)
    return ClearForcedQuorum() if has_majority(previous, _voters(vote_state) & _up(vote_state)) else None


# ---------------------------------------------------------------- the quorum resource


def _quorum_step(vote_state: VoteState) -> VoteStep | None:
    mine = next((member for member in vote_state.members if member.voter == QUORUM_RESOURCE_VOTER_ID), None)
    if vote_state.model == "node_majority":
        return _remove_quorum_resource(vote_state, mine)
    if vote_state.model in TIE_BREAKER_MODELS:
        return None  # a tie-breaker has no etcd member
    if mine is None:
        return _add_quorum_resource(vote_state)
    if vote_state.quorum_must_leave:
        return _remove_quorum_resource(vote_state, mine)
    name = f"{mine.id:x}"
    if mine.learner:
        if (vote_state.lacks_data or vote_state.is_empty) and vote_state.quorum_member == name:
            return RemoveMember(
                mine.id, QUORUM_RESOURCE_VOTER_ID
            )  # the member ran before, and can never start again without its data
        if vote_state.quorum_member != name or not vote_state.quorum_pending:
            if _pending(vote_state) - {QUORUM_RESOURCE_VOTER_ID}:
                return VoteWait("another vote is being changed")
            return RecordQuorumVote(votes=False, pending=True, member=name)
        if vote_state.placed and not mine.in_place:
            return RemoveMember(
                mine.id, QUORUM_RESOURCE_VOTER_ID
            )  # another node controls the storage by now, and a learner cannot move
        return PromoteLearner(mine.id)
    if vote_state.lacks_data and vote_state.quorum_votes:
        return _begin_vote_removal(
            QUORUM_RESOURCE_VOTER_ID,
            mine,
            vote_state,
            "the data of the quorum resource are missing on the quorum storage",
        )
    if vote_state.lacks_data and vote_state.quorum_pending:
        return RemoveMember(mine.id, QUORUM_RESOURCE_VOTER_ID)
    if not vote_state.quorum_votes or vote_state.quorum_pending or vote_state.quorum_member != name:
        return RecordQuorumVote(votes=True, pending=False, member=name)
    if vote_state.placed and not mine.in_place:
        return MoveQuorumMember(mine.id)
    return None


def _add_quorum_resource(vote_state: VoteState) -> VoteStep | None:
    if vote_state.quorum_votes or vote_state.quorum_pending or vote_state.quorum_member:
        return RecordQuorumVote(votes=False, pending=False, member="")  # the member was removed, and a new one follows
    if not vote_state.storage:
        return None
    if not vote_state.placed:
        return VoteWait("no node controls the quorum storage yet, or the witness host does not respond")
    if vote_state.lacks_data:  # this report would be taken for one about the new member, which would be removed
        return VoteWait("the nodes still report the missing data of the previous member")
    if vote_state.violation:
        return VoteWait(vote_state.violation)
    if any(member.learner for member in vote_state.members) or _pending(vote_state):
        return VoteWait("another vote is being changed")
    return AddQuorumMember()


def _remove_quorum_resource(vote_state: VoteState, mine: StoreMember | None) -> VoteStep | None:
    if mine is not None:
        if mine.learner or (vote_state.quorum_pending and not vote_state.quorum_votes):
            return RemoveMember(mine.id, QUORUM_RESOURCE_VOTER_ID)
        return _begin_vote_removal(QUORUM_RESOURCE_VOTER_ID, mine, vote_state, "the quorum resource still votes")
    if vote_state.record_open:
        return VoteWait(vote_state.record_open)
    if vote_state.quorum_votes or vote_state.quorum_pending or vote_state.quorum_member or vote_state.storage:
        return RecordQuorumVote(votes=False, pending=False, member="", forget_storage=True)
    return None


# ---------------------------------------------------------------- nodes


def _node_step(vote_state: VoteState) -> VoteStep | None:
    by_voter = {member.voter: member for member in vote_state.members}
    for node, vote in sorted(vote_state.nodes.items()):
        member = by_voter.get(node)
        joins_by_itself = vote.up and is_configured_to_vote(node, vote_state)
        if member is None and (vote.votes or (vote.pending and not joins_by_itself)):
            return RecordNodeVote(node, votes=False, pending=False)
    unwanted = _nodes_to_remove(vote_state)
    for node, vote in sorted(vote_state.nodes.items()):
        member = by_voter.get(node)
        kept = member is not None and not member.learner and node not in unwanted and not vote_state.record_open
        if kept and vote.pending and not vote.votes and not vote.up:
            return RecordNodeVote(node, votes=True, pending=False)  # the vote need not be removed any more
    # Nodes that are off lose their votes first, because the vote of a node that is up may be needed until then.
    for node in sorted(unwanted, key=lambda one: (vote_state.nodes[one].up, -one)):
        member = by_voter.get(node)
        vote = vote_state.nodes[node]
        if member is None:
            continue
        if member.learner:
            return RemoveMember(member.id, node)
        if vote_state.record_open:
            continue
        if vote.pending and not vote.votes:
            return RemoveMember(member.id, node)
        return _begin_vote_removal(node, member, vote_state, f"node {node} still votes")
    return None


def _nodes_to_remove(vote_state: VoteState) -> frozenset[int]:
    if vote_state.model == "disk_only" and not (vote_state.quorum_votes and vote_state.runs):
        return frozenset()  # the quorum resource must vote and run before the other votes are removed
    voters = _voters(vote_state)
    unwanted = {node for node in vote_state.nodes if not is_configured_to_vote(node, vote_state)}
    if vote_state.dynamic and vote_state.model not in {"disk_only", *TIE_BREAKER_MODELS}:
        dead = removable_voters(frozenset(voters), frozenset(_up(vote_state)))
        unwanted |= dead - {QUORUM_RESOURCE_VOTER_ID}
    return frozenset(unwanted)


def _begin_vote_removal(voter: int, member: StoreMember, vote_state: VoteState, waiting: str) -> VoteStep:
    if _pending(vote_state) - {voter}:
        return VoteWait(f"{waiting}: another vote is being changed")
    left = _voters(vote_state) - {voter}
    if not left:
        return VoteWait(f"{waiting}: it is the last voter")
    if not has_majority(left, _up(vote_state)):
        return VoteWait(f"{waiting}: without it there would be no majority")
    if voter == QUORUM_RESOURCE_VOTER_ID:
        return RecordQuorumVote(votes=False, pending=True, member=f"{member.id:x}")
    return RecordNodeVote(voter, votes=False, pending=True)


def _pending(vote_state: VoteState) -> set[int]:
    found = {node for node, vote in vote_state.nodes.items() if vote.pending}
    return found | ({QUORUM_RESOURCE_VOTER_ID} if vote_state.quorum_pending else set())


def _voters(vote_state: VoteState) -> set[int]:
    return {member.voter for member in vote_state.members if not member.learner}


def _up(vote_state: VoteState) -> set[int]:
    found = {node for node, vote in vote_state.nodes.items() if vote.up}
    return found | ({QUORUM_RESOURCE_VOTER_ID} if vote_state.runs else set())
