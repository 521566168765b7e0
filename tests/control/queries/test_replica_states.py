"""The state and the lag of each replica, in the description of its group, in the status and in the metrics."""

from __future__ import annotations

import pytest
from in_memory.database_group import DatabaseGroup
from in_memory.node_in_memory import NodeInMemory

from quorate.control.queries.cluster_metrics import cluster_metrics
from quorate.control.queries.explain import decision_time_now
from quorate.control.queries.forecast import forecast_failures, preview_node_loss
from quorate.control.queries.readiness import show_readiness
from quorate.control.queries.status import cluster_status
from quorate.core.drills import drill_violations
from quorate.core.explain.replicas import catching_up_nodes, describe_replicas
from quorate.model import keys
from quorate.model.cluster.drills import Drill
from quorate.model.cluster.membership import MemberRecord
from quorate.model.resources.replication import Lag, ReplicaDetails
from quorate.output.cluster_summary import availability_indicator
from quorate.output.render import plain_lines
from quorate.output.views import to_page

FAR = Lag(size_bytes=200 << 20, age_s=7)


def shown(world: NodeInMemory) -> list[tuple[str, Lag | None, str]]:
    """Return the role, the lag and the detail of the replicas on node2 and node3."""
    found = describe_replicas(world.view, world.group_id("db"))
    assert found is not None
    return [(one.role, one.lag, one.detail) for one in found.replicas[1:]]


def problems(world: NodeInMemory) -> dict[str, str]:
    return {one.code: one.what for one in cluster_status(world).problems if one.where == "resource.server"}


async def test_large_lag_is_a_warning_unless_a_stall_or_a_lost_node_explains_it(world: NodeInMemory) -> None:
    database = await DatabaseGroup(world).start()
    await database.details(1, lags={"node2": FAR, "node3": Lag(size_bytes=5)})
    assert problems(world) == {
        "replica_lags": "the replica of resource server on node2 is far behind the primary (200 MiB, 7 s)"
    }
    await database.details(2, stall="it is paused")
    assert shown(world) == [("stalled", FAR, "it is paused"), ("complete", Lag(size_bytes=5), "")]
    assert problems(world).keys() == {"replica_stalled"}
    await world.put((keys.member_key(2), MemberRecord(node=2, state="down", incarnation="2.a")))
    assert (problems(world), shown(world)[0]) == ({}, ("node_down", None, ""))


async def test_status_calls_the_primary_by_its_name_and_has_a_remedy_for_its_slots(world: NodeInMemory) -> None:
    database = await DatabaseGroup(world).start()
    await database.reports(1, problem="it is tired")
    await database.details(1, local_slots=("shop",))
    assert problems(world) == {
        "replica_fails": "the primary of resource server on node1 has a problem: it is tired",
        "failover_drops_slots": "a failover of group db would drop the logical slots shop",
    }


@pytest.mark.parametrize("fault", [{"problem": "it lacks a locale"}, {"details": ReplicaDetails(backup_problem="no")}])
async def test_failover_avoids_a_replica_with_a_known_fault(world: NodeInMemory, fault: dict[str, object]) -> None:
    database = await DatabaseGroup(world).start()
    for node in (1, 2, 3):
        await database.reports(node, position=(1, 9), highest=(1, 9), **(fault if node < 3 else {}))
    assert "moves from node1 to node3" in "\n".join(plain_lines(to_page(preview_node_loss(world, "node1"))))
    assert [one.node for one in show_readiness(world, "db").nodes if one.state == "not_ready"] == ["node2"]
    await database.reports(3, **fault)
    assert "moves from node1 to node2" in "\n".join(plain_lines(to_page(preview_node_loss(world, "node1"))))


async def test_replica_has_no_lag_and_no_stall_while_no_primary_runs(world: NodeInMemory) -> None:
    database = await DatabaseGroup(world).start()
    await database.details(1, lags={"node2": FAR})
    await database.details(2, stall="it reaches no primary")
    await world.report_states("db", {"server": "failed"})
    assert (shown(world)[0], problems(world)) == (("complete", None, ""), {})


async def test_replica_with_a_problem_is_stalled_only_if_the_primary_cannot_rely_on_it(world: NodeInMemory) -> None:
    database = await DatabaseGroup(world).start()
    await database.reports(2, problem="it lacks a slot")
    assert (shown(world)[0][0], set(problems(world))) == ("complete", {"replica_fails"})
    await database.relies_on(1)
    await database.reports(3, complete=False)
    await database.details(3, progress="42 % of 1 GiB")
    assert shown(world) == [("stalled", None, "it lacks a slot"), ("incomplete", None, "42 % of 1 GiB")]
    assert catching_up_nodes(world.view, world.group_id("db")) == [3]


async def test_status_names_the_command_that_discards_a_diverged_replica(world: NodeInMemory) -> None:
    database = await DatabaseGroup(world).start()
    await database.relies_on(1, 2)
    await database.reports(3, complete=False, has_data=True)
    (remedy,) = (one.remedy for one in cluster_status(world).problems if one.code == "replica_diverged")
    assert remedy.endswith("quorate replica rebuild db --node node3")
    assert (shown(world)[1][0], catching_up_nodes(world.view, world.group_id("db"))) == ("diverged", [])
    await database.reports(3, problem="the user postgres does not exist")  # so it cannot look for data
    assert "replica_diverged" not in problems(world)


