"""People type values with units and words, and read them in the same form."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from pathlib import Path

import click
import pytest
from in_memory.command_line import CommandLine

from quorate.cli.main import main
from quorate.cli.property_commands import PropertyCommand
from quorate.model.common_properties import PROPERTY_SCHEMAS
from quorate.model.resources.dependency import parse_dependency
from quorate.model.resources.properties import format_property_value, parse_property_value

ADDRESS = ("resource", "create", "address", "--group", "web", "--type", "ip_address")
FILE = """
groups:
  web:
    state: online
    failover_period_h: 1d
    resources:
      address: {type: ip_address, properties: {address: 127.0.1.50/24, probe_timeout_ms: 1s}}
      site:
        type: generic_application
        properties: {command_line: /bin/sleep 9, user: root}
        depends_on: [address]
        retry_period_on_failure_ms: never
fence_devices:
  pdu: {agent: fence_ipdu, plugs: {node2: 2}, timeout_s: 1min}
"""


def properties(page: str) -> dict[str, str]:
    section = page.partition("Properties\n")[2].partition("\n\n")[0]
    return dict(re.findall(r"^ *(\w+):? +(.+)$", section, re.MULTILINE))


def test_every_shown_time_size_and_word_can_be_typed() -> None:
    for definition in (one for kind in PROPERTY_SCHEMAS.values() for one in kind.settable):
        numbers = [number for number, _ in definition.named_numbers]
        numbers += [int(limit) for limit in (definition.minimum, definition.maximum) if limit and definition.unit]
        for number in numbers:
            assert parse_property_value(definition, format_property_value(definition, number)) == number, (
                definition.name
            )


@pytest.mark.parametrize(
    ("text", "parts"),
    [
        ("address", (("address",),)),
        ("a,b", (("a",), ("b",))),
        ("a or b", (("a", "b"),)),
        ("a and (b or [c d]), web/e", (("a",), ("b", "c d"), ("web/e",))),
    ],
)
def test_dependencies_need_no_brackets(text: str, parts: tuple[tuple[str, ...], ...]) -> None:
    assert parse_dependency(text) == (parts, ())


def test_every_command_that_sets_properties_takes_them_without_the_option() -> None:
    def walk(command: click.Command) -> Iterator[click.Command]:
        yield command
        if isinstance(command, click.Group):
            for name in command.list_commands(context := click.Context(command)):
                yield from walk(command.get_command(context, name) or command)

    setting = [one for one in walk(main) if any("--set" in option.opts for option in one.params)]
    assert len(setting) > 5, "the search finds nothing"
    assert not [one.name for one in setting if not isinstance(one, PropertyCommand)]


def test_show_has_only_changed_properties_with_their_units(line: CommandLine) -> None:
    line.run("group", "create", "db")
    line.run("group", "create", "web", "failover_period_h=2d")
    line.run("group", "depends-on", "web", "db")
    line.run(*ADDRESS, "address=127.0.1.50/24", "restart_period_ms=1h", "retry_period_on_failure_ms=never")
    line.run("resource", "set", "address", "address=127.0.1.51/25", "probe_timeout_ms=1.5s")
    assert properties(line.run("resource", "show", "address")) == {
        "address": "127.0.1.51",
        "prefix_length": "25 bits",
        "probe_timeout_ms": "1500 ms",
        "restart_period_ms": "1 h",
        "retry_period_on_failure_ms": "never",
    }
    assert properties(line.run("resource", "show", "address", "--all"))["restart_action"] == "restart, then fail over"
    page = line.run("group", "show", "web")
    assert properties(page) == {"failover_period_h": "2 d"}
    assert re.search(r"depends on:? +\[db\]", page)
    assert "priority" in properties(line.run("group", "show", "web", "--all"))
    assert not properties(line.run("node", "show", "node2"))
    assert "weight" in properties(line.run("node", "show", "node2", "--all"))


def test_wrong_amount_is_refused_with_examples(line: CommandLine) -> None:
    line.run("group", "create", "web")
    refused = line.run(*ADDRESS, "address=127.0.1.50/24", "prefix_length=16", "restart_delay_ms=2GiB", status=2)
    assert "such as 90s, 15min or 2h, not '2GiB'" in refused
    assert "'127.0.1.50/24'" in refused


def test_names_and_numbers_of_wsfc_are_shown_only_on_request(line: CommandLine) -> None:
    line.run("group", "create", "web", "FailoverPeriod=3")
    assert not re.search(r"FailoverPeriod|4294967295", line.run("config", "show", "group", "web"))
    assert re.search(r"4294967295 .* FailoverThreshold", line.run("config", "show", "group", "web", "--wsfc"))


def test_file_with_units_starts_and_stops_its_group(line: CommandLine, tmp_path: Path) -> None:
    def desired() -> str:
        return str(json.loads(line.run("group", "show", "web", "--json"))["desired_state"])

    file = tmp_path / "cluster.yaml"
    file.write_text(FILE)
    line.run("apply", "-f", str(file))
    assert desired() == "online"
    assert line.run("diff", "-f", str(file)) == "no differences\n"
    assert "state:" not in line.run("config", "export")
    assert "  web:\n    state: online\n" in line.run("config", "export", "--states")
    file.write_text(FILE.replace("state: online", ""))
    assert line.run("diff", "-f", str(file)) == "no differences\n"
    file.write_text(FILE.replace("online", "offline"))
    assert re.search(r"state +online +offline", line.run("diff", "-f", str(file), status=7))
    line.run("apply", "-f", str(file), "--wait")
    assert desired() == "offline"


def test_apply_that_waits_names_the_group_that_cannot_start(line: CommandLine, tmp_path: Path) -> None:
    file = tmp_path / "cluster.yaml"
    file.write_text("groups: {web: {state: online}}")
    assert "group web " in line.run("apply", "-f", str(file), "--wait", status=1).partition("error:")[2]
