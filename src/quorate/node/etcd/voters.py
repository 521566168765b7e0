"""Add and remove etcd's voting members, as `core.quorum.votes` decides (design §3).

Only the coordinator (the cluster's elected leader node) changes the voters, one at a time. A compare-and-swap keeps a
previous coordinator from recording a change. Every request to etcd is safe to retry.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Final

from quorate.adapters.etcd.errors import EtcdError
from quorate.adapters.etcd.messages import Member
from quorate.core.authority.authority_view import Versioned
from quorate.core.quorum import votes
from quorate.core.quorum.light_witness_view import is_evicted_and_down, must_remove_etcd_member, should_give_up_vote
from quorate.core.quorum.quorum_health import forced_out_voters, quorum_vote_obstacle
from quorate.core.quorum.vote_of_stopping_node import is_going_away, votes_to_drop_for_stop
from quorate.core.quorum.votes import NodeVote, StoreMember, VoteState
from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.base import encode, replace
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.quorum.configuration import (
    MODELS_WITH_QUORUM_RESOURCE,
    QUORUM_MEMBER_NAME,
    QUORUM_RESOURCE_VOTER_ID,
    TIE_BREAKER_MODELS,
    QuorumSpec,
)
from quorate.model.records import Delete, Guard, KeyUnchanged, Put, unchanged_guard
from quorate.node.context import NodeContext
from quorate.node.log import log
from quorate.ports.store import StoreError

CHECK_INTERVAL_S: Final = 0.2
MAX_BACKOFF_S: Final = 1.6
"""The maximum of the exponential backoff between checks while the store does not respond."""
IDLE_POLL_INTERVAL_S: Final = 5.0
"""Seconds between checks of the votes while nothing changes.

