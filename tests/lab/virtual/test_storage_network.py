"""Two nodes on a storage network, with Debian's settings for iSCSI, multipath and LVM.

Machine 3 is the kernel's iSCSI target, with one portal in each of two networks. It has the quorum disk, and a disk with
a volume group and a file system. The writers are no part of the group, so only the kernel and the disk can stop them.
"""

from __future__ import annotations

import contextlib
import os
import re
import secrets
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
from promises import check_nothing_lost, check_one_owner
from real_nodes.fence_devices import listen_on_client
from real_nodes.readiness import check_no_false_warning
from real_nodes.virtual_labs import ON_VIRTUAL_MACHINES, TIMEOUT_S, WATCHDOG, Machines, virtual_machines
from servers.redfish import running_controller

pytestmark = ON_VIRTUAL_MACHINES

NAME = "iqn.2000-01.test.lab"
WWIDS = [f"360014050000000{lun}aa000000000000000" for lun in (0, 1)]
QUORUM, DATA = (f"/dev/disk/by-id/dm-uuid-mpath-{wwid}" for wwid in WWIDS)

TARGET = f"""
modprobe -a target_core_file iscsi_target_mod
mkdir -p /etc/target/pr /var/target/pr
cd /sys/kernel/config/target
for lun in 0 1; do
  disk=$PWD/core/fileio_0/d$lun
  mkdir -p $disk
  echo fd_dev_name=/srv/d$lun,fd_dev_size=$((1000 << 20)),fd_buffered_io=1 >$disk/control
  echo 1 >$disk/enable
  echo 0000000${{lun}}aa >$disk/wwn/vpd_unit_serial
  for network in 5 6; do
    portal=$PWD/iscsi/{NAME}:disks/tpgt_$network
    mkdir -p $portal/np/10.77.$network.3:3260 $portal/lun/lun_$lun
    ln -s $disk $portal/lun/lun_$lun/disk
    for node in 1 2; do
      mkdir -p $portal/acls/{NAME}:node$node/lun_$lun
      ln -s $portal/lun/lun_$lun $portal/acls/{NAME}:node$node/lun_$lun/lun
    done
  done
done
for portal in iscsi/*/tpgt_*; do echo 0 >$portal/attrib/authentication; echo 1 >$portal/enable; done
mkfs.ext4 -qF /srv/d0 1000M
"""
LOGIN = f"""
for wwid in {" ".join(WWIDS)}; do multipath -a $wwid; done
systemctl enable --now multipathd
for network in 5 6; do iscsiadm -m node -o new -T {NAME}:disks -p 10.77.$network.3; done
iscsiadm -m node -o update -n node.startup -v automatic
iscsiadm -m node --login
"""
WRITER = """
import itertools, os, sys, time
file = os.open("/srv/data/lines", os.O_WRONLY | os.O_APPEND | os.O_CREAT)
for number in itertools.count():
    os.write(file, line := f"{sys.argv[1]}-{number}\\n".encode())
    os.fsync(file)
    os.write(1, line)
    time.sleep(0.1)
"""


@pytest.fixture(scope="module")
def machines() -> Iterator[Machines]:
    with virtual_machines(3) as made:
        connect_disks(made)
        form_cluster(made)
        yield made


def connect_disks(machines: Machines) -> None:
    machines.run(3, TARGET)
    for node in (1, 2):
        machines.run(node, LOGIN)
    wait_for_paths(machines)
    machines.run(1, f"vgcreate shared {DATA}; lvcreate -n data -L 200M shared; mkfs.ext4 -q /dev/shared/data")
    machines.run(1, "udevadm settle; vgchange --activate n shared")


def form_cluster(machines: Machines) -> None:
    machines.form(2, settings=(WATCHDOG,))
    machines.quorate("cluster", "set", "quarantine_threshold=0")  # the same nodes fail again and again
    machines.quorate("quorum", "set", "node_and_disk_majority", "--device", QUORUM, "--wait")
    machines.until_complete(voters=3)
    machines.quorate("group", "create", "files")
    for resource in (
        "volumes --type lvm_volume_group --set volume_group=shared --set reservation=required",
        "disk --type file_system --depends-on volumes --set device=/dev/shared/data --set mount_point=/srv/data",
    ):
        machines.quorate("resource", "create", *resource.split(), "--group", "files")
    machines.quorate("group", "start", "files", "--wait")


def active_paths(machines: Machines, node: int) -> int:
    return len(re.findall(r"\d+:\d+ A ", machines.run(node, "dmsetup status --target multipath")))


def wait_for_paths(machines: Machines) -> None:
    machines.until("all paths are in use", lambda: [active_paths(machines, node) for node in (1, 2)] == [4, 4])


