"""Measure how long PostgreSQL with Patroni acknowledges no commit, for comparison with Quorate.

    sudo .venv/bin/python bench/patroni.py [--profile default|shortest] [--runs 5] [--only move,crash,power,reader]

The clients, the faults and the figures are those of `replicated_database.py`. Patroni moves no address, so the clients
try one node after the other. Patroni runs with `synchronous_mode`, so that it loses no acknowledged commit either. Its
etcd runs on the machine of the clients and never fails, which is easier for Patroni than for Quorate.
"""

from __future__ import annotations

import argparse
import json
import time
from typing import Final, override

from servers.postgresql_programs import PROGRAMS

from figures import sized
from other_clusters import NODES, TIMEOUT_S, machines, pause_at_random, require, run, start
from quorate.lab.plan import CLIENT_MACHINE_NAME, CLIENT_NETWORK, SHARED_DIRECTORY, SHARED_MOUNT_POINT
from quorate.lab.scenario import Scenario
from quorate.runtime.shell_scripts import read_script, shell_command
from replicated_database import Database

LAB: Final = "bench-patroni"
PROFILES: Final = {
    "default": {"ttl": 30, "loop_wait": 10, "retry_timeout": 10},
    "shortest": {"ttl": 20, "loop_wait": 1, "retry_timeout": 3},
}
"""The times of Patroni in seconds: its defaults, and the smallest values that its documentation allows."""
HOME: Final = "/var/lib/quorate/patroni"
"""The data directory. A lab machine keeps only /var/lib/quorate when it loses power."""
BOOT: Final = read_script(__file__, "boot-patroni", HOME=HOME, SHARED_POINT=SHARED_MOUNT_POINT)


class Patroni(Database):
    """Three nodes with Patroni, and one etcd."""

    def __init__(self, scenario: Scenario, profile: str, runs: int) -> None:
        lab = self._lab = scenario.lab
        hosts = {name: CLIENT_NETWORK.address(lab.machine(name).host) for name in (CLIENT_MACHINE_NAME, *NODES)}
        super().__init__(scenario, f"Patroni, {profile}", runs, ",".join(hosts[node] for node in NODES))
        self._times = PROFILES[profile]
        etcd = f"{hosts[CLIENT_MACHINE_NAME]}:2379"
        urls = (f"--listen-client-urls=http://{etcd}", f"--advertise-client-urls=http://{etcd}")
        start(lab, CLIENT_MACHINE_NAME, "etcd", "--data-dir=/var/lib/quorate/etcd", *urls)
        for node in NODES:
            (lab.directory / SHARED_DIRECTORY / f"{node}.yml").write_text(
                json.dumps(self._settings(node, hosts[node], etcd))
            )
        # A replica that starts before the primary is ready waits for a whole round of Patroni's loop.
        start(lab, NODES[0], *shell_command(BOOT))
        scenario.wait_until("Patroni has a primary", lambda: bool(self._members("Leader")), TIMEOUT_S)
        for node in NODES[1:]:
            start(lab, node, *shell_command(BOOT))
        self._create_table()

    @override
    def move(self) -> None:
        """Make the synchronous replica the primary."""
        self._command("switchover", "--force", "--candidate", *self._members("Sync Standby"))

    @override
    def _owner(self) -> str:
        return self._members("Leader")[0]

    @override
    def _switch_on(self, node: str) -> None:
        self._lab.power_on(node, program=None)
        # Patroni did not rewind the previous primary in this lab. Its return is not measured, so it gets a base backup.
        run(self._lab, node, "rm", "-rf", f"{HOME}/data")
        start(self._lab, node, *shell_command(BOOT))

    @override
    def _until_whole(self) -> None:
        def is_whole() -> bool:
            time.sleep(1.0)
            streaming = self._query("SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming'")
            return streaming.strip() == "2" and bool(self._members("Sync Standby"))

        self._scenario.wait_until("two replicas follow", is_whole, TIMEOUT_S)
        pause_at_random(self._times["loop_wait"])

    def _settings(self, node: str, host: str, etcd: str) -> dict[str, object]:
        return {
            "scope": "bench",
            "name": node,
            "etcd3": {"host": etcd},
            "restapi": {"listen": f"{host}:8008", "connect_address": f"{host}:8008"},
            "bootstrap": {"dcs": {**self._times, "synchronous_mode": True, "postgresql": {"use_pg_rewind": True}}},
            "postgresql": {
                "listen": f"{host}:5432",
                "connect_address": f"{host}:5432",
                "bin_dir": str(PROGRAMS),
                "data_dir": f"{HOME}/data",
                "authentication": {"superuser": {"username": "postgres"}, "replication": {"username": "replica"}},
                "parameters": {"unix_socket_directories": HOME},
                "pg_hba": ["host all all all trust", "host replication all all trust"],
            },
            "watchdog": {"mode": "off"},  # the watchdog would restart the real computer
        }

    def _command(self, *words: str) -> str:
        return run(
            self._lab,
            CLIENT_MACHINE_NAME,
            "patronictl",
            "--config-file",
            f"{SHARED_MOUNT_POINT}/{NODES[0]}.yml",
            *words,
        )

    def _members(self, role: str) -> list[str]:
        """Return the nodes on which PostgreSQL runs with this role."""
        members = json.loads(self._command("list", "--format", "json"))
        return [one["Member"] for one in members if one["Role"] == role and one["State"] in {"running", "streaming"}]


def main() -> None:
    """Run the chosen measurements."""
    parser = argparse.ArgumentParser()
    parser.add_argument("--profile", choices=PROFILES, default="default")
    parser.add_argument("--runs", type=int, default=sized(5, 1))
    parser.add_argument("--only", default="move,crash,power,reader")
    options = parser.parse_args()
    require("Patroni", ("patroni", f"{PROGRAMS}/postgres"), "patroni python3-etcd postgresql")
    with machines(LAB) as scenario:
        Patroni(scenario, options.profile, options.runs).measure(options.only.split(","), {})


if __name__ == "__main__":
    main()
