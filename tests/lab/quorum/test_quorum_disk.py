"""Two real nodes with a quorum disk: a real file system, real reservations, and the commands of an administrator.

The tests run in this order on one cluster.
"""

from __future__ import annotations

import os
import signal
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest
from promises import check_nothing_lost
from real_nodes.made_labs import group_names, namespaced, node_states, quorate, quorate_output, shown
from real_nodes.silences import check_survivor_keeps_its_program
from real_nodes.under_watch import until
from servers.iscsi_target import Session
from servers.scsi_driver import scsi_driver

from quorate.adapters.file_systems import is_released
from quorate.adapters.scsi.reservations import ReservationClient
from quorate.lab import backends
from quorate.lab.scenario import CLI_ARGV, Scenario
from quorate.lab.shared_disks import SharedDisks, disk_path

pytestmark = [pytest.mark.root, pytest.mark.etcd, pytest.mark.timeout(300), pytest.mark.needs("iscsi", "procps")]

TIMEOUT_S = 90.0
DISK = "quorum"


class Cluster:
    """The nodes 1 and 2, and their disk. `observer` is the path of another machine to the disk."""

    def __init__(self, scenario: Scenario, observer: Session) -> None:
        self.lab, self.observer = scenario.lab, observer
        self.disks = SharedDisks(self.lab, (DISK,))
        for number in (1, 2):
            self.disks.attach(number)

    def run(self, number: int, *words: str) -> str:
        done = backends.run(self.lab.backend, self.lab.machine(number), words, timeout_s=TIMEOUT_S, capture=True)
        assert done.returncode == 0, done.stderr
        return done.stdout.strip()

    def holder(self, on: int = 1) -> int:
        return int(shown(self.lab, "quorum", "show", on=on).get("holder", "").removeprefix("node") or 0)

    def mounted_on(self) -> list[int]:
        return [number for number in (1, 2) if not is_released(self.run(number, "readlink", disk_path(DISK)))]

    def process(self, number: int, pattern: str) -> int:
        """Return the id that the only process with this command line has on its machine."""
        return int(self.run(number, "pgrep", "--full", pattern))

    def wait_for_all_votes(self) -> None:
        """Wait until the status has no problem. Just after a start, the votes alone show the state before it."""

        def is_healthy(on: int) -> bool:
            status = shown(self.lab, "status", on=on)
            return bool(status) and not status["problems"] and len(status["store"]["voters_up"]) == 3

        until("all three vote", lambda: is_healthy(1) and is_healthy(2), TIMEOUT_S)


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    with tempfile.TemporaryDirectory(prefix="q") as short, pytest.MonkeyPatch.context() as environment:
        driver = Path(short, "scsi")
        environment.setenv("PYTHONPATH", str(driver), prepend=os.pathsep)
        with scsi_driver(driver) as observer, namespaced("q-disk", 2) as scenario:
            scenario.allow_repeated_failures()  # the same nodes fail many times within minutes
            made = Cluster(scenario, observer)
            quorate_output(
                made.lab, 1, "quorum", "set", "node_and_disk_majority", "--device", disk_path(DISK), "--wait"
            )
            made.wait_for_all_votes()
            yield made


@pytest.mark.soak
def test_holder_keeps_the_disk_while_the_keys_are_replaced(cluster: Cluster) -> None:
    holder = cluster.holder()
    storage, member = (cluster.process(holder, name) for name in ("quorum.storage_process", "data-dir.*/proc/self/fd"))
    quorate_output(cluster.lab, 1, "cluster", "replace-keys", "--wait")
    cluster.wait_for_all_votes()
    assert (cluster.holder(), cluster.mounted_on()) == (holder, [holder])
    assert cluster.process(holder, "quorum.storage_process") == storage
    assert cluster.process(holder, "data-dir.*/proc/self/fd") != member


@pytest.mark.soak
def test_killed_storage_process_leaves_no_mount(cluster: Cluster) -> None:
    holder = cluster.holder()
    cluster.run(holder, "kill", f"-{signal.SIGKILL}", str(cluster.process(holder, "quorum.storage_process")))
    until("the disk is unmounted", lambda: holder not in cluster.mounted_on(), TIMEOUT_S)
    until("one node has the disk again", lambda: cluster.mounted_on() == [cluster.holder()], TIMEOUT_S)
    cluster.wait_for_all_votes()


