"""The values of resource types belong to their resource. Programs can neither read, write nor use them up."""

from __future__ import annotations

import itertools
from collections.abc import AsyncIterator
from pathlib import Path

import msgspec
import pytest
from in_memory.commands_run import make_group, make_resource, run
from in_memory.node_in_memory import NodeInMemory, faces_world
from in_memory.task_context import GivenContext

from quorate.control.groups import checkpoints
from quorate.control.groups.group import delete_group
from quorate.control.groups.resource import delete_resource
from quorate.control.queries.job_runs import list_job_runs
from quorate.core.programs.program_locks import ResourceLockTable
from quorate.model import keys
from quorate.model.base import encode, replace
from quorate.model.resources.group_data import MAX_VALUE_BYTES
from quorate.model.resources.job_runs import JobRun, JobRuns, job_runs_key
from quorate.model.resources.replication import ReplicationRecord
from quorate.node.daemon.program_requests import ProgramRequestHandler
from quorate.resource_host.facilities.stored_values import StoredValuesClient
from quorate.schema.resources import NewCheckpoint
from quorate.wire.host_channel import RequestToCluster
from quorate.wire.program_requests import ProgramAnswer, ProgramRequest

RUNS = encode(JobRuns(since_s=1.0, runs=(JobRun(due_s=60.0, node="node1", began_s=60.0, ended_s=61.0),)))


class Owner:
    """The daemon of the node that owns the group web, with the resources site and job."""

    def __init__(self, world: NodeInMemory) -> None:
        self.world = world
        self.ids = {known.record.name: own for own, known in world.view.resources.items()}
        self._requests = ProgramRequestHandler(
            GivenContext(world.view, world.store), world.types, ResourceLockTable(), lambda: True
        )
        self._numbers = itertools.count()

    async def ask(self, resource: str, request: ProgramRequest) -> ProgramAnswer:
        message = RequestToCluster(str(next(self._numbers)), self.ids[resource], 1, request)
        answer = await self._requests.handle("shared", message)
        assert answer is not None
        return answer

    def values(self, resource: str) -> StoredValuesClient:
        return StoredValuesClient(lambda request: self.ask(resource, request))

    async def program(self, resource: str, method: str, name: str, body: bytes = b"") -> ProgramAnswer:
        """Send a request as a resource host passes it on for a program."""
        request = {"method": method, "path": f"/v1/keys/{name}", "body": body, "sender": "program"}
        return await self.ask(resource, msgspec.convert(request, ProgramRequest))


@pytest.fixture
async def owner(tmp_path: Path) -> AsyncIterator[Owner]:
    async with faces_world(tmp_path / "node") as world:
        await make_group(world, "web")
        await make_resource(world, "site")
        properties = {"command_line": "/bin/true", "user": "root", "schedule": "0 0 1 1 *"}
        await make_resource(world, "job", type="scheduled_job", properties=properties)
        await world.assign("web", 1)
        yield Owner(world)


async def test_program_cannot_read_forge_or_delete_the_record_of_a_job(owner: Owner) -> None:
    name, job = job_runs_key(owner.ids["job"]), owner.values("job")
    for resource in ("site", "job"):  # the name is an ordinary key of the group, apart from the job's values
        assert (await owner.program(resource, "PUT", name, b"forged")).status == 204
    assert await job.read(name) is None
    await job.write(name, RUNS)
    assert (await owner.program("job", "GET", name)).body == b"forged"
    assert (await owner.program("job", "DELETE", name)).status == 204
    assert (await owner.program("job", "GET", name)).status == 404
    assert (await owner.ask("site", ProgramRequest(method="GET", path="/v1/keys"))).body == b"{}\n"
    assert await job.read(name) == RUNS
    assert len((await list_job_runs(owner.world, "job")).runs) == 1


async def test_values_of_a_resource_are_separate_from_keys_and_from_other_resources(owner: Owner) -> None:
    assert (await owner.program("job", "PUT", "a", b"program")).status == 204
    assert await owner.values("job").read("a") is None
    await owner.values("job").write("a", b"type")
    assert (await owner.program("job", "GET", "a")).body == b"program"
    assert [await owner.values(resource).read("a") for resource in ("job", "site")] == [b"type", None]


async def test_program_that_uses_up_its_keys_and_its_rate_stops_no_type_and_no_agent(owner: Owner) -> None:
    large = bytes(MAX_VALUE_BYTES - 1)
    statuses = [(await owner.program("site", "PUT", name, large)).status for name in "abcde" + "a" * 40]
    assert {507, 429} <= set(statuses)
    await owner.values("job").write(job_runs_key(owner.ids["job"]), large)
    score = ProgramRequest(method="PUT", path="/v1/node-attributes/master-db", body=b"5", from_root=True)
    assert {(await owner.ask("site", score)).status for _ in range(20)} == {204}


async def test_values_move_with_their_resource_to_another_group_and_are_deleted_with_it(owner: Owner) -> None:
    world = owner.world
    for resource in ("site", "job"):
        await owner.values(resource).write("a", b"1")
    await make_group(world, "other")
    await world.assign("other", 1)
    job = world.view.resources[owner.ids["job"]].record
    await world.put((keys.SPEC_RESOURCE + job.id, replace(job, group=world.group_id("other"))))
    await run(world, lambda v, o: delete_group(v, "web", o, with_resources=True))
    assert await owner.values("job").read("a") == b"1"
    await run(world, lambda v, o: delete_resource(v, "job", o))
    assert not (await world.store.read(prefixes=(keys.RESOURCE_DATA,))).items


async def test_removal_of_a_checkpoint_keeps_the_values_and_the_record_of_the_replicas(owner: Owner) -> None:
    world, site = owner.world, owner.ids["site"]
    await owner.values("site").write("a", b"1")
    await world.put((keys.REPLICATION + site, ReplicationRecord(generation=7)))
    await run(world, lambda v, o: checkpoints.add_checkpoint(v, "site", NewCheckpoint(path="/srv/state"), o))
    await run(world, lambda v, o: checkpoints.remove_checkpoint(v, "site", "/srv/state", o))
    assert world.view.replication[site].record.generation == 7
    assert await owner.values("site").read("a") == b"1"
