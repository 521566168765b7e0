"""The group `db` with PostgreSQL on three machines, as a client sees it."""

from __future__ import annotations

import json
import random

from quorate.lab import backends
from quorate.lab.scenario import Scenario
from quorate.lab.type_check.replicas import FaultInjector

PARENT = "/var/lib/quorate/database"
DATA = f"{PARENT}/data"
NODES = ("node1", "node2", "node3")
ROWS = "SELECT string_agg(number::text, ' ' ORDER BY number) FROM written"
WAIT = ("--wait", "--timeout", "2min")


def shell(scenario: Scenario, node: str, script: str) -> str:
    lab = scenario.lab
    end = backends.run(lab.backend, lab.machine(node), ("bash", "-ec", script), timeout_s=300, capture=True)
    assert end.returncode == 0, end.stdout + end.stderr
    return end.stdout.strip()


def sql(scenario: Scenario, node: str, statement: str) -> str:
    return shell(scenario, node, f'psql -h 127.0.0.1 -U postgres -XAtqc "{statement}" 2>&1 || true')


def owner(scenario: Scenario) -> str:
    return str(scenario.cli_json("group", "show", "db")["owner"])


def check_rows(scenario: Scenario, rows: str, backups: int = 0) -> None:
    """Wait until all replicas count and have these rows, and until there are so many backups."""
    FaultInjector(scenario, "db", random.Random(1)).wait_for_replicas()
    scenario.wait_until(f"all have {rows}", lambda: all(sql(scenario, node, ROWS) == rows for node in NODES), 120)
    words = ("postgresql", "backup", "--list", "db", "--json")
    scenario.wait_until(
        f"{backups} backups", lambda: len(json.loads(scenario.cli(1, *words))["backups"]) >= backups, 120
    )
