"""Record the time of a cold start, and which nodes are expected to come back.

Groups use this record to wait for their usual nodes, instead of all starting on the first node that boots.

In a cold start, the first node joins and becomes the coordinator (leader) in a single etcd transaction. So a cold start
is detected by equal revisions of its membership key and the coordinator key (design §4, rule 13).
"""

from __future__ import annotations

from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.cluster.membership import ClusterFormationRecord

CLEAN_STOP_PROOFS = frozenset({"released", "ended"})


def build_formation_record(view: ClusterView, node: int, wall_s: float) -> ClusterFormationRecord | None:
    """Build the record of a cold start: its time, and the nodes that are expected to come back.

    Return None if the record exists already, or if `node` did not become the leader in a cold start.
    """
    coordinator = view.authority.coordinator
    if coordinator is None or coordinator.record.node != node or not coordinator.record.has_formed:
        return None
    if view.formed is not None and view.formed.record.epoch >= coordinator.record.epoch:
        return None
    if (view.corrupt_revision(keys.CLUSTER_FORMATION) or 0) > coordinator.revision:
        return None  # it was written after this cold start, and a new one would make groups wait for their nodes
    others = {other: known for other, known in sorted(view.authority.members.items()) if other != node}
    was_up = {
        other
        for other, known in others.items()
        if known.record.state == "up"
        or known.revision == coordinator.revision  # the previous coordinator was up until the cluster was formed
    }
    # A node that left while others stayed was stopped on purpose before the power failed, and may return much later.
    clean = {"ended"} if was_up else CLEAN_STOP_PROOFS
    expected_nodes = tuple(other for other, known in others.items() if other in was_up or known.record.proof in clean)
    record = coordinator.record
    return ClusterFormationRecord(
        epoch=record.epoch, at_s=wall_s, expected_nodes=expected_nodes, machine_kept_running=record.machine_kept_running
    )
