"""What callers get while a worker is busy or fails."""

from __future__ import annotations

import asyncio
from pathlib import Path

from fakes.worker_memory import MemoryWorker
from loop_clock import leap
from servers.rest_server import SITE, codes, rest_server

APPLY = "/v1/configuration/apply?ignore_agent=true"


async def test_confirmed_change_is_refused_before_its_client_gives_up(tmp_path: Path) -> None:
    async with rest_server(tmp_path) as rest, rest.local() as root:
        worker = rest.world.workers["administrator"] = MemoryWorker()
        await root.post("/v1/groups", json={"name": "web"})
        await root.post("/v1/resources", json=SITE)
        digest = (await root.post("/v1/groups/web/start?preview=true")).json()["preview"]["digest"]
        position = rest.world.view.position
        async with worker.busy():
            change = asyncio.create_task(root.post("/v1/groups/web/start", params={"if_preview": digest}, timeout=20))
            await worker.asked.wait()
            leap(15)
            assert codes(await change) == {"preview_late"}
        assert rest.world.view.position == position


async def test_simultaneous_files_need_one_plan_each(tmp_path: Path) -> None:
    async with rest_server(tmp_path) as rest, rest.local() as root:
        worker = rest.world.workers["plans"] = rest.world.workers["administrator"] = MemoryWorker()
        responses = await asyncio.gather(*(root.post(APPLY, json={"text": f"groups: {{g{n}: }}"}) for n in range(8)))
        assert all(one.is_success for one in responses)
        assert worker.jobs == 2 * 8, "each file is parsed once, and planned once"


async def test_file_that_waits_for_its_groups_does_not_delay_the_next(tmp_path: Path) -> None:
    site = "{type: generic_application, properties: {command_line: x, user: root}}"
    text = f"groups: {{web: {{state: online, resources: {{s: {site}}}}}}}"
    async with rest_server(tmp_path) as rest, rest.local() as root:
        first = asyncio.create_task(root.post(f"{APPLY}&wait_s=30", json={"text": text}))
        while not (await root.get("/v1/groups/web")).is_success:
            assert not first.done(), first.result().text
        assert (await root.post(APPLY, json={"text": "groups: {db: }"})).is_success
        assert not first.done()
        leap(30)
        assert (await first).json()["outcome"] == "pending"


async def test_failed_worker_costs_only_the_log_of_its_own_node(tmp_path: Path) -> None:
    async with rest_server(tmp_path) as rest, rest.local() as root:
        await root.post("/v1/groups", json={"name": "web"})
        await root.post("/v1/resources", json=SITE)
        worker = rest.world.workers["logs"]
        assert isinstance(worker, MemoryWorker)
        worker.fails = True
        assert "node1" in (await root.get("/v1/resources/s/log")).raise_for_status().json()["unreachable"]
