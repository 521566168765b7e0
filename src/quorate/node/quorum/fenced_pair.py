"""Let one of two nodes continue alone, with fence devices as the tie-breaker.

This module collects the inputs of `core.quorum.fenced_pair`, and executes its steps.
"""

from __future__ import annotations

import asyncio
import contextlib
import functools
import os
from collections.abc import Callable
from typing import Final, assert_never

from quorate.control.execution.fence_agents import FenceCaller
from quorate.core.authority.messages import Peer
from quorate.core.failover.maintenance import is_keep_running_maintenance
from quorate.core.fencing.targets import FenceTarget, fence_success_transaction
from quorate.core.membership.pair_plan import build_fence_plan
from quorate.core.quorum import fenced_pair as rules
from quorate.core.quorum.light_witness_view import is_witness_unused, should_give_up_vote
from quorate.model import keys
from quorate.model.base import encode, replace
from quorate.model.cluster.fenced_pair import PairTicket
from quorate.model.problems import Problem, error
from quorate.model.quorum.configuration import QuorumStorageStatus
from quorate.model.records import Put, unchanged_guard
from quorate.node.context import NodeContext
from quorate.node.log import log
from quorate.node.quorum.fenced_pair_devices import PairFencer
from quorate.node.quorum.fenced_pair_state import PairState
from quorate.node.quorum.light_witness import ETCD_LEADER_WAIT_TIMEOUT_S, RETRYABLE_ERRORS
from quorate.node.quorum.light_witness_member import TemporaryMemberRunner
from quorate.node.quorum.light_witness_state import LightWitnessStateFile
from quorate.node.quorum.light_witness_voters import MemberPair, MemberPairManager
from quorate.runtime.clock import boot_time_s
from quorate.wire.sentinel_channel import SetPairSignal

CHECK_INTERVAL_S: Final = 1.0
FAST_POLL_INTERVAL_S: Final = 0.1
STRANDED_AFTER_S: Final = 2.0
"""Seconds without an etcd leader after which the status reports it. An election takes less."""
NO_MEMBER: Final = MemberPair(has_leader=False, revision=0, own=None, other=None, spec=None)


