"""Administrators start and restart servers by habit, on three machines with systemd."""

from __future__ import annotations

import contextlib
import json
import shlex
from collections.abc import Iterator

import pytest
from kit_cases import GUEST, IMAGE, LIBVIRT
from promises import check_nothing_lost, check_one_owner
from real_nodes.made_labs import node_states, quorate, run_long, shown, sync_disk, voters_up, with_systemd
from real_nodes.under_watch import until
from servers.postgresql_programs import PROGRAMS

from quorate.lab import backends
from quorate.lab.cluster import Lab
from quorate.lab.plan import CLIENT_MACHINE_NAME
from quorate.lab.scenario import Scenario
from quorate.lab.type_check.replicas import TEST_VIRTUAL_IP

pytestmark = [
    pytest.mark.root,
    pytest.mark.etcd,
    pytest.mark.soak,
    pytest.mark.needs("systemd", "postgresql", "redis", "podman", "libvirt", "qemu", "procps"),
]

TIMEOUT_S = 45.0
"""Shorter than the minute after which PostgreSQL exits by itself if its lock file is missing."""
NODES = (1, 2, 3)
DATA = "/var/lib/postgresql/quorate"
PG_CTL = f"cd /; runuser -u postgres -- {PROGRAMS}/pg_ctl -D {DATA} -l /tmp/by-hand.log"
RUNS, STOPPED = "unmanaged_server_runs", "unmanaged_server_stopped"


@pytest.fixture(scope="module")
def lab() -> Iterator[Lab]:
    with with_systemd("habits", 3) as made:
        made.bootstrap(lambda _: None).bring_up()
        Scenario(made, print).allow_repeated_failures()  # the same nodes fail many times within minutes
        yield made


def shell(lab: Lab, node: int | str, command: str) -> str:
    done = backends.run(lab.backend, lab.machine(node), ("sh", "-c", command), timeout_s=90, capture=True)
    return (done.stdout + done.stderr).strip()


def cluster(lab: Lab, words: str) -> str:
    return run_long(lab, *shlex.split(words))


def outside(lab: Lab, node: int, program: str) -> list[str]:
    """Return the processes of a program that are not in the cgroup of Quorate."""
    loop = f"for pid in $(pgrep {program}); do grep -Ls quorate.service /proc/$pid/cgroup; done"
    return shell(lab, node, loop).split()


def until_status(lab: Lab, code: str, *words: str, on: int = 1) -> None:
    def is_shown() -> bool:
        done = quorate(lab, on, "status", "--json", "--endpoint", "unix:/run/quorate/service.sock")
        problems = json.loads(done.stdout or "{}").get("problems", ())  # also of a node that refuses the request
        return any(code in one["code"] and all(word in one["what"] for word in words) for one in problems)

    try:
        until(f"the status has {code} with {words}", is_shown, TIMEOUT_S)
    finally:
        print(shell(lab, on, "quorate status"))


def until_whole(lab: Lab, name: str) -> int:
    """Wait until all nodes are up, and the group is online with all its replicas. Return its owner."""
    until("all nodes vote", lambda: len(voters_up(lab)) == 3 and set(node_states(lab).values()) == {"up"}, 90)

    def is_whole() -> bool:
        found = shown(lab, "group", "show", name)
        roles = {one["role"] for one in (found.get("replication") or {}).get("replicas", ())}
        return found.get("state") == "online" and roles <= {"primary", "complete"}

    until(f"{name} is online with all replicas", is_whole, 90)
    return int(shown(lab, "group", "show", name)["owner"][-1])


@contextlib.contextmanager
def group(lab: Lab, name: str, words: str) -> Iterator[None]:
    try:
        cluster(lab, f"add {name} --preferred node3 {words}")
        assert until_whole(lab, name) == 3
        yield
    finally:
        lab.heal()
        print(quorate(lab, 1, "status").stdout)
        quorate(lab, 1, "group", "stop", name, "--wait")
        quorate(lab, 1, "group", "delete", name, "--force")


def sql(lab: Lab, statement: str) -> str:
    return shell(
        lab, CLIENT_MACHINE_NAME, f"timeout 10 psql -U postgres -XAtq -h {TEST_VIRTUAL_IP} -c {shlex.quote(statement)}"
    )


