"""Store checkpoints (copies of a resource's files that follow it on failover) in etcd.

Each checkpoint is double-buffered. New content is written in chunks to the inactive slot, and the last transaction
makes that slot the active one. So a reader always gets one complete version.

A write fails if this node has left the cluster or lost the resource's group, or if the resource was changed or deleted.
"""

from __future__ import annotations

from typing import Final, Literal

from quorate.core.authority.authority_view import Versioned
from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.backup.checkpoint import CHECKPOINT_CHUNK_BYTES, CheckpointState
from quorate.model.base import CorruptData, LocalValue, decode, encode, replace
from quorate.model.records import Delete, Guard, KeyUnchanged, Put, Write, unchanged_guard
from quorate.model.resources.clones import strip_instance_suffix
from quorate.ports.store import Store

STORE_READ_TIMEOUT_S: Final = 5.0
STORE_WRITE_TIMEOUT_S: Final = 5.0


class StoredCheckpoint(LocalValue):
    """A checkpoint as read from the store: its record, the record's revision, and its content."""

    state: CheckpointState
    revision: int | None
    """The revision of the checkpoint's record, or None if there is no record."""
    content: bytes = b""


async def read_stored_checkpoint(store: Store, resource: str, checkpoint_id: str) -> StoredCheckpoint:
    """Return the record and the content of a checkpoint, both read at the same revision.

    May raise StoreUnavailable, StoreAlarm, CorruptData.
    """
    key = keys.checkpoint_key(resource, checkpoint_id)
    snapshot = await store.read(
        keys=(key,), prefixes=(f"{keys.CHECKPOINT_DATA}{resource}/{checkpoint_id}/",), timeout_s=STORE_READ_TIMEOUT_S
    )
    item = snapshot.get(key)
    if item is None:
        return StoredCheckpoint(CheckpointState(), None)
    state = decode(item.value, CheckpointState, key)
    parts = list[bytes]()
    for number in range(state.chunks):
        chunk = snapshot.get(keys.checkpoint_chunk_key(resource, checkpoint_id, state.slot, number))
        if chunk is None:
            raise CorruptData(key, f"part {number + 1} of {state.chunks} is missing")
        parts.append(chunk.value)
    content = b"".join(parts)
    if len(content) != state.size_bytes:
        raise CorruptData(key, f"it has {len(content)} bytes instead of {state.size_bytes}")
    return StoredCheckpoint(state, item.mod_revision, content)


def group_ownership_guards(view: ClusterView, node: int, resource: str) -> tuple[Guard, ...] | None:
    """Return etcd transaction guards that hold while `node` owns the resource's group. None if it is not the owner."""
    spec = view.resources.get(resource)
    assignment = view.assignments.get(spec.record.group) if spec is not None else None
    member = view.authority.up().get(node)
    if spec is None or assignment is None or member is None or assignment.record.owner != node:
        return None
    if assignment.record.incarnation != member.record.incarnation:
        return None
    return (
        KeyUnchanged(keys.member_key(node), member.revision),
        KeyUnchanged(keys.ASSIGNMENT + spec.record.group, assignment.revision),
        KeyUnchanged(keys.SPEC_RESOURCE + strip_instance_suffix(resource), spec.revision),
    )


class CheckpointWriter:
    """Saves the content of checkpoints to the store, while this node owns the resource's group."""

    def __init__(self, store: Store, view: ClusterView, node: int) -> None:
        self._store = store
        self._view = view
        self._node = node

    async def save(
        self,
        resource: str,
        checkpoint_id: str,
        previous: Versioned[CheckpointState] | None,
        wanted: CheckpointState,
        content: bytes,
    ) -> Versioned[CheckpointState] | None:
        """Write `content` to etcd as a resource's checkpoint (its saved files), and return the new metadata record.

        `wanted` supplies the record's digest, time and node. Return None if the stored record is no longer `previous`,
        or if this node no longer owns the resource's group. May raise StoreError.
        """
        guards = group_ownership_guards(self._view, self._node, resource)
        if guards is None:
            return None
        chunks = [content[at : at + CHECKPOINT_CHUNK_BYTES] for at in range(0, len(content), CHECKPOINT_CHUNK_BYTES)]
        before = previous.record if previous is not None else CheckpointState()
        slot: Literal["a", "b"] = "b" if before.slot == "a" and before.chunks else "a"

        def put(number: int) -> Put:
            return Put(keys.checkpoint_chunk_key(resource, checkpoint_id, slot, number), chunks[number])

        if len(chunks) > 1:
            previous = await self._update_record(
                resource, checkpoint_id, previous, replace(before, begun_chunks=max(before.max_chunks, len(chunks)))
            )
            if previous is None:
                return None
            before = previous.record
            for number in range(1, len(chunks)):
                if not (await self._store.commit(guards, [put(number)], timeout_s=STORE_WRITE_TIMEOUT_S)).succeeded:
                    return None
        state = replace(wanted, slot=slot, chunks=len(chunks), size_bytes=len(content), begun_chunks=before.max_chunks)
        deletions = [
            Delete(keys.checkpoint_chunk_key(resource, checkpoint_id, before.slot, n)) for n in range(before.chunks)
        ]
        return await self._commit(resource, checkpoint_id, previous, state, [put(0), *deletions])

    async def record_problem(
        self,
        resource: str,
        checkpoint_id: str,
        previous: Versioned[CheckpointState] | None,
        problem: str,
        needed_limit_kib: int,
    ) -> Versioned[CheckpointState] | None:
        """Record in the store why a checkpoint cannot be saved, and the size limit that it would need.

        The previously saved content is kept. May raise StoreError.
        """
        before = previous.record if previous is not None else CheckpointState()
        return await self._update_record(
            resource, checkpoint_id, previous, replace(before, problem=problem, needed_limit_kib=needed_limit_kib)
        )

    async def _update_record(
        self, resource: str, checkpoint_id: str, previous: Versioned[CheckpointState] | None, state: CheckpointState
    ) -> Versioned[CheckpointState] | None:
        if previous is not None and previous.record == state:
            return previous
        return await self._commit(resource, checkpoint_id, previous, state, [])

    async def _commit(
        self,
        resource: str,
        checkpoint_id: str,
        previous: Versioned[CheckpointState] | None,
        state: CheckpointState,
        more: list[Write],
    ) -> Versioned[CheckpointState] | None:
        guards = group_ownership_guards(self._view, self._node, resource)
        if guards is None:
            return None
        key = keys.checkpoint_key(resource, checkpoint_id)
        current: Guard = unchanged_guard(key, previous)
        done = await self._store.commit(
            (*guards, current), (Put(key, encode(state)), *more), timeout_s=STORE_WRITE_TIMEOUT_S
        )
        return Versioned(state, done.position.revision) if done.succeeded else None
