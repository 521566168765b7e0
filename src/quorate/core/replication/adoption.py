"""Go on with the data that a person has named, for example after a restore or a major upgrade (decision 0250).

Each such decision has a number, which becomes a part of the identity of the data. So every copy from before the
decision has other data. It counts for nothing, also if its node was down and returns with newer changes.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from quorate.model.base import LocalValue, replace
from quorate.model.resources.replication import Adoption, DurabilityRecord, ReplicaFact, ReplicationRecord

GIVEN_UP_KEPT: Final = 8


class Adopt(LocalValue, kw_only=True):
    """Next step of the named replica: use the data that the decision in the record names."""

    adoption: int
    number: int


def identity(data: str, adoption: int) -> str:
    """Return how the cluster names data that their type calls `data`, after the decision with this number."""
    return f"{data}#{adoption}" if adoption else data


def adoption_of(data: str) -> int:
    """Return the number of the decision in an identity. It is 0 for the data with which a resource has begun."""
    _, mark, number = data.rpartition("#")
    return int(number) if mark and number.isdecimal() else 0


def with_adoption(
    record: ReplicationRecord, wanted: Adoption, nodes: Iterable[int], facts: Iterable[ReplicaFact]
) -> ReplicationRecord:
    """Return the record of the decision. No primary may run, and none may wake up later.

    No replica has the data of this record, so none becomes primary before the named one has done its step.
    """
    number = 1 + max(map(adoption_of, (record.data, *(fact.data for fact in facts))))
    former = record.data.removesuffix(identity("", adoption_of(record.data)))
    return ReplicationRecord(
        data=identity("", number),
        durability=(DurabilityRecord(primary=wanted.node),),
        generation=record.generation,
        incomplete=tuple(sorted({*nodes} - {wanted.node})),
        adoption=wanted,
        given_up=tuple(one for one in dict.fromkeys((former, *record.given_up)) if one)[:GIVEN_UP_KEPT],
    )


def adoption_step(
    record: ReplicationRecord, number: int, fact: ReplicaFact, reported: ReplicaFact | None, used_generation: int
) -> Adopt | ReplicationRecord | None:
    """Return the next step of the named replica under the assignment `number`, or the record that ends the adoption.

    `fact` is the present state of the replica, and `reported` is what the database has of it. `used_generation` is the
    highest one that the type has found elsewhere, for example in an archive.
    """
    wanted, done = adoption_of(record.data), adoption_of(fact.data)
    if done < wanted:
        return Adopt(adoption=wanted, number=number)
    if done > wanted or not fact.counts or reported is None or not reported.is_intact(fact.data):
        return None
    generation = 1 + max(record.generation, used_generation, *fact.position[:1])
    return replace(record, data=fact.data, generation=generation, adoption=None)