def writable_paths(machines: Machines, node: int, disk: str) -> int:
    """Write an unused block over each path by itself. Return how many of them the disk accepts."""
    script = f"""
    for path in $(ls /sys/block/$(basename $(realpath {disk}))/slaves); do
      dd if=/dev/$path of=/dev/null bs=4k count=1 iflag=direct status=none
      dd if=/dev/zero of=/dev/$path bs=4k seek=255999 count=1 oflag=direct status=none 2>&1 && echo accepted
    done || true"""
    answers = machines.run(node, script).splitlines()
    conflicts = [answer for answer in answers if answer.endswith("Invalid exchange")]  # a reservation conflict
    assert len(conflicts) + answers.count("accepted") == 2, answers
    return answers.count("accepted")


def owner(machines: Machines, on: int = 0) -> int:
    """Return the node on which the group is online, or 0."""
    group = machines.shown("group", "show", "files", on=on)
    return int(group["owner"].removeprefix("node")) if group.get("state") == "online" else 0


def move(machines: Machines, node: int) -> None:
    if owner(machines) != node:
        machines.quorate("group", "move", "files", "--to", f"node{node}", "--wait")


def settle(machines: Machines) -> tuple[int, int]:
    """Return the node that controls the quorum disk, and the other one."""
    machines.until_complete(voters=3)
    wait_for_paths(machines)
    machines.until("the group is online, and the disk has a holder", lambda: owner(machines) and machines.holder())
    return machines.holder_and_other()


class Writer:
    """Appends lines on a node, and tells this computer about each line that `fsync` has confirmed."""

    def __init__(self, machines: Machines, process: subprocess.Popen[bytes]) -> None:
        self._machines, self.process, self._output = machines, process, b""

    def confirmed(self) -> list[str]:
        assert self.process.stdout is not None
        os.set_blocking(self.process.stdout.fileno(), False)
        self._output += self.process.stdout.read() or b""
        return self._output.decode().split("\n")[:-1]

    def wait_for_more(self) -> None:
        count = len(self.confirmed()) + 10
        self._machines.until("more lines", lambda: len(self.confirmed()) >= count or self.process.poll() is not None)
        assert self.process.poll() is None, "the writer has got an error"

    def check_on(self, node: int) -> None:
        confirmed = set(self.confirmed())
        check_nothing_lost(confirmed - set(self._machines.run(node, "cat /srv/data/lines").split()))


@contextlib.contextmanager
def writing(machines: Machines, node: int) -> Iterator[Writer]:
    backend, machine = machines.lab.backend, machines.lab.machine(node)
    command = backend.command(machine, ("python3", "-c", WRITER, secrets.token_hex(4)))
    with subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE) as process:
        try:
            writer = Writer(machines, process)
            writer.wait_for_more()
            yield writer
        finally:
            process.kill()  # the writer ends at its next line


def check_only_writer(machines: Machines, node: int) -> None:
    check_one_owner(["the former owner can write"] * writable_paths(machines, 3 - node, DATA))
    assert writable_paths(machines, node, DATA) == 2


def test_both_disks_accept_all_paths_of_one_node_and_none_of_the_other(machines: Machines) -> None:
    first, second = settle(machines)
    assert [writable_paths(machines, node, QUORUM) for node in (first, second)] == [2, 0]
    for node in (first, second):
        move(machines, node)
        check_only_writer(machines, node)
    check_no_false_warning(machines.try_quorate, "files")


def test_writer_gets_no_error_when_paths_return_and_fail(machines: Machines) -> None:
    """The group moves to a node that has lost a path. This path returns, and then it is the only one."""
    first, second = settle(machines)
    move(machines, first)
    machines.lab.partition(second, 3, networks=("san1",))
    machines.until("the path has failed", lambda: active_paths(machines, second) == 2)
    move(machines, second)
    with writing(machines, second) as writer:
        machines.lab.heal()
        wait_for_paths(machines)
        check_only_writer(machines, second)
        writer.wait_for_more()
        for node in (first, second):
            machines.lab.partition(node, 3, networks=("san2",))
        machines.until("the other path has failed", lambda: active_paths(machines, second) == 2)
        writer.wait_for_more()
        machines.until_complete(voters=3)
        machines.lab.heal()
        first, _ = settle(machines)
        writer.wait_for_more()
        writer.check_on(second)
    assert [writable_paths(machines, node, QUORUM) for node in (first, 3 - first)] == [2, 0]


def quorum_member(machines: Machines, node: int) -> str:
    """Return the ID of the etcd process that has the quorum disk."""
    return machines.run(node, "pgrep -f 'data-dir.*/proc/self/f[d]'")


