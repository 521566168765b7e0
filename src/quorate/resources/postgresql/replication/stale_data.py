"""Prevents the promotion of a replica whose WAL ends before the position that it reported earlier.

Such a replica's data directory was replaced by an older copy. If that replica became primary, the standbys would be
ahead of it and could not follow it. The cluster would then rebuild the standbys, and destroy their newer data.
"""

from __future__ import annotations

from typing import Final

from quorate.resources.postgresql.server.postmaster import STANDBY_MARKER, Server
from quorate.resources.postgresql.server.wal_end import WalInspector
from quorate.runtime.shell_scripts import read_script, shell_command
from quorate.sdk.resource_type import CannotComeOnlineHere, ResourceFailed

MARK_STANDBY_SCRIPT: Final = read_script(__file__, "mark-standby", STANDBY_MARK=STANDBY_MARKER)


def stale_data_error(server: Server) -> CannotComeOnlineHere:
    """Return the error for a data directory that is older than the WAL position that this node once reported."""
    return CannotComeOnlineHere(
        f"the data in {server.settings.data_directory} are older than those that this node had before"
    )


async def check_recovered_position(
    server: Server, wal: WalInspector, reached: tuple[int, ...], *, standby: bool
) -> None:
    """Check that a newly started server still has all WAL up to the position `reached`.

    Call this after crash recovery or a start as standby, before clients are admitted. Raise CannotComeOnlineHere if the
    WAL ends earlier, and ResourceFailed if the server does not respond.
    """
    state = None if standby else await wal.state()
    while standby and state is None and server.running and not wal.refusal:
        state = await wal.end_of_standby(follows=False)
    if state is None:
        raise ResourceFailed(wal.refusal or "PostgreSQL has exited while it replayed its WAL")
    if state.position.order < reached:
        await server.kill()
        if not standby:  # crash recovery has written records that diverge from the real WAL
            await server.run(*shell_command(MARK_STANDBY_SCRIPT, server.settings.data_directory))
        raise stale_data_error(server)
