"""Requests to restart or rebuild one replica: what is refused, and when the replica counts as back."""

from __future__ import annotations

import asyncio

import pytest
from in_memory.commands_run import Command, make_group, problems_of, refused, run
from in_memory.database_group import DatabaseGroup
from in_memory.node_in_memory import NodeInMemory

from quorate.control.groups.replicas import (
    rebuild_replica,
    replica_request_problem,
    restart_replica,
    until_replica_recovered,
)
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.membership import MemberRecord
from quorate.model.problems import Refused
from quorate.model.resources.replication import ReplicaRequest
from quorate.schema.groups import ReplicaActionRequest

DOWN = (keys.member_key(2), MemberRecord(node=2, state="down", incarnation="2.a"))


def request(node: str, group: str = "db", *, rebuilds: bool = False) -> Command:
    command = rebuild_replica if rebuilds else restart_replica
    return lambda view, context: command(view, group, ReplicaActionRequest(node=node), context)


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
    assert await codes("node2") == {"replica_resyncing"}
    await database.reports(2, problem="no room")
    assert await codes("node2") == {"replica_resync_fails"}
    await database.reports(2, complete=True, problem="")
    await world.put(DOWN)
    assert await codes("node2") == {"replica_node_down"}
    await world.report_states("db", {"server": "failed"})
    assert await codes("node2") == {"primary_not_running"}


async def test_last_required_replica_is_restarted_with_a_warning_but_not_rebuilt(world: NodeInMemory) -> None:
    database = await DatabaseGroup(world).start(required_standbys=1)
    assert not (await run(world, request("node2", rebuilds=True))).warnings
    await database.relies_on(1, 2)
    assert [one.code for one in (await run(world, request("node2"))).warnings] == ["commits_will_wait"]
    (problem,) = await problems_of(world, run(world, request("node2", rebuilds=True)))
    assert problem.remedy.endswith("quorate resource set server required_standbys=0")
    await database.reports(1, followers=())  # commits wait anyway, and only a new base backup may help
    assert not (await run(world, request("node2", rebuilds=True))).warnings


async def test_replica_is_back_when_it_has_obeyed_and_the_primary_relies_on_it(world: NodeInMemory) -> None:
    database = await DatabaseGroup(world).start()
    done = await run(world, request("node2", rebuilds=True))
    outcome = until_replica_recovered(world.view, done)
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
    done = await run(world, request("node2"))
    outcome = until_replica_recovered(world.view, done)
    await world.put(DOWN)
    assert replica_request_problem(world.view, done, 0).code == "replica_node_down"
    assert outcome(world.view) == "failed"
    await world.put((DOWN[0], replace(DOWN[1], state="up")))
    assert outcome(world.view) == "pending"
    await world.assign("db", 3, number=2)
    assert outcome(world.view) == "failed"
    assert replica_request_problem(world.view, done, 0).code == "replica_request_interrupted"


async def test_of_two_concurrent_rebuilds_only_one_is_accepted_in_strict_mode(world: NodeInMemory) -> None:
    await DatabaseGroup(world).start(required_standbys=1)
    both = (run(world, request(node, rebuilds=True)) for node in ("node2", "node3"))
    (refusal,) = (one for one in await asyncio.gather(*both, return_exceptions=True) if isinstance(one, Refused))
    assert [one.code for one in refusal.problems] == ["rebuild_stops_commits"]
    assert len(world.view.intent(world.group_id("db")).replica_requests) == 1


async def test_rebuilt_replica_does_not_count_until_it_has_its_base_backup(world: NodeInMemory) -> None:
    """The primary still reports it as a follower."""
    database = await DatabaseGroup(world).start(required_standbys=1)
    done = await run(world, request("node2", rebuilds=True))
    assert [one.code for one in (await run(world, request("node3"))).warnings] == ["commits_will_wait"]
    await database.reports(2, request=done.operation, complete=False)
    assert await refused(world, request("node3", rebuilds=True)) == {"rebuild_stops_commits"}
    await database.reports(2, complete=True)
    assert not (await run(world, request("node3", rebuilds=True))).warnings


async def test_rebuild_of_the_last_working_replica_has_a_warning(world: NodeInMemory) -> None:
    await DatabaseGroup(world).start()
    assert not (await run(world, request("node2", rebuilds=True))).warnings
    (found,) = (await run(world, request("node3", rebuilds=True))).warnings
    assert found.code == "rebuild_of_last_replica"


async def test_restart_fails_if_a_replica_for_which_commits_wait_does_not_start(world: NodeInMemory) -> None:
    database = await DatabaseGroup(world).start(required_standbys=1)
    await database.relies_on(1, 2)
    done = await run(world, request("node2"))
    await database.reports(1, followers=())
    await database.reports(2, problem="an older problem")
    assert until_replica_recovered(world.view, done)(world.view) == "pending"
    await database.reports(2, request=done.operation, is_exact=False, problem="no memory")
    assert until_replica_recovered(world.view, done)(world.view) == "failed"
    assert replica_request_problem(world.view, done, 0).what.endswith("does not follow the primary again: no memory")


async def test_restart_fails_if_the_replica_starts_only_with_its_previous_settings(world: NodeInMemory) -> None:
    database = await DatabaseGroup(world).start()
    done = await run(world, request("node2"))
    await database.details(2, start_fault="too few huge pages")
    await database.reports(2, request=done.operation)
    assert until_replica_recovered(world.view, done)(world.view) == "failed"
    assert replica_request_problem(world.view, done, 0).what == "the restart on node2 has failed: too few huge pages"
