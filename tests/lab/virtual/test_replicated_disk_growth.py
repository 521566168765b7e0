"""A Replicated Disk grows beyond 1 GiB with its file system while a program writes, and also while it is stopped."""

from __future__ import annotations

from real_nodes.replicated_disks import DISK, WrittenDisk
from real_nodes.virtual_labs import ON_VIRTUAL_MACHINES, Machines, virtual_machines

pytestmark = ON_VIRTUAL_MACHINES
VOLUME = "/dev/vg0/files"
FIRST_MIB = 48
"""The journal of an ext4 below 32 MiB is too small for an online resize."""


def size_mib(machines: Machines, node: int) -> int:
    return int(machines.run(node, "df --output=size -BM /srv/data | tail -1 | tr -dc 0-9"))


def test_disk_grows_with_its_file_system() -> None:
    with virtual_machines(3, disks_mib=(1500,)) as machines:
        machines.form(2)
        machines.add_witness(3)
        for node in (1, 2):
            machines.run(node, f"vgcreate -q vg0 {DISK} && lvcreate -qy --size {FIRST_MIB}M --name files vg0")
        disk = WrittenDisk(machines)
        disk.create(VOLUME)
        primary = disk.until_protected()
        standby, began = 3 - primary, len(machines.run(primary, "dmesg").splitlines())

        for node in (standby, primary):
            assert size_mib(machines, primary) < FIRST_MIB
            machines.run(node, f"lvextend -q --size 1300M {VOLUME}")
            disk.until_writing(primary)
        machines.until("the file system has grown", lambda: size_mib(machines, primary) > 1024, 300.0)
        assert len({name for name, _ in disk.reports(primary)}) == 1, "the program has not restarted"
        assert "pdsk( UpToDate ->" not in machines.run(primary, f"dmesg | tail -n +{began}"), "nor was it alone"
        written = "cd /srv/data/lost+found; dd if=big bs=1M skip=1030 count=2 status=none | sha256sum"
        fill = (
            "fallocate -l 1032M big; dd if=/dev/urandom of=big bs=1M seek=1030 count=2 conv=notrunc,fsync status=none"
        )
        digest = machines.run(primary, f"set -e; cd /srv/data/lost+found; {fill}; {written}")

        disk.survive(standby, lambda: machines.lab.power_off(primary), lambda: machines.lab.power_on(primary))
        assert (machines.run(standby, written), disk.check_nothing_lost() > 0) == (digest, True)

        machines.quorate("group", "stop", "files", "--wait")
        before = 1300
        for node in (1, 2):
            machines.run(node, f"lvextend -q --size {before + 128}M {VOLUME}")
        machines.quorate("group", "start", "files")
        primary = disk.until_protected(400.0)
        machines.until("it has grown again", lambda: size_mib(machines, primary) > before, 300.0)
        assert (machines.run(primary, written), disk.check_nothing_lost() > 0) == (digest, True)
