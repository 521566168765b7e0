"""Which servers outside the cluster prevent a start, and which virtual machines are stopped."""

from __future__ import annotations

import pytest
from in_memory.small_views import Cluster

from quorate.control.queries.blocked_actions import unmanaged_server_problems
from quorate.core.group_run.unmanaged import LeaseValidity, decide_vm_action, unmanaged_server_obstacle
from quorate.model import keys
from quorate.model.cluster.versions import LOCAL_SOFTWARE_INFO
from quorate.model.resources.unmanaged import UnmanagedServer, UnmanagedServersStatus


def cluster_with(kind: str) -> Cluster:
    made = Cluster()
    made.group()
    made.resource("r", type=kind, stored_properties={"domain": "mail"})
    made.assigned(1)
    return made


def obstacle(cluster: Cluster) -> tuple[str, int] | None:
    found = unmanaged_server_obstacle(cluster.view, 1, cluster.view.resources_of["g"].values())
    return (found.code, found.node) if found is not None else None


def test_machine_starts_after_each_node_of_this_release_has_looked_for_it() -> None:
    cluster = cluster_with("virtual_machine")
    assert obstacle(cluster) is None
    for node in (1, 2):
        cluster.put(keys.node_status_key(node, "software"), LOCAL_SOFTWARE_INFO)
    for incarnation, domain in (("2.before", "mail"), ("2.a", "previous domain"), ("2.a", "mail")):
        assert obstacle(cluster) == ("machine_not_checked", 2)
        cluster.put(
            keys.node_status_key(2, "servers"), UnmanagedServersStatus(incarnation=incarnation, guarded={"r": domain})
        )
    assert obstacle(cluster) is None


@pytest.mark.parametrize(("kind", "is_rival"), [("virtual_machine", True), ("postgresql", True), ("postgresql", False)])
def test_rival_prevents_a_start_while_its_node_is_up(kind: str, is_rival: bool) -> None:
    cluster, server = cluster_with(kind), UnmanagedServer(resource="r", what="it", command="kill", is_rival=is_rival)
    cluster.put(keys.node_status_key(2, "servers"), UnmanagedServersStatus(incarnation="2.a", running={"r": server}))
    assert obstacle(cluster) == (("runs_unmanaged", 2) if is_rival else None)
    assert [one.code for one in unmanaged_server_problems(cluster.view)] == ["unmanaged_server_runs"]
    cluster.member(2, up=False)
    assert (obstacle(cluster), unmanaged_server_problems(cluster.view)) == (None, [])


@pytest.mark.parametrize(
    ("node", "state", "lacks", "action"),
    [
        (1, "online", "", "own"),
        (1, "starting", "", "undecided"),
        (1, "offline", "", "report"),
        (1, "offline", "may_stop", "report"),
        (1, "failed", "", "report"),
        (1, "online", "has_lease", "stop"),
        (1, "online", "first_lease", "report"),
        (2, "offline", "is_guarded first_lease", "report"),
        (2, "online", "is_guarded first_lease", "stop"),
        (2, "online", "is_guarded", "stop"),
        (2, "online", "", "stop"),
        (2, "online", "may_stop", "report"),
        (2, "offline", "is_guarded", "report"),
        (2, "offline", "is_guarded has_lease", "stop"),
        (2, "online", "may_stop has_lease", "report"),
    ],
)
def test_machine_is_stopped_only_if_it_can_be_a_second_one(node: int, state: str, lacks: str, action: str) -> None:
    cluster = cluster_with("virtual_machine")
    cluster.status(states=state)
    given = {name: name not in lacks for name in ("may_stop", "is_guarded")}
    lease: LeaseValidity = "missing" if "has_lease" in lacks else "awaited" if "first_lease" in lacks else "valid"
    assert decide_vm_action(cluster.view, "r", node, lease=lease, **given) == action


def test_restarted_daemon_stops_no_machine_before_it_has_read_the_store() -> None:
    assert decide_vm_action(Cluster().view, "r", 1, may_stop=True, lease="valid", is_guarded=True) == "undecided"
