"""Replicas that OCF agents run: real agents on three nodes in memory, with the real responses of their daemons."""

from __future__ import annotations

import asyncio
import contextlib
import subprocess
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Final

import pytest
from in_memory.commands_run import make_group, make_resource
from in_memory.node_in_memory import NodeInMemory, faces_world
from in_memory.task_context import GivenContext
from real_nodes.hosted_processes import hosted_processes

from quorate.core.programs.program_locks import ResourceLockTable
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.resources.replication import CommitQuorum, DurabilityRecord, ReplicaStatus, ReplicationRecord
from quorate.node.daemon.program_requests import ProgramRequestHandler
from quorate.resources import UnknownType, find_type
from quorate.resources.ocf.replica import CloneRoles, OcfReplica, notify_variables
from quorate.runtime.threads import in_thread
from quorate.sdk.memory import MemoryContext, MemoryValues, World
from quorate.sdk.replicated_type import Promotion, Replica
from quorate.wire.host_channel import RequestToCluster
from quorate.wire.program_requests import ProgramAnswer, ProgramRequest

TIMEOUT_S: Final = 60.0
TYPE: Final = "ocf-replicated:heartbeat:Stateful"


class Nodes:
    """The replicas of the resource `db` on three nodes, and what their daemons report about them."""

    def __init__(self, world: NodeInMemory, directory: Path, end: contextlib.ExitStack) -> None:
        (self.resource,) = world.view.resources
        self.world, self.directory, self.number = world, directory, 0
        self.replicas: dict[int, OcfReplica] = {}
        values = MemoryValues()
        for node in (1, 2, 3):
            self.replicas[node] = self._make(node, values, end)

    def _make(self, node: int, values: MemoryValues, end: contextlib.ExitStack) -> OcfReplica:
        given = GivenContext(self.world.view, self.world.store, node=node)
        requests = ProgramRequestHandler(given, self.world.types, ResourceLockTable(), lambda: True)

        async def answer(request: ProgramRequest) -> ProgramAnswer:
            assignment = self.world.view.assignments[self.world.group_id("web")].record
            token = assignment.number if assignment.owner == node else 0
            number = f"{node}-{self.world.engine.engine.revision}"
            found = await requests.handle("shared", RequestToCluster(number, self.resource, token, request))
            assert found is not None
            return found

        context = MemoryContext({"state": str(self.directory / f"state{node}")}, World(), {})
        context.name, context.resource_id, context.node = "db", self.resource, f"node{node}"
        own = self.directory / str(node)
        own.mkdir()
        environment = {"QUORATE_NODE": f"node{node}"}
        processes = hosted_processes(own, answer=answer, environment=environment)
        context.processes = end.enter_context(processes)
        context.stored_values = values
        kind = find_type(TYPE)
        assert issubclass(kind, OcfReplica)
        return kind(context)

    async def own(self, node: int) -> None:
        """Promote the replica of a node, and report that."""
        self.number += 1
        await self.world.assign("web", node, self.number)
        self.replicas[node].promotion = Promotion(self.number, (), 0)
        await self.replicas[node].online()
        await self.world.report_states("web", {"db": "online"})

    async def follow(self, node: int, primary: int) -> None:
        """Let a replica follow the primary, and report that."""
        await self.replicas[node].rebuild(Replica(f"node{primary}", "127.0.0.1"))
        position = await self.replicas[node].position()
        assert position is not None
        incarnation = self.world.view.authority.members[node].record.incarnation
        status = ReplicaStatus(incarnation=incarnation, number=self.number, position=position.order, complete=True)
        await self.world.put((keys.replica_status_key(node, self.resource), status))

    async def order(self, node: int) -> tuple[int, ...]:
        """Return the position of a replica after the loss of the primary."""
        await self.replicas[node].seal()
        position = await self.replicas[node].position()
        assert position is not None
        return position.order

    def role(self, node: int) -> str:
        """Return what the agent has written as role of its replica."""
        return (self.directory / f"state{node}").read_text().strip()


@pytest.fixture
async def nodes(tmp_path: Path) -> AsyncIterator[Nodes]:
    async with faces_world(tmp_path / "node") as world:
        await make_group(world, "web")
        await make_resource(world, "db", "web")
        (resource,) = world.view.resources
        spec = replace(world.view.resources[resource].record, type=TYPE, is_replicated=True)
        await world.put((keys.SPEC_RESOURCE + resource, spec))
        with contextlib.ExitStack() as end:
            made = Nodes(world, tmp_path, end)
            for replica in made.replicas.values():
                await replica.open()
            yield made
            for replica in made.replicas.values():
                await replica.terminate()


