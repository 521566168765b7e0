"""A Replicated Disk on two virtual machines, with a program that writes numbered blocks and syncs each one."""

from __future__ import annotations

import contextlib
import hashlib
import re
import socket
from collections.abc import Callable, Iterator

import promises
from real_nodes.virtual_labs import Machines, virtual_machines

from quorate.lab.qemu import CONSOLE_LOG

DISK = "/dev/disk/by-id/virtio-data1"
OWNERS = ("--possible-owner", "node1", "--possible-owner", "node2")
WRITER = """
import os, time
name = os.urandom(4).hex()
file = os.open("/srv/data/" + name, os.O_WRONLY | os.O_CREAT | os.O_APPEND)
os.fsync(os.open("/srv/data", os.O_RDONLY))
console = os.open("/dev/ttyS0", os.O_WRONLY | os.O_NOCTTY)
for number in range(1_000_000):
    os.write(file, b"%511d\\n" % number)
    os.fsync(file)
    os.write(console, b"acknowledged %s %d;\\n" % (name.encode(), number))
    time.sleep(0.1)
"""
"""It reports to the serial port, which no fault of the network and no rule of the cluster holds back."""
BLOCK_IN_CLEAR = b" " * 200
COUNTER = """
import os
for name in os.listdir("/srv/data"):
    if name != "lost+found":
        lines = open("/srv/data/" + name, "rb").read().split(b"\\n")[:-1]
        print(name, next((n for n, line in enumerate(lines) if line != b"%511d" % n), len(lines)))
"""


class WrittenDisk:
    """The group `files` on the nodes 1 and 2 of a cluster with a witness host."""

    def __init__(self, machines: Machines) -> None:
        self.machines, self.lab = machines, machines.lab

    def create(self, device: str = DISK, *settings: str) -> None:
        """Create the group, and wait until the primary relies on its standby."""
        machines, group = self.machines, ("--group", "files")
        for number in machines.nodes:
            machines.run(number, "cat >/usr/local/lib/writer.py; sync", text=WRITER)
        machines.quorate("cluster", "set", "quarantine_threshold=0")  # the same nodes fail again and again
        machines.quorate("group", "create", "files", "--set", "failover_threshold=1000")
        given = (f"device={device}", "file_system=ext4", "resync_rate_mib=12", *settings)
        for name, kind, needs, values in (
            ("disk", "Replicated Disk", OWNERS, given),
            ("data", "File System", ("--depends-on", "[disk]"), ("device=/dev/drbd0", "mount_point=/srv/data")),
            (
                *("writer", "Generic Application", ("--depends-on", "[data]")),
                ("command_line=/usr/bin/python3 -IS /usr/local/lib/writer.py", "user=root"),
            ),
        ):
            options = [word for value in values for word in ("--set", value)]
            machines.quorate("resource", "create", name, *group, "--type", kind, *needs, *options)
        machines.quorate("group", "start", "files")
        self.until_protected()

    def roles(self, asked: int) -> dict[str, int]:
        """Return the node of each role of a replica, as one node knows it."""
        replication = self.machines.shown("group", "show", "files", on=asked).get("replication") or {}
        return {one["role"]: int(one["node"].removeprefix("node")) for one in replication.get("replicas", ())}

    def until_protected(self, timeout_s: float = 180.0) -> int:
        """Wait until the program writes, and each write is on both disks. Return the node of the primary."""
        roles = dict[str, int]()

        def is_protected() -> bool:
            roles.clear()
            roles.update(self.roles(1))
            # A node that returns has old data, so both must agree.
            return roles.keys() == {"primary", "complete"} and roles == self.roles(2)

        self.machines.until("the primary relies on its standby", is_protected, timeout_s)
        self.until_writing(roles["primary"])
        return roles["primary"]

    def reports(self, number: int) -> list[tuple[str, str]]:
        """Return the file and the number of each block that the program on a node has reported as written."""
        return re.findall(r"acknowledged ([0-9a-f]{8}) ([0-9]+);", self._console(number))

    def is_copying(self, number: int) -> bool:
        """Return True if the kernel of a node has last reported that it sends or receives a resync."""
        return re.findall(r"conn\( \w+ -> (\w+) \)", self._console(number))[-1] in {"SyncSource", "SyncTarget"}

    def _console(self, number: int) -> str:
        return (self.lab.directory / self.lab.machine(number).name / CONSOLE_LOG).read_text(errors="replace")

    def until_writing(self, number: int) -> None:
        """Wait until the program on a node reports more blocks than the one that may be under way."""
        before = len(self.reports(number))
        self.machines.until(f"node {number} writes", lambda: len(self.reports(number)) > before + 1, every_s=0.05)

    def survive(self, survivor: int, fail: Callable[[], object], mend: Callable[[], object]) -> float:
        """Cause a failure, wait until a node writes without the other one, and then end the failure.

        Return the seconds of the machines in which no block was written.
        """
        began_s = self.machines.now_s()
        fail()
        self.until_writing(survivor)
        pause_s = self.machines.now_s() - began_s
        self.machines.until(f"node {survivor} is alone", lambda: self.is_alone(survivor))
        self.until_writing(survivor)
        mend()
        return pause_s

    def is_alone(self, number: int) -> bool:
        """Return True if a node says that it is primary, and does not rely on its standby."""
        roles = self.roles(number)
        return roles.get("primary") == number and "complete" not in roles

    def begin_whole_copy(self, primary: int) -> None:
        """Let the disk of the standby fail for a moment, and wait until the resync runs. It takes over a second."""
        FAILURES["disk of the standby"](self, primary)
        self.machines.until("the copy has begun", lambda: self.is_copying(1) and self.is_copying(2), every_s=0.5)

    def check_nothing_lost(self) -> int:
        """Check that the primary has every block that was reported so far. Return their number."""
        primary, reported = self.until_protected(), [*self.reports(1), *self.reports(2)]
        found = dict(line.split() for line in self.machines.run(primary, "python3 -IS", text=COUNTER).splitlines())
        promises.check_nothing_lost(
            [(name, number) for name, number in reported if int(number) >= int(found.get(name, 0))]
        )
        return len(reported)

    def check_disks_equal(self) -> None:
        """Take the group offline, and compare the two disks from outside, without the metadata of DRBD."""
        size = int(self.machines.run(self.until_protected(), "blockdev --getsize64 /dev/drbd0"))
        self.machines.quorate("group", "stop", "files", "--wait")
        sums = {hashlib.sha256(self.machines.disk_file(n).read_bytes()[:size]).hexdigest() for n in (1, 2)}
        assert len(sums) == 1, "the two disks differ"
        self.machines.quorate("group", "start", "files")


