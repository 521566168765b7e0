"""Debian's own services as units: those with data on the node's disk stay there, and the others need nothing."""

from __future__ import annotations

import sys
from collections.abc import Iterator

import pytest
from kit_cases import IMAGE
from promises import check_nothing_lost
from real_nodes.made_labs import node_states, quorate, quorate_output, shown, voters_up, with_systemd
from real_nodes.under_watch import until

from quorate.lab import backends
from quorate.lab.cluster import Lab

pytestmark = [
    pytest.mark.root,
    pytest.mark.etcd,
    pytest.mark.soak,
    pytest.mark.needs("systemd", "nginx", "haproxy", "apache", "mariadb", "redis", "ocf", "podman", "curl"),
]

TIMEOUT_S = 120.0
WRITER = "import sys, time; file = open(sys.argv[1], sys.argv[2]); print(1, file=file, flush=True); time.sleep(9999)"


@pytest.fixture(scope="module")
def lab() -> Iterator[Lab]:
    with with_systemd("state", 3) as made:
        made.bootstrap(lambda _: None).bring_up()
        until("all nodes vote", lambda: len(voters_up(made)) == 3, TIMEOUT_S)
        yield made


def run(lab: Lab, node: int, script: str) -> str:
    done = backends.run(lab.backend, lab.machine(node), ("sh", "-c", script), timeout_s=TIMEOUT_S, capture=True)
    assert done.returncode == 0, done.stderr
    return done.stdout


def findings(lab: Lab) -> dict[str, str]:
    problems = shown(lab, "status")["problems"]
    return {one["where"]: one["what"] for one in problems if one["code"] == "group_has_local_state"}


def state(lab: Lab, group: str) -> tuple[str, str]:
    found = shown(lab, "group", "show", group)
    return found.get("state", ""), found.get("owner", "")


def add_writer(lab: Lab, name: str, path: str, mode: str, node: str):
    command = f"{sys.executable} -c '{WRITER}' {path} {mode}"
    return quorate(lab, 1, "add", name, "--program", command, "user=root", "--preferred", node)


def test_web_servers_and_a_program_with_a_log_need_nothing_but_a_program_with_a_data_file_stays(lab: Lab) -> None:
    for number, unit in enumerate(("nginx", "haproxy", "apache2"), 1):
        quorate_output(lab, 1, "add", unit, "--unit", unit, "--preferred", f"node{number}")
    for number in (1, 3):
        run(lab, number, "head -c 900000 /dev/zero | curl --silent --data-binary @- http://127.0.0.1/")
    assert add_writer(lab, "logger", "/srv/output", "a+", "node1").returncode == 0

    added = add_writer(lab, "keeper", "/srv/sales.db", "w+", "node1")

    until("the data file is found", lambda: findings(lab), TIMEOUT_S)
    assert added.returncode == ("group_has_local_state" in added.stderr), "a slow program opens it after the command"
    assert list(findings(lab)) == ["group.keeper"]
    assert "/srv/sales.db" in findings(lab)["group.keeper"]
    assert "/srv/sales.db on node1" in quorate(lab, 1, "group", "move", "keeper", "--to", "node2").stderr
    quorate_output(lab, 1, "resource", "set", "keeper/server", "disposable_paths=/srv/sales.db")
    for group in ("keeper", "logger", "nginx"):
        quorate_output(lab, 1, "group", "move", group, "--to", "node2", "--wait")
    assert not findings(lab)
    for group in ("keeper", "logger", "nginx", "haproxy", "apache2"):
        quorate_output(lab, 1, "remove", group, "--yes")


def test_container_needs_nothing_for_a_volume_that_it_reads_but_stays_with_a_file_in_its_own_layer(lab: Lab) -> None:
    for number in (1, 2, 3):  # these machines have only cgroup v2
        image = IMAGE.replace("cp /bin/busybox", "cp /bin/busybox /run/image/bin/sh; cp /bin/busybox")
        image = image.replace("/run/images", "/var/lib/containers/lab")
        run(lab, number, f"{image}; rm /etc/containers/containers.conf; mkdir /srv/www; echo 1 >/srv/www/page")
    add = ("--container", "localhost/box:1", "stop_grace_s=0", "--preferred", "node1")
    assert "disposable_paths=/srv/www" in quorate(lab, 1, "add", "box", *add, "volumes=/srv/www:/www").stderr
    quorate_output(lab, 1, "add", "reader", *add, "volumes=/srv/www:/www:ro", "command=/bin/sleep 9999")
    quorate(lab, 1, "add", "box", *add, "command=/bin/sh -c 'echo 1 >/sales.db; exec 3<>/sales.db; sleep 9999'")

    until("the data file is found", lambda: findings(lab), TIMEOUT_S)

    assert list(findings(lab)) == ["group.box"]
    assert "/sales.db (in the container)" in findings(lab)["group.box"]
    for group in ("box", "reader"):
        quorate_output(lab, 1, "remove", group, "--yes")


@pytest.mark.parametrize(
    ("option", "service", "path"),
    [
        ("--unit", "mariadb", "/var/lib/mysql"),
        ("--unit", "redis-server", "/var/lib/redis"),
        ("--agent", "heartbeat:redis", "/var/lib/redis"),
        ("--agent", "heartbeat:mysql", "/var/lib/mysql"),
    ],
)
def test_database_on_the_own_disk_is_refused(lab: Lab, option: str, service: str, path: str) -> None:
    refused = quorate(lab, 1, "add", "db", option, service)
    assert (refused.returncode, f"disposable_paths={path}" in refused.stderr) == (2, True), refused.stderr
    assert "db" not in quorate_output(lab, 1, "group", "list")
    on_disk = quorate(lab, 1, "add", "db", option, service, "--disk", "/dev/sdz", "--mount-point", path, "--dry-run")
    is_volatile = "redis" in service  # Debian's configuration has no append-only file
    assert (bool(on_disk.returncode), "redis_not_durable" in on_disk.stderr) == (is_volatile, is_volatile), (
        on_disk.stderr
    )


def test_databases_from_before_the_check_wait_for_the_node_with_their_data(lab: Lab) -> None:
    for name, unit in (("sql", "mariadb"), ("cache", "redis-server")):
        quorate_output(lab, 1, "add", name, "--unit", unit, "--preferred", "node3", "disposable_paths=/")
        quorate_output(lab, 1, "resource", "set", f"{name}/server", "disposable_paths=")
    run(lab, 3, "mariadb -e 'create database shop; create table shop.sale select seq from shop.seq_1_to_100'; sync")
    until("both are found", lambda: len(findings(lab)) == 2, TIMEOUT_S)
    assert "in /var/lib/mysql," in findings(lab)["group.sql"]
    assert "in /var/lib/redis," in findings(lab)["group.cache"]

    lab.power_off(3)

    until("node3 is down", lambda: node_states(lab).get("node3") == "down", TIMEOUT_S)
    assert "node1 does not have the data of resource server" in quorate(lab, 1, "explain", "sql").stdout
    quorate_output(lab, 1, "resource", "set", "cache/server", "disposable_paths=/var/lib/redis")
    until("Redis runs elsewhere", lambda: state(lab, "cache") in {("online", "node1"), ("online", "node2")}, TIMEOUT_S)
    assert state(lab, "sql")[1] == "node3"
    lab.power_on(3)
    until("MariaDB is back", lambda: state(lab, "sql") == ("online", "node3"), TIMEOUT_S)
    check_nothing_lost(set(map(str, range(1, 101))) - set(run(lab, 3, "mariadb -Ne 'select * from shop.sale'").split()))
    assert list(findings(lab)) == ["group.sql"]
