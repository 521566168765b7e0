"""The commands, options and properties of 1.1.0 still work, with a warning. Help and completion do not show them."""

from __future__ import annotations

import json
import re
import shlex
from pathlib import Path

import click
import pytest
from click.shell_completion import ShellComplete
from click.testing import CliRunner, Result
from command_tree import COMMANDS
from in_memory.command_line import CommandLine
from pages.promised_names import leaf_of, promised

from quorate.cli.main import main, replace_deprecated_names
from quorate.core.alerts.cluster_alerts import passes_filters
from quorate.model import old_names
from quorate.model.base import decode, encode, replace
from quorate.model.messages.catalogue import is_known_code
from quorate.model.monitoring.alerts import AlertReceiver
from quorate.model.resources.node_check import PreflightRequest
from quorate.model.resources.probation import settings_digest
from quorate.model.resources.workload import ResourceSpec
from quorate.node.daemon.host_connection import ResourceContext, build_open_message
from quorate.resources import find_manifest

OF_RELEASES = {place[8:]: options for place, options in promised().items() if place.startswith("quorate ")}


def invoke(line: CommandLine, words: str) -> Result:
    return CliRunner().invoke(main, shlex.split(words), env={"QUORATE_ROOT": str(line.root)})


def test_every_released_command_accepts_its_options_and_warns_once_of_old_names() -> None:
    for path, options in OF_RELEASES.items():
        words = replace_deprecated_names(main, path.split())[0]
        command = leaf_of(words)[0]
        known = {name: one for one in command.params for name in (*one.opts, *one.secondary_opts)}
        given = path.split()
        for option in sorted(options):
            parameter = known[old_names.OPTIONS.get(option, option)]
            assert isinstance(parameter, click.Option)
            given += [option] if parameter.is_flag else [option, "1"]
        result = CliRunner().invoke(main, [*given, "--help"])
        assert result.exit_code == 0, (given, result.output)
        new_options = [old_names.OPTIONS[one] for one in options if one in old_names.OPTIONS]
        is_renamed = words != path.split()
        assert result.stderr.count("[name_deprecated]") == int(is_renamed or bool(new_options)), given
        for new in (*new_options, *words * is_renamed):
            assert new in result.stderr or new in path.split(), given


def test_every_new_name_exists_and_no_old_name_hides_a_command() -> None:
    for old, new in old_names.COMMANDS.items():
        assert old in OF_RELEASES or old.startswith("lab ")
        assert CliRunner().invoke(main, [*new.split(), "--help"]).exit_code == 0, new
    assert [path for path in COMMANDS if replace_deprecated_names(main, path.split())[1]] == []


def test_help_and_completion_show_no_old_name() -> None:
    old = [*(f"quorate {name}" for name in old_names.COMMANDS), *old_names.OPTIONS]
    pattern = re.compile(rf"({'|'.join(old)})(?![\w-])")
    completion = ShellComplete(main, {}, "quorate", "")
    for path, command in COMMANDS.items():
        assert not pattern.search(" ".join(command.get_help(click.Context(command)).split())), path
        for one in completion.get_completions(path.split(), "" if isinstance(command, click.Group) else "--"):
            assert not pattern.search(" ".join(("quorate", *path.split(), one.value)))


@pytest.mark.parametrize(
    ("old", "new"),
    [
        ("add a --copies=2 --way routed", "add a --instances=2 --mode routed"),
        ("check show --json gateway", "node check list --json gateway"),
        ("group stop a --reason --preview", "group stop a --reason --preview"),
        ("group stop --wait --preview -- --preview", "group stop --wait --dry-run -- --preview"),
        ("lab exec 1 quorate add a --copies 2", "lab exec 1 quorate add a --copies 2"),
        ("group show export", "group show export"),
    ],
)
def test_names_are_translated_but_values_are_not(old: str, new: str) -> None:
    assert replace_deprecated_names(main, old.split())[0] == new.split()


def test_old_commands_have_their_effect_and_warn_only_on_standard_error(line: CommandLine) -> None:
    program = "--type generic_application command_line=/bin/true user=root"
    for words in (
        "group create a",
        f"resource create one --group a {program}",
        f"resource create two --group a {program}",
    ):
        line.run(*words.split())
    for words, expected in {
        "resource add-dependency --reason why one two": "one: now depends on two",
        "resource impact two": "offline first: one",
        "group dependencies a": "group a",
        "resource remove-dependency one two": "no longer depends on two",
        "resource can-depend one two": "can depend on two",
        "resource checkpoint add one /srv/x --secret": "checkpoint added",
        "resource checkpoint list one": "/srv/x",
        "fault-domain create north": "created",
        "fault-domain rename north south": "south: renamed",
        "fault-domain export": '"name": "south"',
        "check create gateway ping://192.0.2.1 --time-limit 1s": "created",
        "check set gateway time_limit=1500ms": "changed",
        "check show gateway --json": '"timeout_ms": 1500',
        "quorum would-hold node2": "would be kept",
        "what-if node-loss node2 node3": "node2, node3",
        "what-if drain node1": "nothing was changed",
        "cluster rename beta": "beta: renamed",
        "group rename a b": "b: renamed",
        "group destroy b --preview": "nothing was changed",
        "group destroy b --yes": "b: deleted",
    }.items():
        result = invoke(line, words)
        assert (result.exit_code, result.stderr.count("deprecated]")) == (0, 1), result.output
        assert expected in result.stdout, words
        assert "deprecated" not in result.stdout


