"""Report that the installed version of Quorate differs from the one that this node runs.

The Debian package installs each version in its own directory, and points the `current` symlink at the latest install. A
package upgrade does not restart the node, so the cluster status lists the nodes that need a restart.
"""

from __future__ import annotations

import asyncio
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Final

from quorate.model.base import replace
from quorate.node.context import NodeContext
from quorate.runtime.threads import in_thread

CHECK_INTERVAL_S: Final = 5.0


def installed_version(running: Path) -> str:
    """Return the packaged Quorate version if it differs from the running version; otherwise "".

    `running` is the installation directory of the running version.
    """
    try:
        version = (running.parent / "current").readlink().name
    except OSError:
        return ""
    return version if version != running.name else ""


async def watch_installed_version(context: NodeContext, has_old_hosts: Callable[[], bool]) -> None:
    """Report in this node's status what an upgrade has not replaced yet. Never returns."""
    directory, membership = Path(sys.prefix), context.membership
    while True:
        found = await in_thread(installed_version, directory)
        membership.software = replace(membership.software, installed_version=found, has_old_hosts=has_old_hosts())
        await asyncio.sleep(CHECK_INTERVAL_S)