@pytest.mark.shows("ocf-replicated:")
@pytest.mark.needs("ocf")
@pytest.mark.root
async def test_replica_that_has_followed_longest_becomes_primary_although_scores_are_equal(nodes: Nodes) -> None:
    first, second = nodes.replicas[1], nodes.replicas[2]
    await first.create()
    async with asyncio.timeout(TIMEOUT_S):
        await nodes.own(1)
        for node in (2, 3):
            await nodes.follow(node, 1)
        assert set(await first.followers()) == {"node2", "node3"}
        await first.acknowledge_by(("node2", "node3"), 1)
        await nodes.replicas[3].offline()
        assert await nodes.replicas[3].position() is None, "a replica that does not run follows nobody"
        in_force = await first.acknowledge_by(("node2",), 1)
        assert (await first.followers())["node2"] >= in_force.order
        await first.terminate()
        assert await nodes.order(2) > await nodes.order(3)
        await nodes.own(2)
        await nodes.follow(1, 2)
    assert [nodes.role(node) for node in (1, 2, 3)] == ["slave", "master", "slave"]
    assert await second.is_alive()
    await second.offline()
    assert not (nodes.directory / "state2").exists()


@pytest.mark.needs("ocf")
@pytest.mark.root
async def test_switchover_finds_the_standby_as_new_as_the_primary(nodes: Nodes) -> None:
    """The group's other resources stop first, and the agent gives the previous primary the highest score."""
    first, world = nodes.replicas[1], nodes.world
    async with asyncio.timeout(TIMEOUT_S):
        await nodes.own(1)
        await nodes.follow(2, 1)
        await first.acknowledge_by(("node2",), 1)
        in_sync = DurabilityRecord(primary=1, setting=CommitQuorum(members=(2,), copies=1))
        running = world.view.assignments[world.group_id("web")].record
        await world.put(
            (keys.REPLICATION + nodes.resource, ReplicationRecord(data=nodes.resource, durability=(in_sync,))),
            (keys.ASSIGNMENT + running.group, replace(running, phase="stop", number=running.number + 1, to=2)),
        )
        assert set(await first.followers()) == {"node2"}
        await first.seal()
        first._score = 1000
        assert (await first.position()).order == await nodes.order(2)


@pytest.mark.needs("ocf", "redis")
@pytest.mark.parametrize("appendonly", ["yes", "no"])
async def test_redis_has_data_only_if_its_files_have_keys(tmp_path: Path, appendonly: str) -> None:
    (config := tmp_path / "redis.conf").write_text(f"port 0\nunixsocket s\ndir {tmp_path}\nappendonly {appendonly}\n")
    replica = find_type("ocf-replicated:heartbeat:redis")(MemoryContext({"config": str(config)}, World(), {}))
    found = [await replica.has_data()]
    for command in ("PING", "SET a 1"):
        script = f"redis-server {config} & until redis-cli -s s {command}; do sleep 0.02; done; kill $!; wait"
        await in_thread(subprocess.run, ("sh", "-c", script), cwd=tmp_path, capture_output=True, timeout=TIMEOUT_S)
        found.append(await replica.has_data())
    assert found == [False, False, True]


@pytest.mark.needs("ocf")
@pytest.mark.parametrize(
    ("name", "reason"),
    [
        ("heartbeat:nginx", "cannot promote a replica"),
        ("heartbeat:mysql", "was not tried with replicas.* ocf:heartbeat:mysql"),
        ("heartbeat:galera", "only works with instances on several nodes"),
        ("heartbeat:pgsql", "use the type postgresql"),
        ("heartbeat:missing", "has no OCF agent"),
    ],
)
def test_agent_that_cannot_run_replicas_safely_is_refused(name: str, reason: str) -> None:
    with pytest.raises(UnknownType, match=reason):
        find_type(f"ocf-replicated:{name}")


def test_agent_learns_in_the_words_of_pacemaker_which_replica_was_promoted() -> None:
    variables = notify_variables(CloneRoles(primary="n1", standbys=("n2", "n3")), "db", notify=True)
    names = ("type", "operation", "master_uname", "slave_uname", "promote_uname", "stop_uname", "active_resource")
    expected = ["post", "promote", "n1", "n2 n3", "n1", " ", "db db db"]
    assert [variables[f"CRM_meta_notify_{name}"] for name in names] == expected
