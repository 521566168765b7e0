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
    """The reports that a primary election awaits: either one from the old `primary`, or `needed` from `nodes`."""

    primary: int
    nodes: tuple[int, ...]
    needed: int


def reported_positions(
    statuses: Mapping[int, ReplicaStatus], record: ReplicationRecord, number: int
) -> dict[int, ReplicationPosition]:
    """Return, by node, the replication positions that were reported for the primary election `number`.

    Reports for earlier elections are ignored, because the replica may have received more changes since. Replicas that
    have a different data set, are not in sync or have diverged are also ignored.
    """
    return {
        node: status.position
        for node, status in statuses.items()
        if status.number == number
        and status.data == record.data
        and status.has_reliable_position
        and node not in record.incomplete
        and node not in record.diverged
    }


def candidate_positions(
    statuses: Mapping[int, ReplicaStatus], record: ReplicationRecord, number: int
) -> dict[int, ReplicationPosition]:
    """Return `reported_positions`, or else those of the diverged replicas, which can win only if a loss is accepted."""
    return reported_positions(statuses, record, number) or reported_positions(
        statuses, replace(record, diverged={}), number
    )


def missing_position_reports(
    record: ReplicationRecord, positions: Mapping[int, ReplicationPosition]
) -> tuple[MissingPositionReports, ...]:
    """Return which replicas must still report their replication positions before a new primary can be chosen.

    A report from the old primary is enough. Otherwise, enough of its synchronous standbys must report to guarantee that
    one has every acknowledged change. This rule applies to each set of standbys in `record`.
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
    """Return `positions` without the replicas that hold changes which the cluster gave up in an earlier data loss.

    Such a replica can wrongly look like the most advanced one. Call this only after `missing_position_reports` returns
    nothing, because the synchronous replicas in `positions` must have every acknowledged change.
    """
    highest = max((position[:1] for node, position in positions.items() if record.relies_on(node)), default=None)
    return {node: position for node, position in positions.items() if highest is None or position[:1] <= highest}


def without_never_primary(
    record: ReplicationRecord, positions: Mapping[int, ReplicationPosition], policy: DurabilityPolicy
) -> dict[int, ReplicationPosition]:
    """Return `positions` without the asynchronous replicas on nodes that are listed in `policy.never_primary`.

    A replica that `record` still lists as synchronous is kept, because acknowledged changes may depend on it.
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

    `after_loss` is True if this promotion accepts data loss. The returned record then drops the earlier synchronous
    standbys, and lists the new primary as the only holder of the data.
    """
    latest = DurabilityRecord(primary=primary, setting=policy.setting(positions.keys() - {primary, *record.diverged}))
    alone = DurabilityRecord(primary=primary)
    previous = tuple(one for one in (alone,) if one != latest) if after_loss else record.durability
    # Adopted data can have a higher generation than the record.
    generation = 1 + max((record.generation, *(position[0] for position in positions.values() if position)))
    return replace(record, durability=(*previous, latest), generation=generation)
