"""Define the messages between the service and a resource host, and convert them to bytes and back.

A `Command` goes from the service to the host, a `Report` from the host to the service. Each message is encoded as JSON,
with its kind in the field `kind`. The length of the JSON is sent first, in four bytes, the most significant byte first.
A `Decoder` takes the received bytes and returns the complete messages.

The host listens on `<run>/hosts/<name>.sock`, and the service connects. The first message on every connection is the
host's `InventoryReport`, so that a new service can take over the resources that a former service started. Several
connections may exist at once, for example of an old service that is ending and of a new one. Every `State`,
`CommandRefused` and `LogRecord` is sent over all connections. A `ControlAnswer` is sent only over the connection from
which the `Control` came.

The `token` of a command is the assignment number of the group (design §5), which only rises. The host remembers the
highest token for each resource, from all connections together. The host refuses a command with a lower token.
"""

from __future__ import annotations

import enum
import struct
from typing import TYPE_CHECKING, Any, Final, Generic, Literal, TypeVar

import msgspec

from quorate.model.base import DECODING_ERRORS
from quorate.model.resources.health_check import CheckResult
from quorate.model.resources.replication import NO_DETAILS, ReplicaDetails, ReplicaRequest
from quorate.model.secret import Secret
from quorate.wire.program_requests import ProgramAnswer, ProgramRequest

if TYPE_CHECKING:
    Json = None | bool | int | float | str | list["Json"] | dict[str, "Json"]
else:
    Json = Any  # msgspec does not support an alias that refers to itself
PropertyValue = None | bool | int | float | str | list[str | int | float | bool]

FRAME_LIMIT_BYTES: Final = 1 << 20
"""The most bytes in a message.

The largest correct message, an inventory of a few hundred resources, has about 100 KB.
"""

EXIT_DEADLOCK: Final = 75
"""Exit status of a resource host that ended itself because a call took longer than its deadlock limit.

The file `<socket>.offender` names the resource whose call took too long (behaviours 04 §1.1).
"""

EXIT_LEASE_OVER: Final = 76
"""Exit status of a resource host that ended itself because a resource did not end in time after the lease.

The kernel then ended the remaining programs together with the resource host.
"""

EXIT_USAGE: Final = 64
"""Exit status of a resource host whose command line or socket path was wrong. Starting it again does not help."""


class ReportedState(enum.Enum):
    """The state of one resource, as its resource host reports it to the service (behaviours 03 §1).

    FAILED, CANNOT_HERE and CANNOT_ANYWHERE mean that an attempt to come online has failed. CANNOT_HERE also means that
    another attempt on this node will fail, too. CANNOT_ANYWHERE says the same about every node.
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
    """What has failed (behaviours 03 §14.3): the whole resource, a part inside it, or its network."""

    GENERAL = "general"
    EMBEDDED = "embedded"
    NETWORK_LOSS = "network_loss"
    TRANSIENT = "transient"
    """A client has made the resource fail, so another node would do no better."""


class OfflineReason(enum.Enum):
    """Why a resource is taken offline (behaviours 04 §6)."""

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
    """The base class of all messages between the service and a resource host."""


class Open(_Message, frozen=True, tag="open"):
    """Tells the resource host to prepare a resource, or to change the properties of a prepared resource.

    The resource stays offline. `type_name` is a built-in type or `module:Class`. A resource that is not offline uses
    its old properties until it has been offline (behaviours 04 §3, 5024).
    """

    resource_id: str
    type_name: str
    name: str
    properties: dict[str, PropertyValue]
    looks_alive_poll_interval_ms: int = 5_000
    is_alive_poll_interval_ms: int = 60_000
    pending_timeout_ms: int = 180_000
    deadlock_timeout_ms: int = 300_000
    end_by_force: bool = True
    """What the resource host does if `terminate` of the resource type fails.

    True: the host kills the programs of the resource and removes its addresses. False: the host leaves them as they
    are.
    """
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
    """True if failed health checks have no effect, because people work on the resource."""
    group_id: str = ""
    group: str = ""
    """Name of the resource's group."""
    depends_on: dict[str, str] = {}
    """The names of the resources on which this resource depends, by id.

    The resource type gets a notice of each change.
    """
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
    may_use_disk: bool = True
    """False if the resource uses no disk or file system that the node takes away when its lease ends."""


class Promotion(msgspec.Struct, frozen=True):
    """How a replica begins as primary. `members` has the names of nodes."""

    generation: int
    members: tuple[str, ...]
    copies: int
    reached: tuple[int, ...] = ()


