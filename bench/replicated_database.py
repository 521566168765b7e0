"""Measure on real nodes how long a replicated PostgreSQL database acknowledges no commit. Prints one line per figure.

    sudo .venv/bin/python bench/replicated_database.py [--profile fast|default] [--runs 5] [--only move,power]

Four clients write without pause. Each figure is the longest time between two acknowledged commits. At the end, the
program looks for acknowledged commits that were lost. The measurements are `move`, `crash`, `power`, `reader` (a power
loss while a long query blocks a replica), `pgbouncer` (a switchover behind it), and `access` (a change of this
property).
"""

from __future__ import annotations

import argparse
import contextlib
import os
import shutil
import signal
import sys
import time
from abc import ABC, abstractmethod
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Final, override

from real_nodes import database_prober
from servers.postgresql_programs import PROGRAMS

from figures import exit_status, report, report_runs, sized
from other_clusters import start
from quorate.lab import backends
from quorate.lab.cluster import Lab, destroy_lab
from quorate.lab.plan import (
    CLIENT_MACHINE_NAME,
    CLIENT_NETWORK,
    SHARED_DIRECTORY,
    SHARED_MOUNT_POINT,
    default_directory,
)
from quorate.lab.probes.probing import run_prober
from quorate.lab.scenario import CLI_ARGV, Scenario, prepend_venv_to_path
from quorate.runtime.clock import boot_time_s

LAB: Final = "bench-database"
ADDRESS: Final = "10.77.9.100"
TIMEOUT_S: Final = 60.0
POWER_MS: Final = {"default": 3000, "fast": 1600}
MOVE_MS: Final = 500
CRASH_MS: Final = 1000
POOLED_MOVE_MS: Final = 1000
PGBOUNCER: Final = f"""[databases]
* = host={ADDRESS} user=postgres
[pgbouncer]
listen_addr = 127.0.0.1
listen_port = 5432
unix_socket_dir =
auth_type = any
pool_mode = transaction
server_login_retry = 0.5
server_connect_timeout = 1
"""
"""The last two settings are those of docs/howto/replicated-databases.md."""


