"""Nodes in different subnets and sites: a real cluster on loopback, in which each pair has its own heartbeat settings.

The simulator tests lost connections between such pairs (`tests/sim/test_sites.py`). These tests cover routes
between subnets, which the kernel provides on loopback, and settings that change while the cluster runs.
"""

from __future__ import annotations

import json
import signal
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any, override

import pytest
from real_nodes.made_labs import on_loopback
from real_nodes.under_watch import until

from quorate.lab import backends
from quorate.lab.cluster import Lab
from quorate.lab.cluster_start import ClusterBootstrap
from quorate.lab.plan import Machine
from quorate.lab.scenario import CLI_ARGV

pytestmark = [pytest.mark.etcd, pytest.mark.soak]

TIMEOUT_S = 60.0


@dataclass(frozen=True, slots=True)
class Apart(ClusterBootstrap):
    """The last node is in its own subnet, and gives this network a name when it joins."""

    @override
    def _networks(self, machine: Machine) -> list[str]:
        name = "west" if machine.number == self.plan.nodes else "a"
        return ["--network", f"{name}={address(machine)}/26"]


def address(machine: Machine) -> str:
    """Return the address that every lab uses. The last node gets one outside the /26 of the others."""
    block, _, host = machine.loopback_address.rpartition(".")
    return f"{block}.{100 + int(host) if machine.number == 3 else host}"


@pytest.fixture(scope="module")
def lab() -> Iterator[Lab]:
    with on_loopback("d-apart", 3, "fast") as made:
        Apart(made.plan, made.backend, made.directory, lambda _: None, CLI_ARGV).bring_up()
        until("three nodes vote", lambda: len(shown(made, 1)["store"]["voters_up"]) == 3, TIMEOUT_S)
        yield made


def quorate(lab: Lab, number: int, *words: str) -> tuple[int, str, str]:
    done = backends.run(lab.backend, lab.machine(number), (*CLI_ARGV, *words), timeout_s=TIMEOUT_S, capture=True)
    return done.returncode, done.stdout, done.stderr


def good(lab: Lab, number: int, *words: str) -> Any:
    code, out, err = quorate(lab, number, *words, "--json")
    assert code == 0, err
    return json.loads(out)


def shown(lab: Lab, number: int) -> dict[str, Any]:
    code, out, _ = quorate(lab, number, "status", "--json")
    return json.loads(out) if code == 0 else {"store": {"voters_up": []}, "heartbeat_intervals": []}


def paces(lab: Lab) -> dict[str, tuple[int, int, list[str]]]:
    found = shown(lab, 1)["heartbeat_intervals"]
    return {pace["distance"]: (pace["heartbeat_ms"], pace["suspicion_ms"], pace["pairs"]) for pace in found}


def silence_limits(lab: Lab) -> dict[tuple[str, str], tuple[str, int]]:
    """Return the reach and the silence limit of each measured path, by receiver and sender."""
    paths = good(lab, 1, "network", "list", "--matrix")["paths"]
    return {(p["hearer"], p["sender"]): (p["distance"], p["silence_limit_ms"]) for p in paths if p["heard"]}


def test_each_pair_of_nodes_has_the_heartbeat_settings_of_its_subnets_and_sites(lab: Lab) -> None:
    apart = ["node1 - node3", "node2 - node3"]
    assert paces(lab)["cross_subnet"] == (50, 150, apart), "not set: as within a subnet"
    good(lab, 2, "cluster", "set", "CrossSubnetDelay=80", "CrossSubnetThreshold=5", "CrossSiteThreshold=10")
    assert paces(lab)["same_subnet"] == (50, 150, ["node1 - node2"])
    assert paces(lab)["cross_subnet"] == (80, 400, apart)
    good(lab, 1, "node", "set", "node2", "site=north")
    assert paces(lab)["cross_site"] == (50, 500, ["node1 - node2", "node2 - node3"])
    expected = {
        ("node1", "node2"): ("cross_site", 500),
        ("node2", "node3"): ("cross_site", 500),
        ("node3", "node1"): ("cross_subnet", 400),
    }
    until("every path is judged so", lambda: expected.items() <= silence_limits(lab).items(), TIMEOUT_S)
    assert [node["state"] for node in good(lab, 1, "node", "list")["nodes"]] == ["up", "up", "up"]
    assert good(lab, 1, "node", "show", "node2")["site"] == "north"


def test_frozen_node_at_another_site_is_declared_down_and_returns(lab: Lab) -> None:
    good(lab, 1, "cluster", "set", "cross_site_delay_ms=80", "cross_site_threshold=6")
    good(lab, 1, "node", "set", "node2", "site=north")
    victim = lab.backend.processes(lab.machine(2))
    backends.send_signal(victim, signal.SIGSTOP)
    try:
        until("node2 is down", lambda: state(lab, "node2") == "down", TIMEOUT_S)
    finally:
        backends.send_signal(victim, signal.SIGCONT)
    until("node2 is up again", lambda: state(lab, "node2") == "up", TIMEOUT_S)


def state(lab: Lab, name: str) -> str:
    code, out, _ = quorate(lab, 1, "node", "show", name, "--json")
    return str(json.loads(out)["state"]) if code == 0 else ""


def test_too_slow_heartbeats_and_a_site_name_with_a_space_are_refused(lab: Lab) -> None:
    code, _, err = quorate(lab, 1, "cluster", "set", "CrossSiteDelay=1000", "CrossSiteThreshold=20")
    assert code != 0
    assert "delay of at most 90 ms" in err
    assert "between sites" in err
    code, _, err = quorate(lab, 1, "node", "set", "node2", "site=two words")
    assert code != 0
    assert "name_form" in err