Each check adds an entry to every member's Raft log. So only the coordinator checks, unless the cluster has a quorum
resource: the node that starts its member needs the member list."""


class VoterTask:
    """Changes etcd's voters while this node is the coordinator."""

    def __init__(self, context: NodeContext, record_open: Callable[[], str]) -> None:
        """Create the task. `record_open()` returns why the witness blocks voter changes now, or ""."""
        self._context = context
        self._record_open = record_open
        self.wait_reason = ""
        """Why a change of votes is delayed. Empty if no change is delayed."""

    async def run(self) -> None:
        """Reconcile etcd's voting members with the desired ones, one change at a time. Never returns."""
        checked: object = None
        checked_at, pause_s = 0.0, CHECK_INTERVAL_S
        loop = asyncio.get_running_loop()
        while True:
            await self._context.wait_for_next_check(pause_s)
            context = self._context
            if not (context.leads() or context.view.quorum_spec.kind):
                checked, pause_s = None, CHECK_INTERVAL_S
                continue
            await context.defer_to_leases(unless=self._is_urgent)
            known = self._decision_inputs()
            busy = context.view.authority.pending_voters or context.view.quorum_spec.kind
            is_due = (busy or context.leads()) and loop.time() >= checked_at + IDLE_POLL_INTERVAL_S
            if known == checked and not (busy and self._unfinished()) and not is_due:
                continue
            pause_s = min(2 * pause_s, MAX_BACKOFF_S)
            try:
                members = await context.etcd_client.members(timeout_s=context.etcd_client.short_timeout_s)
                context.store_members, pause_s = members, CHECK_INTERVAL_S
                if known != self._decision_inputs():
                    continue  # a new record may be about a member that this list does not have yet
                step = votes.next_vote_step(self.vote_state(members)) if context.leads() else None
                if step is None:
                    self.wait_reason = ""
                else:
                    await self._execute(step)
                    if not (isinstance(step, votes.VoteWait) and self._waits_for_witness()):
                        continue
                checked, checked_at = known, loop.time()
            except (EtcdError, StoreError) as problem:
                log.retry("votes", detail=f"the votes cannot be changed yet: {problem}")

    def _decision_inputs(self) -> object:
        view = self._context.view
        nodes = tuple((n, known.revision) for n, known in sorted(view.nodes.items()))
        statuses = tuple((n, known.revision) for n, known in sorted(view.quorum_statuses.items()))
        up = tuple(sorted(view.authority.up()))
        left = tuple(sorted(_losing_vote(view)))
        forced = view.forced.revision if view.forced is not None else 0
        return (nodes, statuses, up, forced, left, view.quorum.revision if view.quorum else 0, self._context.leads())

    def _is_urgent(self) -> bool:
        """Return True if a change of etcd's voters is under way, or a voter must be removed.

        These changes are urgent because a node that shuts down waits only briefly for the removal of its vote.
        """
        view = self._context.view
        return self._unfinished() or bool(_losing_vote(view) & view.authority.voters)

    def _unfinished(self) -> bool:
        view = self._context.view
        spec = view.quorum_spec
        wanted = spec.model in MODELS_WITH_QUORUM_RESOURCE and not self._waits_for_witness()
        left_over = spec.model == "node_majority" and bool(spec.kind)
        return bool(view.authority.pending_voters) or wanted != bool(spec.votes) or left_over

    def _waits_for_witness(self) -> bool:
        """Return True if the witness host has no vote and does not respond.

        That can last for weeks, and needs no polling: its return changes the nodes' reports.
        """
        view = self._context.view
        return view.quorum_spec.kind == "witness" and not view.quorum_spec.votes and not view.quorum_member_report()

    def may_vote(self, members: tuple[Member, ...]) -> bool:
        """Return True if this node is up and may get a vote, given etcd's current `members`."""
        context = self._context
        return context.is_up() and votes.may_become_voter(context.node, self.vote_state(members))

    # ---------------------------------------------------------------- current state

    def vote_state(self, members: tuple[Member, ...]) -> VoteState:
        """Collect the input of `votes.next_vote_step` from the cache and from etcd's member list."""
        view = self._context.view
        spec = view.quorum_spec
        up = view.authority.up().keys() - view.authority.awaiting_fencing()
        holder = view.quorum_holder()
        storage_status = view.quorum_member_report()
        losing_vote = _losing_vote(view)
        nodes = {
            node: NodeVote(
                bool(k.record.votes),
                k.record.vote_pending,
                0 if node in losing_vote else k.record.weight,
                node in up,
                returns=bool(view.node_intent(node).rebuild and k.record.weight)
                and not is_evicted_and_down(view, node),
            )
            for node, k in view.nodes.items()
        }
        return VoteState(
            model=spec.model,
            nodes=nodes,
            members=tuple(self._member(member, holder) for member in members),
            quorum_votes=bool(spec.votes),
            quorum_pending=spec.vote_pending,
            quorum_member=spec.member,
            storage=bool(spec.kind),
            placed=storage_status is not None,
            runs=storage_status is not None and storage_status.runs,
            lacks_data=storage_status is not None and storage_status.lacks_data,
            is_empty=not holder
            and any(one and one.code == "quorum_storage_empty" for one in map(view.quorum_status, up)),
            quorum_must_leave=QUORUM_RESOURCE_VOTER_ID in losing_vote,
            violation=quorum_vote_obstacle(view),
            record_open=self._record_open(),
            dynamic=spec.dynamic_votes,
            lower_priority=spec.lower_priority_node,
            forced_by_voter=view.forced is None or view.forced.record.had_vote,
            forced_without=forced_out_voters(view),
        )

    def _member(self, member: Member, holder: int) -> StoreMember:
        urls = set(member.peerURLs)
        specs = {node: known.record for node, known in self._context.view.nodes.items()}
        voter = next((node for node, spec in specs.items() if spec.peer_url in urls), -1)
        in_place = True
        witness = _witness_url(self._context.view.quorum_spec)
        if witness in urls:
            return StoreMember(member.id, QUORUM_RESOURCE_VOTER_ID, member.isLearner)
        if member.name == QUORUM_MEMBER_NAME or any(_quorum_url(spec) in urls for spec in specs.values()):
            voter = QUORUM_RESOURCE_VOTER_ID
            in_place = holder in specs and _quorum_url(specs[holder]) in urls
        return StoreMember(member.id, voter, member.isLearner, in_place)

    # ---------------------------------------------------------------- steps

    async def _execute(self, step: votes.VoteStep) -> None:
        etcd_client, view = self._context.etcd_client, self._context.view
        if not isinstance(step, votes.VoteWait):
            log.info("votes", step=type(step).__name__, detail=str(step))
            self.wait_reason = ""
        match step:
            case votes.AddQuorumMember():
                url = _witness_url(view.quorum_spec) or _quorum_url(view.nodes[view.quorum_holder()].record)
                added = await etcd_client.add_member([url], learner=True)
                self._context.store_members = added.members
            case votes.MoveQuorumMember(id=member):
                await etcd_client.update_member(member, [_quorum_url(view.nodes[view.quorum_holder()].record)])
            case votes.PromoteLearner(id=member):
                await etcd_client.promote_member(member)
            case votes.RemoveMember(id=member):
                await etcd_client.remove_member(member)
            case votes.RecordQuorumVote(votes=has, pending=pending, member=name, forget_storage=forget):
                changed = replace(view.quorum_spec, votes=int(has), vote_pending=pending, member=name)
                if forget:
                    changed = replace(changed, kind="", path="")
                await self._record(keys.SPEC_QUORUM, view.quorum, changed)
            case votes.RecordNodeVote(node=node, votes=has, pending=pending):
                known = view.nodes[node]
                spec = replace(known.record, votes=int(has), vote_pending=pending)
                await self._record(f"{keys.SPEC_NODE}{node}", known, spec)
            case votes.ClearForcedQuorum():
                await self._forget_force()
            case votes.VoteWait(why=why):
                self.wait_reason = why

    async def _forget_force(self) -> None:
        forced, coordinator = self._context.view.forced, self._context.view.authority.coordinator
        if forced is not None and coordinator is not None:
            guards = [
                KeyUnchanged(keys.COORDINATOR, coordinator.revision),
                KeyUnchanged(keys.FORCED_QUORUM, forced.revision),
            ]
            await self._context.store.commit(guards, [Delete(keys.FORCED_QUORUM)])

    async def _record(
        self, key: str, known: Versioned[QuorumSpec] | Versioned[NodeSpec] | None, value: QuorumSpec | NodeSpec
    ) -> None:
        coordinator = self._context.view.authority.coordinator
        if coordinator is None:
            return
        guards: list[Guard] = [KeyUnchanged(keys.COORDINATOR, coordinator.revision), unchanged_guard(key, known)]
        await self._context.store.commit(guards, [Put(key, encode(value))])


def _losing_vote(view: ClusterView) -> set[int]:
    if view.quorum_spec.model in TIE_BREAKER_MODELS:
        return {node for node in view.nodes if should_give_up_vote(view, node)}
    dropped = (votes_to_drop_for_stop(view, node) for node in view.nodes if is_going_away(view, node))
    return {node for node in view.nodes if must_remove_etcd_member(view, node)}.union(*dropped)


def _witness_url(spec: QuorumSpec) -> str:
    return f"https://{spec.path}" if spec.kind == "witness" else ""


def _quorum_url(spec: NodeSpec) -> str:
    return f"https://{spec.fabric_address}:{spec.quorum_peer_port}"
