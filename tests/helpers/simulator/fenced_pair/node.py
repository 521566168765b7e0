"""Simulate one node of a fenced pair. It works like `node.quorum.fenced_pair` and the modules beside it.

The tasks of the daemon are generators. At each `yield`, time passes, and the daemon can stall or crash.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from functools import partial
from typing import Final, Literal, NamedTuple

from quorate.core.fencing.pair_waits import STATUS_INTERVAL_S, FenceWait
from quorate.core.quorum import fenced_pair as rules
from quorate.model.base import MutableState, replace
from quorate.model.cluster.fenced_pair import FencePlan, PairTicket, SurvivorRecord
from simulator.fenced_pair.broken import Broken, decide
from simulator.fenced_pair.raft import FIRST, Entry, Member, Raft, Status
from simulator.timeline import Timeline

SILENT_AFTER_S: Final = 0.6


class Beat(NamedTuple):
    """A heartbeat."""

    boot_id: str
    incarnation: str
    signal: str


class Votes(NamedTuple):
    """The response of the local etcd member."""

    voters: Literal["alone", "both", "other"] = "other"
    ids: tuple[int, int] = (0, 0)
    has_leader: bool = False
    applied: int = 0


class Daemon(MutableState):
    """What a daemon loses when it exits."""

    view: Entry | None = None
    leaderless_since: float | None = None
    lacks_majority: bool = False
    powered_off: tuple[str, SurvivorRecord] | None = None
    barrier: tuple[tuple[int, int], Entry] | None = None
    owns_temporary_member: bool = False
    tasks: list[Iterator[None]] = []


class PairNode:
    """A machine with its sentinel and its daemon. The callables return the duration and the result of a fence agent."""

    def __init__(
        self,
        number: int,
        timeline: Timeline,
        raft: Raft,
        plan: FencePlan,
        *,
        broken: Broken | None,
        query_peer: Callable[[], tuple[float, bool | None]],
        fence_peer: Callable[[], tuple[float, bool]],
        send: Callable[[Callable[[], object]], None],
        on_step: Callable[[], None],
    ) -> None:
        self.number, self.plan = number, plan
        self.boot_id = self.incarnation = self.signal = ""
        """`boot_id` is empty while the machine is off, and `incarnation` while no sentinel runs."""
        self.ticket: PairTicket | None = None
        self.survivor: SurvivorRecord | None = None
        self.daemon = Daemon()
        self.stalled_until = self.stale_until = self.member_fails_until = 0.0
        self.heard: dict[str, tuple[float, Beat]] = {}
        self._timeline, self._raft, self._broken = timeline, raft, broken
        self._query_peer, self._fence_peer, self._send, self._on_step = query_peer, fence_peer, send, on_step
        self._is_pair = True
        """The quorum model in the node's saved copy of the configuration."""
        self._rate, self._booted_at, self._ids = timeline.chance.uniform(0.98, 1.02), 0.0, 0

    @property
    def member(self) -> Member:
        """The node's etcd member."""
        return self._raft.members[self.number]

    @property
    def may_continue(self) -> bool:
        """True if this node continues alone, or would after fencing. A ticket is of no use without a member."""
        return self.survivor is not None or (rules.is_paired(self.ticket) and bool(self.member.id))

    def _clock(self) -> float:
        return self._rate * (self._timeline.now - self._booted_at)

    def _new_id(self, kind: str) -> str:
        self._ids += 1
        return f"{kind}{self.number}.{self._ids}"

    def beats(self) -> list[Beat]:
        """Return the last heartbeat of each incarnation of the peer that is not silent."""
        return [beat for at, beat in self.heard.values() if self._timeline.now - at < SILENT_AFTER_S]

    # ---------------------------------------------------------------- power and processes

    def start(self) -> None:
        """Boot the machine and start the sentinel, as far as necessary."""
        if not self.boot_id:
            self.boot_id, self._booted_at = self._new_id("boot"), self._timeline.now
        if not self.incarnation:
            self.incarnation, self.heard = self._new_id("life"), {}
            self._timeline.trace(self.number, f"starts as {self.incarnation} in {self.boot_id}")
            self.restart_daemon()

    def restart_daemon(self) -> None:
        """Replace the daemon, wherever its tasks are."""
        if self.incarnation:
            self.ticket = None if self.survivor else self.ticket
            self.daemon, self.stalled_until = Daemon(tasks=[self._steps(), self._fencing(), self._manage_member()]), 0.0

    def stop(self) -> None:
        """Stop all processes. `/run` stays."""
        self.daemon, self.incarnation, self.signal = Daemon(), "", ""
        self.member.runs = self.member.leads = self.member.has_temporary_peer = False

    def power_off(self) -> None:
        """Lose the memory."""
        self._timeline.trace(self.number, "loses power")
        self.stop()
        self.boot_id = ""
        self.ticket = self.ticket if self._broken is Broken.TICKET_ON_DISK else None
        self.survivor = None if self._broken is Broken.RECORD_IN_MEMORY else self.survivor

    def wipe_member(self, *, is_damage: bool = False) -> None:
        """Lose the member's data. The rights go with them only if the daemon sets them aside (`PairState.discard`)."""
        if not is_damage or self._raft.resyncs:
            self.ticket = self.survivor = None
        self._raft.members[self.number] = Member(0, [FIRST], self.member.id or self.member.wiped_id)

    def _manage_member(self) -> Iterator[None]:
        raft, daemon, may_start, promote_at = self._raft, self.daemon, self.member.runs, 0.0
        while True:
            now, leader = self._timeline.now, raft.leader_for(self.number)
            if leader is not None and leader.state.term == leader.term and now >= self.stale_until:
                daemon.view, self._is_pair = leader.state, leader.state.is_pair
            may_start = (
                may_start
                or daemon.view is not None
                or not self._is_pair
                or rules.may_start_member(self.ticket, self.survivor, self._peer_signal())
            )
            may_start |= self._broken is Broken.FENCE_WITHOUT_TICKET
            if raft.resyncs:
                raft.resync(self.number)
            self.member.runs = may_start and bool(self.member.id) and now >= self.member_fails_until
            if leader is not None and len(leader.state.voters) == 1 and self.number not in leader.state.stopping:
                if raft.needs_new_member(self.number):
                    self.wipe_member()
                    raft.add_learner(self.number)
                    promote_at = now + raft.promotion_delay_s
                if now >= promote_at:
                    raft.promote(self.number)
            yield

    # ---------------------------------------------------------------- the steps

    def _peer_signal(self) -> str:
        return next((beat.signal for beat in reversed(self.beats())), "")

    def _read_votes(self) -> Votes:
        member = self.member
        has_leader = self._raft.has_leader(self.number)
        if not member.runs or member.id not in member.state.voters:
            return Votes(has_leader=has_leader)
        other = min(member.state.voters - {member.id}, default=0)
        return Votes("both" if other else "alone", (member.id, other), has_leader, member.applied)

    def _steps(self) -> Iterator[None]:
        daemon = self.daemon
        while True:
            self.signal = rules.pair_signal(self.ticket, self.survivor)
            votes = self._read_votes()
            yield
            daemon.leaderless_since = None if votes.has_leader else daemon.leaderless_since or self._clock()
            daemon.lacks_majority = votes.voters == "both" and not votes.has_leader
            if not (daemon.owns_temporary_member and self.survivor and votes.voters != "alone"):
                self.member.has_temporary_peer = daemon.owns_temporary_member = False
            inputs = self._inputs(votes)
            if (step := decide(inputs, self._broken)) is not None:
                self._on_step()
                yield from self._execute(step, votes)
                inputs = self._inputs(votes)
            self._report(votes, inputs)

    def _inputs(self, votes: Votes) -> rules.PairInputs:
        daemon, peer = self.daemon, 3 - self.number
        view, since = daemon.view or FIRST, daemon.leaderless_since
        status, heard = view.statuses.get(peer), frozenset(beat.boot_id for beat in self.beats())
        ids, barrier = daemon.barrier or (None, FIRST)
        is_confirmed = ids == votes.ids and barrier in self.member.log[barrier.index : votes.applied + 1][:1]
        return rules.PairInputs(
            ticket=self.ticket,
            survivor=self.survivor,
            voters=votes.voters,
            peer_member=votes.ids[1],
            leaderless_s=None if since is None else self._clock() - since,
            in_sync=bool(votes.has_leader and heard and is_confirmed and status and status.member == votes.ids[1]),
            temporary_member_runs=self.member.has_temporary_peer,
            offer=rules.PeerOffer(status.ticket, status.bound_to, status.boot_id, status.may_continue)
            if status
            else None,
            heard_boot_ids=heard,
            peer_signal=self._peer_signal(),
            powered_off=daemon.powered_off,
            gives_up=self.number in view.stopping,
            peer_gives_up=peer in view.stopping,
            is_leaving_model=not self._is_pair,
        )

    def _execute(self, step: rules.PairStep, votes: Votes) -> Iterator[None]:
        if self._timeline.tracing:
            self._timeline.trace(self.number, repr(step).partition(", plan=")[0])
        match step:
            case rules.DrawTicket():
                self.ticket = PairTicket(id=self._new_id("ticket"), boot_id=self.boot_id)
            case rules.SaveTicket(ticket=ticket):
                self.ticket = ticket
            case rules.SaveSurvivor(record=record):
                if record and self._broken is Broken.HEARTBEAT_IS_PROOF:
                    record = replace(record, incarnations=self._known_incarnations())
                member = self.member
                yield
                self.survivor = record if self.member is member else None  # `discard` writes last
                yield
                self.ticket = None
            case rules.StartTemporaryMember():
                yield
                self.member.has_temporary_peer = self.daemon.owns_temporary_member = self.member.runs
            case rules.RemovePeerVote():
                self.daemon.barrier = None
                yield
                self._send(partial(self._raft.remove, self.number, votes.ids[1]))

    def _report(self, votes: Votes, inputs: rules.PairInputs) -> None:
        daemon, ticket = self.daemon, self.ticket
        if not votes.has_leader or daemon.view is None:
            daemon.barrier = None
            return
        has_left = inputs.is_leaving_model and ticket is None and self.survivor is None
        needs_ticket = rules.needs_new_ticket(inputs) and not has_left
        offered = (ticket.id, ticket.peer_ticket) if ticket and not (needs_ticket or ticket.is_released) else ("", "")
        status = Status(self.incarnation, self.boot_id, votes.ids[0], *offered, self.may_continue, has_left)
        if status != daemon.view.statuses.get(self.number):
            self._send(partial(self._write_status, status, daemon.view))
        ids, barrier = daemon.barrier or (None, FIRST)
        leader = self._raft.leader_for(self.number)
        if not needs_ticket or votes.voters != "both":
            daemon.barrier = None
        elif leader and (ids != votes.ids or barrier not in leader.log[barrier.index :][:1]):
            entry = self._write_status(status, None)
            daemon.barrier = (votes.ids, entry) if entry else None
            self._send(partial(self._write_status, status, None))  # an attempt that has timed out

    def _write_status(self, status: Status, guard: Entry | None) -> Entry | None:
        if (leader := self._raft.leader_for(self.number)) is None:
            return None
        last = leader.log[-1]
        stored = last.statuses.get(self.number)
        if guard and (guard.statuses.get(self.number) is not stored or guard.is_pair != last.is_pair):
            return None
        if status.incarnation not in {self.incarnation, stored and stored.incarnation}:
            return None  # the guard on the member record
        return self._raft.propose(self.number, statuses=last.statuses | {self.number: status})

    # ---------------------------------------------------------------- fencing

    def _known_incarnations(self) -> tuple[str, ...]:
        status = (self.daemon.view or FIRST).statuses.get(3 - self.number)
        return (*self.heard, *([status.incarnation] if status else []))

    def ticket_for_operator(self) -> str | None:
        """Return the id of the ticket for which a fence call or a confirmation would count."""
        if not self.daemon.lacks_majority or self.survivor:
            return None
        if self.ticket is None:
            return "" if self._broken is Broken.FENCE_WITHOUT_TICKET else None
        return self.ticket.id if rules.is_paired(self.ticket) else None

    def _ticket_for_fencing(self) -> str | None:
        ticket, off = self.ticket_for_operator(), self.daemon.powered_off
        return None if ticket is None or self.beats() or (off and off[0] == ticket) else ticket

    def _fencing(self) -> Iterator[None]:
        while True:
            yield
            if (ticket := self._ticket_for_fencing()) is not None:
                for _ in self._wait_and_fence(ticket):
                    if self._ticket_for_fencing() != ticket:  # after a stall, the agent's result comes first
                        break
                    yield

    def _wait_and_fence(self, ticket: str) -> Iterator[None]:
        wait = FenceWait(self.plan, self._clock())
        polls = self._poll(wait)
        while self._clock() < wait.due_at(self._clock(), checks_fail=False):
            yield next(polls, None)
        yield from self.fence(ticket)

    def _poll(self, wait: FenceWait) -> Iterator[None]:
        while True:
            duration_s, is_on = self._query_peer()
            yield from self._sleep(duration_s)
            wait.record_status(0, self._clock(), is_on=is_on)
            yield from self._sleep(STATUS_INTERVAL_S)

    def fence(self, ticket: str) -> Iterator[None]:
        """Call the peer's device."""
        known = self._known_incarnations()
        duration_s, succeeded = self._fence_peer()
        self._on_step()
        yield from self._sleep(duration_s)
        if succeeded:
            known = self._known_incarnations() if self._broken is Broken.PROOF_FOR_LATER_INCARNATION else known
            self.daemon.powered_off = ticket, SurvivorRecord(incarnations=known)

    def confirm_off(self, ticket: str) -> None:
        """Accept an operator's confirmation."""
        self.daemon.powered_off = ticket, SurvivorRecord(incarnations=self._known_incarnations())

    def _sleep(self, for_s: float) -> Iterator[None]:
        until = self._timeline.now + for_s
        while self._timeline.now < until:
            yield
