"""Let one of two nodes continue alone, using a light witness: a tie-breaker file or object.

This module polls the witness and executes the decisions of `core.quorum.light_witness`. The witness stores which node
has won the tie-break. Only the winner may remove the other node's etcd member, and the witness must keep naming the
winner until that removal is complete.
"""

from __future__ import annotations

import asyncio
from typing import Final

from quorate.adapters.etcd.errors import EtcdError
from quorate.adapters.etcd.peers import PeerUnreachable
from quorate.core.quorum.light_witness import (
    ArbitrationDelays,
    ContinueAlone,
    ReplaceWitnessRecord,
    TieBreakInputs,
    WitnessWait,
    may_remove_other_vote,
    next_tie_break_step,
)
from quorate.core.quorum.light_witness_view import desired_witness_holder, has_tie_break_priority, is_witness_unused
from quorate.model import keys
from quorate.model.base import CorruptData, encode
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.messages.message import with_node_prefix
from quorate.model.problems import Problem, Refused, warning
from quorate.model.quorum.configuration import TIE_BREAKER_MODELS, QuorumStorageStatus
from quorate.model.quorum.light_witness import WITNESS_ALLOWS_EITHER_NODE, WITNESS_ALLOWS_NO_NODE
from quorate.model.records import KeyUnchanged, Put
from quorate.node.context import NodeContext
from quorate.node.log import log
from quorate.node.quorum.light_witness_client import LightWitnessClient
from quorate.node.quorum.light_witness_config import light_witness_kind
from quorate.node.quorum.light_witness_member import TemporaryMemberRunner
from quorate.node.quorum.light_witness_voters import MemberPair, MemberPairManager
from quorate.ports.light_witness import WitnessLost
from quorate.ports.store import StoreError
from quorate.runtime.clock import boot_time_s
from quorate.runtime.disk_executor import DiskNotResponding

VOTE_REMOVAL_TIMEOUT_S: Final = 10.0
"""Seconds to wait until the other node has removed this node's vote. etcd may need 5 s to remove a vote."""
CHECK_INTERVAL_S: Final = 1.0
FAST_POLL_INTERVAL_S: Final = 0.2
STARTUP_GRACE_PERIOD_S: Final = 3.0
WITNESS_CLAIM_HEAD_START_S: Final = 1.5
LEADERLESS_TIMEOUT_S: Final = 15.0
"""Seconds without an etcd leader after which this node may continue alone, although it still hears the other node.

In that case the other node's etcd member has failed, but not the node itself."""
ETCD_LEADER_WAIT_TIMEOUT_S: Final = 60.0

RETRYABLE_ERRORS: Final = (
    EtcdError,
    StoreError,
    PeerUnreachable,
    WitnessLost,
    Refused,
    DiskNotResponding,
    OSError,
    CorruptData,
)


