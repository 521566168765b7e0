"""Test the steps that bring a node back or let it take a group. No step says to start a node that runs."""

from __future__ import annotations

from in_memory.small_views import Cluster

from quorate.core.explain.node import explain_node
from quorate.core.explain.remedies import steps_to_bring_node_up, steps_to_make_nodes_eligible
from quorate.core.network.blocked_heartbeats import BlockedPairTimers
from quorate.core.placement.choose import rank_nodes
from quorate.core.placement.state import PlacementState
from quorate.core.view.decision_time import DecisionTime
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.membership import JoinRequest, NodeFailureHistory
from quorate.model.cluster.nodes import ClusterSpec, NodeSpec
from quorate.model.cluster.topology import HeartbeatPathsStatus
from quorate.model.cluster.versions import PROTOCOL_RELEASE, SoftwareInfo
from quorate.model.resources.maintenance import Maintenance

START = "start node n3 on its machine: systemctl start quorate"


def without_third(
    *, asks: bool = False, release: int = PROTOCOL_RELEASE, failures: int = 0, heard: bool = False
) -> Cluster:
    """Return three nodes of which the third is not up."""
    cluster = Cluster()
    cluster.put(
        keys.SPEC_CLUSTER, ClusterSpec(name="alpha", id="x", quarantine_threshold=3, functional_level=PROTOCOL_RELEASE)
    )
    cluster.member(3, up=False)
    cluster.put(keys.NODE_FAILURES + "3", NodeFailureHistory(last_counted="3.a", failures=(1000.0,) * failures))
    if asks:
        offered = SoftwareInfo(version="9", release=release, lowest_release=release - 1)
        cluster.put(keys.join_request_key(3), JoinRequest(node=3, incarnation="3.b", boot_id="b", software=offered))
    cluster.put(
        keys.node_status_key(1, "paths"),
        HeartbeatPathsStatus(node=1, incarnation="1.a", heard={"a": (2, 3) if heard else (2,)}),
    )
    return cluster


def steps(cluster: Cluster) -> tuple[str, ...]:
    found = steps_to_bring_node_up(cluster.view, 3, 1000.0)
    assert explain_node(cluster.view, 3, DecisionTime(1000.0)).what_would_help == found, "both say the same"
    return found


def test_start_is_proposed_for_a_node_that_is_off() -> None:
    assert steps(without_third()) == (START,)


def test_wait_is_proposed_for_a_node_that_is_about_to_be_admitted() -> None:
    assert steps(without_third(asks=True, heard=True)) == (
        "wait up to 10 s: the cluster will admit node n3; if not, look on node n3: quorate status",
    )


def test_open_port_is_proposed_for_a_node_whose_heartbeats_are_blocked() -> None:
    cluster = without_third(asks=True)
    cluster.view.observed = replace(
        cluster.view.observed, blocked_pairs=BlockedPairTimers().update(cluster.view, 0.0, timeout_s=0.0)
    )
    assert steps(cluster) == ("open UDP port 7401 in the firewalls of node n3 and the other nodes, and between them",)


def test_status_check_is_proposed_for_a_node_that_runs_without_the_store() -> None:
    assert steps(without_third(heard=True)) == (
        (
            "node n3 runs but has not asked to be admitted; find the reason on node n3: quorate status. "
            "If it cannot reach the cluster database, open TCP ports 7402 and 7403 between the nodes"
        ),
    )


def test_end_of_the_quarantine_is_proposed_for_a_node_in_quarantine() -> None:
    lets_in = "end the quarantine: quorate node resume --from-quarantine n3"
    assert steps(without_third(failures=3)) == (START, lets_in)
    assert steps(without_third(failures=3, asks=True)) == (lets_in,)


def test_version_of_the_other_nodes_is_proposed_for_a_node_with_another_release() -> None:
    cluster, text = (
        without_third(asks=True, release=PROTOCOL_RELEASE + 2),
        "install the same version of Quorate on node n3 as on the other nodes",
    )
    assert steps(cluster) == (text,)
    for node, release in ((1, PROTOCOL_RELEASE + 1), (2, PROTOCOL_RELEASE)):
        cluster.put(keys.node_status_key(node, "software"), SoftwareInfo(version=f"0.{release}", release=release))
    assert steps(cluster) == (f"{text}: 0.{PROTOCOL_RELEASE}",), "during an upgrade, the older version works with both"


def test_steps_are_proposed_for_each_node_that_could_take_the_group_after_them() -> None:
    cluster = Cluster()
    cluster.group("g")
    cluster.resource("disk", possible_owners=(1, 2))
    cluster.node(2, paused=True)
    placement_state = PlacementState(cluster.view, 1000.0)
    group = cluster.view.groups["g"].record
    against = rank_nodes(placement_state, group, "move", without=frozenset({1})).against
    assert steps_to_make_nodes_eligible(placement_state, group, against) == [
        "quorate node resume n2",
        "add node n3 to the possible owners of resource disk",
    ]


def opened(cluster: Cluster) -> list[str]:
    """Return the proposed steps while group `g` on node 1 cannot move to any other node."""
    placement_state, group = PlacementState(cluster.view, 1000.0), cluster.view.groups["g"].record
    found = rank_nodes(placement_state, group, "move", without=frozenset({1}))
    assert found.best is None
    return steps_to_make_nodes_eligible(placement_state, group, found.against)


def test_all_steps_are_proposed_that_one_node_needs_before_it_can_take_a_group() -> None:
    """Before, only `quorate node resume n2` was proposed, and after that n2 could still not take the group."""
    cluster = Cluster(2)
    cluster.group("g", demand={"memory": 4, "cpu": 1})
    cluster.group("other", demand={"memory": 8, "cpu": 2})
    cluster.resource("disk", possible_owners=(1,))
    cluster.resource("files", possible_owners=(1,))
    cluster.assigned(1, "g")
    cluster.assigned(2, "other")
    cluster.put(f"{keys.SPEC_NODE}2", NodeSpec(node=2, name="n2", capacity={"memory": 8, "cpu": 2}))
    cluster.node(2, paused=True, maintenance=Maintenance(author="root"))
    (steps,) = opened(cluster)
    assert steps.split(", then ") == [
        "quorate node resume n2",
        "quorate node maintenance n2 --off",
        "add node n2 to the possible owners of resources disk and files",
        "move other groups away from node n2, because it has too little memory and cpu",
    ]
    cluster.node(2)
    cluster.resource("disk", possible_owners=(1, 2))
    cluster.resource("files", possible_owners=(1, 2))
    cluster.assigned(1, "other", number=2)
    group = cluster.view.groups["g"].record
    assert rank_nodes(PlacementState(cluster.view, 1000.0), group, "move", without=frozenset({1})).best is not None


def test_no_step_is_proposed_for_a_node_that_could_still_not_take_the_group() -> None:
    cluster = Cluster(3)
    cluster.group("g", demand={"memory": 4})
    cluster.assigned(1, "g")
    cluster.put(f"{keys.SPEC_NODE}2", NodeSpec(node=2, name="n2", capacity={"memory": 3}))
    cluster.node(2, paused=True)
    cluster.put(f"{keys.SPEC_NODE}3", NodeSpec(node=3, name="n3", capacity={"memory": 4}))
    cluster.node(3, stopping=True)
    assert opened(cluster) == []
