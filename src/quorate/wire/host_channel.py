"""The protocol between the daemon and a resource host, the process that runs the code of resource types.

The daemon sends `ResourceHostCommand`s, and the host sends `ResourceHostReport`s. Each message is JSON, tagged by the
field `kind`, after a 4-byte big-endian length.

The host listens on `<run>/hosts/<name>.sock`, and the daemon connects. The host first sends an `InventoryReport`, so
that a restarted daemon learns which resources are running. An exiting daemon and its successor may both be connected.
`StateReport`, `CommandRefused` and `LogRecord` go to every connection. A `ControlResponse` goes only to the connection
that sent the request.

A command's `token` is a fencing token, which increases whenever the group is assigned to a node (design §5). The host
refuses a token that is lower than the highest one it has seen for the resource, on any connection.
"""

from __future__ import annotations

import enum
import struct
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, Final, Literal

import msgspec

from quorate.model.base import DECODING_ERRORS, set_frozen_field
from quorate.model.resources.health_check import HealthCheckResult
from quorate.model.resources.replication import EMPTY_REPLICA_DETAILS, ReplicaDetails, ReplicaRequest
from quorate.model.resources.workload import ProcessObservation
from quorate.model.security.secret import Secret
from quorate.model.stored_names import with_current_names, with_stored_names
from quorate.wire.program_requests import ProgramAnswer, ProgramRequest

if TYPE_CHECKING:
    Json = None | bool | int | float | str | list["Json"] | dict[str, "Json"]
else:
    Json = Any  # msgspec does not support an alias that refers to itself
PropertyValue = None | bool | int | float | str | list[str | int | float | bool]

MAX_FRAME_BYTES: Final = 1 << 20
"""Maximum message size. The largest valid message, an inventory of a few hundred resources, has about 100 KB."""

EXIT_DEADLOCK: Final = 75
"""Exit status of a resource host after a call exceeded its deadlock timeout.

The file `<socket>.offender` names the resource of that call."""

EXIT_LEASE_EXPIRED: Final = 76
"""Exit status of a resource host after a resource did not stop in time when the lease expired.

The kernel kills the remaining programs together with the host."""

EXIT_USAGE: Final = 64
"""Exit status of a resource host with an invalid command line or socket path. Restarting does not help."""


class ReportedState(enum.Enum):
    """The state of a resource, as reported to the daemon.

    After a failed start, the state is FAILED if a retry may help. It is CANNOT_HERE if only another node may succeed,
    and CANNOT_ANYWHERE if no node can.
    """

    OFFLINE = "offline"
    STARTING = "starting"
    ONLINE = "online"
    STOPPING = "stopping"
    FAILED = "failed"
    CANNOT_HERE = "cannot_here"
    CANNOT_ANYWHERE = "cannot_anywhere"
    UNABLE_TO_STOP = "unable_to_stop"


class FailureKind(enum.Enum):
    """The kind of a resource failure: total, partial, network or client-induced."""

    GENERAL = "general"
    EMBEDDED = "embedded"
    NETWORK_LOSS = "network_loss"
    TRANSIENT = "transient"
    """A client caused the failure, so a failover would not help."""


class OfflineReason(enum.Enum):
    """Why a resource is taken offline."""

    REQUEST = "request"
    MOVE = "move"
    FAILOVER = "failover"
    FAILED_MOVE = "failed_move"
    SHUTDOWN = "shutdown"
    RUNDOWN = "rundown"


class RefusalCode(enum.Enum):
    """The reason why a resource host refused a command."""

    STALE_TOKEN = "stale_token"  # noqa: S105 - a word of the protocol
    NOT_OPEN = "not_open"
    LEASE_OVER = "lease_over"
    TYPE_UNKNOWN = "type_unknown"
    PROPERTIES_INVALID = "properties_invalid"
    OPEN_FAILED = "open_failed"
    BUSY = "busy"


class _Message(msgspec.Struct, frozen=True, tag_field="kind"):
    """Base class of all messages between the daemon and a resource host."""


