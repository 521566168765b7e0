"""A node saves how far it has read the store, and detects a store that continued from older data."""

from __future__ import annotations

import asyncio
from pathlib import Path

import pytest
from in_memory.node_in_memory import NodeInMemory
from in_memory.task_context import GivenContext

from quorate.model import keys
from quorate.model.base import encode
from quorate.model.cluster.membership import ClusterFormationRecord
from quorate.node.tasks.database.read_position import LastReadRevision, LastReadRevisionTask

READ = LastReadRevision(generation=1, revision=100, formed=40)


@pytest.mark.parametrize(
    ("generation", "revision", "formed", "goes_on"),
    [(1, 100, 40, True), (1, 101, 101, True), (1, 120, 90, False), (1, 120, 30, False), (1, 99, 40, False),
     (2, 9, 5, True)],
    ids=["no forming since", "formed after what was read", "formed from older data", "put back",
         "older data before the forming", "another generation"],
)  # fmt: skip
def test_store_that_lacks_changes_that_a_node_has_read_is_detected(
    generation: int, revision: int, formed: int, goes_on: bool
) -> None:
    assert READ.is_contained_in(generation, revision, formed) is goes_on


async def test_new_daemon_compares_the_saved_read_position_with_the_store(world: NodeInMemory, tmp_path: Path) -> None:
    context = GivenContext(world.view, world.store, root=tmp_path / "node")
    path = context.file_paths.read_position
    path.parent.mkdir(parents=True)
    assert not await LastReadRevisionTask(context).is_ahead(), "a new node has read nothing"
    await world.put((keys.CLUSTER_FORMATION, ClusterFormationRecord(epoch=3, at_s=1.0)))
    position, formed = world.view.position, world.view.formed
    assert formed is not None
    same = LastReadRevision(generation=position.generation, revision=position.revision, formed=formed.revision)
    path.write_bytes(encode(same))
    assert not await LastReadRevisionTask(context).is_ahead()
    path.write_bytes(
        encode(LastReadRevision(generation=position.generation, revision=position.revision + 9, formed=formed.revision))
    )
    assert await LastReadRevisionTask(context).is_ahead()


@pytest.mark.slow
async def test_position_is_saved_in_a_cluster_that_was_formed_only_once(world: NodeInMemory, tmp_path: Path) -> None:
    """A forced quorum takes the age of the data from this file. etcd touches its own files at each start."""
    context = GivenContext(world.view, world.store, root=tmp_path / "node")
    assert world.view.formed is None
    async with asyncio.timeout(20.0), asyncio.TaskGroup() as tasks:
        saving = tasks.create_task(LastReadRevisionTask(context).run())
        while not context.file_paths.read_position.exists():  # noqa: ASYNC110 - a file has no event
            await asyncio.sleep(0.05)
        saving.cancel()
    await world.put((keys.CLUSTER_FORMATION, ClusterFormationRecord(epoch=3, at_s=1.0)))
    assert not await LastReadRevisionTask(context).is_ahead()
