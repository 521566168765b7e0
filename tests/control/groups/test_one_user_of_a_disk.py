"""A command cannot give one disk to two resources, or to a resource and the quorum."""

from __future__ import annotations

from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from in_memory.commands_run import make_group, make_resource, run
from in_memory.node_in_memory import NodeInMemory, faces_world

from quorate.control.cluster.quorum import set_quorum
from quorate.control.groups.copy_resource import copy_resource
from quorate.control.groups.resource_definition import change_resource
from quorate.model.problems import Refused
from quorate.schema.quorum import QuorumRequest
from quorate.schema.resources import CopyRequest, ResourceChange


@pytest.fixture
async def world(tmp_path: Path) -> AsyncIterator[NodeInMemory]:
    async with faces_world(tmp_path) as made:
        for name in ("web", "other"):
            await make_group(made, name)
        yield made


async def make(world: NodeInMemory, name: str, group: str, key: str, disk: str) -> None:
    kind, more = ("file_system", {"mount_point": f"/srv/{name}"}) if key == "device" else ("lvm_volume_group", {})
    assert not (await make_resource(world, name, group, type=kind, properties={key: disk, **more})).warnings


@pytest.mark.parametrize(("key", "disk"), [("device", "UUID=1234"), ("volume_group", "shared")])
async def test_disk_of_another_resource_is_refused(world: NodeInMemory, key: str, disk: str) -> None:
    await make(world, "first", "web", key, disk)
    with pytest.raises(Refused, match="resource web/first"):
        await make(world, "second", "other", key, disk)
    with pytest.raises(Refused, match="resource web/first"):
        await run(world, lambda v, c: copy_resource(v, "first", CopyRequest(name="second", group="other"), c))
    await make(world, "second", "other", key, f"{disk}5")
    with pytest.raises(Refused, match="resource web/first"):
        await run(world, lambda v, c: change_resource(v, "second", ResourceChange(properties={key: disk}), c))
    await run(world, lambda v, c: change_resource(v, "first", ResourceChange(properties={"reservation": "off"}), c))


async def test_two_resources_can_name_the_same_directory_of_a_server(world: NodeInMemory) -> None:
    await make(world, "first", "web", "device", "server:/data")
    await make(world, "second", "other", "device", "server:/data")


async def test_quorum_disk_is_not_the_disk_of_a_resource(world: NodeInMemory) -> None:
    async def use_for_quorum(disk: str) -> None:
        await run(world, lambda v, c: set_quorum(v, QuorumRequest(model="node_and_disk_majority", device=disk), (), c))

    await make(world, "first", "web", "device", "/dev/sdb")
    with pytest.raises(Refused, match="resource web/first"):
        await use_for_quorum("/dev/sdb")
    await use_for_quorum("/dev/sdc")
    with pytest.raises(Refused, match="is the quorum disk"):
        await make(world, "second", "other", "device", "/dev/sdc")
