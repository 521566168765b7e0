"""Commands for checkpoints: files and directories that the cluster copies to a resource's new owner.

A checkpoint is part of its resource's configuration, and is backed up, restored and deleted with the resource. These
commands do not affect the running resource.
"""

from __future__ import annotations

from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction
from quorate.control.execution.context import Context
from quorate.control.execution.lookup import find_or_refuse, find_resource
from quorate.control.planner import change_object
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model.backup.checkpoint import MAX_CHECKPOINT_KIB, Checkpoint
from quorate.model.base import replace
from quorate.model.problems import Problem, Refused, error
from quorate.schema.resources import CheckpointList, CheckpointView, NewCheckpoint


def add_checkpoint(
    view: ClusterView, name: str, request: NewCheckpoint, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Add a checkpoint: a file or directory that is replicated to whichever node runs the resource.

    The cluster saves it as soon as the resource is online.
    """
    spec = find_or_refuse(find_resource, view, name)
    made = Checkpoint(id=change_context.id, path=request.path, secret=request.secret)
    changed = replace(spec, checkpoints=(*spec.checkpoints, made))
    return change_object(view, spec, changed, change_context, "checkpoint", f"+ {request.path}")


def remove_checkpoint(
    view: ClusterView, name: str, path: str, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Remove a checkpoint. The file or directory stays on its node, but its saved content is deleted from the store."""
    spec = find_or_refuse(find_resource, view, name)
    found = next((known for known in spec.checkpoints if path in {known.path, known.id}), None)
    if found is None:
        there = ", ".join(known.path for known in spec.checkpoints) or "none"
        raise Refused(
            [error("checkpoint_unknown", where="path", resource=view.resource_name(spec), path=path, checkpoints=there)]
        )
    left = tuple(known for known in spec.checkpoints if known is not found)
    return change_object(view, spec, replace(spec, checkpoints=left), change_context, "checkpoint", f"- {found.path}")


def list_checkpoints(context: Context, name: str) -> CheckpointList:
    """Return the checkpoints of a resource. Raises Refused if there is no such resource."""
    view, spec = context.view, find_or_refuse(find_resource, context.view, name)
    found = []
    for known in spec.checkpoints:
        state = view.checkpoints.get((spec.id, known.id))
        saved = state.record if state is not None else None
        found.append(
            CheckpointView(
                path=known.path,
                secret=known.secret or (saved is not None and saved.is_private),
                saved_at=saved.at if saved is not None else "",
                saved_by=node_name(view, saved.node) if saved is not None and saved.node else "",
                size_bytes=saved.size_bytes if saved is not None else 0,
                problem=saved.problem if saved is not None else "",
            )
        )
    return CheckpointList(resource=view.resource_name(spec), checkpoints=tuple(found))


def checkpoint_save_errors(view: ClusterView) -> list[Problem]:
    """Return a problem for each checkpoint whose newest content could not be saved."""
    found = []
    for (resource, own), known in sorted(view.checkpoints.items()):
        spec = view.resources.get(resource)
        point = next((p for p in spec.record.checkpoints if p.id == own), None) if spec is not None else None
        if known.record.problem and spec is not None and point is not None:
            name = view.resource_name(spec.record)
            reason, steps = known.record.problem, _remedy_for_failed_save(known.record.needed_limit_kib)
            where = f"resource.{name}"
            found.append(
                error("checkpoint_not_saved", where=where, path=point.path, resource=name, reason=reason, steps=steps)
            )
    return found


def _remedy_for_failed_save(needed_limit_kib: int) -> str:
    if not needed_limit_kib:
        return "solve this problem on the owner of the resource; the files are then saved automatically"
    if needed_limit_kib > MAX_CHECKPOINT_KIB:
        return f"delete some of the files, or put them on a shared disk: the limit is at most {MAX_CHECKPOINT_KIB} KiB"
    return f"delete some of the files; or raise the limit: quorate cluster set checkpoint_limit_kib={needed_limit_kib}"
