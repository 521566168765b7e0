"""The JSON-lines protocol between a node's daemon and its sentinel, the supervisor that enforces the lease.

The sentinel listens, and the daemon connects. The sentinel first sends a `SentinelReport`, so that a restarted daemon
learns the current state (design §2). `core.authority.messages` defines further messages.

msgspec checks and builds the messages. The text is Python's JSON, which also has infinite numbers and lone surrogates.
"""

from __future__ import annotations

import json
from dataclasses import dataclass, field
from functools import lru_cache
from typing import Final, Protocol, get_args

import msgspec

from quorate.core.authority.messages import (
    PeerObservation,
    RenewLease,
    SentinelDesiredState,
    SentinelReport,
    SuspendLimits,
)
from quorate.core.authority.timings import Timings
from quorate.core.authority.watchdog_promise import WatchdogOrder
from quorate.core.network.paths import PathState
from quorate.model.base import DECODING_ERRORS, prepare_for_decoding
from quorate.model.quorum.member_log import RaftLogPosition

PEER_CACHE_SIZE = 128
"""Size of the cache of serialized per-peer report entries. An idle peer's entry rarely changes."""
MAX_LINE_BYTES: Final = 1 << 20


@dataclass(frozen=True, slots=True)
class DaemonKeepalive:
    """A keepalive that tells the node's supervisor (the sentinel) that the daemon is not hung."""


@dataclass(frozen=True, slots=True)
class SetPeerAddresses:
    """Gives the node's supervisor process the addresses of all nodes, so that it can send them heartbeats.

    `addresses` has one address per node and network. `fabric` has each node's network-independent address. `metrics`
    ranks the networks. `history_length` is how many recent heartbeats to report when a network path fails.
    """

    addresses: dict[int, dict[str, str]]
    fabric: dict[int, str]
    metrics: dict[str, int] = field(default_factory=dict)
    history_length: int = 10


@dataclass(frozen=True, slots=True)
class SetHeartbeatTimings:
    """Tells the node's supervisor process which heartbeat intervals and timeouts to use.

    `timings` applies to peers in the same subnet. `peers` maps each node to its heartbeat interval and failure
    detection timeout, in milliseconds.
    """

    timings: Timings
    peers: dict[int, tuple[float, float]] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class NetworkPathsReport:
    """Tells the daemon which network paths to other nodes work. Sent on every change and every second."""

    paths: tuple[PathState, ...]
    duplicate_nodes: tuple[int, ...] = ()
    """Node numbers that two machines both claim."""
    stalled_services: tuple[int, ...] = ()
    """Nodes whose daemons have stalled. Not in `SentinelReport`, where an older daemon would reject it."""


@dataclass(frozen=True, slots=True)
class MemberProgress:
    """Tells the sentinel (the node's supervisor) the Raft log position of the local etcd member.

    The sentinel sends the position to the other nodes in its heartbeats.
    """

    log: RaftLogPosition | None
    in_use: bool
    """True if the etcd member runs and votes with this log."""
    led: bool
    """True if the etcd member has a leader."""


@dataclass(frozen=True, slots=True)
class SetPairSignal:
    """Tells the sentinel what its heartbeats say to the other node of a fenced pair."""

    signal: str


@dataclass(frozen=True, slots=True)
class ReloadHeartbeatKeys:
    """Tells the node's supervisor process that the heartbeat key file has changed."""


STORAGE_PROCESS_NAME: Final = "quorum"
"""Name of the process that controls the quorum storage and runs the etcd member on it."""


@dataclass(frozen=True, slots=True)
class RunProcess:
    """Tells the node's supervisor (the sentinel) to keep a process, such as etcd, running with this argv."""

    name: str
    argv: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class RunHost:
    """Tells the node's supervisor to start another resource host: a process that runs resource types."""

    name: str


@dataclass(frozen=True, slots=True)
class RunConsole:
    """Tells the node's supervisor (the sentinel) to keep the web console running, because a browser needs it."""


@dataclass(frozen=True, slots=True)
class StopProcess:
    """Tells the node's supervisor (the sentinel) to stop a process and not to restart it."""

    name: str


@dataclass(frozen=True, slots=True)
class RestartProcess:
    """Tells the node's supervisor (the sentinel) to kill a process, if running, and restart it immediately."""

    name: str


@dataclass(frozen=True, slots=True)
class DumpState:
    """Tells the node's supervisor to save its state to a file, so that a new release can test loading it."""


@dataclass(frozen=True, slots=True)
class ReexecSentinel:
    """Tells the node's supervisor to re-exec itself as another Quorate release, and then restart the daemon."""

    python: str
    """Path of that release's Python interpreter."""
    request: str
    """The id of the request to upgrade this node."""


@dataclass(frozen=True, slots=True)
class UpgradeStepResult:
    """The supervisor process's reply to an upgrade request. `problem` is empty on success."""

    problem: str = ""


@dataclass(frozen=True, slots=True)
class InjectFailure:
    """Tells the node's supervisor (the sentinel) to inject a failure, to test failover.

    `crash` kills a resource's processes, `kill` kills the whole node, and `isolate` blocks all traffic from and to the
    other nodes for `duration_ms`.
    """

    kind: str
    resource: str
    duration_ms: int


@dataclass(frozen=True, slots=True)
class DaemonExiting:
    """Tells the node's supervisor (the sentinel) that the daemon is about to exit.

    If `stop_node` is True, the node has left the cluster, so the sentinel stops all processes and exits. If
    `archive_state` is not empty, the sentinel archives the state directory with that suffix. If `restart` is True, the
    sentinel exits with a status that makes systemd restart it.
    """

    stop_node: bool
    archive_state: str = ""
    restart: bool = False


