"""Two nodes with a watchdog device and a witness host: a hang, a reboot, a pause, limits, and an upgrade in place."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest
from real_nodes.beacons import Beacons, late_reports
from real_nodes.built_packages import build_package
from real_nodes.virtual_labs import ON_VIRTUAL_MACHINES, WATCHDOG, Machines, virtual_machines

from quorate.core.authority.timings import WIDE_TIMINGS

pytestmark = ON_VIRTUAL_MACHINES
TIMEOUT_S = 15
"""Longer than a takeover by the lease, so that only the wait for the watchdog keeps a group from running twice."""
STATE = "cat /sys/class/watchdog/watchdog0/state"


@pytest.fixture(scope="module")
def machines() -> Iterator[Machines]:
    with virtual_machines(3) as made:
        made.form(2, settings=(WATCHDOG, f"watchdog_timeout_s = {TIMEOUT_S}"))
        made.quorate("cluster", "set", "quarantine_threshold=0")  # the same nodes fail again and again
        made.add_witness(3)
        yield made


def _hang_until_taken_over(machines: Machines, beacons: Beacons, group: str) -> None:
    """Let node 1 hang. Quorate stays off after the reset, or the group could start on node 1 again."""
    boot = machines.boot_id(1)
    machines.run(1, "systemctl disable --no-reload quorate; sync")
    machines.run(1, "pkill -STOP -f '^/usr/lib/quorate/.*/python'")  # nothing is left that could end the programs
    beacons.until_on(group, 2)
    machines.until_booted_again(1, boot)
    machines.run(1, "systemctl enable --now quorate; sync")


def test_hanging_node_is_reset_before_its_group_starts_elsewhere(machines: Machines, beacons: Beacons) -> None:
    beacons.add("guarded", 1, proof="watchdog")
    beacons.add("unguarded", 1, once=False)
    _hang_until_taken_over(machines, beacons, "guarded")
    assert late_reports(beacons.of("unguarded")), "the lease alone was enough, so this test shows nothing"


def test_reboot_moves_the_group_and_disarms_the_watchdog(machines: Machines, beacons: Beacons) -> None:
    beacons.add("moved", 1, proof="watchdog")
    # This unit stops after Quorate, and outlasts the watchdog. A reset would prevent its last line.
    late = f"-p Before=quorate.service -p RemainAfterExit=yes -p 'ExecStop=sleep {TIMEOUT_S + 2}'"
    machines.run(1, f"{STATE} | grep -x active; systemd-run {late} -p 'ExecStop=touch /root/no-reset' true")
    machines.reboot(1)
    machines.run(1, "rm /root/no-reset")
    beacons.until_on("moved", 2)
    machines.until("the watchdog is armed again", lambda: machines.run(1, STATE) == "active\n")


def test_short_pause_disturbs_no_group(machines: Machines, beacons: Beacons) -> None:
    paused, other = beacons.add("paused", 1, proof="watchdog"), beacons.add("other", 2)
    machines.lab.freeze(1)
    beacons.keeps_running(other, 1.0)
    machines.lab.unfreeze(1)
    beacons.keeps_running(paused, WIDE_TIMINGS.takeover_bound_s)


@pytest.mark.parametrize(
    ("limit", "command"),
    [
        ("max_memory_mib=20", "dd if=/dev/zero of=/dev/null bs=40M"),
        ("max_processes=2", "sh -c 'sleep 60 & sleep 60 & sleep 60 & wait'"),
    ],
    ids=["memory", "processes"],
)
def test_program_fails_at_its_limit_and_the_cluster_names_it(machines: Machines, limit: str, command: str) -> None:
    machines.quorate("add", "greedy", "--program", command, "user=root", limit, "--no-start")
    machines.quorate("group", "start", "greedy")
    reason = f"after it had reached {limit}"
    machines.until("the limit is named", lambda: reason in machines.quorate("explain", "resource", "greedy/server"))
    machines.quorate("group", "stop", "greedy", "--wait")
    machines.quorate("group", "delete", "--stop", "greedy", "--yes")


def test_upgrade_in_place_keeps_the_group_and_hands_the_armed_watchdog_over(
    machines: Machines, beacons: Beacons, tmp_path: Path
) -> None:
    machines.copy(1, build_package(tmp_path, "0.2", "--local"), "/root/new.deb")
    started, boot = beacons.add("upgraded", 1, proof="watchdog"), machines.boot_id(1)
    machines.run(1, "dpkg -i /root/new.deb; sync", timeout_s=180)
    machines.quorate("node", "upgrade", "node1", "--wait")
    (sentinel,) = machines.lab.status()[0][0].processes["sentinel"]
    assert machines.run(1, f"cat /proc/{sentinel}/cmdline").startswith("/usr/lib/quorate/0.2/")
    beacons.keeps_running(started, TIMEOUT_S + 2)
    assert (machines.boot_id(1), machines.run(1, STATE)) == (boot, "active\n")
    _hang_until_taken_over(machines, beacons, "upgraded")
