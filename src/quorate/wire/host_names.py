"""Name prefixes of resource hosts, the processes that run resource types. A prefix shows a host's purpose."""

from __future__ import annotations

from typing import Final

DEDICATED_HOST_PREFIX: Final = "own-"
"""Name prefix of a dedicated host: for one resource, or for the resources of a previous release."""
PREVIOUS_RELEASE_HOST_PREFIX: Final = f"{DEDICATED_HOST_PREFIX}former-"
"""Name prefix of a host that still runs a previous release, and keeps its running resources."""
