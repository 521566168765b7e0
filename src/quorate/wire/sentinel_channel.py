"""Define the messages between the service and the sentinel of one node. Each message is a line of JSON.

The sentinel listens on a socket, and the service connects. The sentinel's first message is a `Report`, so that a new
service knows the state that the former service left (design §2). `core.authority.messages` defines further messages of
this connection. The sentinel loads this module, so this module uses only Python's standard library.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from functools import lru_cache
from typing import Any, Final, Protocol

from quorate.core.authority.messages import GroupLimit, Heard, Order, Peer, Renewal, Report, SuspendLimits, Unsettled
from quorate.core.authority.timings import LeaseTimes, Timings
from quorate.core.network.paths import PathState
from quorate.model.quorum.member_log import MemberLog

KEPT_PEERS = 128
"""A report has a text of its own for each peer, and so many of them are kept: that of a resting peer rarely changes."""
LINE_LIMIT_BYTES: Final = 1 << 20


@dataclass(frozen=True, slots=True)
class Progress:
    """The service tells the sentinel that it does not hang."""


@dataclass(frozen=True, slots=True)
class Peers:
    """The service tells the sentinel the address of each node on each network, and the fabric address of each node.

    `metrics` has the metric of each network by name. The metrics determine the order in which networks are used. When a
    path is lost, the sentinel reports the last `history_length` heartbeats on that path.
    """

    addresses: dict[int, dict[str, str]]
    fabric: dict[int, str]
    metrics: dict[str, int] = field(default_factory=dict)
    history_length: int = 10


@dataclass(frozen=True, slots=True)
class Pace:
    """The service tells the sentinel the timings of heartbeats. The length of the lease comes with each `Order`.

    `timings` apply within a subnet. `peers` has the heartbeat interval and the suspicion time (S) for each node, in
    milliseconds.
    """

    timings: Timings
    peers: dict[int, tuple[float, float]] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class Paths:
    """The sentinel tells the service which paths to other nodes work.

    The sentinel sends this message when a path is lost or works again, and every second.
    """

    paths: tuple[PathState, ...]
    duplicate_nodes: tuple[int, ...] = ()
    """The numbers of nodes that exist twice, because two machines say that they are this node."""
    stalled_services: tuple[int, ...] = ()
    """The nodes whose services make no progress. In an upgrade, the previous service refuses this in a `Report`."""


@dataclass(frozen=True, slots=True)
class MemberProgress:
    """The service tells the sentinel the last log entry of this node's database member.

    The heartbeats carry this entry to the other nodes, which remember it.
    """

    log: MemberLog | None
    in_use: bool
    """True if the database member runs and votes with this log."""
    led: bool
    """True if the database member follows a leader."""


@dataclass(frozen=True, slots=True)
class HeartbeatKeys:
    """The service tells the sentinel that the file with the heartbeat keys has changed."""


QUORUM_STORAGE: Final = "quorum"
"""The name of the process that controls the quorum storage and runs the database member on this storage."""


@dataclass(frozen=True, slots=True)
class RunProcess:
    """The service tells the sentinel to keep a process running with this command line, for example etcd."""

    name: str
    argv: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class RunHost:
    """The service tells the sentinel to keep another resource host running, in addition to the shared resource host.

    The message has no command line, because the sentinel knows the command line of resource hosts.
    """

    name: str


@dataclass(frozen=True, slots=True)
class RunConsole:
    """The service tells the sentinel to keep the web console running, because a browser needs it."""


@dataclass(frozen=True, slots=True)
class EndProcess:
    """The service tells the sentinel to end a process and not to start it again."""

    name: str


@dataclass(frozen=True, slots=True)
class RestartProcess:
    """The service tells the sentinel to kill a process, if it runs, and to start it again at once."""

    name: str


@dataclass(frozen=True, slots=True)
class CopyState:
    """The service asks the sentinel to write its state to a file, so that another program can try to read it."""


@dataclass(frozen=True, slots=True)
class ReplaceProgram:
    """The service tells the sentinel to execute the program of another release, and then to restart the service."""

    python: str
    """The path of the Python program of this release."""
    request: str
    """The id of the request to upgrade this node."""


@dataclass(frozen=True, slots=True)
class StateCopied:
    """The sentinel answers `CopyState`, or tells the service why its program was not replaced."""

    problem: str = ""


@dataclass(frozen=True, slots=True)
class CarryOutDrill:
    """The service tells the sentinel to cause a failure on purpose (decision 0189).

    `crash` kills the processes of a resource, `kill` kills the whole node, and `isolate` blocks all packets from and to
    the other nodes for `duration_ms`.
    """

    kind: str
    resource: str
    duration_ms: int


@dataclass(frozen=True, slots=True)
class ServiceEnds:
    """The service tells the sentinel that it is about to end.

    If `stop_node` is True, the node has left the cluster, and the sentinel ends the remaining processes and itself. If
    `archive_state` is not empty, the machine is no longer a node, and its state folder is renamed with this suffix.
    If `restart` is True, the sentinel ends with the exit status that asks for a new start of the node.
    """

    stop_node: bool
    archive_state: str = ""
    restart: bool = False


@dataclass(frozen=True, slots=True)
class StopNode:
    """The sentinel tells the service to stop the node cleanly: move its groups away and leave the cluster."""


@dataclass(frozen=True, slots=True)
class Processes:
    """The sentinel tells the service the names and pids of the running processes, at every change."""

    running: dict[str, int]
    request: str = ""
    """The id of the request for which the sentinel last replaced its program."""
    cannot_suspend: str = ""
    """Why this node ends all its groups when its lease expires; empty if it can suspend them."""


ToSentinel = (
    Order
    | Renewal
    | SuspendLimits
    | Progress
    | Peers
    | Pace
    | MemberProgress
    | HeartbeatKeys
    | RunProcess
    | RunHost
    | RunConsole
    | EndProcess
    | RestartProcess
    | CarryOutDrill
    | CopyState
    | ReplaceProgram
    | ServiceEnds
)
ToService = Report | StopNode | Processes | Paths | StateCopied


class BadLine(Exception):
    """The other side broke the protocol, so the connection must be closed."""


def encode(message: ToSentinel | ToService) -> bytes:
    """Return a message as one line of JSON."""
    return json.dumps([type(message).__name__, message], default=_fields, separators=(",", ":")).encode() + b"\n"


class _Frozen(Protocol):
    __slots__: tuple[str, ...]


def _fields(part: _Frozen) -> dict[str, object]:
    """Return the fields of a frozen dataclass by name, without copying their values.

    `dataclasses.asdict` copies all values, which took a fifth of the sentinel's processor time.
    """
    fields = {name: getattr(part, name) for name in part.__slots__}
    if isinstance(part, Report):
        fields["heard"] = [*map(_text_of_heard, part.heard)]
    return fields


@lru_cache(maxsize=KEPT_PEERS)
def _text_of_heard(one: Heard) -> str:
    return json.dumps(one)


def _peers(raw: list[list[Any]]) -> tuple[Peer, ...]:
    return tuple(Peer(*peer) for peer in raw)


def _unsettled(raw: list[dict[str, Any]]) -> tuple[Unsettled, ...]:
    return tuple(Unsettled(**{**item, "peer": Peer(*item["peer"])}) for item in raw)


def _order(raw: dict[str, Any]) -> Order:
    names = ("acknowledge", "admitting", "required", "watched", "members", "may_rest")
    lists = {name: _peers(raw[name]) for name in names}
    times = None if raw["lease_times"] is None else LeaseTimes(*map(float, raw["lease_times"]))
    return Order(**{**raw, **lists, "unsettled": _unsettled(raw["unsettled"]), "lease_times": times})


@lru_cache(maxsize=KEPT_PEERS)
def _heard(text: str) -> Heard:
    one = Heard(*json.loads(text))
    return one._replace(
        peer=Peer(*one.peer),
        heard=tuple(one.heard),
        mutual=tuple(one.mutual),
        log=_log(one.log),
        seen_log=_log(one.seen_log),
    )


def _log(raw: Sequence[Any] | None) -> MemberLog | None:
    return None if raw is None else MemberLog(*raw)


def _path(raw: list[Any]) -> PathState:
    one = PathState(*raw)
    return one._replace(history=tuple((int(serial), int(ago)) for serial, ago in one.history))


def _report(raw: dict[str, Any]) -> Report:
    return Report(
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
    groups = (GroupLimit(str(one), float(most_s), tuple(map(str, own))) for one, most_s, own in raw["groups"])
    return SuspendLimits(tuple(groups))


def _peer_addresses(raw: dict[str, Any]) -> Peers:
    return Peers(
        {int(node): dict(where) for node, where in raw["addresses"].items()},
        {int(node): str(where) for node, where in raw["fabric"].items()},
        {str(network): int(metric) for network, metric in raw["metrics"].items()},
        int(raw["history_length"]),
    )


def _pace(raw: dict[str, Any]) -> Pace:
    return Pace(
        Timings(**{name: float(seconds) for name, seconds in raw["timings"].items()}),
        {int(node): (float(beat), float(silence)) for node, (beat, silence) in raw.get("peers", {}).items()},
    )


def _paths(raw: dict[str, Any]) -> Paths:
    stalled = tuple(raw.get("stalled_services", ()))
    return Paths(tuple(_path(path) for path in raw["paths"]), tuple(raw["duplicate_nodes"]), stalled)


def _processes(raw: dict[str, Any]) -> Processes:
    running = {str(name): int(pid) for name, pid in raw["running"].items()}
    return Processes(running, str(raw["request"]), str(raw["cannot_suspend"]))


_DECODERS: Final[dict[str, Callable[[dict[str, Any]], ToSentinel | ToService]]] = {
    "Order": _order,
    "Report": _report,
    "Renewal": lambda raw: Renewal(**raw),
    "SuspendLimits": _suspend_limits,
    "Progress": lambda _: Progress(),
    "Peers": _peer_addresses,
    "Pace": _pace,
    "Paths": _paths,
    "MemberProgress": lambda raw: MemberProgress(_log(raw["log"]), bool(raw["in_use"]), bool(raw["led"])),
    "HeartbeatKeys": lambda _: HeartbeatKeys(),
    "RunProcess": lambda raw: RunProcess(raw["name"], tuple(raw["argv"])),
    "RunHost": lambda raw: RunHost(**raw),
    "RunConsole": lambda _: RunConsole(),
    "RestartProcess": lambda raw: RestartProcess(raw["name"]),
    "CarryOutDrill": lambda raw: CarryOutDrill(str(raw["kind"]), str(raw["resource"]), int(raw["duration_ms"])),
    "CopyState": lambda _: CopyState(),
    "ReplaceProgram": lambda raw: ReplaceProgram(str(raw["python"]), str(raw["request"])),
    "StateCopied": lambda raw: StateCopied(str(raw["problem"])),
    "EndProcess": lambda raw: EndProcess(raw["name"]),
    "ServiceEnds": lambda raw: ServiceEnds(bool(raw["stop_node"]), str(raw["archive_state"]), bool(raw["restart"])),
    "StopNode": lambda _: StopNode(),
    "Processes": _processes,
}


def decode(line: bytes) -> ToSentinel | ToService:
    """Return the message in a line of JSON. Raises BadLine."""
    try:
        kind, raw = json.loads(line)
        if kind not in _DECODERS:
            raise BadLine(f"unknown message {kind!r}")
        return _DECODERS[kind](raw)
    except (ValueError, TypeError, KeyError, AttributeError, ArithmeticError, RecursionError) as problem:
        raise BadLine(str(problem)) from problem


class Lines:
    """Turns received bytes into messages, and keeps the beginning of an incomplete message."""

    def __init__(self) -> None:
        self._rest = b""

    @property
    def is_incomplete(self) -> bool:
        """True if the end of a message is still missing."""
        return bool(self._rest)

    def feed(self, data: bytes) -> list[ToSentinel | ToService]:
        """Add received bytes and return the messages that are now complete. Raises BadLine."""
        self._rest += data
        if len(self._rest) > LINE_LIMIT_BYTES:
            raise BadLine("a line is too long")
        *lines, self._rest = self._rest.split(b"\n")
        return [decode(line) for line in lines]
