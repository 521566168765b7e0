"""The programs that stand in for those of Pacemaker, called as OCF agents call them, with a daemon's responses."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from dataclasses import dataclass
from pathlib import Path

import pytest
from in_memory.commands_run import make_group, make_resource
from in_memory.node_in_memory import NodeInMemory, faces_world
from in_memory.task_context import GivenContext

from quorate.core.programs.program_locks import ResourceLockTable
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.resources.replication import ReplicaStatus
from quorate.node.daemon.program_requests import ProgramRequestHandler
from quorate.resource_host.facilities.program_socket import ProgramSocket
from quorate.resources.ocf.agent import PACEMAKER_SHIM_DIRECTORY
from quorate.wire.host_channel import RequestToCluster
from quorate.wire.program_requests import ProgramAnswer, ProgramRequest


@dataclass
class Agent:
    """An OCF agent of the resource `db` on node 1."""

    world: NodeInMemory
    path: Path

    async def call(self, line: str) -> tuple[int, str]:
        """Run a command as the agent would. Return its exit code and output, or what it says about an error."""
        program, *words = line.split()
        environment = {"QUORATE_SOCKET": str(self.path), "QUORATE_NODE": "node1", "OCF_RESOURCE_INSTANCE": "db"}
        process = await asyncio.create_subprocess_exec(
            PACEMAKER_SHIM_DIRECTORY / program,
            *words,
            env=environment,
            stdout=asyncio.subprocess.PIPE,
            stderr=asyncio.subprocess.PIPE,
        )
        output, errors = await process.communicate()
        await self.world.caught_up()
        return process.returncode or 0, (output or errors).decode().strip()


@pytest.fixture
async def agent(tmp_path: Path) -> AsyncIterator[Agent]:
    async with faces_world(tmp_path / "node") as world:
        await make_group(world, "web")
        await make_resource(world, "db", "web")
        await world.assign("web", 1)
        await world.report_states("web", {"db": "online"})
        (resource,) = world.view.resources
        requests = ProgramRequestHandler(
            GivenContext(world.view, world.store), world.types, ResourceLockTable(), lambda: True
        )

        async def answer(request: ProgramRequest) -> ProgramAnswer:
            request_id = f"{world.engine.engine.revision}"
            found = await requests.handle("shared", RequestToCluster(request_id, resource, 1, request))
            assert found is not None
            return found

        socket = ProgramSocket(tmp_path / "db.sock", answer)
        yield Agent(world, Path(socket.open()))
        socket.close()


@pytest.mark.root
@pytest.mark.parametrize(
    ("write", "read", "answer"),
    [
        ("crm_attribute -N node2 -n db-status -l forever -v a:b", "crm_attribute -N node2 -n db-status -G -q", "a:b"),
        ("crm_attribute -l reboot --name=x --update 7", "crm_attribute -l reboot --node node1 --name x --quiet", "7"),
        (
            "crm_attribute --type crm_config --name db_REPL -s s -v n1",
            "crm_attribute -t crm_config -n db_REPL -q",
            "n1",
        ),
        ("crm_master -N node1 -l reboot -v 1000", "crm_master -N node1 -l reboot -G --quiet", "1000"),
        ("crm_attribute -p -v 5", "crm_master -l reboot -G -q", "5"),
        ("crm_master -Q -l reboot -v -INFINITY", "crm_attribute -p -q", "-INFINITY"),
        ("attrd_updater -d 5 -S status -n x -v 1", "attrd_updater -Q -n x", 'name="x" host="node1" value="1"'),
        ("attrd_updater -p -n x -U true", "attrd_updater -p -N node1 -n x -Q", 'name="x" host="node1" value="true"'),
        ("crm_attribute -n y -v 2", "crm_attribute -n y", "scope=nodes  name=y value=2"),
    ],
)
async def test_agent_reads_the_attribute_that_it_has_written(agent: Agent, write: str, read: str, answer: str) -> None:
    missing, _ = await agent.call(read)
    assert missing == 105
    assert await agent.call(write) == (0, "")
    assert await agent.call(read) == (0, answer)
    delete = write.replace("--update 7", "-D").partition(" -v ")[0].partition(" -U ")[0] + " -D"
    assert await agent.call(delete) == (0, "")
    assert (await agent.call(read))[0] == missing


@pytest.mark.root
async def test_attribute_with_lifetime_reboot_ends_when_its_node_restarts(agent: Agent) -> None:
    for lifetime in ("reboot", "forever"):
        assert await agent.call(f"crm_attribute -N node2 -n x -l {lifetime} -v 1") == (0, "")
    member = agent.world.view.authority.members[2].record
    await agent.world.put((keys.member_key(2), replace(member, incarnation="2.b")))
    assert (await agent.call("crm_attribute -N node2 -n x -l reboot -G"))[0] == 105
    assert (await agent.call("crm_attribute -N node2 -n x -l forever -G -q")) == (0, "1")
    assert (await agent.call("crm_attribute -N node2 -n x -l reboot -G -q -d none")) == (0, "none")
    await agent.world.put((keys.member_key(2), replace(member, state="down")))
    assert await agent.call("crm_attribute -N node2 -n x -l reboot -D") == (0, ""), "there is nothing to delete"


@pytest.mark.root
async def test_agent_learns_the_names_of_nodes_and_where_its_resource_runs(agent: Agent) -> None:
    member = agent.world.view.authority.members[3].record
    await agent.world.put((keys.member_key(3), replace(member, state="down")))
    assert await agent.call("crm_node -n") == (0, "node1")
    assert await agent.call("crm_node -p") == (0, "node1 node2")
    assert await agent.call("crm_node -l") == (0, "1 node1 member\n2 node2 member\n3 node3 lost")
    assert await agent.call("crm_node -q") == (0, "1")
    exit_code, status = await agent.call("crm_mon -1 --output-as=xml")
    assert exit_code == 0
    assert '<node name="node3" id="3" online="false"' in status
    (own,) = agent.world.view.resources
    assert f'<resource id="quorate-{own}" resource_agent="generic_application" role="Started" active="true"' in status
    assert (await agent.call("pacemakerd -$"))[1].startswith("Pacemaker 2.1.5 ")


@pytest.mark.root
async def test_programs_without_a_counterpart_refuse_in_words(agent: Agent) -> None:
    for line in ("crm_resource --ban -r db", "cibadmin -Q"):
        exit_code, words = await agent.call(line)
        assert exit_code == 3
        assert "has no configuration of Pacemaker" in words
    agent.path = agent.path.with_name("missing")
    exit_code, words = await agent.call("crm_attribute -n x -G")
    assert exit_code == 102
    assert "the cluster does not respond" in words


@pytest.mark.root
async def test_agent_of_a_standby_changes_only_the_attributes_of_its_own_node(agent: Agent) -> None:
    world = agent.world
    (resource,), group = world.view.resources, world.group_id("web")
    assert await agent.call("crm_attribute --type crm_config -n primary -v node1") == (0, "")
    spec = replace(world.view.resources[resource].record, is_replicated=True)
    incarnation = world.view.authority.members[1].record.incarnation
    status = ReplicaStatus(incarnation=incarnation, number=2, data="d", position=(1, 0), complete=True)
    await world.put((keys.SPEC_RESOURCE + resource, spec), (keys.replica_status_key(1, resource), status))
    await world.assign("web", 2, 2)
    assert group in world.view.assignments
    assert await agent.call("crm_master -l reboot -v 5") == (0, "")
    assert await agent.call("crm_attribute --type crm_config -n primary -G -q") == (0, "node1")
    for other in ("-N node2 -n x", "--type crm_config -n primary"):
        exit_code, words = await agent.call(f"crm_attribute {other} -v 1")
        assert exit_code == 102
        assert "a replica that stands by cannot change" in words
    assert 'role="Unpromoted" active="true"' in (await agent.call("crm_mon"))[1]
    member = world.view.authority.members[1].record
    await world.put((keys.member_key(1), replace(member, state="down")))
    assert (await agent.call("crm_attribute -n x -v 1"))[0] == 102, "the cluster may have another replica by now"
