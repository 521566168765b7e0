"""Walk through every order of clean stops and starts, of any length, with the real decisions about votes.

In each state, either all running nodes find the store, or each names an absent node and a command that is accepted.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path

import pytest
from in_memory.small_views import Cluster
from in_memory.task_context import GivenContext

from quorate.adapters.etcd.data_file import data_file_path
from quorate.control.queries.stale_data import force_quorum_remedy, store_outage_remedy
from quorate.core.authority.messages import Peer, PeerObservation, SentinelReport
from quorate.core.quorum import votes
from quorate.core.quorum.light_witness import (
    ArbitrationDelays,
    ReplaceWitnessRecord,
    TieBreakInputs,
    next_tie_break_step,
)
from quorate.core.quorum.recovery import plan_force_quorum
from quorate.model import keys
from quorate.model.base import LocalValue, encode, replace
from quorate.model.cluster.nodes import ClusterSpec, NodeSpec
from quorate.model.quorum.configuration import QUORUM_RESOURCE_VOTER_ID, QuorumSpec, QuorumStorageStatus
from quorate.model.quorum.light_witness import WITNESS_ALLOWS_EITHER_NODE, next_witness_record
from quorate.model.quorum.member_log import RaftLogPosition
from quorate.node.config.identity import Identity, SavedCluster
from quorate.node.config.paths import FilePaths
from quorate.node.daemon.peers import PeerEndpoints
from quorate.node.etcd.voters import _losing_vote
from quorate.node.setup.force_quorum_plan import build_force_quorum_plan

WITNESS = QUORUM_RESOURCE_VOTER_ID
CLUSTERS = {
    "three nodes": (3, QuorumSpec()),
    "three static votes": (3, QuorumSpec(dynamic_votes=False)),
    "two nodes": (2, QuorumSpec()),
    "witness host": (2, QuorumSpec(model="node_and_disk_majority", kind="witness", path="w:1", votes=1)),
    "directory": (2, QuorumSpec(model="node_and_disk_majority", kind="directory", path="/q", votes=1)),
    "disk": (2, QuorumSpec(model="node_and_disk_majority", kind="block_device", path="/dev/q", votes=1)),
    "light witness": (2, QuorumSpec(model="light_witness", kind="share", path="/q")),
}


class State(LocalValue):
    quorum: QuorumSpec
    running: frozenset[int]
    voters: frozenset[int]
    known: tuple[frozenset[int], ...]
    """The voters that each node has on its disk."""
    newness: tuple[int, ...]
    """The rank of each node's data."""

    @property
    def nodes(self) -> range:
        return range(1, len(self.known) + 1)

    @property
    def current(self) -> frozenset[int]:
        return self.running - {WITNESS}

    @property
    def works(self) -> bool:
        return bool(self.current) and votes.has_majority(self.voters, self.running)

    def specs(self, voters: frozenset[int]) -> tuple[NodeSpec, ...]:
        return tuple(
            NodeSpec(node=n, name=f"n{n}", fabric_address=f"10.0.0.{n}", votes=int(n in voters)) for n in self.nodes
        )

    def log(self, node: int) -> RaftLogPosition:
        return RaftLogPosition(str(node), self.newness[node - 1])

    def heard_by(self, node: int) -> tuple[PeerObservation, ...]:
        led = {other: self.works and other in self.voters for other in self.current - {node}}
        return tuple(
            PeerObservation(
                Peer(n, ""), int(on), up=on, acting=False, silent=False, log=self.log(n), log_in_use=on, log_led=on
            )
            for n, on in led.items()
        )


def written(state: State, voters: frozenset[int]) -> State:
    """Return the state after a write that all running nodes have got."""
    ages = [len(state.known) if n in state.running else state.newness[n - 1] for n in state.nodes]
    known = tuple(voters if n in state.running else state.known[n - 1] for n in state.nodes)
    return replace(state, voters=voters, known=known, newness=tuple(map(sorted(set(ages)).index, ages)))


def voters_after_stop(state: State, node: int) -> frozenset[int]:
    made, voters = Cluster(len(state.known)), state.voters
    made.put(keys.SPEC_QUORUM, state.quorum)
    has_witness = WITNESS in state.running
    made.put(
        keys.node_status_key(node, "quorum"),
        QuorumStorageStatus(incarnation=f"{node}.a", controls_storage=has_witness, runs=has_witness),
    )
    while True:
        for spec in state.specs(voters):
            made.put(f"{keys.SPEC_NODE}{spec.node}", spec)
            made.member(spec.node, up=spec.node in state.running)
            made.node(spec.node, stopping=spec.node not in state.running - {node})
        losing = _losing_vote(made.view)
        if state.quorum.model == "light_witness":  # the record must name the other node first
            return (voters - losing or voters) if has_witness else voters
        step = votes.next_vote_step(
            votes.VoteState(
                state.quorum.model,
                {n: votes.NodeVote(n in voters, False, int(n not in losing), n in state.running) for n in state.nodes},
                tuple(votes.StoreMember(voter, voter, learner=False) for voter in voters),
                quorum_votes=WITNESS in voters,
                quorum_member=f"{WITNESS:x}" if WITNESS in voters else "",
                runs=has_witness,
                dynamic=state.quorum.dynamic_votes,
            )
        )
        if not isinstance(step, votes.RecordNodeVote):
            return voters
        voters -= {step.node}


