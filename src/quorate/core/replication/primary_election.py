"""Choose the replica that becomes primary, so that no acknowledged change is lost.

Before a group changes its owner, it enters the phase `choose`. Each replica then stops accepting changes from the old
primary, and reports its final replication position. The choice is based on these positions.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from quorate.core.replication.durability import DurabilityPolicy
from quorate.model.base import LocalValue, replace
from quorate.model.resources.replication import DurabilityRecord, ReplicaStatus, ReplicationPosition, ReplicationRecord


class MissingPositionReports(LocalValue, kw_only=True):
    """The position reports that an election lacks: one from the old `primary`, or any `needed` of the `nodes`."""

    primary: int
    nodes: tuple[int, ...]
    needed: int


def reported_positions(
    statuses: Mapping[int, ReplicaStatus], record: ReplicationRecord, number: int
) -> dict[int, ReplicationPosition]:
    """Return, by node, the replication positions that were reported for the primary election `number`.

    Reports for earlier elections are ignored, because the replica may have received more changes since. Replicas that
    have a different data set or are not in sync are also ignored.
    """
    return {
        node: status.position
        for node, status in statuses.items()
        if status.number == number
        and status.data == record.data
        and status.has_reliable_position
        and node not in record.incomplete
    }


def missing_position_reports(
    record: ReplicationRecord, positions: Mapping[int, ReplicationPosition]
) -> tuple[MissingPositionReports, ...]:
    """Return which replicas must still report their positions before a primary can be chosen safely.

    For each recorded set of synchronous standbys, a report from the old primary is enough. Without that report, so many
    standbys must report that at least one of them has every acknowledged change.
    """
    missing = []
    for one in record.durability:
        if one.primary in positions:
            continue
        silent = tuple(node for node in one.setting.members if node not in positions)
        if len(silent) >= one.setting.copies:  # a change may exist only on members that have not reported
            needed = len(silent) - max(one.setting.copies - 1, 0)
            missing.append(MissingPositionReports(primary=one.primary, nodes=silent, needed=needed))
    return tuple(missing)


def without_discarded_replicas(
    record: ReplicationRecord, positions: Mapping[int, ReplicationPosition]
) -> dict[int, ReplicationPosition]:
    """Filter out the positions of replicas whose changes were discarded when data loss was accepted.

    Such a replica can look more advanced than the current data. Call this only if `missing_position_reports` is empty,
    because only then do the reporting synchronous replicas have every acknowledged change.
    """
    highest = max((position[:1] for node, position in positions.items() if record.relies_on(node)), default=None)
    return {node: position for node, position in positions.items() if highest is None or position[:1] <= highest}


def without_never_primary(
    record: ReplicationRecord, positions: Mapping[int, ReplicationPosition], policy: DurabilityPolicy
) -> dict[int, ReplicationPosition]:
    """Filter out the positions of replicas on nodes that the policy marks as `never_primary`.

    No acknowledged change is lost, because these replicas are asynchronous. As an exception, a replica is kept while
    `record` still lists it as synchronous.
    """
    return {node: at for node, at in positions.items() if node not in policy.never_primary or record.relies_on(node)}


def most_advanced_node(positions: Mapping[int, ReplicationPosition], preferred: Sequence[int]) -> int:
    """Return the node with the most advanced replica. In a tie, the node that is first in `preferred` wins."""
    top = max(positions.values())
    equal = [node for node, position in positions.items() if position == top]
    return min(equal, key=lambda node: (preferred.index(node) if node in preferred else len(preferred), node))


def with_new_primary(
    record: ReplicationRecord,
    primary: int,
    positions: Mapping[int, ReplicationPosition],
    policy: DurabilityPolicy,
    *,
    after_loss: bool = False,
) -> ReplicationRecord:
    """Return the replication record to write in the transaction that promotes `primary`.

    The other replicas in `positions` become the synchronous standbys.

    `after_loss` is True if data loss was accepted because replicas did not report. The record then forgets the earlier
    synchronous standbys, and lists the new primary as the only holder of the data. If that primary fails before the
    standbys have caught up, data loss must be accepted again.
    """
    latest = DurabilityRecord(primary=primary, setting=policy.setting(positions.keys() - {primary}))
    alone = DurabilityRecord(primary=primary)
    previous = tuple(one for one in (alone,) if one != latest) if after_loss else record.durability
    # Adopted data can have a higher generation than the record.
    generation = 1 + max((record.generation, *(position[0] for position in positions.values() if position)))
    return replace(record, durability=(*previous, latest), generation=generation)