@pytest.mark.soak
def test_survivor_goes_on_with_the_newest_data_after_a_power_loss_of_the_holder(cluster: Cluster) -> None:
    holder = cluster.holder()
    other = 3 - holder
    check_survivor_keeps_its_program(cluster.lab, other, lambda: cluster.disks.power_off(holder))
    until("the other node has the disk", lambda: cluster.holder(on=other) == other, TIMEOUT_S)
    quorate_output(cluster.lab, other, "group", "create", "written-while-away")
    cluster.disks.power_off(other)
    cluster.lab.power_on(holder, CLI_ARGV)
    cluster.disks.attach(holder)
    until(
        "the change is there",
        lambda: "written-while-away" in str(shown(cluster.lab, "group", "list", on=holder)),
        TIMEOUT_S,
    )
    cluster.lab.power_on(other, CLI_ARGV)
    cluster.disks.attach(other)
    cluster.wait_for_all_votes()


@pytest.mark.soak
def test_survivor_says_that_the_data_of_the_member_are_missing(cluster: Cluster, tmp_path: Path) -> None:
    holder = cluster.holder()
    for number in (3 - holder, holder):
        cluster.disks.power_off(number)
    script = 'mount -o loop "$1" "$2" && rm -r "$2"/member/* && umount "$2"'
    subprocess.run(
        ("unshare", "-m", "sh", "-c", script, "sh", cluster.lab.directory / f"{DISK}.disk", tmp_path), check=True
    )
    cluster.lab.power_on(holder, CLI_ARGV)
    cluster.disks.attach(holder)

    def status() -> str:
        done = quorate(cluster.lab, holder, "status")
        return " ".join((done.stdout + done.stderr).split())

    until("the status says so", lambda: "the data of the quorum resource are missing" in status(), TIMEOUT_S)
    cluster.lab.power_on(3 - holder, CLI_ARGV)
    cluster.disks.attach(3 - holder)
    members = ("pgrep", "--full", "data-dir.*/proc/self/fd")
    until(
        "a new member runs on the disk",
        lambda: any(
            backends.run(
                cluster.lab.backend, cluster.lab.machine(on), members, timeout_s=TIMEOUT_S, capture=True
            ).stdout
            for on in (1, 2)
        ),
        TIMEOUT_S,
    )
    cluster.wait_for_all_votes()


@pytest.mark.shows("disk_only", "block_device")
def test_other_node_takes_the_disk_and_goes_on_alone_if_only_the_disk_votes(cluster: Cluster) -> None:
    lab = cluster.lab
    quorate_output(lab, 1, "quorum", "set", "disk_only", "--wait")
    assert shown(lab, "status")["store"]["voters"] == ["quorum resource"]
    quorate_output(lab, 1, "group", "create", "only-on-the-disk")
    holder = cluster.holder()
    other = 3 - holder
    cluster.disks.power_off(holder)
    until("the other node has the disk", lambda: cluster.holder(on=other) == other, TIMEOUT_S)
    quorate_output(lab, other, "group", "create", "written-alone")
    check_nothing_lost({"only-on-the-disk"} - group_names(shown(lab, "group", "list", on=other)))
    # Otherwise the next test could take the node for one that has already returned.
    until("the loss is recorded", lambda: node_states(lab, on=other).get(f"node{holder}") == "down", TIMEOUT_S)


@pytest.mark.soak
def test_disk_that_the_cluster_no_longer_uses_has_no_mount_and_no_reservation(cluster: Cluster) -> None:
    for machine in cluster.lab.plan.node_machines:
        if not cluster.lab.backend.is_on(machine):
            cluster.lab.power_on(machine.name, CLI_ARGV)
            cluster.disks.attach(machine.name)
    until("both nodes are up", lambda: node_states(cluster.lab) == {"node1": "up", "node2": "up"}, TIMEOUT_S)
    quorate_output(cluster.lab, 1, "quorum", "set", "node_majority", "--wait")
    until("the reservation is gone", lambda: ReservationClient(cluster.observer).reservation().key == 0, TIMEOUT_S)
    assert cluster.mounted_on() == []
