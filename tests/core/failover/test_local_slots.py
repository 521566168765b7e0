"""No failback drops logical slots that only the primary has."""

from __future__ import annotations

import pytest
from in_memory.database_group import DatabaseGroup
from in_memory.node_in_memory import faces_world

from quorate.core.failover.decide import decide_group
from quorate.core.placement.state import PlacementState
from quorate.core.view.decision_time import DecisionTime
from quorate.model import keys
from quorate.model.base import replace


@pytest.mark.parametrize("slots", [(), ("shop",)])
@pytest.mark.parametrize("after_drain", [False, True])
async def test_group_fails_back_only_if_no_slot_is_dropped(tmp_path, slots, after_drain):
    async with faces_world(tmp_path) as world:
        database = DatabaseGroup(world)
        await database.start()
        await database.details(1, local_slots=slots)
        view, own, wall_s = world.view, world.group_id("db"), world.wall_time_s() + 86_400
        group = view.groups[own].record
        if after_drain:
            await world.put((keys.ASSIGNMENT + own, replace(view.assignments[own].record, drained_from=2)))
            await world.put((f"{keys.INTENT_NODE}2", replace(view.node_intent(2), failback_after_drain="x")))
        else:
            group = replace(group, preferred_owners=(2, 1), auto_failback_type=1)
        result = decide_group(PlacementState(view, wall_s), group, DecisionTime(wall_s))
        assert [one.assignment.cause for one in result.decisions] == ([] if slots else ["failback"])
