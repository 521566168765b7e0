"""Keeps data from becoming primary if they have less than their replica has reported.

Somebody has then put an older copy in their place. The replicas could not follow such a primary, so it would go on
alone, and they would replace their newer data by its data.
"""

from __future__ import annotations

from typing import Final

from quorate.resources.postgresql.log_end import ServerLog
from quorate.resources.postgresql.server import STANDBY_MARK, Server
from quorate.runtime.shell_scripts import read_script, shell_command
from quorate.sdk.resource_type import CannotComeOnlineHere, ResourceFailed

MARK: Final = read_script(__file__, "mark-standby", STANDBY_MARK=STANDBY_MARK)


def older_copy(server: Server) -> CannotComeOnlineHere:
    """Return the error for data that lack changes."""
    return CannotComeOnlineHere(
        f"the data in {server.settings.data_folder} are older than those that this node had before"
    )


async def check_recovered(server: Server, log: ServerLog, reached: tuple[int, ...], *, standby: bool) -> None:
    """Check a server that has just started after a crash, or as standby. It has admitted no client yet.

    Raise CannotComeOnlineHere if its log ends before `reached`, and ResourceFailed if it does not answer.
    """
    state = None if standby else await log.state()
    while standby and state is None and server.running and not log.refusal:
        state = await log.end_of_standby(follows=False)
    if state is None:
        raise ResourceFailed(log.refusal or "PostgreSQL has exited while it replayed its WAL")
    if state.position.order < reached:
        await server.kill()
        if not standby:  # the recovery has written entries where the real log has others
            await server.run(*shell_command(MARK, server.settings.data_folder))
        raise older_copy(server)
