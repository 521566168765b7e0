"""Eviction on real nodes with a real etcd: of a node that never started, of a dead one, and of one that is up.

Each test can run alone. The first one needs three new nodes, and the last one leaves only one.
"""

from __future__ import annotations

import json
import socket
import ssl
import subprocess
from pathlib import Path

import pytest
from real_nodes.made_labs import A_PROGRAM, node_states, quorate, quorate_output, run_program, shown, voters_up
from real_nodes.under_watch import until

from quorate.adapters import pki
from quorate.files import key_names
from quorate.lab import backends
from quorate.lab.cluster import Lab
from quorate.lab.scenario import CLI_ARGV
from quorate.node.config.paths import FilePaths
from quorate.resource_host.facilities.start_markers import StartMarkerStore
from quorate.wire.host_channel import Open

pytestmark = pytest.mark.etcd

TIMEOUT_S = 60.0
REFUSALS = {"SSLV3_ALERT_BAD_CERTIFICATE", "TLSV1_ALERT_UNKNOWN_CA"}


@pytest.fixture(scope="module")
def lab(three_nodes: Lab) -> Lab:
    """Three nodes that vote. After the last test one node is left."""
    return three_nodes


def refused(lab: Lab, number: int, *words: str) -> str:
    done = quorate(lab, number, *words)
    assert done.returncode == 2, done.stdout + done.stderr
    return done.stderr


def until_voting(lab: Lab, *names: str, asked: int = 1) -> None:
    until(f"{names} vote", lambda: voters_up(lab, asked) == list(names), TIMEOUT_S)


def root(lab: Lab, number: int) -> Path:
    return lab.directory / f"node{number}" / "root"


def join(lab: Lab, number: int, asked: int, name: str = "") -> None:
    token = quorate_output(lab, asked, "token", "create", "--quiet").split()[-1]
    address = f"a={lab.machine(number).loopback_address}/8"
    quorate_output(lab, number, "node", "join", token, "--node-name", name or f"node{number}", "--network", address)


def ended(lab: Lab, number: int) -> bool:
    return not lab.backend.processes(lab.machine(number)) and not (root(lab, number) / "var/lib/quorate").exists()


def without_node3(lab: Lab) -> None:
    """Evict node3 unless an earlier test has done so. Wait until a machine can join."""
    quorate_output(lab, 1, "cluster", "set", "AddEvictDelay=0")
    if "node3" in node_states(lab, 1):
        quorate_output(lab, 1, "node", "evict", "node3", "--wait")
    until("the machine has stepped aside", lambda: ended(lab, 3), TIMEOUT_S)

    def has_new_keys() -> bool:
        status = shown(lab, "status")
        return bool(status) and "keys_being_replaced" not in str(status["problems"])

    until("the keys are replaced", has_new_keys, TIMEOUT_S)  # two voters have no majority while one of them restarts


def accepted(lab: Lab, number: int) -> str:
    """Return the CAs that the etcd member of a node accepts."""
    return (root(lab, number) / "var/lib/quorate/pki/node-ca.pem").read_text()


def opens_database(lab: Lab, number: int, certificate: Path, key: Path) -> list[bool | None]:
    """Return whether the etcd member of a node accepts this certificate: from a client, and from a member.

    Only a TLS alert is a refusal. None means that there is no response, for example because etcd restarts.
    """
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    context.load_cert_chain(certificate, key)
    found: list[bool | None] = []
    for port in (7402, 7403):
        address = (lab.machine(number).loopback_address, port)
        try:
            with socket.create_connection(address, timeout=10) as connection, context.wrap_socket(connection) as server:
                server.sendall(b"GET /version HTTP/1.1\r\nHost: store\r\nConnection: close\r\n\r\n")
                found.append(server.recv(12) == b"HTTP/1.1 200" or None)
        except OSError as problem:
            found.append(False if getattr(problem, "reason", "") in REFUSALS else None)
    return found


def sign_as(lab: Lab, number: int, directory: Path) -> tuple[Path, Path]:
    """Sign a certificate for node 1 with the CA on a machine; return the certificate and its key."""
    place = root(lab, number) / "var/lib/quorate/pki"
    authority, made = pki.load_ca(place, key_names.NODE_CA_CERT_FILE, key_names.NODE_CA_KEY_FILE), pki.generate_key()
    files = directory / "forged.pem", directory / "forged.key"
    files[0].write_bytes(pki.issue_node_certificate(authority, pki.create_csr(made, "node1"), "node1", ["127.0.0.1"]))
    files[1].write_bytes(made)
    return files


def kept(lab: Lab, number: int) -> list[str]:
    return sorted(path.name for path in (root(lab, number) / "var/lib").iterdir())


