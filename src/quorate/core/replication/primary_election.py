"""Choose the replica that becomes primary, so that no acknowledged change is lost.

Whenever the owner of a group changes, the group first gets an assignment of the phase `choose`. Every replica that sees
it accepts nothing more from the previous primary, and then reports its position under the number of this assignment.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from quorate.core.replication.durability import DurabilityPolicy
from quorate.model.base import LocalValue, replace
from quorate.model.resources.replication import DurabilityRecord, ReplicaStatus, ReplicationPosition, ReplicationRecord


class MissingReports(LocalValue, kw_only=True):
    """What blocks a primary election: `needed` more of `nodes`, or the old `primary`, must report a position."""

    primary: int
    nodes: tuple[int, ...]
    needed: int


def reported_positions(
    statuses: Mapping[int, ReplicaStatus], record: ReplicationRecord, number: int
) -> dict[int, ReplicationPosition]:
    """Return, by node, the replication positions that are valid for the primary election `number`.

    `number` is the group's assignment number. Older reports are ignored, because the replica may have received more
    changes since. So are replicas that have a different data set or are not in sync.
    """
    return {
        node: status.position
        for node, status in statuses.items()
        if status.number == number
        and status.data == record.data
        and status.has_reliable_position
        and node not in record.incomplete
    }


def missing_reports(
    record: ReplicationRecord, positions: Mapping[int, ReplicationPosition]
) -> tuple[MissingReports, ...]:
    """Return which replicas must still report their positions before a primary can be chosen safely.

    For each recorded synchronous setting, a report from its primary is enough. Otherwise so many standbys must report
    that at least one of them has each acknowledged change.
    """
    missing = []
    for one in record.durability:
        if one.primary in positions:
            continue
        silent = tuple(node for node in one.setting.members if node not in positions)
        if len(silent) >= one.setting.copies:  # a change may exist only on members that have not reported
            needed = len(silent) - max(one.setting.copies - 1, 0)
            missing.append(MissingReports(primary=one.primary, nodes=silent, needed=needed))
    return tuple(missing)


def without_discarded(
    record: ReplicationRecord, positions: Mapping[int, ReplicationPosition]
) -> dict[int, ReplicationPosition]:
    """Filter out the positions of replicas whose changes were discarded when data loss was accepted.

    Such a replica can return with a higher generation than the data with which the group continued. Call this only if
    no report is missing: the recorded synchronous replicas then have every acknowledged change.
    """
    highest = max((position[:1] for node, position in positions.items() if record.relies_on(node)), default=None)
    return {node: position for node, position in positions.items() if highest is None or position[:1] <= highest}


def without_never_primary(
    record: ReplicationRecord, positions: Mapping[int, ReplicationPosition], policy: DurabilityPolicy
) -> dict[int, ReplicationPosition]:
    """Filter out the positions of replicas on `never_primary` nodes.

    Such a replica can be the most advanced one. But no commit has waited for it, so the others have all acknowledged
    changes. If it is still recorded as synchronous, it stays eligible, so that nothing is lost.
    """
    return {node: at for node, at in positions.items() if node not in policy.never_primary or record.relies_on(node)}


def most_advanced_node(positions: Mapping[int, ReplicationPosition], preferred: Sequence[int]) -> int:
    """Return the node with the most advanced replica. `preferred` breaks ties."""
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
    """Return the replication record to write together with the assignment that promotes `primary`.

    The other replicas that have reported become its synchronous standbys, so that every change that it acknowledges is
    covered from the start.

    With `after_loss`, reports were missing, and data loss was accepted. The previous durability records are replaced by
    one that names only the new primary. Until the other replicas have caught up, another loss would need another
    decision.
    """
    latest = DurabilityRecord(primary=primary, setting=policy.setting(positions.keys() - {primary}))
    alone = DurabilityRecord(primary=primary)
    previous = tuple(one for one in (alone,) if one != latest) if after_loss else record.durability
    # Adopted data can have a higher generation than the record.
    generation = 1 + max((record.generation, *(position[0] for position in positions.values() if position)))
    return replace(record, durability=(*previous, latest), generation=generation)
