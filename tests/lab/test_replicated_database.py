"""PostgreSQL with a replica on each of three machines, while clients write: no acknowledged commit is ever lost."""

from __future__ import annotations

import contextlib
import random
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
from in_soak import variant
from promises import check_nothing_lost
from real_nodes.made_labs import namespaced
from real_nodes.postgresql_backups import upgrade_scripts
from real_nodes.process_watch import can_run
from real_nodes.shared_clusters import SHARED
from real_nodes.silences import frozen_by_a_silence
from real_nodes.under_watch import Cluster
from servers.postgresql_programs import PROGRAMS

from quorate.lab import backends
from quorate.lab.plan import LabError
from quorate.lab.scenario import Scenario, group_processes
from quorate.lab.type_check.replicas import ClientCommands, FaultInjector, WriteLoad, inject_failures
from quorate.model.base import decode, encode, replace
from quorate.resource_host.lifecycle.state_machine import TRANSIENT_FAILURE_MIN_UPTIME_S
from quorate.schema.objects import ReplicationView

pytestmark = [pytest.mark.root, pytest.mark.needs("postgresql", "pgbackrest")]

ADDRESS = "10.77.9.110"
DISK = "/var/lib/quorate/database"
READERS = "10.77.9.111"
PSQL = "psql -h $ADDRESS -U postgres -XAtqc"
COMMANDS = ClientCommands(
    write=f'{PSQL} "CREATE TABLE IF NOT EXISTS written (number int PRIMARY KEY); INSERT INTO written VALUES ($NUMBER)"',
    read=f'{PSQL} "SELECT number FROM written"',
)
OPTIONS = ("--set", "access=host all all all trust", "--set", f"data_directory={DISK}/data")
"""The options with which the resource is created."""


@pytest.fixture(scope="module")
def scenario(three_machines: Cluster) -> Iterator[Scenario]:
    """A cluster with a replicated database."""
    scenario = three_machines.scenario
    scenario.cli(1, "group", "create", "db", "--preferred", "node1")
    scenario.cli(1, "group", "create", "readers")
    scenario.cli(1, "group", "set", "readers", "reads_from=db")
    for group, own in (("db", ADDRESS), ("readers", READERS)):
        address = ("--type", "IP Address", "--set", f"address={own}", "--set", "prefix_length=24")
        scenario.cli(1, "resource", "create", f"{group}-address", "--group", group, *address)
    scenario.cli(1, "resource", "create", "postgres", "--group", "db", "--type", "postgresql", *OPTIONS)
    scenario.cli(1, "group", "start", "db", "--wait")
    yield scenario
    if SHARED.kind == "three_machines":  # the long tests have labs of their own, so the shared cluster is gone then
        for group in ("readers", "db"):
            scenario.cli(1, "group", "delete", "--stop", group, "--yes")


@pytest.mark.shows("postgresql")
def test_no_acknowledged_commit_is_lost_when_the_primary_moves_or_loses_power(scenario: Scenario) -> None:
    trial = FaultInjector(scenario, "db", random.Random(1))
    for wrong, message in (
        (replace(COMMANDS, write="echo no such table >&2; false"), "--write does not work: no such table"),
        (replace(COMMANDS, write="true", read="true"), "--read does not work: it does not print the number"),
        (replace(COMMANDS, write="true", read="echo number"), "--read does not work: it prints 'number'"),
    ):
        with pytest.raises(LabError, match=message):
            WriteLoad(scenario.lab, wrong, ADDRESS).try_commands()
    with WriteLoad(scenario.lab, COMMANDS, ADDRESS) as clients:
        checks = inject_failures(trial, clients, 2, print)
        trial.wait_for_replicas()
        scenario.cli(1, "group", "start", "readers", "--wait")
        words = ("sh", "-c", f'ADDRESS={READERS}; {PSQL} "SELECT pg_is_in_recovery(), count(*) > 0 FROM written"')
        read = backends.run(scenario.lab.backend, scenario.lab.machine("client"), words, timeout_s=20, capture=True)
    assert read.stdout == "t|t\n", read.stderr
    assert [check.fault for check in checks] == ["", ""]


