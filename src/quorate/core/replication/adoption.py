"""Adopt the data that an operator has chosen, for example after a restore or a major upgrade (decision 0250).

Each adoption has a number, which becomes part of the identity of the data. So every replica from before the adoption
has other data and is ignored, even if its node was down and returns with newer changes.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from quorate.model.base import LocalValue, replace
from quorate.model.resources.replication import Adoption, DurabilityRecord, ReplicaStatus, ReplicationRecord

GIVEN_UP_KEPT: Final = 8


class Adopt(LocalValue, kw_only=True):
    """Next step of the chosen replica: use the data that the adoption in the record names."""

    adoption: int
    number: int


def data_identity(data: str, adoption: int) -> str:
    """Return the cluster's id for data that their resource type calls `data`, after the adoption with this number."""
    return f"{data}#{adoption}" if adoption else data


def adoption_number(data: str) -> int:
    """Return the adoption number in a data id; 0 for the initial data of a resource."""
    _, mark, number = data.rpartition("#")
    return int(number) if mark and number.isdecimal() else 0


def with_adoption(
    record: ReplicationRecord, wanted: Adoption, nodes: Iterable[int], statuses: Iterable[ReplicaStatus]
) -> ReplicationRecord:
    """Return the record that begins an adoption. No primary may be running, and none may resume later.

    No replica has the data of this record, so none becomes primary before the chosen one has done its step.
    """
    number = 1 + max(map(adoption_number, (record.data, *(status.data for status in statuses))))
    previous = record.data.removesuffix(data_identity("", adoption_number(record.data)))
    return ReplicationRecord(
        data=data_identity("", number),
        durability=(DurabilityRecord(primary=wanted.node),),
        generation=record.generation,
        incomplete=tuple(sorted({*nodes} - {wanted.node})),
        adoption=wanted,
        given_up=tuple(one for one in dict.fromkeys((previous, *record.given_up)) if one)[:GIVEN_UP_KEPT],
    )


def adoption_step(
    record: ReplicationRecord, number: int, status: ReplicaStatus, reported: ReplicaStatus | None, used_generation: int
) -> Adopt | ReplicationRecord | None:
    """Return the chosen replica's next step under the assignment `number`, or the record that ends the adoption.

    `status` is the current status of the replica, and `reported` is the one in the store. `used_generation` is the
    highest generation that the type has found elsewhere, for example in an archive.
    """
    wanted, done = adoption_number(record.data), adoption_number(status.data)
    if done < wanted:
        return Adopt(adoption=wanted, number=number)
    if done > wanted or not status.has_reliable_position or reported is None or not reported.is_intact(status.data):
        return None
    generation = 1 + max(record.generation, used_generation, *status.position[:1])
    return replace(record, data=status.data, generation=generation, adoption=None)
