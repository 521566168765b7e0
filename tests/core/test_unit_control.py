"""Which nodes may run a group with a systemd unit, and when the group may start."""

from __future__ import annotations

import pytest
from in_memory.small_views import Cluster

from quorate.core.fencing.required_proof import required_proof_level
from quorate.core.group_run.start_order import StartOrder
from quorate.core.placement.choose import rank_nodes
from quorate.model import keys
from quorate.model.resources.units import UnitsStatus, UnitState, unit_name_of_type


@pytest.fixture
def cluster() -> Cluster:
    """Three nodes, and a group with the unit nginx that was just given to node 1."""
    made = Cluster(3)
    made.group("g")
    made.resource("r", "g", type="systemd:nginx")
    made.assigned(1, "g")
    return made


def report(cluster: Cluster, node: int, state: UnitState, *, incarnation: str = "") -> None:
    """Report the state of the unit on a node, by default for the present incarnation of the node."""
    incarnation = incarnation or cluster.view.authority.members[node].record.incarnation
    status = UnitsStatus(node=node, incarnation=incarnation, units={"nginx.service": state})
    cluster.put(keys.node_status_key(node, "units"), status)


def waits_for(cluster: Cluster) -> tuple[int, str] | None:
    """Return the node for which the group waits, and what this node has reported."""
    wait = StartOrder(cluster.view, 1000.0).wait_of(cluster.view.groups["g"].record)
    return (wait.reason.node, wait.reason.detail) if wait is not None else None


def test_type_name_of_a_systemd_unit_names_the_service() -> None:
    assert [
        unit_name_of_type(name) for name in ("systemd:nginx", "systemd:db@1.service", "ip_address", "my.module:Type")
    ] == [
        "nginx.service",
        "db@1.service",
        "",
        "",
    ]


def test_group_with_a_unit_starts_only_after_every_node_has_control_of_the_unit(cluster: Cluster) -> None:
    assert waits_for(cluster) == (1, "not reported")
    report(cluster, 1, "running")  # its resource host handles a unit that runs already
    report(cluster, 2, "running")
    report(cluster, 3, "missing")
    assert waits_for(cluster) == (2, "running")
    report(cluster, 2, "controlled")
    assert waits_for(cluster) is None


def test_report_of_a_previous_incarnation_does_not_count_as_control_of_a_unit(cluster: Cluster) -> None:
    for node in (1, 2, 3):
        report(cluster, node, "controlled")
    report(cluster, 3, "controlled", incarnation="3.former")
    assert waits_for(cluster) == (3, "not reported")


def test_node_without_the_unit_cannot_own_the_group(cluster: Cluster) -> None:
    report(cluster, 1, "controlled")
    report(cluster, 2, "missing")
    placement = rank_nodes(cluster.view, cluster.view.groups["g"].record, "place")
    assert [(reason.node, reason.code, reason.subject) for reason in placement.against] == [
        (2, "unit_missing", "nginx.service")
    ]


def test_group_requires_a_watchdog_if_any_node_reports_that_its_unit_needs_its_stop(cluster: Cluster) -> None:
    assert required_proof_level(cluster.view, "g") == "lease"
    cluster.put(
        keys.node_status_key(3, "units"),
        UnitsStatus(node=3, incarnation="lost", needs_stop={"nginx.service": "uses docker"}),
    )
    assert required_proof_level(cluster.view, "g") == "watchdog"
