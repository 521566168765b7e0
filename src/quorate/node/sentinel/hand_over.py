"""Save and load the state that the sentinel (the node's supervisor process) keeps across a re-exec.

The file contains only plain values and protocol messages, so that the next release can read it.
`next_program` performs the re-exec.
"""

from __future__ import annotations

import json
import os
from collections.abc import Iterable, Mapping
from dataclasses import asdict, dataclass, replace
from pathlib import Path
from typing import Any, Final

from quorate.core.authority.clock_gap import ClockOffset
from quorate.core.authority.lease import LeaseState
from quorate.core.authority.messages import Peer, SentinelDesiredState, SuspendLimits
from quorate.model.quorum.member_log import RaftLogPosition
from quorate.node.sentinel.heartbeat_sockets import HeartbeatSocket
from quorate.node.sentinel.loop import HeartbeatLoopState, ReceivedFrame
from quorate.node.sentinel.processes import SavedChildProcess
from quorate.wire import heartbeat as frames
from quorate.wire import sentinel_channel as channel

MAX_PASSED_SOCKETS: Final = 250
"""The maximum number of sockets handed over. The kernel passes at most 253 in one message.

The peers of any further sockets reconnect and report everything again."""
STATE_FORMAT_VERSION: Final = 2
"""The file's format version. A release with another format rejects the state, so the running release stays."""
WATCHDOG_FORMAT_VERSION: Final = 3
"""The same format while groups need a watchdog. Release 2.0 must reject it: it would let the armed device expire."""
_LEASE_TIMES_AFTER_1_X: Final = ("kept_until", "lapsed_at", "links_due_at", "gap_at")

ConfigMessage = channel.SetPeerAddresses | channel.SetHeartbeatTimings | SuspendLimits
"""The messages that the daemon sends only when their content changes."""


class InvalidHandOverState(ValueError):
    """The state file that the sentinel wrote before its re-exec is unreadable or has an unknown format."""


@dataclass(frozen=True, slots=True)
class ShutdownState:
    """Whether and how the node is being stopped."""

    limit_at: float = 0.0
    """The deadline for the daemon to stop the node, in seconds since boot; 0.0 if the node is not stopping."""
    begun: bool = False
    """True if the sentinel is terminating all processes."""
    exit_status: int = 0
    archive_suffix: str = ""


@dataclass(frozen=True, slots=True)
class HandOverState:
    """The state that the sentinel (the node's supervisor process) carries across its re-exec in an upgrade."""

    loop: HeartbeatLoopState
    messages: tuple[ConfigMessage, ...]
    """The daemon's last messages about the peers, their timings, and the groups."""
    children: tuple[SavedChildProcess, ...]
    heartbeat_sockets: tuple[HeartbeatSocket, ...]
    service: int
    """The descriptor of the connection to the daemon, or -1."""
    hosts: tuple[int, ...]
    """The descriptors of the connections to the resource hosts."""
    lock: int
    """The descriptor of the lock file, which stays locked."""
    end: ShutdownState
    routes: dict[int, str]
    """The network over which this node reaches the fabric address of each other node."""
    request: str = ""
    """The ID of the re-exec request."""
    stand_in: int = 0
    """The PID of the forked process that acted as the sentinel during the exec, and now exits."""
    demands_watchdog: bool = False
    """True if the next program must feed a watchdog that node.toml does not name."""

    def descriptors(self) -> tuple[int, ...]:
        """Return all file descriptors that are handed over."""
        heartbeats = (one.descriptor for one in self.heartbeat_sockets)
        return tuple(one for one in (self.lock, self.service, *heartbeats, *self.hosts) if one >= 0)


def remap_descriptors(state: HandOverState, numbers: Mapping[int, int], request: str, stand_in: int) -> HandOverState:
    """Return a copy of `state` whose file descriptors are renumbered by `numbers`. Drop those not in `numbers`."""
    return replace(
        state,
        heartbeat_sockets=tuple(
            replace(one, descriptor=numbers[one.descriptor])
            for one in state.heartbeat_sockets
            if one.descriptor in numbers
        ),
        service=numbers.get(state.service, -1),
        hosts=tuple(numbers[one] for one in state.hosts if one in numbers),
        lock=numbers[state.lock],
        request=request,
        stand_in=stand_in,
    )


def write(path: Path, state: HandOverState, key: bytes) -> None:
    """Write the sentinel's re-exec state to a root-only file. `key` is the heartbeat key. May raise OSError."""
    data = json.dumps(_encoded(state, key), separators=(",", ":"))
    path.unlink(missing_ok=True)
    with os.fdopen(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC, 0o600), "w") as file:
        file.write(data)


