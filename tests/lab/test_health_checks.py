"""A health check on real nodes: a wrong one only warns, and a proven one protects on every node."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from real_nodes.made_labs import quorate, quorate_output, run_program, shown
from real_nodes.under_watch import until

from quorate.lab.cluster import Lab

pytestmark = [pytest.mark.etcd, pytest.mark.root]

TIMEOUT_S = 60.0
GROUP = "checked"


@pytest.fixture
def lab(two_nodes: Lab) -> Iterator[Lab]:
    with contextlib.ExitStack() as afterwards:
        afterwards.callback(quorate, two_nodes, 1, "group", "delete", "--stop", GROUP, "--yes")
        run_program(two_nodes, GROUP, "/bin/sleep 86393.5", "--preferred", "node1,node2", resource="served")
        yield two_nodes


def group(lab: Lab) -> dict[str, Any]:
    return shown(lab, "group", "show", GROUP)


def test_wrong_check_only_warns_and_proven_check_protects_after_a_failover(lab: Lab, tmp_path: Path) -> None:
    healthy = tmp_path / "healthy"
    strict = ["health_check_user=root", "health_check_interval_ms=200", "health_check_failures=1"]
    strict += ["health_check_start_ms=0", "restart_threshold=0", "retry_period_on_failure_ms=1000"]
    words = [word for one in strict for word in ("--set", one)]
    answer = quorate(lab, 2, "resource", "set", "served", "--health-check", f"command:/bin/ls {healthy}", *words)
    assert (answer.returncode, "health_check_never_passed" in answer.stderr) == (0, True), answer.stderr
    assert "No such file" in answer.stderr
    assert "health_check_never_passed" in quorate_output(lab, 1, "status")
    healthy.touch()
    until("the check passes", lambda: group(lab)["resources"][0]["health_check"] == "passes", TIMEOUT_S)
    assert (group(lab)["owner"], group(lab)["failures"]) == ("node1", {"this_node": 0, "other_nodes": 0})

    healthy.unlink()  # the check has never passed on node2
    until("late retries fail on node2", lambda: _fails_again_on_node2(group(lab)), TIMEOUT_S)
    healthy.touch()
    until("the group is back by itself", lambda: group(lab)["resources"][0]["health_check"] == "passes", TIMEOUT_S)
    assert (group(lab)["owner"], group(lab)["failovers"]) == ("node2", 1)


def _fails_again_on_node2(found: dict[str, Any]) -> bool:
    return bool(found["owner"] == "node2" and found["failures"]["this_node"] >= 2)