class Open(_Message, frozen=True, tag="open"):
    """Tells the resource host to load a resource without starting it, or to update its properties.

    `type_name` is a built-in type or `module:Class`. A running resource keeps its old properties until it has been
    stopped.
    """

    resource_id: str
    type_name: str
    name: str
    stored_properties: Mapping[str, PropertyValue] = msgspec.field(name="properties")
    looks_alive_poll_interval_ms: int = 5_000
    is_alive_poll_interval_ms: int = 60_000
    pending_timeout_ms: int = 180_000
    deadlock_timeout_ms: int = 300_000
    end_by_force: bool = True
    """If the type's `terminate` fails: True kills the resource's programs and removes its addresses, False leaves
    them."""
    already_running_action: str = "restart"
    """What happens if the resource is already running before the cluster starts it: adopt it, restart it, or fail."""
    health_check: str = ""
    """The additional health check of the resource. Empty if there is none."""
    health_check_user: str = "nobody"
    health_check_interval_ms: int = 10_000
    health_check_timeout_ms: int = 5_000
    health_check_failures: int = 3
    health_check_start_ms: int = 120_000
    health_check_id: str = ""
    """Identifies the settings of the health check in its results."""
    maintained: bool = False
    """True if the resource is in maintenance, so that failed health checks are ignored."""
    disposable_paths: tuple[str, ...] = ()
    group_id: str = ""
    group: str = ""
    """Name of the resource's group."""
    depends_on: dict[str, str] = {}
    """Names of this resource's dependencies, by ID. The resource type is notified of each change."""
    is_alternative: bool = False
    """True if the group can do without this resource, because it is only needed as one of several alternatives."""
    secrets: dict[str, Secret] = {}
    """The encrypted secret properties. The host decrypts a secret property when the resource type asks for it."""
    cluster: str = ""
    """Name of the cluster."""
    node: str = ""
    """Name of this node."""
    replicas: dict[str, str] = {}
    """The fabric address of each possible owner of a replicated resource, by the name of the node."""
    public_keys: dict[str, str] = {}
    """The public key that each replica has reported, by the name of the node. Empty if none has one."""
    may_use_disk: bool = True
    """False if the resource uses no disk or file system that the node releases when its lease expires."""

    def __post_init__(self) -> None:
        set_frozen_field(self, "stored_properties", with_stored_names(self.type_name, self.stored_properties))

    @property
    def properties(self) -> Mapping[str, PropertyValue]:
        """Return the type-specific properties under the names that users see."""
        return with_current_names(self.type_name, self.stored_properties)


class Promotion(msgspec.Struct, frozen=True):
    """Parameters for promoting a replica to primary. `members` names the nodes of the synchronous standbys."""

    generation: int
    members: tuple[str, ...]
    copies: int
    reached: tuple[int, ...] = ()


class Online(_Message, frozen=True, tag="online"):
    """Tells the resource host to bring a resource online. Idempotent."""

    resource_id: str
    token: int
    promotion: Promotion | None = None


class Adoption(msgspec.Struct, frozen=True):
    """An administrator's decision to make one copy of the data authoritative, overwriting all replicas.

    `sdk.replicated_type.Adoption` documents the fields.
    """

    number: int = 0
    directory: str = msgspec.field(default="", name="folder")
    given_up: tuple[str, ...] = ()
    generation: int = 0


ReplicaAction = Literal["create", "adopt", "seal", "follow", "rebuild", "acknowledge"]


class ReplicaStep(_Message, frozen=True, tag="replica_step"):
    """Tells the resource host the next action for a local replica, such as follow or rebuild.

    Each `ReplicaStep` supersedes the earlier ones for the same resource.
    """

    resource_id: str
    number: int
    action: ReplicaAction
    primary: str = ""
    """The name of the node whose primary must be followed."""
    address: str = ""
    """The primary's address, as seen from this node."""
    members: tuple[str, ...] = ()
    copies: int = 0
    order: int = 0
    """Sequence number by which the daemon recognizes that `acknowledge` was executed."""
    adoption: Adoption = Adoption()
    request: ReplicaRequest | None = None
    """An administrator's request to execute before `follow`. The host executes each request once."""


class Offline(_Message, frozen=True, tag="offline"):
    """Tells the resource host to take a resource offline gracefully. Idempotent."""

    resource_id: str
    token: int
    reason: OfflineReason = OfflineReason.REQUEST
    moves_to: str = ""
    """The name of the node to which the group moves, if it is known."""


class Terminate(_Message, frozen=True, tag="terminate"):
    """Tells the resource host to terminate a resource immediately, even while it is starting or stopping."""

    resource_id: str
    token: int


