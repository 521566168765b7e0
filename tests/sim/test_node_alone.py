"""A node that is alone keeps its lease while its daemon or its etcd member restarts."""

from __future__ import annotations

import pytest
from simulator.options import Fault, FaultKind
from simulator.run import run_scenario
from simulator.scenarios.scenarios import BASE
from simulator.world import World

from quorate.model.base import replace

pytestmark = [pytest.mark.no_cover, pytest.mark.slow]

PAIR = replace(BASE, nodes=2, storage="witness", service_start_s=2.5, end_s=55.0, quiet_after_s=40.0)


def watch_lease(world: World, left_s: list[float], *times: float) -> None:
    """Note how much is left of the lease of node 1 at these times. The lease must never have expired."""

    def look() -> None:
        loop = world.nodes[1].service.loop
        assert loop is not None
        assert loop.sentinel_report is not None
        assert not loop.sentinel_report.lapsed_at
        left_s.append(loop.sentinel_report.lease_until - loop.sentinel_report.now)

    for at_s in times:
        world.at(at_s, look)


@pytest.mark.parametrize("restart", ["kill_service", "stop_member"])
def test_survivor_of_a_pair_keeps_its_lease_and_shortens_it_when_the_other_is_back(restart: FaultKind) -> None:
    restarts = (Fault(at_s, restart, (1,), 2.5) for at_s in (13.0, 18.0, 23.0))
    faults, left_s = (Fault(9.0, "power_off", (2,)), *restarts, Fault(28.0, "power_on", (2,))), list[float]()
    result = run_scenario(
        replace(PAIR, faults=faults), lambda world: watch_lease(world, left_s, 27.9, 39.9), trace=False
    )
    assert result.problem == ""
    assert left_s[0] > PAIR.timings.lease_s >= left_s[1]


@pytest.mark.parametrize("cut_at_s", [14.0, 17.0, 19.0])
def test_node_that_returns_waits_for_the_long_lease_of_a_survivor_that_is_cut_off(cut_at_s: float) -> None:
    faults = (
        Fault(9.0, "power_off", (2,)),
        Fault(13.0, "power_on", (2,)),
        Fault(cut_at_s, "partition", (1,)),
        Fault(cut_at_s, "cut_store", (1,), 12.0),
        Fault(32.0, "heal"),
    )
    assert run_scenario(replace(PAIR, faults=faults), None, trace=False).problem == ""
