"""A node reports the versions of the resource types that the cluster uses, and which types it cannot use."""

from __future__ import annotations

import asyncio
from pathlib import Path

import pytest
from in_memory.commands_run import make_group, make_resource
from in_memory.node_in_memory import faces_world
from in_memory.task_context import GivenContext

from quorate.model.resources.type_reports import ResourceTypesStatus
from quorate.node.daemon.resource_types import InstalledTypes
from quorate.node.tasks.resources.type_reports import TypeReportTask

OWN = """
from quorate.model.base import replace
from misbehaving_types import WellBehaved

class Own(WellBehaved):
    manifest = replace(WellBehaved.manifest, name="own")
"""


async def test_node_reports_the_version_of_a_used_type_or_why_it_cannot_use_it(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("QUORATE_ROOT", str(tmp_path))
    file = tmp_path / "etc/quorate/types/own.py"
    file.parent.mkdir(parents=True)
    file.write_text(OWN)
    async with faces_world(tmp_path) as world:
        types = world.types = InstalledTypes()
        await make_group(world)
        await make_resource(world, "r", type="own")
        await make_resource(world, "program")
        task = TypeReportTask(GivenContext(world.view, world.store), lambda: types)

        async def next_report(previous: ResourceTypesStatus) -> ResourceTypesStatus:
            task.wake.trigger()
            async with asyncio.timeout(30.0):
                while (known := world.view.types.get(1)) is None or known.record == previous:  # noqa: ASYNC110
                    await asyncio.sleep(0.01)
            return known.record

        async with asyncio.TaskGroup() as group:
            running = group.create_task(task.run())
            first = await next_report(ResourceTypesStatus())
            assert (list(first.versions), first.unusable) == (["own"], {})
            file.write_text("import nothing_like_this")
            second = await next_report(first)
            assert (second.versions, list(second.unusable)) == ({}, ["own"])
            running.cancel()


@pytest.mark.needs("ocf")
async def test_node_reports_the_stop_timeout_only_of_agents_that_a_kill_does_not_stop(tmp_path: Path) -> None:
    async with faces_world(tmp_path) as world:
        task = TypeReportTask(GivenContext(world.view, world.store), InstalledTypes)
        report = await asyncio.to_thread(task._inspect_types, ["ocf:heartbeat:Dummy", "ocf:heartbeat:symlink"], ())
    assert report.stop_timeouts_ms == {"ocf:heartbeat:symlink": 15_000}
