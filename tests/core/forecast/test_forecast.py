"""Test forecasts: what a forecast says is what then happens, and a settled cluster stays as it is."""

from __future__ import annotations

import dataclasses
import random

import pytest
from hypothesis import given
from hypothesis import strategies as st
from in_memory.drawn_worlds import (
    NOW,
    DrawnGroup,
    Event,
    World,
    bytes_of,
    final_states,
    has_majority,
    planned_writes,
    run_until_settled,
    settled,
    worlds,
    write_all,
)
from in_memory.small_views import Cluster

from quorate.core.forecast.losses import predict_loss
from quorate.core.forecast.no_failover_target import find_groups_without_target
from quorate.core.forecast.simulate import Prediction, predict, predict_baseline
from quorate.core.forecast.simulate_owner import simulate_assignment
from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.base import Value, encode
from quorate.model.cluster.nodes import ClusterSpec, NodeIntent, NodeSpec
from quorate.model.messages.reasons import REASONS
from quorate.model.quorum.configuration import QUORUM_RESOURCE_VOTER_ID, QuorumSpec
from quorate.model.resources.maintenance import Maintenance
from quorate.model.resources.workload import FailResourceRequest, GroupIntent


def foreseen(world: World, cluster: Cluster) -> tuple[Prediction, ClusterView]:
    imagined = cluster.view.copy_with_writes(bytes_of(planned_writes(world, cluster)))
    return predict(cluster.view, imagined, NOW), imagined


@given(worlds())
def test_forecast_of_a_change_equals_what_then_happens(world: World) -> None:
    cluster = settled(world)
    before = final_states(cluster.view)
    found, imagined = foreseen(world, cluster)
    assert final_states(cluster.view) == before, "asking changes nothing"
    assert found.settled
    write_all(cluster, planned_writes(world, cluster))
    happened = run_until_settled(cluster)
    steps = [
        Event(s.group, s.what, s.source, s.target, tuple(sorted(s.resources)), s.cause, s.reasons) for s in found.steps
    ]
    assert steps == happened
    assert final_states(imagined) == final_states(cluster.view)


@given(worlds(alone=True), st.integers(0, 1 << 16))
def test_forecast_for_independent_groups_holds_even_if_owners_are_slow(world: World, seed: int) -> None:
    cluster = settled(world)
    _, imagined = foreseen(world, cluster)
    write_all(cluster, planned_writes(world, cluster))
    run_until_settled(cluster, random.Random(seed))
    assert final_states(imagined) == final_states(cluster.view)


@given(worlds(), st.integers(0, 1 << 16))
def test_cluster_settles_after_a_change_even_if_owners_are_slow(world: World, seed: int) -> None:
    cluster = settled(world)
    write_all(cluster, planned_writes(world, cluster))
    run_until_settled(cluster, random.Random(seed))
    leads = has_majority(cluster.view)
    assert not predict(cluster.view, cluster.view.copy_with_writes(()), NOW, leads=leads).steps


@given(worlds())
def test_forecast_of_a_settled_cluster_without_a_change_has_no_steps(world: World) -> None:
    cluster = settled(world)
    found = predict(cluster.view, cluster.view.copy_with_writes(()), NOW)
    assert found.settled
    assert not found.steps


@given(worlds())
def test_every_move_in_a_forecast_has_a_reason(world: World) -> None:
    cluster = settled(world)
    found, _ = foreseen(world, cluster)
    for step in found.steps:
        assert step.what in {"stop", "start"} or step.reasons
        assert all(reason.code in REASONS for reason in step.reasons)
        assert not step.anyway, "a settled cluster does nothing by itself"
    for one in found.unserved:
        assert one.waits or one.before or world.change in {"lost", "offline", "pause"}


@given(worlds())
def test_same_change_always_gives_the_same_forecast(world: World) -> None:
    assert foreseen(world, settled(world))[0] == foreseen(world, settled(world))[0]


@given(worlds())
def test_cluster_status_and_forecast_name_the_same_groups_without_a_target(world: World) -> None:
    cluster = settled(world)
    warned = find_groups_without_target(cluster.view, NOW).without
    for node in cluster.view.authority.up():
        loss = predict_loss(cluster.view, {node}, NOW)
        offline = {
            one.group: {reason.code for reason in one.waits} for one in loss.prediction.unserved if not one.before
        }
        by_design = {group for group, why in offline.items() if "priority_zero" in why} | {*loss.missing_proof}
        if loss.keeps_majority:
            assert {*warned.get(node, ())} == offline.keys() - by_design
        else:
            assert {*warned.get(node, ())} <= offline.keys(), "the warning about the majority has the others"