def _encoded(state: HandOverState, key: bytes) -> dict[str, object]:
    loop, lease = state.loop, state.loop.lease
    return {
        "format": WATCHDOG_FORMAT_VERSION if state.demands_watchdog else STATE_FORMAT_VERSION,
        "order": channel.encode(lease.order).decode(),
        "lease_until": lease.lease_until,
        **{name: getattr(lease, name) for name in _LEASE_TIMES_AFTER_1_X},
        "ending_s": lease.ending_s,
        "ended": lease.ended,
        "released_epoch": lease.released_epoch,
        "store_role_until": lease.store_role_until,
        "acknowledged_at": [[*peer, at] for peer, at in lease.acknowledged_at],
        "session": loop.session,
        "datagrams_sent": loop.datagrams_sent,
        "serials": loop.serials,
        "heard": [[one.network, frames.encode_frame(one.frame, key).hex(), one.at] for one in loop.heard],
        "log": loop.log,
        "log_in_use": loop.log_in_use,
        "log_led": loop.log_led,
        "watchdog_s": loop.watchdog_s,
        "clock_offset": loop.clock_offset,
        "messages": [channel.encode(message).decode() for message in state.messages],
        "children": [asdict(one) for one in state.children],
        "heartbeat_sockets": [asdict(one) for one in state.heartbeat_sockets],
        "service": state.service,
        "hosts": state.hosts,
        "lock": state.lock,
        "end": asdict(state.end),
        "routes": state.routes,
        "request": state.request,
        "stand_in": state.stand_in,
    }


def read(path: Path, key: bytes) -> HandOverState:
    """Read the sentinel's re-exec state from a file. `key` is the heartbeat key. Raises `InvalidHandOverState`."""
    try:
        raw = json.loads(path.read_text())
        if raw["format"] not in {STATE_FORMAT_VERSION, WATCHDOG_FORMAT_VERSION}:
            raise InvalidHandOverState(f"the format {raw['format']} is unknown")
        return HandOverState(
            loop=_loop(raw, key),
            messages=tuple(_messages(raw["messages"])),
            children=tuple(SavedChildProcess(**{**one, "argv": tuple(one["argv"])}) for one in raw["children"]),
            heartbeat_sockets=tuple(HeartbeatSocket(**one) for one in raw["heartbeat_sockets"]),
            service=int(raw["service"]),
            hosts=tuple(map(int, raw["hosts"])),
            lock=int(raw["lock"]),
            end=ShutdownState(**raw["end"]),
            routes={int(node): str(network) for node, network in raw["routes"].items()},
            request=str(raw["request"]),
            stand_in=int(raw["stand_in"]),
            demands_watchdog=raw["format"] == WATCHDOG_FORMAT_VERSION,
        )
    except (
        OSError,
        ValueError,
        KeyError,
        TypeError,
        AttributeError,
        channel.ChannelProtocolError,
        frames.BadDatagram,
    ) as problem:
        raise InvalidHandOverState(
            f"the state of the sentinel cannot be read: {type(problem).__name__}: {problem}"
        ) from problem


def _loop(raw: Mapping[str, Any], key: bytes) -> HeartbeatLoopState:
    order = channel.decode(raw["order"].encode())
    if not isinstance(order, SentinelDesiredState):
        raise InvalidHandOverState("the order of the daemon is missing")
    return HeartbeatLoopState(
        lease=LeaseState(
            order=order,
            lease_until=float(raw["lease_until"]),
            **{name: float(raw.get(name, 0.0)) for name in _LEASE_TIMES_AFTER_1_X},
            ending_s=float(raw["ending_s"]),
            ended=str(raw["ended"]),
            released_epoch=int(raw["released_epoch"]),
            store_role_until=float(raw["store_role_until"]),
            acknowledged_at=tuple((Peer(int(node), str(name)), float(at)) for node, name, at in raw["acknowledged_at"]),
        ),
        session=int(raw["session"]),
        datagrams_sent=int(raw["datagrams_sent"]),
        serials=tuple((int(node), int(serial)) for node, serial in raw["serials"]),
        heard=tuple(
            ReceivedFrame(str(network), frames.decode_frame(bytes.fromhex(data), key), float(at))
            for network, data, at in raw["heard"]
        ),
        log=None if raw["log"] is None else RaftLogPosition(*raw["log"]),
        log_in_use=bool(raw["log_in_use"]),
        log_led=bool(raw["log_led"]),
        watchdog_s=float(raw["watchdog_s"]),
        clock_offset=ClockOffset(*map(float, raw["clock_offset"])) if raw.get("clock_offset") else None,
    )


def _messages(lines: Iterable[str]) -> Iterable[ConfigMessage]:
    for line in lines:
        message = channel.decode(line.encode())
        if isinstance(message, ConfigMessage):
            yield message
