"""A value means what was typed, or it is refused. Each value has a limit."""

from __future__ import annotations

import json
import shlex
import subprocess
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st
from in_memory.command_line import CommandLine

from quorate.api.handlers.configuration_input import read_configuration
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.topology import NetworkSpec
from quorate.model.kinds import KINDS
from quorate.model.resources.properties import PropertyForm, PropertyKind, parse_property_value
from quorate.resources.generic_application import MANIFEST
from quorate.schema.configuration import Configuration, FenceDeviceEntry, GroupEntry
from quorate.wire.configuration_file import parse_configuration_file, serialize_configuration

SPELLINGS = ("1.10", "1.0", "+1", "-0", "010", "2024", "1.5e3", "1.0E5", "True", "true", "no", "12:30", "9" * 30)
PROGRAM = """
groups:
  app:
    resources:
      site:
        type: generic_application
        properties:
          user: root
"""


def run_file(line: CommandLine, command: str, text: str, *more: str, status: int = 0) -> str:
    (file := line.root / "cluster.yaml").write_text(text)
    return line.run(command, "-f", str(file), *more, status=status)


def exported(line: CommandLine) -> Any:
    return read_configuration(line.run("config", "export"), line.world.types)[0]


def test_scalar_keeps_its_text_in_the_cluster_and_in_its_export(line: CommandLine) -> None:
    for text in SPELLINGS:
        file = f"""{PROGRAM}          command_line: {text}
fault_domains:
  north: {{kind: site, location: {text}}}
fence_devices:
  pdu: {{agent: fence_ipdu, plugs: {{node1: {text}}}, parameters: {{port2: {text}}}}}
nodes:
  node1: {{description: {text}}}
"""
        run_file(line, "apply", file)
        found = exported(line)
        device = found.fence_devices["pdu"]
        assert {
            *(device.plugs["node1"], device.parameters["port2"], found.nodes["node1"]["description"]),
            *(found.fault_domains["north"].location, found.groups["app"].resources["site"].properties["command_line"]),
        } == {text}
        assert "no differences" in run_file(line, "diff", line.run("config", "export"))


@pytest.mark.parametrize("kind", [kind for kind in KINDS if kind.section], ids=lambda kind: kind.name)
def test_definition_of_a_property_decides_its_type(kind: Any) -> None:
    examples = {
        PropertyKind.STRING: ("1.10", "1.10"),
        PropertyKind.STRINGS: ("7", ["7"]),
        PropertyKind.INTEGER: ("+5", 5),
        PropertyKind.NUMBER: ("1.50", 1.5),
        PropertyKind.BOOLEAN: ("No", False),
    }
    for one in kind.schema.settable:
        text, value = examples[one.kind]
        found, _ = read_configuration(f"{kind.section}: {{a: {{{one.name}: {text}}}}}")
        assert repr(getattr(found, kind.section)["a"].settings) == repr({one.name: value})


def test_ordinary_yaml_is_accepted(line: CommandLine) -> None:
    file = f"""---{PROGRAM}          command_line: /bin/true
          wait_for_ready: yes
          environment: A=1,2
        possible_owners: node1
    preferred_owners: node1
---
"""
    run_file(line, "apply", file)
    group = exported(line).groups["app"]
    site = group.resources["site"]
    assert (group.settings["preferred_owners"], site.possible_owners) == (["node1"], ("node1",))
    assert (site.properties["wait_for_ready"], site.properties["environment"]) == (True, ["A=1,2"])


@given(st.text() | st.text("0123456789.eE+-_:~ \\\n") | st.sampled_from((*SPELLINGS, "null", "TRUE", "a\\ b " * 2000)))
def test_export_is_read_as_it_was_written(text: str) -> None:
    written = Configuration(
        groups={"a": GroupEntry(settings={"description": text})},
        fence_devices={"b": FenceDeviceEntry(plugs={"n": text})},
    )
    found, content = read_configuration(serialize_configuration(written))
    assert (found, content.problems) == (written, [])


@pytest.mark.parametrize(
    ("text", "told"),
    [
        ("", "[file_empty]"),
        ("# Configuration of cluster alpha.\n---\n", "[file_empty]"),
        ("groups:\n  web:\n    prority: 5\n", "did you mean priority?"),
        ("groups:\n  web:\n    state: Online\n", "the values are online, offline"),
        ("# üüüüüüüüüüüüüüüüüüüü\ngroups:\n  web: \x07\n\n\n", "[file_not_yaml at line 3]"),
        ("groups:\n  web:\xa0{}\n  mail: {}\n", "[file_has_no_break_space at line 2]"),
        ("{}\n---\ngroups: {}\n", "several documents"),
        (f"{PROGRAM}          command_line: /bin/echo \\\n            a\n", "[file_continuation_folded at line 9]"),
        (f"{PROGRAM}          command_line: >\n            /bin/echo \\\n            a\n", "file_continuation_folded"),
    ],
)
def test_invalid_file_is_neither_applied_nor_a_difference(line: CommandLine, text: str, told: str) -> None:
    assert told in run_file(line, "apply", text, "--prune", status=2)
    compared = run_file(line, "diff", text, status=2)
    assert told in compared
    assert "no differences" not in compared


