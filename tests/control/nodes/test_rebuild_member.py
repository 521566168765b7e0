"""An etcd member that does not work is reported, counts as lost, and can be rebuilt by a command."""

from __future__ import annotations

from pathlib import Path

import pytest
from in_memory.commands_run import run
from in_memory.node_in_memory import NodeInMemory, faces_world, node_spec

from quorate.control.nodes import pause_drain_stop as nodes
from quorate.control.nodes.rebuild_member import _problems, rebuild_etcd_member, until_member_rebuilt
from quorate.control.queries.status import cluster_status
from quorate.core.quorum.member_health import port_in_use_message
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.membership import MemberRecord
from quorate.model.cluster.topology import HeartbeatPathsStatus
from quorate.model.problems import Refused
from quorate.model.quorum.configuration import QuorumSpec, QuorumStorageStatus
from quorate.model.quorum.store_member import EtcdMemberStatus, NearlyFullDisk
from quorate.schema.nodes import RebuildMemberRequest


async def report_member(world: NodeInMemory, node: int, **fields: object) -> None:
    status = EtcdMemberStatus(node=node, incarnation=f"{node}.a", **fields)
    await world.put((keys.node_status_key(node, "store"), status))


async def ask(world: NodeInMemory, name: str = "node3", *, force: bool = False) -> None:
    request = RebuildMemberRequest(force=force)
    await run(world, lambda v, o: rebuild_etcd_member(v, name, request, o))


async def refused(world: NodeInMemory, name: str = "node3", *, force: bool = False) -> set[str]:
    with pytest.raises(Refused) as caught:
        await ask(world, name, force=force)
    return {problem.code for problem in caught.value.problems}


async def test_status_names_a_failing_etcd_member_and_counts_its_vote_as_lost(world: NodeInMemory) -> None:
    before = cluster_status(world).store
    await report_member(world, 3, fails=True, detail="walpb: crc mismatch")
    status = cluster_status(world)
    assert (before.further_losses, status.store.further_losses) == (1, 0)
    assert status.store.voters_up == ("node1", "node2")
    (alone,) = [problem for problem in status.problems if problem.code == "store_no_further_loss"]
    assert "start" not in alone.remedy, "node3 runs"
    (reported,) = [problem for problem in status.problems if problem.code == "store_member_fails"]
    assert "walpb: crc mismatch" in reported.what
    assert "rebuild-member node3" in reported.remedy
    await world.put((keys.member_key(3), MemberRecord(node=3, state="up", incarnation="3.b")))
    assert cluster_status(world).store.further_losses == 1, "what a former life said does not count (rule 14)"


async def test_status_names_the_program_that_uses_the_port_of_an_etcd_member(world: NodeInMemory) -> None:
    """The status once proposed to repair the disk, and did not mention a node that had no vote yet."""
    for node in (1, 2):
        await world.put((f"{keys.SPEC_NODE}{node}", replace(node_spec(node), votes=1)))
    await world.put((f"{keys.SPEC_NODE}3", replace(node_spec(3), votes=0, vote_pending=True)))
    await report_member(world, 3, fails=True, port=7402, detail=port_in_use_message(7402, "etcd (process 12)"))
    reported = {problem.code: problem for problem in cluster_status(world).problems}
    fails = reported["store_port_taken"]
    assert "another program uses TCP port 7402: etcd (process 12)" in fails.what
    assert fails.remedy.startswith("stop the program that uses port 7402")
    assert "etcd.log" in fails.remedy
    assert reported["store_no_further_loss"].remedy == "solve the reported etcd problem of node3"
    await report_member(world, 3)
    reported = {problem.code: problem for problem in cluster_status(world).problems}
    assert "store_port_taken" not in reported
    assert (
        reported["store_no_further_loss"].remedy
        == "wait up to a minute: node3 will get a vote; if not, see /var/log/quorate/service.log there"
    )


