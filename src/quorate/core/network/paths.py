"""Measure the latency and loss of each path, meaning one network to one peer.

A path is lost when no heartbeat has arrived on it for the failure detection timeout. It works again as soon as the next
heartbeat arrives. A new path counts as working until its first timeout.

A path can deliver heartbeats but drop large packets, for example because of an MTU mismatch. Connections of etcd hang
on such a path. So every eighth heartbeat is followed by an MTU-sized probe. A path counts as losing large packets if
three consecutive probes are lost in either direction.
"""

from __future__ import annotations

import math
from collections import deque
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from typing import NamedTuple

from quorate.core.authority.heartbeat_intervals import PeerTimings

LOSS_WINDOW_HEARTBEATS = 64
MAX_RELIABLE_LOSS = 0.1
RTT_SMOOTHING_DIVISOR = 8
"""Divisor of the moving average of round-trip times: a new sample has a weight of 1/8 (RFC 6298)."""
HEARTBEATS_PER_MTU_PROBE = 8
"""An MTU-sized probe datagram is sent once in this many heartbeats."""
MTU_PROBE_LOSS_THRESHOLD = 3 * HEARTBEATS_PER_MTU_PROBE
"""After more heartbeats than this without an MTU probe, a path is reported as dropping large packets."""
MAX_HEARTBEAT_HISTORY = 40


class PathState(NamedTuple):
    """The state of the heartbeat path from one peer over one network, as the receiving node sees it."""

    node: int
    network: str
    heard: bool
    silent_ms: int
    """Time since the last heartbeat on this path; -1 if no heartbeat has arrived yet."""
    round_trip_us: int
    """Smoothed round-trip time; -1 if none was measured yet."""
    expected: int
    """The number of recent heartbeats that should have arrived on this path."""
    missing: int
    """The number of recent heartbeats that should have arrived on this path but did not."""
    history: tuple[tuple[int, int], ...] = ()
    """A lost path's last heartbeats, as (serial number, milliseconds before the loss); empty if it works."""
    received: bool = False
    """True if datagrams of the peer arrive here. If the path is lost anyway, our datagrams do not reach the peer."""
    loses_large_packets: bool = False
    """True if heartbeats pass, but large packets are lost in at least one direction."""


def has_path_recovered(before: Iterable[PathState], now: Iterable[PathState]) -> bool:
    """Return True if a heartbeat path that was lost in `before` works in `now`.

    Machines that were cut off by the fault may then have stale ARP entries for the virtual IPs.
    """
    lost = {(path.node, path.network) for path in before if not path.heard}
    return any(path.heard and (path.node, path.network) in lost for path in now)


def has_lossy_peer(paths: Iterable[PathState]) -> bool:
    """Return True if heartbeats of some peer arrive, but many are lost on each network on which they do."""
    heard = [path for path in paths if path.heard]
    reliable = {path.node for path in heard if path.missing <= MAX_RELIABLE_LOSS * path.expected}
    return any(path.node not in reliable for path in heard)


def rank_networks(node: int, networks: Iterable[str], paths: Iterable[PathState]) -> list[str]:
    """Return the networks in the order in which a connection to `node` should try them.

    Networks that work come first. The next ones are networks without heartbeats, whose state is not known. Then come
    networks that lose large packets, because connections would hang on them. Lost networks are the last.
    """
    states = {path.network: path for path in paths if path.node == node}

    def sort_key(network: str) -> int:
        path = states.get(network)
        if path is None:
            return 1
        return 3 if not path.heard else 2 if path.loses_large_packets else 0

    return sorted(networks, key=sort_key)


@dataclass(slots=True)
class _Path:
    since: float
    at: float = 0.0
    first_serial: int = 0
    serials: deque[int] = field(default_factory=lambda: deque(maxlen=LOSS_WINDOW_HEARTBEATS))
    last: deque[tuple[int, float]] = field(default_factory=lambda: deque(maxlen=MAX_HEARTBEAT_HISTORY))
    round_trip_s: float = -1.0
    received_at: float = 0.0
    since_large: int = 0
    peer_gets_large: bool = True
    lost: bool = False
    history: tuple[tuple[int, int], ...] = ()

    @property
    def carries_large(self) -> bool:
        return self.peer_gets_large and self.since_large <= MTU_PROBE_LOSS_THRESHOLD


