"""A machine that wants to join is checked by the cluster, and gets packets from every node."""

from __future__ import annotations

from in_memory.two_nodes import TwoNodes

from quorate.client import open_cluster
from quorate.model.cluster.enrolment import EnrolmentRequest
from quorate.schema import internal_api
from quorate.schema.probes import JoinValidationRequest, ProbePlan, ProbeTarget


def test_cluster_says_what_prevents_a_machine_from_joining_and_all_nodes_send_to_it(nodes: TwoNodes) -> None:
    new = ProbeTarget(host_name="node1", addresses={"n": "127.0.0.9"}, udp_port=1, tcp_ports=())
    node = ProbeTarget(host_name="node1", addresses={"n": "127.0.0.1"}, udp_port=1, tcp_ports=(), permit="00")
    wrong = EnrolmentRequest(
        secret="", certificate_request="", name="node1", networks={}, version="9", release=99, lowest_release=99
    )
    check = JoinValidationRequest(
        plan=ProbePlan(own=-1, secret="ab" * 16, machines=(new, node)), machines={"new": wrong}
    )
    with open_cluster("alpha") as cluster:
        answer = cluster.call(internal_api.VALIDATE_JOINING_MACHINES(body=check))
    assert {problem.code for problem in answer.refusals["new"]} == {
        *("name_in_use", "software_incompatible", "network_missing"),
    }
    assert answer.sent.keys() == {"node1", "node2"}
    assert len(nodes.worlds[0].view.nodes) <= 3, "nobody has joined"