@variant
def test_new_primary_continues_alone_if_no_replica_can_follow_it(scenario: Scenario) -> None:
    target = "node2" if primary_of(scenario) != "node2" else "node3"

    def filter_packets(rules: str) -> None:
        backends.run(scenario.lab.backend, scenario.lab.machine(target), ("nft", rules)).check_returncode()

    trial = FaultInjector(scenario, "db", random.Random(1))
    trial.wait_for_replicas()
    rule = f"ip daddr != {ADDRESS} tcp dport 5432 reject with tcp reset"
    filter_packets(f"table ip test {{ chain input {{ type filter hook input priority 0; {rule}; }}; }}")
    try:
        scenario.cli(1, "group", "move", "db", "--to", target)
        scenario.wait_until(f"{target} is the primary", lambda: primary_of(scenario) == target, 50.0)
    finally:
        filter_packets("delete table ip test")
    trial.wait_for_replicas()


def shell_on(scenario: Scenario, node: object, command: str) -> str:
    """Return the output of a command, which must succeed."""
    end = backends.run(scenario.lab.backend, scenario.lab.machine(str(node)), ("sh", "-c", command), capture=True)
    assert end.returncode == 0, end.stderr
    return end.stdout


def answer_of(scenario: Scenario, node: object, statement: str) -> str:
    """Return the response of the server on a node, also if it is an error."""
    return shell_on(scenario, node, f'ADDRESS=127.0.0.1; {PSQL} "{statement}" 2>&1 || true')


@variant
def test_primary_and_replicas_keep_their_processes_during_a_network_outage(scenario: Scenario) -> None:
    trial, lab = FaultInjector(scenario, "db", random.Random(1)), scenario.lab
    trial.wait_for_replicas()
    previous = primary_of(scenario)
    servers = [
        pid
        for machine in lab.plan.node_machines
        for pid in group_processes(lab, machine, lambda line: line.partition(b"\0")[0].endswith(b"/bin/postgres"))
    ]
    assert len(servers) == 3
    with frozen_by_a_silence(lab, servers, 4.0):
        pass
    assert answer_of(scenario, previous, "CREATE TABLE after_silence ()") == ""
    trial.wait_for_replicas()
    assert (primary_of(scenario), all(map(can_run, servers))) == (previous, True)


@pytest.mark.soak
def test_primary_stays_on_its_node_although_five_queries_are_killed(scenario: Scenario) -> None:
    FaultInjector(scenario, "db", random.Random(1)).wait_for_replicas()
    previous = primary_of(scenario)
    kill = f"SELECT pg_sleep({TRANSIENT_FAILURE_MIN_UPTIME_S + 1}); COPY (SELECT) TO PROGRAM 'kill -9 \\$PPID'"
    for _ in range(5):
        assert "connection to server was lost" in answer_of(scenario, previous, kill)
        scenario.wait_until(
            "it is primary again", lambda: answer_of(scenario, previous, "SELECT pg_is_in_recovery()") == "f\n"
        )
    assert "was terminated by signal 9" in scenario.cli(1, "resource", "show", "postgres")


@pytest.mark.soak
def test_client_with_a_list_of_hosts_passes_a_frozen_primary(scenario: Scenario) -> None:
    """The kernel accepts a connection for the frozen server, which then says nothing."""
    trial, lab = FaultInjector(scenario, "db", random.Random(1)), scenario.lab
    trial.wait_for_replicas()
    previous = lab.machine(str(primary_of(scenario)))
    (server,) = group_processes(lab, previous, lambda line: line.partition(b"\0")[0].endswith(b"/bin/postgres"))
    others = [machine for machine in lab.plan.node_machines if machine != previous]
    lab.partition(previous.name, "others", networks=("a", "b"))
    try:
        scenario.wait_until("the former primary is frozen", lambda: not can_run(server))
        hosts = ",".join(f"10.77.9.{machine.number}" for machine in (previous, *others))
        source = f"host={hosts} user=postgres connect_timeout=2 target_session_attrs=read-write"
        ask = f"psql '{source}' -XAtqc 'SELECT 1' 2>&1 || true"
        assert "timeout expired" in shell_on(scenario, "client", ask.replace(hosts, hosts.partition(",")[0]))
        scenario.wait_until("the new primary answers", lambda: shell_on(scenario, "client", ask) == "1\n", 60.0)
    finally:
        lab.heal()
    trial.wait_for_replicas()


