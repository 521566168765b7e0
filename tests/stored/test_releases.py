"""Today's code reads from the stored data of each release what that release itself read."""

import base64
import contextlib
import json
from datetime import datetime

import pytest
from frozen.archive import PASSPHRASE, PASSWORD, keys_in_etcd
from frozen.reading import plain, read_everything, read_keys, without_new_fields
from frozen.records import place_of
from in_memory.command_line import command_line

from quorate.adapters.encryption import keyring_from_file
from quorate.adapters.passwords import verify_password
from quorate.control.execution.secret_values import secret_associated_data
from quorate.core.authority.authority_view import Versioned
from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.records import KeyValue, Put, StorePosition
from quorate.node.config import settings
from quorate.node.config.paths import FilePaths

pytestmark = pytest.mark.slow

SECRETS = {
    "program secret_environment": ["TOKEN=hush"],
    "hook url": "http://127.0.0.1:9/hush",
    "mail password": PASSPHRASE,
    "power password": PASSPHRASE,
    "network_name key": "aHVzaA==",
    "samba_share users": ["ann=hush"],
    "server password": "hush",
}
"""The values that `steps.sh` has set. The small releases have only the first two."""
NOT_CACHED = (
    *("schema", "token/*", "audit/*", "past/*", "history-floor", "checkpoint-data/*", "group-data/*"),
    *("stored-values/*", "disk-claims", "alive", "availability/*", "last-coordinator"),
)


def stored(release):
    dump = json.loads((release.directory / "store.json").read_text())
    return {key: base64.b64decode(value) for key, value in dump.items()}


def secrets_in(view, keyring):
    holders = (*view.stored_resources.values(), *view.fence_devices.values(), *view.alert_receivers.values())
    return {
        f"{holder.name} {name}": keyring.open(secret, secret_associated_data(holder, name))
        for holder in (known.record for known in holders)
        for name, secret in holder.secrets.items()
    }


def expected_secrets(release):
    specs = [spec for key, spec in release.read["keys"].items() if key.startswith("spec/")]
    names = [f"{spec['name']} {name}" for spec in specs for name in spec.get("secrets", ())]
    assert len(names) >= 2
    return {name: SECRETS[name] for name in names}


def cached_records(value):
    """Yield the revision and the record of everything in a cache."""
    if isinstance(value, Versioned):
        yield value.revision, value.record
    elif isinstance(value, dict):
        for entry in value.values():
            yield from cached_records(entry)


@contextlib.contextmanager
def node_at_time_of(release, root):
    """Run a node in memory whose clock shows the time of the freeze, so that nothing has expired."""
    with command_line(root) as line:
        line.world.now_s = datetime.fromisoformat(release.read["files"]["backup.tar"]["manifest"]["at"]).timestamp()
        yield line


@pytest.mark.parametrize("part", ["keys", "resources", "files"])
def test_every_record_has_the_values_that_the_release_read(release, part):
    assert release.read[part]
    assert without_new_fields(read_everything(release.directory)[part], release.read[part]) == release.read[part]


@pytest.mark.etcd
def test_etcd_finds_every_key_in_the_data_directory(release):
    assert keys_in_etcd(release.directory) == json.loads((release.directory / "store.json").read_text())


def test_node_looks_for_each_file_and_key_where_the_release_put_it(release):
    paths = FilePaths(release.directory)
    assert {*paths.state.iterdir(), *paths.settings.parent.iterdir()} - {*vars(paths).values()} == set()
    expected = release.read["files"]["etc/quorate/node.toml"]
    assert without_new_fields(plain(settings.load(paths.settings)), expected) == expected
    beginnings = tuple(value for name, value in vars(keys).items() if name.isupper() and isinstance(value, str))
    assert [key for key in stored(release) if not key.startswith(beginnings)] == []


def test_cache_has_every_record_and_the_keys_of_the_node_open_the_secrets(release):
    items = [
        KeyValue(key, value, revision, revision) for revision, (key, value) in enumerate(stored(release).items(), 1)
    ]
    view = ClusterView()
    view.reset(StorePosition(1, len(items)), [one for one in items if one.key.startswith(keys.CACHED_PREFIXES)])
    assert view.corrupt == {}
    # A derived record has the revision of its source, and comes in an earlier table.
    cached = dict(cached_records(vars(view.authority) | vars(view)))
    expected = {one.key: release.read["keys"][one.key] for one in items if not place_of(one.key, NOT_CACHED)}
    found = {one.key: plain(cached.get(one.mod_revision)) for one in items if one.key in expected}
    assert without_new_fields(found, expected) == expected
    assert secrets_in(view, keyring_from_file(FilePaths(release.directory).secret_keys)) == expected_secrets(release)
    assert verify_password(PASSWORD, view.passwords["ann"].record.hash)


def test_commands_show_the_history_and_the_incidents(release, tmp_path):
    def listed(name):
        return json.loads((release.directory / name).read_text())

    def of_changes(found):
        return {
            one["id"]: [one["record"][name] for name in ("at", "author", "verb", "object_name")]
            for one in found["changes"]
        }

    def of_incidents(found):
        return [[one[name] for name in ("id", "at", "cause", "nodes")] for one in found["incidents"]]

    with node_at_time_of(release, tmp_path) as line:
        line.do(line.world.delete("spec/node/2", "spec/node/3", "member/2", "member/3"))
        for key, value in stored(release).items():
            line.do(line.world.store.commit((), [Put(key, value)]))
        line.do(line.world.caught_up())
        changes = of_changes(json.loads(line.run("history", "list", "--limit", "1000", "--json")))
        assert changes == of_changes(listed("history.json"))
        incidents = json.loads(line.run("incident", "list", "--json"))
        assert of_incidents(incidents) == of_incidents(listed("incidents.json"))
        for one in incidents["incidents"]:
            assert one["id"] in line.run("incident", "show", one["id"])
        (edit,) = (own for own, (_, _, verb, name) in changes.items() if (verb, name) == ("set", "app"))
        assert 'Grüße, "quoted"' in line.run("history", "show", edit).replace("\\", "")


def test_backup_restores_every_object_and_secret_into_a_new_cluster(release, tmp_path):
    backed_up = release.read["files"]["backup.tar"]["keys"]
    # A restore keeps the nodes, networks and quorum of the cluster, seals secrets with its keys, and lets
    # a receiver begin with the alerts from now on.
    restorable = [f"spec/{kind}/*" for kind in ("group", "resource", "set", "fence", "check", "alert", "type")]
    expected = {
        key: {name: value for name, value in spec.items() if name not in {"secrets", "since_s"}}
        for key, spec in backed_up.items()
        if place_of(key, (*restorable, "spec/fault-domains"))
    }
    (tmp_path / "phrase").write_text(PASSPHRASE)
    with node_at_time_of(release, tmp_path) as line:
        backup = str(release.directory / "backup.tar")
        line.run("cluster", "restore", backup, "--yes", "--passphrase-file", str(tmp_path / "phrase"))
        view = line.world.view
        assert without_new_fields({key: plain(view.spec(key)) for key in expected}, expected) == expected
        assert secrets_in(view, line.world.secret_keys) == expected_secrets(release)
        checkpoints = [one for spec in expected.values() for one in spec.get("checkpoints", ())]
        readable = [f"checkpoint-data/*/{one['id']}/*" for one in checkpoints if not one["secret"]]
        found = line.do(line.world.store.read(prefixes=["checkpoint-data/"])).items
        assert read_keys({one.key: one.value for one in found}) == {
            key: chunk for key, chunk in backed_up.items() if place_of(key, readable)
        }, "only its own cluster can decrypt a secret checkpoint"
