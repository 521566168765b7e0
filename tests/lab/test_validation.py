"""Machines in namespaces are validated before they are nodes: a fault is found on its network, and in its direction."""

from __future__ import annotations

import asyncio
import json
import re
import subprocess
from pathlib import Path
from typing import Any

import pytest

from quorate.core.validation.networks import check_networks
from quorate.core.validation.report import build_report
from quorate.lab import backends
from quorate.lab.cluster import Lab, destroy_lab
from quorate.lab.plan import LAB_DIRECTORY_ENV_VAR
from quorate.lab.scenario import CLI_ARGV
from quorate.model.problems import Severity
from quorate.node.config.settings import Settings
from quorate.node.validation.initiator import measure_machines
from quorate.node.validation.session import open_command_session
from quorate.runtime.command_lines import python_module_argv

FIREWALL = """table inet firewall {
  chain arriving {
    type filter hook input priority 0
    ip saddr SENDER udp dport 7401 drop
  }
}"""
pytestmark = [pytest.mark.root, pytest.mark.etcd]


def block(lab: Lab, number: int, sender: str) -> None:
    """Let a machine drop the heartbeats from one address."""
    words = ("nft", FIREWALL.replace("SENDER", sender))
    blocked = backends.run(lab.backend, lab.machine(number), words, capture=True)
    assert blocked.returncode == 0, blocked.stderr


def validate_before_joining(lab: Lab, shared: Path) -> dict[str, Any]:
    """Create a cluster on the first machine, and validate the second one, which wants to join it. Return the report."""
    recipe, (node, new) = lab.bootstrap(lambda _: None, CLI_ARGV), lab.plan.node_machines
    recipe.create(node)
    recipe.run(node)
    recipe.run_with_retries(node, "status")
    block(lab, 1, "10.77.2.2")
    words = lab.backend.command(
        node, (*CLI_ARGV, "validate", "--join", "--wait-for", "1", "--storage", str(shared), "--json")
    )
    with subprocess.Popen(words, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as waiting:
        assert waiting.stderr is not None
        told = waiting.stderr.readline()
        took_part = backends.run(lab.backend, new, (*CLI_ARGV, *told.partition(": quorate ")[2].split()), capture=True)
        output, errors = waiting.communicate(timeout=60)
    assert took_part.returncode == 0, took_part.stderr
    assert output, told + errors
    found: dict[str, Any] = json.loads(output)
    return found


def test_machines_are_validated_before_they_are_members(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv(LAB_DIRECTORY_ENV_VAR, str(tmp_path / "lab"))
    try:
        lab = Lab.create("validation", 2, "fast", namespaces=True)
        block(lab, 2, "10.77.1.1")
        answer = python_module_argv("quorate", "validate", "--answer")
        openings = {
            machine.name: open_command_session(lab.backend.command(machine, answer))
            for machine in lab.plan.node_machines
        }
        said: list[str] = []
        report = build_report(asyncio.run(measure_machines(openings, Settings(), said.append)), "now")
        joining = validate_before_joining(lab, tmp_path)
    finally:
        destroy_lab(tmp_path / "lab")
    assert [machine.facts is not None and machine.facts.cluster for machine in report.machines] == ["", ""]
    lost = {(path.network, path.sender) for path in report.paths if path.received == 0}
    assert lost == {("10.77.1.0/24", "node1")}
    assert len({path.network for path in report.paths}) == 3
    (networks,) = (check for check in report.checks if check.area == "networks")
    assert [(problem.code, problem.where) for problem in networks.problems] == [
        ("validation_ports_blocked", "node.node2")
    ]
    assert len(said) == 2
    assert joining["cluster"] == "validation"
    lost = {(path["network"], path["sender"]) for path in joining["paths"] if path["received"] == 0}
    assert lost == {("10.77.1.0/24", "node1"), ("10.77.2.0/24", "node2")}
    new = next(machine["facts"] for machine in joining["machines"] if machine["name"] == "node2")
    assert new["storage"] == {str(tmp_path): ""}, "the printed command contains the path"
    assert not [one for check in joining["checks"] if check["area"] == "storage" for one in check["problems"]]
    assert joining["checks"][0]["found"].endswith("cluster validation would accept node2")


def test_fabric_addresses_are_tried_and_the_range_of_tailscale_is_avoided(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def on_second(*words: str) -> str:
        done = backends.run(lab.backend, lab.machine(2), words, capture=True)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def measure() -> tuple[str, list[str]]:
        answer = python_module_argv("quorate", "validate", "--answer")
        openings = {one.name: open_command_session(lab.backend.command(one, answer)) for one in lab.plan.node_machines}
        measured = asyncio.run(measure_machines(openings, Settings(), lambda _: None))
        errors = (one for one in check_networks(measured).problems if one.severity is Severity.ERROR)
        return measured.fabric_prefix, [one.what for one in errors]

    monkeypatch.setenv(LAB_DIRECTORY_ENV_VAR, str(tmp_path / "lab"))
    try:
        lab = Lab.create("fabric", 2, "fast", namespaces=True)
        on_second("nft", FIREWALL.replace("SENDER udp dport 7401", "100.64.0.0/10"))
        before = on_second("ip", "-4", "route", "show", "table", "all")
        prefix, errors = measure()
        assert on_second("ip", "-4", "route", "show", "table", "all") == before
        fabric = prefix.removesuffix("0/24")
        assert errors
        assert all(
            re.search(f"connection from {fabric}\\d+ to {fabric}\\d+:7402 failed: no response", one) for one in errors
        )
        on_second("ip", "link", "add", "tailscale0", "type", "veth")
        prefix, errors = measure()
        assert (prefix[:5], errors) == ("198.1", [])
        on_second("ip", "link", "delete", "tailscale0")
        joining = validate_before_joining(lab, tmp_path)
        token = lab.bootstrap(lambda _: None, CLI_ARGV).token(lab.machine(1))
        words = (*CLI_ARGV, "node", "join", token, "--node-name", "node2")
        joined = backends.run(lab.backend, lab.machine(2), words, capture=True)
        assert on_second("ip", "-4", "route", "show", "table", "all") == before
    finally:
        destroy_lab(tmp_path / "lab")
    assert joined.returncode == 1, joined.stdout
    assert re.search(r"connection from 100\.[\d.]+ to 100\.[\d.]+:7402 failed: no response", joined.stderr)
    codes = {(one["code"], one["where"]) for check in joining["checks"] for one in check["problems"]}
    assert ("validation_fabric_blocked", "node.node2") in codes
