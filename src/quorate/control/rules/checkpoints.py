"""The rules of checkpoints: which paths they can have, and what their removal deletes."""

from __future__ import annotations

import posixpath
from collections.abc import Iterable, Iterator, Sequence
from itertools import product
from typing import Final

from quorate.control.execution.change import delete
from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.backup.checkpoint import Checkpoint
from quorate.model.base import replace
from quorate.model.problems import Problem, Severity, error, quote_name
from quorate.model.records import Guard, Write, unchanged_guard
from quorate.model.resources.workload import ResourceSpec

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


def checkpoint_deletions(
    view: ClusterView, resource: str, checkpoints: Iterable[Checkpoint]
) -> Iterator[Guard | Write]:
    """Yield the writes that delete all saved content of these checkpoints, and guards against a save that adds more."""
    for one in checkpoints:
        key, known = keys.checkpoint_key(resource, one.id), view.checkpoints.get((resource, one.id))
        yield unchanged_guard(key, known)
        if known is not None:
            yield delete(key)
            for slot, number in product("ab", range(known.record.max_chunks)):
                yield delete(keys.checkpoint_chunk_key(resource, one.id, slot, number))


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


def shared_path_problems(view: ClusterView, spec: ResourceSpec, path: str, *, restores: bool) -> tuple[Problem, ...]:
    """Refuse a path that overlaps another resource's checkpoint, because each would overwrite the other's files.

    A backup from before this rule must still be restored, so a restore only warns.
    """
    found = tuple(
        error("checkpoint_shared", where="path", resource=view.resource_name(known.record), path=point.path)
        for known in view.resources.values()
        for point in known.record.checkpoints
        if known.record.id != spec.id and _overlap(point.path, path)
    )
    return tuple(replace(one, severity=Severity.WARNING) for one in found) if restores else found
