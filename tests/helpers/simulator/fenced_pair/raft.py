"""A small Raft of two members, like that of `simulator.light_witness`, but with member ids and records.

A leader can send only a part of its log, and a change of votes takes effect when a member applies it.
"""

from __future__ import annotations

import itertools
import random
from typing import Any

from quorate.model.base import LocalValue, MutableState, replace
from simulator.checkers import Violation


class Status(LocalValue):
    """A node's status record."""

    incarnation: str
    boot_id: str
    member: int
    ticket: str
    bound_to: str
    may_continue: bool
    has_left: bool


class Entry(LocalValue):
    """An entry of the log. It has the whole state after its change."""

    term: int = 0
    index: int = 0
    voters: frozenset[int] = frozenset({1, 2})
    learner: int = 0
    removed: frozenset[int] = frozenset()
    statuses: dict[int, Status] = {}
    stopping: frozenset[int] = frozenset()
    is_pair: bool = True
    """True if the quorum model is `fenced_pair`."""


FIRST = Entry()


class Member(MutableState):
    """The etcd member of one node. Its id is 0 after the loss of its data."""

    id: int
    log: list[Entry]
    wiped_id: int = 0
    runs: bool = False
    term: int = 0
    leads: bool = False
    committed: int = 0
    applied: int = 0
    has_temporary_peer: bool = False

    @property
    def state(self) -> Entry:
        """What this member has applied."""
        return self.log[self.applied]


class Raft:
    """The members of nodes 1 and 2. Raises Violation if a leader lacks an acknowledged change."""

    def __init__(self, chance: random.Random) -> None:
        self.members = {node: Member(node, [FIRST]) for node in (1, 2)}
        self.is_cut = False
        self.resyncs = False
        """True if a wiped member keeps its id and replays the log, which is not safe."""
        self.promotion_delay_s = 0.0
        """How long a new member stays a learner."""
        self.acknowledged = FIRST
        self._chance = chance
        self._ids = itertools.count(3)

    def _partner(self, node: int) -> Member | None:
        """Return the other member, if it accepts messages from this one."""
        one, other = self.members[node], self.members[3 - node]
        if self.is_cut or not other.runs or one.has_temporary_peer or other.has_temporary_peer:
            return None
        is_known = other.id in one.state.voters or other.id == one.state.learner
        return other if is_known and one.id not in other.state.removed else None

    def decides_alone(self, node: int) -> bool:
        """Return True if the node's member needs no vote of the other node."""
        one = self.members[node]
        return one.runs and one.id in one.state.voters and (one.has_temporary_peer or len(one.state.voters) == 1)

    def leader_for(self, node: int) -> Member | None:
        """Return the leader that the node's daemon reaches."""
        reached = (self.members[n] for n in ((node,) if self.is_cut else (node, 3 - node)))
        return next((one for one in reached if one.leads), None)

    def has_leader(self, node: int) -> bool:
        """Return True if the node's member leads or follows."""
        return self.members[node].leads or (self.members[3 - node].leads and self._partner(3 - node) is not None)

    def has_all_changes(self, node: int) -> bool:
        """Return True if the node's log has every acknowledged entry."""
        log, index = self.members[node].log, self.acknowledged.index
        return index < len(log) and log[index] is self.acknowledged

    def tick(self, node: int) -> None:
        """Let a member apply entries, and campaign or replicate."""
        one = self.members[node]
        if not one.runs:
            return
        one.applied = self._advance(one.applied, one.committed)
        partner, is_alone = self._partner(node), self.decides_alone(node)
        if one.id not in one.state.voters or not (partner or is_alone):
            one.leads = False
        elif one.leads:
            matched = self._replicate(one, partner) if partner else 0
            entry = one.log[-1 if is_alone else matched]
            if entry.term == one.term and entry.index > one.committed:
                self._check(node)
                one.committed, self.acknowledged = entry.index, max(entry, self.acknowledged, key=_position)
        elif one.applied == one.committed and not self.has_leader(node):
            if partner and not is_alone and _position(one.log[-1]) < _position(partner.log[-1]):
                return
            self._check(node)
            one.term, one.leads = 1 + max(one.term, partner.term if partner else 0), True
            if partner:
                partner.term, partner.leads = one.term, False
            self.propose(node)

    def _advance(self, start: int, end: int) -> int:
        return end if start == end or self._chance.random() < 0.7 else self._chance.randint(start, end)

    def _replicate(self, one: Member, other: Member) -> int:
        if other.term > one.term:
            one.term, one.leads = other.term, False
            return 0
        common = min(len(one.log), len(other.log)) - 1
        while one.log[common] is not other.log[common]:
            common -= 1
        if (matched := self._advance(common, len(one.log) - 1)) > common:
            other.log = one.log[: matched + 1]
        other.term, other.leads = one.term, False
        other.committed = max(other.committed, min(one.committed, matched))
        return matched

    def _check(self, node: int) -> None:
        if not self.has_all_changes(node):
            raise Violation(f"lost changes: node {node} leads without entry {self.acknowledged.index}")

    def propose(self, node: int, **changes: Any) -> Entry | None:
        """Append a change to the log of the leader that the node reaches."""
        if (leader := self.leader_for(node)) is None:
            return None
        leader.log.append(replace(leader.log[-1], term=leader.term, index=len(leader.log), **changes))
        return leader.log[-1]

    def _settled(self, node: int) -> Entry | None:
        """Return the leader's state, unless a change of members is in progress."""
        if (leader := self.leader_for(node)) is None:
            return None
        state, last = leader.state, leader.log[-1]
        return state if (state.voters, state.learner, state.term) == (last.voters, last.learner, last.term) else None

    def remove(self, node: int, member: int) -> None:
        """Execute the request of `node` to remove a voter."""
        if (state := self._settled(node)) and state.voters > {member}:
            self.propose(node, voters=state.voters - {member}, removed=state.removed | {member})

    def needs_new_member(self, node: int) -> bool:
        """Return True if the other node leads alone, and does not know this node's member."""
        state, own = self._settled(node), self.members[node].id
        return state is not None and len(state.voters) == 1 and (not own or own not in {*state.voters, state.learner})

    def resync(self, node: int) -> None:
        """Start a wiped member again with its old id, if the only other voter does not lead."""
        one, other = self.members[node], self.members[3 - node]
        if other.runs and not (one.id or self.is_cut or other.leads) and other.state.voters == {one.wiped_id, other.id}:
            one.id = one.wiped_id

    def add_learner(self, node: int) -> None:
        """Replace the node's member with an empty learner."""
        self.members[node] = Member(next(self._ids), [FIRST])
        self.propose(node, learner=self.members[node].id)

    def promote(self, node: int) -> None:
        """Give the node's learner a vote, if it has nearly caught up."""
        one, state = self.members[node], self._settled(node)
        if state and one.runs and state.learner == one.id and len(one.log) >= 0.9 * state.index:
            self.propose(node, voters=state.voters | {one.id}, learner=0)


def _position(entry: Entry) -> tuple[int, int]:
    return entry.term, entry.index
