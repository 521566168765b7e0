"""`quorate cluster create` for several machines: what it proposes, and that it goes on after each interruption."""

from __future__ import annotations

import json
from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path

import pytest
from in_memory.command_line import CommandLine

from quorate.adapters.encryption import keyring_from_file
from quorate.cli.cluster_setup import ClusterSetup, SetupStepFailed
from quorate.control.execution.secret_values import secret_associated_data
from quorate.core.validation.measurements import Measurements
from quorate.core.validation.proposal import ClusterProposal, propose_cluster
from quorate.model.base import decode
from quorate.model.keys import SPEC_RESOURCE
from quorate.model.problems import Refused
from quorate.model.resources.workload import CORE_ADDRESS_RESOURCE_ID, ResourceSpec
from quorate.node.config.identity import SavedCluster
from quorate.node.config.paths import FilePaths
from quorate.runtime.child_programs import ProgramResult
from quorate.schema.validation import MachineAddress, MachineInventory, NetworkMeasurement

NAMES = ("node1", "node2", "node3")


def measured(clusters: dict[str, str], *paths: NetworkMeasurement) -> Measurements:
    """Return machines that share three subnets, and each have a bridge for containers. Only node1 has a fourth one."""

    def facts(name: str) -> MachineInventory:
        own = [f"10.0.1.{name[-1]}", f"10.0.2.{name[-1]}", f"10.0.9.{name[-1]}", "172.17.0.1", f"fd00::{name[-1]}"]
        own += ["10.0.4.1"] * (name == "node1")
        addresses = (MachineAddress(address=one, prefix_length=64 if ":" in one else 24, interface="e") for one in own)
        return MachineInventory(
            host_name=f"{name}.example.org", cluster=clusters.get(name, ""), addresses=tuple(addresses)
        )

    return Measurements({name: facts(name) for name in NAMES}, paths=paths, logins={name: name for name in NAMES})


def test_proposal_has_the_short_host_names_and_the_subnets_in_which_all_machines_reach_each_other() -> None:
    blocked = NetworkMeasurement(sender="node1", receiver="node2", network="10.0.2.0/24", sent=9, received=0)
    proposal = propose_cluster("alpha", measured({}, blocked), {}, {})
    assert tuple(node.name for node in proposal.nodes) == NAMES
    assert proposal.networks == {"a": "10.0.1.1/24", "b": "10.0.9.1/24"}
    chosen = propose_cluster("alpha", measured({}), {}, {"a": "10.0.9.0/24"})
    assert (chosen.networks, chosen.client_networks) == ({"b": "10.0.1.1/24", "c": "10.0.2.1/24"}, {"a": "10.0.9.1/24"})


def test_node_of_another_cluster_and_a_subnet_that_not_all_machines_have_are_refused_together() -> None:
    with pytest.raises(Refused) as refused:
        propose_cluster("alpha", measured({"node2": "beta"}), {"x": "10.0.4.0/24", "y": "nonsense"}, {})
    assert [one.code for one in refused.value.problems] == ["machine_in_other_cluster", *["subnet_not_common"] * 2]


@dataclass
class Machines:
    """Machines in memory, which refuse what real ones refuse. The command with the number `fails_at` is lost."""

    status: dict[str, object]
    fails_at: int
    clusters: dict[str, str] = field(default_factory=dict)
    started: set[str] = field(default_factory=set)
    said: list[str] = field(default_factory=list)

    def run(self, machine: str, words: Sequence[str], given: bytes) -> ProgramResult:
        output = self._carry_out(machine, " ".join(words[:3]), given)
        self.fails_at -= words[1] != "status"
        if output is None or (self.fails_at == 0 and words[1] != "status"):
            return ProgramResult(255, b"", b"Connection closed", "")
        return ProgramResult(0, output, b"", "")

    def _carry_out(self, machine: str, command: str, given: bytes) -> bytes | None:
        if command in {"quorate cluster create", "quorate node join"}:
            assert machine not in self.clusters
            assert (given == b"token") if command.endswith("join") else not self.clusters
            self.clusters[machine] = "alpha"
        elif command.startswith("systemctl"):
            assert machine in self.clusters
            self.started.add(machine)
        elif machine not in self.started:
            return None
        return json.dumps(self.status).encode() if "status" in command else b"token"

    def set_up(self) -> ClusterProposal:
        proposal = propose_cluster("alpha", measured(self.clusters), {}, {})
        ClusterSetup("alpha", proposal, (), (), self.run, self.said.append, timeout_s=0.0).execute()
        return proposal


