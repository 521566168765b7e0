"""Keep the data of a replica that may be the only copy of acknowledged changes, until a person gives them up.

Such a replica is *diverged*. It neither follows the primary nor is rebuilt. That happens in two ways: a person lets the
group continue without it (`--accept-loss`), or its node has data that the cluster did not put there (`take_over`).

Being ahead of the primary is not enough. After an ordinary failover, the previous primary is ahead only by changes that
it has not acknowledged, or that its type does not promise to keep.
"""

from __future__ import annotations

from collections.abc import Mapping

from quorate.model.base import replace
from quorate.model.resources.replication import ReplicaStatus, ReplicationPosition, ReplicationRecord


def is_diverged(node: int, record: ReplicationRecord, status: ReplicaStatus | None) -> bool:
    """Return True if only a person may let the replica on `node` be overwritten."""
    has_unknown_data = status is not None and status.has_data and not status.complete
    return node in record.diverged or (has_unknown_data and node not in record.incomplete)


def possible_holders(record: ReplicationRecord, statuses: Mapping[int, ReplicaStatus]) -> set[int]:
    """Return the nodes that may have acknowledged changes, by their last `statuses`.

    A node on which the record relies counts even if it reports no data, because its disk may only be unmounted.
    """
    relied_on = {node for one in record.durability for node in (one.primary, *one.setting.members)}
    return relied_on | ({node for node, status in statuses.items() if status.complete} - set(record.incomplete))


def with_diverged_replicas(
    record: ReplicationRecord,
    primary: int,
    positions: Mapping[int, ReplicationPosition],
    holders: set[int],
    *,
    has_crashed: bool = False,
) -> ReplicationRecord:
    """Return the record for the promotion of `primary` without missing replicas: `holders` that may be ahead are kept.

    The position of a primary that `has_crashed`, or that had diverged itself, says nothing about what it lacks.
    """
    reached = () if has_crashed or primary in record.diverged else positions[primary]
    ahead = {node: reached for node in sorted(holders) if node not in positions or positions[node] > positions[primary]}
    earlier = {node: min(reached, position) for node, position in record.diverged.items()}
    return replace(record, diverged={node: at for node, at in (ahead | earlier).items() if node != primary})


def has_nothing_to_keep(node: int, record: ReplicationRecord, status: ReplicaStatus, number: int) -> bool:
    """Return True if a replica in `record.diverged` is on a new machine, or is not ahead under assignment `number`."""
    if not (status.number or status.has_data or status.complete):
        return True
    is_final = status.number == number and status.data == record.data and status.has_reliable_position
    return is_final and status.position <= record.diverged[node]


def without_divergence(record: ReplicationRecord, node: int) -> ReplicationRecord:
    """Return the record in which the replica on `node` is no longer marked as diverged."""
    return replace(record, diverged={other: at for other, at in record.diverged.items() if other != node})


def with_data_discarded(record: ReplicationRecord, node: int) -> ReplicationRecord:
    """Return the record in which a person has given up the data of the diverged replica on `node`."""
    return replace(without_divergence(record, node), incomplete=tuple(sorted({*record.incomplete, node})))
