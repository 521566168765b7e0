"""Define the messages between the service and the storage process, which controls the quorum storage.

Each message is a line of JSON. The storage process listens on a socket, and the service connects. Every order is
complete, so the storage process only follows the latest order, even if the service that sent this order has ended. The
storage process reports its status at the beginning of a connection and at every change.
"""

from __future__ import annotations

from typing import Final, Literal, TypedDict

from quorate.model.base import Value
from quorate.model.base import encode as as_json

LINE_LIMIT_BYTES: Final = 1 << 16
DATA_FOLDER: Final = "{data}"
"""Stands for the member's data folder in a command line, because only the storage process knows this folder."""


class StorageOrder(Value, frozen=True, kw_only=True, omit_defaults=False):
    """Tells the storage process what to do with the quorum storage and with the database member on it."""

    mode: Literal["hold", "stay", "release"]
    kind: Literal["directory", "block_device"]
    path: str
    cluster: str
    node: int
    profile: str
    member: str
    """The id of the quorum resource's database member in hexadecimal. Empty if the database has no such member yet."""
    may_create: bool
    """True if the member never ran, so that its data folder may be made.

    If it has run, a missing folder means lost data.
    """
    known: bool
    """True if this cluster has used the storage before."""
    argv: tuple[str, ...]
    """The command line that starts the member, with `DATA_FOLDER` in place of its data folder."""
    term: int = 0
    index: int = 0
    """The last log entry (term and index) that the member has reached, as far as the service knows."""
    authorities: str = ""
    """A digest of the certificate authorities that the member must accept. If it changes, the member is restarted."""
    retired: bool = False
    """True if the cluster does not use this storage any more."""


class StorageProcessStatus(Value, frozen=True, kw_only=True, omit_defaults=False):
    """Reports the status of the storage process and of the quorum storage to the service."""

    controls_storage: bool = False
    runs: bool = False
    authorities: str = ""
    """The `authorities` of the order with which the member was last started."""
    lacks_data: bool = False
    reached: bool = False
    """True if the quorum storage answered when it was last read."""
    holder: int = 0
    """The node that has claimed the quorum storage. 0 if no node has claimed it."""
    code: str = ""
    problem: str = ""
    remedy: str = ""


class StatusChanges(TypedDict, total=False):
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


def encode(message: StorageOrder | StorageProcessStatus) -> bytes:
    """Return a message as one line of JSON, which `model.base.decode` reads."""
    return as_json(message) + b"\n"
