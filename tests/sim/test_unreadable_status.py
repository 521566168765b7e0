"""A node replaces its own unreadable status, because the statuses of all its groups share one transaction."""

from __future__ import annotations

import pytest
from simulator.options import Options
from simulator.world import World

from quorate.model import keys
from quorate.model.records import Put

pytestmark = [pytest.mark.no_cover, pytest.mark.slow]


def test_unreadable_status_hides_no_other_status_of_the_node() -> None:
    world = World(Options(seed=1, nodes=3, groups=6, end_s=30.0, quiet_after_s=20.0))
    world.run(until=6.0)
    owners = {group: known.record.owner for group, known in world.records().assignments.items()}
    victim = max(world.nodes, key=list(owners.values()).count)
    lost = [group for group, owner in owners.items() if owner == victim]
    world.engine.commit(
        (), [Put(keys.group_status_key(node, lost[0]), b"{damaged") for node in world.nodes if node != victim]
    )
    world.replicate()
    world.nodes[victim].power_off()
    world.run(until=12.0)
    view = world.records()
    for group in lost:
        status = view.group_status(view.assignments[group].record)
        assert view.assignments[group].record.owner != victim
        assert status is not None
        assert {one.state for one in status.resources.values()} == {"online"}
    assert view.corrupt == {}
