"""Real nodes finish the deletion of a group whose stop takes longer than the command waits."""

import shlex
from pathlib import Path

import pytest
from real_nodes.made_labs import quorate, run_program, shown
from real_nodes.under_watch import until

from quorate.lab.cluster import Lab

pytestmark = [pytest.mark.etcd, pytest.mark.root]


def test_cluster_deletes_the_group_after_the_command_has_ended(two_nodes: Lab, tmp_path: Path) -> None:
    may_stop, trapped = tmp_path / "may-stop", tmp_path / "trapped"
    script = (
        f"trap 'until [ -e {may_stop} ]; do sleep 0.1; done; exit' TERM; touch {trapped}; while :; do sleep 0.1; done"
    )
    run_program(two_nodes, "slow", shlex.join(("/bin/sh", "-c", script)))
    until("the program runs", trapped.exists)
    ended = quorate(two_nodes, 2, "group", "delete", "--stop", "slow", "--yes", "--timeout", "0.1")
    may_stop.touch()
    assert (ended.returncode, "group_not_deleted" in ended.stderr) == (3, True), ended.stderr

    def result() -> list[str]:
        return [one["state"] for one in shown(two_nodes, "cluster", "operations")["ended"] if one["name"] == "slow"]

    until("the deletion has ended", result)
    assert result() == ["done"]
    assert "slow" not in quorate(two_nodes, 1, "group", "list").stdout
