"""Move the coordinator (leader) role to another node, after a partial partition or a resignation.

This module only selects the nodes to expel after a partition. The caller must declare them down.
"""

from __future__ import annotations

from quorate.core.authority import purposes
from quorate.core.authority.authority_view import Versioned
from quorate.core.authority.connectivity import (
    ExpelNodes,
    PartitionRemedy,
    ResignAsCoordinator,
    choose_partition_remedy,
)
from quorate.core.authority.messages import Peer
from quorate.core.authority.step_context import StepContext, coordinator_put_op
from quorate.model import keys
from quorate.model.cluster.membership import CoordinatorRecord, MemberRecord
from quorate.model.records import KeyUnchanged

PARTITION_TIMEOUT_FACTOR = 2
"""How long a one-way heartbeat path must last to count as a partition, in suspicion timeouts.

The same applies to a node that cleared a suspicion but stays unreachable. A shorter time is not enough: in
simulation seed 92 the coordinator itself stalled briefly, and then expelled all other nodes."""


class CoordinatorHandover:
    """Decides when this node gives up or takes over the coordinator role."""

    def __init__(self) -> None:
        self.resigned_epoch = 0
        """The epoch in which this node voluntarily resigns as coordinator; 0 if it keeps the role."""
        self._successor = 0
        self._asymmetric_since: dict[int, float] = {}
        self._noticed: dict[int, float] = {}
        self._paths: dict[int, int] = {}
        """For each reachable node: the number of peers with which it exchanges heartbeats."""
        self._healing_until = 0.0

    def resolve_partitions(self, context: StepContext, cut_off: frozenset[Peer]) -> tuple[int, ...]:
        """Resolve a partial network partition, and return the nodes that must be expelled (design §4).

        The coordinator may instead resign in favor of a better connected node. `cut_off` are the peers that still write
        to etcd, but whose heartbeats have been missing for a long time.
        """
        heard, node = context.report.heard, context.node
        up = frozenset(context.view.up())
        one_way = {h.peer.node for h in heard if h.peer.node in up and h.up and not h.silent and node not in h.heard}
        self._asymmetric_since = {n: self._asymmetric_since.get(n, context.now) for n in one_way}
        lasting = {
            n
            for n, at in self._asymmetric_since.items()
            if context.now - at >= PARTITION_TIMEOUT_FACTOR * context.suspicion_s(n)
        }
        if self._is_healing(context, up) or not (lasting or any(peer.node in up for peer in cut_off)):
            return ()
        match self._remedy(context, up):
            case ResignAsCoordinator(to=to):
                context.log_rule(12, "resign to a better connected node", to)
                self.resigned_epoch, self._successor = context.view.epoch, to
                context.schedule(context.now)
                return ()
            case ExpelNodes(nodes=nodes):
                return nodes
            case None:
                return ()

    def _is_healing(self, context: StepContext, up: frozenset[int]) -> bool:
        """Return True if a heartbeat path between two nodes has recovered within the last suspicion timeout.

        After a repair, paths recover one by one. The remaining broken ones must not be taken for a partition.
        """
        heard = (h for h in context.report.heard if h.peer.node in up and not h.silent)
        previous, self._paths = self._paths, {h.peer.node: len(h.mutual) for h in heard}
        if any(count > previous.get(node, -1) for node, count in self._paths.items()):
            self._healing_until = context.now + max(map(context.suspicion_s, up - {context.node}))
        if context.now >= self._healing_until:
            return False
        context.schedule(self._healing_until)
        return True

    def _remedy(self, context: StepContext, up: frozenset[int]) -> PartitionRemedy | None:
        heard, node = context.report.heard, context.node
        rows = {h.peer.node: frozenset(h.mutual) for h in heard if h.peer.node in up and not h.silent}
        rows[node] = frozenset(h.peer.node for h in heard if not h.silent and node in h.heard)
        written = {other: row for other in up if (row := context.view.reachable_peers(other)) is not None}
        # A suspected node may be dead, so what it wrote may be stale. The coordinator does not resign in its favor
        # before it has cleared the suspicion.
        written |= {n: frozenset() for n, known in context.view.up().items() if known.record.suspicion is not None}
        return choose_partition_remedy(node, up, rows, written)

    def take_over(self, context: StepContext, known: Versioned[CoordinatorRecord], why: str) -> None:
        """Make this node the coordinator, and begin a new epoch (leadership term).

        No lease has to expire first, because the previous coordinator has resigned or is down. The nodes stagger their
        attempts: the best connected node tries first (design §4, rule 12).
        """
        epoch, node = known.record.epoch, context.node
        if known.record.node == node and self.resigned_epoch == epoch:
            successor = context.view.up().get(self._successor)
            if successor is not None:
                self._hand_over(context, known, successor)
                return
        noticed = self._noticed.setdefault(epoch, context.now)
        due = noticed + self._rank(context, known.record) * 2 * context.timings.heartbeat_s
        if context.now < due:
            context.schedule(due)
            return
        guards = (KeyUnchanged(keys.COORDINATOR, known.revision), *context.self_member_guard())
        if context.commit(purposes.TakeCoordinatorRole(), guards, (coordinator_put_op(node, epoch + 1),)):
            context.log_rule(12, why, known.record.node)

    @staticmethod
    def _hand_over(
        context: StepContext, known: Versioned[CoordinatorRecord], successor: Versioned[MemberRecord]
    ) -> None:
        """Record `successor` as the new coordinator in etcd.

        A heartbeat would not be enough to announce the resignation, because it may not reach the successor.
        """
        node = successor.record.node
        guards = (
            KeyUnchanged(keys.COORDINATOR, known.revision),
            KeyUnchanged(keys.member_key(node), successor.revision),
        )
        if context.commit(purposes.TakeCoordinatorRole(), guards, (coordinator_put_op(node, known.record.epoch + 1),)):
            context.log_rule(12, "hand the role over", node)

    def _rank(self, context: StepContext, released: CoordinatorRecord) -> int:
        """Return the number of nodes that may try to become coordinator before this one."""
        up = context.view.up()
        # This node released the role and its daemon is back. If it resigned because of a partition, the others go
        # first.
        if released.node == context.node:
            return len(up) if self.resigned_epoch == released.epoch and len(up) > 1 else 0
        heard = [h for h in context.report.heard if not h.silent]
        rows = {h.peer.node: len(h.mutual) for h in heard}
        own = sum(1 for h in heard if context.node in h.heard)
        others = [n for n in up if n not in (context.node, released.node) and n in rows]
        return sum(1 for n in others if (-rows[n], n) < (-own, context.node))
