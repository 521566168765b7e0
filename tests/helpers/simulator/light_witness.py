"""Simulate two voters and a light witness, with logs, votes and configurations as in raft (the protocol of etcd).

The simulation has a small raft of two members with temporary members, and a light witness. A node changes
the witness's record with a *swap*, whose execution can be late and whose response can be lost.
`core.quorum.light_witness` decides when a node may go on alone. The simulation checks two rules: every acknowledged
entry is in the log of each later leader, and two nodes never lead the same term.

The same seed always gives the same run. The simulation picks one possible event at a time, in any order. A leader can
send only a part of its log, and members can apply entries late. Nodes die and return, and networks are cut and
restored. A swap can execute after its sender gave up. The simulation has no clock, so every waiting time of the real
nodes may be over immediately.
"""

from __future__ import annotations

import random
from collections import Counter
from enum import Enum

from quorate.core.quorum.light_witness import (
    ArbitrationDelays,
    ContinueAlone,
    ReplaceWitnessRecord,
    TieBreakInputs,
    WitnessWait,
    next_tie_break_step,
)
from quorate.model.base import LocalValue, MutableState, replace
from quorate.model.quorum.light_witness import (
    WITNESS_ALLOWS_EITHER_NODE,
    WITNESS_ALLOWS_NO_NODE,
    LightWitnessRecord,
    next_witness_record,
)

PATIENCE = ArbitrationDelays(suspicion_s=0.0, behind_s=0.0)
EVENTS = 420


class Broken(Enum):
    """Names a rule of the light witness that a run leaves out on purpose, to show that the checks notice it."""

    FORGET_APPLIED = "the record says both before the other has applied its vote and a change has needed both"
    THEIRS_AS_OWN = "a node goes on although the record names the other"
    UNKNOWN_IS_WON = "a swap whose outcome is unknown counts as won"
    PLAY_WITHOUT_SWAP = "a node that holds the record already plays without a swap of its own"
    REMOVE_IN_DOUBT = "a vote is taken away while a swap of one's own may still execute"
    REMOVE_FIRST = "a vote is taken away while the record says both"
    OLD_RECORD = "a record older than one that was seen is believed"
    OPEN_ANEW = "a record that has vanished is opened anew"
    FORCE = "the survivor starts anew on what it knows to be committed"

    __hash__ = object.__hash__


class Broke(AssertionError):
    """Error: a simulated node broke a rule. The message says which rule."""


class Entry(LocalValue):
    """One entry of a member's log.

    `kind` is write, empty, remove, learn or promote. `who` is the member whose vote the entry changes.
    """

    term: int
    id: int
    kind: str = "write"
    who: int = 0


class Member(MutableState):
    """Simulates one node with its etcd member."""

    number: int
    up: bool = True
    log: list[Entry] = []
    term: int = 1
    leads: bool = False
    committed: int = 0
    applied: int = 0
    matched: int = 0
    """How many entries of this member's log the other member has, as far as this member knows."""
    plays: bool = False
    """True if this node runs an empty temporary member in place of the other node's member."""
    seen: int = 0
    won: LightWitnessRecord | None = None
    doubt: bool = False
    """True if the outcome of this node's last swap is unknown, which is also assumed after every restart."""
    reported: bool = False
    """True if the other node has reported that it has applied the change that gave it a vote."""
    joined: int = 0
    """How often this node has joined again, each time as a new member, so that an old vote in its log does not
    count."""
    barrier: int = 0
    """The position in the log of the first entry that this node proposed after it knew of both votes."""

    def votes(self) -> frozenset[int]:
        """Return the voters, according to the entries that this member has applied."""
        found, own = {1, 2}, 0
        for entry in self.log[: self.applied]:
            if entry.kind == "promote":
                found.add(entry.who)
                own += entry.who == self.number
            elif entry.kind == "remove":
                found.discard(entry.who)
        return frozenset(found - {self.number} if own < self.joined else found)