def test_evicted_node_that_is_up_moves_its_groups_away_and_leaves_the_cluster(lab: Lab) -> None:
    quorate_output(lab, 1, "group", "create", "app", "--preferred", "node3,node2")
    quorate_output(
        *(lab, 1, "resource", "create", "sleeper", "--group", "app", *A_PROGRAM),
        *("--set", "command_line=/bin/sleep 86397.5", "--possible-owner", "node3"),
    )
    quorate_output(lab, 1, "group", "start", "app", "--wait")
    told = refused(lab, 1, "node", "evict", "node3")
    assert "group_stays" in told
    assert "resource_without_owner" in told
    assert node_states(lab, 1) == {"node1": "up", "node2": "up", "node3": "up"}, "nothing was changed"
    quorate_output(lab, 1, "resource", "set", "sleeper", "--possible-owner", "any")
    quorate_output(lab, 2, "node", "evict", "node3", "--wait", "--reason", "sold")
    assert node_states(lab, 1) == {"node1": "up", "node2": "up"}
    group = json.loads(quorate_output(lab, 1, "group", "show", "app", "--json"))
    assert (group["state"], group["owner"], group["preferred_owners"]) == ("online", "node2", ["node2"])
    until("the machine has stepped aside", lambda: ended(lab, 3), TIMEOUT_S)
    (name,) = kept(lab, 3)
    assert name == "quorate.retired-node-3"
    started = quorate(lab, 3, "node", "run")
    assert started.returncode == 4
    assert name in (started.stdout + started.stderr), "it says that it was a node, and where everything is kept"
    token = quorate_output(lab, 1, "token", "create", "--quiet").split()[-1]
    address = f"a={lab.machine(3).loopback_address}/8"
    words = (*CLI_ARGV, "node", "join", token, "--node-name", "node3", "--network", address)
    with pytest.raises(subprocess.TimeoutExpired) as waited:
        backends.run(lab.backend, lab.machine(3), words, timeout_s=3.0, capture=True)
    assert b"the next machine can join in" in (waited.value.stderr or b"")


def test_node_that_joined_and_never_started_can_be_evicted(lab: Lab) -> None:
    without_node3(lab)
    join(lab, 3, 1)
    assert node_states(lab, 1)["node3"] == "down"
    number = shown(lab, "node", "show", "node3")["number"]
    assert number > 3, "the numbers of the first three nodes are never used again"
    quorate_output(lab, 1, "node", "evict", "node3", "--wait")
    assert node_states(lab, 1).keys() == {"node1", "node2"}
    ran = quorate(lab, 3, "node", "run")  # the node learns of its eviction, reports it and exits
    assert ran.returncode == 0
    assert "not a node any more" in ran.stderr
    assert f"quorate.retired-node-{number}" in kept(lab, 3)


def leave_link_of_an_agent(machine: Path, scratch: Path) -> Path:
    """Create what the agent `symlink` leaves after a power loss: its link, and the marker of its start."""
    link = machine / "link"
    link.symlink_to("/etc/hostname")
    spec = Open("r", "ocf:heartbeat:symlink", "link", {"link": str(link), "target": "/etc/hostname"})
    StartMarkerStore(FilePaths(machine).start_markers, scratch, "shared").write(spec, 1, changes_more=True)
    return link


@pytest.mark.soak
@pytest.mark.needs("ocf")
def test_evicted_lost_node_loses_its_vote_and_keys_and_leaves_when_it_returns(lab: Lab, tmp_path: Path) -> None:
    if "node3" not in node_states(lab, 1):
        without_node3(lab)
        join(lab, 3, 1)
        lab.bootstrap(lambda _: None, CLI_ARGV).run(lab.machine(3))
    until_voting(lab, "node1", "node2", "node3")
    forged = sign_as(lab, 3, tmp_path)
    assert opens_database(lab, 1, *forged) == [True, True], "whoever has a node's keys can sign for any node"
    lab.power_off(3)
    until("node3 is down", lambda: node_states(lab, 1)["node3"] == "down", TIMEOUT_S)
    assert "store_would_lose_majority" in refused(lab, 1, "node", "evict", "node2"), "one of two would be up"
    quorate_output(lab, 1, "node", "evict", "node3", "--wait", "--reason", "burnt")
    until_voting(lab, "node1", "node2")
    previous = (root(lab, 3) / "var/lib/quorate/pki/node-ca.pem").read_text()
    until(
        "the keys that the machine has are refused",
        lambda: previous not in accepted(lab, 1) + accepted(lab, 2),
        TIMEOUT_S,
    )
    for number in (1, 2):
        until(
            "its certificates open nothing",
            lambda n=number: opens_database(lab, n, *forged) == [False] * 2,
            TIMEOUT_S,
        )
    status = json.loads(quorate_output(lab, 1, "status", "--json"))
    assert status["store"]["voters"] == ["node1", "node2"]
    link = leave_link_of_an_agent(root(lab, 3), tmp_path)
    lab.power_on(3, CLI_ARGV)
    until("the machine has stepped aside", lambda: ended(lab, 3), TIMEOUT_S)
    assert not link.is_symlink()
    assert node_states(lab, 1) == {"node1": "up", "node2": "up"}
    log = (root(lab, 3) / "var/log/quorate/service.log").read_text()
    assert "was evicted from cluster" in log
    assert "(burnt)" in log


@pytest.mark.soak
def test_coordinator_can_be_evicted_but_the_last_node_cannot(lab: Lab) -> None:
    without_node3(lab)
    run_program(lab, "kept", "/bin/sleep 86393.5", "--preferred", "node1", resource="kept")
    quorate_output(lab, 1, "node", "evict", "node1", "--wait")  # node1 is the coordinator, and evicts itself
    assert node_states(lab, 2) == {"node2": "up"}
    until("the machine has stepped aside", lambda: ended(lab, 1), TIMEOUT_S)
    group = json.loads(quorate_output(lab, 2, "group", "show", "kept", "--json"))
    assert (group["state"], group["owner"]) == ("online", "node2")
    assert "last_node" in refused(lab, 2, "node", "evict", "node2", "--force")
    until_voting(lab, "node2", asked=2)