class LightWitnessTask:
    """Breaks a two-node tie with a file or object-store witness: the node that claims it first continues alone."""

    def __init__(self, context: NodeContext) -> None:
        self._context = context
        self._access = LightWitnessClient(context)
        self._members = MemberPairManager(context)
        self._temporary_member = TemporaryMemberRunner(context)
        self._why = ""
        self._has_no_leader = False
        self.has_forbidden_start = False
        self._led_at = boot_time_s() + STARTUP_GRACE_PERIOD_S
        self._heard_at = self._led_at
        self._last_report: QuorumStorageStatus | None = None

    # ---------------------------------------------------------------- public interface

    def why_record_open(self) -> str:
        """Return why the witness blocks changes of etcd's voters, or "" if it does not.

        The witness, a tie-breaker file or object, blocks them while it could still let one node continue alone.
        """
        if light_witness_kind(self._context.quorum_spec) is None or (
            self._context.quorum_spec.model != "light_witness" and is_witness_unused(self._context.view)
        ):
            return ""
        return self._access.why_not_closed()

    def problem(self) -> Problem | None:
        """Return a warning if etcd has no leader and this node cannot continue without its peer, else None."""
        if not self._why or not self._has_no_leader:
            return None
        return warning("light_witness_waits", where="quorum", reason=self._why)

    async def wait_until_vote_removed(self, timeout_s: float = VOTE_REMOVAL_TIMEOUT_S) -> None:
        """At shutdown, wait until the peer has removed this node's etcd member, so that the peer keeps quorum."""
        context, view = self._context, self._context.view
        others = {n for n in view.authority.up() if n != context.node and not view.node_intent(n).stopping}
        helps = any(view.nodes[n].record.votes for n in others if n in view.nodes)
        if self._context.quorum_spec.model not in TIE_BREAKER_MODELS or not helps:
            return
        try:
            async with asyncio.timeout(timeout_s):
                while (known := view.nodes.get(context.node)) and (known.record.votes or known.record.vote_pending):
                    await context.stepped()
        except TimeoutError:
            log.warning("votes", detail="the other node has not taken this one's vote away in time")

    async def forbids_start(self) -> bool:
        """Return True if starting this node's etcd member would cause a split brain.

        That is the case if this member is the only voter, but the witness says that the other node won the tie-break.
        If the witness is unreachable, return False, so that the survivor of a failure can restart.
        """
        kind = light_witness_kind(self._context.quorum_spec)
        if kind is None:
            return False
        try:
            await self._access.open(kind, self._context.quorum_spec.path)
            await self._access.read()
        except (Refused, CorruptData, DiskNotResponding, OSError) as problem:
            log.warning("light witness", detail=f"the record could not be read before the start: {problem}")
            return False
        sole = not any(spec.votes for spec in self._context.nodes() if spec.node != self._context.node)
        if self._access.is_held_by_peer() and (sole or self._access.state_file.state.alone):
            detail = "the etcd member is not started: only this node votes, but the record names the other node"
            log.warning("light witness", detail=detail)
            self.has_forbidden_start = True
        return self.has_forbidden_start

    # ---------------------------------------------------------------- running

    async def run(self) -> None:
        """Poll the light witness and etcd's membership, and act on changes. Never returns."""
        try:
            while True:
                try:
                    pause_s = await self._step()
                except RETRYABLE_ERRORS as problem:
                    pause_s = FAST_POLL_INTERVAL_S
                    self._set_reason(f"the last attempt failed: {problem}")
                await asyncio.sleep(pause_s)
        finally:
            await self._members.aclose()

    def _set_reason(self, why: str) -> None:
        if why and why != self._why:
            log.info("light witness", detail=why)
        self._why = why

    async def _step(self) -> float:
        await (
            self._context.saved_cluster_file.flush()
        )  # after a restart, this node must know the witness that it has used
        spec, temporary_member = self._context.quorum_spec, self._temporary_member
        kind = light_witness_kind(spec)
        if spec.kind == "fence_devices":
            return CHECK_INTERVAL_S  # the temporary member belongs to the fenced pair
        if not temporary_member.is_stopped and (temporary_member.replaced_node is None or kind is None):
            await temporary_member.stop()  # left by a previous daemon, or still exiting
            return FAST_POLL_INTERVAL_S
        if kind is None:
            self._access.close()
            self._why = ""
            return CHECK_INTERVAL_S
        await self._access.open(kind, spec.path)
        await self._access.read()
        pair = await self._members.read_pair(self._access.state_file)
        now = boot_time_s()
        self._has_no_leader = pair is None or not pair.has_leader
        if pair is None:
            self._set_reason("this node's etcd member does not respond")
            await self._report("")
            return FAST_POLL_INTERVAL_S if self._context.local_spec().votes else CHECK_INTERVAL_S
        self._led_at = max(self._led_at, now) if pair.has_leader else self._led_at
        if pair.spec is not None and self._context.receives_heartbeats_from(pair.spec.node):
            self._heard_at = max(self._heard_at, now)
        if temporary_member.replaced_node is not None:
            await self._check_temporary_member(pair, now)
            return FAST_POLL_INTERVAL_S
        settled = await self._act(pair, now)
        await self._report(f"{pair.own.id:x}" if pair.own is not None else "")
        is_reported = (
            self._last_report is not None and self._context.view.quorum_status(self._context.node) == self._last_report
        )
        return CHECK_INTERVAL_S if settled and is_reported else FAST_POLL_INTERVAL_S

    async def _act(self, pair: MemberPair, now: float) -> bool:
        """Execute the next step of the two-node tie-break. Return True if none was needed and etcd has a leader."""
        access, state_file = self._access, self._access.state_file
        if pair.has_leader and not self._context.cache_updated_at:
            return False  # the desired record depends on the store, which has not been read yet
        witness_inputs = self._witness_inputs(pair, now)
        if state_file.state.removing and pair.has_leader and pair.voters == "alone":
            await state_file.record_removal(0)
        is_wanted_holder = witness_inputs.wanted == self._context.node
        if (
            may_remove_other_vote(witness_inputs)
            and is_wanted_holder
            and pair.other is not None
            and pair.spec is not None
        ):
            await self._members.remove(pair.other, pair.spec, state_file)
            return False
        holder = access.record.holder if access.record is not None else WITNESS_ALLOWS_NO_NODE
        needed = (
            pair.has_leader
            and witness_inputs.wanted != WITNESS_ALLOWS_NO_NODE
            and holder in {self._context.node, WITNESS_ALLOWS_NO_NODE}
        )
        await self._members.write_barrier(pair, self._build_status(f"{pair.ids[0]:x}"), needed=needed)
        step = next_tie_break_step(
            witness_inputs,
            ArbitrationDelays(self._context.timings.suspicion_s, WITNESS_CLAIM_HEAD_START_S),
            access.won_record,
        )
        match step:
            case ReplaceWitnessRecord(holder=wanted):
                back_to_both = wanted == WITNESS_ALLOWS_EITHER_NODE and (
                    state_file.state.removing in pair.ids or not self._temporary_member.is_stopped
                )
                if not back_to_both:
                    await access.swap(wanted, alone=not pair.has_leader)
            case ContinueAlone() if pair.spec is not None:
                await self.start_temporary_member(pair.spec)
            case WitnessWait(why=why):
                self._set_reason(access.problem or why)
            case ContinueAlone() | None:
                self._why = ""
        return pair.has_leader and step is None

    async def start_temporary_member(self, other: NodeSpec) -> None:
        """Start a temporary etcd member that stands in for the lost node `other`, so that etcd regains quorum."""
        problem = await self._temporary_member.start(other)
        if problem:
            self._set_reason(f"a temporary member for {with_node_prefix(other.name)} cannot be started: {problem}")
        else:
            log.warning("going on alone", detail=f"a temporary member for {with_node_prefix(other.name)} was started")

    async def _check_temporary_member(self, pair: MemberPair, now: float) -> None:
        access, temporary_member = self._access, self._temporary_member
        named = access.record is None or not access.reached or access.record.holder == self._context.node
        too_long = now > temporary_member.since + ETCD_LEADER_WAIT_TIMEOUT_S and not pair.has_leader
        if pair.other is None or pair.spec is None or not named or too_long:
            access.won_record = None
            await temporary_member.stop()
        elif pair.has_leader:
            await self._members.remove(pair.other, pair.spec, access.state_file)

    # ---------------------------------------------------------------- decision inputs

    def _witness_inputs(self, pair: MemberPair, now: float) -> TieBreakInputs:
        context, access = self._context, self._access
        other = pair.spec.node if pair.spec is not None else 0
        begun = bool(pair.ids[1]) and access.state_file.state.removing == pair.ids[1]
        return TieBreakInputs(
            node=context.node,
            record=access.record,
            seen=access.state_file.state.seen,
            reached=access.reached,
            leads=pair.has_leader,
            silent_s=self._silent_s(now),
            head_start=not other or has_tie_break_priority(context.view, context.node, other),
            voters=pair.voters,
            applied=bool(other)
            and self._context.receives_heartbeats_from(other)
            and self._members.has_applied_vote(pair),
            confirmed=self._members.is_confirmed(pair),
            wanted=context.node if begun else desired_witness_holder(context.view, context.node, other),
            coordinates=context.leads(),
            doubt=access.in_doubt,
        )

    def _silent_s(self, now: float) -> float:
        context = self._context
        if not context.membership.links_up or context.prevents_quorum or self._has_stopped_using_witness():
            return -1.0
        leaderless_s, peer_silent_s = now - self._led_at, now - self._heard_at
        return max(min(leaderless_s, peer_silent_s), leaderless_s - LEADERLESS_TIMEOUT_S)

    def _has_stopped_using_witness(self) -> bool:
        if self._context.quorum_spec.model == "light_witness" or self._temporary_member.replaced_node is not None:
            return False
        return self._context.saved_cluster_file.saved.quorum.model != "light_witness"

    # ---------------------------------------------------------------- reporting

    def _build_status(self, member: str) -> QuorumStorageStatus | None:
        context, access = self._context, self._access
        known, report = context.view.authority.up().get(context.node), context.report
        if known is None or report is None or report.incarnation != known.record.incarnation:
            return None
        lost = access.record_problem()  # report it immediately, not only when a node needs the record
        record_opened = access.record is not None and access.record.holder != WITNESS_ALLOWS_NO_NODE and not lost
        return QuorumStorageStatus(
            incarnation=known.record.incarnation,
            reached=access.reached,
            seen_holder=access.record.holder if access.record is not None else WITNESS_ALLOWS_EITHER_NODE,
            record_opened=record_opened,
            member=member,
            stopped_using_witness=self._has_stopped_using_witness(),
            code="" if access.reached else "light_witness_unreachable",
            problem="" if access.reached and record_opened else access.problem or lost or self._why,
        )

    async def _report(self, member: str) -> None:
        context, status = self._context, self._build_status(member)
        known = context.view.authority.up().get(context.node)
        if (
            status is None
            or known is None
            or (status == self._last_report and context.view.quorum_status(context.node) == status)
        ):
            return
        guard = KeyUnchanged(keys.member_key(context.node), known.revision)
        committed = await context.store.commit(
            [guard], [Put(keys.node_status_key(context.node, "quorum"), encode(status))]
        )
        self._last_report = status if committed.succeeded else self._last_report
