"""Commands refuse a version of etcd that the cluster does not survive, and the status names it."""

from __future__ import annotations

from in_memory.commands_run import problems_of, run
from in_memory.node_in_memory import NodeInMemory

from quorate.control.nodes.join import validate_join_request
from quorate.control.nodes.pause_drain_stop import restart_node
from quorate.control.nodes.rebuild_member import rebuild_etcd_member
from quorate.control.nodes.upgrade_node import until_node_upgraded, upgrade_node
from quorate.control.queries.status import cluster_status
from quorate.core.membership.upgrade_order import next_node_to_upgrade, pending_upgrade
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.enrolment import EnrolmentRequest
from quorate.model.cluster.versions import LOCAL_SOFTWARE_INFO
from quorate.model.quorum.etcd_versions import NodeEtcdVersions
from quorate.model.quorum.store_member import EtcdMemberStatus
from quorate.schema.nodes import RebuildMemberRequest

OLD = NodeEtcdVersions(installed="3.5.16", running="3.5.16", data="3.5")


async def report(world: NodeInMemory, node: int, etcd: NodeEtcdVersions, upgrade: str = "") -> None:
    await world.put(
        (
            keys.node_status_key(node, "software"),
            replace(LOCAL_SOFTWARE_INFO, can_restart=True, etcd=etcd, upgrade=upgrade),
        )
    )


def remedies(world: NodeInMemory) -> dict[str, str]:
    return {one.code: f"{one.what} → {one.remedy}" for one in cluster_status(world).problems}


async def test_status_names_an_unsafe_version_before_a_restart_and_no_command_starts_it(world: NodeInMemory) -> None:
    for node in (1, 2, 3):
        await report(world, node, replace(OLD, installed="3.6.14") if node == 2 else OLD)
    assert remedies(world)["etcd_step_refused"] == (
        "node2 must not use its etcd 3.6.14: all members must first run 3.5.26 or later, but node1 has 3.5.16, "
        "node2 has 3.5.16, node3 has 3.5.16 → install etcd 3.5.26 or a later 3.5 on node2. When all nodes and the "
        "witness host run it, continue with the next series of etcd"
    )
    for attempt in (
        run(world, lambda view, at: upgrade_node(view, "node2", at)),
        run(world, lambda view, at: restart_node(view, "node2", at)),
        run(world, lambda view, at: rebuild_etcd_member(view, "node2", RebuildMemberRequest(force=True), at)),
    ):
        assert [one.code for one in await problems_of(world, attempt)] == ["etcd_step_refused"]
    request = EnrolmentRequest(secret="", name="n4", networks={}, certificate_request="", version="1", etcd="3.4.23")
    assert "etcd_step_refused" in {
        one.code for one in validate_join_request(world.view, world.view.cluster_spec, request, 0)
    }


async def test_machine_that_was_set_back_is_told_its_version_and_not_to_check_its_disk(world: NodeInMemory) -> None:
    await report(world, 1, OLD)
    await report(world, 3, NodeEtcdVersions(installed="3.4.23", running="3.4.23", data="3.4"))
    await world.put(
        (keys.node_status_key(3, "store"), EtcdMemberStatus(node=3, incarnation="3.a", fails=True, detail="downgrade"))
    )
    found = remedies(world)
    assert found["etcd_step_refused"].endswith("→ install etcd 3.5.26 or a later 3.5 on node3")
    assert "store_member_fails" not in found


async def test_next_node_is_upgraded_only_after_the_member_of_the_previous_one_works_again(world: NodeInMemory) -> None:
    newer = replace(OLD, installed="3.5.30")
    await report(world, 1, newer)
    assert remedies(world)["member_runs_previous_etcd"].endswith("quorate node upgrade node1 --wait")
    await run(world, lambda view, at: upgrade_node(view, "node1", at))
    await run(world, lambda view, at: upgrade_node(view, "node2", at))
    request = pending_upgrade(world.view, 1)
    await report(world, 1, replace(newer, restarts=True), request)
    assert (next_node_to_upgrade(world.view), until_node_upgraded(1)(world.view)) == (0, "pending")
    await report(world, 1, replace(newer, running="3.5.30"), request)
    assert (next_node_to_upgrade(world.view), until_node_upgraded(1)(world.view)) == (2, "done")
    assert "member_runs_previous_etcd" not in remedies(world)