def check_nothing_in_clear(packets: list[bytes]) -> None:
    """Check that IPv4 packets include ESP, but nothing readable of DRBD or of the program's blocks."""
    port = (7788).to_bytes(2)
    assert sum(len(one) for one in packets if one[9] == socket.IPPROTO_ESP) > 4096
    assert not [one for one in packets if one[9] == socket.IPPROTO_TCP and port in {one[20:22], one[22:24]}]
    assert not [one for one in packets if BLOCK_IN_CLEAR in one]


@contextlib.contextmanager
def written_disk() -> Iterator[WrittenDisk]:
    """Run two nodes with a witness host, and the group whose program writes."""
    with virtual_machines(3, disks_mib=(16,)) as machines:
        machines.form(2)
        machines.add_witness(3)
        disk = WrittenDisk(machines)
        disk.create()
        yield disk


Failure = Callable[[WrittenDisk, int], float | None]
"""Causes a failure, and ends it. It gets the node of the primary. If the group goes on, it returns the pause."""
Fault = Callable[[WrittenDisk, int], tuple[Callable[[], object], Callable[[], object]]]
"""Returns how the fault of a node begins, and how it ends."""

_FAULTS: dict[str, Fault] = {
    "power": lambda disk, n: (lambda: disk.lab.power_off(n), lambda: disk.lab.power_on(n)),
    "cut": lambda disk, n: (
        lambda: [disk.lab.partition(n, other, networks=("a", "b")) for other in (3 - n, 3)],
        disk.lab.heal,
    ),
    "pause": lambda disk, n: (lambda: disk.lab.freeze(n), lambda: disk.lab.unfreeze(n)),
    "disk": lambda disk, n: (
        lambda: disk.machines.set_failing(n, failing=True),
        lambda: disk.machines.set_failing(n, failing=False),
    ),
}


def _of_primary(fault: Fault) -> Failure:
    return lambda disk, primary: disk.survive(3 - primary, *fault(disk, primary))


def _of_standby(fault: Fault) -> Failure:
    return lambda disk, primary: disk.survive(primary, *fault(disk, 3 - primary))


def _during_copy(fault: Fault, *, hits_primary: bool) -> Failure:
    def run(disk: WrittenDisk, primary: int) -> None:
        disk.begin_whole_copy(primary)
        fail, mend = fault(disk, primary if hits_primary else 3 - primary)
        fail()
        witness = 3 - primary if hits_primary else primary
        disk.machines.until("the copy is interrupted", lambda: not disk.is_copying(witness))
        mend()

    return run


def _kill_sentinel(disk: WrittenDisk, primary: int) -> None:
    files = {name for number in (1, 2) for name, _ in disk.reports(number)}
    disk.lab.kill(primary, ["sentinel"])
    disk.machines.until(
        "a new program writes", lambda: any(one[0] not in files for n in (1, 2) for one in disk.reports(n))
    )


def _move(disk: WrittenDisk, primary: int) -> None:
    disk.machines.quorate("group", "move", "files", "--to", f"node{3 - primary}", "--wait")


FAILURES: dict[str, Failure] = {
    **{f"{name} of the primary": _of_primary(fault) for name, fault in _FAULTS.items()},
    **{f"{name} of the standby": _of_standby(fault) for name, fault in _FAULTS.items()},
    **{f"{name} of the standby in a copy": _during_copy(fault, hits_primary=False) for name, fault in _FAULTS.items()},
    **{
        f"{name} of the primary in a copy": _during_copy(_FAULTS[name], hits_primary=True)
        for name in ("power", "cut", "pause")
    },
    "sentinel of the primary": _kill_sentinel,
    "move": _move,
}
