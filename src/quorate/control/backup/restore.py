"""Restore a backup into a running cluster.

The restore first validates the whole backup. It then stops the groups that differ from the backup. Finally, it writes
the differences in batches until none are left (`control.backup.restore_plan`).
"""

from __future__ import annotations

import contextlib
from typing import Final, Literal

from quorate.control.backup.checkpoint_keys import restore_checkpoint_keys
from quorate.control.backup.rebuild import begin_rebuild, hold_for, not_new_problems, require_fence_tests
from quorate.control.backup.restore_checks import BackupTypes, newer_backup_problems, step_problems
from quorate.control.backup.restore_contents import BackupContents, read_contents
from quorate.control.backup.restore_mapping import correct, map_to_cluster
from quorate.control.backup.restore_plan import (
    RestoreBatchResult,
    Restorer,
    as_if_stopped,
    changed_groups,
    differing_specs,
    groups_to_stop,
)
from quorate.control.backup.secrets import restore_secrets
from quorate.control.cluster.properties import cluster_record
from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction, no_change, with_audit_record
from quorate.control.execution.clone_rules import clone_problems
from quorate.control.execution.context import Context
from quorate.control.execution.executor import (
    ChangeOutcomeUnknown,
    TemporarilyRefused,
    allow_corrupt_overwrite,
    commit_command,
    execute,
    new_change_context,
    store_read_error,
)
from quorate.control.execution.lookup import guard_desired_state
from quorate.control.execution.read_context import freeze_context
from quorate.control.execution.wait import until_group_offline as until_offline
from quorate.control.execution.wait import wait_for
from quorate.control.groups.group import stop_group
from quorate.control.groups.writes import change_group_intent
from quorate.control.planner import plan
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model import keys
from quorate.model.backup.archive import Backup
from quorate.model.backup.checkpoint import Checkpoint, CheckpointState
from quorate.model.backup.restore import RestoreItem, RestoreRequest, RestoreResult
from quorate.model.base import Value, encode, replace
from quorate.model.kinds import FENCE_DEVICE, NODE, RESOURCE, RESOURCE_TYPE
from quorate.model.problems import Problem, Refused, Severity, error, has_errors, warning
from quorate.model.records import Put, unchanged_guard
from quorate.model.resources.workload import GroupIntent, GroupSpec, ResourceSpec, should_group_be_online
from quorate.ports.secret_keys import SecretKeys
from quorate.ports.store import CommitOutcomeUnknown, StoreAlarm, StoreUnavailable
from quorate.runtime.threads import in_thread
from quorate.wire.backup_archive import read_archive_or_refuse

GROUP_STOP_TIMEOUT_S: Final = 60.0
MAX_RESTORE_BATCHES: Final = 1000
COMMAND_ERRORS: Final = (Refused, TemporarilyRefused, ChangeOutcomeUnknown)
CHECKPOINT_WRITE_TIMEOUT_S: Final = 10.0


