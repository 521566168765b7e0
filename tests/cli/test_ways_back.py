"""A file, a revert and a restore each lead back exactly, and all ways of changing refuse the same values."""

from __future__ import annotations

import contextlib
import json
import random
import re
import shlex
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

import pytest
from in_memory.command_line import CommandLine, command_line
from in_soak import first

from quorate.control.execution.lookup import find_object
from quorate.core.membership.node_deletion import node_cleanup_writes
from quorate.model import keys
from quorate.model.base import replace, with_fields
from quorate.model.cluster.topology import NetworkSpec
from quorate.model.common_properties import PROPERTY_SCHEMAS
from quorate.model.kinds import CHECK, GROUP, KINDS, KINDS_BY_NAME, RESOURCE, Kind, key_of, name_of
from quorate.model.messages.events import EVENTS
from quorate.wire.configuration_file import parse_configuration_file

NODES = ("node1", "node2", "node3")
GROUPS = ("web", "db", "mail", "files")
APP = {"command_line": "/bin/sleep 9", "user": "root"}
NETWORK = NetworkSpec(id="n", name="lan", prefixes=("127.0.1.0/24",))
Entries = dict[str, Any]


class Draw(random.Random):
    """Draws valid configurations from few names, so that two of them differ in every possible way."""

    def some(self, names: Sequence[str], least: int = 0) -> list[str]:
        return self.sample(names, self.randint(least, len(names)))

    def settings(self, **choices: object) -> Entries:
        return {name: value for name, value in choices.items() if self.random() < 0.5}

    def expression(self, names: Sequence[str]) -> str:
        chosen = self.some(names)
        return " and ".join(f"({' or '.join(chosen[at : at + 2])})" for at in range(0, len(chosen), 2))

    def resources(self, port: int) -> Entries:
        made, addresses = Entries(), self.sample(("192.0.2.1", "192.0.2.2"), 2)
        for name in self.some(("app", "cache", "front", "back", "sql")):
            entry: Entries = {
                "type": "generic_application",
                "properties": APP | self.settings(**{"user@node3": "nobody"}),
            }
            if name in {"front", "back"}:
                entry = {"type": "ip_address", "properties": {"address": addresses.pop(), "prefix_length": 24}}
            elif name == "sql":
                entry = {"type": "postgresql", "properties": {"port": port, "data_directory": f"/srv/{port}"}}
                entry |= self.settings(never_primary_nodes=["node3"], asynchronous_nodes=["node2"])
            else:
                paths = [f"/srv/{name}-{port}/{file}" for file in "ab"]  # two resources may not share one
                entry |= self.settings(possible_owners=self.some(NODES), checkpoints=self.some(paths))
            entry |= self.settings(restart_threshold=self.randint(1, 5), starts_after=self.some([*made]))
            entry |= self.settings(pending_timeout_ms=self.choice((5000, 180_000)))
            made[name] = entry | {"depends_on": self.expression([*made])}
        return made

    def configuration(self) -> Entries:
        checks, groups, sets = self.some(("gateway", "space")), Entries(), Entries()
        unused = list[str]()
        for name in self.some(GROUPS):
            port = 5432 + GROUPS.index(name)  # all nodes must try another port, and only one responds here
            groups[name] = {"depends_on": self.expression([*groups, *sets]), "resources": self.resources(port)}
            groups[name] |= self.settings(
                priority=self.randint(1, 3),
                preferred_owners=self.some(NODES),
                needs_checks=self.some(checks),
                reads_from=self.choice(GROUPS),
                preferred_site="north",
            )
            unused.append(name)
            if (free := [one for one in ("early", "late") if one not in sets]) and self.random() < 0.5:
                sets[self.choice(free)] = {"groups": unused, **self.settings(startup_delay_s=5)}
                unused = []
        site = self.choice(("north", "south"))
        timeout = f"generic_application.pending_timeout_ms={self.choice((5000, 9000))}"
        return {
            "cluster": self.settings(description="drawn", start_limit=self.randint(1, 3), type_defaults=[timeout]),
            "nodes": {
                name: self.settings(labels=self.some(("ssd", "gpu")), capacity=["memory=8"])
                | self.choice(({}, {"site": site, "fault_domain": ["rack1"]}))
                for name in NODES
            },
            "fault_domains": {name: {"kind": "site", "location": site} for name in self.some((site, "empty"))},
            "networks": {"lan": self.settings(metric=self.randint(1, 3), description="cable")},
            "checks": {name: {"targets": ["ping://192.0.2.9"], **self.settings(failures=5)} for name in checks},
            "groups": groups,
            "group_sets": sets,
            "fence_devices": {
                name: {"agent": "fence_ipdu", "plugs": dict.fromkeys(self.some(NODES, 1), "1")}
                | self.settings(retries=3, parameters={"ip": self.choice(("192.0.2.7", "192.0.2.8"))})
                for name in self.some(("left", "right"))
            },
            "alert_receivers": {
                name: self.choice(
                    ({"mode": "mail", "target": "a@example.org"}, {"mode": "webhook", "target": "http://a/"})
                )
                | self.settings(severity="error")
                for name in self.some(("ops", "chat"))
            },
        }


