"""A group fails over while each `fsync` of the voters takes longer than etcd's election timeout."""

from __future__ import annotations

import pytest
from real_nodes.busy_disks import full_disk_queues
from real_nodes.made_labs import shown, voters_up, with_systemd
from real_nodes.under_watch import Cluster, until

from quorate.lab.probes.probing import run_prober
from quorate.lab.scenario import GROUP_NAME, PROBE_TARGET, Scenario
from quorate.runtime.command_lines import python_module_argv

pytestmark = [
    pytest.mark.root,
    pytest.mark.etcd,
    pytest.mark.soak,
    pytest.mark.needs("systemd", "blkio"),
]

TIMEOUT_S = 150.0
SLOW = "store_elections_slow"


def test_group_fails_over_during_a_backup_and_the_timeouts_return_afterwards() -> None:
    with with_systemd("slow-disks", 3) as lab:
        scenario = Scenario(lab, lambda _: None)
        scenario.bring_up()
        scenario.create_group(failback=False)
        leader = Cluster(scenario).execute("node1", *python_module_argv("real_nodes.store_leader")).strip()
        scenario.cli(1, "group", "move", GROUP_NAME, "--to", leader, "--wait")
        survivors = {"node1", "node2", "node3"} - {leader}
        asked = lab.machine(min(survivors)).number

        def codes() -> set[str] | None:
            status = shown(lab, "status", on=asked)
            return {problem["code"] for problem in status["problems"]} if status else None

        with run_prober(lab, PROBE_TARGET, scenario.record_path), full_disk_queues(lab, fsync_s=2):
            lab.power_off(leader)
            until("a survivor serves", lambda: scenario.serving_node() in survivors, TIMEOUT_S)
            until("the status explains it", lambda: SLOW in (codes() or ()), TIMEOUT_S)
        lab.power_on(leader)
        until("all nodes vote", lambda: len(voters_up(lab, asked)) == 3, TIMEOUT_S)
        until("the timeouts are short again", lambda: (now := codes()) is not None and SLOW not in now, TIMEOUT_S)