def test_new_path_has_the_key_before_multipath_uses_it(machines: Machines) -> None:
    """After a new login, the disk does not know the path. Its key comes from udev: no renewal can be that early."""
    first, _ = settle(machines)
    move(machines, first)
    member = quorum_member(machines, first)
    with writing(machines, first) as writer:
        for portal in ("10.77.5.3", "10.77.6.3"):
            machines.run(first, f"iscsiadm -m node -p {portal} --logout; iscsiadm -m node -p {portal} --login")
            wait_for_paths(machines)
            assert [writable_paths(machines, first, disk) for disk in (DATA, QUORUM)] == [2, 2]
            assert machines.run(first, "udevadm info --export-db | grep -c QUORATE_NEW_PATH").strip() != "0"
            writer.wait_for_more()
        writer.check_on(first)
    assert quorum_member(machines, first) == member


def test_quorum_disk_stays_with_its_holder_when_either_path_fails(machines: Machines) -> None:
    first, _ = settle(machines)
    member = quorum_member(machines, first)
    for network in ("san1", "san2"):
        machines.lab.partition(first, 3, networks=(network,))
        machines.quorate("cluster", "set", f"description=written without {network}")
        machines.until("the path has failed", lambda: active_paths(machines, first) == 2)
        machines.lab.heal()
        assert settle(machines)[0] == first
    assert quorum_member(machines, first) == member
    assert [writable_paths(machines, node, QUORUM) for node in (first, 3 - first)] == [2, 0]


def test_owner_that_is_cut_off_while_it_writes_loses_nothing(machines: Machines) -> None:
    first, second = settle(machines)
    move(machines, second)
    with writing(machines, second) as writer:
        machines.lab.partition(first, second)
        machines.until("the group has moved", lambda: owner(machines, on=first) == first)
        check_only_writer(machines, first)
        assert writer.process.poll() is not None
        writer.check_on(first)
    machines.lab.heal()
    settle(machines)
    with writing(machines, first) as writer:
        move(machines, second)  # the logical volume has stayed active there
        writer.check_on(second)


def test_waiting_writes_of_an_owner_that_was_paused_never_reach_the_disk(machines: Machines) -> None:
    """The pause also stops the watchdog, so the proof is false. Its reset can come before the paths return."""
    first, second = settle(machines)
    move(machines, second)
    with writing(machines, second) as writer:
        machines.lab.partition(second, 3)
        machines.until("multipath keeps the writes", lambda: active_paths(machines, second) == 0)
        machines.lab.freeze(second)
        machines.until("the group has moved", lambda: owner(machines, on=first) == first)
        machines.run(first, "echo of-the-new-owner >>/srv/data/lines; fsfreeze -f /srv/data")
        before = machines.run(3, "head -c 210M /srv/d1 | cksum")
        machines.lab.heal()
        machines.lab.unfreeze(second)
        machines.until_complete(voters=3)
        wait_for_paths(machines)
        check_one_owner({machines.run(3, "head -c 210M /srv/d1 | cksum")} - {before})
        machines.run(first, "fsfreeze -u /srv/data")
        check_only_writer(machines, first)
        writer.check_on(first)


def test_group_moves_after_a_power_loss_and_the_boot_activates_no_volume(machines: Machines) -> None:
    first, second = settle(machines)
    move(machines, first)
    with writing(machines, first) as writer:
        machines.lab.power_off(first)
        machines.until("the group has moved", lambda: owner(machines, on=second) == second, 2 * TIMEOUT_S)
        writer.check_on(second)
    machines.lab.power_on(first)
    settle(machines)
    assert "shared-data" not in machines.run(first, "udevadm settle; dmsetup ls")
    check_only_writer(machines, second)


def test_group_that_requires_fencing_moves_when_debians_agent_has_switched_the_owner_off(
    machines: Machines, tmp_path: Path
) -> None:
    first, second = settle(machines)
    move(machines, second)
    with running_controller(
        tmp_path, listen_on_client(machines.lab), lambda: machines.lab.power_off(second)
    ) as controller:
        given = [f"--set={name}={value}" for name, value in controller.parameters.items()]
        (password := tmp_path / "password").write_text(controller.password)
        given += ["--secret-file", f"password={password}"]
        machines.quorate("fence", "create", "bmc", "--agent", "fence_redfish", "--node", f"node{second}=1", *given)
        machines.quorate("group", "set", "files", "required_proof=fenced")
        with writing(machines, second) as writer:
            machines.lab.partition(first, second)
            machines.until("the group has moved", lambda: owner(machines, on=first) == first)
            assert (controller.resets, machines.is_running(second)) == (["ForceOff"], False)
            writer.check_on(first)
