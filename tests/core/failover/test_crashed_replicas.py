"""A pair of replicas, of which one may have lost acknowledged changes in a crash."""

from __future__ import annotations

import pytest

from core.failover.test_replicated_groups import ReplicatedCluster, any_one_of
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.nodes import NodeIntent


@pytest.fixture
def cluster() -> ReplicatedCluster:
    made = ReplicatedCluster()
    made.change(possible_owners=(1, 2))
    made.run()
    assert made.durability == (any_one_of(1, 2),)
    made.write(5, 2)
    return made


def crash(cluster, *nodes) -> None:
    for node in nodes:
        cluster.down(node)
        cluster.replicas[node] = replace(cluster.replicas[node], has_crashed=True, in_force=None, followers={})


def start(cluster, *nodes) -> str:
    """Start nodes. Return the phase of the group."""
    for node in nodes:
        cluster.up(node)
    cluster.run()
    return cluster.view.assignments["g"].record.phase


@pytest.mark.parametrize(("first", "second"), [(1, 2), (2, 1)])
def test_group_waits_for_both_nodes_after_both_have_crashed(cluster, first, second) -> None:
    crash(cluster, 1, 2)

    assert start(cluster, first) == "choose"
    said = cluster.explanation()
    assert f"n{first} has crashed, so its replica of resource r may lack acknowledged changes" in said
    assert f"start the nodes for which the group waits: n{second}" in said
    assert "--accept-loss" in said
    assert start(cluster, second) == "run"


def test_person_can_continue_with_the_replica_that_has_crashed(cluster) -> None:
    crash(cluster, 1, 2)
    start(cluster, 2)

    cluster.confirm_off("n1")
    cluster.accept_loss()

    assert (start(cluster), cluster.owner) == ("run", 2)


def test_primary_that_worked_alone_needs_no_other_replica_after_a_crash(cluster) -> None:
    crash(cluster, 2)
    cluster.run()
    crash(cluster, 1)

    assert (start(cluster, 1), cluster.owner) == ("run", 1)


@pytest.mark.parametrize(("is_paused", "owner"), [(False, 2), (True, 1)])
def test_standby_is_preferred_to_a_primary_that_has_crashed_if_it_can_run_the_group(cluster, is_paused, owner) -> None:
    if is_paused:
        cluster.put(keys.INTENT_NODE + "2", NodeIntent(paused=True))
    cluster.write(1)
    cluster.silent = {2}
    crash(cluster, 1)
    assert start(cluster, 1) == "choose"

    cluster.silent = set()

    assert (start(cluster), cluster.owner) == ("run", owner)
