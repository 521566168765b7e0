"""`quorate add` for clouds, load balancers and routed networks, and the properties that exclude each other."""

from __future__ import annotations

import json
import shlex
from pathlib import Path

from in_memory.command_line import CommandLine

from quorate.output.service_templates import equivalent_command

WEB = ("add", "web", "--program", "/bin/sleep 9", "user=nobody", "--no-start")


def resources(line: CommandLine) -> dict[str, tuple[str, dict[str, object], list[str]]]:
    found = json.loads(line.run("group", "show", "web", "--json"))["resources"]
    return {one["name"]: (one["depends_on"], one["properties"], one["secrets"]) for one in found}


def test_command_of_the_assistant_makes_a_routed_address_a_cloud_address_and_a_probe_port(line: CommandLine) -> None:
    answers = {"template": "program", "name": "web", "command_line": "/bin/sleep 9", "user": "nobody", "start": "no"}
    answers |= {"address": "192.0.2.10", "provider": "aws-route", "route_tables": "rtb-1, rtb-2", "probe_port": "61000"}
    line.run(*shlex.split(equivalent_command(answers))[1:])
    made = resources(line)
    assert made["address"][1] == {"address": "192.0.2.10", "mode": "routed"}
    wanted = {"address": "192.0.2.10", "provider": "aws-route", "route_tables": ["rtb-1", "rtb-2"]}
    assert made["cloud"] == ("[address]", wanted, [])
    assert made["probe"] == ("[address] and [server]", {"port": 61000}, [])


def test_token_is_a_secret_of_the_cloud_address(line: CommandLine, tmp_path: Path) -> None:
    words = (*WEB, "--address", "192.0.2.10", "--cloud", "hetzner")
    assert "--secret-file token=FILE" in line.run(*words, status=2)
    (token := tmp_path / "token").write_text("hush-hush\n")
    token.chmod(0o600)
    line.run(*words, "--secret-file", f"token={token}")
    assert resources(line)["cloud"][1:] == ({"address": "192.0.2.10", "provider": "hetzner"}, ["token"])


def test_values_without_an_effect_are_refused_together_with_missing_ones(line: CommandLine) -> None:
    assert "--address" in line.run(*WEB, "--cloud", "aws-route", status=2)
    refused = line.run(*WEB, "--address", "192.0.2.10", "--cloud", "command", "--route-tables", "rtb-1", status=2)
    assert "route_tables is only for provider=aws-route" in refused
    assert "[property_required at cloud.properties.command_line]" in refused
    line.run(*WEB, "--address", "192.0.2.10", "--mode", "routed")
    assert "only for mode=arp" in line.run("resource", "set", "address", "network@node2=eth1", status=2)
    line.run("resource", "set", "address", "network=eth1", "mode=arp")


def test_cloned_group_takes_only_what_can_be_on_several_nodes(line: CommandLine) -> None:
    line.run("group", "create", "web", "instances=all")
    new = ("resource", "create", "--group", "web", "--type")
    assert "cannot_be_cloned" in line.run(*new, "ip_address", "address", "address=192.0.2.10", status=2)
    cloud = ("cloud", "address=192.0.2.10", "provider=aws-private")
    assert "cannot_be_cloned" in line.run(*new, "cloud_address", *cloud, status=2)
    line.run(*new, "ip_address", "address", "address=192.0.2.10", "mode=routed")
    line.run(*new, "probe_port", "probe", "port=61000")
    assert "cannot_be_cloned" in line.run("resource", "set", "address", "mode=arp", status=2)
