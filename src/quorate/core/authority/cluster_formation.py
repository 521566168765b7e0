"""Form the cluster: a starting node becomes coordinator (leader) if there is no live coordinator.

The node first verifies that no member can extend the previous coordinator's lease by acknowledging its heartbeats. It
then marks that coordinator as suspected in etcd, and waits for the lease to expire. Finally it takes over in one
transaction, which fails if any member record has changed (design §4, rule 13).

Meanwhile the node also asks to join. It abandons the takeover if a coordinator's heartbeat arrives.
"""

from __future__ import annotations

from quorate.core.authority import purposes
from quorate.core.authority.authority_view import Versioned
from quorate.core.authority.failure_detection import SUSPICION_BACKOFF_FACTOR
from quorate.core.authority.forced_epoch import peers_on_older_timeline
from quorate.core.authority.keep_running import may_run_without_lease
from quorate.core.authority.messages import InDoubtTransaction, Peer
from quorate.core.authority.step_context import (
    Outcome,
    ResponseOutcome,
    StepContext,
    coordinator_put_op,
    member_put_op,
    peer_of,
    power_off_attestation_of,
    with_lease_times,
)
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.membership import MemberRecord, StopProof, SuspicionRecord
from quorate.model.records import CommitResult, Delete, Guard, KeyAbsent, KeyUnchanged, Write