async def restore(
    context: Context, request: RestoreRequest, author: str, reason: str, keys: SecretKeys | None = None
) -> RestoreResult:
    """Restore the configuration of the cluster from a backup.

    May raise Refused, TemporarilyRefused or ChangeOutcomeUnknown. `keys` holds the key derived from the backup's
    passphrase. Without `keys`, the secrets in the backup are not read.
    """
    cluster = cluster_record(context.view).record
    # Read the archive in a thread: it can be large, and a blocked daemon would count as hung.
    backup, wanted, problems = await in_thread(_read, request.archive)
    same = cluster.id == backup.manifest.cluster_id
    problems += newer_backup_problems(backup, cluster.functional_level)
    view, hold = freeze_context(context).view, hold_for(wanted.of(NODE))
    if request.rebuild:
        request = replace(request, confirmed=True, restore_group_states=True)
        problems += not_new_problems(view)
        for spec in (one for one in wanted.of(RESOURCE) if one.is_replicated):
            wanted.intents.pop(spec.group, None)  # it would start without its data
    problems += await in_thread(lambda: map_to_cluster(view, wanted, request.map_nodes, same_cluster=same))
    problems += await in_thread(
        lambda: correct(view, wanted, request, BackupTypes(wanted, context.types, loads_code=False))
    )
    problems += await in_thread(
        lambda: restore_secrets(view, wanted, context.secret_keys, keys, preview=request.preview)
    )
    reopened = {own for own, state in wanted.saved.items() if state.needs_passphrase and keys is not None}
    if keys is not None:
        problems += await in_thread(restore_checkpoint_keys, wanted, context.secret_keys, keys)
    problems += _drop_sealed_checkpoints(view, wanted, reopened, same_cluster=same)
    problems += [] if request.confirmed or request.force else _other_nodes_up_problems(context)
    checking = new_change_context(context, author, reason, preview=True)
    types, specs, faults = await in_thread(_check, view, wanted, checking)
    if not request.preview and not has_errors((*problems, *faults)):
        types, specs, faults = await in_thread(_check, view, wanted, replace(checking, preview=False))
    restorer, busy = Restorer(wanted, request.restore_group_states), groups_to_stop(view, specs)
    problems += faults + _running_group_problems(busy, force=request.force)
    manifest = backup.manifest
    response = RestoreResult(
        cluster=manifest.cluster_name, revision=manifest.revision, at=manifest.at, preview=request.preview
    )
    if request.preview:
        unloaded = sorted({*types.unloaded, *(spec.name for spec in wanted.of(RESOURCE_TYPE))})
        problems += [warning("type_not_loaded", type=name) for name in unloaded]
        # A preview changes nothing, so problems that need --yes or --force are only warnings.
        problems = [replace(one, severity=Severity.WARNING) if one.override else one for one in problems]
        return replace(response, items=await in_thread(restorer.items, view, specs), problems=tuple(problems))
    if has_errors(problems):
        raise Refused(dict.fromkeys(problems))
    detail = f"backup of {manifest.cluster_name} at revision {manifest.revision}, {manifest.at}"

    def command(view: ClusterView, change_context: ChangeContext) -> Transaction[RestoreBatchResult]:
        change_context = replace(change_context, types=types)
        left = differing_specs(view, wanted, change_context)
        if prevented := _running_group_problems(groups_to_stop(view, left), force=False):
            raise Refused(prevented)
        change = restorer.next_batch(view, left, change_context)
        listed = ", ".join(f"{item.action} {item.kind} {item.name}" for item in change.result.items[:50])
        audited = with_audit_record(
            change, change_context, verb="restore", kind="cluster", object_id=cluster.id, object_name=cluster.name,
            detail=f"{detail}: {listed}",
        )  # fmt: skip
        return audited if change.writes else change

    items: tuple[RestoreItem, ...] = ()
    previous = [(group, context.view.intent(group.id)) for group in busy]
    try:
        if request.rebuild:
            holding = new_change_context(context, author, reason)
            await execute(context, lambda view, change_context: begin_rebuild(view, hold, change_context), holding)
        if request.rebuild or (not same and wanted.of(FENCE_DEVICE)):
            await execute(context, require_fence_tests, new_change_context(context, author, reason))
        await _take_offline(context, previous, author, reason or "restore of a backup")
        await _restore_checkpoint_files(context, wanted)
        for parts in range(MAX_RESTORE_BATCHES):
            done = await execute(context, command, new_change_context(context, author, reason))
            if not done.items:
                offline = [] if request.rebuild else _groups_left_offline(context.view, changed_groups(view, specs))
                problems += _offline_warnings(offline)
                names_offline = tuple(group.name for group in offline)
                return replace(response, left_offline=names_offline, items=items, parts=parts, problems=tuple(problems))
            items += done.items
        raise TemporarilyRefused(Refused([error("restore_unfinished")]))
    except COMMAND_ERRORS as failed:
        stopped = [group for group, intent in previous if _was_stopped(context.view, group.id, intent)]
        failed.problems += tuple(_offline_warnings(stopped))
        raise


def _read(data: bytes) -> tuple[Backup, BackupContents, list[Problem]]:
    backup = read_archive_or_refuse(data, "archive")
    problems: list[Problem] = []
    wanted = read_contents(backup, problems)
    if any(one.code == "backup_too_large" for one in problems):
        raise Refused(problems)
    return backup, wanted, problems


def _check(
    view: ClusterView, wanted: BackupContents, change_context: ChangeContext
) -> tuple[BackupTypes, dict[str, Value | None], list[Problem]]:
    """Plan the whole restore at once. Return the backup's types, the records that differ, and the problems."""
    types = BackupTypes(wanted, change_context.types, loads_code=not change_context.preview)
    change_context = replace(change_context, types=types)
    specs = differing_specs(view, wanted, change_context)
    stopped = as_if_stopped(view, groups_to_stop(view, specs))
    steps = plan(stopped, specs, change_context, restores=True)
    problems = step_problems(wanted, steps)
    if not has_errors(problems):
        problems += clone_problems(stopped, [one for step in steps for one in step.writes], types)
    if change_context.preview:
        problems = [one for one in problems if one.code not in {"type_not_here", "type_code_not_run"}]
    return types, specs, problems


def _groups_left_offline(view: ClusterView, changed: set[str]) -> list[GroupSpec]:
    offline = (own for own in changed & view.stored_groups.keys() if not view.intent(own).persistent_state)
    return sorted((view.groups[own].record for own in offline), key=lambda spec: spec.name.casefold())


def _other_nodes_up_problems(context: Context) -> list[Problem]:
    """Return an error if other nodes are up, so that the user must confirm the restore with `--yes`."""
    others = [node_name(context.view, node) for node in sorted(context.view.authority.up()) if node != context.node]
    return [error("cluster_node_up", where="cluster", override="--yes", nodes=", ".join(others))] if others else []


def _running_group_problems(groups: list[GroupSpec], *, force: bool) -> list[Problem]:
    if force:
        return [warning("group_goes_offline", where=group.name, group=group.name) for group in groups]
    return [
        error("restore_needs_group_offline", where=group.name, override="--force", group=group.name) for group in groups
    ]