class Close(_Message, frozen=True, tag="close"):
    """Tells the resource host to unload a resource, terminating the resource first if it is not offline."""

    resource_id: str
    deleted: bool = False
    """True if the resource type must be notified of the deletion. Usually only the owner does that."""
    is_gone: bool = False
    """True if the resource was deleted from the cluster. The resource host then forgets its token and its secrets."""


class ControlRequest(_Message, frozen=True, tag="control"):
    """Tells the resource host to call a type-specific operation (`verb`) on a resource."""

    request_id: int
    resource_id: str
    verb: str
    body: Json = None


class FindRunningResource(_Message, frozen=True, tag="search"):
    """Asks the resource host to check that an OCF resource is not running on this node.

    The response describes anything that is still running. Its body is None if the OCF agent cannot be called now.
    """

    request_id: int
    resource_id: str
    spec: Open | None
    """None if the resource was deleted."""
    may_stop: bool
    """True if the host may stop what the cluster has started here earlier."""


class Prepare(_Message, frozen=True, tag="prepare"):
    """Tells the resource host to prepare a resource that may soon start here, to speed up the start."""

    resource_id: str


class InventoryRequest(_Message, frozen=True, tag="inventory"):
    """Asks the resource host for the states of all its resources (an `InventoryReport`)."""


class ClusterResponse(_Message, frozen=True, tag="request_answer"):
    """The daemon's response to an API request from a resource's program (`RequestToCluster`).

    If `response` is None, the request must be resent shortly, with the current fencing token.
    """

    request_id: str
    response: ProgramAnswer | None = msgspec.field(name="answer")


ResourceHostCommand = (
    Open
    | Online
    | ReplicaStep
    | Offline
    | Terminate
    | Close
    | ControlRequest
    | FindRunningResource
    | Prepare
    | InventoryRequest
    | ClusterResponse
)


class StateReport(_Message, frozen=True, tag="state"):
    """Reports a resource's state to the daemon, on every change and during a start or stop.

    `since_boot_s` is when the state began, in seconds since boot. `checkpoint` counts the progress reports of a start
    or stop. If `failure` is EMBEDDED, the resource is still online, but a part of it has failed.
    """

    resource_id: str
    token: int
    state: ReportedState
    detail: str
    since_boot_s: float
    checkpoint: int = 0
    failure: FailureKind | None = None
    locked: str = ""
    """The reason why the resource type has locked the resource. Empty if the resource is not locked."""
    found: str = ""
    """Describes the instance that was already running when the cluster started the resource on this node."""
    maintained: bool = False
    """True if failed health checks are currently ignored."""
    check: HealthCheckResult | None = None
    """The result of the additional health check, while the resource is online."""
    waits_for_network: bool = False
    """True while the resource is online, but one of its addresses waits for its interface."""
    is_transient: bool = False
    """True for `FailureKind.TRANSIENT`. `failure` is then GENERAL, which is how version 2.0 sends and reads it."""
    disk_hangs: bool = False
    """True if the resource cannot stop, because its disk hangs."""
    processes: ProcessObservation | None = None
    """What the host sees of the processes, while the resource is online."""
    waiting_properties: tuple[str, ...] = ()
    """Changed properties that take effect only when the online resource is next started."""
    is_reserved: bool = False
    """True while the resource holds a SCSI-3 reservation of each of its disks."""


class ReplicaReport(_Message, frozen=True, tag="replica"):
    """Reports the state of this node's replica of a resource, on every change and every second."""

    resource_id: str
    number: int
    """The replica accepts no change from a primary with a smaller assignment number."""
    data: str = ""
    adoption: int = 0
    used_generation: int = 0
    position: tuple[int, ...] | None = ()
    """None while the replica does not know its position."""
    has_crashed: bool = False
    public_key: str = ""
    complete: bool = False
    has_data: bool = False
    """True if the node has data that the cluster does not know yet."""
    fits: bool = True
    members: tuple[str, ...] = ()
    copies: int = 0
    order: int = 0
    """Sequence number of the last executed `acknowledge`."""
    since: tuple[int, ...] | None = None
    """The position from which the primary acknowledges commits according to `members` and `copies`. None if no
    primary runs."""
    followers: dict[str, tuple[int, ...]] = {}
    problem: str = ""
    """A problem that has persisted for some seconds, such as a failing step. Empty if there is none."""
    is_not_followed: bool = False
    """True if the last promotion failed because its members did not follow."""
    details: ReplicaDetails = EMPTY_REPLICA_DETAILS
    request: str = ""
    """ID of the last request for which the replica has restarted, failed to restart, or begun a rebuild."""


