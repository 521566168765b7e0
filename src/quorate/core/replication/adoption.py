"""Adopt the data that an operator has chosen, for example after a restore or a major upgrade (decision 0250).

Each adoption has a number, which becomes part of the identity of the data. So every replica from before the adoption
has other data and is ignored, even if its node was down and returns with newer changes.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from quorate.model.base import LocalValue, replace
from quorate.model.resources.replication import DataAdoption, DurabilityRecord, ReplicaStatus, ReplicationRecord

MAX_ABANDONED_DATA_IDS: Final = 8


class AdoptData(LocalValue, kw_only=True):
    """Replica step: make the local data, as chosen by an operator, the resource's new authoritative data."""

    adoption: int
    number: int


def data_identity(data: str, adoption: int) -> str:
    """Return the id of a replicated data set: the resource type's id `data`, plus `#adoption` if nonzero."""
    return f"{data}#{adoption}" if adoption else data


def adoption_number(data: str) -> int:
    """Return the `#N` suffix of a data id, which counts an operator's data adoptions; 0 for the initial data."""
    _, mark, number = data.rpartition("#")
    return int(number) if mark and number.isdecimal() else 0


def with_adoption(
    record: ReplicationRecord, wanted: DataAdoption, nodes: Iterable[int], statuses: Iterable[ReplicaStatus]
) -> ReplicationRecord:
    """Return the replication record that starts adopting one node's data as the authoritative data set.

    No primary may be running, and none may resume later. No replica can be promoted until that node has adopted the
    data.
    """
    number = 1 + max(map(adoption_number, (record.data, *(status.data for status in statuses))))
    previous = record.data.removesuffix(data_identity("", adoption_number(record.data)))
    return ReplicationRecord(
        data=data_identity("", number),
        durability=(DurabilityRecord(primary=wanted.node),),
        generation=record.generation,
        incomplete=tuple(sorted({*nodes} - {wanted.node})),
        adoption=wanted,
        given_up=tuple(one for one in dict.fromkeys((previous, *record.given_up)) if one)[:MAX_ABANDONED_DATA_IDS],
    )


def adoption_step(
    record: ReplicationRecord, number: int, status: ReplicaStatus, reported: ReplicaStatus | None, used_generation: int
) -> AdoptData | ReplicationRecord | None:
    """Return the next action in adopting a replica's data: a replica step, the final record, or None to wait.

    `number` is the group's assignment number. `status` is the replica's current status, and `reported` the one in etcd.
    `used_generation` is the highest generation that the resource type has found elsewhere, for example in an archive.
    """
    wanted, done = adoption_number(record.data), adoption_number(status.data)
    if done < wanted:
        return AdoptData(adoption=wanted, number=number)
    if done > wanted or not status.has_reliable_position or reported is None or not reported.is_intact(status.data):
        return None
    generation = 1 + max(record.generation, used_generation, *status.position[:1])
    return replace(record, data=status.data, generation=generation, adoption=None)
