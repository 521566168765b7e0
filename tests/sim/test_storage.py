"""Simulated clusters with a quorum storage: scenarios, random seeds, and a vote that is not counted."""

from __future__ import annotations

from collections import Counter

import pytest
from simulator.options import Options
from simulator.random_cluster import draw_with_storage, draw_with_witness
from simulator.run import judge, replay_command, run
from simulator.scenarios.storage_scenarios import STORAGE_SCENARIOS, StorageScenario
from simulator.world import World

from quorate.model import keys
from quorate.model.base import encode, replace
from quorate.model.quorum.configuration import QuorumSpec
from quorate.model.records import Put

pytestmark = pytest.mark.slow

SEEDS = range(7, 48, 8)


@pytest.mark.timeout(120)
@pytest.mark.parametrize("simulated", STORAGE_SCENARIOS, ids=lambda scenario: scenario.name)
def test_every_guarantee_holds_in_each_scenario_with_a_quorum_storage(simulated: StorageScenario) -> None:
    assert simulated.run().problem == ""


def test_groups_run_on_while_the_quorum_resource_loses_its_vote_and_gets_it_again() -> None:
    """The records change as `core.quorum.votes` decides. The real vote changes while the record says *pending*."""
    world = World(Options(seed=3, nodes=2, groups=2, storage="lock", nothing_ends=True, quiet_after_s=20.0, end_s=30.0))

    def groups() -> dict[str, int]:
        """Return when each assignment and each report about a group was last written."""
        items = world.engine.read(prefixes=[keys.ASSIGNMENT, keys.STATUS]).items
        return {i.key: i.mod_revision for i in items if i.key.startswith(keys.ASSIGNMENT) or "/group/" in i.key}

    world.run(until=8.0)
    assert world.whole()
    before, quorum_at = groups(), world.media._quorum_at
    voting = QuorumSpec(model="node_and_disk_majority", kind="directory", path="/quorum", votes=1, member="1")
    leaving = replace(voting, model="node_majority", votes=0, vote_pending=True)
    joining = replace(voting, votes=0, vote_pending=True)
    for spec, votes in ((leaving, True), (leaving, False), (QuorumSpec(), False), (joining, True), (voting, True)):
        world.media._quorum_at = quorum_at if votes else None
        assert world.store.execute((), (Put(keys.SPEC_QUORUM, encode(spec)),)).succeeded
        world.run(until=world.now + 2.0)
        assert world.whole(), spec
    assert groups() == before
    world.run()
    assert judge(world) == ""


@pytest.mark.parametrize("simulated", [s for s in STORAGE_SCENARIOS if s.uncounted], ids=lambda scenario: scenario.name)
def test_checkers_notice_if_the_vote_of_the_quorum_storage_is_not_counted(simulated: StorageScenario) -> None:
    assert simulated.run(counted=False).problem


@pytest.mark.timeout(300)
def test_every_guarantee_holds_in_random_clusters_with_a_quorum_storage() -> None:
    counts: Counter[tuple[int, str]] = Counter()
    for seed in SEEDS:
        result = run(draw_with_storage(seed))
        command = replay_command(seed, kind="storage")
        assert not result.problem, f"seed {seed}: {result.problem}; replay with: {command}"
        counts += result.counts
    assert counts[0, "quorum storage claimed"] > 2 * len(SEEDS), "who holds the storage hardly ever changed"
    assert counts[0, "quorum storage given up: this node could not renew its control of the quorum storage"]


@pytest.mark.timeout(300)
def test_every_guarantee_holds_in_random_clusters_with_a_witness_host() -> None:
    for seed in SEEDS[:3]:
        result = run(draw_with_witness(seed))
        assert not result.problem, f"seed {seed}: {result.problem}"