class Online(_Message, frozen=True, tag="online"):
    """Tells the resource host to bring a resource online. The service may repeat this command."""

    resource_id: str
    token: int
    promotion: Promotion | None = None


class Adoption(msgspec.Struct, frozen=True):
    """Says which data an administrator has chosen. See `sdk.replicated_type.Adoption` for the fields."""

    number: int = 0
    folder: str = ""
    given_up: tuple[str, ...] = ()
    generation: int = 0


ReplicaAction = Literal["create", "adopt", "seal", "follow", "rebuild", "acknowledge"]


class ReplicaStep(_Message, frozen=True, tag="replica_step"):
    """Tells the resource host what the replica of a resource must do now. A newer step replaces an older one."""

    resource_id: str
    number: int
    action: ReplicaAction
    primary: str = ""
    """The name of the node whose primary must be followed."""
    address: str = ""
    """The address at which this node reaches that one."""
    members: tuple[str, ...] = ()
    copies: int = 0
    order: int = 0
    """A number by which the service recognises that `acknowledge` was carried out."""
    adoption: Adoption = Adoption()
    request: ReplicaRequest | None = None
    """The request of a person that comes before `follow`. The host carries out each request once."""


class Offline(_Message, frozen=True, tag="offline"):
    """Tells the resource host to take a resource offline in the normal way. The service may repeat this command."""

    resource_id: str
    token: int
    reason: OfflineReason = OfflineReason.REQUEST
    moves_to: str = ""
    """The name of the node to which the group moves, if it is known."""


class Terminate(_Message, frozen=True, tag="terminate"):
    """Tells the resource host to end a resource at once, even while the resource is coming online or going offline."""

    resource_id: str
    token: int


class Close(_Message, frozen=True, tag="close"):
    """Tells the resource host to forget a resource. If the resource is not offline, it is ended first."""

    resource_id: str
    deleted: bool = False
    """True if the resource was deleted from the cluster. The resource type then gets a notice."""


class Control(_Message, frozen=True, tag="control"):
    """Tells the resource host to call an operation that only this resource type has."""

    request_id: int
    resource_id: str
    verb: str
    body: Json = None


class Search(_Message, frozen=True, tag="search"):
    """Asks the OCF agent of a resource that is offline here if something of it runs anyway (decision 0208).

    The body of the `ControlAnswer` says what runs afterwards. It is None if the host cannot ask the agent now.
    """

    request_id: int
    resource_id: str
    spec: Open | None
    """None if the resource was deleted."""
    may_stop: bool
    """True if the host may stop what the cluster has started here earlier."""


class Prepare(_Message, frozen=True, tag="prepare"):
    """Tells the resource host that a resource may soon come online on this node, so that its start can be quicker."""

    resource_id: str


class Inventory(_Message, frozen=True, tag="inventory"):
    """Asks the resource host for an InventoryReport."""


class RequestAnswer(_Message, frozen=True, tag="request_answer"):
    """Answers the `RequestToCluster` with the same id.

    `answer` is None if the resource host should send the request again soon, with the present token.
    """

    request_id: str
    answer: ProgramAnswer | None


Command = (
    Open | Online | ReplicaStep | Offline | Terminate | Close | Control | Search | Prepare | Inventory | RequestAnswer
)