class ClusterFormation:
    """State machine by which a starting node becomes coordinator if no live coordinator exists."""

    _may_run_without_lease = staticmethod(may_run_without_lease)

    def __init__(self, now: float) -> None:
        self.quiet_since = now
        self._suspected: Peer | None = None
        """The previous coordinator, which this node suspects to be down. If it changes, the lease wait restarts."""
        self._written_revision = 0
        """Revision of the coordinator's member record with the suspicion that began the wait; 0 without a suspicion."""
        self._adopting = 0
        self._wait_began_at = 0.0
        self._backoff_until = 0.0
        """End of the backoff after the previous coordinator proved to be alive by clearing a suspicion."""
        self._count = 0
        self._replaced: set[Peer] = set()
        self.replaced_nodes: frozenset[int] = frozenset()
        """Nodes that a forced quorum excluded but that still run. Cluster formation waits for them to stop."""
        self._noted_waiting = False
        self.withholds_acks = False
        """True if this node acknowledges no heartbeats, so that it cannot extend the old coordinator's lease."""
        self.order_serial = 0
        """Serial number of the first order that tells the sentinel to stop acknowledging heartbeats. Formation
        writes nothing to etcd until the sentinel has confirmed it."""
        self.unsettled: InDoubtTransaction | None = None
        """A cluster formation transaction that may still commit. Meanwhile this node acknowledges no heartbeats: a
        late commit would replace a coordinator whose lease it had just extended (design §4, rule 8)."""

    def reset(self, now: float) -> None:
        """Restart the attempt to form the cluster, for example after a heartbeat from a coordinator."""
        self.quiet_since, self._written_revision, self._wait_began_at = now, 0, 0.0
        self.withholds_acks, self.order_serial = False, 0
        self._suspected = None  # a late response must not begin the wait while this node acknowledges heartbeats

    def record_order(self, serial: int, context: StepContext) -> None:
        """Record the serial number of the request that tells this node's supervisor to stop acking heartbeats."""
        if self.withholds_acks and self.order_serial == 0:
            self.order_serial = serial
            context.schedule(context.now)

    def step(self, context: StepContext, boot_id: str, awaited: frozenset[int] = frozenset()) -> None:
        """Take the next step toward becoming coordinator, if that is safe now.

        `awaited` are nodes whose links may still be recovering from a network outage. If the previous coordinator is
        among them, this node waits (design §4, rule 16).
        """
        view, now = context.view, context.now
        coordinator = view.coordinator
        self._settle(context)
        leading = [h for h in context.report.heard if h.acting and not h.silent and h.epoch >= view.epoch]
        if (
            self._superseded_node_runs(context)
            or leading
            or (coordinator is not None and coordinator.record.node in awaited)
        ):
            self.reset(now)
            return
        quiet_until = self.quiet_since + context.timings.suspicion_s
        if now < quiet_until or now < self._backoff_until:
            context.schedule(max(quiet_until, self._backoff_until))
            return
        self.withholds_acks = True
        if not context.sentinel_confirmed(self.order_serial):
            return
        if coordinator is None:
            self._commit(context, None, "", boot_id, "first forming")
            return
        old = view.members.get(coordinator.record.node)
        if old is None or old.record.state == "down":
            if self._forming_condition(context, old=None):
                self._commit(context, None, "", boot_id, "nobody to wait for")
            return
        attestation = power_off_attestation_of(old.record)
        confirmed = attestation is not None and attestation.is_from_operator
        if view.expulsions_left == 0 and not confirmed and old.record.node not in (context.node, *view.joins):
            # Too many nodes were declared down recently, so an operator must check first
            # (`core.membership.expulsion_limit`). The operator can confirm only a suspected node as off.
            if old.record.keeps_running and self._forming_condition(context, old=old):
                self._suspect(context, old)
                self._wait_began_at = 0.0
            return
        proof: StopProof = attestation.kind if attestation is not None else ""
        if context.has_confirmed_end(peer_of(old.record)):
            proof = "ended"
        allowed = self._forming_condition(context, old=old)
        if not proof and not allowed:
            if not self._noted_waiting:
                self._noted_waiting = True
                context.log_rule(13, "must wait to be admitted", context.node)
            return
        if proof:
            self._commit(context, old, proof, boot_id, "proof")
            return
        self._suspect_and_wait(context, old, boot_id)

    def _superseded_node_runs(self, context: StepContext) -> bool:
        """Return True if an administrator forced quorum, and an excluded node may still be running resources.

        An excluded node begins to stop its resources when it receives this node's heartbeats.
        """
        heard = context.report.heard
        self._replaced |= {one.peer for one in peers_on_older_timeline(context.view.epoch, heard) if one.up}
        running = (one.peer for one in heard if not (one.silent or one.ended == one.peer.incarnation))
        self.replaced_nodes = frozenset(peer.node for peer in running if peer in self._replaced)
        return bool(self.replaced_nodes)

    def _settle(self, context: StepContext) -> None:
        """Ensure that an earlier attempt to become coordinator, whose outcome is unknown, can no longer commit.

        That transaction depends on the revision of a member record, so rewrite the record unchanged. Clearing its
        "suspected" mark would make other starting nodes back off (design §4, rule 8).
        """
        unsettled = self.unsettled
        if unsettled is None or purposes.FormCluster() in context.busy:
            return
        if context.view.changed_since(unsettled.guarded_key, unsettled.guarded_revision):
            context.log_rule(8, "forming settled by the view", unsettled.peer.node)
            self.unsettled = None
            return
        known = context.view.members.get(unsettled.peer.node)
        if known is not None and unsettled.guarded_key == keys.member_key(unsettled.peer.node):
            guards = (KeyUnchanged(unsettled.guarded_key, known.revision),)
            if context.commit(purposes.CancelFormCluster(), guards, (member_put_op(known.record),)):
                context.log_rule(8, "consume forming", known.record.node)

    @staticmethod
    def _forming_condition(context: StepContext, old: Versioned[MemberRecord] | None) -> str:
        """Return a short text that says why this node may safely become coordinator, or "" if it may not.

        It is safe only if no heartbeat acks can extend the lease of `old`, the previous coordinator. Otherwise there
        could be two coordinators (design §4, rule 13).
        """
        up = context.view.up()
        # The previous coordinator needs this node's acknowledgement, and does not get it.
        if context.node in up:
            return "own record says up"
        # No other node is up that could acknowledge the previous coordinator.
        if set(up) <= ({old.record.node} if old else set()):
            return "only the coordinator is up"
        # Acknowledgements replace the store only if the nodes that are up can block every majority (rule 4).
        return "" if context.view.blocks_majority(up) else "too few votes to block"

    def _suspect(self, context: StepContext, old: Versioned[MemberRecord]) -> bool:
        """Mark the previous coordinator as suspected. Return True once etcd has confirmed that."""
        if self._suspected != peer_of(old.record):
            self._suspected, self._written_revision, self._wait_began_at = peer_of(old.record), 0, 0.0
        if self._written_revision and old.revision > self._written_revision:
            if old.record.suspicion is None:
                # The recorded coordinator is alive and reaches the store, so back off.
                self._backoff_until = context.now + SUSPICION_BACKOFF_FACTOR * context.timings.declaration_wait_s
            self._written_revision, self._wait_began_at = 0, 0.0
            context.schedule(self._backoff_until)
        elif not self._written_revision:
            self._record_or_adopt_suspicion(context, old)
        return bool(self._written_revision)

    def _suspect_and_wait(self, context: StepContext, old: Versioned[MemberRecord], boot_id: str) -> None:
        if not self._suspect(context, old):
            return
        if self._may_run_without_lease(context, old.record):
            self._wait_began_at = 0.0
            return
        self._wait_began_at = self._wait_began_at or context.now
        # Lease times can differ between nodes, so wait for the longest of all that are recorded as up (rule 17).
        due = self._wait_began_at + max(
            context.declaration_wait_s(known.record) for known in context.view.up().values()
        )
        if context.now < due:
            context.schedule(due)
            return
        self._commit(context, old, "lease_over", boot_id, self._forming_condition(context, old))

    def _record_or_adopt_suspicion(self, context: StepContext, old: Versioned[MemberRecord]) -> None:
        coordinator = context.view.coordinator
        if coordinator is None:
            return
        guards = (
            KeyUnchanged(keys.COORDINATOR, coordinator.revision),
            KeyUnchanged(keys.member_key(old.record.node), old.revision),
        )
        if old.record.suspicion is not None:
            if context.commit(purposes.SuspectOldCoordinator(old.record.incarnation), guards, ()):
                self._adopting = old.revision
            return
        self._count += 1
        record = old.record
        suspicion = SuspicionRecord(
            id=f"{context.incarnation}.f{self._count}", author=context.node, epoch=coordinator.record.epoch
        )
        suspected = replace(record, suspicion=suspicion)
        if context.commit(purposes.SuspectOldCoordinator(old.record.incarnation), guards, (member_put_op(suspected),)):
            self._adopting = 0

    def _commit(
        self, context: StepContext, old: Versioned[MemberRecord] | None, proof: StopProof, boot_id: str, why: str
    ) -> None:
        view = context.view
        coordinator = view.coordinator
        guards: list[Guard] = []
        if coordinator is None:
            guards.append(KeyAbsent(keys.COORDINATOR))
        else:
            guards.append(KeyUnchanged(keys.COORDINATOR, coordinator.revision))
        guards += [KeyUnchanged(keys.member_key(node), known.revision) for node, known in view.members.items()]
        # A failed transaction returns only the records that it guarded, so there may be one that this node has not
        # seen. Therefore the guards require that no unseen member record exists. Without them, two nodes that form a
        # new cluster at the same time would both become coordinator.
        named = {context.node, *view.listed} | ({coordinator.record.node} if coordinator is not None else set())
        guards += [KeyAbsent(keys.member_key(node)) for node in sorted(named - view.members.keys())]
        guards += view.eviction_guards(context.node)
        me = MemberRecord(
            node=context.node,
            state="up",
            incarnation=context.incarnation,
            boot_id=boot_id,
            at_s=context.wall_s,
            stopped_at_s=context.stopped_at_s,
        )
        before = view.members.get(context.node)
        machine_kept_running = (
            before is not None and before.record.state == "up" and before.record.boot_id == boot_id != ""
        )
        writes: list[Write] = [
            member_put_op(with_lease_times(me, context.timings.lease_times)),
            coordinator_put_op(
                context.node, view.epoch + 1, has_formed=True, machine_kept_running=machine_kept_running
            ),
            Delete(keys.join_request_key(context.node)),
        ]
        if old is not None and old.record.node != context.node:
            record = old.record
            # If this node is still recorded as up, the coordinator has not worked since this node's lease expired.
            times = (context.stop_time(record.node), context.stopped_at_s if machine_kept_running else 0.0)
            down = MemberRecord(
                node=record.node,
                state="down",
                incarnation=record.incarnation,
                proof=view.recorded_proof(record.node, proof),
                attestation=power_off_attestation_of(record) if proof in {"fenced", "confirmed"} else None,
                boot_id=record.boot_id,
                at_s=context.wall_s,
                # No coordinator was heard since `quiet_since`, so the recorded one had lost its authority.
                stopped_at_s=min(filter(None, times), default=context.wall_s - (context.now - self.quiet_since)),
            )
            writes.append(member_put_op(down))
        if not context.commit(purposes.FormCluster(), tuple(guards), tuple(writes)):
            return
        context.log_rule(13, why, context.node)
        if old is not None:
            self.unsettled = InDoubtTransaction(
                "forming", peer_of(old.record), view.epoch, keys.member_key(old.record.node), old.revision
            )

    def handle_outcome(
        self,
        purpose: purposes.SuspectOldCoordinator | purposes.FormCluster | purposes.CancelFormCluster,
        outcome: Outcome,
        now: float,
    ) -> None:
        """Process the outcome of an etcd write that belongs to cluster formation.

        The wait for the previous coordinator's lease to expire begins only when etcd confirms that the coordinator is
        marked as suspected. Until then, the coordinator could still renew its lease (design §4, rule 5).
        """
        match outcome:
            case ResponseOutcome(result=CommitResult() as result) if isinstance(
                purpose, purposes.SuspectOldCoordinator
            ):
                if (
                    result.succeeded
                    and self._suspected is not None
                    and self._suspected.incarnation == purpose.incarnation
                ):
                    self._wait_began_at = now
                    self._written_revision = self._adopting or result.position.revision
            case ResponseOutcome():
                self.unsettled = None
            case _:
                pass
