"""Properties that have another value on single nodes, from the command line to the resource host."""

from __future__ import annotations

import json
from pathlib import Path

from in_memory.command_line import CommandLine

from quorate.control.queries.resource_preflight import build_preflight_request, merge_preflight_results
from quorate.core.membership.node_deletion import node_cleanup_writes
from quorate.model.base import decode
from quorate.model.records import Put
from quorate.model.resources.node_check import NodeCheck, PreflightResult
from quorate.model.resources.node_overrides import effective_values
from quorate.model.resources.workload import ResourceSpec
from quorate.node.daemon.host_connection import ResourceContext, build_open_message
from quorate.schema.preflight import ResourcePreflightRequest

GENERAL = {"address": "192.0.2.80", "network": "eth1"}


def create(line: CommandLine) -> None:
    line.run("group", "create", "web")
    given = ("address=192.0.2.80", "network=eth1", "Network@NODE2=bond0")
    line.run("resource", "create", "front", "--group", "web", "--type", "ip_address", *given)


def shown(line: CommandLine, name: str = "front") -> object:
    return json.loads(line.run("resource", "show", name, "--json"))["properties"]


def test_each_node_gets_its_own_value_also_after_a_new_name(line: CommandLine) -> None:
    create(line)
    line.run("config", "rename", "node", "node2", "second")
    assert shown(line) == {**GENERAL, "network@second": "bond0"}
    (known,) = line.world.view.resources.values()
    told = [build_open_message(known.record, ResourceContext(node_number=node)).properties for node in (1, 2)]
    assert told == [GENERAL, {**GENERAL, "network": "bond0"}]
    line.run("resource", "copy", "front", "twin", "address=192.0.2.81", "network@second=", "network@node3=eth3")
    assert shown(line, "twin") == {**GENERAL, "address": "192.0.2.81", "network@node3": "eth3"}


def test_wrong_node_values_are_refused_together(line: CommandLine) -> None:
    create(line)
    wrong = ("network@node9=a", "netwrk@node1=a", "address@node1=192.0.2.9", "probe_timeout_ms@node3=1h", "network@=a")
    refused = line.run("resource", "set", "front", *wrong, status=2)
    assert all(f"at properties.{one.partition('=')[0]}]" in refused for one in wrong), refused
    assert "given twice" in line.run("resource", "set", "front", "network@2=a", "network@node2=b", status=2)
    assert shown(line) == {**GENERAL, "network@node2": "bond0"}
    new = ("resource", "create", "other", "--group", "web", "--type")
    disk = ("file_system", "device=/dev/sdb", "mount_point=/srv", "file_system=ext4", "device@node2=/dev/sdc")
    assert "must find the same data" in line.run(*new, *disk, status=2)
    assert "with the same settings" in line.run(*new, "postgresql", "port@node2=5433", status=2)
    assert "[secret_in_arguments" in line.run(*new, "redis", "password@node2=hush", status=2)


def test_node_values_are_in_history_files_and_backups(line: CommandLine, tmp_path: Path) -> None:
    create(line)
    wanted, file, archive = shown(line), tmp_path / "cluster.yaml", str(tmp_path / "backup.tar")
    file.write_text(line.run("config", "export"))
    line.run("cluster", "backup", "--to", archive)
    line.run("diff", "-f", str(file))
    line.run("resource", "set", "front", "network@node2=", "probe_timeout_ms@node3=1s")
    assert shown(line) == {**GENERAL, "probe_timeout_ms@node3": 1000}
    assert "probe_timeout_ms@node3  1 s" in line.run("resource", "show", "front")
    assert "network@node2" in line.run("diff", "-f", str(file), status=7)
    newest = json.loads(line.run("history", "list", "--json"))["changes"][0]
    line.run("history", "revert", newest["id"])
    assert shown(line) == wanted
    line.run("resource", "set", "front", "network@node2=", "network@node1=eth0")
    line.run("apply", "-f", str(file))
    assert shown(line) == wanted
    line.run("cluster", "restore", archive, "--map-node", "node2=node3", "--map-node", "node3=node2", "--yes")
    assert shown(line) == {**GENERAL, "network@node3": "bond0"}


def test_eviction_deletes_the_values_of_the_node(line: CommandLine) -> None:
    create(line)
    assert node_cleanup_writes(line.world.view, 3, (), []) == ([], True)
    (write,), _ = node_cleanup_writes(line.world.view, 2, (), [])
    assert isinstance(write, Put)
    assert decode(write.value, ResourceSpec).properties == GENERAL


def test_finding_of_a_node_names_its_own_value(line: CommandLine) -> None:
    values = {"script": "/a", "script@NODE2": "/b", "user": "root"}
    request = ResourcePreflightRequest(type="generic_script", properties={**values})
    question, asked = build_preflight_request(line.world, request)
    scripts = {node.node: effective_values(question.properties, node.name)["script"] for node in asked}
    answers = {
        node: PreflightResult(checks=(NodeCheck(code="found", words=f"{script} is installed", passed=script == "/a"),))
        for node, script in scripts.items()
    }
    assert [one.what for one in merge_preflight_results(line.world, request, question, answers).checks] == [
        "/b is not installed on node2"
    ]
