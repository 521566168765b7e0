"""Upgrade Debian's own PostgreSQL packages under a replicated database, while clients write."""

from __future__ import annotations

import random
from pathlib import Path

import pytest
from promises import check_nothing_lost
from real_nodes.built_packages import execute, output_of
from real_nodes.fenced_clusters import COMMANDS, TIMEOUT_S
from real_nodes.made_labs import run_long, shown, with_systemd
from real_nodes.under_watch import until
from servers.postgresql_programs import VERSION

from quorate.lab.cluster import Lab
from quorate.lab.plan import SHARED_DIRECTORY, SHARED_MOUNT_POINT
from quorate.lab.scenario import Scenario
from quorate.lab.type_check.replicas import TEST_VIRTUAL_IP, FaultInjector, WriteLoad
from quorate.resources.postgresql.reconfiguration import UPGRADE_RESTART_REASON

pytestmark = [
    *(pytest.mark.soak, pytest.mark.root, pytest.mark.etcd),
    pytest.mark.needs("systemd", "postgresql"),
]
NODES = (1, 2, 3)
SERVER = f"postgresql-{VERSION}"
PACKAGES = (SERVER, f"postgresql-client-{VERSION}", "libpq5")


def download(shared: Path) -> tuple[str, str]:
    """Download the oldest and the newest packages of the archive, and return their versions.

    They are equal if the archive has only one version. The upgrade then still replaces all files.
    """
    newest, *others = (line.split("|")[1].strip() for line in output_of("apt-cache", "madison", SERVER).splitlines())
    versions = (others[-1] if others else newest), newest
    for version in versions:
        (shared / version).mkdir(exist_ok=True)
        output_of("env", "-C", shared / version, "apt-get", "download", *(f"{name}={version}" for name in PACKAGES))
    return versions


def install(lab: Lab, version: str) -> None:
    for node in NODES:
        execute(lab, node, f"dpkg --force-unsafe-io -i {SHARED_MOUNT_POINT}/{version}/*.deb")


def ask(scenario: Scenario, query: str) -> str:
    return execute(scenario.lab, 1, f"psql -h {TEST_VIRTUAL_IP} -U postgres -XAtc '{query}'")


def test_package_upgrade_restarts_nothing_and_a_rolling_restart_loses_no_commit() -> None:
    with with_systemd("minor", len(NODES)) as lab:
        old, new = download(lab.directory / SHARED_DIRECTORY)
        install(lab, old)
        (scenario := Scenario(lab, lambda _: None)).bring_up()
        run_long(
            lab, "add", "db", "--postgresql", "--address", f"{TEST_VIRTUAL_IP}/24", "access=host all all all trust"
        )
        (database := FaultInjector(scenario, "db", random.Random(1))).wait_for_replicas()
        started = ask(scenario, "SELECT pg_postmaster_start_time(), version()")
        assert old in started

        def warnings() -> list[str]:
            texts = (one["what"] for one in shown(lab, "status")["problems"])
            return [text for text in texts if UPGRADE_RESTART_REASON in text]

        with WriteLoad(lab, COMMANDS, TEST_VIRTUAL_IP) as clients:
            assert clients.can_write()
            install(lab, new)
            until("the status names all nodes", lambda: "node1, node2 and node3" in "".join(warnings()), TIMEOUT_S)
            assert clients.can_write()
            assert ask(scenario, "SELECT pg_postmaster_start_time(), version()") == started

            # Servers that started before the upgrade must still run PL/pgSQL, be promoted, and follow a new primary.
            ask(scenario, "DO $$ BEGIN END $$")
            run_long(lab, "group", "move", "db", "--wait")
            database.wait_for_replicas()
            assert old in ask(scenario, "SELECT version()")

            run_long(lab, "replica", "restart", "db")
            assert clients.can_write()
            check_nothing_lost(clients.lost_writes())
        assert new in ask(scenario, "SELECT version()")
        until("no restart is pending", lambda: not warnings(), TIMEOUT_S)
        assert shown(lab, "incident", "list")["incidents"] == []