class Database(ABC):
    """A replicated database on the three nodes of a lab. Each subclass runs it with another cluster program."""

    def __init__(self, scenario: Scenario, profile: str, runs: int, hosts: str) -> None:
        """`hosts` has the addresses that the clients try, with commas between them."""
        self._scenario, self._profile, self._runs, self._hosts = scenario, profile, runs, hosts
        self._record = scenario.lab.directory / "commits"

    def measure(self, wanted: Sequence[str], targets: Mapping[str, float]) -> None:
        """Report how long no commit is acknowledged after each wanted fault, and how many commits were lost."""
        for fault, name, act in (
            ("move", "planned move of a database", self.move),
            ("crash", "crash of the primary", self.crash),
            ("power", "power loss of the primary", self.power),
            ("reader", "power loss of the primary while a replica has a long reader", self.power_with_reader),
        ):
            if fault in wanted:
                pauses_ms = [self._pause_ms(act) for _ in range(self._runs)]
                report_runs(f"{name} [{self._profile}]", pauses_ms, "ms", targets.get(fault))
        kept = {int(row) for row in self._query("SELECT number FROM written").split()}
        lost = {commit.row for commit in database_prober.read(self._record)} - kept
        report(f"acknowledged commits that were lost [{self._profile}]", len(lost), "commits", targets.get("lost"))

    @abstractmethod
    def move(self) -> None:
        """Move the primary to another node."""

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

    def power_with_reader(self) -> None:
        """Let a query on each replica block a change of the primary, and then power off the primary."""
        lab, owner = self._scenario.lab, self._owner()
        for machine in (one for one in lab.plan.node_machines if one.name != owner):
            source = f"host={CLIENT_NETWORK.address(machine.host)} user=postgres"
            start(lab, CLIENT_MACHINE_NAME, f"{PROGRAMS}/psql", "-X", source, "-c", "SELECT pg_sleep(60) FROM report")
        time.sleep(1.0)
        self._query("BEGIN; LOCK report; COMMIT; INSERT INTO report VALUES (1)")
        lab.power_off(owner)

    def _pause_ms(self, act: Callable[[], object], hosts: str = "") -> float:
        """Wait until the cluster is complete, and call `act`. Return the longest time without a commit after that."""
        lab = self._scenario.lab
        for machine in lab.plan.node_machines:
            if not lab.backend.is_on(machine):
                self._switch_on(machine.name)
        if act == self.crash:
            self._forget_failures()
        self._until_whole()
        with run_prober(lab, f"{hosts or self._hosts}:5432", self._record, program=database_prober.__name__):
            time.sleep(1.0)
            began_s = boot_time_s()
            act()
            acted_s = boot_time_s()  # `act` can take more than a second to find the primary
            self._scenario.wait_until("commits are acknowledged again", lambda: self._works_since(acted_s), TIMEOUT_S)
            time.sleep(1.0)
        return 1000 * database_prober.longest_pause_s(database_prober.read(self._record), began_s)

    def _forget_failures(self) -> None:  # noqa: B027 - only some cluster programs count failures
        """Let the next crash be a first one."""

    def _works_since(self, acted_s: float) -> bool:
        """Return True if commits are acknowledged now, and the fault was at least a second ago."""
        now_s = boot_time_s()  # after many runs, reading the record takes longer than the time below
        return now_s - acted_s > 1.0 and database_prober.read(self._record)[-1].at_s > now_s - 0.2

    def _create_table(self) -> None:
        statement = "CREATE TABLE IF NOT EXISTS written (number bigint PRIMARY KEY); "
        statement += "CREATE TABLE IF NOT EXISTS report AS SELECT 1 AS number; SELECT 'created'"
        self._scenario.wait_until("the table is created", lambda: "created" in self._query(statement), TIMEOUT_S)

    def _query(self, statement: str) -> str:
        lab = self._scenario.lab
        source = f"host={self._hosts} user=postgres connect_timeout=5 target_session_attrs=read-write"
        words = (f"{PROGRAMS}/psql", "-XAtq", "-d", source, "-c", statement)
        return backends.run(lab.backend, lab.machine("client"), words, timeout_s=TIMEOUT_S, capture=True).stdout

    @abstractmethod
    def _owner(self) -> str:
        """Return the node with the primary."""

    @abstractmethod
    def _switch_on(self, node: str) -> None:
        """Give a node its power back, and start the cluster program on it."""

    @abstractmethod
    def _until_whole(self) -> None:
        """Wait until the primary has two replicas, and the cluster is ready for the next fault."""


