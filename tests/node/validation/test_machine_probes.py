"""Real packets between two addresses of this machine: what arrives, what is blocked, and who gets a response."""

from __future__ import annotations

import asyncio

import pytest
from free_ports import free_port

from quorate.model.base import replace
from quorate.node.validation.probes import LARGE_PACKET_COUNT, SMALL_PACKET_COUNT, ProbeListener, send_probes
from quorate.node.validation.protocol import ReceivedProbeCount
from quorate.schema.probes import ProbePlan, ProbeTarget

HERE, THERE = "127.77.0.1", "127.77.0.2"


@pytest.mark.slow
def test_packets_are_counted_in_each_direction_and_closed_ports_are_found() -> None:
    udp_port, tcp_port, closed_port = free_port(), free_port(), free_port()
    targets = tuple(
        ProbeTarget(host_name=name, addresses={"n": address}, udp_port=udp_port, tcp_ports=(tcp_port, closed_port))
        for name, address in (("a", HERE), ("b", THERE))
    )
    sender = ProbePlan(own=0, secret="ab" * 16, machines=targets)
    open_ports = (targets[0], replace(targets[1], tcp_ports=(tcp_port,)))

    async def measure() -> None:
        listener = ProbeListener(replace(sender, own=1, machines=open_ports))
        await listener.start()
        try:
            stranger, probes = await asyncio.gather(
                send_probes(replace(sender, secret="cd" * 16), {HERE: 1500}), send_probes(sender, {HERE: 1500})
            )
        finally:
            listener.stop()
        (sent,) = probes.probes
        assert (sent.receiver, sent.sent, sent.blocked_ports) == (1, SMALL_PACKET_COUNT, (f"{closed_port}/tcp",))
        assert sent.round_trip_us > 0
        assert stranger.probes[0].round_trip_us == -1
        heard = ReceivedProbeCount(sender=0, network="n", small=SMALL_PACKET_COUNT, large=LARGE_PACKET_COUNT)
        assert listener.heard().probes == (heard,)

    asyncio.run(measure())