def apply(line: CommandLine, text: str, status: int = 0) -> str:
    (line.root / "c.yaml").write_text(text)
    line.world.now_s += 60
    return line.run("apply", "-f", f"{line.root}/c.yaml", "--prune", status=status)


def exported(line: CommandLine) -> str:
    return re.sub(r"(?m)^#.*\n", "", line.run("config", "export"))


def newest_change(line: CommandLine) -> str:
    return str(json.loads(line.run("history", "list", "--json"))["changes"][0]["id"])


def back_up(line: CommandLine) -> str:
    line.run("cluster", "backup", "--to", f"{line.root}/b.tar")
    return f"{line.root}/b.tar"


def as_yaml_data(text: str) -> object:
    """A rename changes the order of keys."""
    return parse_configuration_file(text).data


@pytest.mark.slow
@pytest.mark.parametrize("way", ["file", "revert", "restore", "new cluster"])
@pytest.mark.parametrize("seed", first(3, range(60)))
def test_way_back_gives_exactly_the_earlier_configuration(
    line: CommandLine, seed: int, way: str, tmp_path_factory: pytest.TempPathFactory
) -> None:
    draw = Draw(seed)
    earlier, later = (json.dumps(draw.configuration()) for _ in range(2))
    line.do(line.world.put((key_of(NETWORK), NETWORK)))
    apply(line, earlier)
    wanted, backup = exported(line), back_up(line)
    apply(line, later)
    change, options = newest_change(line), list[str]()
    with contextlib.ExitStack() as stack:
        if way == "new cluster":
            line = stack.enter_context(command_line(tmp_path_factory.mktemp("n")))
            cluster = replace(line.world.view.cluster_spec, id="3b6bb8b8-0000-4000-8000-000000000002")
            line.do(line.world.put((keys.SPEC_CLUSTER, cluster), (keys.SPEC_NETWORK + "m", replace(NETWORK, id="m"))))
            apply(line, later)
        if seed % 3:
            line.run("config", "rename", "node", "node3", "far")
            wanted, options = wanted.replace("node3", "far"), ["--map-node", "node3=far"] * (way == "new cluster")
        if way == "file":
            apply(line, wanted)
        elif way == "revert":
            line.run("history", "revert", change)
        else:
            line.run("cluster", "restore", backup, "--yes", *options)
        assert as_yaml_data(exported(line)) == as_yaml_data(wanted)