class State(_Message, frozen=True, tag="state"):
    """Reports the state of one resource to the service.

    The resource host sends this report at every change and every sign of progress. `since_boot_s` is the time since
    boot when the state began. `checkpoint` rises with every sign of progress in a pending state. ONLINE with a
    `failure` of kind EMBEDDED means that the resource still runs, but that a part inside it has failed.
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
    """Describes the copy of the resource that was already running before the cluster started the resource on this node.
    """
    maintained: bool = False
    """True if failed health checks have no effect at present."""
    check: CheckResult | None = None
    """The result of the additional health check, while the resource is online."""
    waits_for_network: bool = False
    """True while the resource is online, but one of its addresses waits for its interface."""
    is_transient: bool = False
    """True for `FailureKind.TRANSIENT`. `failure` is GENERAL then, because a service of 1.0 refuses other values."""
    disk_hangs: bool = False
    """True if the resource cannot stop, because its disk hangs."""
    waiting_properties: tuple[str, ...] = ()
    """The changed properties that the resource, which is online, uses only after its next start."""


class ReplicaReport(_Message, frozen=True, tag="replica"):
    """Reports what the replica of a resource has on this node, at every change and every second."""

    resource_id: str
    number: int
    """The replica accepts no change from a primary with a smaller assignment number."""
    data: str = ""
    adoption: int = 0
    used_generation: int = 0
    position: tuple[int, ...] | None = ()
    """None while the replica does not know its position."""
    complete: bool = False
    has_data: bool = False
    """True if the node has data that the cluster does not know yet."""
    fits: bool = True
    members: tuple[str, ...] = ()
    copies: int = 0
    order: int = 0
    """The number of the last `acknowledge` that was carried out."""
    since: tuple[int, ...] | None = None
    """The position since which the primary acknowledges changes by `members` and `copies`. None: no primary runs."""
    followers: dict[str, tuple[int, ...]] = {}
    problem: str = ""
    """What has been wrong with the replica for some seconds, such as a step that fails. Empty if nothing is."""
    is_not_followed: bool = False
    """True if the last start as primary has failed, because its members did not follow."""
    details: ReplicaDetails = NO_DETAILS
    request: str = ""
    """The id of the last request for which the replica has restarted, fails to restart, or has begun a new copy."""


class ControlAnswer(_Message, frozen=True, tag="control_answer"):
    """The result of an operation that a `Control` asked for. `problem` is empty if the operation succeeded."""

    request_id: int
    body: Json = None
    problem: str = ""


class InventoryReport(_Message, frozen=True, tag="inventory_report"):
    """Reports the states of all resources in a resource host.

    An InventoryReport is the first message of every connection. `highest_tokens` also has the tokens of resources that
    were closed.
    """

    host: str
    pid: int
    states: tuple[State, ...]
    highest_tokens: dict[str, int]
    locks: dict[str, list[str]] = {}
    """The locks that programs have taken, by resource."""
    release: int = 3
    """The release of the host, which can be older than that of the service. Version 1.0.0 does not send it."""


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
    """Passes a request of a program on to the service.

    The resource host sends it again over a new connection if the old one ends without an answer. So the service may get
    a request that a former service has already carried out. Such a request has the same id, which is unique for ever.
    """

    request_id: str
    resource_id: str
    token: int
    request: ProgramRequest


Report = State | ReplicaReport | ControlAnswer | InventoryReport | CommandRefused | LogRecord | RequestToCluster

_LENGTH = struct.Struct("!I")
_ENCODER = msgspec.json.Encoder()

Message = TypeVar("Message")


class BadFrame(Exception):
    """The other side broke the protocol, so the connection must be closed. A new connection may work."""


def encode(message: Command | Report) -> bytes:
    """Return a message as bytes with its length. Raises BadFrame if it is longer than FRAME_LIMIT_BYTES."""
    body = _ENCODER.encode(message)
    if len(body) > FRAME_LIMIT_BYTES:
        raise BadFrame(f"a message of {len(body)} bytes exceeds the limit of {FRAME_LIMIT_BYTES}")
    return _LENGTH.pack(len(body)) + body


class Decoder(Generic[Message]):
    """Turns received bytes into messages, and keeps the beginning of an incomplete message."""

    def __init__(self, decoder: msgspec.json.Decoder[Message]) -> None:
        self._decoder = decoder
        self._rest = bytearray()

    def feed(self, data: bytes) -> list[Message]:
        """Add received bytes and return the messages that are now complete, in order. Raises BadFrame."""
        self._rest += data
        messages: list[Message] = []
        while len(self._rest) >= _LENGTH.size:
            (length,) = _LENGTH.unpack_from(self._rest)
            if length > FRAME_LIMIT_BYTES:
                raise BadFrame(f"a frame of {length} bytes was announced, the limit is {FRAME_LIMIT_BYTES}")
            end = _LENGTH.size + length
            if len(self._rest) < end:
                break
            try:
                messages.append(self._decoder.decode(bytes(self._rest[_LENGTH.size : end])))
            except DECODING_ERRORS as problem:
                raise BadFrame(f"not a message of this channel: {problem}") from problem
            del self._rest[:end]
        return messages


def command_decoder() -> Decoder[Command]:
    """Return the decoder with which a resource host reads commands."""
    return Decoder[Command](msgspec.json.Decoder(Command))


def report_decoder() -> Decoder[Report]:
    """Return the decoder with which the service reads reports."""
    return Decoder[Report](msgspec.json.Decoder(Report))