@pytest.fixture(scope="module")
def created(lab: Lab) -> Iterator[None]:
    with group(lab, "db", f"--postgresql --address {TEST_VIRTUAL_IP}/24 'access=host all all all trust'"):
        assert sql(lab, "CREATE TABLE written AS SELECT 7") == ""
        yield


@pytest.fixture
def database(lab: Lab, created: None) -> Iterator[None]:
    """PostgreSQL with its primary on node3. After the test, it must serve again, with its row."""
    if until_whole(lab, "db") != 3:
        cluster(lab, "group move db --to node3 --wait")
        until_whole(lab, "db")
    yield
    lab.heal()
    until_whole(lab, "db")
    until("clients get in", lambda: sql(lab, "SELECT 1") == "1", TIMEOUT_S)
    check_nothing_lost([] if sql(lab, "TABLE written") == "7" else ["the row"])


@pytest.mark.usefixtures("database")
def test_postgresql_returns_under_control_after_pg_ctl(lab: Lab) -> None:
    started = sql(lab, "SELECT pg_postmaster_start_time()")
    assert "signaled" in shell(lab, 3, f"{PG_CTL} reload")
    shell(lab, 2, f"{PG_CTL} restart")
    until("the standby is under control", lambda: not outside(lab, 2, "postgres"), TIMEOUT_S)
    until_whole(lab, "db")
    assert sql(lab, "SELECT pg_postmaster_start_time()") == started
    for command in ("restart", "stop"):
        shell(lab, 3, f"{PG_CTL} -t 5 {command}")
        until("the primary is under control", lambda: not outside(lab, 3, "postgres"), TIMEOUT_S)
        until("clients get in", lambda: sql(lab, "TABLE written") == "7", TIMEOUT_S)
        assert until_whole(lab, "db") == 3


@pytest.mark.usefixtures("database")
def test_postgresql_is_stopped_on_a_node_without_a_lease_also_after_a_boot(lab: Lab) -> None:
    sync_disk(lab, 3)
    lab.power_off(3)
    until("another node serves", lambda: sql(lab, "TABLE written") == "7", TIMEOUT_S)
    lab.partition(3, "others")
    lab.power_on(3)
    shell(lab, 3, f"rm {DATA}/postmaster.pid; {PG_CTL} -o '-k /tmp' start")
    until_status(lab, STOPPED, "PostgreSQL", "node3", on=3)
    check_one_owner(outside(lab, 3, "postgres"))
    lab.heal()
    until_status(lab, STOPPED, "PostgreSQL", "node3")


@pytest.mark.usefixtures("database")
@pytest.mark.parametrize("target", ["group maintenance db", "resource maintenance db/server"])
def test_postgresql_in_maintenance_is_only_reported_and_keeps_its_lock(lab: Lab, target: str) -> None:
    cluster(lab, f"{target} --reason repair")
    try:
        assert "server started" in shell(lab, 3, f"{PG_CTL} restart")
        lock = shell(lab, 3, f"cat {DATA}/postmaster.pid")
        until_status(lab, RUNS, "PostgreSQL", "node3", lock.split()[0])
        assert shell(lab, 3, f"cat {DATA}/postmaster.pid") == lock
        assert "server is running" in shell(lab, 3, f"{PG_CTL} status")
    finally:
        cluster(lab, f"{target} --off")
    until("the server is stopped", lambda: not outside(lab, 3, "postgres"), TIMEOUT_S)


@pytest.mark.usefixtures("database")
def test_postgresql_serves_elsewhere_if_the_unit_of_debian_has_its_port(lab: Lab) -> None:
    version = shell(lab, 3, "ls /usr/lib/postgresql")
    fresh = f"pg_dropcluster {version} main; pg_createcluster {version} main -p 5432"
    shell(
        lab,
        3,
        f"{fresh} -o ssl=off -- --no-sync; sed -i /::1/d /etc/hosts;",
    )
    shell(lab, 3, "systemctl daemon-reload")
    cluster(lab, "group stop db --wait")
    try:
        assert shell(lab, 3, f"systemctl start postgresql@{version}-main || tail /var/log/postgresql/*") == ""
        cluster(lab, "group start db")
        until("clients get in", lambda: sql(lab, "TABLE written") == "7", TIMEOUT_S)
        until_status(lab, "replica", "node3", "port 5432", f"postgresql@{version}-main.service")
        assert outside(lab, 3, "postgres"), "a server with other data keeps running"
    finally:
        shell(lab, 3, f"systemctl stop postgresql@{version}-main")


