"""Evict a node: refusals, written records, the delay before the next join. Also rename, stop and destroy a cluster."""

from __future__ import annotations

from pathlib import Path

import pytest
from in_memory.commands_run import Command, make_group, refused, run
from in_memory.node_in_memory import NodeInMemory, faces_world

from quorate.control.cluster import properties as cluster
from quorate.control.cluster.rotate_keys import start_key_rotation
from quorate.control.cluster.stop_and_destroy import destroy_cluster, stop_cluster
from quorate.control.execution.executor import execute_with_snapshot, new_change_context
from quorate.control.execution.wait import until_node_evicted
from quorate.control.nodes import evict as evicting
from quorate.control.nodes import join as enrolment
from quorate.control.nodes import join_tokens as tokens
from quorate.control.nodes import pause_drain_stop as nodes
from quorate.control.queries.objects import show_node
from quorate.control.queries.status import cluster_status
from quorate.model import keys
from quorate.model.cluster.enrolment import EnrolmentRequest
from quorate.model.cluster.membership import MemberRecord
from quorate.model.cluster.nodes import EvictedNode
from quorate.model.cluster.versions import MIN_COMPATIBLE_RELEASE, PROTOCOL_RELEASE
from quorate.model.problems import Refused
from quorate.schema.changes import PropertyChange, RenameRequest
from quorate.schema.cluster import DestroyRequest
from quorate.schema.nodes import EvictRequest, ResumeRequest
from quorate.schema.tokens import TokenRequest
from quorate.wire.join_token import decode_token


def evict(name: str = "node3", *, force: bool = False) -> Command:
    return lambda view, change_context: evicting.evict_node(view, name, EvictRequest(force=force), change_context)


async def test_node_is_shown_as_evicting_and_a_second_request_changes_nothing(world: NodeInMemory) -> None:
    asked = await run(world, evict("NODE3"), "sold")
    eviction = world.view.node_intent(3).eviction
    assert eviction is not None
    assert (eviction.id, eviction.author, eviction.reason) == (asked.operation, "ann", "sold")
    assert show_node(world, "node3").state == "being_evicted"
    assert not (await run(world, evict())).changed
    assert (await run(world, evict(force=True))).changed, "force may be added"
    assert until_node_evicted(3)(world.view) == "pending"
    assert await refused(world, evict("node4")) == {"name_unknown"}


async def test_eviction_is_refused_without_force_if_a_group_cannot_leave_the_node(world: NodeInMemory) -> None:
    await make_group(world)
    await world.assign("web", 3)
    for name in ("node1", "node2"):
        await run(world, lambda v, o, name=name: nodes.pause_node(v, name, o))
    assert await refused(world, evict()) == {"group_stays"}
    forced = await run(world, evict(force=True))
    assert [problem.code for problem in forced.warnings] == ["group_stays_behind"]


async def test_new_keys_warn_if_the_groups_of_a_node_without_others_may_be_interrupted(world: NodeInMemory) -> None:
    await make_group(world)
    await world.assign("web", 1)
    assert not (await run(world, start_key_rotation)).warnings
    await world.put((keys.member_key(2), MemberRecord(node=2, state="down", incarnation="2.a", proof="released")))
    assert not (await run(world, start_key_rotation)).warnings
    await world.put((keys.member_key(3), MemberRecord(node=3, state="down", incarnation="3.a", proof="released")))
    assert [problem.code for problem in (await run(world, start_key_rotation)).warnings] == [
        "groups_restart_with_new_keys"
    ]
    await world.put((keys.member_key(1), MemberRecord(node=1, state="up", incarnation="1.a", lease_ms=5000)))
    assert not (await run(world, start_key_rotation)).warnings


async def test_status_reports_a_waiting_eviction_and_resuming_the_node_cancels_it(world: NodeInMemory) -> None:
    await make_group(world)
    await world.assign("web", 3)
    await run(world, evict())
    for name in ("node1", "node2"):
        await run(world, lambda v, o, name=name: nodes.pause_node(v, name, o))
    assert "eviction_waits_for_group" in {problem.code for problem in cluster_status(world).problems}
    assert until_node_evicted(3)(world.view) == "failed"
    await run(world, lambda v, o: nodes.resume_node(v, "node3", ResumeRequest(), o))
    assert world.view.node_intent(3).eviction is None
    assert show_node(world, "node3").state == "up"


async def test_evicted_node_cannot_be_resumed_after_it_has_left_the_cluster(world: NodeInMemory) -> None:
    await run(world, evict())
    await world.put((keys.member_key(3), MemberRecord(node=3, state="down", incarnation="3.a", proof="released")))
    assert await refused(world, lambda v, o: nodes.resume_node(v, "node3", ResumeRequest(), o)) == {
        "node_leaving_for_good"
    }


async def test_evicted_node_cannot_be_resumed_after_a_request_to_stop(world: NodeInMemory) -> None:
    await run(world, evict())
    await run(world, lambda v, o: nodes.stop_node(v, "node3", o))
    assert await refused(world, lambda v, o: nodes.resume_node(v, "node3", ResumeRequest(), o)) == {
        "node_leaving_for_good"
    }


async def test_eviction_is_refused_if_the_store_would_lose_its_majority(world: NodeInMemory) -> None:
    await world.put((keys.member_key(2), MemberRecord(node=2, state="down", incarnation="2.a")))
    assert await refused(world, evict()) == {"store_would_lose_majority"}
    assert await refused(world, evict(force=True)) == {"store_would_lose_majority"}, "no force against arithmetic"
    await run(world, evict("node2"))


