"""The JSON-lines protocol between a node's daemon and its sentinel, the supervisor that enforces the lease.

The sentinel listens, and the daemon connects. The sentinel first sends a `SentinelReport`, so that a restarted daemon
learns the current state (design §2). `core.authority.messages` defines further messages. The sentinel loads this
module, so use only the standard library.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from functools import lru_cache
from typing import Any, Final, Protocol

from quorate.core.authority.messages import (
    GroupSuspendLimit,
    InDoubtTransaction,
    Peer,
    PeerObservation,
    RenewLease,
    SentinelDesiredState,
    SentinelReport,
    SuspendLimits,
)
from quorate.core.authority.timings import LeaseTimes, Timings
from quorate.core.network.paths import PathState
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
    """Nodes whose daemons have stalled. Not in `SentinelReport`, where the previous daemon would reject it during an
    upgrade."""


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
    """Tells the node's supervisor (the sentinel) to inject a failure, to test failover (decision 0189).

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
    | DaemonKeepalive
    | SetPeerAddresses
    | SetHeartbeatTimings
    | MemberProgress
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


_TAGS_OF_1_X: Final[dict[type, str]] = {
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


def message_tag(kind: type) -> str:
    """Return the tag of a message class on the wire. Tags never change, because an upgrade connects two releases."""
    return _TAGS_OF_1_X.get(kind, kind.__name__)


def encode(message: ToSentinel | ToDaemon) -> bytes:
    """Return a message as one line of JSON."""
    return json.dumps([message_tag(type(message)), message], default=_fields, separators=(",", ":")).encode() + b"\n"


class _Frozen(Protocol):
    __slots__: tuple[str, ...]


def _fields(part: _Frozen) -> dict[str, object]:
    """Return the fields of a frozen dataclass by name, without copying their values.

    `dataclasses.asdict` is not used, because its deep copies took a fifth of this process's CPU time.
    """
    fields = {name: getattr(part, name) for name in part.__slots__}
    if isinstance(part, SentinelReport):
        fields["heard"] = [*map(_text_of_heard, part.heard)]
    return fields


@lru_cache(maxsize=PEER_CACHE_SIZE)
def _text_of_heard(one: PeerObservation) -> str:
    return json.dumps(one)


def _peers(raw: list[list[Any]]) -> tuple[Peer, ...]:
    return tuple(Peer(*peer) for peer in raw)


def _unsettled(raw: list[dict[str, Any]]) -> tuple[InDoubtTransaction, ...]:
    return tuple(InDoubtTransaction(**{**item, "peer": Peer(*item["peer"])}) for item in raw)


def _order(raw: dict[str, Any]) -> SentinelDesiredState:
    names = ("acknowledge", "admitting", "required", "watched", "members", "may_rest")
    lists = {name: _peers(raw[name]) for name in names}
    times = None if raw["lease_times"] is None else LeaseTimes(*map(float, raw["lease_times"]))
    return SentinelDesiredState(**{**raw, **lists, "unsettled": _unsettled(raw["unsettled"]), "lease_times": times})


@lru_cache(maxsize=PEER_CACHE_SIZE)
def _heard(text: str) -> PeerObservation:
    one = PeerObservation(*json.loads(text))
    return one._replace(
        peer=Peer(*one.peer),
        heard=tuple(one.heard),
        mutual=tuple(one.mutual),
        log=_log(one.log),
        seen_log=_log(one.seen_log),
    )


def _log(raw: Sequence[Any] | None) -> RaftLogPosition | None:
    return None if raw is None else RaftLogPosition(*raw)


def _path(raw: list[Any]) -> PathState:
    one = PathState(*raw)
    return one._replace(history=tuple((int(serial), int(ago)) for serial, ago in one.history))


def _report(raw: dict[str, Any]) -> SentinelReport:
    return SentinelReport(
        **{
            **raw,
            "heard": tuple(map(_heard, raw["heard"])),
            "silent": _peers(raw["silent"]),
            "unsettled": _unsettled(raw["unsettled"]),
            "order": _order(raw["order"]) if raw["order"] is not None else None,
            "suspended": None if raw["suspended"] is None else tuple(raw["suspended"]),
        }
    )


def _suspend_limits(raw: dict[str, Any]) -> SuspendLimits:
    groups = (GroupSuspendLimit(str(one), float(max_s), tuple(map(str, own))) for one, max_s, own in raw["groups"])
    return SuspendLimits(tuple(groups))


def _peer_addresses(raw: dict[str, Any]) -> SetPeerAddresses:
    return SetPeerAddresses(
        {int(node): dict(where) for node, where in raw["addresses"].items()},
        {int(node): str(where) for node, where in raw["fabric"].items()},
        {str(network): int(metric) for network, metric in raw["metrics"].items()},
        int(raw["history_length"]),
    )


def _pace(raw: dict[str, Any]) -> SetHeartbeatTimings:
    return SetHeartbeatTimings(
        Timings(**{name: float(seconds) for name, seconds in raw["timings"].items()}),
        {int(node): (float(beat), float(silence)) for node, (beat, silence) in raw.get("peers", {}).items()},
    )


def _paths(raw: dict[str, Any]) -> NetworkPathsReport:
    stalled = tuple(raw.get("stalled_services", ()))
    return NetworkPathsReport(tuple(_path(path) for path in raw["paths"]), tuple(raw["duplicate_nodes"]), stalled)


def _processes(raw: dict[str, Any]) -> ProcessListReport:
    running = {str(name): int(pid) for name, pid in raw["running"].items()}
    return ProcessListReport(running, str(raw["request"]), str(raw["cannot_suspend"]))


_DECODERS: Final[dict[str, Callable[[dict[str, Any]], ToSentinel | ToDaemon]]] = {
    "Order": _order,
    "Report": _report,
    "Renewal": lambda raw: RenewLease(**raw),
    "SuspendLimits": _suspend_limits,
    "Progress": lambda _: DaemonKeepalive(),
    "Peers": _peer_addresses,
    "Pace": _pace,
    "Paths": _paths,
    "MemberProgress": lambda raw: MemberProgress(_log(raw["log"]), bool(raw["in_use"]), bool(raw["led"])),
    "HeartbeatKeys": lambda _: ReloadHeartbeatKeys(),
    "RunProcess": lambda raw: RunProcess(raw["name"], tuple(raw["argv"])),
    "RunHost": lambda raw: RunHost(**raw),
    "RunConsole": lambda _: RunConsole(),
    "RestartProcess": lambda raw: RestartProcess(raw["name"]),
    "CarryOutDrill": lambda raw: InjectFailure(str(raw["kind"]), str(raw["resource"]), int(raw["duration_ms"])),
    "CopyState": lambda _: DumpState(),
    "ReplaceProgram": lambda raw: ReexecSentinel(str(raw["python"]), str(raw["request"])),
    "StateCopied": lambda raw: UpgradeStepResult(str(raw["problem"])),
    "EndProcess": lambda raw: StopProcess(raw["name"]),
    "ServiceEnds": lambda raw: DaemonExiting(bool(raw["stop_node"]), str(raw["archive_state"]), bool(raw["restart"])),
    "StopNode": lambda _: StopNode(),
    "Processes": _processes,
}


def decode(line: bytes) -> ToSentinel | ToDaemon:
    """Return the message in a line of JSON. May raise ChannelProtocolError."""
    try:
        kind, raw = json.loads(line)
        if kind not in _DECODERS:
            raise ChannelProtocolError(f"unknown message {kind!r}")
        return _DECODERS[kind](raw)
    except (ValueError, TypeError, KeyError, AttributeError, ArithmeticError, RecursionError) as problem:
        raise ChannelProtocolError(str(problem)) from problem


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
