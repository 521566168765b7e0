"""Other nodes probe a group's virtual IP, and the status says if that stops working."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest
from in_memory.node_in_memory import NodeInMemory, faces_world
from in_memory.small_views import Cluster, paths_report
from in_memory.task_context import GivenContext

from quorate.control.queries.status import cluster_status
from quorate.core.authority.messages import Peer, PeerObservation
from quorate.core.incidents.interruptions import InterruptionRecorder
from quorate.core.incidents.service_probes import ProbeTarget, probe_targets
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.membership import MemberRecord, SuspicionRecord
from quorate.model.cluster.topology import NetworkSpec
from quorate.model.monitoring.service_probes import ServiceProbesStatus
from quorate.model.resources.health_check import HealthCheckResult
from quorate.model.resources.maintenance import Maintenance
from quorate.model.resources.workload import (
    GroupIntent,
    GroupSpec,
    GroupStatus,
    ResourceFlags,
    ResourceSpec,
    ResourceStatus,
)
from quorate.node.tasks.monitoring.service_probes import MIN_FAILURES, ROUNDS_PER_PROBE, ServiceProbeTask, try_target

VIRTUAL_IP = "127.0.1.80"
PASSES = ResourceFlags(check=HealthCheckResult(check_id="c", state="passing", has_passed=True))


class Site:
    """Three nodes, their probes, and a real web server at the virtual IP of group web."""

    def __init__(self, world: NodeInMemory) -> None:
        self.world, self.status, self.requests, self.number = world, 200, list[bytes](), 0
        self.contexts = {node: GivenContext(world.view, world.store, node=node) for node in (1, 2, 3)}
        for context in self.contexts.values():
            context.heard_nodes = [PeerObservation(Peer(n, f"{n}.a"), 1, True, False, False) for n in (1, 2, 3)]
        self.tasks = {node: ServiceProbeTask(context) for node, context in self.contexts.items()}
        self.port = 0

    async def respond(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self.requests.append(await reader.readuntil(b"\r\n\r\n"))
        writer.write(f"HTTP/1.1 {self.status} X\r\nContent-Length: 0\r\n\r\n".encode())
        writer.close()

    async def start_on(self, owner: int, flags: ResourceFlags = PASSES) -> None:
        self.number += 1
        await self.world.assign("web", owner, self.number)
        states = {"ip": ResourceStatus(state="online"), "server": ResourceStatus(state="online", flags=flags)}
        status = GroupStatus(group="web", incarnation=f"{owner}.a", number=self.number, resources=states)
        await self.world.put((keys.group_status_key(owner, "web"), status))

    async def probe(self, *nodes: int) -> list[str]:
        """Run enough rounds for a report on these nodes, by default on all. Return what the status says."""
        for _ in range(ROUNDS_PER_PROBE + MIN_FAILURES):
            for node in nodes or self.tasks:
                await self.tasks[node].run_round()
                await self.world.caught_up()
        return self.problems()

    def problems(self) -> list[str]:
        return [one.what for one in cluster_status(self.world).problems if one.code == "group_unreachable"]


@pytest.fixture
async def site(tmp_path: Path) -> AsyncIterator[Site]:
    async with faces_world(tmp_path) as world:
        made = Site(world)
        async with await asyncio.start_server(made.respond, VIRTUAL_IP) as server:
            made.port = server.sockets[0].getsockname()[1]
            check, address = f"http://localhost:{made.port}/up?a=1", {"address": f"{VIRTUAL_IP}/24"}
            await world.put(
                (keys.SPEC_NETWORK + "a", NetworkSpec(id="a", name="a", prefixes=("127.0.1.0/24",))),
                (keys.SPEC_GROUP + "web", GroupSpec(id="web", name="web")),
                (keys.INTENT_GROUP + "web", GroupIntent(persistent_state=True)),
                (
                    keys.SPEC_RESOURCE + "ip",
                    ResourceSpec(id="ip", name="ip", type="ip_address", group="web", stored_properties=address),
                ),
                (
                    keys.SPEC_RESOURCE + "server",
                    ResourceSpec(id="server", name="server", type="t", group="web", health_check=check),
                ),
            )
            await made.start_on(1)
            yield made


async def test_probe_that_has_passed_and_now_fails_is_reported_with_both_ends_and_counts_as_downtime(
    site: Site,
) -> None:
    recorder, view = InterruptionRecorder(), site.world.view
    recorder.update(view, None, 0.0)
    assert await site.probe() == []
    assert site.requests[0].startswith(b"GET /up?a=1 HTTP/1.1\r\n")
    assert f"Host: localhost:{site.port}\r\n".encode() in site.requests[0]
    revision = view.position.revision
    assert (await site.probe(), view.position.revision) == ([], revision), "nothing is written"
    site.status = 503
    failure = f"connection from 127.0.0.1 to {VIRTUAL_IP}:{site.port} failed: HTTP status 503"
    assert await site.probe() == [f"group web is online on node1, but node2 no longer reaches it: {failure}"]
    recorder.update(view, [keys.node_status_key(3, "probes")], 100.0)
    revision, site.tasks[2] = view.position.revision, ServiceProbeTask(site.contexts[2])
    assert await site.probe()
    assert view.position.revision == revision, "neither a lasting failure nor a restart of the daemon writes"
    assert "group_not_online" not in {one.code for one in cluster_status(site.world).problems}
    site.status = 200
    assert await site.probe() == []
    recorder.update(view, [keys.node_status_key(3, "probes")], 130.0)
    assert [(one.group, one.interruption.since_s, one.until_s) for one in recorder.ended] == [("web", 100.0, 130.0)]


async def test_probe_that_has_never_passed_from_this_subnet_is_not_reported(site: Site) -> None:
    (target,) = probe_targets(site.world.view, site.world.view.assignments["web"].record)
    await site.world.put(
        (keys.node_status_key(1, "probes"), ServiceProbesStatus(passed_from={target.key: "10.0.0.0/8"}))
    )
    site.status = 503
    assert await site.probe() == []
    assert site.requests


async def test_previous_owner_reports_what_another_node_had_reached(site: Site) -> None:
    await site.probe(2)
    await site.start_on(2)
    site.status = 503
    (problem,) = await site.probe(1, 2)
    assert "online on node2, but node1 no longer" in problem


async def test_failure_at_one_node_is_not_reported_while_another_reaches_the_group(site: Site) -> None:
    await site.probe()
    site.status = 503
    assert await site.probe(2) == []
    assert await site.probe(3)


async def test_node_that_does_not_hear_the_owner_reports_nothing(site: Site) -> None:
    await site.probe(2)
    site.status, site.contexts[2].heard_nodes = 503, ()
    assert await site.probe(2) == []


@pytest.mark.parametrize("event", ["move", "stop", "start", "maintenance", "suspicion", "interface", "ignored"])
async def test_failure_with_another_explanation_is_not_reported_and_nothing_is_sent(site: Site, event: str) -> None:
    world = site.world
    await site.probe(2)
    site.status = 503
    assert await site.probe(2)
    match event:
        case "move":
            await world.assign("web", 1, 2, phase="stop", to=3)
        case "stop":
            await world.put((keys.INTENT_GROUP + "web", GroupIntent()))
        case "start":
            await site.start_on(1, ResourceFlags())
        case "maintenance":
            intent = GroupIntent(persistent_state=True, maintenance=Maintenance(author="ann"))
            await world.put((keys.INTENT_GROUP + "web", intent))
        case "suspicion":
            suspicion = SuspicionRecord(id="s", author=2, epoch=1, silent_ms=2000)
            await world.put(
                (keys.member_key(1), MemberRecord(node=1, state="up", incarnation="1.a", suspicion=suspicion))
            )
        case "interface":
            await world.put((keys.node_status_key(2, "paths"), paths_report(2, {"a": ()}, 3)))
        case _:
            ignoring = replace(world.view.resources["server"].record, ignored_ports=(str(site.port),))
            await world.put((keys.SPEC_RESOURCE + "server", ignoring))
    site.requests.clear()
    assert (site.problems(), await site.probe(2), site.requests) == ([], [], [])


@pytest.mark.parametrize(
    ("spec", "ports"),
    [
        ({}, []),
        ({"health_check": "command:/bin/true"}, []),
        ({"health_check": "tcp://192.0.2.9:5432"}, []),
        ({"health_check": "tcp://192.0.2.80:25"}, [25]),
        ({"health_check": "https://[::1]/"}, [443]),
        ({"type": "postgresql"}, [5432]),
        ({"type": "postgresql", "health_check": "tcp://127.0.0.1:5432"}, [5432]),
        ({"type": "redis", "stored_properties": {"port": 7000}, "health_check": "http://localhost/"}, [80, 7000]),
        ({"type": "nfs_share", "stored_properties": {"address": "192.0.2.81"}}, []),
    ],
)
@pytest.mark.parametrize("group", ["g", "clone"])
def test_only_declared_ports_are_targets(spec: dict[str, Any], ports: list[int], group: str) -> None:
    cluster = Cluster()
    cluster.group("clone", instances=2)
    cluster.group(needs_instance_of=("clone",))
    cluster.resource("ip", type="ip_address", stored_properties={"address": "192.0.2.80"})
    cluster.resource("server", group, **spec)
    cluster.assigned(1)
    found = probe_targets(cluster.view, cluster.view.assignments["g"].record)
    assert [(one.address, one.port) for one in found] == [("192.0.2.80", port) for port in ports]


@pytest.mark.parametrize(
    ("address", "dns_name", "result"),
    [
        (VIRTUAL_IP, "", ("127.0.0.1", f"connection from 127.0.0.1 to {VIRTUAL_IP}:1 failed: connection refused")),
        (VIRTUAL_IP, "localhost", ("", "")),  # the name stands for another machine
        ("127.0.0.1", "", ("", "")),  # this node has the address
        ("fe80::1", "", ("", "")),  # no route
    ],
)
def test_node_says_nothing_about_a_target_that_it_cannot_try(
    address: str, dns_name: str, result: tuple[str, str]
) -> None:
    spec = ResourceSpec(id="r", name="r", type="t", group="g")
    assert try_target(ProbeTarget("key", spec, address, 1, dns_name=dns_name)) == result
