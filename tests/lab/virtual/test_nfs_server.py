"""Two nodes that use a file server with the kernel's NFS client: as a mount, as quorum storage, and as light witness.

Machine 3 is the kernel's NFS server, on the network san1.
"""

from __future__ import annotations

from collections.abc import Iterator

import pytest
from real_nodes.beacons import Beacons
from real_nodes.readiness import check_no_false_warning
from real_nodes.virtual_labs import ON_VIRTUAL_MACHINES, WATCHDOG, Machines, virtual_machines

from quorate.core.authority.timings import WIDE_TIMINGS

pytestmark = ON_VIRTUAL_MACHINES
NFS_LEASE_S = 20
"""The server forgets the locks of a lost client after this time. Usual are 90 s, which only make these tests longer."""
SERVER = f"""
mkdir -p /srv/quorum /srv/witness/quorate /srv/data
for name in quorum witness data; do echo "/srv/$name 10.77.5.0/24(rw,no_root_squash)"; done >/etc/exports
for name in lease-time grace-time; do nfsconf --set nfsd $name {NFS_LEASE_S}; done
systemctl start nfs-server
"""
CLIENT = """
mkdir /mnt/quorum /mnt/witness
echo '10.77.5.3:/srv/quorum /mnt/quorum nfs defaults' >>/etc/fstab
echo '10.77.5.3:/srv/witness /mnt/witness nfs vers=3' >>/etc/fstab
systemctl daemon-reload
mount -a
sync
"""
MOUNT = ("--disk", "10.77.5.3:/srv/data", "--mount-point", "/srv/data", "--file-system", "nfs")


@pytest.fixture(scope="module")
def machines() -> Iterator[Machines]:
    with virtual_machines(3) as made:
        made.run(3, SERVER)
        for node in (1, 2):
            made.run(node, CLIENT)
        made.form(2, settings=(WATCHDOG,))
        made.quorate("cluster", "set", "quarantine_threshold=0")  # the same nodes fail again and again
        made.until("the new server gives locks", lambda: "Y" in made.run(3, "cat /proc/fs/lockd/nlm_end_grace"))
        made.quorate("quorum", "set", "node_and_disk_majority", "--directory", "/mnt/quorum", "--wait")
        made.until_complete(voters=3)
        yield made


def test_groups_run_on_when_the_holder_loses_the_server(machines: Machines, beacons: Beacons) -> None:
    holder, other = machines.holder_and_other()
    first, second = beacons.add("first", holder), beacons.add("second", other)
    machines.lab.partition(holder, 3, networks=("san1",))
    machines.until("the other node has the lock", lambda: machines.holder() == other)
    machines.until_complete(voters=3)
    machines.lab.heal()  # the writes that have waited now reach the server
    beacons.keeps_running(first, NFS_LEASE_S)
    beacons.keeps_running(second, 0)
    assert machines.holder() == other


def test_survivor_has_all_changes_and_data_after_the_holder_loses_power(machines: Machines, beacons: Beacons) -> None:
    """The survivor has lost the storage in the test before, so it must not use what it has read then."""
    holder, other = machines.holder_and_other()
    beacons.add("writer", holder, *MOUNT, file="/srv/data/steps")
    machines.change_without(other, "late")
    machines.lab.power_off(holder)
    machines.lab.heal()
    machines.confirm_off(holder)  # a network file system has no reservation
    beacons.until_on("writer", other)
    beacons.check_file("writer", 3, "/srv/data/steps")
    machines.check_change("late")


def test_mount_moves_and_its_writes_end_with_a_node_that_loses_all_networks(
    machines: Machines, beacons: Beacons
) -> None:
    holder, other = machines.holder_and_other()
    beacons.add("moved", holder, *MOUNT, file="/srv/data/more")
    machines.quorate("group", "move", "moved", "--to", f"node{other}", "--wait")
    beacons.until_on("moved", other)
    check_no_false_warning(machines.try_quorate, "moved")
    machines.lab.partition(other, "others", networks=("a", "b", "san1"))
    machines.confirm_off(other)
    beacons.until_on("moved", holder)
    machines.restore()
    beacons.keeps_running(beacons.of("moved")[-1], WIDE_TIMINGS.lease_s)
    beacons.check_file("moved", 3, "/srv/data/more")


def test_restart_of_the_server_disturbs_no_group_without_a_mount(machines: Machines, beacons: Beacons) -> None:
    first, second = beacons.add("first", 1), beacons.add("second", 2)
    machines.run(3, f"systemctl stop nfs-server; sleep {WIDE_TIMINGS.takeover_bound_s}; systemctl start nfs-server")
    beacons.keeps_running(first, NFS_LEASE_S)
    machines.until_complete(voters=3)
    beacons.keeps_running(second, 0)


def test_nfs_3_is_no_quorum_storage_but_lets_one_node_go_on_as_light_witness(
    machines: Machines, beacons: Beacons
) -> None:
    machines.quorate("quorum", "set", "node_majority", "--wait")
    refused = machines.try_quorate("quorum", "set", "node_and_disk_majority", "--directory", "/mnt/witness/quorate")
    assert "locks" in refused.stderr
    machines.quorate("quorum", "set", "light_witness", "--share", "/mnt/witness/quorate", "--wait")
    machines.until_complete(voters=2)
    beacons.add("first", 1)
    beacons.add("second", 2)
    machines.lab.partition(1, 2)

    def survivor() -> int:
        nodes = {beacons.of(group)[-1].node for group in beacons.groups}
        return nodes.pop() if len(nodes) == 1 else 0

    machines.until("one node runs both groups", survivor)
    winner = survivor()
    machines.quorate("cluster", "set", "description=alone", on=winner)
    machines.restore()
    machines.quorate("quorum", "set", "light_witness", "--share", "/mnt/witness/quorate", "--wait")
    machines.lab.power_off(winner)
    for group in beacons.groups:
        beacons.until_on(group, 3 - winner)
    machines.check_change("alone")
