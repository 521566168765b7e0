"""The manual's example of the Python client works on real nodes."""

from __future__ import annotations

import re
import sys
from pathlib import Path

import pytest
from real_nodes.made_labs import shown

from quorate.lab import backends
from quorate.lab.cluster import Lab

pytestmark = pytest.mark.etcd

EXAMPLE = Path(__file__).parents[2] / "docs/examples/client/failover.py"
TIMEOUT_S = 300.0


def test_example_adds_a_service_sees_its_failover_and_removes_it(three_nodes: Lab) -> None:
    lab, command = three_nodes, (sys.executable, "-W", "error", str(EXAMPLE))
    done = backends.run(lab.backend, lab.machine(1), command, timeout_s=TIMEOUT_S, capture=True)
    assert done.returncode == 0, done.stdout + done.stderr
    first, second = re.findall(r"^failover-example (?:runs on|has failed over to) (\w+)$", done.stdout, re.MULTILINE)
    assert first != second
    assert shown(three_nodes, "group", "list")["groups"] == []
