"""No acknowledged write is lost when one node or all nodes lose power under load (promise 2).

The disks of the nodes drop what was not synced. The record of the client is on this computer, and loses nothing.
"""

from __future__ import annotations

import sys
from pathlib import Path

import pytest
from promises import FINDINGS, check_nothing_lost
from real_nodes import store_prober
from real_nodes.made_labs import namespaced, sync_disk, voters_up, wrap_etcd
from real_nodes.under_watch import until

from quorate.lab import backends
from quorate.lab.cluster import Lab
from quorate.lab.scenario import CLI_ARGV

pytestmark = [pytest.mark.root, pytest.mark.etcd, pytest.mark.soak]

TIMEOUT_S = 60.0
WRITES = 100


def lose_power_during_writes(lab: Lab, *nodes: int) -> Path:
    """Switch nodes off while a client on the last of them writes, and on again. Return the record of the client."""
    record = lab.directory / f"lost-{'-'.join(map(str, nodes))}"
    words = (sys.executable, store_prober.__file__, str(record), str(10 * TIMEOUT_S))
    backends.start(lab.backend, lab.machine(nodes[-1]), words, record.with_suffix(".log"))
    until("the client writes", lambda: record.exists() and record.read_text().count("\n") > WRITES, TIMEOUT_S)
    for node in nodes:
        lab.power_off(node)
    for node in nodes:
        lab.power_on(node, CLI_ARGV)
    return record


def missing(lab: Lab, record: Path) -> list[str]:
    """Return the acknowledged writes that the store lacks, as soon as it responds."""
    words, found = (sys.executable, store_prober.__file__, str(record), "missing"), list[str]()

    def is_answered() -> bool:
        done = backends.run(lab.backend, lab.machine(1), words, timeout_s=TIMEOUT_S, capture=True)
        found[:] = done.stdout.split()
        return done.returncode == 0

    until("the database answers", is_answered, TIMEOUT_S)
    return found


def test_every_acknowledged_write_survives_a_power_loss_of_one_and_of_all_nodes() -> None:
    with namespaced("d-power") as scenario:
        scenario.allow_repeated_failures()  # the same nodes fail many times within minutes
        for nodes in ((1, 2, 3), (1,), (2,), (3,)):
            check_nothing_lost(missing(scenario.lab, lose_power_during_writes(scenario.lab, *nodes)))
            until("all nodes vote", lambda: scenario.has_voters_up(3), TIMEOUT_S)


def test_returning_voter_joins_only_when_its_etcd_member_runs(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    is_slow, has_started = tmp_path / "is-slow", tmp_path / "has-started"
    delay = f'case "$1" in --name=*) test -e {is_slow} && sleep 2 && touch {has_started};; esac'
    wrap_etcd(tmp_path, monkeypatch, delay)
    with namespaced("d-late-member") as scenario:
        scenario.lab.power_off(3)
        until("node3 is down", lambda: scenario.has_voters_up(2), TIMEOUT_S)
        is_slow.touch()
        scenario.lab.power_on(3, CLI_ARGV)
        until("the status counts its vote", lambda: len(voters_up(scenario.lab)) == 3, TIMEOUT_S)
        assert has_started.exists()


def test_checker_notices_a_store_that_does_not_sync(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    wrap_etcd(tmp_path, monkeypatch, "export ETCD_UNSAFE_NO_FSYNC=true")
    monkeypatch.delenv(FINDINGS, raising=False)  # this loss is on purpose
    with namespaced("d-no-fsync", 1) as scenario:
        sync_disk(scenario.lab, 1)  # otherwise, the whole store would be lost, and could not be queried
        lost = missing(scenario.lab, lose_power_during_writes(scenario.lab, 1))
    with pytest.raises(AssertionError, match="acknowledged changes were lost"):
        check_nothing_lost(lost)
