"""The page docs/howto/replicated-disk.md, word for word, with Debian's kernel, NFS client and unit of MariaDB."""

from __future__ import annotations

import hashlib
import re
import shlex
from collections.abc import Iterator
from pathlib import Path

import promises
import pytest
from real_nodes.readiness import check_no_false_warning
from real_nodes.virtual_labs import ON_VIRTUAL_MACHINES, Machines, virtual_machines

pytestmark = ON_VIRTUAL_MACHINES

PAGE = (Path(__file__).parents[3] / "docs/howto/replicated-disk.md").read_text()
DISK = "/dev/disk/by-id/virtio-data"
IN_THE_LAB = {
    "/dev/vg0/files": f"{DISK}1",
    "/dev/vg0/db": f"{DISK}2",
    "/dev/vg0/old": f"{DISK}3",
    "192.0.2.1": "10.77.9.10",
    "192.0.2.0": "10.77.9.0",
}
MACHINES = {"both nodes": (1, 2), "any node": (1,), "node1": (1,), "a client": (3,)}
SQL = "mariadb -h 10.77.9.101 -u app -N --connect-timeout=3 shop"
EXISTING = f"""resource r0 {{
  device minor 7; disk {DISK}3; meta-disk internal;
  floating 10.77.1.1:7800; floating 10.77.1.2:7800;
}}"""


@pytest.fixture(scope="module")
def machines() -> Iterator[Machines]:
    with virtual_machines(3, disks_mib=(32, 200, 16)) as made:
        made.form(2)
        made.add_witness(3)
        made.quorate("cluster", "set", "quarantine_threshold=0")  # the same nodes fail again and again
        yield made


def follow(machines: Machines, heading: str) -> None:
    """Run the commands of a section. The machines have all packages already, and `quorate` is quicker outside."""
    section = PAGE.partition(f"## {heading}\n")[2].partition("\n## ")[0].replace("\\\n", "")
    for theirs, ours in IN_THE_LAB.items():
        section = section.replace(theirs, ours)
    steps = re.findall(rf"^Run on ({'|'.join(MACHINES)}).*:\n\n((?:    .*\n)+)", section, re.MULTILINE)
    assert steps
    for place, block in steps:
        for line in block.replace("sudo ", "").splitlines():
            words = shlex.split(line)
            if words[0] == "quorate":
                machines.quorate(*words[1:])
            for number in MACHINES[place] if words[0] != "quorate" else ():
                packages = " ".join(word for word in words[2:] if not word.startswith("-"))
                machines.run(number, f"dpkg-query -W {packages}" if words[0] == "apt" else line)
    for number in (1, 2):
        machines.run(number, "sync")


def until_protected(machines: Machines, group: str) -> int:
    """Wait until a group is online, and its primary relies on its standby. Return the node of the primary."""
    roles = dict[str, str]()

    def is_protected() -> bool:
        shown = machines.shown("group", "show", group)
        roles.clear()
        roles.update({one["role"]: one["node"] for one in (shown.get("replication") or {}).get("replicas", ())})
        return shown.get("state") == "online" and roles.keys() == {"primary", "complete"}

    machines.until(f"{group} has two replicas", is_protected, 240)
    return int(roles["primary"].removeprefix("node"))


def test_disk_that_has_data_is_in_use_or_is_smaller_is_refused_and_stays_as_it_is(machines: Machines) -> None:
    def refusal(*words: str) -> str:
        before = [hashlib.sha256(machines.disk_file(number).read_bytes()).digest() for number in (1, 2)]
        done = machines.try_quorate(
            "add", "bad", "--disk", f"{DISK}1", "--replicated", "--mount-point", "/srv/bad", *words
        )
        assert done.returncode
        assert before == [hashlib.sha256(machines.disk_file(number).read_bytes()).digest() for number in (1, 2)]
        return " ".join(done.stderr.split())

    assert "both must have the same size" in refusal(f"device@node2={DISK}3")
    machines.run(2, f"mkfs.ext4 -q {DISK}1; sync")
    assert "not on node2 (it contains ext4" in refusal()
    machines.run(2, f"mount -r {DISK}1 /mnt")
    assert "is mounted" in refusal()
    machines.run(2, f"umount /mnt; wipefs --all {DISK}1")
    assert machines.shown("group", "list")["groups"] == []


def test_client_of_the_nfs_server_writes_on_through_a_move(machines: Machines) -> None:
    follow(machines, "An NFS server on two nodes")
    machines.run(until_protected(machines, "files"), "chmod 777 /srv/files/public")
    check_no_false_warning(machines.try_quorate, "files")
    machines.run(3, "echo before | dd of=/mnt/file conv=fsync")

    machines.quorate("group", "move", "files", "--wait")

    machines.run(3, "echo after | dd of=/mnt/file conv=fsync,notrunc oflag=append", timeout_s=180)
    assert machines.run(until_protected(machines, "files"), "cat /srv/files/public/file") == "before\nafter\n"


def test_mariadb_and_the_nfs_server_lose_nothing_with_the_power_of_their_node(machines: Machines) -> None:
    for number in (1, 2):  # as after the installation; the image starts as little as possible
        machines.run(number, "update-rc.d mariadb remove; update-rc.d mariadb defaults; systemctl enable mariadb")
    follow(machines, "MariaDB as a unit")
    owner = until_protected(machines, "db")
    check_no_false_warning(machines.try_quorate, "db")
    if until_protected(machines, "files") != owner:
        machines.quorate("group", "move", "files", "--wait")
    schema = (
        "create database shop; create table shop.sale (id int primary key); grant all on shop.* to app identified by ''"
    )
    machines.run(owner, "mariadb", text=schema)
    inserts = f"seq 100000 | sed 's/.*/insert into sale values (&); select &; do sleep(0.05);/' | {SQL} --unbuffered"
    machines.run(3, f"({inserts}) >/run/committed 2>&1 </dev/null &")
    machines.until("the client commits", lambda: len(machines.run(3, "cat /run/committed").split()) > 20)

    machines.lab.power_off(owner)

    machines.until("MariaDB answers again", lambda: machines.attempt(3, SQL, text="select 1").returncode == 0, 180)
    committed = {word for word in machines.run(3, "cat /run/committed").splitlines() if word.isdigit()}
    promises.check_nothing_lost(committed - set(machines.run(3, SQL, text="select id from sale").split()))
    assert machines.run(3, "dd if=/mnt/file iflag=direct; umount /mnt", timeout_s=180) == "before\nafter\n"
    machines.lab.power_on(owner)
    until_protected(machines, "db")


def test_existing_device_is_taken_over_with_its_data(machines: Machines) -> None:
    for number in (1, 2):  # beside the devices of the cluster
        machines.run(number, "cat >/etc/drbd.d/r0.res; drbdadm create-md r0; drbdadm up r0", text=EXISTING)
    machines.run(
        2, "drbdadm primary --force r0; drbdsetup wait-connect 7; drbdsetup wait-sync 7; mkfs.ext4 -q /dev/drbd7"
    )
    machines.run(2, "mount /dev/drbd7 /mnt; echo kept >/mnt/file; umount /mnt; drbdadm secondary r0")
    machines.until("both sides are equal", lambda: "UpToDate/UpToDate" in machines.run(2, "drbdadm dstate r0"))

    follow(machines, "Take over an existing DRBD device")

    assert until_protected(machines, "old") == 2
    machines.quorate("group", "move", "old", "--wait")
    assert machines.run(1, "cat /srv/old/file") == "kept\n"
