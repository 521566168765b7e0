"""Predict what the replicas of a group answer when the cluster chooses a primary (decision 0202).

Every complete replica on a node that is up answers at once. The replicas on which the primary relies have all changes.
"""

from __future__ import annotations

from collections.abc import Iterator

from quorate.core.cluster_view import ClusterView
from quorate.core.failover.replica_answers import present_facts, replicated_resource
from quorate.core.placement.replicas import has_replica
from quorate.model import keys
from quorate.model.base import Value, replace
from quorate.model.resources.workload import Assignment


def simulate_answers(view: ClusterView, now: Assignment) -> Iterator[tuple[str, Value]]:
    """Yield the key and the report of each replica that answers under `now`, an assignment of the phase *choose*."""
    spec = replicated_resource(view, now.group)
    known = view.replication.get(spec.id) if spec is not None else None
    if spec is None or known is None:
        return
    record = known.record
    intact = {
        node: fact
        for node, fact in present_facts(view, spec.id).items()
        if fact.is_intact(record.data) and has_replica(view, spec, node)
    }
    newest = max((fact.highest for node, fact in intact.items() if record.relies_on(node)), default=())
    for node, fact in sorted(intact.items()):
        position = newest if record.relies_on(node) else fact.highest
        answer = replace(fact, number=now.number, position=position, highest=position, is_exact=True)
        yield keys.fact_replica(node, spec.id), answer