async def test_metrics_have_the_state_the_lag_and_the_pending_restart_of_each_replica(world: NodeInMemory) -> None:
    database = await DatabaseGroup(world).start(required_standbys=1)
    await database.details(1, lags={"node2": FAR}, pending=("shared_buffers",))
    await database.details(2, stall="it is paused")
    await database.reports(1, followers=())
    families = cluster_metrics(world, frozenset(), has_lease=True)
    found = {(one.name, *one.labels.values()): one.value for family in families for one in family.samples}
    assert {
        ("quorate_cluster_replica_state", "db", "node2", "stalled"): 1,
        ("quorate_cluster_replica_state", "db", "node3", "catching_up"): 1,
        ("quorate_cluster_replica_lag_bytes", "db", "node2"): 200 << 20,
        ("quorate_cluster_replica_lag_seconds", "db", "node2"): 7,
        ("quorate_cluster_replica_restart_pending", "db", "node1"): 1,
        ("quorate_cluster_replica_restart_pending", "db", "node2"): 0,
        ("quorate_cluster_commits_wait", "db"): 1,
    }.items() <= found.items()


async def test_what_if_says_for_which_replica_a_failover_would_wait(world: NodeInMemory) -> None:
    database = await DatabaseGroup(world).start()
    for node in (1, 2, 3):
        await database.reports(node, position=(1, 9), highest=(1, 9))
    await database.details(1, lags={"node2": FAR})
    delay = "but the failover waits until node2 has replayed its WAL (it is 200 MiB, 7 s behind)"
    text = "\n".join(plain_lines(to_page(preview_node_loss(world, "node1"))))
    assert "group db moves from node1 to node3" in text
    assert delay in text
    assert f"without node1: group db moves, {delay}" in "\n".join(plain_lines(to_page(forecast_failures(world))))


async def test_what_if_says_that_commits_would_wait_without_the_last_required_replica(world: NodeInMemory) -> None:
    database = await DatabaseGroup(world).start(required_standbys=1)
    assert not preview_node_loss(world, "node2").commits_wait
    await database.relies_on(1, 2)
    words = "commits in group db wait, because too few replicas are left"
    assert words in "\n".join(plain_lines(to_page(preview_node_loss(world, "node2"))))
    found = forecast_failures(world)
    assert [loss.lost for loss in found.losses if loss.commits_wait] == ["node2"]
    assert f"without node2: {words}" in "\n".join(plain_lines(to_page(found)))


async def test_drill_may_not_kill_a_node_without_which_commits_would_wait(world: NodeInMemory) -> None:
    database = await DatabaseGroup(world).start(required_standbys=1, never_primary_nodes=["node3"])
    await database.relies_on(1, 2)
    for node in (1, 2):
        await database.reports(node, position=(1, 9), highest=(1, 9))
    for node in (1, 2, 3):
        drill = Drill(id="01A", kind="kill", node=node, author="ann", requested_s=0, state="running")
        codes = [problem.code for problem in drill_violations(world.view, drill, decision_time_now(world))]
        assert ("drill_stops_commits" in codes) == (node != 3), (node, codes)


async def test_console_does_not_say_that_all_is_served_while_commits_wait(world: NodeInMemory) -> None:
    database = await DatabaseGroup(world).start(required_standbys=1)
    assert availability_indicator(cluster_status(world)).text == "All served"
    await database.reports(1, followers=())
    assert availability_indicator(cluster_status(world)).text == "has commits that wait for replicas"


async def test_what_if_counts_no_stalled_replica_after_the_loss_of_the_primary(world: NodeInMemory) -> None:
    database = await DatabaseGroup(world).start(required_standbys=1)
    for node in (1, 2, 3):
        await database.reports(node, position=(1, 9), highest=(1, 9))
    assert "commits" not in "\n".join(plain_lines(to_page(preview_node_loss(world, "node1"))))
    await database.relies_on(1, 2)
    await database.details(3, stall="it is paused")
    text = "\n".join(plain_lines(to_page(preview_node_loss(world, "node1"))))
    assert "but commits then wait" in text
    assert "only node2 has a replica of resource server that is not stalled" in text


async def test_status_does_not_say_that_a_replica_with_a_whole_base_backup_is_being_copied(world: NodeInMemory) -> None:
    database = await DatabaseGroup(world).start()
    await database.relies_on(1)
    await database.reports(3, problem="it cannot start")
    (found,) = (one for one in cluster_status(world).problems if one.code == "replicas_not_ready")
    assert found.what.endswith("because node2 must first catch up with the primary")


async def test_replicas_with_problems_share_one_remedy_which_the_console_shows_once(world: NodeInMemory) -> None:
    database = await DatabaseGroup(world).start()
    for node in (2, 3):
        await database.reports(node, problem="it lacks a slot")
    first, second = (one.remedy for one in cluster_status(world).problems if one.code == "replica_fails")
    assert first == second
