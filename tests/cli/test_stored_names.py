"""Records and messages keep their stored names. Users cannot give these names."""

from __future__ import annotations

import json

import pytest

from quorate.core.alerts.cluster_alerts import passes_filters
from quorate.model import keys
from quorate.model.base import decode, encode, replace
from quorate.model.messages.catalogue import is_known_code
from quorate.model.monitoring.alerts import AlertReceiver
from quorate.model.resources.node_check import PreflightRequest
from quorate.model.resources.probation import settings_digest
from quorate.model.resources.workload import ResourceSpec
from quorate.model.stored_names import ALERT_KINDS, PROPERTIES
from quorate.node.daemon.host_connection import ResourceContext, build_open_message
from quorate.resources import find_manifest

FILE = """
cluster: {backup_folder: /srv/backups}
alert_receivers:
  ops: {way: mail, target: ops@example.com}
groups:
  front: {needs_copy_of: [dns], suspend_limit_s: 7}
  dns:
    copies: all
    resources:
      address: {type: ip_address, properties: {address: 192.0.2.53, probe_limit_ms: 200}}
"""


@pytest.mark.parametrize("type_name", PROPERTIES)
def test_records_and_messages_have_the_stored_names(type_name):
    """With another name, a node would use the default, for example another data directory."""
    names = PROPERTIES[type_name]
    old = {f"{name}{node}": name for name in names for node in ("", "@2")}
    new = {f"{names[name]}{node}": name for name in names for node in ("", "@2")}
    assert {*names.values()} <= {one.name for one in find_manifest(type_name).properties}
    assert not any(map(find_manifest(type_name).find, names))
    stored = {"id": "r", "name": "r", "type": type_name, "group": "g", "properties": old}
    spec = decode(json.dumps(stored).encode(), ResourceSpec)
    assert spec.properties == new
    assert replace(spec, stored_properties=new) == spec
    for value in (spec, PreflightRequest(type=type_name, stored_properties=new)):
        assert json.loads(encode(value))["properties"] == old
    assert json.loads(encode(build_open_message(spec, ResourceContext())))["properties"].keys() == names.keys()


def test_resource_that_was_online_before_an_upgrade_needs_no_new_probation():
    spec = ResourceSpec(id="r", name="r", type="redis", group="g", stored_properties={"data_directory": "/srv/a"})
    assert settings_digest(spec) == "d9b68bd278a09c08", "the digest that 1.1.0 computes"


def test_stored_name_is_refused_and_changes_nothing(line, tmp_path):
    address = "--group a --type ip_address address=192.0.2.9"
    line.run("group", "create", "a")
    line.run(*f"resource create one {address} probe_timeout_ms=300".split())
    line.run("cluster", "backup", "--to", str(backup := tmp_path / "saved.backup"))
    before = line.run("config", "export")
    for words, name in {
        "cluster set backup_folder=/srv/backups": "backup_folder",
        "group create b suspend_limit_s=7": "suspend_limit_s",
        "group set a copies=": "copies",
        f"resource create two {address}0 way=routed": "way",
        "resource set one probe_limit_ms=": "probe_limit_ms",
        "resource set one probe_limit_ms@node2=1000": "probe_limit_ms",
        "config set resource/one probe_limit_ms=200": "probe_limit_ms",
        "alert create ops --mail a@example.com --kind copies_missing": "copies_missing",
        "add web --program /bin/true user=root working_folder=/srv --no-start": "working_folder",
        f"cluster restore {backup} --yes --correct resource/a/one.properties.probe_limit_ms=200": "probe_limit_ms",
        f"cluster restore {backup} --yes --correct resource/a/one.properties.probe_limit_ms=": "probe_limit_ms",
    }.items():
        assert f"'{name}" in line.run(*words.split(), status=2).replace("`", "'"), words
    (file := tmp_path / "cluster.yaml").write_text(FILE)
    said = line.run("apply", "-f", str(file), status=2)
    for name in ("backup_folder", "way", "needs_copy_of", "suspend_limit_s", "copies", "probe_limit_ms"):
        assert f"'{name}'" in said.replace("`", "'")
    assert line.run("config", "export") == before


def test_changes_show_the_names_that_users_see(line, tmp_path):
    (file := tmp_path / "cluster.yaml").write_text("groups: {dns: {instances: all, suspend_timeout_s: 7}}")
    shown = line.run("apply", "-f", str(file)).split()
    assert {"instances", "suspend_timeout_s"} <= {*shown}


@pytest.mark.parametrize(("stored", "code"), ALERT_KINDS.items())
def test_receiver_with_a_stored_code_gets_its_alerts(stored, code):
    receiver = AlertReceiver(name="ops", mode="mail", target="a@b", kinds=(stored,))
    assert is_known_code(code)
    assert passes_filters(receiver, code, "error")
    assert not passes_filters(receiver, "node_down", "error")


def test_receiver_with_a_stored_code_can_be_changed_exported_and_restored(line, tmp_path):
    receiver = AlertReceiver(name="ops", mode="mail", target="a@b", kinds=("copies_missing",))
    line.do(line.world.put((keys.SPEC_ALERT_RECEIVER + "ops", receiver)))
    line.run("alert", "set", "ops", "target=c@d")
    (file := tmp_path / "cluster.yaml").write_text(before := line.run("config", "export"))
    line.run("diff", "-f", str(file))
    line.run("cluster", "backup", "--to", str(backup := tmp_path / "saved.backup"))
    line.run("alert", "delete", "ops")
    line.run("cluster", "restore", str(backup), "--yes")
    assert line.run("config", "export") == before
