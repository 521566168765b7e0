"""From installed machines to highly available services, with the commands that the help shows."""

from __future__ import annotations

import shlex
from collections.abc import Iterator

import pytest
from real_nodes.made_labs import node_states, quorate, quorate_output, shown, with_systemd
from real_nodes.under_watch import until

from quorate.lab import backends
from quorate.lab.cluster import Lab

pytestmark = [
    pytest.mark.root,
    pytest.mark.etcd,
    pytest.mark.soak,
    pytest.mark.needs("systemd", "ssh", "nginx", "postgresql", "ocf", "procps", "curl"),
]

KEY, KNOWN, ALLOWED = "/etc/ssh/lab_key", "/etc/ssh/lab_hosts", "/etc/ssh/lab_allowed"
LOSE_THE_JOIN = "case $SSH_ORIGINAL_COMMAND in *node?join*) kill -9 $PPID;; *) eval $SSH_ORIGINAL_COMMAND;; esac"
"""Runs the commands that arrive over ssh, but ends the connection instead of a join."""


@pytest.fixture(scope="module")
def lab() -> Iterator[Lab]:
    """Four machines with systemd, and without a cluster."""
    with with_systemd("first-use", 4) as made:
        yield made


def shell(lab: Lab, machine: str | int, command: str) -> str:
    done = backends.run(lab.backend, lab.machine(machine), ("sh", "-c", command), timeout_s=120.0, capture=True)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def write(lab: Lab, machine: int, path: str, text: str) -> None:
    shell(lab, machine, f"printf %s {shlex.quote(text)} >{path}")


def start_ssh_servers(lab: Lab) -> None:
    """Let node1 find the other machines by name. They do not know its key yet, and it does not know theirs."""
    machines = lab.plan.node_machines
    names = "".join(f"Host {one.name}\nHostName {one.networks[0].address(one.host)}\n" for one in machines)
    write(lab, 1, "/etc/ssh/ssh_config.d/lab.conf", f"IdentityFile {KEY}\nUserKnownHostsFile {KNOWN}\n{names}")
    shell(lab, 1, f"ssh-keygen -q -t ed25519 -N '' -f {KEY}")
    for node in (2, 3):
        write(lab, node, "/etc/ssh/sshd_config.d/lab.conf", f"AuthorizedKeysFile {ALLOWED}\n")
        shell(lab, node, "systemctl start ssh")


def create(lab: Lab, answer: str = "yes", hosts: str = "root@node1 root@node2 root@node3") -> tuple[int, str]:
    """Run the command on node1. Return its exit status and all that it prints."""
    command = f"echo {answer} | quorate cluster create alpha {hosts} --client-network front=10.77.9.0/24 2>&1"
    done = backends.run(lab.backend, lab.machine(1), ("sh", "-c", command), timeout_s=300.0, capture=True)
    print(done.stdout)
    return done.returncode, done.stdout


def test_machine_that_ssh_does_not_reach_is_named_with_the_cause_and_the_remedy(lab: Lab) -> None:
    def refused(cause: str, remedy: str, hosts: str = "root@node1 root@node2 root@node3") -> None:
        status, said = create(lab, hosts=hosts)
        assert (status, cause in said, remedy in said) == (2, True, True), said
        assert "not configured" in quorate_output(lab, 1, "node", "state")

    start_ssh_servers(lab)
    refused("Host key verification failed", "log in once by hand")
    shell(lab, 1, "for node in node2 node3; do ssh -o BatchMode=yes -o StrictHostKeyChecking=accept-new $node; done; :")
    refused("Permission denied", "ssh-copy-id root@node2")
    for node in (2, 3):
        write(lab, node, ALLOWED, shell(lab, 1, f"cat {KEY}.pub"))
    refused("Could not resolve hostname nod3", "correct the name", "root@node1 root@node2 root@nod3")
    refused("Connection refused", "systemctl start ssh", "root@node1 root@node2 root@node4")


