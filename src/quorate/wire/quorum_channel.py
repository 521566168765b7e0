"""The protocol between the daemon and the storage process, which runs an etcd member on shared storage.

Messages are JSON lines. The storage process listens, and the daemon connects. Each `StorageDesiredState` is the
complete desired state, and stays in force until the next one, even if the daemon exits. The storage process reports its
status on each new connection and on every change.
"""

from __future__ import annotations

from typing import Final, Literal, TypedDict

from quorate.model.base import Value
from quorate.model.base import encode as as_json

MAX_LINE_BYTES: Final = 1 << 16
DATA_DIRECTORY_PLACEHOLDER: Final = "{data}"
"""Placeholder in a command line for the etcd member's data directory, which only the storage process knows."""


class StorageDesiredState(Value, frozen=True, kw_only=True, omit_defaults=False):
    """The desired state of the shared quorum storage and of the etcd member on it, as sent by the daemon."""

    mode: Literal["hold", "stay", "release"]
    kind: Literal["directory", "block_device"]
    path: str
    cluster: str
    node: int
    profile: str
    member: str
    """Hex ID of the quorum resource's etcd member. Empty if there is none yet."""
    may_create: bool
    """True if the member never ran, so its data directory may be created. Otherwise a missing one means lost data."""
    known: bool
    """True if this cluster has used the storage before."""
    argv: tuple[str, ...]
    """The member's command line, with `DATA_DIRECTORY_PLACEHOLDER` in place of its data directory."""
    term: int = 0
    index: int = 0
    """With `term`, the member's last log entry, as far as the daemon knows."""
    authorities: str = ""
    """Digest of the CAs that the member must trust. If it changes, the member is restarted."""
    retired: bool = False
    """True if the cluster does not use this storage any more."""


class StorageProcessStatus(Value, frozen=True, kw_only=True, omit_defaults=False):
    """Tells the daemon whether this node controls the shared quorum storage and runs the etcd member on it."""

    controls_storage: bool = False
    runs: bool = False
    authorities: str = ""
    """The CA digest (`StorageDesiredState.authorities`) with which the member was last started."""
    lacks_data: bool = False
    reached: bool = False
    """True if the quorum storage responded to the last read."""
    holder: int = 0
    """The node that has claimed the quorum storage. 0 if no node has claimed it."""
    code: str = ""
    problem: str = ""
    remedy: str = ""


class StorageStatusUpdate(TypedDict, total=False):
    """New values for fields of `StorageProcessStatus`."""

    controls_storage: bool
    runs: bool
    authorities: str
    lacks_data: bool
    reached: bool
    holder: int
    code: str
    problem: str
    remedy: str


def encode(message: StorageDesiredState | StorageProcessStatus) -> bytes:
    """Return a message as one line of JSON, which `model.base.decode` reads."""
    return as_json(message) + b"\n"
