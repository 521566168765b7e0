"""The only copy of acknowledged changes is waited for, and is overwritten only after a person has named it."""

from __future__ import annotations

import pytest

from core.failover.test_replicated_groups import ReplicatedCluster, any_one_of, roles, running, without_two_nodes
from quorate.control.groups.replicas import restart_replica
from quorate.core.placement.readers import read_replica_obstacle
from quorate.core.replication.adoption import with_authoritative_data
from quorate.model.base import replace
from quorate.model.problems import Refused
from quorate.model.resources.replication import AuthoritativeDataChoice
from quorate.model.resources.workload import GroupSpec
from quorate.schema.groups import ReplicaActionRequest

ASYNCHRONOUS_TYPES = pytest.mark.parametrize("kind", ["redis", "ocf-replicated:heartbeat:redis", "custom"])


def lose_lone_primary(**values: object) -> ReplicatedCluster:
    """Return a cluster in which n1 has acknowledged changes alone, and was lost as n2 and n3 returned."""
    cluster = running(**values)
    cluster.down(2)
    cluster.down(3)
    cluster.run()
    cluster.write(1000)
    cluster.down(1, "fenced")
    cluster.up(2)
    cluster.up(3)
    cluster.run()
    return cluster


def after_accepted_loss(**values: object) -> ReplicatedCluster:
    """Return a cluster that has continued on n2 without n1, which has returned with 1000 more changes."""
    cluster = lose_lone_primary(**values)
    cluster.accept_loss()
    cluster.run()
    cluster.up(1)
    cluster.run()
    return cluster


@ASYNCHRONOUS_TYPES
@pytest.mark.parametrize("stored", ["none", "any"])
def test_lone_primary_of_an_asynchronous_type_is_awaited(kind: str, stored: str) -> None:
    cluster = lose_lone_primary(type=kind, keeps_acknowledged_changes=False, acceptable_loss=stored)
    assert cluster.view.assignments["g"].record.phase == "choose"
    cluster.up(1)
    cluster.run()
    assert cluster.owner == 1
    assert min(state.position[1] for state in cluster.replicas.values()) > 1000


@pytest.mark.parametrize(
    "values", [{"acceptable_loss": "any"}, {"keeps_acknowledged_changes": False, "disposable_data": True}]
)
def test_data_that_are_declared_disposable_never_need_a_person(values: dict[str, object]) -> None:
    cluster = lose_lone_primary(**values)
    cluster.up(1)
    cluster.run()
    assert cluster.durability == (any_one_of(2, 1, 3),)


@pytest.mark.parametrize("keeps_acknowledged_changes", [True, False])
def test_tail_of_a_crashed_primary_needs_nobody(keeps_acknowledged_changes: bool) -> None:
    cluster = running(keeps_acknowledged_changes=keeps_acknowledged_changes)
    cluster.write(5)
    cluster.down(1)
    cluster.run()
    cluster.up(1)
    cluster.run()
    assert cluster.durability == (any_one_of(2, 1, 3),)


@pytest.mark.parametrize("kind", ["postgresql", "redis", "replicated_disk", "ocf-replicated:heartbeat:redis"])
def test_replica_that_is_ahead_after_an_accepted_loss_keeps_its_data_until_it_is_named(kind: str) -> None:
    cluster = after_accepted_loss(type=kind)
    cluster.move(3)  # a later election changes nothing
    assert (cluster.replicas[1].position, roles(cluster)[1:]) == ((1, 1001), ("diverged", "complete", "primary"))
    assert cluster.durability == (any_one_of(3, 2),)
    assert read_replica_obstacle(cluster.view, GroupSpec(id="o", name="o", reads_from="g"), 1) is not None
    with pytest.raises(Refused, match="may have acknowledged changes"):
        restart_replica(cluster.view, "g", ReplicaActionRequest(node="n1"), cluster._change_context(""))
    cluster.rebuild("n1")
    assert cluster.durability == (any_one_of(3, 1, 2),)


def test_diverged_replica_of_an_agent_is_not_started() -> None:
    """The agent would make it follow the primary."""
    cluster = after_accepted_loss(type="ocf-replicated:heartbeat:redis")
    assert cluster.replicas[1].number < cluster.replicas[2].number


def test_missing_replica_that_is_not_ahead_needs_nobody() -> None:
    cluster = running()
    cluster.write(5)
    cluster.down(1, "fenced")
    cluster.down(3)
    cluster.run()
    cluster.accept_loss()
    cluster.run()
    cluster.up(3)
    cluster.up(1)
    cluster.run()
    assert roles(cluster)[1:] == ("diverged", "primary", "complete")


def test_replica_that_may_never_be_primary_keeps_the_changes_that_only_it_has() -> None:
    cluster = running(never_primary_nodes=("n3",))
    cluster.down(2)
    cluster.run()
    cluster.write(5, 3)
    cluster.down(1, "fenced")
    cluster.up(2)
    cluster.run()
    cluster.accept_loss()
    cluster.run()
    assert (cluster.replicas[3].position, roles(cluster)[1:]) == ((1, 6), ("node_down", "primary", "diverged"))


def test_diverged_replica_becomes_primary_only_if_no_other_is_left_and_a_person_agrees() -> None:
    cluster = after_accepted_loss()
    cluster.down(2, "fenced")
    cluster.down(3)
    cluster.run()
    assert "--accept-loss" in cluster.explanation()
    cluster.accept_loss()
    cluster.run()
    cluster.up(2)
    cluster.up(3)
    cluster.run()
    assert roles(cluster)[1:] == ("primary", "diverged", "diverged")


def test_restore_does_not_discard_a_diverged_replica_but_can_choose_it() -> None:
    cluster = without_two_nodes()
    cluster.confirm_off("n1")
    cluster.accept_loss()
    cluster.run()
    record = cluster.view.replication["r"].record
    assert with_authoritative_data(record, AuthoritativeDataChoice(node=3), (1, 2, 3), ()).diverged.keys() == {1}


def test_data_that_the_cluster_found_on_a_node_stay_until_they_are_named() -> None:
    cluster = ReplicatedCluster()
    cluster.has_data = {1, 2}
    cluster.change(possible_owners=(2,))
    cluster.run()
    cluster.change(possible_owners=())
    cluster.run()
    cluster.move(3)
    assert roles(cluster)[1:] == ("diverged", "complete", "primary")
    assert cluster.replicas[1].number == 0, "after any step, the resource host no longer looks for such data"
    cluster.replicas[1] = replace(cluster.replicas[1], has_data=False)  # somebody has renamed the directory
    cluster.run()
    assert cluster.durability == (any_one_of(3, 1, 2),)
