"""A node reports its network addresses only if it is up, or if it asks to be admitted and is listed as down."""

from __future__ import annotations

import pytest
from in_memory.node_in_memory import NodeInMemory
from in_memory.task_context import GivenContext

from quorate.model import keys
from quorate.model.cluster.membership import JoinRequest, MemberRecord, MemberState
from quorate.node.tasks.cluster.networks import NetworkTask

OWN = "1.own"


@pytest.mark.parametrize(
    ("state", "listed", "asks", "reports"),
    [
        ("up", OWN, False, True),
        ("up", "1.other", False, False),
        ("down", "1.other", True, True),
        ("up", "1.other", True, False),
    ],
    ids=["it is up", "another machine is up under its number", "it returns", "a copy of a machine that is up"],
)
async def test_node_reports_its_addresses_only_if_no_other_machine_is_up_under_its_number(
    world: NodeInMemory, state: MemberState, listed: str, asks: bool, reports: bool
) -> None:
    """Otherwise a copy of a machine would receive the heartbeats that are meant for the original."""
    context = GivenContext(world.view, world.store, node=1)
    context.is_coordinator = False
    context.membership.incarnation = OWN
    await world.put((keys.member_key(1), MemberRecord(node=1, state=state, incarnation=listed, proof="lease_over")))
    if asks:
        await world.put((keys.join_request_key(1), JoinRequest(node=1, incarnation=OWN)))
    before = world.view.adapters.get(1)
    assert await NetworkTask(context)._write()
    await world.caught_up()
    after = world.view.adapters.get(1)
    assert (after != before) == reports
    assert not reports or (after is not None and after.record.incarnation == OWN)