async def test_last_node_of_a_cluster_cannot_be_evicted(tmp_path: Path) -> None:
    async with faces_world(tmp_path, nodes=1) as world:
        assert await refused(world, evict("node1")) == {"last_node"}
        assert await refused(world, evict("node1", force=True)) == {"last_node"}


# ---------------------------------------------------------------- joining after an eviction


async def enrol(world: NodeInMemory, name: str = "node4") -> enrolment.JoinResult:
    fingerprint = world.signer.fingerprint()
    made = await run(
        world,
        lambda v, o: tokens.create_token(
            v, o, TokenRequest(hours=1), fingerprint=fingerprint, secret=world.entropy(16)
        ),
    )
    request = EnrolmentRequest(
        secret=decode_token(made.token).secret.hex(),
        name=name,
        networks={"a": "127.0.1.9/24", "b": "127.0.2.9/24"},
        certificate_request="",
        version="0.1.0",
        release=PROTOCOL_RELEASE,
        lowest_release=MIN_COMPATIBLE_RELEASE,
    )
    key = enrolment.token_key(request.secret)
    return await execute_with_snapshot(
        world,
        (key,),
        lambda v, snapshot, o: enrolment.enroll_node(v, request, snapshot.get(key), "hash", o),
        new_change_context(world, "machine", "join"),
    )


async def test_machine_cannot_join_until_the_delay_after_an_eviction_is_over(world: NodeInMemory) -> None:
    evicted_node = EvictedNode(node=9, name="node9", at="08:00", at_s=world.now_s - 20.0)
    await world.put((f"{keys.EVICTED_NODE}9", evicted_node))
    with pytest.raises(Refused) as caught:
        await enrol(world)
    (problem,) = caught.value.problems
    assert problem.code == "add_evict_delay"
    assert "can join in 40 s" in problem.what
    await run(world, lambda v, o: cluster.change_cluster(v, PropertyChange(properties={"AddEvictDelay": 30}), o))
    with pytest.raises(Refused, match="can join in 10 s"):
        await enrol(world)
    world.now_s += 10.0
    assert (await enrol(world)).node.name == "node4"


async def test_cluster_property_that_is_unknown_or_out_of_range_is_refused(world: NodeInMemory) -> None:
    def change(**given: int) -> Command:
        return lambda v, o: cluster.change_cluster(v, PropertyChange(properties={**given}), o)

    assert await refused(world, change(AddEvictDelay=601, delay=1)) == {"property_range", "property_unknown"}
    assert not (await run(world, change(add_evict_delay_s=60))).changed
    assert cluster_status(world).properties["add_evict_delay_s"] == 60


# ---------------------------------------------------------------- rename a node or cluster; stop and destroy a cluster


async def test_old_name_of_a_renamed_node_can_be_given_to_another_node(world: NodeInMemory) -> None:
    def rename(name: str, new_name: str) -> Command:
        return lambda v, o: nodes.rename_node(v, name, RenameRequest(name=new_name), o)

    assert await refused(world, rename("node3", "NODE2")) == {"name_in_use"}
    assert await refused(world, rename("node9", "a b")) == {"name_unknown", "name_form"}
    await run(world, rename("node3", "Node3"))
    assert show_node(world, "node3").name == "Node3", "only its case has changed"
    await run(world, rename("node3", "annex"))
    assert not (await run(world, rename("annex", "annex"))).changed
    assert show_node(world, "ANNEX").number == 3
    await run(world, rename("node2", "node3"))
    names = (await world.store.read(prefixes=[f"{keys.NAME_INDEX}node/"])).items
    assert {item.key: item.value for item in names} == {
        keys.name_index_key("node", "annex"): b"3", keys.name_index_key("node", "node3"): b"2",
    }  # fmt: skip


async def test_two_simultaneous_commands_cannot_give_the_same_name_to_two_nodes(world: NodeInMemory) -> None:
    """The key of the name in the store decides, not the cache: only one of the commands gets the name."""
    change = nodes.rename_node(world.view, "node3", RenameRequest(name="annex"), new_change_context(world, "ann", ""))
    await run(world, lambda v, o: nodes.rename_node(v, "node2", RenameRequest(name="Annex"), o))
    assert not (await world.store.commit(change.guards, change.writes)).succeeded


async def test_cluster_stop_tells_every_active_node_to_stop_in_one_transaction(world: NodeInMemory) -> None:
    await world.put((keys.member_key(3), MemberRecord(node=3, state="down", incarnation="3.a")))
    before = world.engine.engine.revision
    await run(world, stop_cluster)
    assert world.engine.engine.revision == before + 1, "one transaction"
    assert [world.view.node_intent(node).stopping for node in (1, 2, 3)] == [True, True, False]
    assert not (await run(world, stop_cluster)).changed


async def test_destroying_a_cluster_warns_about_nodes_that_are_down(world: NodeInMemory) -> None:
    assert await refused(world, lambda v, o: destroy_cluster(v, DestroyRequest(), o)) == {"destruction_not_confirmed"}
    await world.put((keys.member_key(3), MemberRecord(node=3, state="down", incarnation="3.a")))
    made = await run(world, lambda v, o: destroy_cluster(v, DestroyRequest(force=True), o), "moved out")
    assert ["node3" in problem.what for problem in made.warnings] == [True]
    assert world.view.cluster is not None
    assert world.view.cluster.record.destroyed is not None
    assert world.view.node_intent(1).stopping
