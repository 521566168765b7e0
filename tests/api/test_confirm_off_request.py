"""A node that is cut off from the cluster database cannot judge whether another node is off."""

from __future__ import annotations

from pathlib import Path

import pytest
from fakes.store_memory import Fault
from servers.rest_server import codes, rest_server

from quorate.control.execution import executor
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.membership import MemberRecord, SuspicionRecord


async def test_isolated_node_does_not_claim_that_another_one_reaches_the_store(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(executor, "STORE_RETRY_PERIOD_S", 0)
    async with rest_server(tmp_path) as rest, rest.local() as http:
        world, suspicion = rest.world, SuspicionRecord(id="s", author=1, epoch=1)
        await world.put((keys.member_key(3), MemberRecord(node=3, state="up", incarnation="3.a", suspicion=suspicion)))
        world.view.observed = replace(world.view.observed, blocked_pairs=frozenset({(1, 3)}))
        world.age_s = 30
        world.store.inject(Fault.UNAVAILABLE)
        response = await http.post("/v1/nodes/node3/confirm-off", json={"name": "node3"})
    assert codes(response) == {"store_unavailable"}
