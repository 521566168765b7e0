"""The protocol that tells a node's supervisor process (the sentinel) what to stop if the lease expires.

A *handle* identifies a resource's process, address, systemd unit or file system (design §2). A client sends `Register`
before it creates such an object, and waits for permission. The client sends `Release` once the object is gone. Both
requests are idempotent, and each gets one `Answer`. Messages are JSON lines on a Unix stream socket.

A process handle names the init process of a PID namespace, so SIGKILL kills the whole namespace. To guard against PID
reuse, open a pidfd, check the process's start time, and then signal through the pidfd.
"""

from __future__ import annotations

import json
from typing import Final, cast

import msgspec

from quorate.model.base import DECODING_ERRORS, prepare_for_decoding

MAX_LINE_BYTES: Final = 4096
"""Maximum line length. The longest valid line has about 300 bytes."""


class ProcessHandle(msgspec.Struct, frozen=True, tag_field="kind", tag="process"):
    """Identifies a resource's PID namespace by its init process, which is killed if the node's lease expires."""

    pid: int
    start_time_ticks: int


class CgroupHandle(msgspec.Struct, frozen=True, tag_field="kind", tag="control_group"):
    """Identifies the cgroup of a resource's processes, which are killed if the node's lease expires."""

    folder: str


class AddressHandle(msgspec.Struct, frozen=True, tag_field="kind", tag="address"):
    """Identifies a resource's IP address on an interface. The address is removed if the node's lease expires."""

    interface_index: int
    address: str
    prefix_length: int


class UnitHandle(msgspec.Struct, frozen=True, tag_field="kind", tag="unit"):
    """Identifies a resource's systemd unit, which is killed and kept from restarting if the lease expires."""

    unit: str
    control_group: str
    may_freeze: bool = False
    """True if the unit has started, and systemd would not kill it while it is frozen."""


class FileSystemHandle(msgspec.Struct, frozen=True, tag_field="kind", tag="file_system"):
    """Identifies a file system on a block device, to which all writes are blocked if the lease expires.

    `device` is the path of the device, and `number` is its `st_rdev`.
    """

    device: str
    number: int


class NetworkFileSystemHandle(msgspec.Struct, frozen=True, tag_field="kind", tag="network_file_system"):
    """Identifies a network mount, such as server:/export, which is force-unmounted if the lease expires."""

    source: str


class ReplicatedDiskHandle(msgspec.Struct, frozen=True, tag_field="kind", tag="replicated_disk"):
    """Identifies a DRBD device, which is disconnected and detached if the node's lease expires."""

    minor: int


class OtherHandle(msgspec.Struct, frozen=True, tag_field="kind", tag="other"):
    """Identifies a resource that killing cannot clean up, for example an OCF agent that has added routes."""

    resource: str


Handle = (
    ProcessHandle
    | CgroupHandle
    | AddressHandle
    | UnitHandle
    | FileSystemHandle
    | NetworkFileSystemHandle
    | ReplicatedDiskHandle
    | OtherHandle
)


class Register(msgspec.Struct, frozen=True, tag_field="op", tag="register"):
    """Asks the node's supervisor for permission to start a process or add an address under the lease."""

    request_id: int
    host: str
    resource_id: str
    holding: Handle


class Release(msgspec.Struct, frozen=True, tag_field="op", tag="release"):
    """Tells the node's supervisor that a registered process has exited, or a registered address was removed."""

    request_id: int
    host: str
    resource_id: str
    holding: Handle


class Answer(msgspec.Struct, frozen=True, tag_field="op", tag="answer"):
    """The response to `Register` or `Release`. If not `granted`, `detail` gives the reason, such as no lease."""

    request_id: int
    granted: bool
    detail: str = ""


HandleMessage = Register | Release | Answer
prepare_for_decoding(Register)  # with all handles, while the process loads


class BadHandleMessage(Exception):
    """Raised if a received line violates the protocol. The connection must be closed."""


def handle_to_json(holding: Handle) -> object:
    """Convert a handle to a JSON object."""
    return msgspec.to_builtins(holding)


def handle_from_json(value: object) -> Handle:
    """Parse the output of `handle_to_json`. May raise BadHandleMessage."""
    try:
        return cast("Handle", msgspec.convert(value, Handle))
    except DECODING_ERRORS as problem:
        raise BadHandleMessage(str(problem)) from problem


def encode(message: HandleMessage) -> bytes:
    """Return a message as one line of JSON."""
    return json.dumps(msgspec.to_builtins(message), separators=(",", ":")).encode() + b"\n"


def decode(line: bytes) -> HandleMessage:
    """Return the message in a line of JSON. May raise BadHandleMessage."""
    try:
        return cast("HandleMessage", msgspec.convert(json.loads(line), HandleMessage))
    except DECODING_ERRORS as problem:
        raise BadHandleMessage(str(problem)) from problem


class HandleMessageDecoder:
    """Incrementally parses a byte stream into messages."""

    def __init__(self) -> None:
        self._rest = b""

    @property
    def is_incomplete(self) -> bool:
        """True if the end of a message is still missing."""
        return bool(self._rest)

    def feed(self, data: bytes) -> list[HandleMessage]:
        """Add received bytes and return the messages that are now complete. May raise BadHandleMessage."""
        *lines, self._rest = (self._rest + data).split(b"\n")
        if len(self._rest) > MAX_LINE_BYTES:
            raise BadHandleMessage("a line is too long")
        return [decode(line) for line in lines if line]
