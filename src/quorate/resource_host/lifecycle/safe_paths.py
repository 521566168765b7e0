"""Keep a resource type from using a path that an unprivileged user of this node can modify (decision 0222)."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from quorate.files.path_uses import USES_CHECKED_BEFORE_START, unsafe_path_error
from quorate.model.resources.properties import PropertyValue
from quorate.model.resources.resource_type import Manifest
from quorate.runtime.disk_executor import DiskExecutor
from quorate.sdk.resource_type import CannotComeOnlineHere

DISK_TIMEOUT_S: Final = 30.0


class PathSafetyChecker:
    """Checks that no unprivileged user can modify the paths in a resource's properties."""

    def __init__(self, manifest: Manifest) -> None:
        self._definitions = manifest.properties
        self._disk = DiskExecutor("its disk", DISK_TIMEOUT_S)

    async def require_safe(self, values: Mapping[str, PropertyValue]) -> None:
        """Raise CannotComeOnlineHere if an unprivileged user of this node can modify a path in the properties."""
        if refusal := await unsafe_path_error(self._definitions, values, USES_CHECKED_BEFORE_START, self._disk):
            raise CannotComeOnlineHere(refusal)