EVERYTHING = {
    "cluster": {"preferred_site": "north"},
    "nodes": {"node3": {"site": "north"}},
    "checks": {"gateway": {"targets": ["ping://192.0.2.9"]}},
    "groups": {
        "proxy": {"instances": 2},
        "db": {
            "resources": {
                "sql": {"type": "postgresql", "never_primary_nodes": ["node3"], "asynchronous_nodes": ["node3"]}
            }
        },
        "web": {
            "preferred_owners": ["node3"],
            "preferred_site": "north",
            "needs_checks": ["gateway"],
            "needs_instance_of": ["proxy"],
            "reads_from": "db",
            "depends_on": "db and early",
            "resources": {
                "front": {"type": "ip_address", "properties": {"address": "192.0.2.1", "prefix_length": 24}},
                "back": {"type": "ip_address", "properties": {"address": "192.0.2.2", "prefix_length": 24}},
                "app": {
                    "type": "generic_application",
                    "properties": APP | {"user@node3": "nobody"},
                    "possible_owners": ["node1", "node3"],
                    "depends_on": "front",
                    "starts_after": ["back"],
                },
            },
        },
    },
    "group_sets": {"early": {"groups": ["db"]}, "late": {"depends_on": "early"}},
    "fence_devices": {"left": {"agent": "fence_ipdu", "plugs": {"node2": "2", "node3": "3"}}},
    "alert_receivers": {"ops": {"mode": "mail", "target": "a@example.org"}},
}


@pytest.fixture
def full(line: CommandLine) -> CommandLine:
    line.do(line.world.put((key_of(NETWORK), NETWORK)))
    apply(line, json.dumps(EVERYTHING))
    return line


@pytest.mark.parametrize(
    ("words", "old", "said"),
    [
        ("config rename node node3 new", "node3", "resource sql: changed"),
        ("config rename group db new", "db", "group web: changed"),
        ("config rename group proxy new", "proxy", "group web: changed"),
        ("config rename resource front new", "front", ""),
        ("config rename fault-domain north new", "north", "group web: changed"),
    ],
)
def test_rename_leaves_the_old_name_nowhere_and_can_be_reverted(
    full: CommandLine, words: str, old: str, said: str
) -> None:
    before = exported(full)
    assert said in full.run(*words.split())
    assert as_yaml_data(exported(full)) == as_yaml_data(re.sub(rf"\b{old}\b", "new", before))
    full.run("history", "revert", newest_change(full))
    assert exported(full) == before


def test_eviction_says_what_it_changes_and_no_way_back_revives_the_node_or_a_user(full: CommandLine) -> None:
    full.run("user", "password", "ann", "--role", "viewer", "--password-file", str(password_file(full)))
    backup = back_up(full)
    full.run("user", "revoke", "ann")
    full.run("history", "revert", newest_change(full), status=2)
    full.run("group", "set", "web", "preferred_owners=node1")
    change = newest_change(full)
    full.run("fence", "create", "only", "--agent", "fence_ipdu", "--node", "node3=3")
    said = full.run("node", "evict", "node3")
    assert "quorate fence delete only" in full.printed[-1]
    full.run("fence", "delete", "only")
    assert all(word in said for word in ("possible_owners", "properties.user@node3", "plugs.node3"))
    view = full.world.view
    writes, _ = node_cleanup_writes(view, 3, (), [])
    full.do(full.world.store.commit((), writes))
    full.do(full.world.delete(keys.SPEC_NODE + "3"))
    assert set(re.findall(r"(\w+):.*(?:node3|node 3)", exported(full))) == {"never_primary_nodes", "asynchronous_nodes"}
    assert "[reference_unknown" in full.run("history", "revert", change, status=2)
    full.run("cluster", "restore", backup, "--yes")
    assert (sorted(view.nodes), view.passwords) == ([1, 2], {})


def password_file(line: CommandLine) -> Path:
    (path := line.root / "password").write_text("correct horse battery\n")
    return path


@pytest.mark.parametrize(
    ("words", "user"),
    [
        ("node check delete gateway", "group web (needs_checks)"),
        ("cluster group-set delete early", "group set late (depends_on), group web (depends_on)"),
        ("group delete proxy", "group web (needs_instance_of)"),
    ],
)
def test_object_in_use_is_not_deleted_and_the_remedy_helps(full: CommandLine, words: str, user: str) -> None:
    assert user in full.run(*words.split(), status=2)
    for _ in user.split(","):
        remedy = re.findall(r"for example: quorate (.*)", full.run(*words.split(), status=2))[0]
        full.run(*shlex.split(remedy))
    full.run(*words.split())


