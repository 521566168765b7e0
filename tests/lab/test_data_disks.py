"""Real nodes with a shared disk: only one resource can use it, and it moves only with a proof that its node is off."""

from __future__ import annotations

from collections.abc import Iterator

import pytest
from in_soak import variant
from promises import check_nothing_lost
from real_nodes.made_labs import quorate, quorate_output, shown
from real_nodes.under_watch import Cluster, under_watch, until

from quorate.lab.shared_disks import SharedDisks, disk_path

pytestmark = [pytest.mark.root, pytest.mark.etcd]

TIMEOUT_S = 40.0
DISK = disk_path("one")


@pytest.fixture(scope="module")
def disks(three_machines: Cluster) -> SharedDisks:
    return SharedDisks(three_machines.lab, ("one",))


@pytest.fixture(scope="module")
def cluster(three_machines: Cluster, disks: SharedDisks) -> Iterator[Cluster]:
    """Node 1 has mounted a disk that node 2 sees, too. Node 3 does not see it."""
    for number in (1, 2):
        disks.attach(number)
    make(three_machines, "first", DISK, "node1")
    quorate_output(three_machines.lab, 3, "group", "start", "first", "--wait")
    yield three_machines
    for group in ("first", "second"):
        quorate(three_machines.lab, 3, "group", "delete", "--stop", group, "--yes")
    for number in (1, 2):
        disks.detach(number)


def make(cluster: Cluster, group: str, device: str, node: str) -> None:
    quorate_output(cluster.lab, 3, "group", "create", group)
    settings = ("--set", f"device={device}", "--set", f"mount_point=/run/{group}", "--possible-owner", node)
    words = ("resource", "create", f"{group}-disk", "--group", group, "--type", "File System")
    quorate_output(cluster.lab, 3, *words, *settings)


def test_disk_is_not_used_a_second_time_under_another_name(cluster: Cluster) -> None:
    other_name = cluster.execute("node2", "realpath", DISK).strip()
    make(cluster, "second", other_name, "node2")
    quorate(cluster.lab, 3, "group", "start", "second", "--wait")
    assert "/run/second" not in cluster.execute("node2", "cat", "/proc/mounts")
    assert "belongs to resource first-disk" in shown(cluster.lab, "resource", "show", "second-disk")["last_failure"]
    quorate_output(cluster.lab, 3, "group", "delete", "--stop", "second", "--yes")
    words = ("quorum", "set", "node_and_disk_majority", "--device", other_name, "--dry-run")
    assert "belongs to resource first-disk" in quorate(cluster.lab, 2, *words).stderr


@variant
def test_status_warns_before_the_disk_is_full(cluster: Cluster) -> None:
    def warns() -> bool:
        return "of resource first-disk on node1 has used 9" in str(shown(cluster.lab, "status"))

    free = int(cluster.execute("node1", "df", "--block-size=1", "--output=avail", "/run/first").split()[1])
    cluster.execute("node1", "fallocate", "--length", str(free * 95 // 100), "/run/first/filler")
    until("the status warns", warns, TIMEOUT_S)


@pytest.mark.shows("shared disk")
def test_disk_moves_with_its_data_only_after_its_lost_node_is_confirmed_off(
    cluster: Cluster, disks: SharedDisks
) -> None:
    """This must be the last test of the file, because the disk stays on node 2."""
    lab, owners = cluster.lab, ("--possible-owner", "node1", "--possible-owner", "node2")
    quorate_output(lab, 3, "resource", "set", "first-disk", *owners)
    cluster.execute("node1", "sh", "-c", "echo acknowledged >/run/first/kept && sync /run/first/kept /run/first")
    with under_watch(cluster):
        disks.power_off(1)
        cluster.until_state("node1", "down", "node3")
        cluster.until_coordinator_decides_again("node2", "node3")
        assert "/run/first" not in cluster.execute("node2", "cat", "/proc/mounts")
        assert "requires the proof 'watchdog'" in quorate_output(lab, 3, "explain", "group", "first")
        quorate_output(lab, 3, "node", "confirm-off", "node1", "--yes")

        def has_moved() -> bool:
            group = shown(lab, "group", "show", "first", on=3)
            return (group.get("owner"), group.get("state")) == ("node2", "online")

        until("node2 has the disk", has_moved, TIMEOUT_S)
        found = cluster.execute("node2", "sh", "-c", "cat /run/first/kept || true")
        check_nothing_lost({"acknowledged"} - set(found.split()))
