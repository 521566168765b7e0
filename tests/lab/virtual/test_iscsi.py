"""Two nodes with disks on iSCSI: a quorum disk, and shares with the kernel's clients for NFS and SMB.

Machine 3 is the kernel's iSCSI target, the client of the shares, and an SMB server for a mount of the nodes.
"""

from __future__ import annotations

from collections.abc import Iterator
from functools import partial
from pathlib import Path

import pytest
from promises import check_nothing_lost, check_one_owner
from real_nodes.beacons import Beacons
from real_nodes.readiness import check_no_false_warning
from real_nodes.virtual_labs import ON_VIRTUAL_MACHINES, WATCHDOG, Machines, virtual_machines

from quorate.core.authority.timings import WIDE_TIMINGS

pytestmark = ON_VIRTUAL_MACHINES
NAME = "iqn.2000-01.test.lab"
QUORUM, DATA = (f"/dev/disk/by-path/ip-10.77.5.3:3260-iscsi-{NAME}:disks-lun-{lun}" for lun in (0, 1))
TARGET = f"""
backstores/block create quorum /dev/disk/by-id/virtio-data1
backstores/block create data /dev/disk/by-id/virtio-data2
iscsi/ create {NAME}:disks
cd iscsi/{NAME}:disks/tpg1
luns/ create /backstores/block/quorum
luns/ create /backstores/block/data
acls/ create {NAME}:node1
acls/ create {NAME}:node2
exit
"""
LOGIN = """
iscsiadm --mode discovery --type sendtargets --portal 10.77.5.3
iscsiadm --mode node --op update --name node.startup --value automatic
systemctl start open-iscsi
udevadm settle
"""
CLIENTS = """
mkdir -p /mnt/first /mnt/second
mount -t nfs4 10.77.9.80:/srv/data/public /mnt/first
echo '10.77.9.80 server-of-second' >>/etc/hosts
ip netns add second
ip link add link net-client name card netns second type macvlan
ip -n second address add 10.77.9.4/24 dev card
ip -n second link set card up
nsenter --net=/run/netns/second unshare --uts sh -ec '
  hostname second; mount -t nfs4 server-of-second:/srv/data/public /mnt/second'
"""
"""With its own address and host name, the second mount is another client for the server.

It calls the server by another name, so that the log of the kernel shows which client a line is about.
"""
HOLDER = """
import fcntl, itertools, os, time
file = os.open("/mnt/first/lines", os.O_WRONLY | os.O_CREAT | os.O_SYNC)
fcntl.lockf(file, fcntl.LOCK_EX)
for number in itertools.takewhile(lambda _: not os.path.exists("/run/release"), itertools.count()):
    os.write(file, b"%d\\n" % number)
    print(number, flush=True)
    time.sleep(0.2)
"""
RIVAL = """
import errno, fcntl, os, time
file = os.open("/mnt/second/lines", os.O_WRONLY)
while True:
    try:
        fcntl.lockf(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        print("locked", flush=True)
        break
    except OSError as problem:
        print(errno.errorcode[problem.errno], flush=True)
    time.sleep(0.2)
"""
PASSWORD = "open, sesame"
"""A comma would end the password in the options of a mount."""
SMB_SERVER = f"""
useradd files; install -d -o files /srv/office
printf '%s\\n' '{PASSWORD}' '{PASSWORD}' | smbpasswd -sa files
printf '%s\\n' [office] 'path = /srv/office' 'read only = no' >>/etc/samba/smb.conf
systemctl start smbd
"""
WRITER = """
import itertools, os, sys, time
file = None
for number in itertools.takewhile(lambda _: not os.path.exists("/run/enough"), itertools.count()):
    try:
        file = file or os.open(sys.argv[1], os.O_WRONLY | os.O_CREAT | os.O_APPEND | os.O_SYNC)
        os.write(file, b"%d\\n" % number)
        print(number, flush=True)
    except OSError as problem:
        print(problem, flush=True)
        file = None
    time.sleep(0.2)
"""
KERNEL_NFS_SERVER = """
mkdir -p /srv/data
echo '/srv/data 10.77.9.0/24(rw,no_root_squash,no_subtree_check,fsid=1,mountpoint)' >/etc/exports
for name in lease-time grace-time; do nfsconf --set nfsd $name 20; done
systemctl daemon-reload
sync
"""
"""Clients wait for the grace time after each start of the server. The usual 90 s would only make the test longer."""


