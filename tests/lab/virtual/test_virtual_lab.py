"""The faults of a lab with virtual machines are real. Other tests on such machines rely on this."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from functools import partial
from itertools import pairwise

import pytest
from real_nodes.virtual_labs import ON_VIRTUAL_MACHINES, Machines, virtual_machines

from quorate.lab import qemu
from quorate.lab.plan import LabError

pytestmark = ON_VIRTUAL_MACHINES
DISK = "/dev/disk/by-id/virtio-data1"
UPTIME_STEP_S = 0.02
"""Two durations from /proc/uptime can differ by this much, because it has only two decimals."""
READ = f"dd if={DISK} iflag=direct count=1 status=none"


@pytest.fixture(scope="module")
def machines() -> Iterator[Machines]:
    with virtual_machines(2, disks_mib=(16,)) as made:
        yield made


def _reaches(machines: Machines, address: str) -> bool:
    return machines.attempt(1, f"ping -c 1 -W 1 {address}").returncode == 0


def test_machines_and_the_test_skip_the_same_idle_time(machines: Machines) -> None:
    """Leases need clocks that run equally fast. Each reading lies inside the one before, and so does its duration."""

    def uptime_s(number: int) -> float:
        return float(machines.run(number, "cat /proc/uptime").split()[0])

    clocks: list[Callable[[], float]] = [machines.now_s, partial(uptime_s, 1), partial(uptime_s, 2), machines.now_s]
    begins = [clock() for clock in clocks]
    machines.run(1, "sleep 10")
    durations = [clock() - begin for clock, begin in zip(clocks[::-1], begins[::-1], strict=True)]
    assert all(inner <= outer + UPTIME_STEP_S for inner, outer in pairwise([10, *durations])), durations
    assert machines.slow == 1 or qemu.skipped_idle_time_s(machines.lab.directory)


def test_cut_delay_and_loss_concern_only_the_chosen_network(machines: Machines) -> None:
    lab, second = machines.lab, machines.lab.machine(2)
    lab.partition(1, 2, networks=("san1",))
    lab.vm_backend.delay(second, second.networks[:1], 0, 100)
    lab.vm_backend.delay(second, second.networks[1:2], 200, 0)
    assert [_reaches(machines, f"10.77.{network}.2") for network in (1, 2, 5, 6)] == [False, True, False, True]
    assert float(machines.run(1, "ping -c 1 10.77.2.2").split("time=")[1].split()[0]) >= 200
    lab.heal()
    lab.vm_backend.delay(second, second.networks[:2], 0, 0)
    machines.until("all networks work", lambda: all(_reaches(machines, f"10.77.{network}.2") for network in (1, 5)))


def test_paused_machine_does_not_respond_and_continues_later(machines: Machines) -> None:
    boot = machines.run(2, "cat /proc/sys/kernel/random/boot_id")
    with pytest.raises(LabError, match="cannot be powered off or frozen"):
        machines.lab.freeze("client")
    machines.lab.freeze(2)
    assert [machine.state for machine in machines.lab.status()[0]] == ["on", "frozen"]
    assert not _reaches(machines, "10.77.1.2")
    machines.lab.unfreeze(2)
    assert machines.run(2, "cat /proc/sys/kernel/random/boot_id") == boot


def test_power_loss_keeps_synced_data_and_a_failed_disk_stays_failed(machines: Machines) -> None:
    machines.run(1, f"echo synced | dd of={DISK} conv=fsync")
    assert machines.disk_file(1).read_bytes().startswith(b"synced\n")
    machines.set_failing(1, failing=True)
    assert "Input/output error" in machines.attempt(1, READ).stderr
    assert machines.attempt(1, f"dd if=/dev/zero of={DISK} oflag=direct count=1").returncode
    machines.run(1, "echo kept >kept; sync; echo lost >lost")
    machines.lab.power_off(1)
    machines.lab.power_on(1)
    assert machines.attempt(1, "cat kept lost").stdout == "kept\n"
    assert "Input/output error" in machines.attempt(1, READ).stderr
    machines.set_failing(1, failing=False)
    assert machines.run(1, READ).startswith("synced\n")
