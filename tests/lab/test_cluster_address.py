"""The cluster's own address on real nodes: clients reach the cluster there, with one certificate, wherever it is."""

from __future__ import annotations

import json
from pathlib import Path

import pytest
from real_nodes.under_watch import Cluster, under_watch

from quorate.runtime.own_programs import python_module

pytestmark = [pytest.mark.root, pytest.mark.etcd]

ADDRESS = "10.77.9.200"
FORMER_ADDRESS = "10.77.9.201"


@pytest.fixture(scope="module")
def cluster(three_machines: Cluster) -> Cluster:
    """Three nodes, and a group of an address and a web server."""
    return three_machines


@pytest.mark.conformance("AP-02")
def test_client_of_the_cluster_address_reaches_another_node_after_a_cut(cluster: Cluster, tmp_path: Path) -> None:
    profiles = tmp_path / "quorate/profiles"
    profiles.mkdir(parents=True)
    profile = profiles / "lab"
    program = " ".join(python_module("quorate"))

    def ask(command: str) -> str:
        """Run a command on the machine of a client. Return its output, or "" if it fails."""
        settings = f"XDG_CONFIG_HOME={tmp_path} QUORATE_PROFILE=lab QUORATE_ENDPOINT=https://{ADDRESS}:7400"
        return cluster.execute("client", "sh", "-c", f"env {settings} {command} || true")

    def answered_by() -> str:
        answer = ask(f"{program} cluster status --json")
        return str(json.loads(answer)["as_of"]["answered_by"]) if '"as_of"' in answer else ""

    def quorate(command: str) -> None:
        cluster.scenario.cli("node3", *command.split())

    with under_watch(cluster):
        quorate(f"cluster set address={FORMER_ADDRESS} --wait")
        quorate("group destroy cluster --yes")
        quorate(f"cluster set address={FORMER_ADDRESS} --wait")  # the group has its former id again
        quorate(f"cluster set address={ADDRESS} --wait")
        quorate(f"user certificate ann --role viewer --folder {profile}")
        cluster.scenario.until("the client is answered", lambda: bool(answered_by()))
        owner = answered_by()
        files = f"--cacert {profile}/node-ca.pem --cert {profile}/client.pem --key {profile}/client.key"
        fetched = f"curl --silent {files} https://{ADDRESS}:7400/v1/me"
        assert '"name":"ann"' in ask(fetched), "every program can check the certificate"
        cluster.lab.cut(owner, "others")
        cluster.scenario.until("another node answers", lambda: answered_by() not in {owner, ""})
        assert '"name":"ann"' in ask(fetched)
        assert ADDRESS not in cluster.execute(owner, "ip", "address")
        cluster.lab.heal()
        cluster.until_state(owner, "up", cluster.others(owner)[0])
        quorate("group destroy cluster --yes")
