"""Random faults under a Replicated Disk, on two virtual machines whose only tie-breaker is fence_redfish."""

from __future__ import annotations

import random
from collections.abc import Iterator

import pytest
from in_soak import SEED
from promises import check_one_owner
from real_nodes.fence_devices import Devices, fence_devices
from real_nodes.replicated_disks import WrittenDisk
from real_nodes.virtual_labs import ON_VIRTUAL_MACHINES, virtual_machines

pytestmark = ON_VIRTUAL_MACHINES
KINDS = ("power of the primary", "power of the standby", "pause of the primary", "pause of the standby", "partition")
FAULTS = [kind for turn in range(4) for kind in random.Random(SEED + turn).sample(KINDS, len(KINDS))]


@pytest.fixture(scope="module")
def pair() -> Iterator[tuple[WrittenDisk, Devices]]:
    with virtual_machines(2, disks_mib=(16,)) as machines, fence_devices(machines.lab) as devices:
        machines.form(2)
        machines.until_complete(voters=2)
        devices.create(machines.quorate)
        for node in (2, 1):
            machines.quorate("fence", "test", f"bmc{node}", "--power-off", f"node{node}", "--yes", on=3 - node)
        machines.quorate("quorum", "set", "fenced_pair", "--wait")
        disk = WrittenDisk(machines)
        disk.create()
        yield disk, devices


@pytest.mark.parametrize("fault", FAULTS)
def test_one_node_writes_on_without_an_operator_and_loses_no_block(
    pair: tuple[WrittenDisk, Devices], fault: str
) -> None:
    disk, devices = pair
    machines, primary = disk.machines, disk.until_protected()
    machines.until("the nodes are paired", lambda: machines.shown("quorum", "show", on=primary).get("further_losses"))
    machines.quorate("cluster", "resume-failover")  # so many faults would reach expulsion_limit
    lost, writer = primary if fault.endswith("primary") else 3 - primary, disk.reports(primary)[-1][0]
    if fault == "partition":
        disk.lab.partition(1, 2, networks=("a", "b"))
    else:
        (devices.power_off if fault.startswith("power") else disk.lab.freeze)(lost)
    disk.until_writing(3 - lost)
    machines.until("one node is alone", lambda: disk.is_alone(3 - lost))
    check_one_owner([f"node {lost} is still on"] if devices.is_on(lost) else [])
    disk.until_writing(3 - lost)
    assert lost == primary or disk.reports(primary)[-1][0] == writer, "the survivor's program has restarted"
    disk.lab.heal()
    devices.power_on(lost)

    assert disk.check_nothing_lost()


def test_both_disks_are_equal_at_the_end(pair: tuple[WrittenDisk, Devices]) -> None:
    pair[0].check_disks_equal()