class ControlResponse(_Message, frozen=True, tag="control_answer"):
    """The resource host's result of a type-specific operation (`ControlRequest`). `problem` is empty on success."""

    request_id: int
    body: Json = None
    problem: str = ""


class InventoryReport(_Message, frozen=True, tag="inventory_report"):
    """Reports the states of all resources that a resource host process has loaded.

    This is the first message on every connection. `highest_tokens` maps each resource to the highest fencing token
    seen, even if the resource has been unloaded since.
    """

    host: str
    pid: int
    states: tuple[StateReport, ...]
    highest_tokens: dict[str, int]
    locks: dict[str, list[str]] = {}
    """The locks that programs have taken, by resource."""
    release: int = 3
    """The host's release, which can be older than the daemon's. Version 1.0.0 does not send it."""


class CommandRefused(_Message, frozen=True, tag="command_refused"):
    """Reports that the resource host refused a command, so that the state of the resource has not changed."""

    resource_id: str
    command: str
    code: RefusalCode
    detail: str
    token: int = 0


class LogRecord(_Message, frozen=True, tag="log_record"):
    """A line from a resource host for the cluster log. `level` is debug, info, warning or error."""

    resource_id: str
    level: str
    text: str
    since_boot_s: float


class RequestToCluster(_Message, frozen=True, tag="request_to_cluster"):
    """Forwards an API request from one of a resource's programs to the daemon.

    If the connection closes without a response, the request is resent with the same globally unique ID. So a restarted
    daemon may get a request that was already executed.
    """

    request_id: str
    resource_id: str
    token: int
    request: ProgramRequest


ResourceHostReport = (
    StateReport | ReplicaReport | ControlResponse | InventoryReport | CommandRefused | LogRecord | RequestToCluster
)

_LENGTH = struct.Struct("!I")
_ENCODER = msgspec.json.Encoder()


class BadFrame(Exception):
    """Raised if the peer violates the protocol. The connection must be closed; a new one may work."""


def encode(message: ResourceHostCommand | ResourceHostReport) -> bytes:
    """Encode a message with its length prefix. Raises BadFrame if it exceeds MAX_FRAME_BYTES."""
    body = _ENCODER.encode(message)
    if len(body) > MAX_FRAME_BYTES:
        raise BadFrame(f"a message of {len(body)} bytes exceeds the limit of {MAX_FRAME_BYTES}")
    return _LENGTH.pack(len(body)) + body


class Decoder[Message]:
    """Incrementally parses a byte stream into messages."""

    def __init__(self, decoder: msgspec.json.Decoder[Message]) -> None:
        self._decoder = decoder
        self._rest = bytearray()

    def feed(self, data: bytes) -> list[Message]:
        """Add received bytes and return the messages that are now complete, in order. May raise BadFrame."""
        self._rest += data
        messages: list[Message] = []
        while len(self._rest) >= _LENGTH.size:
            (length,) = _LENGTH.unpack_from(self._rest)
            if length > MAX_FRAME_BYTES:
                raise BadFrame(f"a frame of {length} bytes was announced, the limit is {MAX_FRAME_BYTES}")
            end = _LENGTH.size + length
            if len(self._rest) < end:
                break
            try:
                messages.append(self._decoder.decode(bytes(self._rest[_LENGTH.size : end])))
            except DECODING_ERRORS as problem:
                raise BadFrame(f"not a message of this channel: {problem}") from problem
            del self._rest[:end]
        return messages


def command_decoder() -> Decoder[ResourceHostCommand]:
    """Return the decoder with which a resource host reads commands."""
    return Decoder[ResourceHostCommand](msgspec.json.Decoder(ResourceHostCommand))


def report_decoder() -> Decoder[ResourceHostReport]:
    """Return the decoder with which the daemon reads reports."""
    return Decoder[ResourceHostReport](msgspec.json.Decoder(ResourceHostReport))