def owned_web(**site: object) -> Cluster:
    """Return a cluster with a group of two resources, which is online on node 1 of three."""
    cluster = Cluster(3)
    cluster.put(keys.SPEC_CLUSTER, ClusterSpec(name="c", id="c"))
    cluster.group("web")
    cluster.resource("addr", "web", **site)
    cluster.resource("site", "web", depends_on=(("addr",),))
    cluster.assigned(1, "web")
    cluster.status("web")
    now = cluster.view.assignments["web"].record
    status, _ = simulate_assignment(cluster.view, now, NOW.wall_s)  # the group was online, so the owner reports proofs
    cluster.put(keys.group_status_key(1, "web"), status)
    return cluster


def told(found: Prediction) -> list[tuple[str, int, int, tuple[str, ...]]]:
    return [(step.what, step.source, step.target, step.resources) for step in found.steps]


def imagined(cluster: Cluster, key: str, value: Value) -> Prediction:
    return predict(cluster.view, cluster.view.copy_with_writes([(key, encode(value))]), NOW)


FAIL = GroupIntent(persistent_state=True, fail={"addr": FailResourceRequest(id="f", number=1)})


def test_forecast_restarts_a_failed_resource_with_the_resources_that_need_it() -> None:
    found = imagined(owned_web(), keys.INTENT_GROUP + "web", FAIL)
    assert [(what, sorted(r)) for what, _, _, r in told(found)] == [
        ("stop", ["addr", "site"]),
        ("start", ["addr", "site"]),
    ]
    assert found.steps[1].resources == ("addr", "site"), "in the order of dependencies"


def test_forecast_moves_a_group_if_its_failed_resource_has_no_restart_left() -> None:
    found = imagined(owned_web(restart_threshold=0), keys.INTENT_GROUP + "web", FAIL)
    assert [what for what, *_ in told(found)] == ["stop", "move", "start"]
    assert (found.steps[1].cause, found.steps[1].target) == ("resource_failed", 2)
    assert not found.unserved


def test_forecast_starts_and_moves_nothing_during_maintenance() -> None:
    cluster = owned_web()
    cluster.intent("web", persistent_state=False)
    now = cluster.view.assignments["web"].record
    status, _ = simulate_assignment(cluster.view, now, NOW.wall_s)
    cluster.put(keys.group_status_key(1, "web"), status)
    intent = GroupIntent(persistent_state=True, maintenance=Maintenance(author="ann"))
    found = imagined(cluster, keys.INTENT_GROUP + "web", intent)
    assert not found.steps
    assert [one.group for one in found.unserved] == ["web"]


def test_forecast_of_a_node_stop_shows_which_groups_move_and_which_end() -> None:
    cluster = Cluster(2)
    cluster.put(keys.SPEC_CLUSTER, ClusterSpec(name="c", id="c"))
    cluster.group("stays")
    cluster.resource("disk", "stays", possible_owners=(2,))
    cluster.group("goes")
    cluster.resource("addr", "goes")
    cluster.assigned(2, "stays")
    cluster.assigned(2, "goes")
    cluster.status("stays")
    cluster.status("goes")
    imagined = cluster.view.copy_with_writes([(f"{keys.INTENT_NODE}2", encode(NodeIntent(stopping=True)))])
    found = predict(cluster.view, imagined, NOW)
    assert [(s.group, s.what, s.source, s.target) for s in found.steps] == [
        ("goes", "move", 2, 1),
        ("goes", "stop", 2, 2),
        ("goes", "start", 1, 1),
        ("stays", "stop", 2, 2),
    ]
    assert [(one.group, one.before) for one in found.unserved] == [("stays", False)]


def test_forecast_marks_the_steps_that_would_happen_without_the_change() -> None:
    cluster = Cluster(2)
    cluster.put(keys.SPEC_CLUSTER, ClusterSpec(name="c", id="c"))
    cluster.group("late")
    cluster.resource("one", "late")
    cluster.group("other", online=False)
    cluster.resource("two", "other")
    cluster.assigned(2, "other")
    wanted = encode(GroupIntent(persistent_state=True))
    found = predict(cluster.view, cluster.view.copy_with_writes([(keys.INTENT_GROUP + "other", wanted)]), NOW)
    assert {(s.group, s.what, s.anyway) for s in found.steps} == {
        ("late", "place", True), ("late", "start", True), ("other", "start", False),
    }  # fmt: skip


def test_forecast_of_a_lost_majority_moves_no_group() -> None:
    cluster = Cluster(2)
    cluster.put(keys.SPEC_CLUSTER, ClusterSpec(name="c", id="c"))
    cluster.group("web")
    cluster.resource("site", "web")
    cluster.assigned(1, "web")
    cluster.status("web")
    found = predict_loss(cluster.view, {1}, NOW)
    assert not found.keeps_majority
    assert not found.prediction.steps
    assert [one.group for one in found.prediction.unserved] == ["web"]
    assert [reason.code for reason in found.prediction.unserved[0].waits] == ["no_majority"]


