"""The cluster's own address on real nodes: clients reach the cluster there, with one certificate, wherever it is."""

from __future__ import annotations

import json
import sys
from pathlib import Path

import pytest
from real_nodes.under_watch import Cluster, under_watch

from quorate.lab.scenario import VIRTUAL_IP as SERVICE_ADDRESS
from quorate.runtime.command_lines import python_module_argv

pytestmark = [pytest.mark.root, pytest.mark.etcd, pytest.mark.needs("curl")]

ADDRESS = "10.77.9.200"
PREVIOUS_ADDRESS = "10.77.9.201"
PROBED_DURING_COMMAND = """
import contextlib, socket, subprocess, sys
packets = socket.socket(socket.AF_PACKET, socket.SOCK_RAW | socket.SOCK_NONBLOCK, socket.htons(0x0806))
subprocess.run(sys.argv[1:], stdout=subprocess.DEVNULL)
with contextlib.suppress(BlockingIOError):
    while frame := packets.recv(128):
        if frame[28:32] == bytes(4):
            print(socket.inet_ntoa(frame[38:42]))
"""
"""A program that prints each address for which another machine sends an ARP probe while a command runs."""


@pytest.fixture(scope="module")
def cluster(three_machines: Cluster) -> Cluster:
    """Three nodes, and a group of an address and a web server."""
    return three_machines


def test_client_of_the_cluster_address_reaches_another_node_after_a_cut(cluster: Cluster, tmp_path: Path) -> None:
    profiles = tmp_path / "quorate/profiles"
    profiles.mkdir(parents=True)
    profile = profiles / "lab"
    program = " ".join(python_module_argv("quorate"))

    def ask(command: str) -> str:
        """Run a command on the machine of a client. Return its output, or "" if it fails."""
        settings = f"XDG_CONFIG_HOME={tmp_path} QUORATE_PROFILE=lab QUORATE_ENDPOINT=https://{ADDRESS}:7400"
        return cluster.execute("client", "sh", "-c", f"env {settings} {command} || true")

    def answered_by() -> str:
        answer = ask(f"{program} status --json")
        return str(json.loads(answer)["as_of"]["answered_by"]) if '"as_of"' in answer else ""

    def quorate(command: str) -> None:
        cluster.scenario.cli("node3", *command.split())

    with under_watch(cluster):
        quorate(f"cluster set address={PREVIOUS_ADDRESS} --wait")
        quorate("group delete --stop cluster --yes")
        quorate(f"cluster set address={PREVIOUS_ADDRESS} --wait")  # the group has its previous id again
        quorate(f"cluster set address={ADDRESS} --wait")
        quorate(f"user certificate ann --role viewer --directory {profile}")
        cluster.scenario.wait_until("the client is answered", lambda: bool(answered_by()))
        owner = answered_by()
        files = f"--cacert {profile}/node-ca.pem --cert {profile}/client.pem --key {profile}/client.key"
        fetched = f"curl --silent {files} https://{ADDRESS}:7400/v1/me"
        assert '"name":"ann"' in ask(fetched), "every program can check the certificate"
        cluster.lab.partition(owner, "others")
        cluster.scenario.wait_until("another node responds", lambda: answered_by() not in {owner, ""})
        assert '"name":"ann"' in ask(fetched)
        assert ADDRESS not in cluster.execute(owner, "ip", "address")
        cluster.lab.heal()
        cluster.until_state(owner, "up", cluster.others(owner)[0])
        quorate("group delete --stop cluster --yes")


def test_validation_does_not_probe_virtual_ips_because_their_next_owner_would_fail(cluster: Cluster) -> None:
    """Every viewer can ask for a validation, also again and again while a group moves."""
    owner = cluster.scenario.owner()
    words = (sys.executable, "-c", PROBED_DURING_COMMAND, *python_module_argv("quorate", "validate"))

    def probes_virtual_ip() -> bool:
        probed = set(cluster.execute(cluster.others(owner.name)[0], *words).split())
        assert f"{SERVICE_ADDRESS.rpartition('.')[0]}.{owner.number}" in probed, "the node's own address is checked"
        return SERVICE_ADDRESS in probed

    # The owner's readiness check probes the address once after a move. A validation would do that each time.
    assert not all(probes_virtual_ip() for _ in range(3))


@pytest.mark.shows("cloud_address", "probe_port")
def test_routed_address_and_probe_port_move_although_the_cloud_fails(cluster: Cluster) -> None:
    def places() -> list[tuple[bool, bool]]:
        found = (cluster.execute(node, "sh", "-c", "ip address show lo; ss -Hltn") for node in ("node1", "node3"))
        return [(" 192.0.2.10/32 " in text, ":61000 " in text) for text in found]

    def quorate(command: str) -> str:
        return cluster.scenario.cli("node3", *command.split())

    cloud = "--cloud command --cloud-command /bin/false"
    quorate(f"add front --address 192.0.2.10 --probe-port 61000 {cloud} --preferred node1 --no-start")
    quorate("resource set front/cloud start_wait_ms=100 command_line@node3=/bin/true")
    quorate("group start front --wait")
    assert places() == [(True, True), (False, False)]
    cluster.scenario.wait_until(
        "the error is shown", lambda: "/bin/false exited" in quorate("explain resource front/cloud")
    )
    quorate("group move front --to node3 --wait")
    assert places() == [(False, False), (True, True)]
    cluster.scenario.wait_until(
        "node3 uses its own value", lambda: "inside" not in quorate("explain resource front/cloud")
    )
    quorate("group stop front --wait")
    quorate("group delete --stop front --yes")