@variant
def test_group_leaves_an_owner_whose_data_were_replaced_by_an_older_copy(scenario: Scenario) -> None:
    trial = FaultInjector(scenario, "db", random.Random(1))
    trial.wait_for_replicas()
    previous = primary_of(scenario)
    scenario.cli(1, "group", "stop", "db", "--wait")
    shell_on(scenario, previous, f"cp -a {DISK}/data {DISK}/old")
    scenario.cli(1, "group", "start", "db", "--wait")
    assert answer_of(scenario, previous, "CREATE TABLE later AS SELECT 'arrived'") == ""
    scenario.cli(1, "group", "stop", "db", "--wait")
    shell_on(scenario, previous, f"mv {DISK}/data {DISK}/new && mv {DISK}/old {DISK}/data")
    scenario.cli(1, "group", "start", "db")
    scenario.wait_until("the database is online", lambda: primary_of(scenario) is not None, 50.0)
    assert answer_of(scenario, primary_of(scenario), "TABLE later") == "arrived\n"
    trial.wait_for_replicas()


@variant
def test_primary_runs_on_during_an_upgrade_of_its_node_and_can_move_afterwards(scenario: Scenario) -> None:
    trial = FaultInjector(scenario, "db", random.Random(1))
    trial.wait_for_replicas()
    previous, question = str(primary_of(scenario)), "SELECT pg_postmaster_start_time()"
    began = answer_of(scenario, previous, question)
    scenario.cli(1, "node", "upgrade", previous, "--wait")
    scenario.cli(1, "resource", "set", "postgres", "--standbys", "1")  # the primary must still get its orders
    counted = "SELECT count(*) FROM pg_stat_replication WHERE sync_priority > 0"
    scenario.wait_until("one replica counts", lambda: answer_of(scenario, previous, counted) == "1\n")
    assert answer_of(scenario, previous, question) == began
    scenario.cli(1, "resource", "set", "postgres", "--standbys", "2")
    trial.wait_for_replicas()
    scenario.cli(1, "group", "move", "db", "--to", "node2" if previous != "node2" else "node3", "--wait")
    trial.wait_for_replicas()


@pytest.mark.soak
def test_replicas_get_a_new_ca_with_the_keys_of_the_cluster(scenario: Scenario) -> None:
    trial = FaultInjector(scenario, "db", random.Random(1))
    trial.wait_for_replicas()
    primary, question = primary_of(scenario), "SELECT issuer_dn FROM pg_stat_replication JOIN pg_stat_ssl USING (pid)"
    (previous,) = set(answer_of(scenario, primary, question).splitlines())

    def has_new_certificates() -> bool:
        issuers = answer_of(scenario, primary, question).splitlines()
        return len(issuers) == 2 and previous not in issuers

    with WriteLoad(scenario.lab, COMMANDS, ADDRESS) as clients:
        scenario.cli(1, "cluster", "replace-keys", "--wait")
        scenario.wait_until("both replicas have new certificates", has_new_certificates)
        assert clients.can_write()
        check_nothing_lost(clients.lost_writes())


@pytest.mark.soak
def test_replica_that_was_promoted_by_hand_follows_again(scenario: Scenario) -> None:
    trial = FaultInjector(scenario, "db", random.Random(1))
    trial.wait_for_replicas()
    node = "node2" if primary_of(scenario) != "node2" else "node3"
    began = answer_of(scenario, node, "SELECT pg_postmaster_start_time()").strip()
    assert answer_of(scenario, node, "SELECT pg_promote(false)") == "t\n"
    is_new = f"SELECT pg_is_in_recovery() AND pg_postmaster_start_time() > '{began}'"
    scenario.wait_until("the promoted server is replaced", lambda: answer_of(scenario, node, is_new) == "t\n", 50.0)
    assert answer_of(scenario, primary_of(scenario), "CREATE TABLE afterwards AS SELECT 1") == ""
    scenario.wait_until(f"{node} follows", lambda: answer_of(scenario, node, "TABLE afterwards") == "1\n", 50.0)
    trial.wait_for_replicas()


