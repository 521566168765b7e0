"""Keep a replica that may have lost changes in a crash from becoming primary on its own word.

Some types cannot tell from their data that a crash has cost them acknowledged changes: the cache of a disk is gone, or
the note that the disk had failed. They report only that the replica has crashed (`ReplicaStatus.has_crashed`).
"""

from __future__ import annotations

from collections.abc import Collection, Mapping

from quorate.core.replication.primary_election import MissingPositionReports, missing_position_reports
from quorate.model.resources.replication import DurabilityRecord, ReplicaStatus, ReplicationPosition, ReplicationRecord


def crashed_nodes(
    statuses: Mapping[int, ReplicaStatus], record: ReplicationRecord, positions: Collection[int]
) -> frozenset[int]:
    """Return the nodes in `positions` whose replicas may lack changes that another replica has.

    A primary that works alone is not among them, because it acknowledges only what its own disk has.
    """
    return frozenset(
        node
        for node in positions
        if statuses[node].has_crashed and record.durability[-1:] != (DurabilityRecord(primary=node),)
    )


def without_crashed_replicas(
    record: ReplicationRecord, positions: Mapping[int, ReplicationPosition], crashed: Collection[int]
) -> dict[int, ReplicationPosition]:
    """Return `positions` without the nodes in `crashed` if the others are enough to choose a primary, or else {}."""
    others = {node: position for node, position in positions.items() if node not in crashed}
    return {} if missing_position_reports(record, others) else others


def missing_reports_after_crashes(
    record: ReplicationRecord, positions: Mapping[int, ReplicationPosition], crashed: Collection[int]
) -> tuple[MissingPositionReports, ...]:
    """Return `missing_position_reports`. If the choice depends on a crashed replica, every replica must report."""
    missing = missing_position_reports(record, positions)
    if missing or without_crashed_replicas(record, positions, crashed):
        return missing
    holders = {node for one in record.durability for node in (one.primary, *one.setting.members)}
    return tuple(MissingPositionReports(primary=node, nodes=(), needed=0) for node in sorted(holders - set(positions)))
