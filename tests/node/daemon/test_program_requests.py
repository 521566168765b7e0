"""The daemon responds to programs: their keys move with the group, and a previous owner can never write."""

from __future__ import annotations

import asyncio
import json
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from fakes.store_memory import Call, Fault
from in_memory.commands_run import make_group, make_resource, run
from in_memory.node_in_memory import NodeInMemory, faces_world
from in_memory.task_context import GivenContext

from quorate.control.cluster.quorum import set_quorum
from quorate.control.groups import group as groups
from quorate.core.programs.program_locks import MAX_LOCKS_PER_RESOURCE, ResourceLockTable
from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.node.daemon.program_requests import ProgramRequestHandler
from quorate.schema.quorum import QuorumRequest
from quorate.wire.host_channel import RequestToCluster
from quorate.wire.program_requests import DISK_CLAIM_PATH, ProgramAnswer, ProgramRequest


class Node:
    """The daemon of one node, and the programs of the resource `site` there."""

    def __init__(self, world: NodeInMemory, node: int, token: int) -> None:
        self.world = world
        self.token = token
        self.locks_known = True
        self.context = GivenContext(world.view, world.store, node=node)
        self.requests = ProgramRequestHandler(self.context, world.types, ResourceLockTable(), lambda: self.locks_known)

    async def ask(
        self, method: str, path: str, body: bytes = b"", *, condition: str = "", request: str = "", name: str = "site"
    ) -> ProgramAnswer | None:
        resource = next(own for own, known in self.world.view.resources.items() if known.record.name == name)
        message = ProgramRequest(method=method, path=path, body=body, condition=condition)
        number = request or f"{method}{path}{self.world.engine.engine.revision}"
        answer = await self.requests.handle("shared", RequestToCluster(number, resource, self.token, message))
        await self.world.caught_up()
        return answer


def status(answer: ProgramAnswer | None) -> int:
    assert answer is not None
    return answer.status


@pytest.fixture
async def world(tmp_path: Path) -> AsyncIterator[NodeInMemory]:
    async with faces_world(tmp_path / "node") as made:
        await make_group(made, "web")
        for name in ("site", "jobs"):
            await make_resource(made, name, "web")
        await made.assign("web", 1)
        yield made


async def test_keys_of_a_program_move_with_its_group_and_are_deleted_with_it(world: NodeInMemory) -> None:
    first = Node(world, 1, 1)
    assert status(await first.ask("GET", "/v1/keys/a")) == 404
    answer = await first.ask("PUT", "/v1/keys/a", b"\0one", condition="0")
    assert answer == ProgramAnswer(status=204, version="1")
    await world.assign("web", 2, number=2)
    assert await first.ask("PUT", "/v1/keys/a", b"late") is None, "the assignment is over"
    second = Node(world, 2, 2)
    assert await second.ask("GET", "/v1/keys/a") == ProgramAnswer(body=b"\0one", version="1")
    assert status(await second.ask("PUT", "/v1/keys/a", b"two", condition="7")) == 412
    listed = await second.ask("GET", "/v1/keys")
    assert listed is not None
    assert json.loads(listed.body) == {"a": {"version": "1", "size": 4}}
    await run(world, lambda v, o: groups.delete_group(v, "web", o, with_resources=True))
    assert not (await world.store.read(prefixes=(keys.GROUP_DATA,))).items


async def test_previous_owner_that_has_not_heard_of_its_loss_cannot_write(world: NodeInMemory) -> None:
    """The cache of the node is stale at first, so only the guards of the transaction protect the new owner."""
    first = Node(world, 1, 1)
    first.context.view = ClusterView()
    first.context.view.reset(world.view.position, (await world.store.read(prefixes=("",))).items)
    assert status(await first.ask("PUT", "/v1/keys/a", b"in time")) == 204
    await world.assign("web", 2, number=2)
    attempts: list[Call] = []

    def learn_of_the_loss(call: Call) -> None:
        attempts.extend([call] if call.is_commit else [])
        if len(attempts) == 3:
            first.context.view = world.view

    world.engine.script = learn_of_the_loss
    assert status(await first.ask("PUT", "/v1/keys/a", b"late")) == 409
    assert len(attempts) == 3
    assert await Node(world, 2, 2).ask("GET", "/v1/keys/a") == ProgramAnswer(body=b"in time", version="1")


