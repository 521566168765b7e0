"""Configuration files through the REST interface: a change of the same objects meanwhile is no obstacle."""

from __future__ import annotations

import asyncio
from pathlib import Path

import httpx2
from in_memory.node_in_memory import faces_world

from quorate.api.listeners.server import ApiServer


async def test_files_that_change_the_same_group_at_the_same_time_are_applied_one_after_the_other(
    tmp_path: Path,
) -> None:
    async with faces_world(tmp_path) as world:
        server = ApiServer()
        await server.start(world, tmp_path / "service.sock", (), None)
        transport = httpx2.AsyncHTTPTransport(uds=str(tmp_path / "service.sock"))
        async with httpx2.AsyncClient(transport=transport, base_url="http://local") as http:
            texts = [f"groups: {{web: {{priority: {number}}}}}" for number in range(1, 5)]
            requests = [http.post("/v1/configuration/apply", json={"text": text}) for text in texts]
            answers = await asyncio.gather(*requests)
            assert {answer.status_code for answer in answers} == {202}, [answer.text for answer in answers]
            (group,) = [known.record for known in world.view.groups.values()]
            past = (await http.get("/v1/history")).json()["changes"]
            assert [change["record"]["verb"] for change in past] == ["apply"] * 4
            assert group.priority in range(1, 5)
        await server.stop()