def owned_db(nodes: int, quorum_votes: int = 0) -> Cluster:
    """Return a cluster with a group that is online on node 1."""
    cluster = Cluster(nodes)
    cluster.put(keys.SPEC_CLUSTER, ClusterSpec(name="c", id="c"))
    cluster.put(keys.SPEC_QUORUM, QuorumSpec(model="node_and_disk_majority", kind="directory", votes=quorum_votes))
    cluster.group("db", required_proof="fenced")
    cluster.resource("disk", "db")
    cluster.assigned(1, "db")
    cluster.status("db")
    return cluster


def test_groups_on_the_remaining_nodes_stop_if_too_many_nodes_are_lost() -> None:
    found = predict_loss(owned_db(3).view, {2, 3}, NOW)
    assert not found.keeps_majority
    assert told(found.prediction) == [("stop", 1, 1, ("disk",))]
    assert [one.group for one in found.prediction.unserved] == ["db"]
    assert [(step.group, step.what) for step in found.moved] == [("db", "stop")]
    assert not found.missing_proof, "the node itself confirms that the group has ended"


@pytest.mark.parametrize(("nodes", "stops"), [(2, True), (3, False)])
def test_lost_quorum_resource_stops_groups_only_if_leases_cannot_be_renewed(nodes: int, stops: bool) -> None:
    """Two of four votes are no majority. But without these nodes there is no majority either, so they go on."""
    cluster = owned_db(nodes, quorum_votes=1)
    cluster.member(nodes, up=False)
    found = predict_loss(cluster.view, {QUORUM_RESOURCE_VOTER_ID}, NOW)
    assert not found.keeps_majority
    assert [one.group for one in found.prediction.unserved] == (["db"] if stops else [])


def test_forecast_of_a_node_loss_includes_the_groups_that_are_preempted() -> None:
    cluster = Cluster(4)
    cluster.put(keys.SPEC_CLUSTER, ClusterSpec(name="c", id="c"))
    for node, room in ((1, 10), (2, 10), (3, 4), (4, 0)):
        cluster.put(f"{keys.SPEC_NODE}{node}", NodeSpec(node=node, name=f"n{node}", capacity={"memory": room}))
    for group, node, priority, need in (("high", 1, 3000, 10), ("low", 2, 1000, 6), ("small", 2, 1100, 4)):
        cluster.group(group, priority=priority, demand={"memory": need})
        cluster.resource(f"{group}1", group)
        cluster.assigned(node, group)
        cluster.status(group)
    found = predict_loss(cluster.view, {1}, NOW)
    assert found.keeps_majority
    assert {(one.group, one.what, one.source, one.target) for one in found.moved} == {
        ("high", "move", 1, 2), ("low", "hold", 2, 2), ("small", "move", 2, 3),
    }  # fmt: skip
    assert [one.group for one in found.prediction.unserved] == ["low"]


def test_group_with_enforced_affinity_follows_a_companion_that_fails_back() -> None:
    """The coordinator looked only at the group that had moved. A property found this."""
    alone = DrawnGroup((), frozenset(), 0, 2000, 0, False, False, False, False, "node", False, True, "lease")
    bound = dataclasses.replace(alone, together=True, enforced=True)
    returning = dataclasses.replace(alone, together=True, preferred=(1,), failback=1)
    cluster = settled(World(2, 2, ("", ""), 0, 0, (alone, bound, returning), "lost", 1, 0))
    moved = [(known.record.cause, known.record.owner) for known in cluster.view.assignments.values()]
    assert moved[1:] == [("followed", 1), ("failback", 1)]


@given(worlds())
def test_forecast_of_a_settled_cluster_has_no_step_that_the_coordinator_has_missed(world: World) -> None:
    assert predict_baseline(settled(world).view, NOW).steps == frozenset()


@given(worlds())
def test_forecast_of_a_node_loss_lists_every_affected_group_once(world: World) -> None:
    cluster = settled(world)
    for node in cluster.view.authority.up():
        loss = predict_loss(cluster.view, {node}, NOW)
        groups = [step.group for step in loss.moved]
        assert len(groups) == len(set(groups))
        owners = {group: known.record.owner for group, known in cluster.view.assignments.items()}
        ended = dict(owners)
        for step in loss.prediction.steps:
            if step.what in {"stop", "start"}:
                assert step.group in groups
            else:
                ended[step.group] = step.target
        assert {group for group in ended if ended[group] != owners.get(group)} <= set(groups)
