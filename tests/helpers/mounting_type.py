"""A resource type that mounts a file system in the process of its host, as the type of a disk does."""

from __future__ import annotations

import asyncio
import os
from pathlib import Path
from typing import ClassVar, override

from quorate.model.resources.resource_type import Manifest
from quorate.sdk.resource_type import ResourceType

MOUNT_POINT_ENVIRONMENT = "QUORATE_TEST_MOUNT_POINT"


class Mounted(ResourceType):
    """A file system in memory with one file."""

    manifest: ClassVar[Manifest] = Manifest(name="mounted", display_name="Mounted", description="For tests.")

    @override
    async def online(self) -> None:
        mount_point = Path(os.environ[MOUNT_POINT_ENVIRONMENT])
        process = await asyncio.create_subprocess_exec("mount", "-t", "tmpfs", "quorate-test", str(mount_point))
        assert await process.wait() == 0
        (mount_point / "data").write_text("of the resource")

    @override
    async def offline(self) -> None:
        process = await asyncio.create_subprocess_exec("umount", os.environ[MOUNT_POINT_ENVIRONMENT])
        assert await process.wait() == 0

    @override
    async def terminate(self) -> None:
        """Do nothing: the test ends the machine with its mounts."""

    @override
    async def is_alive(self) -> bool:
        return True