class PeerPaths:
    """Measures the latency and heartbeat loss from this node to each peer, separately for each network."""

    def __init__(self, paces: PeerTimings) -> None:
        self._paces = paces
        self.history_length = 10
        self._paths: dict[tuple[int, str], _Path] = {}
        self._newest: dict[int, int] = {}
        self._starts: dict[int, int] = {}
        self._excused_until: dict[int, float] = {}
        self._resting: set[int] = set()
        self._networks: dict[int, tuple[str, ...]] = {}

    def ignore_silence(self, node: int, until: float) -> None:
        """Ignore missing heartbeats from `node` until the time `until`. Infinity means until further notice."""
        self._excused_until[node] = until
        (self._resting.add if until == math.inf else self._resting.discard)(node)

    def _silent_s(self, node: int, heard_at: float, now: float) -> float:
        return max(0.0, now - max(heard_at, self._excused_until.get(node, 0.0)))

    def _active_paths(self) -> Iterator[tuple[int, str, _Path]]:
        nodes = sorted(self._networks.keys() - self._resting)
        return ((node, network, self._paths[node, network]) for node in nodes for network in self._networks[node])

    def set_intervals(self, paces: PeerTimings, now: float) -> None:
        """Apply new heartbeat intervals and failure detection timeouts."""
        if paces != self._paces:
            self._paces = paces
            self.record_stall(now)

    def set_paths(self, peers: dict[int, tuple[str, ...]], now: float) -> None:
        """Set the networks over which each peer is reached. The timeout of a new path starts now."""
        self._networks = peers
        wanted = {(node, network) for node, networks in peers.items() for network in networks}
        self._paths = {key: self._paths.get(key) or _Path(since=now) for key in sorted(wanted)}

    def heard(self, node: int, network: str, start: int, serial: int, now: float) -> bool:
        """Record a received heartbeat. Return True if it arrived on a network path that was marked as lost.

        `start` is the start time of the sending process. A new value means that its serial numbers have restarted.
        """
        path = self._paths.get((node, network))
        if path is None:
            return False
        if self._starts.get(node) != start:
            self._starts[node] = start
            self._newest[node] = 0
            for (other, _), one in self._paths.items():
                if other == node:
                    one.serials.clear()
                    one.first_serial = 0
                    one.since_large, one.peer_gets_large = 0, True
        path.first_serial = path.first_serial or serial
        if not path.serials or path.serials[-1] != serial:  # a large datagram repeats the last heartbeat
            path.serials.append(serial)
        if not path.last or path.last[-1][0] != serial:  # a large datagram repeats the last heartbeat
            path.last.append((serial, now))
        path.at = now
        self._newest[node] = max(self._newest.get(node, 0), serial)
        found, path.lost = path.lost, False
        return found

    def record_datagram(self, node: int, network: str, now: float) -> None:
        """Record the arrival of any datagram from `node`, even a stale one that does not count as a heartbeat."""
        path = self._paths.get((node, network))
        if path is not None:
            path.received_at = now

    def is_any_late(self, now: float) -> bool:
        """Return True if a path's heartbeats are so late that etcd should avoid it, but it is not yet lost."""
        return any(
            not path.lost and self._silent_s(node, path.at, now) >= self._paces.of(node).path_timeout_s
            for node, _, path in self._active_paths()
        )

    def carry_large_packets(self, node: int) -> bool:
        """Return True if the MTU probes from `node` arrive on time, and no live path drops large packets."""
        if any(self._paths[node, network].since_large > HEARTBEATS_PER_MTU_PROBE for network in self._networks[node]):
            return False
        return all(path.lost or path.carries_large for path in self._paths.values())

    def silent_networks(self, now: float) -> frozenset[str]:
        """Return the networks on which nothing has arrived for half the failure detection timeout."""
        expected = list(self._active_paths())
        alive = {
            network
            for node, network, path in expected
            if self._silent_s(node, max(path.received_at, path.since), now) < self._paces.of(node).suspicion_s / 2
        }
        return frozenset(network for _, network, _ in expected) - alive

    def record_size(self, node: int, network: str, *, large: bool, peer_gets_large: bool) -> None:
        """Record whether a received datagram was MTU-sized, and whether the peer receives our MTU probes."""
        path = self._paths.get((node, network))
        if path is not None:
            path.since_large = 0 if large else path.since_large + 1
            path.peer_gets_large = peer_gets_large

    def receives_large_packets(self, node: int, network: str) -> bool:
        """Return True if large datagrams of the peer `node` arrive on `network`."""
        path = self._paths.get((node, network))
        return path is None or path.since_large <= MTU_PROBE_LOSS_THRESHOLD

    def loses_large_packets(self, node: int, network: str) -> bool:
        """Return True if the path to `node` over `network` loses large packets in at least one direction."""
        path = self._paths.get((node, network))
        return path is not None and not path.carries_large

    def record_round_trip(self, node: int, network: str, round_trip_s: float) -> None:
        """Record a measured round trip time of one path."""
        path = self._paths.get((node, network))
        if path is not None and round_trip_s >= 0:
            old = path.round_trip_s
            path.round_trip_s = round_trip_s if old < 0 else old + (round_trip_s - old) / RTT_SMOOTHING_DIVISOR

    def detect_lost_paths(self, now: float) -> bool:
        """Mark the paths whose heartbeats have timed out as lost. Return True if any path is newly lost."""
        found = False
        for node, _, path in self._active_paths():
            if (
                not path.lost
                and self._silent_s(node, max(path.at, path.since), now) >= self._paces.of(node).suspicion_s
            ):
                path.lost = found = True
                kept = list(path.last)[-self.history_length :] if self.history_length else []
                path.history = tuple((serial, round((now - at) * 1000)) for serial, at in kept)
        return found

    def lost_paths(self) -> frozenset[tuple[int, str]]:
        """Return the paths that were lost when `detect_lost_paths` was last called."""
        return frozenset(key for key, path in self._paths.items() if path.lost)

    def record_stall(self, now: float) -> None:
        """Restart the heartbeat timeouts of all paths, because this process was stalled."""
        for path in self._paths.values():
            path.since = now

    def states(self, now: float) -> tuple[PathState, ...]:
        """Return the state of every path, by node and network."""
        found, last_at = [], dict[int, float]()
        for (node, _), path in self._paths.items():
            last_at[node] = max(path.at, last_at.get(node, 0.0))
        for (node, network), path in self._paths.items():
            expected, missing = self._losses(node, path, now, last_at[node])
            found.append(
                PathState(
                    node,
                    network,
                    not path.lost,
                    round((now - path.at) * 1000) if path.at else -1,
                    round(path.round_trip_s * 1e6) if path.round_trip_s >= 0 else -1,
                    expected,
                    missing,
                    path.history if path.lost else (),
                    received=path.received_at > 0.0
                    and self._silent_s(node, path.received_at, now) < self._paces.of(node).suspicion_s,
                    loses_large_packets=not path.lost and self.loses_large_packets(node, network),
                )
            )
        return tuple(found)

    def _losses(self, node: int, path: _Path, now: float, last_at: float) -> tuple[int, int]:
        """Return (expected, missing): the counts of recent heartbeats on one network path from `node`.

        Losses show as gaps in the serial numbers. If the peer is silent on all paths, overdue heartbeats count too.
        """
        heartbeat_s = self._paces.of(node).heartbeat_s
        if not path.serials:
            expected = int((now - path.since) / heartbeat_s)
            return (
                (min(expected, LOSS_WINDOW_HEARTBEATS), min(expected, LOSS_WINDOW_HEARTBEATS))
                if expected > 1
                else (0, 0)
            )
        overdue = max(0, int(self._silent_s(node, last_at, now) / heartbeat_s) - 1)
        newest = self._newest[node] + overdue
        oldest = max(path.first_serial, newest - LOSS_WINDOW_HEARTBEATS + 1)
        came = len({serial for serial in path.serials if oldest <= serial <= newest})
        expected = newest - oldest + 1
        return expected, max(0, expected - came)


def distant_peers(own: int, paths: Iterable[PathState]) -> tuple[tuple[int, int, int], ...]:
    """Return (`own`, peer, shortest round-trip time) for the peers that are 10 ms or more away, in steps of 10 ms."""
    shortest: dict[int, int] = {}
    for path in (one for one in paths if one.heard and one.round_trip_us >= 0):
        shortest[path.node] = min(path.round_trip_us, shortest.get(path.node, path.round_trip_us))
    return tuple((own, peer, trip_us // 10_000 * 10) for peer, trip_us in sorted(shortest.items()) if trip_us >= 10_000)
