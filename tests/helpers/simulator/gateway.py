"""A gateway that every simulated node checks, with the real judge. It responds only to nodes that a test allows."""

from __future__ import annotations

from quorate.core.eligibility.check_evaluator import CheckEvaluator
from quorate.model import keys
from quorate.model.base import decode, encode, replace
from quorate.model.cluster.checks import CheckSpec
from quorate.model.records import Put
from quorate.model.resources.workload import Assignment, GroupSpec
from simulator.cluster import SimCluster

CHECK = CheckSpec(name="gateway", interval_ms=1000, timeout_ms=1000, failures=2, recovery_ms=4000)
ANSWER_S = 0.005
LOOK_S = 0.02
"""How often a node looks if it is asked for a try. A real node is woken by its watch."""


class Gateway:
    """Gives all groups of a cluster the check, and lets every node run it. No node may restart."""

    def __init__(self, world: SimCluster) -> None:
        self.lost: set[int] = set()
        self._world = world
        groups = [decode(item.value, GroupSpec) for item in world.engine.read(prefixes=[keys.SPEC_GROUP]).items]
        writes = [Put(keys.SPEC_GROUP + one.id, encode(replace(one, needs_checks=(CHECK.name,)))) for one in groups]
        world.store.commit(1, (), [Put(keys.SPEC_CHECK + CHECK.name, encode(CHECK)), *writes], lambda _, sure: None)
        for number, node in world.nodes.items():
            assert node.service.loop is not None
            view = node.service.loop.view
            judge = CheckEvaluator(view, CHECK, number, view.authority.members[number].record.incarnation)
            self._pause(number, judge, world.now + 0.5 + world.chance.uniform(0.0, CHECK.interval_ms / 1000))

    def lose(self, node: int, at_s: float) -> None:
        self._world.at(at_s, lambda: self.lost.add(node))

    def find(self, node: int, at_s: float) -> None:
        self._world.at(at_s, lambda: self.lost.discard(node))

    def assignments(self) -> dict[str, Assignment]:
        """Return the assignments in the store, without querying a node."""
        found = (decode(item.value, Assignment) for item in self._world.engine.read(prefixes=[keys.ASSIGNMENT]).items)
        return {one.group: one for one in found}

    def _pause(self, node: int, judge: CheckEvaluator, next_s: float) -> None:
        world = self._world
        if world.now < next_s and not judge.needs_recheck():
            world.at(world.now + LOOK_S, lambda: self._pause(node, judge, next_s))
            return
        problem, then_s = "no answer" if node in self.lost else "", world.now + CHECK.interval_ms / 1000

        def end() -> None:
            judge.end_attempt(problem, world.now, world.now)
            if (result := judge.report_to_write()) is not None:
                world.store.commit(
                    node, (), [Put(keys.check_status_key(node, CHECK.name), encode(result))], lambda _, sure: None
                )
            self._pause(node, judge, then_s)

        judge.begin_attempt()
        world.at(world.now + (CHECK.timeout_ms / 1000 if problem else ANSWER_S), end)
