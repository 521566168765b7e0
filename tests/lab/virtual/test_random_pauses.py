"""Two virtual nodes are paused, saved, resumed and fenced, under a writer on a shared disk and under PostgreSQL.

A save is a pause during which the fence device reports "off".
"""

import contextlib
import random
from collections.abc import Iterator

import pytest
from in_soak import SEED
from promises import check_nothing_lost
from real_nodes.beacons import Beacons, watched
from real_nodes.fence_devices import Devices, fence_devices
from real_nodes.fenced_clusters import COMMANDS
from real_nodes.virtual_labs import ON_VIRTUAL_MACHINES, TIMEOUT_S, Machines

from lab.virtual.test_iscsi import DATA, LOGIN, TARGET
from lab.virtual.test_paused_nodes import partition, paused_lab, resume
from quorate.lab.type_check.replicas import TEST_VIRTUAL_IP, ClientCommands, WriteLoad

pytestmark = ON_VIRTUAL_MACHINES
KINDS = ("pause", "pause behind a partition", "save", "fence call", "short pause")
FAULTS = [kind for turn in range(10) for kind in random.Random(SEED + turn).sample(KINDS, len(KINDS))]
STEPS = "/srv/data/steps"


@pytest.fixture(scope="module")
def machines() -> Iterator[Machines]:
    with paused_lab() as made:
        made.run(3, "mkfs.ext4 -q /dev/disk/by-id/virtio-data2")
        made.run(3, "targetcli; mkdir -p $(cat /sys/kernel/config/target/dbroot)/pr", text=TARGET)
        for node in (1, 2):
            made.run(node, LOGIN)
        yield made


class Services:
    """The group `files` with its writer, and the group `db` with its clients."""

    def __init__(self, beacons: Beacons, clients: WriteLoad, devices: Devices) -> None:
        self.machines, self.beacons, self.clients, self.devices = beacons.machines, beacons, clients, devices

    def owner(self, group: str, on: int = 0) -> int:
        """Return the node on which the group is online, or 0."""
        shown = self.machines.shown("group", "show", group, on=on)
        return int(shown["owner"].removeprefix("node")) if shown.get("state") == "online" else 0

    def until_both_on(self, node: int) -> None:
        self.beacons.until_on("files", node)
        self.machines.until(f"the primary is on node {node}", lambda: self.owner("db", on=node) == node)

    def until_protected(self) -> None:
        def roles() -> list[str]:
            replication = self.machines.shown("group", "show", "db").get("replication") or {}
            return sorted(replica["role"] for replica in replication.get("replicas", ()))

        self.machines.until_complete(voters=3)
        self.machines.until("the standby is in sync", lambda: roles() == ["complete", "primary"], 2 * TIMEOUT_S)
        self.machines.until("both groups are online", lambda: self.owner("files") and self.owner("db"))

    @contextlib.contextmanager
    def fence_device(self, on: int) -> Iterator[None]:
        """Add the devices for one fault. With them, no paused node would live to resume."""
        self.devices.create(self.machines.quorate)
        yield
        for node in self.devices.controllers:
            self.machines.quorate("fence", "delete", f"bmc{node}", on=on)


@pytest.fixture(scope="module")
def services(machines: Machines) -> Iterator[Services]:
    commands = ClientCommands(write=f"sleep 1; {COMMANDS.write}", read=COMMANDS.read)
    with watched(machines) as beacons, fence_devices(machines.lab) as devices:
        del devices.controllers[3]
        disk = ("--disk", DATA, "--mount-point", "/srv/data")
        # The disk can accept a write just before a pause, and the program reports it after the takeover.
        beacons.add("files", 1, *disk, file=STEPS, once=False, of_disk=("reservation=required",))
        database = ("--postgresql", "--address", f"{TEST_VIRTUAL_IP}/24", "access=host all all all trust")
        machines.quorate("add", "db", *database)
        with WriteLoad(machines.lab, commands, TEST_VIRTUAL_IP) as clients:
            yield Services(beacons, clients, devices)


@pytest.mark.parametrize(("number", "fault"), list(enumerate(FAULTS)))
def test_fault_loses_no_write_and_damages_no_file_system(services: Services, number: int, fault: str) -> None:
    machines, beacons, devices = services.machines, services.beacons, services.devices
    services.until_protected()
    lost = services.owner(random.Random(SEED + number).choice(("files", "db")))
    other, fencings = 3 - lost, devices.fencings()[lost]
    with services.fence_device(on=other) if fault in {"save", "fence call"} else contextlib.nullcontext():
        machines.lab.freeze(lost)
        if fault == "save":
            devices.controllers[lost].power = "Off"
        if fault == "short pause":
            until_s = machines.now_s() + 1.0
            machines.until("a second has passed", lambda: machines.now_s() > until_s, every_s=0.1)
        else:
            services.until_both_on(other)
    assert devices.fencings()[lost] - fencings == (fault == "fence call")
    if fault in {"pause behind a partition", "save"}:
        partition(machines, lost)
    if fault == "fence call":
        devices.power_on(lost)
    else:
        devices.controllers[lost].power = "On"
        resume(machines, lost)
    assert services.clients.can_write()
    machines.lab.heal()
    services.until_protected()

    check_nothing_lost(services.clients.lost_writes())
    beacons.check_file("files", services.owner("files"), STEPS)
    machines.quorate("group", "stop", "files", "--wait")
    checked = machines.attempt(
        3, "dd if=/dev/disk/by-id/virtio-data2 of=/tmp/copy bs=1M iflag=direct conv=sparse; e2fsck -fn /tmp/copy"
    )
    check_nothing_lost({checked.stdout + checked.stderr} if checked.returncode else set())
    machines.quorate("group", "start", "files", "--wait")
