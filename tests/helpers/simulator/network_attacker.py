"""Simulate an attacker on the cluster's networks who has no key.

The attacker records datagrams, sends them again, and delays them. Because such an attack needs no secret, it must not
cost a node its resources, and it must not delay a failover.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from typing import Final

from quorate.wire.heartbeat import Frame
from simulator.timeline import Timeline

MAX_RECORDED: Final = 400

Recording = tuple[int, int, str, Frame]
"""A recorded datagram: its sender, its receiver, its network, and the datagram itself."""


class NetworkAttacker:
    """Simulates the attacker on the networks of one simulated cluster."""

    def __init__(
        self,
        timeline: Timeline,
        heartbeat_s: float,
        deliver: Callable[[int, int, str, Frame, float], None],
    ) -> None:
        self._timeline = timeline
        self._heartbeat_s = heartbeat_s
        self._deliver = deliver
        self._first_contacts: deque[Recording] = deque(maxlen=MAX_RECORDED)
        """Recorded datagrams whose sender did not know its receiver's session yet, which are the most useful for an
        attacker."""
        self._delayed: dict[tuple[int, str], list[Recording]] = {}
        """The delayed datagrams, by sender and network."""

    def takes(self, sender: int, receiver: int, network: str, frame: Frame) -> bool:
        """Record a datagram if it is useful for the attacker. Return True if the attacker delays the datagram."""
        if frame.envelope.to_session == 0:
            self._first_contacts.append((sender, receiver, network, frame))
        delayed = self._delayed.get((sender, network))
        if delayed is not None:
            delayed.append((sender, receiver, network, frame))
        return delayed is not None

    def replay(self) -> None:
        """Send all recorded datagrams of senders that did not know their receiver's session once more."""
        for index, (sender, receiver, network, frame) in enumerate(self._first_contacts):
            self._deliver(sender, receiver, network, frame, 0.0001 * (index + 1))

    def delay(self, sender: int, network: str, for_s: float) -> None:
        """Delay a node's datagrams on one network.

        After the delay, the datagrams are delivered one by one, at the interval at which they were sent.
        """
        self._delayed.setdefault((sender, network), [])

        def release() -> None:
            late: dict[int, int] = {}
            for recording in self._delayed.pop((sender, network), ()):
                receiver = recording[1]
                late[receiver] = late.get(receiver, 0) + 1
                self._deliver(*recording, late[receiver] * self._heartbeat_s)

        self._timeline.at(self._timeline.now + for_s, release)
