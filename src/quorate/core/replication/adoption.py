"""Make the data on one node authoritative at an operator's request, such as after a restore.

The data gets a new data set id. Replicas with the old id cannot become primary, even if they have newer changes. The
code calls this an *adoption*.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from quorate.model.base import LocalValue, replace
from quorate.model.resources.replication import (
    AuthoritativeDataChoice,
    DurabilityRecord,
    ReplicaStatus,
    ReplicationRecord,
)

MAX_ABANDONED_DATA_IDS: Final = 8


class MakeDataAuthoritative(LocalValue, kw_only=True):
    """Replica step: declare the local data authoritative, as an operator has requested."""

    adoption: int
    number: int


def format_data_set_id(data: str, adoption: int) -> str:
    """Return the data set id `<data>#<adoption>`, or just `data` if `adoption` is 0."""
    return f"{data}#{adoption}" if adoption else data


def authoritative_data_number(data: str) -> int:
    """Return how often an operator has replaced the data: the N of the data set id `name#N`, or 0."""
    _, mark, number = data.rpartition("#")
    return int(number) if mark and number.isdecimal() else 0


def with_authoritative_data(
    record: ReplicationRecord, wanted: AuthoritativeDataChoice, nodes: Iterable[int], statuses: Iterable[ReplicaStatus]
) -> ReplicationRecord:
    """Return a replication record that marks the data on `wanted.node` as the new authoritative copy.

    The caller must ensure that no primary runs or can resume. No replica is promoted until `wanted.node` confirms.
    """
    number = 1 + max(map(authoritative_data_number, (record.data, *(status.data for status in statuses))))
    previous = record.data.removesuffix(format_data_set_id("", authoritative_data_number(record.data)))
    return ReplicationRecord(
        data=format_data_set_id("", number),
        durability=(DurabilityRecord(primary=wanted.node),),
        generation=record.generation,
        incomplete=tuple(sorted({*nodes} - {wanted.node})),
        adoption=wanted,
        given_up=tuple(one for one in dict.fromkeys((previous, *record.given_up)) if one)[:MAX_ABANDONED_DATA_IDS],
        diverged={node: () for node in record.diverged if node != wanted.node},
    )


def next_authoritative_data_step(
    record: ReplicationRecord, number: int, status: ReplicaStatus, reported: ReplicaStatus | None, used_generation: int
) -> MakeDataAuthoritative | ReplicationRecord | None:
    """Return the next step in making this replica's data authoritative, or None to wait.

    The step is an action for the replica, or the final replication record. `number` is the fencing token. `reported` is
    the replica's status in etcd. `used_generation` is the highest timeline used elsewhere, such as in a WAL archive.
    """
    wanted, done = authoritative_data_number(record.data), authoritative_data_number(status.data)
    if done < wanted:
        return MakeDataAuthoritative(adoption=wanted, number=number)
    if done > wanted or not status.has_reliable_position or reported is None or not reported.is_intact(status.data):
        return None
    generation = 1 + max(record.generation, used_generation, *status.position[:1])
    return replace(record, data=status.data, generation=generation, adoption=None)
