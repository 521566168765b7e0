"""Real nodes continue with the installed release, one after the other, while clients use them."""

from __future__ import annotations

import contextlib
import math

import pytest
from real_nodes.made_labs import shown
from real_nodes.overload import NodeLogs, busy_programs
from real_nodes.under_watch import PREFERRED_NODE, Cluster, under_watch

from quorate.lab import outages
from quorate.lab.scenario import group_processes
from quorate.runtime.clock import boot_time_s

pytestmark = [pytest.mark.root, pytest.mark.etcd]


def upgrade(cluster: Cluster, count: int) -> None:
    """Upgrade nodes so many times. A node that is not asked itself is upgraded, too."""
    nodes = [PREFERRED_NODE, *cluster.others(PREFERRED_NODE)]
    for number in range(count):
        asked = nodes[(number + number // 3) % 3]
        assert "upgraded" in cluster.scenario.cli(asked, "node", "upgrade", nodes[number % 3], "--wait")
        assert shown(cluster.lab, "status", on=cluster.lab.machine(nodes[number % 3]).number), "its API does not listen"


@pytest.mark.parametrize(("count", "busy"), [(2, 0), pytest.param(18, 8, marks=pytest.mark.soak)])
def test_no_lease_expires_and_no_response_is_missing_during_upgrades(
    three_machines: Cluster, count: int, busy: int
) -> None:
    with under_watch(three_machines):
        lab, began_s = three_machines.lab, boot_time_s()
        logs, programs = NodeLogs(lab.directory), group_processes(lab, lab.machine(PREFERRED_NODE))
        with busy_programs(busy, timeout_s=600.0) if busy else contextlib.nullcontext():
            upgrade(three_machines, count)
        assert logs.stops() == []
        assert group_processes(lab, lab.machine(PREFERRED_NODE)) == programs
        probes = outages.probes_between(
            outages.read_probes(three_machines.scenario.record_path), began_s * 1000, math.inf
        )
        assert {probe.result for probe in probes} == {"ok"}, "no answer is missing; `bench/upgrade.py` measures delays"