@dataclass(frozen=True, slots=True)
class StopNode:
    """Tells the daemon to stop the node cleanly: move its groups away and leave the cluster."""


@dataclass(frozen=True, slots=True)
class ProcessListReport:
    """Tells the daemon the names and PIDs of the running processes, on every change."""

    running: dict[str, int]
    request: str = ""
    """ID of the upgrade request for which the sentinel last re-executed itself."""
    cannot_suspend: str = ""
    """Why this node kills all its groups when its lease expires. Empty if it can suspend them."""


ToSentinel = (
    SentinelDesiredState
    | RenewLease
    | SuspendLimits
    | WatchdogOrder
    | DaemonKeepalive
    | SetPeerAddresses
    | SetHeartbeatTimings
    | MemberProgress
    | SetPairSignal
    | ReloadHeartbeatKeys
    | RunProcess
    | RunHost
    | RunConsole
    | StopProcess
    | RestartProcess
    | InjectFailure
    | DumpState
    | ReexecSentinel
    | DaemonExiting
)
ToDaemon = SentinelReport | StopNode | ProcessListReport | NetworkPathsReport | UpgradeStepResult


class ChannelProtocolError(Exception):
    """Raised if the peer violates the protocol. The connection must be closed."""


_TAGS: Final[dict[type, str]] = {
    SentinelDesiredState: "Order",
    SentinelReport: "Report",
    RenewLease: "Renewal",
    DaemonKeepalive: "Progress",
    SetPeerAddresses: "Peers",
    SetHeartbeatTimings: "Pace",
    NetworkPathsReport: "Paths",
    ReloadHeartbeatKeys: "HeartbeatKeys",
    StopProcess: "EndProcess",
    DumpState: "CopyState",
    ReexecSentinel: "ReplaceProgram",
    UpgradeStepResult: "StateCopied",
    InjectFailure: "CarryOutDrill",
    DaemonExiting: "ServiceEnds",
    ProcessListReport: "Processes",
}
_OPTIONAL_FIELDS: Final = frozenset(
    {
        "keeps_running",
        "peers_kept_running",
        "pair_signals",
        "links_due_at",
        "expiry_reports",
        "watchdog",
        "down",
        "paused_s",
    }
)
"""These fields are sent only if they are set. Add new fields here, because an older process rejects them."""


def message_tag(kind: type) -> str:
    """Return the tag of a message class on the wire. Tags never change, because an upgrade connects two releases."""
    return _TAGS.get(kind, kind.__name__)


def encode(message: ToSentinel | ToDaemon) -> bytes:
    """Return a message as one line of JSON."""
    return json.dumps([message_tag(type(message)), message], default=_fields, separators=(",", ":")).encode() + b"\n"


class _Frozen(Protocol):
    __slots__: tuple[str, ...]


def _fields(part: _Frozen) -> dict[str, object]:
    """Return the fields of a frozen dataclass by name, without copying their values.

    `dataclasses.asdict` is not used, because its deep copies took a fifth of this process's CPU time.
    """
    fields = {
        name: getattr(part, name) for name in part.__slots__ if name not in _OPTIONAL_FIELDS or getattr(part, name)
    }
    if isinstance(part, SentinelReport):
        fields["heard"] = [*map(_text_of_heard, part.heard)]
    return fields


@lru_cache(maxsize=PEER_CACHE_SIZE)
def _text_of_heard(one: PeerObservation) -> str:
    return json.dumps(one)


# Analyze the classes while the process loads, and not when the first message of a failover arrives.
_KINDS: Final = {message_tag(kind): prepare_for_decoding(kind) for kind in get_args(ToSentinel | ToDaemon)}
_EXACT: Final = (SentinelDesiredState, RenewLease)
"""The lease depends on these messages, so the sentinel neither ignores a field nor assumes one."""


@lru_cache(maxsize=PEER_CACHE_SIZE)
def _heard(text: str) -> PeerObservation:
    return msgspec.convert(json.loads(text), PeerObservation)


def decode(line: bytes) -> ToSentinel | ToDaemon:
    """Return the message in a line of JSON. May raise ChannelProtocolError."""
    try:
        tag, raw = json.loads(line)
        if (kind := _KINDS.get(tag)) is None:
            raise ChannelProtocolError(f"unknown message {tag!r}")
        if kind in _EXACT and (set(raw) ^ set(kind.__slots__)) - _OPTIONAL_FIELDS:
            raise ChannelProtocolError(f"the message {tag!r} has the fields of another release")
        if kind is SentinelReport:
            for report in (raw, *dict(raw).get("expiry_reports", ())):
                report["heard"] = [*map(_heard, report["heard"])]
        message: ToSentinel | ToDaemon = msgspec.convert(raw, kind, str_keys=True)
    except (*DECODING_ERRORS, TypeError, KeyError, ArithmeticError) as problem:
        raise ChannelProtocolError(str(problem)) from problem
    return message


class LineDecoder:
    """Incrementally parses a byte stream into messages."""

    def __init__(self) -> None:
        self._rest = b""

    @property
    def is_incomplete(self) -> bool:
        """True if the end of a message is still missing."""
        return bool(self._rest)

    def feed(self, data: bytes) -> list[ToSentinel | ToDaemon]:
        """Add received bytes and return the messages that are now complete. May raise ChannelProtocolError."""
        self._rest += data
        if len(self._rest) > MAX_LINE_BYTES:
            raise ChannelProtocolError("a line is too long")
        *lines, self._rest = self._rest.split(b"\n")
        return [decode(line) for line in lines]