def test_file_that_deletes_an_online_group_is_a_difference(line: CommandLine) -> None:
    run_file(line, "apply", f"{PROGRAM}          command_line: /bin/true\n    state: online\n")
    run_file(line, "diff", "{}", "--prune", status=7)


def test_backslash_continues_the_line_of_a_command(line: CommandLine) -> None:
    command = "|\n            /bin/echo \\\n              --port 80 \\\n            --verbose\n"
    file = f"{PROGRAM}          command_line: {command}        config_test: {command}"
    run_file(line, "apply", file)
    site = exported(line).groups["app"].resources["site"]
    for stored in (site.properties["command_line"], site.settings["config_test"]):
        assert shlex.split(stored) == ["/bin/echo", "--port", "80", "--verbose"]
    assert "no differences" in run_file(line, "diff", file)


@pytest.mark.parametrize(
    "words", ["a\\\nb", "'a\\\nb'", '"a\\\nb"', '"it\'s" \\\n b', "\\' \\\n b", '"a\\\\\nb" \'"\' \\\nc']
)
def test_continued_command_has_the_words_that_a_shell_finds(words: str) -> None:
    joined = parse_property_value(MANIFEST.find("command_line"), words)
    printed = subprocess.check_output(["/bin/sh", "-c", f"printf '%s\\0' {words}"], text=True)
    assert shlex.split(joined) == printed.split("\0")[:-1]


def test_every_free_text_has_a_limit(line: CommandLine) -> None:
    line.do(line.world.put((keys.SPEC_NETWORK + "n", NetworkSpec(id="n", name="lan", prefixes=("127.0.1.0/24",)))))
    places = {"cluster": "cluster: {%s}", "node": "nodes: {node1: {%s}}", "network": "networks: {lan: {%s}}"}
    places |= {kind.name: f"{kind.section}: {{a: {{%s}}}}" for kind in KINDS if kind.section}
    places["resource"] = "groups: {a: {resources: {b: {type: generic_application, %s}}}}"
    files = [
        places[kind.name] % f"{one.name}: LONG"
        for kind in KINDS
        for one in kind.properties
        if kind.name in places and one.kind is PropertyKind.STRING and one.form is PropertyForm.ANY and not one.choices
    ]
    files += [f"fault_domains: {{a: {{kind: site, {name}: LONG}}}}" for name in ("description", "location")]
    for file in files:
        assert "field_too_long" in run_file(line, "diff", file.replace("LONG", "x" * 4097), status=2), file
    line.run("group", "create", "web")
    line.run("group", "set", "web", f"description={'ü' * 4096}")
    assert "more than 4096 characters" in line.run("group", "set", "web", f"description={'ü' * 4097}", status=2)
    large = f"{PROGRAM}          command_line: /bin/true\n          environment: A={'x' * 300_000}\n"
    assert "larger than 256 KiB" in run_file(line, "apply", large, status=2)


def test_stored_text_past_the_limit_blocks_nothing(line: CommandLine) -> None:
    line.run("group", "create", "web")
    (group,) = (one.record for one in line.world.view.groups.values() if one.record.name == "web")
    line.do(line.world.put((keys.SPEC_GROUP + group.id, replace(group, description="x" * 300_000))))
    line.run("group", "set", "web", "priority=100")
    run_file(line, "apply", line.run("config", "export").replace("priority: 100", "priority: 3000"))
    line.run("cluster", "backup", "--to", backup := str(line.root / "backup.tar"))
    line.run("group", "set", "web", "description=short")
    line.run("cluster", "restore", backup, "--yes")
    assert len(exported(line).groups["web"].settings["description"]) == 300_000


def test_largest_file_is_read_and_a_larger_one_is_refused(line: CommandLine) -> None:
    largest = '#"""""""\n' * ((4 << 20) // 9) + "{}"
    largest += "\n" * ((4 << 20) - len(largest))
    assert json.loads(run_file(line, "diff", largest, "--json"))["objects"] == []
    assert "larger than 4 MiB" in run_file(line, "diff", largest + "\n", status=2)
    assert [one.code for one in parse_configuration_file(largest + "\n").problems] == ["file_too_large"]