@pytest.mark.parametrize("fault", [Fault.LOST_ANSWER, Fault.LATE_EXECUTION, Fault.NEVER_EXECUTED])
async def test_write_is_executed_once_if_the_store_does_not_respond(world: NodeInMemory, fault: Fault) -> None:
    node = Node(world, 1, 1)
    world.store.inject(None, fault)
    assert await node.ask("PUT", "/v1/keys/a", b"1", condition="0") == ProgramAnswer(status=204, version="1")
    world.engine.flush_late()
    assert await node.ask("GET", "/v1/keys/a") == ProgramAnswer(body=b"1", version="1")


async def test_request_that_is_sent_twice_is_carried_out_once(world: NodeInMemory) -> None:
    node = Node(world, 1, 1)
    assert status(await node.ask("PUT", "/v1/keys/a", b"1", condition="0", request="x")) == 204
    assert status(await node.ask("PUT", "/v1/keys/a", b"2", request="y")) == 204
    assert await node.ask("PUT", "/v1/keys/a", b"1", condition="0", request="x") == ProgramAnswer(
        status=204, version="1"
    )
    assert (await node.ask("GET", "/v1/keys/a") or ProgramAnswer()).body == b"2"


async def test_request_waits_while_the_store_is_briefly_unavailable(world: NodeInMemory) -> None:
    node = Node(world, 1, 1)
    world.store.inject(Fault.UNAVAILABLE, None, Fault.UNAVAILABLE)
    assert status(await node.ask("PUT", "/v1/keys/a", b"1")) == 204


async def test_program_that_writes_too_often_is_told_so(world: NodeInMemory) -> None:
    node = Node(world, 1, 1)
    codes = [status(await node.ask("PUT", "/v1/keys/a", b"x", request=f"{number}")) for number in range(400)]
    assert codes[0] == 204
    assert 429 in codes


async def test_lock_is_given_only_when_all_hosts_have_reported_theirs(world: NodeInMemory) -> None:
    node = Node(world, 1, 1)
    node.locks_known = False
    assert await node.ask("PUT", "/v1/locks/jobs") is None
    node.locks_known = True
    assert status(await node.ask("PUT", "/v1/locks/jobs")) == 204
    refused = await node.ask("PUT", "/v1/locks/jobs", name="jobs")
    assert status(refused) == 409
    assert b"resource site has the lock jobs" in (refused or ProgramAnswer()).body
    more = [status(await node.ask("PUT", f"/v1/locks/{number}")) for number in range(MAX_LOCKS_PER_RESOURCE)]
    assert more == [204] * (MAX_LOCKS_PER_RESOURCE - 1) + [507]
    assert status(await node.ask("PUT", "/v1/locks/jobs")) == 204, "the resource has this lock already"
    await world.assign("web", 1, number=2)
    assert status(await node.ask("DELETE", "/v1/locks")) == 204, "the end of a program is older than the assignment"
    node.token = 2
    assert status(await node.ask("PUT", "/v1/locks/jobs", name="jobs")) == 204


async def claim(node: Node, name: str, uuid: str, device: str = "/dev/sdb") -> int:
    return status(await node.ask("PUT", DISK_CLAIM_PATH, json.dumps({device: uuid}).encode(), name=name))


async def test_disk_belongs_to_one_resource_until_it_claims_another_or_is_deleted(world: NodeInMemory) -> None:
    await make_group(world, "other")
    await make_resource(world, "data", "other")
    await world.assign("other", 2)
    first, second = Node(world, 1, 1), Node(world, 2, 1)
    assert sorted(await asyncio.gather(claim(first, "site", "a"), claim(second, "data", "a"))) == [204, 423]
    assert [await claim(first, "site", "b"), await claim(second, "data", "b", "/dev/sdc")] == [204, 423]
    assert await claim(second, "data", "a") == 204
    await world.assign("web", 2, number=2)
    moved = Node(world, 2, 2)
    assert [await claim(moved, "site", "b"), await claim(moved, "site", "a")] == [204, 423]
    await run(world, lambda v, o: groups.delete_group(v, "other", o, with_resources=True))
    assert await claim(moved, "site", "a") == 204


async def test_quorum_disk_cannot_be_claimed_under_another_name(world: NodeInMemory, tmp_path: Path) -> None:
    (tmp_path / "quorum").symlink_to("/dev/null")
    request = QuorumRequest(model="node_and_disk_majority", device=str(tmp_path / "quorum"))
    await run(world, lambda v, o: set_quorum(v, request, (), o))
    node = Node(world, 1, 1)
    node.context.cache_updated_at = 1.0
    assert [await claim(node, "site", "a", device) for device in ("/dev/null", "/dev/zero")] == [423, 204]
