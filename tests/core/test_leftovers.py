"""Which OCF agents a node asks for leftovers, and what it may stop."""

from __future__ import annotations

import pytest
from in_memory.small_views import Cluster

from quorate.core.failover.orphaned_resources import may_use_disk, misplaced_resources, resources_to_probe
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.resources.maintenance import Maintenance
from quorate.model.resources.type_reports import ResourceTypesStatus


@pytest.fixture
def cluster() -> Cluster:
    """A group on node 1, with two agents and a unit."""
    made = Cluster(3)
    made.group("g")
    for name, kind in (("link", "ocf:heartbeat:symlink"), ("route", "ocf:heartbeat:Route"), ("unit", "systemd:a")):
        made.resource(name, "g", type=kind)
    made.assigned(1, "g")
    return made


def test_node_stops_only_what_it_has_started_and_only_asks_for_the_rest(cluster: Cluster) -> None:
    found = resources_to_probe(cluster.view, 2, ["route", "deleted"], 0.0)
    assert list(found.items()) == [("route", True), ("deleted", True), ("link", False)]


def test_owner_does_not_search_for_what_should_run_there(cluster: Cluster) -> None:
    assert resources_to_probe(cluster.view, 1, ["route"], 0.0) == {}


def test_nothing_is_stopped_during_maintenance(cluster: Cluster) -> None:
    maintenance = Maintenance(author="ann", reason="repair", until_s=100.0)
    cluster.put(f"{keys.INTENT_GROUP}g", replace(cluster.view.intent("g"), maintenance=maintenance))
    assert resources_to_probe(cluster.view, 2, ["route"], 50.0)["route"] is False
    assert resources_to_probe(cluster.view, 2, ["route"], 150.0)["route"] is True


def test_report_of_a_node_counts_only_while_the_resource_should_not_run_there(cluster: Cluster) -> None:
    for node in (1, 2):
        cluster.put(
            keys.node_status_key(node, "types"), ResourceTypesStatus(found={"link": "found", "deleted": "found"})
        )
    assert [(spec.id, node) for spec, node, _ in misplaced_resources(cluster.view)] == [("link", 2)]


@pytest.mark.parametrize(("kind", "own"), [("file_system", True), ("ocf:heartbeat:Filesystem", False)])
def test_agent_may_use_the_disk_of_any_group_even_without_a_dependency(cluster: Cluster, kind: str, own: bool) -> None:
    assert not may_use_disk(cluster.view, "g")
    cluster.group("files")
    cluster.resource("mount", "files", type=kind)
    assert [may_use_disk(cluster.view, group) for group in ("files", "g")] == [own, True]
