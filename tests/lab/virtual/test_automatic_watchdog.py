"""Two nodes with a witness host, whose node.toml says nothing about a watchdog. Machine 3 has NFS and iSCSI."""

import json

import pytest
from real_nodes.virtual_labs import ON_VIRTUAL_MACHINES, virtual_machines

pytestmark = ON_VIRTUAL_MACHINES
ARMED = "grep -lx active /sys/class/watchdog/*/state | sed 's/state$/identity/' | xargs -r cat"
DISK = "/dev/disk/by-id/virtio-data1"
IQN = "iqn.2000-01.test.lab"
ISCSI_DISK = f"/dev/disk/by-path/ip-10.77.5.3:3260-iscsi-{IQN}:disks-lun-0"
ISCSI_TARGET = f"""backstores/block create data {DISK}
iscsi/ create {IQN}:disks
cd iscsi/{IQN}:disks/tpg1
luns/ create /backstores/block/data
acls/ create {IQN}:node1
acls/ create {IQN}:node2
exit
"""
SLOW_STOP_S = 15
SLOW_UNIT = f"""cat >/etc/systemd/system/slow.service <<END
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=touch /run/slow
ExecStop=sleep {SLOW_STOP_S}
ExecStop=rm /run/slow
TimeoutStopSec={2 * SLOW_STOP_S}
END
systemctl daemon-reload; sync
"""
NFS_SERVER = """mkdir /srv/shared; echo '/srv/shared 10.77.5.0/24(rw,no_root_squash)' >/etc/exports
nfsconf --set nfsd grace-time 10; systemctl start nfs-server
"""
NFS_CLIENT = """mkdir /mnt/shared; echo '10.77.5.3:/srv/shared /mnt/shared nfs defaults' >>/etc/fstab
cat >/usr/local/bin/writer <<END
#!/usr/bin/python3 -IS
import os, time
file = os.open("/mnt/shared/owner", os.O_WRONLY | os.O_CREAT)
os.pwrite(file, os.uname().nodename.encode(), 0)
os.fsync(file)
while True:
    os.pwrite(file, os.uname().nodename.encode(), 0)
    time.sleep(0.2)
END
chmod 755 /usr/local/bin/writer; systemctl daemon-reload; mount -a; sync
"""
HANG = """own=
for pid in $(find /sys/fs/cgroup/system.slice/quorate.service -name cgroup.procs -exec cat {} +); do
    case $(tr '\\0' ' ' </proc/$pid/cmdline) in /usr/lib/quorate/*) own="$own $pid" ;; esac
done
kill -STOP $own
"""
"""Stops the processes of the node, but not the programs of its groups. Nothing is left that could end them."""
AS_HARDWARE = """mkdir -p /etc/systemd/system/quorate.service.d
printf '[Service]\\nEnvironment=QUORATE_VIRTUAL=0\\n' >/etc/systemd/system/quorate.service.d/hardware.conf
systemctl daemon-reload; sync; systemctl restart quorate
"""


@pytest.fixture(scope="module")
def machines():
    with virtual_machines(3, disks_mib=(16,)) as made:
        made.run(3, NFS_SERVER)
        made.form(2)
        made.quorate("cluster", "set", "quarantine_threshold=0")  # the same nodes fail again and again
        made.add_witness(3)
        yield made


def armed(machines, node):
    return machines.run(node, ARMED).strip()


def problems(machines):
    return {one["code"] for one in json.loads(machines.try_quorate("status", "--json").stdout).get("problems", ())}


def group(machines, name, on=0):
    shown = machines.shown("group", "show", name, on=on)
    return shown.get("owner"), shown.get("state")


def remove(machines, name):
    machines.quorate("group", "stop", name, "--wait")
    machines.quorate("group", "delete", "--stop", name, "--yes")


def test_only_the_owner_of_a_group_that_needs_it_arms_its_device(machines, beacons):
    beacons.add("ordinary", 1)
    assert (armed(machines, 1), armed(machines, 2), problems(machines) & {"watchdog_missing"}) == ("", "", set())
    beacons.add("guarded", 1, proof="watchdog")
    assert (armed(machines, 1), armed(machines, 2)) == ("i6300ESB timer", "")
    machines.quorate("group", "move", "guarded", "--to", "node2", "--wait")
    machines.until("the watchdog has moved", lambda: (armed(machines, 1), armed(machines, 2)) == ("", "i6300ESB timer"))
    assert "softdog" not in machines.run(1, "lsmod")


