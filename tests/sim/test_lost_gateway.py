"""A failed check moves groups only if that helps, although the nodes notice everything at different times."""

from __future__ import annotations

import pytest
from in_soak import first
from simulator.gateway import CHECK, Gateway
from simulator.options import Options
from simulator.run import judge
from simulator.world import World

from quorate.core.eligibility import check_evaluator
from quorate.core.failover import failed_check
from quorate.model.cluster.checks import CheckState

pytestmark = pytest.mark.no_cover

LOSS_S, RETURN_S = 11.0, 16.0
FAILING_S = CHECK.failures * CHECK.timeout_ms / 1000
"""The shortest time from the loss of the gateway to the failed result."""


def started(seed: int) -> tuple[World, Gateway]:
    world = World(Options(seed=seed, nodes=3, groups=3, end_s=24.0, quiet_after_s=20.0, nothing_ends=True))
    world.run(until=8.0)
    assert world.whole()
    return world, Gateway(world)


def moves_after_common_loss(seed: int) -> int:
    """Return the number of new assignments, if all nodes lose the gateway and find it again at about the same time."""
    world, gateway = started(seed)
    before = gateway.assignments()
    for node in world.nodes:
        gateway.lose(node, LOSS_S + world.chance.uniform(0.0, 0.9 * FAILING_S))
        gateway.find(node, RETURN_S + world.chance.uniform(0.0, 0.9 * FAILING_S))
    world.run(until=RETURN_S)
    assert world.nodes[1].service.loop is not None
    assert [one.record.state for one in world.nodes[1].service.loop.view.check_reports[CHECK.name].values()] == [
        "failed"
    ] * 3
    world.run()
    assert not world.offline_groups()
    return sum(one.number - before[group].number for group, one in gateway.assignments().items())


@pytest.mark.parametrize("seed", first(2, range(40)))
def test_no_group_moves_if_all_nodes_lose_and_find_the_gateway(seed: int) -> None:
    assert moves_after_common_loss(seed) == 0


def test_groups_move_for_nothing_without_a_new_try_on_the_target(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(failed_check, "has_passed_since_failure", lambda *_: True)
    assert any(map(moves_after_common_loss, range(5)))


def test_groups_move_for_nothing_if_a_recovering_node_counts_as_failed(monkeypatch: pytest.MonkeyPatch) -> None:
    right = check_evaluator.CheckEvaluator._state

    def broken(judge: check_evaluator.CheckEvaluator, now_s: float) -> CheckState | None:
        return "failed" if (state := right(judge, now_s)) == "recovering" else state

    monkeypatch.setattr(check_evaluator.CheckEvaluator, "_state", broken)
    assert any(map(moves_after_common_loss, range(5)))


@pytest.mark.parametrize("seed", first(1, range(20)))
def test_group_leaves_its_node_once_within_a_second_after_the_result(seed: int) -> None:
    world, gateway = started(seed)
    before = gateway.assignments()
    owner = before["g2"].owner
    gateway.lose(owner, LOSS_S)
    world.run(until=LOSS_S + CHECK.interval_ms / 1000 + FAILING_S + 1.0)
    assert gateway.assignments()["g2"].owner != owner
    assert not world.offline_groups()
    world.run()
    moves = {group: (one.number - before[group].number) // 2 for group, one in gateway.assignments().items()}
    assert moves == {group: int(one.owner == owner) for group, one in before.items()}
    assert judge(world) == ""