def out_of_range() -> Iterator[tuple[str, str, Entries, str]]:
    names = {"cluster": "", "node": "node3", "network": "lan", "check": "gateway", "group": "web", "resource": "app"}
    names |= {"set": "early", "fence_device": "left", "alert_receiver": "ops"}
    for kind in (one for one in KINDS if one.properties):
        if limited := [
            one for one in kind.properties if one.maximum is not None and one.name not in {"weight", "metric"}
        ]:
            yield kind.name, names[kind.name], {limited[-1].name: int(limited[-1].maximum or 0) + 1}, "property_range"


@pytest.mark.parametrize(
    ("kind_name", "name", "fields", "code"),
    [
        *out_of_range(),
        ("network", "lan", {"metric": 0, "auto_metric": False}, "property_range"),
        ("cluster", "", {"time_zone": "Nowhere/Else"}, "time_zone_unknown"),
        ("node", "node2", {"fault_domain": ("north",)}, "fault_domain_elsewhere"),
        ("check", "gateway", {"targets": ("ping://name",)}, "check_target_form"),
        ("group", "db", {"needs_checks": ("none",)}, "name_unknown"),
        ("group", "proxy", {"instances": 1}, "needed_group_not_cloned"),
        ("resource", "sql", {"required_standbys": 2, "synchronous_standbys": 2}, "commits_would_always_wait"),
        ("resource", "back", {"stored_properties": {"address": "192.0.2.0", "prefix_length": 24}}, "address_of_subnet"),
        ("resource", "back", {"stored_properties": {"address": "no", "prefix_length": 24}}, "property_form"),
        ("fence_device", "left", {"agent": "kdump"}, "fence_agent_form"),
        ("alert_receiver", "ops", {"target": "nobody"}, "mail_address_form"),
    ],
)
def test_all_ways_refuse_the_same_value(
    full: CommandLine, kind_name: str, name: str, fields: Entries, code: str
) -> None:
    kind, good_file = KINDS_BY_NAME[kind_name], exported(full)
    (good,) = (spec for spec in full.world.view.specs(kind).values() if not name or name_of(spec) == name)
    full.do(full.world.put((key_of(good), with_fields(good, fields))))  # as an older release could have accepted it
    bad_file, backup = exported(full), back_up(full)
    apply(full, good_file)
    values = fields.get("stored_properties", fields)
    typed = (f"{one}={','.join(value) if isinstance(value, tuple) else value}" for one, value in values.items())
    outputs = {
        "command": full.run("config", "set", f"{kind_name}/{name}".rstrip("/"), *typed, status=2),
        "file": apply(full, bad_file, status=2),
        "revert": full.run("history", "revert", newest_change(full), status=2),
        "restore": full.run("cluster", "restore", backup, "--yes", status=2),
        "dry run": full.run("cluster", "restore", backup, "--dry-run", status=2),
    }
    assert {way: text for way, text in outputs.items() if f"[{code}" not in text} == {}
    assert exported(full) == good_file


def test_restore_names_each_invalid_value_and_takes_corrections(full: CommandLine) -> None:
    view, good_file = full.world.view, exported(full)
    web, check = find_object(view, GROUP, "web"), find_object(view, CHECK, "gateway")
    back = find_object(view, RESOURCE, "back")
    bad = (
        replace(web, priority=9999),
        replace(check, targets=()),
        replace(back, stored_properties={**back.properties, "gone": 1}),
    )
    full.do(full.world.put(*((key_of(spec), spec) for spec in bad)))
    backup = back_up(full)
    apply(full, good_file)
    refusal = full.run("cluster", "restore", backup, "--yes", status=2)
    places = re.findall(r"--correct (\S+)=VALUE", refusal)
    assert places == ["check/gateway.targets", "group/web.properties.priority", "resource/web/back.properties.gone"]
    assert "--skip check/gateway" in refusal
    wrong = full.run(
        "cluster",
        "restore",
        backup,
        "--yes",
        "--correct",
        "group/wb.priority=1",
        "--correct",
        "group/web.x=1",
        status=2,
    )
    assert "did you mean group/web?" in wrong
    assert "group/web.x" in wrong
    full.run(
        "cluster",
        "restore",
        backup,
        "--yes",
        "--skip",
        "check/gateway",
        "--correct",
        f"{places[1]}=7",
        "--correct",
        f"{places[2]}=",
    )
    assert exported(full) == good_file.replace("  web:\n", "  web:\n    priority: 7\n")


