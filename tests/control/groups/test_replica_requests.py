"""Requests to restart or rebuild one replica: what is refused, and when the replica counts as back."""

from __future__ import annotations

import pytest
from in_memory.commands_run import Command, make_group, problems_of, refused, run
from in_memory.database_group import DatabaseGroup
from in_memory.node_in_memory import NodeInMemory

from quorate.control.groups.replicas import rebuild_replica, replica_is_back, restart_replica
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.membership import MemberRecord
from quorate.model.resources.replication import ReplicaRequest
from quorate.schema.groups import ReplicaChoice

DOWN = (keys.member(2), MemberRecord(node=2, state="down", incarnation="2.a"))


def request(node: str, group: str = "db", *, rebuilds: bool = False) -> Command:
    command = rebuild_replica if rebuilds else restart_replica
    return lambda view, context: command(view, group, ReplicaChoice(node=node), context)


@pytest.mark.parametrize("rebuilds", [False, True])
async def test_request_needs_a_whole_replica_and_a_running_primary(world: NodeInMemory, rebuilds: bool) -> None:
    async def codes(node: str, group: str = "db") -> set[str]:
        return await refused(world, request(node, group, rebuilds=rebuilds))

    database = await DatabaseGroup(world).start(standbys=1)
    await database.relies_on(1, 2)
    await make_group(world, "web")
    assert await codes("node9", "nothing") == {"name_unknown"}
    assert await codes("node2", "web") == {"nothing_replicated"}
    assert await codes("node1") == {"replica_is_primary"}
    assert await codes("node3") == {"node_without_replica"}
    done = await run(world, request("node2", rebuilds=rebuilds))
    assert world.view.intent(done.id).replica_requests == {
        2: ReplicaRequest(id=done.operation, number=1, rebuilds=rebuilds)
    }
    await database.reports(2, complete=False)
    assert await codes("node2") == {"replica_not_there"}
    await database.reports(2, complete=True)
    await world.put(DOWN)
    assert await codes("node2") == {"replica_not_there"}
    await world.report_states("db", {"server": "failed"})
    assert await codes("node2") == {"primary_not_running"}


async def test_last_required_replica_is_restarted_with_a_warning_but_not_rebuilt(world: NodeInMemory) -> None:
    database = await DatabaseGroup(world).start(required_standbys=1)
    assert not (await run(world, request("node2", rebuilds=True))).warnings
    await database.relies_on(1, 2)
    assert [one.code for one in (await run(world, request("node2"))).warnings] == ["commits_will_wait"]
    (problem,) = await problems_of(world, run(world, request("node2", rebuilds=True)))
    assert problem.remedy.endswith("quorate resource set server required_standbys=0")
    await database.reports(1, followers=())  # commits wait anyway, and only a new copy may help
    assert not (await run(world, request("node2", rebuilds=True))).warnings


async def test_replica_is_back_when_it_has_obeyed_and_the_primary_relies_on_it(world: NodeInMemory) -> None:
    database = await DatabaseGroup(world).start()
    done = await run(world, request("node2", rebuilds=True))
    outcome = replica_is_back(world.view, done)
    assert outcome(world.view) == "pending"
    await database.relies_on(1, 3)
    await database.reports(2, request=done.operation, complete=False)
    assert outcome(world.view) == "pending"
    await database.reports(2, problem="no room")
    assert outcome(world.view) == "failed"
    await database.reports(2, problem="", complete=True)
    assert outcome(world.view) == "pending"
    await database.details(2, stall="it is paused")
    assert outcome(world.view) == "failed"
    await database.details(2)
    await database.relies_on(1, 2, 3)
    assert outcome(world.view) == "done"
    await database.reports(2, is_exact=False)
    assert outcome(world.view) == "pending"


async def test_request_has_failed_if_its_node_is_lost_or_the_primary_changes_first(world: NodeInMemory) -> None:
    await DatabaseGroup(world).start()
    outcome = replica_is_back(world.view, await run(world, request("node2")))
    await world.put(DOWN)
    assert outcome(world.view) == "failed"
    await world.put((DOWN[0], replace(DOWN[1], state="up")))
    assert outcome(world.view) == "pending"
    await world.assign("db", 3, number=2)
    assert outcome(world.view) == "failed"
