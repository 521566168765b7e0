"""A restore brings each setting back, also for renamed nodes and in a new cluster, or it says what it leaves out."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator

import msgspec
import pytest
from in_memory.command_line import CommandLine, command_line

from quorate.control.backup.restore_contents import RESTORABLE_PREFIXES
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.topology import NetworkSpec
from quorate.model.common_properties import NODE_SCHEMA
from quorate.model.kinds import KINDS
from quorate.model.quorum.configuration import QuorumSpec

SPECIFICATIONS = [key for name, key in vars(keys).items() if name.startswith("SPEC_")]
NETWORK = NetworkSpec(id="n", name="a", prefixes=("127.0.1.0/24",))
FILE = """
managed_by: test
nodes:
  node3: {description: far away, labels: [ssd], site: north, fault_domain: [rack1], capacity: [memory=8]}
fence_devices: {pdu: {agent: fence_ipdu, plugs: {node3: 2}}}
groups:
  web:
    needs_labels: [ssd]
    resources:
      app:
        type: generic_application
        possible_owners: [node3]
        properties: {command_line: /bin/sleep 9, user: root, user@node3: nobody}
  db:
    preferred_owners: [node3]
    resources: {server: {type: postgresql, never_primary_nodes: [node3], asynchronous_nodes: [node3]}}
"""


@pytest.fixture
def backup(line: CommandLine) -> str:
    (line.root / "c.yaml").write_text(FILE)
    line.run("apply", "-f", f"{line.root}/c.yaml")
    line.run("cluster", "fault-domain", "create", "south", "--description", "still empty")
    line.do(line.world.put((keys.SPEC_NETWORK + "n", replace(NETWORK, interface_descriptions={3: "port 7"}))))
    line.run("cluster", "backup", "--to", f"{line.root}/b.tar")
    return f"{line.root}/b.tar"


@pytest.fixture
def new(tmp_path_factory: pytest.TempPathFactory) -> Iterator[CommandLine]:
    with command_line(tmp_path_factory.mktemp("n")) as made:
        cluster = replace(made.world.view.cluster_spec, id="3b6bb8b8-0000-4000-8000-000000000002")
        made.do(made.world.put((keys.SPEC_CLUSTER, cluster), (keys.SPEC_NETWORK + "n", NETWORK)))
        yield made


def exported(line: CommandLine) -> str:
    return re.sub(r"(?m)^#.*\n|^  \w+: \{\}\n", "", line.run("config", "export")) + line.run(
        "cluster", "fault-domain", "list", "--json"
    )


def test_restore_reads_all_specifications_and_this_test_has_each_reference_to_a_node() -> None:
    assert set(SPECIFICATIONS) <= set(RESTORABLE_PREFIXES)
    records = (kind.spec for kind in KINDS)
    fields = {field.name for record in records for field in msgspec.structs.fields(record) if field.type is not bool}
    needed = {name for name in fields if re.search(r"(nodes|owners|plugs)$", name)}
    needed |= {one.name for one in NODE_SCHEMA.settable}
    assert {name for name in needed if f"{name}:" not in FILE} == {"weight"}


def test_restore_follows_a_renamed_node(line: CommandLine, backup: str) -> None:
    line.run("config", "rename", "node", "node3", "far")
    wanted = exported(line)
    line.run("node", "set", "far", "labels=ssd,new")
    assert "warning" not in line.run("cluster", "restore", backup, "--yes") + line.printed[-1]
    assert exported(line) == wanted


def test_new_cluster_gets_every_setting(line: CommandLine, backup: str, new: CommandLine) -> None:
    new.run("config", "rename", "node", "node1", "far")
    new.run("config", "rename", "node", "node3", "node1")
    new.run("cluster", "restore", backup, "--yes", "--map-node", "node3=far")
    assert exported(new) == exported(line).replace("node3", "far")
    assert new.world.view.networks["n"].record.interface_descriptions == {1: "port 7"}


def test_restore_names_what_it_leaves_out(line: CommandLine, backup: str, new: CommandLine) -> None:
    line.run("node", "set", "node2", "weight=0")
    line.do(line.world.put((keys.SPEC_QUORUM, QuorumSpec(dynamic_votes=False, lower_priority_node=1))))
    line.run("cluster", "backup", "--to", backup)
    new.run("config", "rename", "node", "node3", "far")
    new.run("cluster", "restore", backup, "--dry-run", "--json", status=2)
    problems = {one["where"]: one for one in json.loads(new.printed[-1])["problems"]}
    assert problems.keys() >= {"db/server.never_primary_nodes", "db/server.asynchronous_nodes", "users"}
    assert "labels" in problems["node3"]["what"]
    assert problems["node2"]["remedy"].endswith("quorate node set node2 weight=0")
    assert "dynamic_votes=False, lower_priority_node=node1" in problems["quorum"]["what"]


def test_restore_takes_no_label_that_a_running_group_needs(line: CommandLine, backup: str) -> None:
    line.run("node", "set", "node1", "labels=ssd")
    line.run("group", "start", "web")
    line.do(line.world.assign("web", 1))
    assert "[label_in_use" in line.run("cluster", "restore", backup, "--yes", status=2)


def test_backup_from_before_the_first_fault_domain_has_none(line: CommandLine) -> None:
    line.run("cluster", "backup", "--to", f"{line.root}/b.tar")
    line.run("cluster", "fault-domain", "create", "south")
    assert "removed  fault_domain south" in line.run("cluster", "restore", f"{line.root}/b.tar", "--yes")