class Quorate(Database):
    """A cluster of three nodes with one replicated database."""

    def __init__(self, profile: str, runs: int) -> None:
        directory = default_directory(LAB)
        if directory.exists():
            destroy_lab(directory)
        super().__init__(Scenario(Lab.create(LAB, 3, profile, namespaces=True), lambda _: None), profile, runs, ADDRESS)
        self._scenario.bring_up()
        self._scenario.allow_repeated_failures()
        cli = self._scenario.cli
        cli(1, "cluster", "set", "cluster_group_wait_delay_s=0")
        cli(1, "group", "create", "db", "--preferred", "node1")
        address = ("--set", f"address={ADDRESS}", "--set", "prefix_length=24")
        cli(1, "resource", "create", "db-address", "--group", "db", "--type", "IP Address", *address)
        cli(
            *(1, "resource", "create", "postgres", "--group", "db", "--type", "postgresql"),
            *("--depends-on", "[db-address]", "--restart-delay-ms", "0"),
            *("--set", "access=host all all all trust"),
            *("--set", "data_directory=/var/lib/quorate/database/data"),
        )
        cli(1, "group", "start", "db", "--wait")
        self._create_table()

    @override
    def move(self) -> None:
        """Move the group to another node."""
        self._scenario.cli(1, "group", "move", "db", "--to", "node3" if self._owner() != "node3" else "node2", "--wait")

    def measure_pgbouncer(self) -> None:
        """Report how long a move interrupts the clients of PgBouncer."""
        lab = self._scenario.lab
        (lab.directory / SHARED_DIRECTORY / "pgbouncer.ini").write_text(PGBOUNCER)
        start(lab, CLIENT_MACHINE_NAME, "pgbouncer", "--user", "postgres", f"{SHARED_MOUNT_POINT}/pgbouncer.ini")
        pauses_ms = [self._pause_ms(self.move, "127.0.0.1") for _ in range(self._runs)]
        report_runs(f"planned move behind PgBouncer [{self._profile}]", pauses_ms, "ms", POOLED_MOVE_MS)

    def measure_access(self) -> None:
        """Report how many sessions of writers a change of `access` ends."""
        sessions = "SELECT pid FROM pg_stat_activity WHERE query LIKE 'INSERT%'"
        with run_prober(self._scenario.lab, f"{ADDRESS}:5432", self._record, program=database_prober.__name__):
            time.sleep(1.0)
            before, rules = (
                set(self._query(sessions).split()),
                "access=host all nobody all reject,host all all all trust",
            )
            self._scenario.cli(1, "resource", "set", "postgres", rules)
            loaded = "SELECT 'loaded' FROM pg_hba_file_rules WHERE user_name = '{nobody}'"
            self._scenario.wait_until(
                "the primary has the new line", lambda: "loaded" in self._query(loaded), TIMEOUT_S
            )
            time.sleep(1.0)
            ended = before - set(self._query(sessions).split())
        assert len(before) == database_prober.CLIENTS
        report(f"connections that a change of access interrupts [{self._profile}]", len(ended), "connections", 0)

    @override
    def _owner(self) -> str:
        return str(self._scenario.cli_json("group", "show", "db")["owner"])

    @override
    def _forget_failures(self) -> None:
        """Reset the count of restarts. The restart policy delays the second restart by 0.5 s, and later ones more."""
        for verb in ("stop", "start"):
            self._scenario.cli(1, "group", verb, "db", "--wait")

    @override
    def _switch_on(self, node: str) -> None:
        self._scenario.lab.power_on(node, program=CLI_ARGV)

    @override
    def _until_whole(self) -> None:
        self._scenario.wait_until("three nodes vote", lambda: self._scenario.has_voters_up(3), TIMEOUT_S)
        question = "SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'quorum'"
        self._scenario.wait_until("two replicas follow", lambda: self._query(question).strip() == "2", TIMEOUT_S)
        time.sleep(2.0)


def main() -> None:
    """Run the chosen measurements."""
    parser = argparse.ArgumentParser()
    parser.add_argument("--profile", choices=("fast", "default"), default="default")
    parser.add_argument("--runs", type=int, default=sized(5, 1))
    parser.add_argument("--only", default="move,crash,power,reader,pgbouncer,access")
    options = parser.parse_args()
    prepend_venv_to_path()
    power_ms, wanted = POWER_MS[options.profile], options.only.split(",")
    try:
        database = Quorate(options.profile, options.runs)
        if "access" in wanted:
            database.measure_access()
        if "pgbouncer" in wanted and shutil.which("pgbouncer", path=backends.base_environment()["PATH"]):
            database.measure_pgbouncer()
        elif "pgbouncer" in wanted:
            print("PgBouncer is not installed; install it with `sudo apt-get install pgbouncer`.")
        database.measure(wanted, {"move": MOVE_MS, "crash": CRASH_MS, "power": power_ms, "reader": power_ms, "lost": 0})
    finally:
        destroy_lab(default_directory(LAB))


if __name__ == "__main__":
    main()
    sys.exit(exit_status())
