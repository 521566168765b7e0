"""The status reports problems of paths between nodes: the cause, the nodes, and the port to open."""

from __future__ import annotations

from in_memory.small_views import Cluster

from quorate.control.queries.path_problems import admission_blocked_problem, heartbeat_path_problems
from quorate.core.explain.remedies import steps_to_bring_node_up
from quorate.core.network.blocked_heartbeats import BlockedPairTimers
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.membership import JoinRequest, MemberRecord, SuspicionRecord
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.cluster.topology import AdapterStatus, HeartbeatPathsStatus, NetworkSpec, NodeAdaptersStatus


def cluster(
    heard: str, blocked: str = "", large: str = "", claimed: tuple[int, ...] = (), *, joins: int = 0
) -> Cluster:
    """Return a cluster with one node for each word of `heard`. Word n lists the nodes that node n hears; '-' is none.

    `blocked` and `large` have the same form. `blocked` lists the nodes whose heartbeats arrive although their responses
    do not. `large` lists the nodes with which large packets are lost. The node `joins` asks to be admitted.
    """
    rows = heard.split()
    made = Cluster(len(rows))
    made.put(keys.SPEC_NETWORK + "net", NetworkSpec(id="net", name="a", prefixes=("10.77.1.0/24",)))

    def row(words: str, node: int) -> tuple[int, ...]:
        found = words.split()
        return tuple(int(digit) for digit in found[node - 1] if digit.isdigit()) if found else ()

    for node in range(1, len(rows) + 1):
        made.put(f"{keys.SPEC_NODE}{node}", NodeSpec(node=node, name=f"n{node}", addresses={"a": f"10.77.1.{node}"}))
        status = HeartbeatPathsStatus(
            node=node,
            incarnation=f"{node}.a",
            heard={"net": row(heard, node)},
            blocked={"net": row(blocked, node)},
            loses_large_packets={"net": row(large, node)},
            duplicate_nodes=claimed,
        )
        made.put(keys.node_status_key(node, "paths"), status)
        made.member(node, up=node != joins)
    if joins:
        made.put(keys.join_request_key(joins), JoinRequest(node=joins, incarnation=f"{joins}.b", boot_id="b"))
    made.view.observed = replace(
        made.view.observed, blocked_pairs=BlockedPairTimers().update(made.view, 0.0, timeout_s=0.0)
    )
    assert not any(
        one.code.startswith("heartbeats_blocked") for one in heartbeat_path_problems(made.view, is_outdated=True)
    )
    return made


def problem_texts(made: Cluster) -> list[str]:
    return [problem.what for problem in heartbeat_path_problems(made.view)]


def test_status_reports_no_path_problem_if_all_nodes_hear_each_other() -> None:
    assert problem_texts(cluster("23 13 12")) == []


def test_node_that_was_just_stopped_does_not_count_as_running() -> None:
    made = cluster("23 13 12")
    made.put(keys.member_key(3), MemberRecord(node=3, state="down", incarnation="3.a", proof="released"))
    assert steps_to_bring_node_up(made.view, 3, 0.0) == ("start node n3 on its machine: systemctl start quorate",)
    made.put(keys.node_status_key(1, "paths"), HeartbeatPathsStatus(node=1, incarnation="1.a", heard={"net": (2, 3)}))
    assert "has not asked to be admitted" in steps_to_bring_node_up(made.view, 3, 0.0)[0], "it was started again"


def test_lost_node_of_a_large_cluster_does_not_count_as_running_while_the_reports_are_old() -> None:
    made = cluster(" ".join(["12345678"] * 8))
    made.member(8, up=False)
    assert steps_to_bring_node_up(made.view, 8, 0.0) == ("start node n8 on its machine: systemctl start quorate",)
    made.put(keys.node_status_key(1, "paths"), HeartbeatPathsStatus(node=1, incarnation="1.a", heard={"net": (2, 8)}))
    assert "has not asked to be admitted" in steps_to_bring_node_up(made.view, 8, 0.0)[0]


def test_direction_that_was_reported_as_silent_a_moment_ago_is_not_called_working() -> None:
    made = cluster("2 13 2")
    made.view.observed = replace(made.view.observed, blocked_pairs=frozenset({(1, 3)}))
    assert problem_texts(made) == [
        "node n1 reaches the cluster database, but does not receive the heartbeats of node n3"
    ]


def test_status_names_the_direction_and_the_port_of_blocked_heartbeats() -> None:
    """The firewall of node 1 drops heartbeats of node 3. Those of node 1 reach node 3."""
    made = cluster("2 13 2", blocked="- - 1")
    (problem,) = heartbeat_path_problems(made.view)
    blocked_pairs = "node n1 reaches the cluster database, but does not receive the heartbeats of node n3"
    assert problem.what == f"{blocked_pairs}. The heartbeats of node n1 reach node n3"
    assert problem.remedy == "open UDP port 7401 on node n1, and in every firewall on the way to it"


def test_status_reports_each_direction_if_two_nodes_do_not_hear_each_other() -> None:
    assert problem_texts(cluster("2 13 2")) == [
        "node n1 reaches the cluster database, but does not receive the heartbeats of node n3",
        "node n3 reaches the cluster database, but does not receive the heartbeats of node n1",
    ]


def test_status_reports_a_single_problem_if_no_node_hears_another() -> None:
    assert problem_texts(cluster("- - -")) == [
        "all nodes reach the cluster database, but no node receives heartbeats of another node: they are blocked"
    ]