def _offline_warnings(groups: list[GroupSpec]) -> list[Problem]:
    return [warning("group_left_offline", where=group.name, group=group.name) for group in groups]


def _was_stopped(view: ClusterView, group: str, previous: GroupIntent) -> bool:
    return group in view.groups and should_group_be_online(previous) and not should_group_be_online(view.intent(group))


async def _take_offline(
    context: Context, previous: list[tuple[GroupSpec, GroupIntent]], author: str, reason: str
) -> None:
    """Stop the groups in `previous`. If a stop fails, restore the desired states listed there."""
    try:
        for group, _ in previous:
            await _stop(context, group, new_change_context(context, author, reason))
    except COMMAND_ERRORS:
        for group, intent in previous:
            with contextlib.suppress(*COMMAND_ERRORS):
                await _restore_desired_state(
                    context, group, intent, new_change_context(context, author, "the restore failed")
                )
        raise


async def _stop(context: Context, group: GroupSpec, change_context: ChangeContext) -> None:
    begun = await commit_command(
        context, lambda view, change_context: stop_group(view, group.id, change_context), change_context
    )
    if await wait_for(context, until_offline(group.id), GROUP_STOP_TIMEOUT_S, begun.revision) != "done":
        late = error("group_did_not_stop", where=group.name, group=group.name, limit=f"{GROUP_STOP_TIMEOUT_S:.0f}")
        raise TemporarilyRefused(Refused([late]))


async def _restore_desired_state(
    context: Context, group: GroupSpec, previous: GroupIntent, change_context: ChangeContext
) -> None:

    def command(view: ClusterView, change_context: ChangeContext) -> Transaction[ChangeResult]:
        if not _was_stopped(view, group.id, previous):
            return no_change(ChangeResult(id=group.id, name=group.name, changed=False))
        intent = view.intent(group.id)
        wanted = replace(intent, persistent_state=previous.persistent_state, own_states=previous.own_states)
        return change_group_intent(view, group, wanted, change_context, "online")

    await execute(context, command, change_context)


# Restore checkpoint files from a backup. The files are written before the specs of the
# resources that use them, so if a restore is interrupted between the two steps, the next restore repeats both. If a
# resource already matches the backup, its files are not restored, because the current ones are newer. Encrypted files
# need the passphrase of the backup if it has one, and otherwise the cluster that made it.
def _drop_sealed_checkpoints(
    view: ClusterView, wanted: BackupContents, reopened: set[tuple[str, str]], *, same_cluster: bool
) -> list[Problem]:
    found = []
    for spec, point in _checkpoints_to_restore(view, wanted):
        if (state := wanted.saved.get((spec.id, point.id))) is None or (spec.id, point.id) in reopened:
            continue
        if state.needs_passphrase or ((point.secret or state.is_private) and not same_cluster):
            del wanted.saved[spec.id, point.id]
            name = wanted.name(spec)
            found.append(warning("checkpoint_sealed", where=name, path=point.path, resource=name))
    return found


async def _restore_checkpoint_files(context: Context, wanted: BackupContents) -> None:
    """Restore the saved files (checkpoints) of each resource that differs from the backup.

    The files are written to etcd. May raise TemporarilyRefused or Refused.
    """
    for spec, point in _checkpoints_to_restore(context.view, wanted):
        state = wanted.saved.get((spec.id, point.id))
        if state is not None and state.chunks:
            try:
                await _put(context, wanted, spec, point, state)
            except (StoreUnavailable, StoreAlarm) as problem:
                raise store_read_error(problem) from problem
            except CommitOutcomeUnknown as problem:
                raise store_read_error(StoreUnavailable(str(problem))) from problem


def _checkpoints_to_restore(view: ClusterView, wanted: BackupContents) -> list[tuple[ResourceSpec, Checkpoint]]:
    found = []
    for spec in wanted.of(RESOURCE):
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
    guards = allow_corrupt_overwrite(view, (unchanged_guard(specified, known), guard_desired_state(view, spec.group)))
    slot: Literal["a", "b"] = "b" if there is not None and there.record.slot == "a" else "a"
    for number in range(state.chunks):
        chunk = wanted.chunks[keys.checkpoint_chunk_key(spec.id, point.id, state.slot, number)]
        put = Put(keys.checkpoint_chunk_key(spec.id, point.id, slot, number), chunk)
        if not (await context.store.commit(guards, [put], timeout_s=CHECKPOINT_WRITE_TIMEOUT_S)).succeeded:
            raise Refused([error("restore_unfinished", where=spec.name)])
    maximum = max(state.chunks, there.record.max_chunks if there is not None else 0)
    made = replace(state, slot=slot, begun_chunks=maximum, problem="", node=0)
    state_guards = allow_corrupt_overwrite(view, (unchanged_guard(key, there),))
    done = await context.store.commit(
        (*guards, *state_guards), [Put(key, encode(made))], timeout_s=CHECKPOINT_WRITE_TIMEOUT_S
    )
    if not done.succeeded:
        raise Refused([error("restore_unfinished", where=spec.name)])
