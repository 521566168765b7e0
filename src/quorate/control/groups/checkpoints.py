"""Commands for checkpoints: files and directories that the cluster copies to a resource's new owner.

A checkpoint is part of its resource's configuration, and is backed up, restored and deleted with the resource. These
commands do not affect the running resource (behaviours 02 §9.2).
"""

from __future__ import annotations

import posixpath
from collections.abc import Iterable, Sequence
from typing import Final

from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction, delete, with_audit
from quorate.control.execution.context import Context
from quorate.control.execution.lookup import find_or_refuse, find_resource
from quorate.control.groups.writes import change_resource_spec
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model import keys
from quorate.model.backup.checkpoint import MAX_CHECKPOINT_KIB, Checkpoint
from quorate.model.base import replace
from quorate.model.problems import Problem, Refused, error, quote_name, warning
from quorate.model.records import Write
from quorate.model.resources.workload import ResourceSpec
from quorate.schema.resources import CheckpointList, CheckpointView, NewCheckpoint

MAX_CHECKPOINTS_PER_RESOURCE: Final = 20
_SYSTEM_PATHS: Final = {
    "/", "/bin", "/boot", "/dev", "/etc", "/home", "/lib", "/lib64", "/media", "/mnt", "/opt", "/proc", "/root",
    "/run", "/sbin", "/srv", "/sys", "/usr", "/usr/bin", "/usr/lib", "/usr/local", "/usr/sbin", "/usr/share",
    "/var", "/var/cache", "/var/lib", "/var/log", "/var/run", "/var/spool", "/etc/systemd",
    "/tmp", "/var/tmp",  # noqa: S108 - refused, not used
}  # fmt: skip
_SYSTEM_PREFIXES: Final = (
    "/proc/",
    "/sys/",
    "/dev/",
    "/boot/",
    "/bin/",
    "/sbin/",
    "/lib/",
    "/lib64/",
    "/usr/bin/",
    "/usr/sbin/",
)
_IDENTITY_PATHS: Final = {
    *("/etc/passwd", "/etc/shadow", "/etc/group", "/etc/gshadow", "/etc/sudoers", "/etc/sudoers.d", "/etc/fstab"),
    *("/etc/hosts", "/etc/hostname", "/etc/machine-id", "/etc/resolv.conf", "/etc/nsswitch.conf", "/etc/crypttab"),
    *("/etc/ssh", "/etc/pam.d", "/etc/security", "/etc/network", "/etc/netplan", "/etc/NetworkManager"),
}
"""Files that give a machine its identity, and must not be checkpoints.

Another machine's version of such a file could lock users out, or prevent booting."""
_QUORATE_PATHS: Final = ("/etc/quorate", "/var/lib/quorate", "/run/quorate", "/var/log/quorate")


def add_checkpoint(
    view: ClusterView, name: str, request: NewCheckpoint, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Add a checkpoint: a file or directory that is replicated to whichever node runs the resource.

    The cluster saves it as soon as the resource is online.
    """
    spec = find_or_refuse(find_resource, view, name)
    problems = checkpoint_path_problems(spec.name, [known.path for known in spec.checkpoints], request.path)
    if problems:
        raise Refused(problems)
    made = Checkpoint(id=change_context.id, path=request.path, secret=request.secret)
    changed = replace(spec, checkpoints=(*spec.checkpoints, made))
    change = change_resource_spec(view, changed, warnings=_shared_path_warnings(view, spec, request.path))
    return with_audit(change, change_context, "checkpoint", "resource", f"+ {request.path}")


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
    deletions = checkpoint_deletions(view, spec.id, [found])
    change = change_resource_spec(view, replace(spec, checkpoints=left), writes=deletions)
    return with_audit(change, change_context, "checkpoint", "resource", f"- {found.path}")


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
                secret=known.secret,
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


def resource_data_deletions(view: ClusterView, spec: ResourceSpec) -> tuple[Write, ...]:
    """Return the store writes that delete a resource's stored values, replication records and checkpoint files."""
    writes: list[Write] = [delete(keys.RESOURCE_DATA + spec.id)]
    writes += [delete(keys.REPLICATION + spec.id)] if spec.id in view.replication else []
    writes += [delete(keys.replica_status_key(node, spec.id)) for node in view.replicas.get(spec.id, {})]
    return (*writes, *checkpoint_deletions(view, spec.id, spec.checkpoints))


def checkpoint_deletions(view: ClusterView, resource: str, checkpoints: Iterable[Checkpoint]) -> tuple[Write, ...]:
    """Return the etcd writes that delete all saved content of these checkpoints."""
    writes: list[Write] = []
    for known in checkpoints:
        if (resource, known.id) not in view.checkpoints:
            continue
        writes.append(delete(keys.checkpoint_key(resource, known.id)))
        writes += [
            delete(keys.checkpoint_chunk_key(resource, known.id, slot, number))
            for slot in ("a", "b")
            for number in range(view.checkpoints[(resource, known.id)].record.max_chunks)
        ]
    return tuple(writes)


def checkpoint_path_problems(resource: str, others: Sequence[str], path: str) -> list[Problem]:
    """Validate the path of a new checkpoint, and return the problems. `others` are the existing checkpoint paths."""
    problems = unsuitable_path_problems(path)
    if path in others:
        problems.append(error("checkpoint_exists", where="path", resource=resource, path=path))
    if len(others) >= MAX_CHECKPOINTS_PER_RESOURCE:
        problems.append(error("checkpoints_too_many", where="path", maximum=MAX_CHECKPOINTS_PER_RESOURCE))
    for other in others:
        if other != path and _overlap(other, path):
            problems.append(error("checkpoint_overlaps", where="path", path=path, other=other))
    return problems


def unsuitable_path_problems(path: str) -> list[Problem]:
    """Return a problem if a checkpoint path is malformed, or covers files of the system or of Quorate."""
    if not path.startswith("/") or posixpath.normpath(path) != path or path.startswith("//") or not path.isprintable():
        return [error("checkpoint_path", where="path", path=quote_name(path))]
    if (
        path in _SYSTEM_PATHS
        or path.startswith(_SYSTEM_PREFIXES)
        or any(_overlap(path, own) for own in _IDENTITY_PATHS)
    ):
        return [error("checkpoint_of_system", where="path", path=path)]
    if any(_overlap(path, quorate_path) for quorate_path in _QUORATE_PATHS):
        return [error("checkpoint_of_quorate", where="path", path=path)]
    return []


def _overlap(one: str, other: str) -> bool:
    return one == other or one.startswith(f"{other}/") or other.startswith(f"{one}/")


def _shared_path_warnings(view: ClusterView, spec: ResourceSpec, path: str) -> tuple[Problem, ...]:
    """Warn if the path overlaps another resource's checkpoint, because the two could overwrite each other."""
    return tuple(
        warning("checkpoint_shared", where="path", resource=view.resource_name(known.record), path=point.path)
        for known in view.resources.values()
        for point in known.record.checkpoints
        if known.record.id != spec.id and _overlap(point.path, path)
    )