@pytest.fixture(scope="module")
def machines() -> Iterator[Machines]:
    with virtual_machines(3, disks_mib=(5120, 256)) as made:
        made.run(3, "for disk in /dev/disk/by-id/virtio-data?; do mkfs.ext4 -q $disk; done")
        made.run(3, "targetcli; mkdir -p $(cat /sys/kernel/config/target/dbroot)/pr", text=TARGET)
        for node in (1, 2):
            made.run(node, LOGIN)
        made.form(2, settings=(WATCHDOG,))
        made.quorate("cluster", "set", "quarantine_threshold=0")  # the same nodes fail again and again
        made.quorate("quorum", "set", "node_and_disk_majority", "--device", QUORUM, "--wait")
        made.until_complete(voters=3)
        yield made


def test_groups_run_on_when_the_holder_loses_its_storage_cable(machines: Machines, beacons: Beacons) -> None:
    holder, other = machines.holder_and_other()
    first, second = beacons.add("first", holder), beacons.add("second", other)
    machines.set_link(holder, "san1", up=False)
    machines.until("the other node has the disk", lambda: machines.holder() == other)
    machines.until_complete(voters=3)
    machines.set_link(holder, "san1", up=True)  # the commands that have waited now reach the disk
    beacons.keeps_running(first, WIDE_TIMINGS.takeover_bound_s)
    beacons.keeps_running(second, 0)


def test_survivor_has_all_changes_and_data_after_the_holder_loses_power(machines: Machines, beacons: Beacons) -> None:
    """The survivor has lost the disk in the test before, so it must not use what it has read then."""
    holder, other = machines.holder_and_other()
    beacons.add("writer", holder, "--disk", DATA, "--mount-point", "/srv/data", file="/srv/data/steps")
    machines.change_without(other, "late")
    machines.lab.power_off(holder)
    machines.lab.heal()
    beacons.until_on("writer", other)
    beacons.check_file("writer", other, "/srv/data/steps")
    machines.check_change("late")


def test_reboot_of_the_holder_hands_over_both_disks_before_iscsi_stops(machines: Machines, beacons: Beacons) -> None:
    holder, other = machines.holder_and_other()
    beacons.add("rebooted", holder, "--disk", DATA, "--mount-point", "/srv/data", file="/srv/data/more")
    machines.reboot(holder)
    beacons.until_on("rebooted", other)
    beacons.check_file("rebooted", other, "/srv/data/more")
    ends = machines.run(holder, "journalctl -b -1 -o cat _PID=1")
    assert ends.index("Stopped quorate.service") < ends.index("Stopping open-iscsi.service")


def test_cifs_mount_with_a_password_moves_and_fails_over(machines: Machines, beacons: Beacons, tmp_path: Path) -> None:
    holder, other = machines.holder_and_other()
    machines.run(3, SMB_SERVER)
    (tmp_path / "password").write_text(PASSWORD)
    mount = ("--disk", "//10.77.5.3/office", "--mount-point", "/srv/office", "--file-system", "cifs")
    login = ("--set", "options=username=files", "--secret-file", f"password={tmp_path}/password")
    beacons.add("office", holder, *mount, file="/srv/office/steps", of_disk=login)
    machines.quorate("group", "move", "office", "--to", f"node{other}", "--wait")
    beacons.until_on("office", other)
    check_no_false_warning(machines.try_quorate, "office")
    assert "office" not in machines.run(holder, "cat /proc/mounts")
    machines.lab.partition(other, "others", networks=("a", "b", "san1"))
    machines.confirm_off(other)  # a network file system has no reservation
    beacons.until_on("office", holder, 180)
    machines.restore()
    beacons.keeps_running(beacons.of("office")[-1], WIDE_TIMINGS.lease_s)
    beacons.check_file("office", 3, "/srv/office/steps")


def check_writes_survive_a_move_and_a_power_loss(machines: Machines, group: str, mount: str, on_server: str) -> None:
    """Let machine 3 write into its mount of a group that runs on node 1. `on_server` is the shared directory."""

    def written() -> list[str]:
        return [line for line in machines.run(3, f"cat /run/{group}.out").splitlines() if line.isdigit()]

    def until_it_writes() -> None:
        before = len(written())
        machines.until("the client writes", lambda: len(written()) > before + 5, 300)

    start = f"systemd-run -p StandardOutput=file:/run/{group}.out python3 -IS /run/writer.py {mount}/lines"
    machines.run(3, f"cat >/run/writer.py; rm -f /run/enough; touch /run/{group}.out; {start}", text=WRITER)
    until_it_writes()
    machines.quorate("group", "move", group, "--to", "node2", "--wait")
    until_it_writes()
    machines.lab.power_off(2)
    until_it_writes()

    print(machines.run(3, f"touch /run/enough; grep -v '^[0-9]*$' /run/{group}.out || true"))
    machines.until("the client has ended", lambda: machines.attempt(3, f"umount {mount}").returncode == 0)
    check_nothing_lost(set(written()) - set(machines.run(1, f"cat {on_server}/lines").splitlines()))