def replicas_of(scenario: Scenario) -> ReplicationView:
    return decode(encode(scenario.cli_json("replica", "list", "db")), ReplicationView)


def pending_of(scenario: Scenario) -> list[list[str]]:
    return [list(one.pending) for one in replicas_of(scenario).replicas]


@pytest.mark.soak
def test_commit_in_strict_mode_never_has_only_one_copy(scenario: Scenario) -> None:
    trial = FaultInjector(scenario, "db", random.Random(1))

    def change(*values: str) -> None:
        scenario.cli(1, "resource", "set", "postgres", *values)

    def waits_for(setting: str) -> None:
        question = "SHOW synchronous_standby_names"
        scenario.wait_until(f"commits wait for {setting}", lambda: setting in answer_of(scenario, primary, question))

    trial.wait_for_replicas()
    primary = primary_of(scenario)
    change("synchronous_standbys=2", "required_standbys=1")
    waits_for("ANY 2")
    with WriteLoad(scenario.lab, COMMANDS, ADDRESS) as clients:
        assert [check.fault for check in inject_failures(trial, clients, 2, print)] == ["", ""]
        trial.wait_for_replicas()
        primary = primary_of(scenario)
        member, reader = (node for node in ("node1", "node2", "node3") if node != primary)
        change("synchronous_standbys=1", f"never_primary_nodes={reader}")
        waits_for(f'ANY 1 ("quorate:{member}")')
        with pytest.raises(LabError, match="never_primary_nodes"):
            scenario.cli(1, "group", "move", "db", "--to", reader)

        rule = "chain output { type filter hook output priority 0; tcp dport 5432 reject with tcp reset; }"
        shell_on(scenario, member, f"nft 'table ip test {{ {rule}; }}'")
        try:
            scenario.wait_until("the status says so", lambda: "required_standbys=0" in str(scenario.cli_json("status")))
            write = f'ADDRESS=127.0.0.1; timeout --signal KILL 7 {PSQL} "CREATE TABLE waited ()"; echo $?'
            assert shell_on(scenario, primary, write) == "137\n", "the other replica does not count"
            assert answer_of(scenario, primary, "SELECT count(*) > 0 FROM written") == "t\n"
            shell_on(scenario, member, f"rm -r {DISK}/data")  # it gets no base backup while the primary relies on it
        finally:
            shell_on(scenario, member, "nft delete table ip test")
        scenario.wait_until("commits go on", lambda: answer_of(scenario, member, "TABLE waited") == "", 90)
        assert clients.can_write()
        check_nothing_lost(clients.lost_writes())
    change("required_standbys=0", "never_primary_nodes=")
    trial.wait_for_replicas()


@pytest.mark.soak
def test_move_goes_back_if_the_group_fails_after_the_promotion(scenario: Scenario) -> None:
    trial = FaultInjector(scenario, "db", random.Random(1))
    trial.wait_for_replicas()
    previous = primary_of(scenario)
    target = "node2" if previous != "node2" else "node3"
    shell_on(scenario, previous, f"cp /bin/sleep {DISK}/program")
    program = ("--type", "generic_application", "--set", "user=root", "--set", f"command_line={DISK}/program infinity")
    scenario.cli(1, "resource", "create", "app", "--group", "db", *program, "--depends-on", "[postgres]")
    scenario.cli(1, "group", "start", "db", "--wait")
    with WriteLoad(scenario.lab, COMMANDS, ADDRESS) as clients:
        with pytest.raises(LabError, match=f"could not start on {target}.*it runs on {previous}"):
            scenario.cli(1, "group", "move", "db", "--to", target, "--wait")
        trial.wait_for_replicas()
        assert primary_of(scenario) == previous
        assert clients.can_write()
        check_nothing_lost(clients.lost_writes())
    scenario.cli(1, "resource", "stop", "app", "--wait")
    scenario.cli(1, "resource", "delete", "app")


