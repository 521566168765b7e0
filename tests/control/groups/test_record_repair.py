"""Commands that replace an unreadable assignment or member record."""

import pytest
from in_memory.commands_run import make_group, make_resource, problems_of, run
from in_memory.node_in_memory import faces_world

from quorate.control.execution.change import put
from quorate.control.groups.group import start_group, stop_group
from quorate.control.nodes.confirm_off import confirm_node_off
from quorate.control.queries.status import cluster_status
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.records import Put
from quorate.schema.nodes import ConfirmPowerOffRequest

# A cache keeps the last readable value of a watched record, and has no value after a full read.
both_caches = pytest.mark.parametrize("read_again", [False, True])


@pytest.fixture
async def world(tmp_path):
    """The group `web` has run on node1, and now runs on node2."""
    async with faces_world(tmp_path) as made:
        await make_group(made)
        await make_resource(made, "site")
        await run(made, lambda view, change: start_group(view, "web", change))
        for node in (1, 2):
            await made.assign("web", node, number=node)
            await made.report_states("web", {"site": "online"})
        yield made


async def damage(world, key, read_again):
    """Return the remedy that the status names."""
    await world.store.commit((), [Put(key, b"{damaged")])
    await world.caught_up()
    if read_again:
        everything = await world.store.read(prefixes=("",))
        world.view.reset(everything.position, everything.items)
    (problem,) = (one for one in cluster_status(world).problems if one.code == "record_damaged")
    return problem.remedy


@both_caches
@pytest.mark.parametrize("command", [start_group, stop_group])
async def test_group_stays_with_the_node_that_had_it_last(world, command, read_again):
    group = world.group_id("web")
    before = world.view.assignments[group].record
    assert "quorate group start web" in await damage(world, keys.ASSIGNMENT + group, read_again)
    await run(world, lambda view, change: command(view, "web", change))
    after = world.view.assignments[group].record
    assert (world.view.corrupt, after.owner, after.incarnation) == ({}, 2, before.incarnation)
    assert after.number > before.number + 3, "nodes may have seen the assignments of an unfinished move"


@pytest.mark.parametrize(("proof", "is_refused"), [("lease_over", True), ("confirmed", False)])
async def test_assignment_is_not_repaired_while_a_lost_node_may_have_a_newer_one(world, proof, is_refused):
    group = world.group_id("web")
    await world.assign("web", 3, number=3)
    spec = replace(world.view.groups[group].record, required_proof="fenced")
    lost = replace(world.view.authority.members[3].record, state="down", proof=proof)
    await world.store.commit((), [put(keys.SPEC_GROUP + group, spec), put(keys.member_key(3), lost)])
    await damage(world, keys.ASSIGNMENT + group, read_again=True)
    repair = run(world, lambda view, change: stop_group(view, "web", change))
    if is_refused:
        assert [one.code for one in await problems_of(world, repair)] == ["last_owner_unknown"]
    else:
        await repair
    assert bool(world.view.corrupt) == is_refused


@both_caches
async def test_member_record_is_replaced_only_for_a_node_that_is_off(world, read_again):
    def confirm(*heard):
        request = ConfirmPowerOffRequest(name="node2")
        return lambda view, change: confirm_node_off(view, "node2", request, frozenset(heard), change)

    assert "quorate node confirm-off node2" in await damage(world, keys.member_key(2), read_again)
    assert [one.code for one in await problems_of(world, run(world, confirm(2)))] == ["node_is_heard"]
    await run(world, confirm())
    member = world.view.authority.members[2].record
    assert (world.view.corrupt | world.view.authority.corrupt, member.state, member.proof) == ({}, "down", "confirmed")
