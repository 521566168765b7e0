"""The paths whose content a resource brings along when its group moves: mount points and checkpoints."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from quorate.model.resources.node_overrides import effective_values
from quorate.model.resources.workload import ResourceSpec

MOUNT_POINT_PROPERTIES: Final = {"file_system": "mount_point", "ocf:heartbeat:Filesystem": "directory"}
_PATH_PROPERTIES: Final = MOUNT_POINT_PROPERTIES | {"ocf:heartbeat:symlink": "link"}


def paths_moving_with(spec: ResourceSpec, node: int) -> Iterator[str]:
    """Yield the paths on `node` whose content moves with a resource."""
    yield from (one.path for one in spec.checkpoints)
    if name := _PATH_PROPERTIES.get(spec.type):
        yield from map(str, filter(None, [effective_values(spec.properties, str(node)).get(name)]))