class TwoAndWitness:
    """Runs one simulation of two voters and a light witness."""

    def __init__(self, seed: int, broken: Broken | None = None) -> None:
        self.chance = random.Random(seed)
        self.broken = broken
        self.members = {1: Member(1), 2: Member(2)}
        self.cut = False
        opened = LightWitnessRecord(cluster="c", generation=1, holder=WITNESS_ALLOWS_EITHER_NODE, claim="first")
        self.record: LightWitnessRecord | None = opened if self.chance.random() < 0.8 else None
        self.late: list[tuple[LightWitnessRecord | None, LightWitnessRecord]] = []
        self.acknowledged: set[int] = set()
        self.leaders: dict[int, int] = {}
        self.counts: Counter[str] = Counter()
        self.ceding = 0
        self.calm = False
        self.history: list[LightWitnessRecord] = []
        self._ids = 0

    # ---------------------------------------------------------------- run

    def run(self) -> None:
        """Run all events of the simulation. Raise Broke if a node breaks a rule."""
        for _ in range(EVENTS):
            self._event()
        self.cut, self.ceding, self.calm = False, 0, True
        for member in self.members.values():
            member.up = True
        for _ in range(400):
            one = self.members[self.chance.choice([1, 2])]
            self._act(self.chance.choice(["step", "elect", "replicate", "apply", "member", "step"]), one)
        if not any(self._has_leader(member) for member in self.members.values()):
            raise Broke("nobody leads although everything is whole again")

    def _event(self) -> None:
        chance, one = self.chance, self.members[self.chance.choice([1, 2])]
        what = chance.choices(
            [
                *("step", "elect", "replicate", "apply", "write", "cut", "heal", "die", "start", "late", "member"),
                *("cede", "roll back", "vanish"),
            ],
            [10, 5, 8, 8, 5, 1, 2, 1.2, 2, 1, 6, 0.5, 0.3, 0.15],
        )[0]
        match what:
            case "cut":
                self.cut = True
            case "heal":
                self.cut = False
            case "die":
                one.up, one.leads, one.plays, one.won, one.reported, one.barrier, one.doubt = (
                    False, False, False, None, False, 0, True,
                )  # fmt: skip
            case "start":
                one.up = True
            case "late" if self.late:
                self.execute_late()
            case "roll back":
                self._roll_back()
            case "cede":
                self.ceding = chance.choices([WITNESS_ALLOWS_EITHER_NODE, 1, 2, WITNESS_ALLOWS_NO_NODE], [4, 4, 4, 1])[
                    0
                ]
            case "vanish":
                self._vanish()
            case _:
                if one.up:
                    self._act(what, one)

    def _act(self, what: str, one: Member) -> None:
        acts = {
            "step": self._light, "elect": self.elect, "replicate": self._replicate, "apply": self._apply,
            "write": self.write, "member": self._membership,
        }  # fmt: skip
        if what in acts:
            acts[what](one)

    def _roll_back(self) -> None:
        """Replace the witness's record by an older one, as if the share was restored from a backup.

        The record is replaced only if both nodes have seen a newer record, because otherwise no node could notice the
        replacement.
        """
        known = min(member.seen for member in self.members.values())
        older = [record for record in self.history if record.generation < known]
        if older:
            self.record = self.chance.choice(older)
            self.late.clear()  # late swaps expect the version of the previous record, so they fail
            self.counts["rolled back"] += 1

    def _vanish(self) -> None:
        """Delete the witness's record, if both nodes have seen a record.

        If they had seen none, no node could notice the loss.
        """
        if self.record is not None and all(member.seen for member in self.members.values()):
            self.record = None
            self.late.clear()
            self.counts["vanished"] += 1

    # ---------------------------------------------------------------- for tests that choose the events

    def execute_late(self) -> None:
        """Execute one of the swaps whose sender has given up waiting for a response."""
        expected, wanted = self.late.pop(self.chance.randrange(len(self.late)))
        if self.record == expected:
            self.record = wanted
            self.counts["executed late"] += 1

    def take_steps(self, one: Member) -> None:
        """Let the member `one` do each of its possible steps once."""
        for what in ("step", "replicate", "apply", "member"):
            self._act(what, one)

    def write(self, one: Member) -> None:
        """Write an entry to the store through the member `one`, as a client does."""
        self._propose(one, Entry(one.term, self._id()))

    def _id(self) -> int:
        self._ids += 1
        return self._ids

    def _other(self, one: Member) -> Member:
        return self.members[3 - one.number]

    def _connected(self, one: Member) -> bool:
        return one.up and self._other(one).up and not self.cut

    # ---------------------------------------------------------------- a small raft

    def elect(self, one: Member) -> None:
        """Let the member `one` try to become the etcd leader."""
        if one.leads and self._has_majority(one):
            return
        other, votes = self._other(one), one.votes()
        if one.number not in votes or (not one.log and self._was_removed(one)):
            return
        term, supporters = one.term + 1, {one.number}
        if other.number in votes and one.plays:
            supporters.add(other.number)  # an empty temporary member votes for any log
        elif other.number in votes and self._connected(one) and not (other.leads and self._has_majority(other)):
            if other.term >= term:
                term = other.term + 1
            if _position(one.log) >= _position(other.log):
                supporters.add(other.number)
                other.term, other.leads = term, False
        if len(supporters) <= len(votes) // 2:
            return
        previous = self.leaders.setdefault(term, one.number)
        if previous != one.number:
            raise Broke(f"nodes {previous} and {one.number} both lead the database in term {term}")
        one.term, one.leads, one.matched = term, True, 0
        lost = self.acknowledged - {entry.id for entry in one.log}
        if lost:
            raise Broke(
                f"node {one.number} leads the database in term {term} without these acknowledged writes: {sorted(lost)}"
            )
        self.counts["elected"] += 1
        one.log.append(Entry(term, self._id(), "empty"))

    def _has_majority(self, one: Member) -> bool:
        votes = one.votes()
        here = {one.number} & votes
        if one.plays or (self._connected(one) and self._other(one).term <= one.term):
            here |= votes - {one.number}
        return len(here) > len(votes) // 2

    def _replicate(self, one: Member) -> None:
        """Let the leader send a part of its log to the other member."""
        other = self._other(one)
        if not one.leads:
            return
        if one.plays:
            one.matched = len(one.log)
        elif self._connected(one) and other.term <= one.term and self._knows(one, other.number):
            other.leads, other.term = False, one.term
            common = 0
            while common < min(len(one.log), len(other.log)) and one.log[common] == other.log[common]:
                common += 1
            upto = self.chance.randint(common, len(one.log))
            if upto > common or len(other.log) > len(one.log):
                other.log = one.log[:upto]
            one.matched = upto
            other.committed = max(other.committed, min(one.committed, upto))
        self._commit(one)

    def _knows(self, one: Member, number: int) -> bool:
        """Return True if the node `number` is a voter or a learner in the entries that the leader has applied."""
        known = {1, 2}
        for entry in one.log[: one.applied]:
            if entry.kind in {"learn", "promote"}:
                known.add(entry.who)
            elif entry.kind == "remove":
                known.discard(entry.who)
        return number in known

    def _commit(self, one: Member) -> None:
        if not one.leads:
            return
        votes = one.votes()
        position = len(one.log) if votes == {one.number} else min(len(one.log), one.matched)
        if one.number not in votes or position <= one.committed or one.log[position - 1].term != one.term:
            return
        one.committed = position
        self.acknowledged |= {entry.id for entry in one.log[:position]}

    def _apply(self, one: Member) -> None:
        one.applied = max(one.applied, self.chance.randint(one.applied, max(one.applied, one.committed)))
        if one.leads and one.votes() == {one.number}:
            self._commit(one)

    def _propose(self, one: Member, entry: Entry) -> int:
        if not one.leads:
            return 0
        one.log.append(entry)
        self._commit(one)
        return len(one.log)

    # ---------------------------------------------------------------- votes

    def _was_removed(self, one: Member) -> bool:
        other = self._other(one)
        return other.votes() == {other.number}

    def _membership(self, one: Member) -> None:
        """Let a leader change the other node's vote, as the background tasks for votes do."""
        other = self._other(one)
        if not one.leads:
            return
        pending = _changes_votes(one)
        if pending or one.plays:
            if one.plays and not pending and other.number in one.votes():
                self._propose(one, Entry(one.term, self._id(), "remove", other.number))
            elif one.plays and other.number not in one.votes():
                one.plays = False
                self.counts["went on alone"] += 1
            return
        if other.number in one.votes():
            named = self.record is not None and self.record.holder == one.number
            allowed = named and (not one.doubt or self.broken is Broken.REMOVE_IN_DOUBT)
            if self.ceding == one.number and (allowed or self.broken is Broken.REMOVE_FIRST):
                self._propose(one, Entry(one.term, self._id(), "remove", other.number))
                self.counts["vote taken away"] += 1
            return
        if not self._connected(one) or self.ceding:
            return
        if not self._knows(one, other.number):
            other.log, other.committed, other.applied, other.term = [], 0, 0, one.term  # the node joins again
            other.leads, other.reported, other.barrier, other.won = False, False, 0, None
            other.joined += 1
            self._propose(one, Entry(one.term, self._id(), "learn", other.number))
        elif one.matched >= len(one.log) * 0.9:
            self._propose(one, Entry(one.term, self._id(), "promote", other.number))

    # ---------------------------------------------------------------- the witness

    def _light(self, one: Member) -> None:
        other = self._other(one)
        votes = one.votes()
        own = "both" if votes == {1, 2} else "alone" if votes == {one.number} else "other"
        if not one.log and self._was_removed(one):
            own = "other"
        leads = self._has_leader(one) if self.calm or self.chance.random() < 0.95 else False
        self._learn(one, other, own == "both")
        record = self.record
        if self.broken is Broken.THEIRS_AS_OWN and record is not None and record.holder == other.number and not leads:
            record = replace(record, holder=WITNESS_ALLOWS_EITHER_NODE)
        believes = self.broken is Broken.FORGET_APPLIED
        vanished = self.broken is Broken.OPEN_ANEW and record is None
        owned = record is not None and record.holder == one.number and self.broken is Broken.PLAY_WITHOUT_SWAP
        step = next_tie_break_step(
            TieBreakInputs(
                node=one.number,
                record=record,
                seen=0 if self.broken is Broken.OLD_RECORD or vanished else one.seen,
                reached=self.calm or self.chance.random() < 0.9,
                leads=leads,
                silent_s=1.0,
                head_start=True,
                voters=own,
                applied=believes or one.reported,
                confirmed=believes or bool(one.barrier and one.committed >= one.barrier and not _changes_votes(one)),
                wanted=self.ceding,
                coordinates=one.leads,
                doubt=one.doubt and self.broken is not Broken.REMOVE_IN_DOUBT,
            ),
            PATIENCE,
            record if owned else one.won,
        )
        one.seen = max(one.seen, self.record.generation if self.record is not None else 0)
        match step:
            case ReplaceWitnessRecord(holder=holder) if not one.plays:
                self._swap(one, holder, alone=not leads)
            case ContinueAlone() if not one.plays:
                one.plays, one.leads = True, False
                self.counts["played"] += 1
                if self.broken is Broken.FORCE:
                    del one.log[one.committed :]
            case WitnessWait():
                self.counts["stood still"] += 1
            case _:
                pass

    def _has_leader(self, one: Member) -> bool:
        if one.leads:
            return self._has_majority(one)
        other = self._other(one)
        return self._connected(one) and other.leads and self._has_majority(other) and other.term >= one.term

    def _learn(self, one: Member, other: Member, both: bool) -> None:
        """Update what the leader must know before the witness's record may name both nodes again."""
        if not (one.leads and both and self._connected(one)):
            one.reported, one.barrier = False, 0
            return
        one.reported = one.reported or other.votes() == {1, 2}
        if not one.barrier:
            one.barrier = self._propose(one, Entry(one.term, self._id()))

    def _swap(self, one: Member, holder: int, *, alone: bool) -> None:
        expected = self.record
        wanted = next_witness_record(expected, one.seen, cluster="c", holder=holder, claim=f"{one.number}-{self._id()}")
        one.won = None
        fate = self.chance.choices(["done", "answer lost", "late"], [8, 1, 1])[0]
        if fate == "late":
            self.late.append((expected, wanted))
        else:
            self.record = wanted
            self.history.append(wanted)
        one.doubt = fate != "done"
        if fate == "done":
            one.won = wanted if alone else None
            self.counts["both again" if holder == WITNESS_ALLOWS_EITHER_NODE else "swapped"] += 1
        elif self.broken is Broken.UNKNOWN_IS_WON and alone and one.up:
            one.plays, one.leads = True, False
        elif fate == "answer lost" and alone:
            one.won = wanted if self.record == wanted else None  # the node reads the record and finds its own claim
        self.counts[fate] += 1


def _changes_votes(one: Member) -> bool:
    """Return True if the member's log has a change of votes that the member has not applied yet."""
    return any(entry.kind in {"remove", "learn", "promote"} for entry in one.log[one.applied :])


def _position(log: list[Entry]) -> tuple[int, int]:
    return (log[-1].term if log else 0, len(log))
