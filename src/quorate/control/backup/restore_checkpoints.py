"""Restore checkpoint files from a backup (behaviours 02 §9.2 K-5).

The files are written before the specs of the resources that use them, so if a restore is interrupted between the two
steps, the next restore repeats both. If a resource already matches the backup, its files are not restored, because the
current ones are newer. Files of secret checkpoints are encrypted for their own cluster, so they are not restored into
another one.
"""

from __future__ import annotations

from typing import Final, Literal

from quorate.control.backup.restore_contents import BackupContents
from quorate.control.execution.context import Context
from quorate.control.execution.executor import guards_for_corrupt_records, store_read_error
from quorate.control.execution.lookup import guard_intent
from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.backup.checkpoint import Checkpoint, CheckpointState
from quorate.model.base import encode, replace
from quorate.model.problems import Problem, Refused, error, warning
from quorate.model.records import Put, unchanged_guard
from quorate.model.resources.workload import ResourceSpec
from quorate.ports.store import CommitOutcomeUnknown, StoreAlarm, StoreUnavailable

CHECKPOINT_WRITE_TIMEOUT_S: Final = 10.0


def checkpoint_warnings(view: ClusterView, wanted: BackupContents, *, same_cluster: bool) -> list[Problem]:
    """Return a warning for each checkpoint whose files cannot be restored in this cluster."""
    found = []
    for spec, point in _checkpoints_to_restore(view, wanted):
        if point.secret and not same_cluster and (spec.id, point.id) in wanted.saved:
            name = wanted.full_name(spec)
            found.append(warning("checkpoint_sealed", where=name, path=point.path, resource=name))
    return found


async def restore_checkpoint_files(context: Context, wanted: BackupContents, *, same_cluster: bool) -> None:
    """Write the backup's checkpoint files to the store, for each resource that differs from the backup.

    Raises TemporarilyRefused or Refused.
    """
    for spec, point in _checkpoints_to_restore(context.view, wanted):
        state = wanted.saved.get((spec.id, point.id))
        if state is not None and state.chunks and (same_cluster or not point.secret):
            try:
                await _put(context, wanted, spec, point, state)
            except (StoreUnavailable, StoreAlarm) as problem:
                raise store_read_error(problem) from problem
            except CommitOutcomeUnknown as problem:
                raise store_read_error(StoreUnavailable(str(problem))) from problem


def _checkpoints_to_restore(view: ClusterView, wanted: BackupContents) -> list[tuple[ResourceSpec, Checkpoint]]:
    found = []
    for spec in wanted.resources.values():
        known = view.resources.get(spec.id)
        if known is None or known.record != spec:
            found += [(spec, point) for point in spec.checkpoints]
    return found


async def _put(
    context: Context, wanted: BackupContents, spec: ResourceSpec, point: Checkpoint, state: CheckpointState
) -> None:
    view, key = context.view, keys.checkpoint_key(spec.id, point.id)
    known, there = view.resources.get(spec.id), view.checkpoints.get((spec.id, point.id))
    specified = keys.SPEC_RESOURCE + spec.id
    guards = guards_for_corrupt_records(view, (unchanged_guard(specified, known), guard_intent(view, spec.group)))
    slot: Literal["a", "b"] = "b" if there is not None and there.record.slot == "a" else "a"
    for number in range(state.chunks):
        chunk = wanted.chunks[keys.checkpoint_chunk_key(spec.id, point.id, state.slot, number)]
        put = Put(keys.checkpoint_chunk_key(spec.id, point.id, slot, number), chunk)
        if not (await context.store.commit(guards, [put], timeout_s=CHECKPOINT_WRITE_TIMEOUT_S)).succeeded:
            raise Refused([error("restore_unfinished", where=spec.name)])
    maximum = max(state.chunks, there.record.max_chunks if there is not None else 0)
    made = replace(state, slot=slot, begun_chunks=maximum, problem="", node=0)
    state_guards = guards_for_corrupt_records(view, (unchanged_guard(key, there),))
    done = await context.store.commit(
        (*guards, *state_guards), [Put(key, encode(made))], timeout_s=CHECKPOINT_WRITE_TIMEOUT_S
    )
    if not done.succeeded:
        raise Refused([error("restore_unfinished", where=spec.name)])
