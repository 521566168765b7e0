"""Carry datagrams between the sentinels of a simulated cluster. `connections` knows which paths work."""

from __future__ import annotations

from collections.abc import Callable, Mapping

from quorate.core.authority.messages import Acknowledgement
from quorate.wire.heartbeat import Frame
from simulator.connections import Media
from simulator.machine import Machine
from simulator.network_attacker import NetworkAttacker
from simulator.options import Chaos, Options
from simulator.timeline import Timeline


class SimNetwork:
    """Simulates the networks of one cluster. `receive` gets the receiver, the network and a datagram that arrives."""

    def __init__(
        self,
        timeline: Timeline,
        *,
        options: Options,
        chaos: Callable[[], Chaos],
        media: Media,
        machines: Mapping[int, Machine],
        receive: Callable[[int, str, Frame], None],
    ) -> None:
        self._timeline = timeline
        self._options = options
        self._chaos = chaos
        self._media = media
        self._machines = machines
        self._receive = receive
        self.attacker = NetworkAttacker(timeline, options.timings.heartbeat_s, self.deliver)

    def send(self, sender: int, receiver: int, network: str, frame: Frame) -> None:
        """Send a datagram, which may be lost, delayed, dropped by a cut, or recorded by the attacker."""
        is_heartbeat = not isinstance(frame.message, Acknowledgement)
        self._timeline.counts[0, "heartbeat"] += is_heartbeat
        self._timeline.counts[2, "acknowledge"] += frame.acknowledges or not is_heartbeat
        if self.attacker.takes(sender, receiver, network, frame):
            return
        if not self._media.passes(sender, receiver, network) or self._timeline.chance.random() < self._chaos().loss:
            return
        delay = self._timeline.chance.uniform(0.05, 1.0) * self._options.delay_s + self._media.lag_between(
            sender, receiver
        )
        self.deliver(sender, receiver, network, frame, delay)

    def deliver(self, sender: int, receiver: int, network: str, frame: Frame, delay: float) -> None:
        """Deliver a datagram after `delay` seconds, if its path works at that time."""

        def arrive() -> None:
            if self._media.passes(sender, receiver, network, large=frame.large):
                self._receive(receiver, network, frame)

        self._machines[receiver].after(delay, arrive)
