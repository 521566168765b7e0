"""Two virtual nodes and a witness host: a node notices a pause, and is not disturbed by an RTC that is set."""

import contextlib
from collections.abc import Iterator

import pytest
from real_nodes.beacons import STEP_S, Beacons, late_reports
from real_nodes.virtual_labs import ON_VIRTUAL_MACHINES, WATCHDOG, Machines, virtual_machines

from quorate.core.authority.timings import WIDE_TIMINGS

pytestmark = ON_VIRTUAL_MACHINES
CALM_S = 10
"""Longer than two waits together: etcd keeps a dead connection for 5 s, and a node avoids a silent member for 3.6 s."""
SET_TIME = "date -s @$(cat /sys/class/rtc/rtc0/since_epoch)"
"""As a guest agent does after a pause."""


@contextlib.contextmanager
def paused_lab() -> Iterator[Machines]:
    with virtual_machines(3, disks_mib=(1, 256)) as made:
        made.form(2, settings=(WATCHDOG,))
        made.quorate("cluster", "set", "quarantine_threshold=0", "expulsion_limit=0")  # the same nodes fail again
        made.add_witness(3)
        yield made


@pytest.fixture(scope="module")
def machines() -> Iterator[Machines]:
    with paused_lab() as made:
        yield made


def partition(machines: Machines, node: int) -> None:
    """The node still reaches the disk and the clients."""
    machines.lab.partition(node, "others", networks=("a", "b"))


def resume(machines: Machines, node: int) -> None:
    machines.lab.unfreeze(node)
    machines.attempt(node, SET_TIME)  # its watchdog may reset it


def test_rtc_that_is_set_disturbs_no_group(machines: Machines, beacons: Beacons) -> None:
    """These groups cannot be suspended, so an expired lease would restart them."""
    runs = [beacons.add(f"steady{node}", node, proof="fenced") for node in (1, 2)]
    for step in ("+1 hour", "-1 hour"):
        for node in (1, 2):
            machines.run(node, f"date -s '{step}'; busybox hwclock --utc --systohc")
        beacons.keeps_running(runs[0], WIDE_TIMINGS.lease_s)
    beacons.keeps_running(runs[1], 0)
    for node in (1, 2):
        assert "this machine was paused, or that clock was set" in machines.run(node, "journalctl -u quorate")


@pytest.mark.parametrize(("lease_s", "is_partitioned"), [(5, False), (30, True)])
def test_after_a_takeover_the_old_owner_runs_for_at_most_a_heartbeat_and_the_self_fencing_time(
    machines: Machines, beacons: Beacons, lease_s: int, is_partitioned: bool
) -> None:
    machines.quorate("cluster", "set", f"lease_ms={1000 * lease_s}")
    old = beacons.add("leased", 1, once=False)
    beacons.add("fenced", 1, proof="fenced")
    machines.lab.freeze(1)
    beacons.until_on("leased", 2)
    assert {report.node for report in beacons.of("fenced")} == {1}
    if is_partitioned:
        partition(machines, 1)
    resume(machines, 1)
    beacons.keeps_running(beacons.until_on("leased", 2), 10)
    late = late_reports(beacons.of("leased"))
    print(f"with a lease of {lease_s} s, the old owner has made {len(late)} steps of {STEP_S} s")
    assert {report.run for report in late} <= {old.run}
    assert (len(late) - 1) * STEP_S <= WIDE_TIMINGS.heartbeat_s + WIDE_TIMINGS.ending_s
    machines.restore()
    known = len(beacons.of("fenced"))
    machines.until("the group that needs fencing runs again", lambda: len(beacons.of("fenced")) > known)
    ends_s = machines.now_s() + CALM_S
    while machines.now_s() < ends_s:  # after a long pause, a node once refused some changes
        machines.quorate("cluster", "set", f"description={machines.now_s()}", on=1)
    machines.until(
        "the incident names the pause", lambda: "its machine was paused for" in machines.quorate("incident", "show")
    )
    print(machines.quorate("incident", "show"))
    machines.quorate("cluster", "set", "lease_ms=0")
