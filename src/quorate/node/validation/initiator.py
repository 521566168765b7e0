"""Coordinate the checks of several machines and the networks between them (`quorate validate HOST...`)."""

from __future__ import annotations

import asyncio
import contextlib
import ipaddress
import secrets
from collections.abc import Awaitable, Callable, Iterable, Iterator, Mapping, Sequence
from functools import partial

from quorate.adapters.quorum_storage.io_thread import StorageIoThread
from quorate.core.validation.fabric import choose_fabric_prefix
from quorate.core.validation.measurements import Measurements
from quorate.core.validation.networks import common_networks
from quorate.core.validation.storage import unused_disks
from quorate.model.base import LocalValue, encode, replace
from quorate.model.text.formatting import pluralize
from quorate.node.config.settings import Settings
from quorate.node.validation.facts import wall_time_s
from quorate.node.validation.joining import RunningCluster
from quorate.node.validation.protocol import ListeningMessage, ReceivedProbesReport
from quorate.node.validation.session import RESPONSE_TIMEOUT_S, MachineUnreachable, ValidationSession
from quorate.node.validation.shared_disks import reservation_keys
from quorate.node.validation.shared_locks import LockTest
from quorate.ports.quorum_storage import StorageLost
from quorate.schema.probes import JoinValidationResponse, MachineProbeResults, ProbePlan, ProbeTarget
from quorate.schema.validation import MachineInventory, NetworkMeasurement


class _Machine(LocalValue):
    name: str
    session: ValidationSession
    facts: MachineInventory
    ahead_s: float


async def measure_machines(
    openings: Mapping[str, Awaitable[ValidationSession]],
    settings: Settings,
    report: Callable[[str], None],
    *,
    storage: Iterable[str] = (),
    reserves: bool = False,
    cluster: RunningCluster | None = None,
    fabric_prefix: str | None = "",
) -> Measurements:
    """Run the validation tests on machines that are not in a cluster yet, and return the measurements.

    `openings` maps each machine's name to an awaitable that connects to it. `report` is the progress callback.
    `storage` lists the shared directories and disks to check. If `reserves` is True, SCSI reservations are tested on
    unused shared disks. If `cluster` is given, its nodes take part in the tests too. `fabric_prefix` is the subnet
    for the test of fabric addresses: "" chooses a free one, and None skips the test.
    """
    nodes = cluster.nodes if cluster is not None else {}
    keys, secret = dict.fromkeys(storage, ""), secrets.token_hex(16)
    locks, worker = LockTest(keys, secret), StorageIoThread("the shared storage", RESPONSE_TIMEOUT_S)
    openings = {f"{name}'" if name in nodes else name: opening for name, opening in openings.items()}
    report(f"asking {pluralize(len(openings), 'machine')}: {', '.join(openings)}")
    sessions: list[ValidationSession] = []
    unreachable: dict[str, str] = {}

    async def begin(name: str) -> _Machine:
        session = await openings[name]
        sessions.append(session)
        facts = await session.receive(MachineInventory)
        return _Machine(name, session, facts, facts.wall_time_s - wall_time_s())

    try:
        machines = await _gather_responses({name: begin(name) for name in openings}, unreachable)
        if cluster is not None:
            with contextlib.suppress(StorageLost):  # then the new machines do not see the lock, and report this
                await worker.run(locks.hold)
                keys = await worker.run(partial(reservation_keys, keys))
        found, response = await _measure_paths(
            machines,
            settings,
            unreachable,
            report,
            secret=secret,
            reserves=reserves,
            cluster=cluster,
            fabric_prefix=fabric_prefix if settings.manage_fabric else None,
        )
    finally:
        with contextlib.suppress(StorageLost):
            await worker.run(locks.close)
        await asyncio.gather(*(conversation.close() for conversation in sessions))
    found = replace(
        found,
        machines={name: machine.facts for name, machine in machines.items() if name not in unreachable},
        unreachable=unreachable,
        storage=keys,
        clocks_s={name: machine.ahead_s for name, machine in machines.items() if name not in unreachable},
    )
    return cluster.merge_measurements(found, openings, response) if cluster is not None else found


async def _gather_responses[T](requests: Mapping[str, Awaitable[T]], unreachable: dict[str, str]) -> dict[str, T]:
    responses = await asyncio.gather(*requests.values(), return_exceptions=True)
    found: dict[str, T] = {}
    for name, response in zip(requests, responses, strict=True):
        if isinstance(response, MachineUnreachable):
            unreachable[name] = str(response)
        elif isinstance(response, BaseException):
            raise response
        else:
            found[name] = response
    return found


