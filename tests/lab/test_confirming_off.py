"""An operator confirms that a real node is off: refused if the node is alive; otherwise the takeover begins."""

from __future__ import annotations

import json
import subprocess
from collections.abc import Iterator

import pytest
from real_nodes.made_labs import on_loopback
from real_nodes.under_watch import read_lease, until

from quorate.lab import backends
from quorate.lab.cluster import Lab
from quorate.lab.scenario import CLI_ARGV
from quorate.runtime.clock import boot_time_s

pytestmark = pytest.mark.etcd

TIMEOUT_S = 60.0
LEASE_S = 120
"""Longer than the test takes. Once its lease has expired, a lost node is declared down without `confirm-off`."""


@pytest.fixture(scope="module")
def lab() -> Iterator[Lab]:
    """Three nodes that vote, with the profile `wide`, which has the longest waits."""
    with on_loopback("d-confirming", 3, "wide") as made:
        made.bootstrap(lambda _: None, CLI_ARGV).bring_up()
        yield made


def quorate(lab: Lab, *words: str, reads: str = "") -> subprocess.CompletedProcess[str]:
    script = ("sh", "-c", 'printf %s "$0" | "$@"', reads, *CLI_ARGV, *words)
    return backends.run(lab.backend, lab.machine(1), script, timeout_s=TIMEOUT_S, capture=True)


def shown(lab: Lab, name: str) -> dict[str, object]:
    done = quorate(lab, "node", "show", name, "--json")
    found: dict[str, object] = json.loads(done.stdout) if done.returncode == 0 else {}
    return found


@pytest.mark.soak
def test_confirm_off_is_refused_for_a_live_node_and_declares_a_lost_node_down(lab: Lab) -> None:
    until("all vote", lambda: all(shown(lab, f"node{n}").get("voter") for n in (1, 2, 3)), TIMEOUT_S)
    refused = quorate(lab, "node", "confirm-off", "node3", "--yes", "--json")
    assert refused.returncode == 2, refused.stderr
    assert {p["code"] for p in json.loads(refused.stdout)["problems"]} == {"node_not_suspected", "node_is_heard"}

    assert quorate(lab, "cluster", "set", f"lease_ms={1000 * LEASE_S}").returncode == 0
    until("the lease is long", lambda: read_lease(lab, "node3").lease_until_s > boot_time_s() + LEASE_S / 2, TIMEOUT_S)
    lab.power_off(3)
    until("node3 is suspected", lambda: bool(shown(lab, "node3").get("suspected")), TIMEOUT_S)
    wrong = quorate(lab, "node", "confirm-off", "node3", reads="node2\n")
    assert wrong.returncode == 2
    assert "name_differs" in wrong.stderr
    done = quorate(lab, "node", "confirm-off", "node3", "--reason", "plug pulled", "--wait", reads="node3\n")
    assert done.returncode == 0, done.stderr
    after = shown(lab, "node3")
    assert (after["state"], after["proof"]) == ("down", "confirmed")
    assert "plug pulled" in str(after["attestation"])
    again = quorate(lab, "node", "confirm-off", "node3", "--yes")
    assert "no change needed" in again.stdout
