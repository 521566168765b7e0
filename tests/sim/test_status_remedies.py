"""A cluster without majority or coordinator: the remedy in its status solves the problem."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

from simulator.options import Options
from simulator.scenarios.scripts import leave
from simulator.world import World

from quorate.control.nodes.rebuild_member import stale_member_data_error
from quorate.control.queries.stale_data import CACHE_STALE_AFTER_S
from quorate.control.queries.status import cluster_status
from quorate.core.authority.timings import DEFAULT_TIMINGS, WIDE_TIMINGS, Timings
from quorate.core.view.cluster_view import ClusterView
from quorate.model.problems import Problem


@dataclass
class Look:
    """A simulated node, as its status sees it (`control.execution.read_context`)."""

    world: World
    node: int = 1

    @property
    def view(self) -> ClusterView:
        loop = self.world.nodes[self.node].service.loop
        return loop.view if loop is not None else ClusterView()

    def cache_age_s(self) -> float:
        return 0.0 if self.world.store.reached_by(self.node) else CACHE_STALE_AFTER_S

    def store_problems(self) -> tuple[Problem, ...]:
        if self.world.nodes[self.node].disk.runs or not self.cache_age_s():
            return ()
        return (stale_member_data_error(f"node{self.node}", "its disk is older"),)

    def vote_change_blocker(self) -> str:
        return ""

    def wall_time_s(self) -> float:
        return self.world.now

    def processes(self) -> Mapping[str, int]:
        return {}

    def remedies(self) -> dict[str, str]:
        """Return the remedy of every problem by its code."""
        return {problem.code: problem.remedy for problem in cluster_status(self).problems}


def three_nodes(timings: Timings = DEFAULT_TIMINGS) -> Look:
    """Return the first of three nodes, which are about to start."""
    return Look(World(Options(seed=1, nodes=3, timings=timings, expulsion_limit=1, quiet_after_s=30.0, end_s=60.0)))


def test_majority_returns_when_the_voters_that_the_status_names_are_started() -> None:
    look = three_nodes()
    world = look.world
    world.run(10.0)
    assert look.remedies() == {}
    for node in (2, 3):
        leave(world, node)
        world.run(world.now + 3.0)
        world.nodes[node].power_off()
    world.run(world.now + 3.0)
    assert look.remedies()["store_without_majority"].startswith("start nodes node2 and node3; ")
    for node in (2, 3):
        world.nodes[node].power_on()
    world.run(world.now + 10.0)
    assert not {"store_without_majority", "no_coordinator"} & look.remedies().keys()
    assert world.whole()


def test_nodes_that_have_just_started_choose_a_coordinator_by_themselves() -> None:
    """The status once advised to start all nodes, although they ran."""
    look = three_nodes(WIDE_TIMINGS)
    while len(look.view.authority.joins) < 3:
        look.world.run(look.world.now + 0.005)
    assert look.remedies()["no_coordinator"].startswith("wait up to 30 s: the nodes choose a coordinator")
    look.world.run(look.world.now + 5.0)
    assert look.remedies() == {}


def test_member_with_an_older_disk_comes_back_when_all_other_voters_are_started() -> None:
    look = three_nodes()
    world = look.world
    world.run(10.0)
    for node in world.nodes.values():
        node.power_off()
    world.nodes[1].disk.put_back(0.5)
    world.run(world.now + 3.0)
    for number in (1, 2):
        world.nodes[number].power_on()
    world.run(world.now + 8.0)
    assert [node.disk.runs for node in world.nodes.values()] == [False, True, False]
    (told,) = look.store_problems()
    assert (told.code, told.remedy.partition(";")[0]) == ("store_member_older", "start all other voters")
    world.nodes[3].power_on()
    world.run(world.now + 10.0)
    assert world.nodes[1].disk.runs
    assert world.whole()
    assert "store_member_older" not in look.remedies()