def test_smb_client_keeps_its_mount_and_data_through_a_move_and_a_power_loss(
    machines: Machines, beacons: Beacons, tmp_path: Path
) -> None:
    for node in (1, 2):
        machines.run(node, "useradd --uid 2000 ann; sync")
    (tmp_path / "users").write_text(f"ann={PASSWORD}\n")
    share = ("--smb", "/srv/data/public", "--secret-file", f"users={tmp_path}/users", "--address", "10.77.9.81/24")
    machines.run(1, f"mkfs.ext4 -qF {DATA}")
    machines.quorate("add", "smb", *share, "--disk", DATA, "--mount-point", "/srv/data", "--no-start")
    beacons.groups["smb"] = True  # the fixture deletes the group
    machines.quorate("group", "start", "smb", "--to", "node1", "--wait")
    machines.run(1, "chown ann /srv/data/public")
    check_no_false_warning(machines.try_quorate, "smb")
    machines.run(3, f"mkdir /mnt/smb; PASSWD='{PASSWORD}' mount -t cifs -o username=ann //10.77.9.81/smb /mnt/smb")
    check_writes_survive_a_move_and_a_power_loss(machines, "smb", "/mnt/smb", "/srv/data/public")


def test_nfs_server_of_the_kernel_moves_and_fails_over_as_a_unit(machines: Machines, beacons: Beacons) -> None:
    """The unit has no process that could be killed, and its exports keep the disk busy until it has stopped."""
    for node in (1, 2):
        machines.run(node, KERNEL_NFS_SERVER)
    machines.run(1, f"mkfs.ext4 -qF {DATA}")
    unit = ("--unit", "nfs-server", "--address", "10.77.9.82/24")
    machines.quorate("add", "knfsd", *unit, "--disk", DATA, "--mount-point", "/srv/data", "--no-start")
    beacons.groups["knfsd"] = True  # the fixture deletes the group
    machines.quorate("group", "start", "knfsd", "--to", "node1", "--wait")
    check_no_false_warning(machines.try_quorate, "knfsd")
    assert ":2049 " in machines.run(1, "ss -Hltn")
    assert ":2049 " not in machines.run(2, "systemctl start nfs-server; ss -Hltn")
    machines.run(3, "mkdir /mnt/knfsd; mount -t nfs4 10.77.9.82:/srv/data /mnt/knfsd")
    check_writes_survive_a_move_and_a_power_loss(machines, "knfsd", "/mnt/knfsd", "/srv/data")
    machines.restore()
    assert ":2049 " not in machines.run(2, "ss -Hltn")


def test_nfs_client_keeps_its_lock_and_data_through_a_move_and_a_power_loss(machines: Machines) -> None:
    def lines(program: str) -> list[str]:
        return machines.run(3, f"cat /run/{program}.out").splitlines()

    def until_both_go_on() -> None:
        before = {program: len(lines(program)) for program in ("holder", "rival")}

        def go_on() -> bool:
            check_one_owner([line for line in lines("rival") if line == "locked"])
            assert machines.attempt(3, "systemctl is-active holder").returncode == 0, lines("holder")[-5:]
            return all(len(lines(program)) > count + 5 for program, count in before.items())

        machines.until("both clients get answers", go_on, 180)

    share = ("--share", "/srv/data/public", "clients=10.77.9.0/24", "squash=none", "--address", "10.77.9.80/24")
    machines.run(1, f"mkfs.ext4 -qF {DATA}")
    machines.quorate("add", "files", *share, "--disk", DATA, "--mount-point", "/srv/data", "--no-start")
    machines.quorate("group", "start", "files", "--to", "node1", "--wait")
    check_no_false_warning(machines.try_quorate, "files")
    machines.run(3, CLIENTS)
    for name, program in {"holder": HOLDER, "rival": RIVAL}.items():
        start = f"systemd-run -u {name} -p StandardOutput=file:/run/{name}.out python3 -IS /run/{name}.py"
        machines.run(3, f"cat >/run/{name}.py; touch /run/{name}.out; {start}", text=program)
        machines.until(f"the {name} has asked for the lock", partial(lines, name))
    until_both_go_on()
    machines.quorate("group", "move", "files", "--to", "node2", "--wait")
    until_both_go_on()
    machines.lab.power_off(2)
    until_both_go_on()

    assert set(lines("rival")) == {"EAGAIN"}
    assert "NFS: 10.77.9.80: lost" not in machines.run(3, "dmesg")
    machines.run(3, "touch /run/release")
    machines.until("the second client gets the lock", lambda: "locked" in lines("rival"))
    check_nothing_lost(set(lines("holder")) - set(machines.run(1, "cat /srv/data/public/lines").splitlines()))
