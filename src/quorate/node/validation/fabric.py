"""Find the ranges that this machine already uses, and give it fabric addresses for a test."""

from __future__ import annotations

import asyncio
import contextlib
import itertools
import socket
from collections.abc import Iterator
from ipaddress import IPv4Network
from typing import Final

from quorate.adapters.kernel.interfaces import InterfaceAddress, RouteSocket
from quorate.adapters.kernel.routes import RouteManager
from quorate.model.cluster.enrolment import EnrolmentResponse
from quorate.model.cluster.fabric_ranges import FABRIC_RANGES, SHARED_ADDRESS_SPACE
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.problems import Problem, error, warning
from quorate.runtime.service_checks import probe_tcp
from quorate.schema.probes import ProbePlan, ProbeTarget

MIN_CLAIMING_PREFIX_LENGTH: Final = 8
"""A shorter route, such as the 0.0.0.0/1 of a VPN, stands for a default route."""
TEST_ADDRESS_LIFETIME_S: Final = 150
"""If the validation is killed, the kernel removes a test address and its routes after this time."""
JOIN_PROBE_ROUNDS: Final = 4
"""Attempts after a join, each over the next network. Busy nodes need some time to add their routes to a new node."""
JOIN_PROBE_TIMEOUT_S: Final = 3.5
JOIN_PROBE_PAUSE_S: Final = 0.5
"""A member that restarts refuses connections immediately."""


def claimed_ranges() -> tuple[str, ...]:
    """Return the subnets in `FABRIC_RANGES` that a route or Tailscale claims. Return none if netlink fails."""
    try:
        with contextlib.closing(RouteSocket()) as kernel:
            claimed = {IPv4Network(one, strict=False) for one in kernel.route_destinations()}
            if any(link.name.startswith("tailscale") for link in kernel.links()):
                claimed.add(SHARED_ADDRESS_SPACE)  # it routes only to its peers, but its firewall drops the whole range
    except OSError:
        return ()
    specific = (one for one in sorted(claimed) if one.prefixlen >= MIN_CLAIMING_PREFIX_LENGTH)
    return tuple(str(one) for one in specific if any(map(one.overlaps, FABRIC_RANGES)))


@contextlib.contextmanager
def temporary_fabric(plan: ProbePlan) -> Iterator[str]:
    """Set up this machine's fabric addresses and routes as the sentinel would. Yield why that has failed, or ""."""
    own, problem = plan.machines[plan.own], ""
    with contextlib.ExitStack() as undo:
        try:
            if own.fabric_addresses:
                _set_up(plan, undo)
        except OSError as cause:
            problem = cause.strerror or str(cause)
        yield problem


async def fabric_problem_after_join(joined: EnrolmentResponse) -> Problem | None:
    """Connect from the new node's fabric address to etcd on the voters. Return None if one of them accepts."""
    me = next(one for one in joined.nodes if one.node == joined.node)
    voters, failures = [one for one in joined.nodes if one.votes and one is not me], list[str]()
    networks = [name for name in me.addresses if any(name in one.addresses for one in voters)]
    if not networks or me.fabric_address in {"", *me.addresses.values()}:
        return None
    for network in itertools.islice(itertools.cycle(networks), max(JOIN_PROBE_ROUNDS, len(networks))):
        peers = [one for one in voters if network in one.addresses]
        plan = ProbePlan(own=0, secret="", machines=tuple(_target(one, network) for one in (me, *peers)))
        with temporary_fabric(plan) as why:
            if why:
                return warning("validation_fabric_not_tried", machine=me.name, why=why)
            probes = [
                probe_tcp(one.fabric_address, one.client_port, JOIN_PROBE_TIMEOUT_S, source=me.fabric_address)
                for one in peers
            ]
            if not all(results := await asyncio.gather(*probes)):
                return None
        failures += results
        await asyncio.sleep(JOIN_PROBE_PAUSE_S)
    return error("joined_without_fabric", node=me.name, failure=failures[0], prefix=joined.cluster.fabric_prefix)


def _target(node: NodeSpec, network: str) -> ProbeTarget:
    fabric = {network: node.fabric_address}
    return ProbeTarget(host_name="", addresses=node.addresses, udp_port=0, tcp_ports=(), fabric_addresses=fabric)


def _set_up(plan: ProbePlan, undo: contextlib.ExitStack) -> None:
    own, kernel = plan.machines[plan.own], undo.enter_context(contextlib.closing(RouteSocket()))
    routes, present = undo.enter_context(contextlib.closing(RouteManager())), set(kernel.route_destinations())
    for address in (one for machine in plan.machines for one in machine.fabric_addresses.values()):
        if f"{address}/32" in present:  # the test would replace this address or route, and then remove it
            raise OSError(f"it already has the address {address}, or a route to it")
    for network, source in own.fabric_addresses.items():
        held = InterfaceAddress(socket.if_nametoindex("lo"), source, 32)
        kernel.add_address(held, TEST_ADDRESS_LIFETIME_S)
        undo.callback(kernel.delete_address, held)  # the kernel then removes the routes with this source
        for other in plan.machines:
            if other is not own and network in other.fabric_addresses:
                routes.set_route(other.fabric_addresses[network], other.addresses[network], source)