def test_one_command_makes_a_cluster_and_goes_on_after_an_interruption(lab: Lab) -> None:
    assert "setup_not_confirmed" in create(lab, "no")[1]
    assert "not configured" in quorate_output(lab, 1, "node", "state")
    key = shell(lab, 1, f"cat {KEY}.pub")
    write(lab, 3, ALLOWED, f'command="{LOSE_THE_JOIN}" {key}')
    status, said = create(lab)
    assert (status, "closed by remote host" in said) == (1, True), said
    write(lab, 3, ALLOWED, key)
    assert "cluster alpha runs on node1, node2, node3" in create(lab)[1]
    assert quorate(lab, 2, "status", "--check").returncode == 0


def test_line_that_token_create_prints_makes_a_node(lab: Lab) -> None:
    shell(lab, 4, quorate_output(lab, 2, "token", "create").splitlines()[-1].replace("sudo ", ""))
    until("the node is up", lambda: node_states(lab).get("node4") == "up")


def test_nginx_and_postgresql_are_highly_available_with_one_command_each(lab: Lab) -> None:
    for node in range(1, 5):
        shell(lab, node, "mkdir -p /var/log/nginx")
    print(
        quorate_output(lab, 1, "add", "web", "--unit", "nginx", "--address", "10.77.9.100/24", "--preferred", "node2")
    )
    for wrong in ("10.66.0.5/24", "10.77.9.255"):
        refused = quorate(lab, 1, "add", "db", "--postgresql", "--address", wrong)
        print(refused.stderr)
        assert refused.returncode == 2
    added = quorate_output(lab, 1, "add", "db", "--postgresql", "--address", "10.77.9.101/24", "--preferred", "node3")
    print(added)
    (login,) = (line for line in added.splitlines() if "psql" in line)
    assert "42" in shell(lab, 3, f"{login.replace('sudo -u postgres', 'runuser -u postgres --')} -c 'SELECT 6 * 7'")
    began = shell(lab, 2, "systemctl show nginx --property MainPID")
    quorate_output(lab, 1, "resource", "restart", "web/address", "--wait")
    quorate_output(lab, 1, "group", "restart", "db", "--wait")
    quorate_output(lab, 1, "group", "start", "web", "--wait")
    assert shell(lab, 2, "systemctl show nginx --property MainPID") not in {began, "MainPID=0\n"}
    assert (shown(lab, "resource", "show", "web/server")["restarts"], shown(lab, "group", "show", "web")["owner"]) == (
        0,
        "node2",
    )
    print(quorate_output(lab, 2, "drill", "kill", "node2", "--wait"))  # the command outlives the node that it asks
    log = quorate(lab, 4, "logs", "web/server")
    assert log.returncode == 0, log.stderr
    started_on = {line.split()[2] for line in log.stdout.splitlines() if "Started nginx" in line}
    assert len(started_on) == 2, log.stderr + log.stdout
    assert "ready to accept" in quorate_output(lab, 4, "logs", "db/server", "-n", "500")


def test_mistake_in_the_configuration_of_a_unit_is_found_from_status_and_log(lab: Lab) -> None:
    for node in range(1, 5):
        shell(lab, node, "echo 'lisen 80;' >/etc/nginx/conf.d/wrong.conf")
    failed = quorate(lab, 1, "group", "restart", "web", "--wait", "--timeout", "2min")
    print(failed.stderr, quorate_output(lab, 1, "status"), quorate_output(lab, 1, "logs", "web/server", "-n", "8"))
    assert failed.returncode == 1
    assert quorate(lab, 1, "status", "--check").returncode in {1, 2}
    # The group still tries the other nodes. The status has no cause until the next owner has reported.
    until("the status has the cause", lambda: 'unknown directive "lisen"' in quorate_output(lab, 1, "status"), 60)
    assert 'unknown directive "lisen"' in quorate_output(lab, 1, "logs", "web/server")
