"""Measure on real nodes how long a replicated PostgreSQL database acknowledges no commit. Prints one line per figure.

    sudo .venv/bin/python bench/replicated_database.py [--profile fast|default] [--runs 5] [--only move,crash,power]

Four clients write without pause. Each figure is the longest time between two acknowledged commits. At the end, the
program looks for acknowledged commits that were lost.
"""

from __future__ import annotations

import argparse
import contextlib
import os
import signal
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import Final

from figures import exit_status, report, report_runs
from quorate.lab import backends
from quorate.lab.cluster import Lab, clear
from quorate.lab.plan import default_folder
from quorate.lab.probes import database_prober
from quorate.lab.probes.probing import probing
from quorate.lab.scenario import PROGRAM, Scenario, prefer_own_programs
from quorate.resources.postgresql.server import PROGRAMS
from quorate.wire.lease_page import boot_time_s

LAB: Final = "bench-database"
ADDRESS: Final = "10.77.9.100"
LIMIT_S: Final = 60.0
POWER_MS: Final = {"default": 3000, "fast": 1600}
MOVE_MS: Final = 500
CRASH_MS: Final = 1000


class Bench:
    """A cluster of three nodes with one replicated database."""

    def __init__(self, profile: str, runs: int) -> None:
        folder = default_folder(LAB)
        if folder.exists():
            clear(folder)
        self._profile, self._runs = profile, runs
        self._scenario = Scenario(Lab.make(LAB, 3, profile, namespaces=True), lambda _: None)
        self._scenario.bring_up()
        self._record = folder / "commits"
        password = folder / "password"
        password.write_text("a secret of the replicas\n")
        cli = self._scenario.cli
        cli(1, "cluster", "set", "cluster_group_wait_delay_s=0")
        cli(1, "group", "create", "db", "--preferred", "node1")
        address = ("--set", f"address={ADDRESS}", "--set", "prefix_length=24")
        cli(1, "resource", "create", "db-address", "--group", "db", "--type", "IP Address", *address)
        cli(
            *(1, "resource", "create", "postgres", "--group", "db", "--type", "postgresql"),
            *("--depends-on", "[db-address]", "--restart-delay-ms", "0"),
            *("--secret-file", f"replication_password={password}", "--set", "access=host all all all trust"),
            *("--set", "data_folder=/var/lib/quorate/database/data"),
        )
        cli(1, "group", "online", "db", "--wait")
        self._until_whole()
        self._query("CREATE TABLE written (number bigint PRIMARY KEY)")

    def measure(self, name: str, act: Callable[[], object], target_ms: float) -> None:
        """Report how long no commit is acknowledged after `act`."""
        pauses_ms = []
        for _ in range(self._runs):
            with probing(self._scenario.lab, f"{ADDRESS}:5432", self._record, program=database_prober.__name__):
                time.sleep(1.0)
                began_s = boot_time_s()
                act()
                self._scenario.until("commits are acknowledged again", lambda s=began_s: self._works_since(s), LIMIT_S)  # type: ignore[misc]
                time.sleep(1.0)
            commits = database_prober.read(self._record)
            pauses_ms.append(1000 * database_prober.longest_pause_s(commits, began_s))
            self._switch_on()
            if act == self.crash:
                self._forget_failures()
            self._until_whole()
        report_runs(f"{name} [{self._profile}]", pauses_ms, "ms", target_ms)

    def move(self) -> None:
        """Move the group to another node."""
        self._scenario.cli(1, "group", "move", "db", "--to", "node3" if self._owner() != "node3" else "node2", "--wait")

    def crash(self) -> None:
        """Kill all processes of the primary."""
        lab = self._scenario.lab
        for process in lab.backend.processes(lab.machine(self._owner())):
            with contextlib.suppress(OSError):  # it can end with another one
                if Path(f"/proc/{process}/comm").read_text() == "postgres\n":
                    os.kill(process, signal.SIGKILL)

    def power(self) -> None:
        """Switch off the node with the primary."""
        self._scenario.lab.power_off(self._owner())

    def report_lost(self) -> None:
        """Report how many acknowledged commits the database does not have."""
        kept = {int(row) for row in self._query("SELECT number FROM written").split()}
        lost = {commit.row for commit in database_prober.read(self._record)} - kept
        report(f"acknowledged commits that were lost [{self._profile}]", len(lost), "commits", 0)

    def _works_since(self, began_s: float) -> bool:
        """Return True if commits are acknowledged, and the group has come online since then, or has never stopped."""
        commits = database_prober.read(self._record)
        return boot_time_s() - began_s > 1.0 and commits[-1].at_s > boot_time_s() - 0.2

    def _owner(self) -> str:
        return str(self._scenario.ask("group", "show", "db")["owner"])

    def _forget_failures(self) -> None:
        """Let the next crash be a first one. The restart policy delays the second restart by 0.5 s, and more later."""
        for verb in ("offline", "online"):
            self._scenario.cli(1, "group", verb, "db", "--wait")

    def _switch_on(self) -> None:
        lab = self._scenario.lab
        for machine in lab.plan.node_machines:
            if not lab.backend.is_on(machine):
                lab.power_on(machine.name, program=PROGRAM)

    def _until_whole(self) -> None:
        self._scenario.until("three nodes vote", lambda: self._scenario.all_vote(3), LIMIT_S)
        question = "SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'quorum'"
        self._scenario.until("two replicas follow", lambda: self._query(question).strip() == "2", LIMIT_S)
        time.sleep(2.0)

    def _query(self, statement: str) -> str:
        lab = self._scenario.lab
        words = (f"{PROGRAMS}/psql", "-XAtq", "-d", f"host={ADDRESS} user=postgres connect_timeout=5", "-c", statement)
        return backends.run(lab.backend, lab.machine("client"), words, limit_s=LIMIT_S, capture=True).stdout


def main() -> None:
    """Run the chosen measurements."""
    parser = argparse.ArgumentParser()
    parser.add_argument("--profile", choices=("fast", "default"), default="default")
    parser.add_argument("--runs", type=int, default=5)
    parser.add_argument("--only", default="move,crash,power")
    options = parser.parse_args()
    prefer_own_programs()
    wanted = options.only.split(",")
    try:
        bench = Bench(options.profile, options.runs)
        if "move" in wanted:
            bench.measure("planned move of a database", bench.move, MOVE_MS)
        if "crash" in wanted:
            bench.measure("crash of the primary", bench.crash, CRASH_MS)
        if "power" in wanted:
            bench.measure("power loss of the primary", bench.power, POWER_MS[options.profile])
        bench.report_lost()
    finally:
        clear(default_folder(LAB))


if __name__ == "__main__":
    main()
    sys.exit(exit_status())
