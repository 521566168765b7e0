"""No process keeps anything of a deleted service. Such tables would grow for years. `bench/ageing.py` measures that."""

from __future__ import annotations

import os
import signal
from pathlib import Path

import pytest
from in_every_process.heap_search import QUESTION
from in_soak import variant
from own_user import OWN_USER
from real_nodes.made_labs import on_loopback, quorate_output, shown
from real_nodes.under_watch import until

from quorate.lab import backends
from quorate.lab.cluster import Lab
from quorate.lab.scenario import CLI_ARGV

pytestmark = pytest.mark.etcd

NODES = (1, 2)
TIMEOUT_S = 90.0


def tables_with(lab: Lab, ids: list[str]) -> set[str]:
    """Return the tables of all daemons and resource hosts that have one of these ids in a key."""
    roles = backends.processes_by_role(pid for node in NODES for pid in lab.backend.processes(lab.machine(node)))
    file, found = Path(os.environ[QUESTION]), set[str]()
    file.write_text(" ".join(ids))
    for pid in (*roles["daemon"], *roles["host"]):
        backends.send_signal([pid], signal.SIGUSR1)
        until("the process has responded", (response := file.with_suffix(f".{pid}")).exists, TIMEOUT_S)
        found.update(response.read_text().split())
        response.unlink()
    print(*sorted(found))
    return found


@variant
def test_neither_the_owner_nor_a_previous_owner_remembers_a_deleted_service() -> None:
    with on_loopback("deleted", len(NODES), "wide") as lab:
        lab.bootstrap(lambda _: None, CLI_ARGV).bring_up()
        program = ("--program", "/bin/sleep 86400", f"user={OWN_USER}", "health_check=command:/bin/true")
        quorate_output(lab, 1, "add", "app", *program, "--preferred", "node1")
        quorate_output(lab, 1, "resource", "checkpoints", "--add", "app/server", str(lab.directory / "state"))
        quorate_output(lab, 1, "resource", "restart", "app/server", "--wait")
        quorate_output(lab, 1, "group", "move", "app", "--to", "node2", "--wait")
        ids = [shown(lab, "group", "show", "app")["id"], shown(lab, "resource", "show", "app/server")["id"]]
        quorate_output(lab, 1, "config", "rename", "resource", "app/server", "name-of-its-own")
        ids.append("name-of-its-own")
        assert {"ClusterView.groups", "ResourceHostRunner._instances", "Instance"} <= tables_with(lab, ids)

        quorate_output(lab, 1, "remove", "app", "--yes")

        until("all tables have forgotten it", lambda: not tables_with(lab, ids), TIMEOUT_S)
