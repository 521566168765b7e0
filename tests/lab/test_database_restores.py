"""Restores and a major upgrade on three machines, with the commands of docs/howto/postgresql-backups.md."""

from __future__ import annotations

from collections.abc import Iterator

import pytest
from real_nodes.database_machines import DATA, NODES, PARENT, ROWS, WAIT, check_rows, owner, shell, sql
from real_nodes.made_labs import namespaced, run_long
from real_nodes.postgresql_backups import upgrade_scripts
from servers.postgresql_programs import programs_of

from quorate.lab.plan import SHARED_MOUNT_POINT, LabError
from quorate.lab.scenario import Scenario

pytestmark = [
    pytest.mark.root,
    pytest.mark.soak,
    pytest.mark.needs("postgresql", "pgbackrest"),
]


@pytest.fixture(scope="module")
def scenario() -> Iterator[Scenario]:
    with namespaced("d-restores", 3) as made:
        for node in NODES:
            shell(made, node, f"install -d -o postgres {PARENT} {SHARED_MOUNT_POINT}/backups")
        properties = (
            *("access=host all all all trust", f"data_directory={DATA}", f"bin_directory={programs_of('15')}"),
            *(f"backup_options=repo1-path={SHARED_MOUNT_POINT}/backups,compress-type=lz4", "backup_schedule="),
        )
        made.cli(1, "group", "create", "db", "--preferred", "node1")
        made.cli(1, "resource", "create", "server", "--group", "db", "--type", "postgresql", *properties)
        made.cli(
            1, "resource", "set", "server", "required_standbys=1"
        )  # commits then wait for the first new base backup
        made.cli(1, "group", "start", "db", *WAIT)
        sql(made, owner(made), "CREATE TABLE written AS SELECT 1 AS number")
        check_rows(made, "1", backups=1)
        yield made


def test_replicas_follow_a_restore_also_one_that_was_down_with_newer_data(scenario: Scenario) -> None:
    time = sql(scenario, "node1", "SELECT clock_timestamp() FROM pg_sleep(1)")  # backups end at whole seconds
    sql(scenario, "node1", "INSERT INTO written VALUES (2)")
    check_rows(scenario, "1 2")
    scenario.lab.power_off("node3")
    restore = ("postgresql", "restore", "db", "--to-time", time, "--node", "node2", "--timeout", "2min")
    print(run_long(scenario.lab, "postgresql", "backup", "db"))  # it also archives the second row
    assert "would restore backup" in scenario.cli(1, *restore, "--dry-run")
    assert shell(scenario, "node2", f"ls {PARENT}") == "data"
    print(run_long(scenario.lab, *restore, "--yes", "--reason", "row 2 is wrong"))
    assert (owner(scenario), sql(scenario, "node2", ROWS)) == ("node2", "1")
    sql(scenario, "node2", "INSERT INTO written VALUES (3)")
    scenario.lab.power_on("node3")
    check_rows(scenario, "1 3", backups=3)
    print(scenario.cli(1, "postgresql", "backup", "--list", "db"))
    assert "row 2 is wrong" in scenario.cli(1, "history", "list")
    scenario.cli(1, "group", "move", "db", "--to", "node3", *WAIT)
    check_rows(scenario, "1 3")


def test_older_copy_in_the_data_directory_stays_if_an_administrator_adopts_it(scenario: Scenario) -> None:
    node = owner(scenario)
    rows = sql(scenario, node, ROWS)
    scenario.cli(1, "group", "stop", "db", *WAIT)
    shell(scenario, node, f"cp -a {DATA} {PARENT}/cold")
    scenario.cli(1, "group", "start", "db", *WAIT)
    sql(scenario, node, "INSERT INTO written VALUES (4)")
    with pytest.raises(LabError, match="is not stopped"):
        scenario.cli(1, "replica", "adopt", "db", "--node", node, "--yes")
    scenario.cli(1, "group", "stop", "db", *WAIT)
    shell(scenario, node, f"mv {DATA} {PARENT}/newer && mv {PARENT}/cold {DATA}")
    with pytest.raises(LabError, match="has no database"):
        scenario.cli(1, "replica", "adopt", "db", "--node", node, "--directory", f"{DATA}.wrong", "--yes")
    scenario.cli(1, "replica", "adopt", "db", "--node", node, "--yes")
    scenario.cli(1, "group", "start", "db", *WAIT)
    check_rows(scenario, rows)


def test_backup_is_restored_when_no_node_has_the_data(scenario: Scenario) -> None:
    rows = sql(scenario, owner(scenario), ROWS)
    run_long(scenario.lab, "postgresql", "backup", "db")
    scenario.cli(1, "group", "stop", "db", *WAIT)
    for node in NODES:
        shell(scenario, node, f"mv {DATA} {PARENT}/lost")
        scenario.lab.kill(node, ["host"])
    scenario.cli(1, "group", "start", "db")
    proposed = "quorate postgresql restore 'db'"
    scenario.wait_until(
        "a restore is proposed", lambda: proposed in str(scenario.cli_json("explain", "group", "db")), 120
    )
    run_long(scenario.lab, "postgresql", "restore", "db", "--yes", "--timeout", "2min")
    check_rows(scenario, rows)


def test_major_upgrade_of_the_manual_works_and_so_does_the_way_back(scenario: Scenario) -> None:
    node, old, new = owner(scenario), programs_of("15"), programs_of("17")
    rows = sql(scenario, node, ROWS)
    check_rows(scenario, rows)
    prepare, upgrade = upgrade_scripts(old, new, DATA)
    shell(scenario, node, prepare)
    scenario.cli(1, "group", "stop", "db", *WAIT)
    shell(scenario, node, upgrade)
    for programs, version in ((new, "17"), (old, "15")):
        newest = f"ls -d {DATA}.new || ls -vd {DATA}.replaced-* | tail -n 1"
        scenario.cli(1, "resource", "set", "db/server", f"bin_directory={programs}")
        scenario.cli(1, "replica", "adopt", "db", "--node", node, "--directory", shell(scenario, node, newest), "--yes")
        scenario.cli(1, "group", "start", "db", *WAIT)
        check_rows(scenario, rows)
        assert {sql(scenario, one, "SHOW server_version")[:2] for one in NODES} == {version}
        print(run_long(scenario.lab, "postgresql", "backup", "db"))
        sql(scenario, node, "INSERT INTO written VALUES (5)")
        check_rows(scenario, f"{rows} 5")
        scenario.cli(1, "group", "stop", "db", *WAIT)
    scenario.cli(1, "group", "start", "db", *WAIT)
