"""A rehearsal, a repository that is not shared, and refused restores, with the commands of the manual."""

from __future__ import annotations

import json
from collections.abc import Iterator

import pytest
from real_nodes.database_machines import DATA, NODES, PARENT, WAIT, check_rows, owner, shell, sql
from real_nodes.made_labs import namespaced, run_long
from servers.postgresql_programs import programs_of

from quorate.lab.plan import SHARED_MOUNT_POINT, LabError
from quorate.lab.scenario import Scenario

pytestmark = [
    pytest.mark.root,
    pytest.mark.soak,
    pytest.mark.needs("postgresql", "pgbackrest"),
]

SHARED = f"backup_options=repo1-path={SHARED_MOUNT_POINT}/backups,compress-type=lz4,repo1-bundle=y"  # quick backups
RESTORE = ("postgresql", "restore", "--yes", "--timeout", "2min")


def create(scenario: Scenario, group: str, *properties: str) -> None:
    common = (SHARED, "access=host all all all trust", f"bin_directory={programs_of('15')}")
    scenario.cli(1, "group", "create", group, "--preferred", "node1")
    scenario.cli(1, "resource", "create", "server", "--group", group, "--type", "postgresql", *common, *properties)
    scenario.cli(1, "group", "start", group, *WAIT)


def status_says(scenario: Scenario, words: str) -> None:
    scenario.wait_until(f"the status says: {words}", lambda: words in str(scenario.cli_json("status")["problems"]), 120)


@pytest.fixture(scope="module")
def scenario() -> Iterator[Scenario]:
    with namespaced("d-writer", 3) as made:
        for node in NODES:
            shell(made, node, f"install -d -o postgres {PARENT} {SHARED_MOUNT_POINT}/backups")
        create(made, "db", f"data_directory={DATA}")
        sql(made, owner(made), "CREATE TABLE written AS SELECT 1 AS number")
        check_rows(made, "1", backups=1)
        yield made


def test_restore_on_a_standby_after_a_rehearsal_has_all_rows_of_production(scenario: Scenario) -> None:
    print(run_long(scenario.lab, "postgresql", "backup", "--verify", "db"))
    create(scenario, "trial", f"data_directory={PARENT}/trial", "port=5433")
    print(run_long(scenario.lab, *RESTORE, "trial"))
    spoil = "psql -h 127.0.0.1 -p 5433 -U postgres -c 'UPDATE written SET number = 666' -c 'SELECT pg_switch_wal()'"
    assert "UPDATE 1" in shell(scenario, "node1", spoil)
    status_says(scenario, f"the database in {DATA} on node1 writes to the repository")
    scenario.cli(1, "group", "stop", "trial", *WAIT)
    sql(scenario, "node1", "INSERT INTO written VALUES (2)")
    assert "has all commits up to" in run_long(scenario.lab, *RESTORE, "db", "--node", "node2")
    check_rows(scenario, "1 2", backups=2)
    assert "ago, verified" in scenario.cli(1, "group", "show", "db")


def test_mount_point_and_mistyped_option_are_refused_before_anything_changes(scenario: Scenario) -> None:
    node, started = owner(scenario), "SELECT pg_postmaster_start_time()"
    before = sql(scenario, node, started)
    shell(scenario, node, f"mount --bind {DATA} {DATA}")
    for more in (["--dry-run"], []):
        with pytest.raises(LabError, match=r"is\s+a\s+mount\s+point"):
            scenario.cli(1, *RESTORE, "db", *more)
    shell(scenario, node, f"umount --lazy {DATA}")
    with pytest.raises(LabError, match=r"invalid\s+option"):
        scenario.cli(1, "resource", "set", "db/server", f"{SHARED},repo1-retension-full=2")
    assert sql(scenario, node, started) == before


def test_repository_on_a_local_disk_is_reported_and_no_second_one_begins_unasked(scenario: Scenario) -> None:
    scenario.cli(1, "resource", "set", "db/server", SHARED.replace(str(SHARED_MOUNT_POINT), PARENT))
    status_says(scenario, "is not the one that the primary writes to")
    scenario.cli(1, "group", "move", "db", "--to", "node3", *WAIT)
    status_says(scenario, "is not the one with the earlier backups")
    assert "backups" not in shell(scenario, "node3", f"ls {PARENT}")
    with pytest.raises(LabError, match="commits_not_archived"):
        scenario.cli(1, *RESTORE, "db")
    print(run_long(scenario.lab, "postgresql", "backup", "--take-repository", "db", "--yes"))
    print(scenario.cli(1, "status"))


def test_rehearsal_leaves_a_new_tablespace_of_production_alone() -> None:
    with namespaced("d-space", 1) as made:
        shell(made, "node1", f"install -d -o postgres {PARENT} {PARENT}/space {SHARED_MOUNT_POINT}/backups")

        def backups() -> list[str]:
            return [
                one["name"]
                for one in json.loads(made.cli(1, "postgresql", "backup", "--list", "db", "--json"))["backups"]
            ]

        create(made, "db", f"data_directory={DATA}")
        made.wait_until("a backup", lambda: bool(backups()), 120)
        assert sql(made, "node1", f"CREATE TABLESPACE space LOCATION '{PARENT}/space'") == ""
        create(made, "trial", f"data_directory={PARENT}/trial", "port=5433")
        with pytest.raises(LabError, match=r"lacks\s+the\s+tablespace"):
            made.cli(1, *RESTORE, "trial", "--backup", backups()[0])
        made.wait_until("the primary backs up the tablespace by itself", lambda: len(backups()) == 2, 180)
        print(run_long(made.lab, *RESTORE, "trial"))