RENAMED_TYPES = [owner.removeprefix("type ") for owner in old_names.PROPERTIES if owner.startswith("type ")]
OLD_FILE = """
cluster: {backup_folder: /srv/backups}
alert_receivers:
  ops: {way: mail, target: ops@example.com}
groups:
  front: {needs_copy_of: [dns], suspend_limit_s: 7}
  dns:
    copies: all
    resources:
      address: {type: IP Address, properties: {address: 192.0.2.53, way: routed}}
"""


@pytest.mark.parametrize("type_name", RENAMED_TYPES)
def test_records_and_messages_have_the_property_names_of_1_x(type_name: str) -> None:
    """With a new name, a node with 1.x would use the default, for example another data directory."""
    names = old_names.PROPERTIES[f"type {type_name}"]
    old = {f"{name}{node}": name for name in names for node in ("", "@2")}
    new = {f"{names[name]}{node}": name for name in names for node in ("", "@2")}
    assert {*names.values()} <= {one.name for one in find_manifest(type_name).properties}
    stored = {"id": "r", "name": "r", "type": type_name, "group": "g", "properties": old}
    spec = decode(json.dumps(stored).encode(), ResourceSpec)
    assert spec.properties == new
    assert replace(spec, stored_properties=new) == spec
    for value in (spec, PreflightRequest(type=type_name, stored_properties=new)):
        assert json.loads(encode(value))["properties"] == old
    assert json.loads(encode(build_open_message(spec, ResourceContext())))["properties"].keys() == names.keys()


def test_resource_that_was_online_with_1_x_needs_no_new_probation() -> None:
    spec = ResourceSpec(id="r", name="r", type="redis", group="g", stored_properties={"data_directory": "/srv/a"})
    assert settings_digest(spec) == "d9b68bd278a09c08", "the digest that 1.1.0 computes"


def test_old_property_names_have_their_effect_and_warn(line: CommandLine) -> None:
    address = "--type ip_address address=192.0.2.9"
    for words, new in {
        "cluster set backup_folder=/srv/backups": "backup_directory",
        "group create a suspend_limit_s=7": "suspend_timeout_s",
        "group set a suspend_limit_s=8s": "suspend_timeout_s",
        "group set a suspend_limit_s=8": "suspend_timeout_s",
        f"resource create one --group a {address} probe_limit_ms=200": "probe_timeout_ms",
        "resource set one probe_limit_ms@node2=1s": "probe_timeout_ms@node2",
        "resource set one probe_limit_ms@node2=1000": "probe_timeout_ms@node2",
        "config set resource/one probe_limit_ms=300": "probe_timeout_ms",
        "alert create ops --mail a@example.com --kind copies_missing": "instances_missing",
        "alert set ops --kind database_silent": "store_unresponsive",
        "add web --program /bin/true user=root working_folder=/srv --no-start": "working_directory",
    }.items():
        result = invoke(line, words)
        assert (result.exit_code, result.stderr.count("[name_deprecated")) == (0, 1), result.output
        assert f"use `{new}` instead" in result.stderr
    exported = line.run("config", "export")
    for text in ("backup_directory: /srv/backups", "suspend_timeout_s: 8", "@node2: 1", "working_directory: /srv"):
        assert text in exported
    assert "given twice" in line.run("group", "set", "a", "copies=2", "instances=3", status=2)
    assert "given twice" in line.run("resource", "set", "one", "way=arp", "mode=routed", status=2)
    changes = json.loads(line.run("history", "list", "--json"))["changes"]
    assert "properties.probe_timeout_ms" in line.run("history", "show", changes[3]["id"], "--json")


def test_file_with_old_names_applies_with_a_warning_for_each(line: CommandLine, tmp_path: Path) -> None:
    (file := tmp_path / "cluster.yaml").write_text(OLD_FILE)
    result = invoke(line, f"apply -f {file}")
    assert (result.exit_code, result.stderr.count("[name_deprecated")) == (0, 6), result.output
    assert "line 8" in result.stderr
    assert all(re.search(rf"(?m)^ +{name} ", result.stdout) for name in ("mode", "instances", "suspend_timeout_s"))
    exported = line.run("config", "export")
    for text in ("backup_directory", "mode: mail", "needs_instance_of", "instances: all", "mode: routed"):
        assert text in exported
    result = invoke(line, f"diff -f {file}")
    assert (result.exit_code, result.stderr.count("[name_deprecated")) == (0, 6), result.output
    file.write_text(OLD_FILE.replace("way: mail", "way: mail, mode: command"))
    assert "given twice" in line.run("apply", "-f", str(file), status=2)


@pytest.mark.parametrize(("old", "new"), old_names.ALERT_KINDS.items())
def test_receiver_that_filters_by_an_old_code_still_gets_its_alerts(old: str, new: str) -> None:
    assert is_known_code(new)
    assert passes_filters(AlertReceiver(name="ops", mode="mail", target="a@b", kinds=(old,)), new, "error")
    assert not passes_filters(AlertReceiver(name="ops", mode="mail", target="a@b", kinds=(old,)), "node_down", "error")
