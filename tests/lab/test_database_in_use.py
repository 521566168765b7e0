"""A database that is in use fails in nine ways. Afterwards, a restore must have every acknowledged commit, too.

It has unusual settings, a tablespace, an archive, long readers that block its replicas, and a pool that takes all
ordinary connections.
"""

from __future__ import annotations

import random
from collections.abc import Iterator

import pytest
from promises import check_nothing_lost
from real_nodes.made_labs import namespaced, run_long, sync_disk, with_systemd
from real_nodes.postgresql_backups import backup_after_gaps
from servers.postgresql_programs import programs_of

from quorate.lab import backends
from quorate.lab.plan import CLIENT_MACHINE_NAME, CLIENT_NETWORK, SHARED_MOUNT_POINT
from quorate.lab.scenario import Scenario
from quorate.lab.type_check.replicas import TEST_VIRTUAL_IP, ClientCommands, FaultInjector, WriteLoad, inject_failures

pytestmark = [
    pytest.mark.root,
    pytest.mark.soak,
    pytest.mark.needs("postgresql", "pgbackrest"),
]

DISK = "/var/lib/quorate/database"
PSQL = "psql -U postgres -XAtq"
COMMANDS = ClientCommands(
    write=f'{PSQL} -h $ADDRESS -c "INSERT INTO written VALUES ($NUMBER)"',
    read=f'{PSQL} -h $ADDRESS -c "TABLE written"',
)
POOL = 3
SETTINGS = (
    *("default_transaction_isolation=serializable", "statement_timeout=15s", "idle_session_timeout=10s"),
    *("max_standby_streaming_delay=-1", f"max_connections={20 + POOL}", "superuser_reserved_connections=20"),
)
STATEMENTS = (
    f"CREATE TABLESPACE space LOCATION '{DISK}/space'",
    "CREATE TABLE written (number int PRIMARY KEY) TABLESPACE space",
    "CREATE TABLE report AS SELECT 1 AS number",
    "CREATE USER pool",
)
LONG_READ = "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT pg_sleep(10) FROM report WHERE pg_is_in_recovery(); END"


def shell(scenario: Scenario, machine: str, script: str) -> str:
    lab = scenario.lab
    end = backends.run(lab.backend, lab.machine(machine), ("sh", "-ec", script), timeout_s=60, capture=True)
    assert end.returncode == 0, end.stderr
    return end.stdout


def use(scenario: Scenario) -> None:
    """Start the pool, the readers, and the changes that must wait for these readers. They end with the lab."""
    lab = scenario.lab
    nodes = (CLIENT_NETWORK.address(machine.host) for machine in lab.plan.node_machines)
    commands = (
        *[f"psql -U pool -h {TEST_VIRTUAL_IP} postgres -c 'SELECT pg_sleep(14)'"] * (POOL + 1),
        *(f"{PSQL} -h {node} -c '{LONG_READ}'" for node in nodes),
        f"{PSQL} -h {TEST_VIRTUAL_IP} -c 'BEGIN; LOCK report; END'",
    )
    for command in commands:
        words = ("sh", "-c", f"while sleep 1; do timeout 15 {command}; done")
        backends.start(lab.backend, lab.machine(CLIENT_MACHINE_NAME), words, lab.directory / "users")


@pytest.fixture
def scenario(version: str, init: str) -> Iterator[Scenario]:
    if init == "systemd":
        with with_systemd("d-use-systemd", 3) as lab:
            (made := Scenario(lab, lambda _: None)).bring_up()
            yield made
    else:
        with namespaced(f"d-use{version}", 3) as made:
            yield made


@pytest.mark.parametrize(
    ("version", "init"),
    [("15", "none"), ("18", "none"), pytest.param("15", "systemd", marks=pytest.mark.needs("systemd"))],
)
def test_database_in_use_loses_no_commit_and_neither_does_its_archive(scenario: Scenario, version: str) -> None:
    seed = random.randrange(10**6)
    print(f"seed {seed}")
    lab = scenario.lab
    for machine in lab.plan.node_machines:
        shell(scenario, machine.name, f"install -d -o postgres {DISK} {DISK}/space {SHARED_MOUNT_POINT}/backups")
        sync_disk(lab, machine.name)
    properties = (
        *("access=host all all all trust", f"data_directory={DISK}/data", f"bin_directory={programs_of(version)}"),
        *(
            f"backup_options=repo1-path={SHARED_MOUNT_POINT}/backups,compress-type=lz4",
            f"settings={','.join(SETTINGS)}",
        ),
    )
    scenario.cli(1, "cluster", "set", "cluster_group_wait_delay_s=0")
    run_long(lab, "add", "db", "--postgresql", "--address", f"{TEST_VIRTUAL_IP}/24", *properties)
    trial = FaultInjector(scenario, "db", random.Random(seed))
    trial.wait_for_replicas()
    for statement in STATEMENTS:
        shell(scenario, CLIENT_MACHINE_NAME, f'{PSQL} -h {TEST_VIRTUAL_IP} -c "{statement}"')
    backup = run_long(lab, "postgresql", "backup", "db").split()[2]
    use(scenario)
    with WriteLoad(lab, COMMANDS, TEST_VIRTUAL_IP) as clients:
        checks = inject_failures(trial, clients, len(trial.failures), print)
    check_nothing_lost([check for check in checks if "changes are missing" in check.fault])
    assert [check for check in checks if check.fault] == [], scenario.cli(1, "status")
    assert "connection slots are reserved" in (lab.directory / "users").read_text()

    trial.wait_for_replicas()
    run_long(lab, "postgresql", "backup", "db")  # it waits until the primary has filled all gaps
    logs = (shell(scenario, machine.name, "cat /var/log/quorate/service.log*") for machine in lab.plan.node_machines)
    print(run_long(lab, "postgresql", "restore", "db", "--backup", backup_after_gaps(backup, logs), "--yes"))
    check_nothing_lost(clients.lost_writes())
    trial.wait_for_replicas()