@pytest.mark.parametrize("kind", KINDS, ids=lambda kind: kind.name)
def test_kind_has_its_events_and_a_remedy_for_each_refused_deletion(kind: Kind[Any]) -> None:
    """A missing event would otherwise be noticed only by the node that wants to publish it."""
    verbs = ["changed"] * (kind.name != "network") + ["created", "deleted"] * (kind.editable is None)
    assert {f"{kind.name}_{verb}" for verb in verbs} <= EVENTS.keys()
    assert all(one.release for one in kind.references if one.on_delete == "refuse")
    assert not kind.properties or PROPERTY_SCHEMAS[kind.name] is kind.schema


@pytest.mark.parametrize(
    ("words", "said"),
    [
        ("remove db --yes", "group web: changed"),
        ("group delete web --force", "resource app: removed"),
        ("resource move-to-group web/app db", "resource front: changed"),
        ("resource type set generic_application pending_timeout_ms=10min", "resource app: changed"),
    ],
)
def test_command_names_the_other_objects_that_it_changes(full: CommandLine, words: str, said: str) -> None:
    assert said in full.run(*words.split(), "--dry-run")
    assert said in full.run(*words.split())


def test_revert_names_the_other_objects_that_it_changes(full: CommandLine) -> None:
    full.run("group", "create", "new")
    change = newest_change(full)
    full.run("group", "depends-on", "web", "new")
    assert "group web: changed" in full.run("history", "revert", change)


def test_deleted_objects_are_shown_by_their_names(full: CommandLine) -> None:
    backup = back_up(full)
    shown = [apply(full, json.dumps({"groups": {"web": {"preferred_owners": ["node2"]}}}))]
    shown += [full.run("history", "show", newest_change(full)), full.run("cluster", "restore", backup, "--yes")]
    assert "preferred_owners: ['node2'] -> ['node3']" in shown[-1]
    assert [found for text in shown for found in re.findall(r"(?m)^(?!  id ).*[0-9a-f]{8}-[0-9a-f]{4}-.*", text)] == []


def test_file_undoes_the_rename_of_a_site_and_keeps_racks_in_one_site(full: CommandLine) -> None:
    full.run("node", "set", "node3", "fault_domain=rack4")
    full.run("cluster", "fault-domain", "set", "rack4", "--location", "cellar")
    wanted = exported(full)
    full.run("config", "rename", "fault-domain", "north", "south")
    apply(full, wanted)
    assert exported(full) == wanted
    moved = wanted.replace("parent: north", "parent: west").replace(
        "fault_domains:", "fault_domains:\n  west: {kind: site}"
    )
    assert "[fault_domain_elsewhere" in apply(full, moved, status=2)


def test_restore_keeps_a_newer_group_that_is_skipped(full: CommandLine) -> None:
    backup = back_up(full)
    for name in ("kept", "lost"):
        full.run("group", "create", name)
    full.run("cluster", "restore", backup, "--yes", "--skip", "group/kept")
    assert ("kept" in exported(full), "lost" in exported(full)) == (True, False)


def test_defaults_of_an_unknown_type_are_refused(line: CommandLine) -> None:
    assert "no resource type 'nope'" in line.run(
        "cluster", "set", "type_defaults=nope.pending_timeout_ms=5000", status=2
    )
