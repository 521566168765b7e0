"""What the replicated databases share about data that exist before their resource."""

from __future__ import annotations

from typing import Final

from quorate.model.resources.properties import PropertyDefinition, PropertyKind
from quorate.resources.server_processes import ServerKey, find_server
from quorate.runtime.disk_work import DiskNotResponding, DiskWork
from quorate.sdk.resource_type import CannotComeOnlineHere, MissingForNow

SEARCH_LIMIT_S: Final = 30.0

TAKE_OVER: Final = PropertyDefinition(
    name="take_over",
    kind=PropertyKind.BOOLEAN,
    default=False,
    words="true if one node has data in data_folder already; then the cluster never creates an empty database",
)


async def require_no_server(key: ServerKey) -> None:
    """Raise MissingForNow if a server uses the data. The service may stop it in a moment (decision 0298)."""
    try:
        found = await DiskWork(f"the disk of {key.place}", SEARCH_LIMIT_S).run(lambda: find_server(key))
    except DiskNotResponding as problem:
        raise CannotComeOnlineHere(str(problem)) from problem
    if found is not None:
        raise MissingForNow(f"{found.what} still runs in {key.place}; stop it, and disable its unit if it has one")


def nothing_to_take_over(folder: str) -> CannotComeOnlineHere:
    """Return the error of a resource that must take over data, although no node has any."""
    return CannotComeOnlineHere(
        f"take_over is true, but no node has a database in {folder}; mount its disk, or correct data_folder"
    )


def another_database(folder: str) -> CannotComeOnlineHere:
    """Return the error of a replica that gets no copy, because the copy would replace another database."""
    return CannotComeOnlineHere(
        f"{folder} has another database than the primary, and this may be its only copy; check which of the two you "
        "need; to give this node a replica, rename the directory"
    )