@variant
def test_settings_change_and_all_replicas_restart_while_clients_write(scenario: Scenario) -> None:
    trial = FaultInjector(scenario, "db", random.Random(1))
    trial.wait_for_replicas()
    with pytest.raises(LabError, match=r"cannot use these properties on node1, node2 and node3: .*16mb"):
        scenario.cli(1, "resource", "set", "postgres", "settings=work_mem=16mb")
    with WriteLoad(scenario.lab, COMMANDS, ADDRESS) as clients:
        scenario.cli(1, "resource", "set", "postgres", "settings=work_mem=7MB,max_connections=50")
        scenario.wait_until("a restart is pending", lambda: pending_of(scenario) == [["max_connections"]] * 3)
        assert answer_of(scenario, primary_of(scenario), "SHOW work_mem") == "7MB\n"
        scenario.cli(1, "replica", "restart", "db")
        trial.wait_for_replicas()
        assert clients.can_write()
        check_nothing_lost(clients.lost_writes())
    for node in (1, 2, 3):
        assert answer_of(scenario, node, "SHOW max_connections") == "50\n"
    local = "cd /; setpriv --reuid postgres --regid postgres --clear-groups psql -XAtc 'SELECT 1'"
    assert shell_on(scenario, 1, local) == "1\n"


@variant
def test_replicas_follow_the_data_of_pg_upgrade_and_the_way_back(scenario: Scenario) -> None:
    """`pg_upgrade` also works within one version. The soak goes from 15 to 17."""
    trial = FaultInjector(scenario, "db", random.Random(1))
    trial.wait_for_replicas()
    node, question = str(primary_of(scenario)), "SELECT system_identifier FROM pg_control_system(), kept"
    answer_of(scenario, node, "CREATE TABLE kept AS SELECT 1")
    before = answer_of(scenario, node, question)
    scenario.cli(1, "group", "stop", "db", "--wait")
    for script in upgrade_scripts(PROGRAMS, PROGRAMS, f"{DISK}/data"):
        shell_on(scenario, node, script)
    for directory in ("new", "replaced-1"):
        scenario.cli(1, "group", "stop", "db", "--wait")
        scenario.cli(1, "replica", "adopt", "db", "--node", node, "--directory", f"{DISK}/data.{directory}", "--yes")
        scenario.cli(1, "group", "start", "db", "--wait")
        trial.wait_for_replicas()
        (identity,) = {answer_of(scenario, one, question) for one in ("node1", "node2", "node3")}
        assert (identity.strip().isdigit(), identity == before) == (True, directory != "new")


@pytest.mark.soak
def test_tablespace_works_on_all_replicas_and_in_a_new_base_backup(scenario: Scenario) -> None:
    trial, directory = FaultInjector(scenario, "db", random.Random(1)), f"{DISK}/disk/space"
    trial.wait_for_replicas()
    primary = primary_of(scenario)
    first, second = (node for node in ("node1", "node2", "node3") if node != primary)
    shell_on(scenario, primary, f"install -d -o postgres {directory}")
    shell_on(scenario, first, f"install -d -o postgres {DISK}/disk")
    assert answer_of(scenario, primary, f"CREATE TABLESPACE space LOCATION '{directory}'") == ""
    assert answer_of(scenario, primary, "CREATE TABLE placed TABLESPACE space AS SELECT 1") == ""
    scenario.wait_until(
        "the status names the folder", lambda: "needs an empty directory" in str(scenario.cli_json("status")), 60
    )
    shell_on(scenario, second, f"install -d -o postgres {directory}")
    trial.wait_for_replicas()
    shell_on(scenario, first, f"touch {DISK}/data/old {directory}/PG_*/ && rm {directory}/PG_*/*/*")
    scenario.cli(1, "replica", "rebuild", "db", "--node", first, "--wait")
    assert shell_on(scenario, first, f"ls {DISK}/data").split().count("old") == 0
    for node in (first, second):
        assert answer_of(scenario, node, "TABLE placed") == "1\n"


def primary_of(scenario: Scenario) -> object:
    """Return the node on which the database is online; None if it is online nowhere."""
    group = scenario.cli_json("group", "show", "db")
    return group["owner"] if group["state"] == "online" else None