def wins_light_witness(state: State, node: int) -> bool:
    record = next_witness_record(
        None,
        0,
        cluster="c",
        holder=WITNESS_ALLOWS_EITHER_NODE if len(state.voters) == 2 else min(state.voters),
        claim="",
    )
    inputs = TieBreakInputs(
        node,
        record,
        0,
        reached=WITNESS in state.running,
        leads=False,
        silent_s=9.0,
        head_start=True,
        voters="both" if len(state.known[node - 1]) == 2 else "other",
    )
    return next_tie_break_step(inputs, ArbitrationDelays(1.0, 1.0), None) == ReplaceWitnessRecord(node)


def switched(state: State, machine: int) -> State:
    """Stop or start a node or the witness, and let the cluster settle."""
    if state.works and machine in state.current:
        state = written(state, voters_after_stop(state, machine))
    state = replace(state, running=state.running ^ {machine})
    if (
        state.quorum.model == "light_witness"
        and not state.works
        and any(wins_light_witness(state, n) for n in state.current)
    ):
        state = replace(state, voters=state.current)
    if not state.works:
        return state
    if WITNESS not in state.voters:
        assert max(state.newness[n - 1] for n in state.current) == max(state.newness), "no change is lost"
    check_all_find_the_database(state)
    return written(state, state.voters | state.current)


def check_all_find_the_database(state: State) -> None:
    working = {spec.client_url for spec in state.specs(state.voters) if spec.votes and spec.node in state.running}
    for node in state.current - state.voters:
        context = GivenContext(node=node, nodes=state.specs(state.known[node - 1]))
        context.heard_nodes = state.heard_by(node)
        peers = PeerEndpoints(context, lambda: True)
        peers.on_report()
        assert working & set(peers.endpoints()), (node, state)


def all_states(count: int, quorum: QuorumSpec) -> Iterator[State]:
    nodes = frozenset(range(1, count + 1))
    machines, voters = nodes | ({WITNESS} if quorum.kind else set()), nodes | ({WITNESS} if quorum.votes else set())
    due = [State(quorum, machines, voters, (voters,) * count, (0,) * count)]
    seen = set(due)
    while due:
        yield (state := due.pop())
        following = {switched(state, machine) for machine in machines} - seen
        seen |= following
        due += following


def check_is_accepted(root: Path, state: State, node: int, without: tuple[str, ...]) -> None:
    known = state.known[node - 1]
    paths = FilePaths(root / f"{node}-{sorted(known)}-{without}")
    if paths.store.exists():
        return
    data_file_path(paths.store / f"node-{node}").parent.mkdir(parents=True)
    data_file_path(paths.store / f"node-{node}").touch()
    paths.identity.write_bytes(encode(Identity(cluster_id="c", cluster_name="c", node=node, name=f"n{node}")))
    cluster = ClusterSpec(name="c", id="c")
    paths.saved_cluster.write_bytes(
        encode(SavedCluster(cluster_id="c", cluster=cluster, nodes=state.specs(known), quorum=state.quorum))
    )
    assert (build_force_quorum_plan(paths, without).seed is None) == (node in known)


@pytest.mark.parametrize("cluster", CLUSTERS)
def test_each_order_of_stops_and_starts_has_a_way_to_a_working_store(cluster: str, tmp_path: Path) -> None:
    waiting = [state for state in all_states(*CLUSTERS[cluster]) if state.current and not state.works]
    assert waiting
    for state in waiting:
        absent = {f"n{node}" for node in state.nodes if node not in state.running}
        chosen = set()
        for node in state.current:
            known, heard = state.known[node - 1], state.heard_by(node)
            specs, report = state.specs(known), SentinelReport(1, 0.0, "", 0.0, "", 0, acting=False, heard=heard)
            waits = store_outage_remedy(report, specs, specs[node - 1], known)
            assert set(re.findall(r"(?:waits for|arrive from) (?:the )?(?:quorum resource, )?(n\d)", waits)) & absent, (
                waits
            )
            forcing = plan_force_quorum(node, state.log(node), heard, nodes=state.nodes, voters=known)
            assert forcing is not None, state
            text = force_quorum_remedy(forcing, specs)
            assert f"make sure that {', '.join(sorted(absent))} " in text
            check_is_accepted(tmp_path, state, forcing.node, tuple(re.findall(r"--without (\w+)", text)))
            chosen.add(forcing.node)
        (forced,) = chosen
        assert state.newness[forced - 1] == max(state.newness[node - 1] for node in state.current)
        check_all_find_the_database(replace(state, voters=frozenset({forced}), running=frozenset(state.nodes)))


def test_isolated_nodes_give_a_figure_by_which_the_administrator_can_choose_between_them() -> None:
    specs = [NodeSpec(node=node, name=f"n{node}") for node in (1, 2, 3)]
    for node, last_entry in ((1, 4711), (2, 4715)):
        log = RaftLogPosition("a", last_entry)
        forcing = plan_force_quorum(node, log, (), nodes=(1, 2, 3), voters=frozenset({1, 2, 3}))
        assert forcing is not None
        assert f"(Raft index {last_entry}; of isolated nodes, choose only one" in force_quorum_remedy(forcing, specs)