async def _measure_paths(
    machines: Mapping[str, _Machine],
    settings: Settings,
    unreachable: dict[str, str],
    report: Callable[[str], None],
    *,
    secret: str,
    reserves: bool,
    cluster: RunningCluster | None,
    fabric_prefix: str | None,
) -> tuple[Measurements, JoinValidationResponse | None]:
    """Have the machines probe each other, and test the locks and reservations of shared storage.

    Return the measurements, and the response of the running cluster, if there is one.
    """
    free = {name: machine for name, machine in machines.items() if not machine.facts.cluster}
    facts = {name: machine.facts for name, machine in free.items()} | (cluster.nodes if cluster is not None else {})
    if not free or len(facts) < 2:
        return Measurements({}), None
    networks = {name: found for name, found in common_networks(facts).items() if found.keys() & free.keys()}
    report(f"testing {pluralize(len(networks), 'network')} between the machines: {', '.join(networks) or 'none'}")
    prefix = _fabric_prefix(fabric_prefix, secret, [one.facts for one in machines.values()], cluster)
    in_use = cluster.fabric_addresses.values() if cluster is not None else ()
    unused = (address for address in map(str, prefix.hosts() if prefix else ()) if address not in in_use)
    plan = ProbePlan(
        own=-1,
        secret=secret,
        machines=tuple(_target(name, facts[name], networks, settings, cluster, unused) for name in facts),
        disks=unused_disks(machine.facts for machine in machines.values()) if reserves else (),
    )
    plans = {name: encode(replace(plan, own=number)) for number, name in enumerate(free)}
    listening = await _gather_responses(
        {name: machine.session.request(ListeningMessage, plans[name]) for name, machine in free.items()}, unreachable
    )
    sending = _gather_responses(
        {name: free[name].session.request(MachineProbeResults) for name in listening}, unreachable
    )
    response = None
    if cluster is not None:
        sent, response = await asyncio.gather(sending, cluster.check(plan, {name: facts[name] for name in free}))
    else:
        sent = await sending
    heard = await _gather_responses(
        {name: free[name].session.request(ReceivedProbesReport) for name in sent}, unreachable
    )
    all_sent = sent | (response.sent if response is not None else {})
    without = {name for name, one in listening.items() if one.fabric_problem != ""}
    found = Measurements(
        {},
        names={name: one.names for name, one in listening.items()},
        paths=tuple(_paths(list(facts), plan, all_sent, heard)),
        fabric_prefix=str(prefix or ""),
        fabric_failures={
            (sender, receiver, probe.network): probe.fabric_failure
            for sender, one in all_sent.items()
            for probe in one.probes
            if probe.fabric_failure
            and (receiver := list(facts)[probe.receiver]) in heard
            and not {sender, receiver} & without
        },
        fabric_not_tried={name: one.fabric_problem for name, one in listening.items() if one.fabric_problem},
        locks={name: one.locks for name, one in sent.items()},
        reservations={name: one.reservations for name, one in sent.items()} if reserves else None,
    )
    return found, response


def _fabric_prefix(
    given: str | None, seed: str, machines: Sequence[MachineInventory], cluster: RunningCluster | None
) -> ipaddress.IPv4Network | None:
    """Return the subnet from which the machines take fabric addresses for the test, or None to skip the test."""
    if cluster is not None:
        known = next(iter(cluster.fabric_addresses.values()), None)
        given = known and f"{known}/24"
    elif any(facts.cluster for facts in machines):
        return None  # the cluster has its prefix, but only `validate --join` learns it
    if given == "":
        return choose_fabric_prefix(seed, (one for facts in machines for one in facts.claimed_ranges))
    with contextlib.suppress(ValueError):
        prefix = ipaddress.IPv4Network(given or "", strict=False)
        subnets = (f"{one.address}/{one.prefix_length}" for facts in machines for one in facts.addresses)
        if not any(prefix.overlaps(ipaddress.ip_network(one, strict=False)) for one in subnets):
            return prefix  # otherwise, the test could take the address of another machine
    return None


def _target(
    name: str,
    facts: MachineInventory,
    networks: Mapping[str, Mapping[str, str]],
    settings: Settings,
    cluster: RunningCluster | None,
    unused_addresses: Iterator[str],
) -> ProbeTarget:
    addresses = {network: addresses[name] for network, addresses in networks.items() if name in addresses}
    if cluster is not None and name in cluster.nodes:
        return cluster.target(name, addresses, settings)
    return ProbeTarget(
        host_name=facts.host_name,
        addresses=addresses,
        udp_port=settings.heartbeat_port,
        tcp_ports=(settings.api_port, settings.client_port, settings.peer_port),
        fabric_addresses=dict(zip(addresses, unused_addresses, strict=False)),
        fabric_ports=(settings.client_port, settings.peer_port),
    )


def _paths(
    names: Sequence[str],
    plan: ProbePlan,
    sent: Mapping[str, MachineProbeResults],
    heard: Mapping[str, ReceivedProbesReport],
) -> list[NetworkMeasurement]:
    arrived = {
        (names[probe.sender], receiver, probe.network): (probe.small, probe.large)
        for receiver, probes in heard.items()
        for probe in probes.probes
    }
    found: list[NetworkMeasurement] = []
    for sender, probes in sent.items():
        for probe in probes.probes:
            receiver, target = names[probe.receiver], plan.machines[probe.receiver]
            if not target.permit and receiver not in heard:
                continue
            if target.permit:  # a node counts no packets, but answers them all
                small, large = probe.answered, probe.large_answered
            else:
                small, large = arrived.get((sender, receiver, probe.network), (0, 0))
            found.append(
                NetworkMeasurement(
                    sender=sender,
                    receiver=receiver,
                    network=probe.network,
                    sent=probe.sent,
                    received=small,
                    large_bytes=probe.large_bytes,
                    large_arrive=small == 0 or large > 0,
                    round_trip_us=probe.round_trip_us,
                    shortest_us=probe.shortest_us,
                    blocked_ports=(*(() if small else (f"{target.udp_port}/udp",)), *probe.blocked_ports),
                )
            )
    return found