def test_redis_that_is_started_on_a_suspended_node_is_stopped(lab: Lab) -> None:
    shell(lab, 1, "umask 077; echo hush >/run/password")
    with group(lab, "cache", "--redis --secret-file password=/run/password"):
        lab.partition(3, "others")
        until("node3 is down", lambda: node_states(lab).get("node3") == "down", TIMEOUT_S)
        shell(lab, 3, "runuser -u redis -- redis-server --dir /var/lib/redis/quorate --port 7000 --daemonize yes")
        until_status(lab, STOPPED, "Redis", "node3", on=3)
        check_one_owner(outside(lab, 3, "redis-server"))
        lab.heal()
        until_whole(lab, "cache")
        shell(lab, 2, "redis-server --dir /var/lib/redis/quorate --port 7000 --daemonize yes")
        until_status(lab, STOPPED, "Redis", "node2")
        assert outside(lab, 2, "redis-server") == [], "also a server of root"
        until_whole(lab, "cache")


def test_cloned_container_is_reported_and_stopped_after_podman_restart(lab: Lab) -> None:
    for node in NODES:
        shell(lab, node, f"{IMAGE}; rm /etc/containers/containers.conf")  # these machines have only cgroup v2
    cluster(lab, "add box --instances 3 --container localhost/box:1 'command=/bin/sleep 86433' stop_grace_s=0")
    until("all run", lambda: all(shell(lab, node, "pgrep -f ^/bin/sleep.86433") for node in NODES), TIMEOUT_S)
    cluster(lab, "group maintenance box --reason repair")
    shell(lab, 3, "kill -KILL $(pgrep -f ^/bin/sleep.86433)")
    until("it has crashed", lambda: not shell(lab, 3, "pgrep -x conmon"), TIMEOUT_S)
    print("$ podman", shell(lab, 3, "podman restart --all >/tmp/said 2>&1; cat /tmp/said"))
    until_status(lab, RUNS, "container", "node3")
    cluster(lab, "group maintenance box --off")
    until_status(lab, STOPPED, "container", "node3")
    assert outside(lab, 3, "-f ^/bin/sleep.86433") == []
    cluster(lab, "group delete --stop box --yes")


def test_virtual_machine_that_is_started_by_hand_does_not_run_twice(lab: Lab) -> None:
    def machines() -> list[int]:
        return [node for node in NODES if shell(lab, node, "pgrep -f ^/usr/bin/qemu.*guest=guest,")]

    for node in NODES:
        shell(lab, node, f"set -- {node} ''\n{GUEST}\n{LIBVIRT}")
    with group(lab, "guest", "--vm /run/guest.xml stop_grace_s=0"):
        shell(lab, 2, "virsh create /run/guest.xml")
        until_status(lab, STOPPED, "machine guest", "node2")
        assert machines() == [3]

        cluster(lab, "group stop guest --wait")
        assert "created" in shell(lab, 2, "virsh create /run/guest.xml")
        cluster(lab, "group start guest")
        until_status(lab, RUNS, "machine guest", "node2")
        assert "outside the cluster" in " ".join(cluster(lab, "explain group guest").split())
        assert machines() == [2]
        shell(lab, 2, "virsh destroy guest")
        assert machines() != [2]
        assert until_whole(lab, "guest") == 3

        resource = shown(lab, "resource", "list", "guest")["resources"][0]["id"]
        cluster(lab, f"resource maintenance {resource} --reason 'migration by hand'")
        shell(lab, 3, "virsh destroy guest")
        shell(lab, 2, "virsh create /run/guest.xml")
        until_status(lab, RUNS, "machine guest", "node2")
        cluster(lab, f"resource maintenance {resource} --off")
        until("node3 notices", lambda: shown(lab, "group", "show", "guest")["state"] != "online", TIMEOUT_S)
        assert machines() == [2], "it is the only one"
        shell(lab, 2, "virsh destroy guest")
        assert until_whole(lab, "guest") == 3

        lab.partition(3, "others")
        until("the lease has expired", lambda: not machines(), TIMEOUT_S)
        until("libvirt knows that", lambda: "guest" not in shell(lab, 3, "virsh list"), TIMEOUT_S)
        shell(lab, 3, "virsh create /run/guest.xml")
        until_status(lab, STOPPED, "machine guest", "node3", on=3)
        assert machines() == []
        lab.heal()
        until_whole(lab, "guest")