@pytest.mark.soak
def test_group_goes_on_when_the_disk_of_the_primary_is_full_or_its_data_are_gone() -> None:
    with namespaced("d-disks", 3) as scenario:

        def shell(node: str, command: str) -> None:
            backends.run(scenario.lab.backend, scenario.lab.machine(node), ("sh", "-c", command), capture=True)

        def owner() -> str:
            group = scenario.cli_json("group", "show", "db")
            return str(group["owner"]) if group["state"] == "online" else ""

        scenario.cli(1, "group", "create", "db", "--preferred", "node1")
        address = ("--type", "IP Address", "--set", f"address={ADDRESS}", "--set", "prefix_length=24")
        scenario.cli(1, "resource", "create", "db-address", "--group", "db", *address)
        create = ("resource", "create", "postgres", "--group", "db", "--type", "postgresql", *OPTIONS)
        shell("node1", f"mkdir -p {DISK} && mount -t tmpfs -o size=128m,mode=755 disk {DISK}")
        scenario.cli(1, *create)
        scenario.cli(1, "group", "start", "db", "--wait")
        trial = FaultInjector(scenario, "db", random.Random(1))
        with WriteLoad(scenario.lab, COMMANDS, ADDRESS) as clients:
            trial.wait_for_replicas()
            shell("node1", f"cat /dev/zero > {DISK}/other")
            scenario.wait_until("the group leaves the full disk", lambda: owner() not in {"", "node1"}, 60)
            assert clients.can_write()
            check_nothing_lost(clients.lost_writes())
            shell("node1", f"rm {DISK}/other")
            trial.wait_for_replicas()

            previous = owner()
            scenario.cli(1, "group", "stop", "db", "--wait")
            shell(previous, f"rm -r {DISK}/data")
            scenario.cli(1, "group", "start", "db")
            scenario.wait_until("the group leaves the node without data", lambda: owner() not in {"", previous}, 60)
            assert clients.can_write()
            check_nothing_lost(clients.lost_writes())
            trial.wait_for_replicas()

        # No node has the data any more. The proposed commands help.
        scenario.cli(1, "group", "stop", "db", "--wait")
        for node in ("node1", "node2", "node3"):
            shell(node, f"rm -r {DISK}/data")
            scenario.lab.kill(node, ["host"])  # a standby would not notice it immediately
        scenario.cli(1, "group", "start", "db")
        proposed = "quorate resource delete 'postgres'"
        scenario.wait_until(
            "a way is proposed", lambda: proposed in str(scenario.cli_json("explain", "group", "db")), 60
        )
        scenario.cli(1, "group", "stop", "db", "--wait")
        scenario.cli(1, "resource", "delete", "postgres")
        scenario.cli(1, *create)
        scenario.cli(1, "group", "start", "db", "--wait")


@pytest.mark.soak
def test_group_leaves_a_disk_that_hangs(tmp_path: Path) -> None:
    image = tmp_path / "image"
    subprocess.run(("sh", "-ec", f"truncate --size 300M {image}; mkfs.ext4 -q {image}"), check=True)
    device = subprocess.check_output(("losetup", "--find", "--show", image), text=True).strip()
    with contextlib.ExitStack() as end:
        end.callback(subprocess.run, ("losetup", "--detach", device), check=True)
        scenario = end.enter_context(namespaced("d-hangs", 3))
        shell_on(scenario, 1, f"mkdir -p {DISK} && mount {device} {DISK}")
        options = ("access=host all all all trust", f"data_directory={DISK}/data", "disk_timeout_ms=12s")
        scenario.cli(1, "add", "db", "--postgresql", "--address", f"{ADDRESS}/24", "--preferred", "node1", *options)
        trial = FaultInjector(scenario, "db", random.Random(1))
        trial.wait_for_replicas()
        scenario.cli(1, "resource", "set", "db/server", "settings=work_mem=7MB")  # this must not forbid the failover
        with WriteLoad(scenario.lab, COMMANDS, ADDRESS) as clients:
            assert clients.can_write()
            shell_on(scenario, 1, f"fsfreeze --freeze {DISK}")
            try:
                scenario.wait_until(
                    "the group leaves the disk", lambda: primary_of(scenario) not in {None, "node1"}, 120
                )
                assert clients.can_write()
            finally:
                shell_on(scenario, 1, f"fsfreeze --unfreeze {DISK}")
            check_nothing_lost(clients.lost_writes())
        trial.wait_for_replicas()