class FencedPairTask:
    """Keeps this node paired with its peer, and lets it continue alone once the peer's ticket is gone."""

    def __init__(self, context: NodeContext, caller: FenceCaller, checks_fail: Callable[[], bool]) -> None:
        self._context = context
        # `/run` also outlives `node cleanup`, after which this machine can join a pair as another node.
        self._scope = f"{context.membership.boot_id}/{context.identity.cluster_id}/{context.node}"
        self.state = PairState(context.file_paths, self._scope)
        self.fencer = PairFencer(context, self.state, caller, checks_fail)
        self._members = MemberPairManager(context)
        self._temporary_member = TemporaryMemberRunner(context)
        self._leaderless_since: float | None = None
        self._signal = self._failure = self._logged = ""

    @functools.cached_property
    def _member_file(self) -> LightWitnessStateFile:
        return LightWitnessStateFile(self._context.file_paths.pair_member)

    @property
    def _is_in_use(self) -> bool:
        return self._context.quorum_spec.kind == "fence_devices"

    @property
    def _peer_signal(self) -> str:
        report = self._context.report
        return dict(report.pair_signals).get(self.fencer.peer.node, "") if report is not None else ""

    # ---------------------------------------------------------------- public interface

    def why_votes_are_fixed(self) -> str:
        """Return why only a survivor may change the votes, or "" if the coordinator may (P9)."""
        view = self._context.view
        has_left = view.quorum_spec.model != "fenced_pair" and is_witness_unused(view)
        return "a node may still act as one of a fenced pair" if self._is_in_use and not has_left else ""

    def is_known_off(self, target: FenceTarget) -> bool:
        """Return True if this node has the proof about this incarnation already (P8)."""
        survivor, heard = self.state.survivor, (one.peer for one in self._context.heard() if not one.silent)
        is_known = survivor is not None and target.incarnation in survivor.incarnations
        return is_known and bool(target.suspicion) and Peer(target.node, target.incarnation) not in heard

    def stranded(self) -> PairFencer | None:
        """Return what an operator's commands must use while the cluster database lacks the peer; else None."""
        since = self._leaderless_since
        is_down = since is not None and min(boot_time_s() - since, self._context.cache_age_s()) >= STRANDED_AFTER_S
        return self.fencer if self._is_in_use and is_down and self.state.survivor is None else None

    def problem(self) -> Problem | None:
        """Return an error with the command that helps, if this node cannot continue alone by itself."""
        peer = self.fencer.peer
        if self.state.survivor is not None and self._leaderless_since is not None and self._failure:
            return error("pair_cannot_continue", where="quorum", why=self._failure)
        if self.stranded() is None or not (rules.is_paired(self.state.ticket) and self.fencer.lacks_majority):
            return None
        if self._context.receives_heartbeats_from(peer.node):
            return error("pair_without_store", where="quorum", node=peer.name)
        is_planned = is_keep_running_maintenance(self._context.view, self._context.wall_time_s())
        when = "only if it has really failed" if is_planned else "if this lasts for a minute"
        return error("pair_waits_for_fencing", where="quorum", node=peer.name, why=self.fencer.why_waiting(), when=when)

    async def wait_until_member_may_start(self) -> None:
        """Return as soon as this node's etcd member cannot lead with outdated data (P7)."""
        context, state = self._context, self.state
        while self._is_in_use and not context.cache_updated_at and "etcd" not in context.processes:
            # A peer that has not read of this model yet has no signal, but it shows its etcd log.
            shows_log = any(one.log is not None and not one.silent for one in context.heard())
            signal = self._peer_signal or (rules.PRESENT_SIGNAL if shows_log else "")
            if context.quorum_spec.model != "fenced_pair" or rules.may_start_member(
                state.ticket, state.survivor, signal
            ):
                return
            await asyncio.sleep(FAST_POLL_INTERVAL_S)

    async def hand_over(self) -> None:
        """At shutdown, save the current plan: after a stop of the cluster, a node that starts must not fence."""
        with contextlib.suppress(OSError):
            self._update_plan()

    # ---------------------------------------------------------------- running

    async def run(self) -> None:
        """Execute the steps of the fenced pair. Never returns."""
        async with contextlib.aclosing(self._members):
            while True:
                before = self._triggers()
                try:
                    is_settled, self._failure = await self._step(), ""
                except RETRYABLE_ERRORS as problem:
                    is_settled, self._failure = False, str(problem)
                    log.retry("fenced pair", detail=f"the last step has failed: {problem}")
                if not self._is_in_use:
                    await self._context.wait_for_next_check(CHECK_INTERVAL_S)
                    continue
                with contextlib.suppress(TimeoutError):
                    async with asyncio.timeout(CHECK_INTERVAL_S if is_settled else FAST_POLL_INTERVAL_S):
                        while self._triggers() == before:
                            await self._context.stepped()

    def _triggers(self) -> object:
        """Return the inputs whose change should not wait for the next poll."""
        if not self._is_in_use:
            return None
        view, peer = self._context.view, self.fencer.peer.node
        records = view.quorum_status(peer), view.authority.members.get(peer), view.last_assigned, view.last_specified
        return records, self._peer_signal, view.cluster_intent, self.state.ticket, self.state.survivor

    async def _step(self) -> bool:
        """Execute one step. Return True if nothing is in progress."""
        context, state = self._context, self.state
        if (state.ticket or state.survivor) and (
            context.saved_cluster.abandoned or (context.cache_updated_at and not self._is_in_use)
        ):
            await state.discard()
        self._publish_signal()
        if not self._is_in_use:
            self.fencer.lacks_majority, self._leaderless_since = False, None
            return True
        await state.sync()
        pair = await self._members.read_pair(self._member_file) or NO_MEMBER
        self._leaderless_since = None if pair.has_leader else self._leaderless_since or boot_time_s()
        self.fencer.lacks_majority = pair.voters == "both" and not pair.has_leader
        await self._stop_unneeded_temporary_member(pair)
        if pair.has_leader:
            await self._record_proof()  # first, because the groups wait for it
        self._update_plan()
        self._log_problem()
        step = rules.next_pair_step(self._inputs(pair))
        if step is not None:
            await self._execute(step, pair)
        is_reported = await self._report(pair)
        is_peer_lost = pair.voters == "both" and not self._peer_signal
        is_long_outage = boot_time_s() - (self._leaderless_since or boot_time_s()) > ETCD_LEADER_WAIT_TIMEOUT_S
        is_idle = step is None and self._temporary_member.is_stopped
        return is_idle and (is_long_outage or (is_reported and not is_peer_lost))

    async def _execute(self, step: rules.PairStep, pair: MemberPair) -> None:
        state, peer = self.state, self.fencer.peer
        match step:
            case rules.DrawTicket():
                state.save_ticket(PairTicket(id=os.urandom(12).hex(), boot_id=self._scope))
                self._update_plan()
            case rules.SaveTicket(ticket=ticket):
                state.save_ticket(ticket)
                if ticket is not None and ticket.is_paired:
                    what = "has released its ticket" if ticket.is_released else f"is paired with {peer.name}"
                    log.info("fenced pair", detail=f"this node {what}")
            case rules.SaveSurvivor(record=record):
                state.set_survivor(record)
                await state.sync()
                log.info("fenced pair", detail=f"this node {'may' if record else 'may no longer'} continue alone")
            case rules.StartTemporaryMember():
                if problem := await self._temporary_member.start(peer):
                    raise OSError(problem)
            case rules.RemovePeerVote():
                assert pair.other is not None
                await self._members.remove(pair.other, peer, self._member_file)
            case _ as unreachable:
                assert_never(unreachable)
        self._publish_signal()

    async def _stop_unneeded_temporary_member(self, pair: MemberPair) -> None:
        member = self._temporary_member
        has_failed = not pair.has_leader and boot_time_s() > member.since + ETCD_LEADER_WAIT_TIMEOUT_S
        is_needed = member.replaced_node is not None and self.state.survivor is not None and pair.voters != "alone"
        if not member.is_stopped and (has_failed or not is_needed):
            await member.stop()

    def _log_problem(self) -> None:
        what = problem.what if (problem := self.problem()) is not None else ""
        if what and what != self._logged:
            log.warning("fenced pair", detail=what)
        self._logged = what

    def _publish_signal(self) -> None:
        signal = rules.pair_signal(self.state.ticket, self.state.survivor) if self._is_in_use else ""
        if signal != self._signal:
            self._signal = signal
            self._context.send_to_sentinel(SetPairSignal(signal))

    def _update_plan(self) -> None:
        context, ticket = self._context, self.state.ticket
        if ticket is not None and context.cache_updated_at:
            plan = build_fence_plan(context.view, context.node, self.fencer.peer.node, context.wall_time_s())
            if plan != ticket.plan:
                self.state.save_ticket(replace(ticket, plan=plan))

    def _inputs(self, pair: MemberPair) -> rules.PairInputs:
        context, view, peer = self._context, self._context.view, self.fencer.peer.node
        heard = frozenset(one.boot_id for one in context.heard() if one.peer.node == peer and not one.silent)
        status, has_read, offer = view.quorum_status(peer), bool(context.cache_updated_at), None
        if status is not None:
            boot_id = view.authority.members[peer].record.boot_id
            offer = rules.PeerOffer(status.ticket, status.peer_ticket, boot_id, status.may_continue)
        # After a restart, this node must know that it is one of a pair.
        is_saved = context.saved_cluster_file.saved.quorum.kind == "fence_devices"
        return rules.PairInputs(
            ticket=self.state.ticket,
            survivor=self.state.survivor,
            voters=pair.voters,
            peer_member=pair.ids[1],
            leaderless_s=None if self._leaderless_since is None else boot_time_s() - self._leaderless_since,
            in_sync=is_saved
            and pair.has_leader
            and bool(heard)
            and self._members.has_applied_vote(pair)
            and self._members.is_confirmed(pair),
            temporary_member_runs=not self._temporary_member.is_stopped,
            offer=offer,
            heard_boot_ids=heard,
            peer_signal=self._peer_signal,
            powered_off=self.fencer.powered_off,
            gives_up=has_read and should_give_up_vote(view, context.node),
            peer_gives_up=has_read and should_give_up_vote(view, peer),
            is_leaving_model=context.quorum_spec.model != "fenced_pair",
        )

    # ---------------------------------------------------------------- writes to the cluster database

    async def _record_proof(self) -> None:
        view, survivor = self._context.view, self.state.survivor
        known = view.authority.up().get(self.fencer.peer.node)
        if known is None or (suspicion := known.record.suspicion) is None or suspicion.attestation is not None:
            return
        target = FenceTarget(known.record.node, known.record.incarnation, suspicion.id)
        if survivor is not None and survivor.attestation is not None and self.is_known_off(target):
            await self._context.store.commit(*fence_success_transaction(view, target, survivor.attestation))

    async def _report(self, pair: MemberPair) -> bool:
        """Write this node's status, and the barrier that a new ticket needs. Return True if neither was necessary."""
        context, view, inputs = self._context, self._context.view, self._inputs(pair)
        if not pair.has_leader or not context.is_up():
            await self._members.write_barrier(pair, None, needed=False)
            return False
        has_no_right = inputs.ticket is None and inputs.survivor is None
        has_left = inputs.is_leaving_model and has_no_right
        needs_ticket = rules.needs_new_ticket(inputs) and not has_left
        offered = inputs.ticket if inputs.ticket and not (needs_ticket or inputs.ticket.is_released) else None
        responds, fault = self.fencer.device_status() if inputs.ticket is not None else (True, "")
        status = QuorumStorageStatus(
            incarnation=context.membership.incarnation,
            member=f"{pair.own.id:x}" if pair.own is not None else "",
            ticket=offered.id if offered else "",
            peer_ticket=offered.peer_ticket if offered else "",
            may_continue=inputs.survivor is not None or rules.is_paired(inputs.ticket),
            stopped_using_witness=has_left and context.saved_cluster_file.saved.quorum.model != "fenced_pair",
            reached=responds,
            problem=fault,
        )
        # A late write must neither offer a ticket after the model was left, nor replace a newer status.
        key = keys.node_status_key(context.node, "quorum")
        guards = [
            unchanged_guard(keys.member_key(context.node), view.authority.members[context.node]),
            unchanged_guard(keys.SPEC_QUORUM, view.quorum),
            unchanged_guard(key, view.quorum_statuses.get(context.node)),
        ]
        if is_outdated := status != view.quorum_status(context.node):
            await context.store.commit(guards, [Put(key, encode(status))])
        await self._members.write_barrier(pair, status, needed=needs_ticket)
        await self.fencer.write_history()
        return not is_outdated and not (needs_ticket and pair.voters == "both")