@pytest.mark.parametrize("step", range(1, 9))
def test_set_up_goes_on_after_an_interruption_at_any_step(line: CommandLine, step: int) -> None:
    machines = Machines(json.loads(line.run("status", "--json")), step)
    with pytest.raises(SetupStepFailed, match="Connection closed"):
        machines.set_up()
    assert machines.set_up().nodes[0].is_node
    assert machines.started == set(NAMES)


def test_ctrl_c_during_the_set_up_says_how_to_go_on() -> None:
    def interrupt(_machine: str, _words: Sequence[str], _given: bytes) -> ProgramResult:
        raise KeyboardInterrupt

    said = list[str]()
    with pytest.raises(KeyboardInterrupt):
        ClusterSetup("alpha", propose_cluster("alpha", measured({}), {}, {}), (), (), interrupt, said.append).execute()
    assert "run the same command again" in said[-1]


def test_only_a_join_into_an_existing_cluster_announces_the_wait_after_an_eviction(line: CommandLine) -> None:
    machines = Machines(json.loads(line.run("status", "--json")), -1)
    machines.set_up()
    del machines.clusters["node3"]
    machines.set_up()
    told = [one for one in machines.said if "eviction" in one]
    assert told == ["node3 joins; after an eviction, that takes up to add_evict_delay_s (60 s)"]
    assert machines.said[machines.said.index(told[0]) + 1] == "node3 has joined"


def test_set_up_fails_if_a_node_does_not_come_up(line: CommandLine) -> None:
    status = json.loads(line.run("status", "--json"))
    status["nodes"][2]["state"] = "joining"
    with pytest.raises(SetupStepFailed, match="waited 0 s for all nodes to be up"):
        Machines(status, -1).set_up()


@pytest.mark.parametrize(
    ("words", "code"),
    [
        ("alpha root@n1 n1", "name_given_twice"),
        ("alpha! n1", "name_form"),
        ("alpha n1 --ssh /bin/false", "validation_machine_unreachable"),
        ("alpha n1 --dns-name alpha.example.com", "--dns-key-file"),
        ("alpha n1 --node-name x", "option_without_effect"),
    ],
)
def test_wrong_input_changes_no_machine(line: CommandLine, words: str, code: str) -> None:
    assert code in line.run("cluster", "create", *words.split(), status=2)


DNS_OPTIONS = "--address 10.77.1.9 --dns-name alpha.example.com --dns server=10.77.1.53 --dns key_name=quorate"


def test_new_cluster_has_its_dns_name_with_an_encrypted_key(
    line: CommandLine, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    line = CommandLine(line.world, line.loop, tmp_path / "new")
    monkeypatch.setenv("QUORATE_ROOT", str(line.root))
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
    (tmp_path / "key").write_text("c2VjcmV0\n")
    words = f"cluster create alpha --no-check --network a=10.77.1.1/24 --dns-key-file {tmp_path}/key {DNS_OPTIONS}"
    wrong = line.run(*words.replace("server=10.77.1.53", "ttl_s=soon").split(), status=2)
    assert ("server" in wrong, "ttl_s" in wrong) == (True, True)
    line.run(*words.split())
    paths = FilePaths.from_environment()
    saved = decode(paths.saved_cluster.read_bytes(), SavedCluster)
    records = (decode(one, ResourceSpec) for key, one in saved.core_group.items() if key.startswith(SPEC_RESOURCE))
    (name,) = (one for one in records if one.type == "network_name")
    wanted = {"name": "alpha.example.com", "address": "10.77.1.9", "server": "10.77.1.53", "key_name": "quorate"}
    assert (name.properties, name.depends_on) == (wanted, ((CORE_ADDRESS_RESOURCE_ID,),))
    opened = keyring_from_file(paths.secret_keys).open(name.secrets["key"], secret_associated_data(name, "key"))
    assert opened == "c2VjcmV0"