@pytest.mark.parametrize(
    ("device", "preparation"),
    [("softdog", "rmmod i6300esb"), ("/dev/watchdog", "rmmod i6300esb; modprobe ipmi_si; modprobe ipmi_watchdog")],
    ids=["softdog", "IPMI"],
)
def test_hanging_node_is_reset_before_its_group_starts_elsewhere(machines, beacons, device, preparation):
    machines.run(1, preparation)
    boot, started = machines.boot_id(1), beacons.add("guarded", 1, proof="watchdog")
    machines.quorate("group", "set", "guarded", "required_proof=lease")
    log = "journalctl -b -u quorate -o cat | grep 'the watchdog' | tail -1"
    machines.until("it is disarmed", lambda: "is disarmed" in machines.run(1, log))
    beacons.keeps_running(started, 7)
    machines.quorate("group", "set", "guarded", "required_proof=watchdog")
    machines.until("it is armed", lambda: "is armed" in machines.run(1, log))
    assert armed(machines, 1) == "Software Watchdog" if device == "softdog" else device + " " in machines.run(1, log)
    beacons.keeps_running(started, 7)
    assert machines.boot_id(1) == boot
    machines.run(1, "systemctl disable --no-reload quorate; sync")  # or the group could start on node 1 again
    machines.run(1, HANG)
    beacons.until_on("guarded", 2)
    machines.until_booted_again(1, boot)
    machines.run(1, "systemctl enable --now quorate; sync")


def test_slow_stop_after_a_lost_lease_resets_nothing(machines):
    for node in (1, 2):
        machines.run(node, SLOW_UNIT)
    machines.quorate("add", "slow", "--unit", "slow", "--no-start")
    machines.quorate("group", "start", "slow", "--to", "node1", "--wait")
    boot = machines.boot_id(1)
    assert armed(machines, 1)
    machines.lab.partition(1, "others", networks=("a", "b"))
    machines.until("it runs on node 2", lambda: group(machines, "slow", on=2) == ("node2", "online"))
    assert (machines.boot_id(1), machines.attempt(1, "test -e /run/slow").returncode) == (boot, 1)
    machines.restore()
    remove(machines, "slow")


def test_disk_without_a_reservation_waits_for_more_than_the_watchdog(machines):
    for node in (1, 2):
        machines.run(node, f"mkfs.ext4 -q {DISK}; sync")
    said = machines.try_quorate("add", "files", "--disk", DISK, "--mount-point", "/srv/files")
    assert "disk_needs_fencing" in said.stdout + said.stderr
    owner = int(group(machines, "files")[0].removeprefix("node"))
    machines.lab.power_off(owner)
    machines.confirm_off(owner)
    machines.until("it runs on the other node", lambda: group(machines, "files") == (f"node{3 - owner}", "online"))
    machines.restore()
    remove(machines, "files")


def test_reserved_disk_fails_over_with_the_watchdog_alone(machines, beacons):
    machines.run(3, f"mkfs.ext4 -q {DISK}")
    machines.run(3, "targetcli; mkdir -p $(cat /sys/kernel/config/target/dbroot)/pr", text=ISCSI_TARGET)
    for node in (1, 2):
        machines.run(node, "iscsiadm --mode discovery --type sendtargets --portal 10.77.5.3 --login; udevadm settle")
    beacons.add("reserved", 1, "--disk", ISCSI_DISK, "--mount-point", "/srv/reserved", file="/srv/reserved/steps")
    assert not problems(machines) & {"disk_needs_fencing", "watchdog_missing"}
    machines.lab.power_off(1)
    lost_s = machines.now_s()
    beacons.until_on("reserved", 2)
    print(f"the takeover took {machines.now_s() - lost_s:.0f} s")
    beacons.check_file("reserved", 2, "/srv/reserved/steps")


def test_dirty_pages_of_a_network_mount_never_reach_the_server_after_the_takeover(machines):
    for node in (1, 2):
        machines.run(node, NFS_CLIENT + AS_HARDWARE)
        machines.until_complete(voters=3)
    machines.quorate("add", "writer", "--program", "/usr/local/bin/writer", "user=root", "--no-start")
    machines.quorate("group", "start", "writer", "--to", "node1", "--wait")
    machines.until("the owner has noticed the writes", lambda: armed(machines, 1))
    boot = machines.boot_id(1)
    machines.lab.partition(1, 3, networks=("san1",))
    machines.lab.partition(1, "others", networks=("a", "b"))
    machines.until("node 2 writes", lambda: machines.run(3, "cat /srv/shared/owner") == "node2", 180)
    machines.quorate("group", "stop", "writer", "--wait", on=2)
    machines.lab.heal()
    machines.until_booted_again(1, boot)
    machines.restore()
    assert machines.run(3, "cat /srv/shared/owner") == "node2"
    remove(machines, "writer")
