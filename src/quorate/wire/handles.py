"""The protocol that tells a node's supervisor process (the sentinel) what to stop if the lease expires.

A *handle* identifies a resource's process, address, systemd unit or file system (design §2). A client sends `Register`
before it creates such an object, and waits for permission. The client sends `Release` once the object is gone. Both
requests are idempotent, and each gets one `Answer`. Messages are JSON lines on a Unix stream socket.

A process handle names the init process of a PID namespace, so SIGKILL kills the whole namespace. To guard against PID
reuse, open a pidfd, check the process's start time, and then signal through the pidfd.

The sentinel loads this module, so use only the standard library.
"""

from __future__ import annotations

import json
from dataclasses import asdict, dataclass
from typing import Final

MAX_LINE_BYTES: Final = 4096
"""Maximum line length. The longest valid line has about 300 bytes."""


@dataclass(frozen=True, slots=True)
class ProcessHandle:
    """Identifies a resource's PID namespace by its init process, which is killed if the node's lease expires."""

    pid: int
    start_time_ticks: int


@dataclass(frozen=True, slots=True)
class CgroupHandle:
    """Identifies the cgroup of a resource's processes, which are killed if the node's lease expires."""

    folder: str


@dataclass(frozen=True, slots=True)
class AddressHandle:
    """Identifies a resource's IP address on an interface. The address is removed if the node's lease expires."""

    interface_index: int
    address: str
    prefix_length: int


@dataclass(frozen=True, slots=True)
class UnitHandle:
    """Identifies a resource's systemd unit, which is killed and kept from restarting if the lease expires."""

    unit: str
    control_group: str
    may_freeze: bool = False
    """True if the unit has started, and systemd would not kill it while it is frozen."""


@dataclass(frozen=True, slots=True)
class FileSystemHandle:
    """Identifies a file system on a block device, to which all writes are blocked if the lease expires.

    `device` is the path of the device, and `number` is its `st_rdev`.
    """

    device: str
    number: int


@dataclass(frozen=True, slots=True)
class NetworkFileSystemHandle:
    """Identifies a network mount, such as server:/export, which is force-unmounted if the lease expires."""

    source: str


@dataclass(frozen=True, slots=True)
class ReplicatedDiskHandle:
    """Identifies a DRBD device, which is disconnected and detached if the node's lease expires."""

    minor: int


@dataclass(frozen=True, slots=True)
class OtherHandle:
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


@dataclass(frozen=True, slots=True)
class Register:
    """Asks the node's supervisor for permission to start a process or add an address under the lease."""

    request_id: int
    host: str
    resource_id: str
    holding: Handle


@dataclass(frozen=True, slots=True)
class Release:
    """Tells the node's supervisor that a registered process has exited, or a registered address was removed."""

    request_id: int
    host: str
    resource_id: str
    holding: Handle


@dataclass(frozen=True, slots=True)
class Answer:
    """The response to `Register` or `Release`. If not `granted`, `detail` gives the reason, such as no lease."""

    request_id: int
    granted: bool
    detail: str = ""


HandleMessage = Register | Release | Answer


class BadHandleMessage(Exception):
    """Raised if a received line violates the protocol. The connection must be closed."""


def handle_to_json(holding: Handle) -> dict[str, object]:
    """Convert a handle to a JSON object. A handle identifies a resource's process, address or mount."""
    match holding:
        case ProcessHandle():
            return {"kind": "process", **asdict(holding)}
        case CgroupHandle():
            return {"kind": "control_group", **asdict(holding)}
        case AddressHandle():
            return {"kind": "address", **asdict(holding)}
        case UnitHandle():
            return {"kind": "unit", **asdict(holding)}
        case FileSystemHandle():
            return {"kind": "file_system", **asdict(holding)}
        case NetworkFileSystemHandle():
            return {"kind": "network_file_system", **asdict(holding)}
        case ReplicatedDiskHandle():
            return {"kind": "replicated_disk", **asdict(holding)}
        case OtherHandle():
            return {"kind": "other", **asdict(holding)}


def handle_from_json(value: object) -> Handle:
    """Parse the output of `handle_to_json`. May raise BadHandleMessage."""
    match value:
        case {"kind": "process", "pid": int(pid), "start_time_ticks": int(ticks)}:
            return ProcessHandle(pid, ticks)
        case {
            "kind": "address",
            "interface_index": int(index),
            "address": str(address),
            "prefix_length": int(prefix_length),
        }:
            return AddressHandle(index, address, prefix_length)
        case {"kind": "control_group", "folder": str(directory)}:
            return CgroupHandle(directory)
        case {"kind": "unit", "unit": str(unit), "control_group": str(cgroup), **more}:
            return UnitHandle(unit, cgroup, more.get("may_freeze") is True)
        case {"kind": "file_system", "device": str(device), "number": int(number)}:
            return FileSystemHandle(device, number)
        case {"kind": "network_file_system", "source": str(source)}:
            return NetworkFileSystemHandle(source)
        case {"kind": "replicated_disk", "minor": int(minor)}:
            return ReplicatedDiskHandle(minor)
        case {"kind": "other", "resource": str(resource)}:
            return OtherHandle(resource)
        case _:
            raise BadHandleMessage(f"not a holding: {value!r}")


def encode(message: HandleMessage) -> bytes:
    """Return a message as one line of JSON."""
    return json.dumps(_to_json(message), separators=(",", ":")).encode() + b"\n"


def _to_json(message: HandleMessage) -> dict[str, object]:
    match message:
        case Answer():
            return {"op": "answer", **asdict(message)}
        case Register() | Release():
            return {
                "op": "register" if isinstance(message, Register) else "release",
                "request_id": message.request_id,
                "host": message.host,
                "resource_id": message.resource_id,
                "holding": handle_to_json(message.holding),
            }


def decode(line: bytes) -> HandleMessage:
    """Return the message in a line of JSON. May raise BadHandleMessage."""
    try:
        value = json.loads(line)
    except (ValueError, RecursionError) as problem:
        raise BadHandleMessage(str(problem)) from problem
    match value:
        case {"op": "answer", "request_id": int(request_id), "granted": bool(granted), "detail": str(detail)}:
            return Answer(request_id, granted, detail)
        case {
            "op": "register" | "release" as operation,
            "request_id": int(request_id),
            "host": str(host),
            "resource_id": str(resource_id),
            "holding": holding,
        }:
            kind = Register if operation == "register" else Release
            return kind(request_id, host, resource_id, handle_from_json(holding))
        case _:
            raise BadHandleMessage(f"not a message: {value!r}")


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
