"""Three real nodes whose group with a file system keeps running without a majority."""

from __future__ import annotations

from collections.abc import Iterator

import pytest
from real_nodes.fenced_clusters import TIMEOUT_S, FencedCluster, fenced_cluster, watched
from real_nodes.made_labs import shown
from real_nodes.under_watch import until

from quorate.lab.scenario import GROUP_NAME

pytestmark = [
    pytest.mark.root,
    pytest.mark.etcd,
    pytest.mark.needs("fence-agents"),
    pytest.mark.soak,
]


@pytest.fixture(scope="module")
def cluster() -> Iterator[FencedCluster]:
    with fenced_cluster("keep-running", 3) as made:
        made.prove_devices()
        made.add_web_with_file_system()
        yield made


@pytest.fixture
def with_setting(cluster: FencedCluster) -> FencedCluster:
    cluster.scenario.cli(1, "cluster", "set", "without_majority=keep_running")
    return cluster


def test_maintenance_keeps_an_isolated_owner_running_and_unfenced(cluster: FencedCluster) -> None:
    before = cluster.devices.fencings()
    cluster.scenario.cli(1, "cluster", "set", "without_majority=suspend")
    with watched(cluster), cluster.undisturbed():
        cluster.scenario.cli(1, "cluster", "maintenance", "--keep-running", "--reason", "new switch")
        cluster.lab.partition(2, 1)
        cluster.lab.partition(2, 3)
        cluster.until_code(2, "running_without_majority")
        cluster.until_code(1, "node_awaits_fencing")
    cluster.scenario.cli(1, "cluster", "maintenance", "--off")
    assert cluster.devices.fencings() == before


def test_same_process_serves_through_a_silence_and_a_restart_of_the_daemon(with_setting: FencedCluster) -> None:
    cluster, before = with_setting, with_setting.devices.fencings()
    with watched(cluster), cluster.undisturbed():
        cluster.lab.partition_all(("a", "b"))
        cluster.until_code(2, "running_without_majority")
        assert shown(cluster.lab, "group", "show", GROUP_NAME, on=2)["state"] == "online"
        cluster.lab.kill(2, ["daemon"])
        until("the silence is long", lambda: shown(cluster.lab, "status")["as_of"]["age_s"] > 20, TIMEOUT_S)
        cluster.repair()
    assert cluster.devices.fencings() == before


def test_same_process_serves_while_both_other_nodes_are_off(with_setting: FencedCluster) -> None:
    cluster = with_setting
    with watched(cluster), cluster.undisturbed():
        cluster.devices.power_off(1)
        cluster.devices.power_off(3)
        cluster.until_code(2, "running_without_majority")
        cluster.devices.power_on(1)
        cluster.until_state("node3", "down", "node2")
        cluster.repair()


def test_isolated_owner_serves_until_its_device_works_again(with_setting: FencedCluster) -> None:
    cluster = with_setting
    with watched(cluster):
        with cluster.devices.dead(2), cluster.undisturbed():
            cluster.lab.partition(2, 1)
            cluster.lab.partition(2, 3)
            cluster.until_code(2, "running_without_majority")
            until("a call has failed", lambda: "bmc2 has failed" in str(shown(cluster.lab, "status")), TIMEOUT_S)
        until("the owner is fenced", lambda: not cluster.devices.is_on(2), TIMEOUT_S)
        cluster.until_answering("node1", "node3")
