"""Coordinate the checks of several machines and the networks between them (`quorate validate HOST...`)."""

from __future__ import annotations

import asyncio
import contextlib
import secrets
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from functools import partial
from typing import TypeVar

from quorate.adapters.quorum_storage.io_thread import StorageIoThread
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

T = TypeVar("T")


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
) -> Measurements:
    """Run the validation tests on machines that are not in a cluster yet, and return the measurements.

    `openings` maps each machine's name to an awaitable that connects to it. `report` is the progress callback.
    `storage` lists the shared directories and disks to check. If `reserves` is True, SCSI reservations are tested on
    unused shared disks. If `cluster` is given, its nodes take part in the tests too.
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
            machines, settings, unreachable, report, secret=secret, reserves=reserves, cluster=cluster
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


async def _gather_responses(requests: Mapping[str, Awaitable[T]], unreachable: dict[str, str]) -> dict[str, T]:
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
    plan = ProbePlan(
        own=-1,
        secret=secret,
        machines=tuple(_target(name, facts[name], networks, settings, cluster) for name in facts),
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
    found = Measurements(
        {},
        names={name: one.names for name, one in listening.items()},
        paths=tuple(_paths(list(facts), plan, all_sent, heard)),
        locks={name: one.locks for name, one in sent.items()},
        reservations={name: one.reservations for name, one in sent.items()} if reserves else None,
    )
    return found, response


def _target(
    name: str,
    facts: MachineInventory,
    networks: Mapping[str, Mapping[str, str]],
    settings: Settings,
    cluster: RunningCluster | None,
) -> ProbeTarget:
    addresses = {network: addresses[name] for network, addresses in networks.items() if name in addresses}
    if cluster is not None and name in cluster.nodes:
        return cluster.target(name, addresses, settings)
    return ProbeTarget(
        host_name=facts.host_name,
        addresses=addresses,
        udp_port=settings.heartbeat_port,
        tcp_ports=(settings.api_port, settings.client_port, settings.peer_port),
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
