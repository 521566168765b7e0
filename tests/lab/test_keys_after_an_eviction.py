"""After an eviction the cluster replaces its shared keys. A node that was off then, and an administrator, can connect
again without help.
"""

from __future__ import annotations

import os
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
from real_nodes.made_labs import on_loopback, quorate_output, voters_up
from real_nodes.under_watch import until

from quorate.lab.cluster import Lab
from quorate.lab.scenario import CLI_ARGV

pytestmark = [pytest.mark.etcd, pytest.mark.soak]

TIMEOUT_S = 90.0


@pytest.fixture(scope="module")
def lab() -> Iterator[Lab]:
    """Four nodes: a majority is left when one is evicted and another one is off."""
    with on_loopback("e-keys", 4) as made:
        made.bootstrap(lambda _: None, CLI_ARGV).bring_up()
        yield made


def from_outside(home: Path) -> int:
    """Request the status over the network with the certificate in this home directory, as outside the cluster."""
    environment = {"HOME": str(home), "PATH": os.environ["PATH"]}
    return subprocess.run((*CLI_ARGV, "status"), env=environment, capture_output=True, check=False).returncode


def test_node_that_was_off_and_administrator_reconnect_after_keys_are_replaced(lab: Lab, tmp_path: Path) -> None:
    until("four nodes vote", lambda: len(voters_up(lab)) == 4, TIMEOUT_S)
    profiles = tmp_path / ".config/quorate/profiles"
    profiles.mkdir(parents=True)
    quorate_output(
        lab, 1, "user", "certificate", "ann", "--role", "administrator", "--directory", str(profiles / "lab")
    )
    assert from_outside(tmp_path) == 0
    accepted = [lab.directory / f"node{n}/root/var/lib/quorate/pki/node-ca.pem" for n in (1, 2, 4)]
    previous = accepted[0].read_text()
    lab.power_off(2)
    until("node2 is missed", lambda: voters_up(lab) == ["node1", "node3", "node4"], TIMEOUT_S)
    quorate_output(lab, 1, "node", "evict", "node3", "--wait")
    until("node1 refuses the old keys", lambda: previous not in accepted[0].read_text(), TIMEOUT_S)
    until("node4 refuses the old keys", lambda: previous not in accepted[2].read_text(), TIMEOUT_S)
    assert previous in accepted[1].read_text(), "node2 was off"
    assert from_outside(tmp_path) == 0, "her certificate was signed with a key that is gone"
    lab.power_on(2, CLI_ARGV)
    until("node2 votes again", lambda: voters_up(lab) == ["node1", "node2", "node4"], TIMEOUT_S)
    assert previous not in accepted[1].read_text()
