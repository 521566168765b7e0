"""Disks that wait: DRBD and iSCSI through a network outage, and disks that hang without an error.

Machine 3 is the witness host and the iSCSI target. The replicated disk lies on a device that a test can suspend.
"""

from __future__ import annotations

from collections.abc import Iterator

import pytest
from real_nodes.beacons import Beacons
from real_nodes.replicated_disks import DISK, WrittenDisk
from real_nodes.virtual_labs import ON_VIRTUAL_MACHINES, WATCHDOG, Machines, virtual_machines

from quorate.core.timings.timing_advice import RECOMMENDED_DISK_LEASE_MS

pytestmark = ON_VIRTUAL_MACHINES
NAME = "iqn.2000-01.test.lab"
SHARED = ("--disk", f"/dev/disk/by-path/ip-10.77.5.3:3260-iscsi-{NAME}:disks-lun-0", "--mount-point", "/srv/shared")
STEPS = "/srv/shared/steps"
TARGET = f"""
backstores/block create data {DISK}
iscsi/ create {NAME}:disks
cd iscsi/{NAME}:disks/tpg1
luns/ create /backstores/block/data
acls/ create {NAME}:node1
acls/ create {NAME}:node2
exit
"""
DISKS = f"""
iscsiadm --mode discovery --type sendtargets --portal 10.77.5.3 --login
dmsetup create below --table "0 $(blockdev --getsz {DISK}) linear {DISK} 0"
udevadm settle
"""
TIMEOUT = "disk_timeout_ms=8000"
"""Shorter than the outage, which must not count as a hang."""
OUTAGE_S = 10.0


@pytest.fixture(scope="module")
def machines() -> Iterator[Machines]:
    with virtual_machines(3, disks_mib=(16,)) as made:
        made.run(3, f"mkfs.ext4 -q {DISK}")
        made.run(3, "targetcli; mkdir -p $(cat /sys/kernel/config/target/dbroot)/pr", text=TARGET)
        for node in (1, 2):
            made.run(node, DISKS)
        made.form(2, settings=(WATCHDOG,))
        made.add_witness(3)
        made.quorate("cluster", "set", f"lease_ms={RECOMMENDED_DISK_LEASE_MS}")
        yield made


@pytest.fixture(scope="module")
def disk(machines: Machines) -> WrittenDisk:
    made = WrittenDisk(machines)
    made.create("/dev/mapper/below", TIMEOUT)
    return made


def add_shared(beacons: Beacons, node: int) -> None:
    beacons.add("shared", node, *SHARED, file=STEPS, of_disk=(TIMEOUT,))


def test_groups_on_drbd_and_iscsi_survive_an_outage_of_ten_seconds(disk: WrittenDisk, beacons: Beacons) -> None:
    machines, owner = disk.machines, disk.until_protected()
    add_shared(beacons, owner)
    checked = {"files/writer": "/srv/data", "shared/server": "/srv/shared"}
    for resource, directory in checked.items():  # one write that waits for 4 s would fail this check
        check = f"health_check=command:/bin/dd if=/dev/zero of={directory}/lost+found/check count=1 conv=fsync"
        hasty = ("health_check_interval_ms=1000", "health_check_timeout_ms=4000", "health_check_failures=1")
        machines.quorate("resource", "set", resource, check, "health_check_user=root", *hasty)
    first = beacons.until_on("shared", owner)
    beacons.keeps_running(first, 3.0)
    machines.run(owner, "ls /srv/data/lost+found/check /srv/shared/lost+found/check")

    end_s = machines.now_s() + OUTAGE_S
    machines.lab.partition_all(("a", "b", "san1"))
    machines.until("the disks wait", lambda: machines.now_s() >= end_s - OUTAGE_S / 2, every_s=0.1)
    written = len(disk.reports(owner)), len(beacons.of("shared"))
    machines.until("the outage is over", lambda: machines.now_s() >= end_s, every_s=0.05)
    assert (len(disk.reports(owner)), len(beacons.of("shared"))) == written
    machines.lab.heal()

    disk.until_writing(owner)
    beacons.keeps_running(first, 2 * OUTAGE_S)
    assert disk.until_protected() == owner
    assert len({run for run, _ in disk.reports(owner)}) == 1, "the same process writes"
    assert {one["last_failure"] for one in machines.shown("resource", "list")["resources"]} == {""}
    beacons.check_file("shared", owner, STEPS)
    assert disk.check_nothing_lost()
    machines.quorate("resource", "set", "files/writer", "health_check=")


def test_node_whose_shared_disk_hangs_is_reset_and_its_group_moves(disk: WrittenDisk, beacons: Beacons) -> None:
    machines, other = disk.machines, disk.until_protected()
    owner = 3 - other
    add_shared(beacons, owner)
    boot = machines.boot_id(owner)
    machines.lab.partition(owner, 3, networks=("san1",))
    beacons.until_on("shared", other)  # sooner than iSCSI reports an error
    beacons.check_file("shared", other, STEPS)
    machines.until_booted_again(owner, boot)
    machines.lab.heal()
    machines.run(owner, DISKS)


def test_standby_takes_over_if_the_disk_of_the_primary_hangs(disk: WrittenDisk) -> None:
    machines, primary = disk.machines, disk.until_protected()
    boot = machines.boot_id(primary)
    machines.run(primary, "dmsetup suspend --noflush --nolockfs below")
    disk.until_writing(3 - primary)
    assert machines.boot_id(primary) == boot
    machines.lab.power_off(primary)  # DRBD stops the kernel if a request succeeds that it has given up
    machines.restore()
    machines.run(primary, DISKS)
    assert disk.check_nothing_lost()
