"""Check whether a disk or directory can be a quorum storage, before it is configured."""

from __future__ import annotations

from pathlib import Path

from quorate.adapters.quorum_storage.factory import open_storage
from quorate.model.problems import Problem, error
from quorate.model.quorum.configuration import QuorumStorageKind
from quorate.ports.quorum_storage import StorageLost


async def quorum_storage_problems(kind: QuorumStorageKind, path: str, *, timeout_s: float) -> tuple[Problem, ...]:
    """Return the problems that make a disk or directory unfit as quorum storage, as seen from this node.

    The check mounts nothing, claims nothing, and leaves nothing on the storage.
    """
    if kind != "directory" and kind != "block_device":  # noqa: PLR1714 - so that the type is narrowed
        return ()
    try:
        return await open_storage(kind, Path(path), timeout_s=timeout_s).check()
    except StorageLost as problem:
        return (error("quorum_storage_unusable", where="storage", path=path, problem=problem),)
