"""From installed machines to highly available services, with the commands that the help shows."""

from __future__ import annotations

import shlex
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
from real_nodes.made_labs import node_states, quorate, quorate_output, shown, with_systemd
from real_nodes.under_watch import until

from quorate.lab import backends
from quorate.lab.cluster import Lab
from quorate.lab.commands import PROGRAM

pytestmark = [pytest.mark.root, pytest.mark.etcd, pytest.mark.soak, pytest.mark.timeout(400)]

HOSTS = ("root@node1", "root@node2", "root@node3")


@pytest.fixture(scope="module")
def lab() -> Iterator[Lab]:
    """Four machines with systemd, and without a cluster."""
    with with_systemd("first-use", 4) as made:
        yield made


def shell(lab: Lab, machine: str | int, command: str) -> str:
    done = backends.run(lab.backend, lab.machine(machine), ("sh", "-c", command), limit_s=120.0, capture=True)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def stand_in_for_ssh(lab: Lab, path: Path, *, loses: str = "") -> str:
    """Return a program that runs commands on the machines as ssh would. It fails for commands that contain `loses`."""
    cases = (
        f'*{one.name}) exec {shlex.join(lab.backend.command(one, ("sh", "-c")))} "$*";;'
        for one in lab.plan.node_machines
    )
    lost = f'case "$host $*" in *"{loses}"*) echo Connection closed >&2; exit 255;; esac' if loses else ""
    path.write_text("\n".join(("#!/bin/sh", "host=$1; shift 2", lost, "case $host in", *cases, "esac", "")))
    path.chmod(0o755)
    return str(path)


def create(ssh: str, answer: str) -> subprocess.CompletedProcess[str]:
    words = (*PROGRAM, "cluster", "create", "alpha", *HOSTS, "--client-network", "front=10.77.9.0/24", "--ssh", ssh)
    return subprocess.run(words, input=answer, capture_output=True, text=True, check=False)


def test_one_command_makes_a_cluster_and_goes_on_after_an_interruption(lab: Lab, tmp_path: Path) -> None:
    ssh = stand_in_for_ssh(lab, tmp_path / "ssh", loses="node3 quorate node join")
    assert "setup_not_confirmed" in create(ssh, "no\n").stderr
    assert "not configured" in quorate_output(lab, 1, "node", "state")
    interrupted = create(ssh, "yes\n")
    assert (interrupted.returncode, "Connection closed" in interrupted.stderr) == (1, True), interrupted.stderr
    done = create(stand_in_for_ssh(lab, tmp_path / "ssh"), "yes\n")
    print(interrupted.stderr, done.stderr, done.stdout, sep="\n")
    assert "cluster alpha runs on node1, node2, node3" in done.stdout, done.stderr
    assert quorate(lab, 2, "status", "--check").returncode == 0


def test_line_that_token_create_prints_makes_a_node(lab: Lab) -> None:
    shell(lab, 4, quorate_output(lab, 2, "token", "create").splitlines()[-1].replace("sudo ", ""))
    until("the node is up", lambda: node_states(lab).get("node4") == "up")


def test_nginx_and_postgresql_are_highly_available_with_one_command_each(lab: Lab) -> None:
    for node in range(1, 5):
        shell(lab, node, "systemctl unmask nginx; mkdir -p /var/log/nginx")
    print(
        quorate_output(lab, 1, "add", "web", "--unit", "nginx", "--address", "10.77.9.100/24", "--preferred", "node2")
    )
    print(quorate_output(lab, 1, "add", "db", "--postgresql", "--address", "10.77.9.101/24", "--preferred", "node3"))
    began = shell(lab, 2, "systemctl show nginx --property MainPID")
    quorate_output(lab, 1, "resource", "restart", "web/address", "--wait")
    quorate_output(lab, 1, "group", "restart", "db", "--wait")
    quorate_output(lab, 1, "group", "start", "web", "--wait")
    assert shell(lab, 2, "systemctl show nginx --property MainPID") not in {began, "MainPID=0\n"}
    assert (shown(lab, "resource", "show", "web/server")["restarts"], shown(lab, "group", "show", "web")["owner"]) == (
        0,
        "node2",
    )
    print(quorate_output(lab, 1, "drill", "kill", "node2", "--wait"))
    log = quorate_output(lab, 4, "logs", "web/server")
    assert len({line.split()[2] for line in log.splitlines() if "Started nginx" in line}) == 2, log
    assert "ready to accept" in quorate_output(lab, 4, "logs", "db/server", "-n", "500")


def test_mistake_in_the_configuration_of_a_unit_is_found_from_status_and_log(lab: Lab) -> None:
    for node in range(1, 5):
        shell(lab, node, "echo 'lisen 80;' >/etc/nginx/conf.d/wrong.conf")
    failed = quorate(lab, 1, "group", "restart", "web", "--wait", "--timeout", "2min")
    print(failed.stderr, quorate_output(lab, 1, "status"), quorate_output(lab, 1, "logs", "web/server", "-n", "8"))
    assert failed.returncode == 1
    assert quorate(lab, 1, "status", "--check").returncode in {1, 2}
    assert 'unknown directive "lisen"' in quorate_output(lab, 1, "status")
    assert 'unknown directive "lisen"' in quorate_output(lab, 1, "logs", "web/server")
