"""Report that another version of Quorate is installed on this machine than this node runs.

The Debian package gives each version a folder of its own, and the link `current` beside these folders names the version
that was installed last. An upgrade restarts no node. So the status of the cluster says which nodes must be restarted.
"""

from __future__ import annotations

import asyncio
import sys
from pathlib import Path
from typing import Final

from quorate.model.base import replace
from quorate.node.context import NodeContext
from quorate.runtime.threads import in_thread

PAUSE_S: Final = 5.0


def installed_version(running: Path) -> str:
    """Return the version that starts next, if it is another one than that in the folder `running`.

    Return an empty text if both are the same, or if Quorate was not installed from its package.
    """
    try:
        version = (running.parent / "current").readlink().name
    except OSError:
        return ""
    return version if version != running.name else ""


async def watch_installed_version(context: NodeContext) -> None:
    """Update what this node reports about its software. Never returns."""
    folder, membership = Path(sys.prefix), context.membership
    while True:
        found = await in_thread(installed_version, folder)
        if found != membership.software.installed_version:
            membership.software = replace(membership.software, installed_version=found)
        await asyncio.sleep(PAUSE_S)
