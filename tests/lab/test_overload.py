"""Busy programs on a machine stop no node and no group (`bench/overload.py` has the measurements)."""

from __future__ import annotations

import re
import subprocess
import sys
from pathlib import Path

import pytest
from real_nodes.overload import NodeLogs, busy_programs
from real_nodes.under_watch import PREFERRED_NODE, Cluster, under_watch

BENCH = Path(__file__).parents[2] / "bench" / "overload.py"

pytestmark = [pytest.mark.root, pytest.mark.etcd]


def test_busy_programs_stop_no_node_and_no_group(three_machines: Cluster) -> None:
    """The soak has the long version. Other tests run on the same machine now, so the load is shorter and smaller."""
    with under_watch(three_machines):
        logs = NodeLogs(three_machines.lab.directory)
        with busy_programs(8, timeout_s=60.0):
            for _ in range(2):
                three_machines.until_leases_outlast_a_takeover("node1", "node2", "node3")
        assert logs.stops() == []
        assert three_machines.until_answering(PREFERRED_NODE)


@pytest.mark.soak
@pytest.mark.parametrize("profile", ["default", "fast"])
@pytest.mark.parametrize("nodes", [1, 3])
def test_overload_stops_no_group_and_a_group_recovers_from_a_power_loss(nodes: int, profile: str) -> None:
    words = (sys.executable, str(BENCH), "--nodes", str(nodes), "--seconds", "40", "--profile", profile)
    done = subprocess.run(words, capture_output=True, text=True, check=False)
    told = done.stdout + done.stderr
    assert done.returncode == 0, told
    assert "unnecessary stops in 40 s: 0 stops" in told, told
    answered = re.search(r"(?:takeover|answers again) after a power loss: ([\d.]+) ms", told)
    assert answered is not None, told
    assert float(answered[1]) > 0, "the power loss was noticed, and the group answers again"