def test_status_names_the_nodes_if_a_network_loses_large_packets() -> None:
    lost = "network a loses large packets between"
    assert problem_texts(cluster("23 13 12", large="3 3 12")) == [f"{lost} node n3 and the other nodes"]
    assert problem_texts(cluster("234 134 124 123", large="2 - - -")) == [f"{lost} node n1 and node n2"]


def test_status_reports_two_machines_that_claim_to_be_the_same_node() -> None:
    assert "two machines use the identity of node n2" in problem_texts(cluster("23 13 12", claimed=(2,)))[0]


def test_network_outage_between_nodes_is_reported_only_if_it_lasts() -> None:
    """A node that has just started or failed is not heard either. The status once reported a closed port then."""
    silence, made = BlockedPairTimers(), cluster("2 1 -", joins=3)
    made.view.observed = replace(made.view.observed, blocked_pairs=silence.update(made.view, 10.0, timeout_s=3.0))
    assert admission_blocked_problem(made.view, 3) is None
    made.view.observed = replace(made.view.observed, blocked_pairs=silence.update(made.view, 12.9, timeout_s=3.0))
    assert admission_blocked_problem(made.view, 3) is None
    made.view.observed = replace(made.view.observed, blocked_pairs=silence.update(made.view, 13.0, timeout_s=3.0))
    assert admission_blocked_problem(made.view, 3) is not None
    made.member(3, incarnation_id="b")
    made.put(keys.node_status_key(3, "paths"), HeartbeatPathsStatus(node=3, incarnation="3.b", heard={"net": (1, 2)}))
    made.view.observed = replace(made.view.observed, blocked_pairs=silence.update(made.view, 14.0, timeout_s=3.0))
    assert problem_texts(made) == [], "its present life has just begun"


def test_voter_counts_as_up_before_its_admission_if_its_etcd_member_works() -> None:
    """The status once counted one voter of three while etcd worked with all of them."""
    made = cluster("2 1 -", joins=3)
    for node in (1, 2, 3):
        made.put(f"{keys.SPEC_NODE}{node}", NodeSpec(node=node, name=f"n{node}", votes=1))
    assert made.view.voters_up() == {1, 2}
    made.view.observed = replace(made.view.observed, unadmitted_members=frozenset({3}))
    assert made.view.voters_up() == {1, 2, 3}


def test_status_explains_why_a_node_that_is_not_heard_cannot_be_admitted() -> None:
    made = cluster("2 1 -", joins=3)
    silent = admission_blocked_problem(made.view, 3)
    assert silent is not None
    assert silent.what == "node n3 cannot be admitted: its heartbeats do not reach node n1"
    assert silent.remedy.startswith(
        "if node n3 is off, start it. If it runs, open UDP port 7401 on node n3 and node n1"
    )
    made.view.observed = replace(made.view.observed, unadmitted_members=frozenset({3}))
    alive = admission_blocked_problem(made.view, 3)
    assert alive is not None
    assert alive.remedy.startswith("open UDP port 7401 on node n3 and node n1"), "its member answers, so it runs"
    blocked_node = admission_blocked_problem(cluster("2 1 -", blocked="3 - -", joins=3).view, 3)
    assert blocked_node is not None
    blocked_pairs = "it reaches the cluster database, but does not receive the heartbeats of node n1"
    assert blocked_node.what == f"node n3 cannot be admitted: {blocked_pairs}"
    assert blocked_node.remedy.startswith("open UDP port 7401 on node n3")
    assert admission_blocked_problem(cluster("23 1 -", joins=3).view, 3) is None, "it is admitted in a moment"


def test_no_blocked_port_is_reported_for_a_failed_node_that_still_counts_as_up() -> None:
    """Failover is suspended, so the node is not declared down. The status once proposed to open UDP port 7401."""
    made = cluster("2 1 12")
    assert len(problem_texts(made)) == 2
    suspicion = SuspicionRecord(id="m", author=1, epoch=1)
    made.put(keys.member_key(3), MemberRecord(node=3, state="up", incarnation="3.a", suspicion=suspicion))
    made.view.authority.expulsions_left = 0
    assert problem_texts(made) == []


def test_status_names_rp_filter_if_a_node_has_several_cluster_networks() -> None:
    made = cluster("2 1")
    card = AdapterStatus(name="eth0", addresses=("10.77.1.2/24",), strict_source_check=True)
    made.put(keys.node_status_key(2, "adapters"), NodeAdaptersStatus(node=2, incarnation="2.a", adapters=(card,)))
    assert problem_texts(made) == []
    made.put(keys.SPEC_NETWORK + "second", NetworkSpec(id="second", name="b", prefixes=("10.77.2.0/24",)))
    made.put(f"{keys.SPEC_NODE}2", NodeSpec(node=2, name="n2", addresses={"a": "10.77.1.2", "b": "10.77.2.2"}))
    assert problem_texts(made) == [
        "rp_filter is 1 on node n2, so a change of the network can stall the cluster database"
    ]


def test_staggered_reports_delay_the_warning_only_after_a_join() -> None:
    for began_s, reported_s in ((0.0, 10.0), (100.0, 103.0)):
        timers, cut = BlockedPairTimers(), cluster("2 13 12").view
        timers.update(cluster("23 13 12").view, 0.0, 3.0, 7.0)
        found = [timers.update(cut, now, 3.0, 7.0) for now in (began_s, reported_s - 0.1, reported_s)]
        assert found == [set(), set(), {(1, 3)}]