async def test_member_is_not_rebuilt_while_two_machines_claim_to_be_its_node(world: NodeInMemory) -> None:
    """The copy could get the new member, and the original would have none."""
    await report_member(world, 3, fails=True)
    await world.put(
        (keys.node_status_key(1, "paths"), HeartbeatPathsStatus(node=1, incarnation="1.a", duplicate_nodes=(3,)))
    )
    assert await refused(world) == await refused(world, force=True) == {"node_claimed_twice"}
    await world.put((keys.node_status_key(1, "paths"), HeartbeatPathsStatus(node=1, incarnation="1.a")))
    await ask(world)


async def test_status_proposes_to_inspect_a_member_with_newer_data_before_a_rebuild(world: NodeInMemory) -> None:
    await report_member(world, 3, fails=True, age="ahead")
    (reported,) = [problem for problem in cluster_status(world).problems if problem.code == "store_member_ahead"]
    assert reported.remedy.startswith("first run `quorate status` on node")


async def test_status_warns_about_a_slow_disk_and_still_counts_the_vote_of_its_node(world: NodeInMemory) -> None:
    await report_member(world, 2, slow_ms=250)
    (reported,) = [problem for problem in cluster_status(world).problems if problem.code == "store_disk_slow"]
    assert "node2 is slow" in reported.what
    assert "250 ms" in reported.what
    assert cluster_status(world).store.further_losses == 1


async def test_status_names_a_nearly_full_disk_also_if_the_member_has_failed(world: NodeInMemory) -> None:
    await report_member(world, 2, fails=True, full_disks=(NearlyFullDisk(directory="/var/lib/quorate", percent=97),))
    (reported,) = [problem for problem in cluster_status(world).problems if problem.code == "disk_nearly_full"]
    assert reported.what == "the disk of /var/lib/quorate on node2 has used 97 % of its space"


async def test_failing_member_can_be_rebuilt_if_the_other_members_have_the_data(world: NodeInMemory) -> None:
    assert await refused(world) == {"member_serves"}
    assert await refused(world, "nobody") == {"name_unknown"}
    await report_member(world, 3, fails=True)
    done = until_member_rebuilt(3)
    await ask(world)
    await ask(world)
    assert world.view.node_intent(3).rebuild
    assert done(world.view) == "pending"
    assert "member_rebuilt" in {problem.code for problem in cluster_status(world).problems}
    await run(world, lambda v, o: nodes.pause_node(v, "node3", o))
    assert world.view.node_intent(3).rebuild, "another request keeps this one"
    await world.put((f"{keys.INTENT_NODE}3", replace(world.view.node_intent(3), rebuild="")))
    await report_member(world, 3)
    assert done(world.view) == "done"


async def test_rebuild_is_refused_if_the_other_members_cannot_supply_the_data(world: NodeInMemory) -> None:
    await report_member(world, 3, fails=True)
    await report_member(world, 2, fails=True)
    assert await refused(world) == {"others_too_few"}
    await report_member(world, 2)
    await world.put((keys.member_key(2), MemberRecord(node=2, state="down", incarnation="2.a")))
    assert await refused(world, force=True) == {"others_too_few"}
    assert await refused(world, "node2") == {"node_must_be_up"}
    await world.put((f"{keys.SPEC_NODE}1", replace(node_spec(1), votes=0)))
    assert await refused(world, "node1") == {"member_without_vote"}


async def test_rebuild_in_a_cluster_of_two_nodes_needs_both_members_or_the_witness(tmp_path: Path) -> None:
    async with faces_world(tmp_path, nodes=2) as two:
        assert not _problems(two.view, two.view.nodes[2].record, force=True), "both members can remove one of them"
        light = QuorumSpec(model="light_witness", kind="share", path="/mnt/w")
        reported = QuorumStorageStatus(incarnation="1.a", reached=True, record_opened=True)
        await two.put((keys.SPEC_QUORUM, light), (keys.node_status_key(1, "quorum"), replace(reported, seen_holder=2)))
        assert await refused(two, "node2", force=True) == {"others_too_few"}, "the record names node2"
        await two.put((keys.node_status_key(1, "quorum"), reported))
        assert await refused(two, "node2") == {"member_serves"}
        await ask(two, "node2", force=True)
        assert two.view.node_intent(2).rebuild
