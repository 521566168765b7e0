"""Helpers with which replicated resource types, such as PostgreSQL, take over data that already exists."""

from __future__ import annotations

from typing import Final

from quorate.model.resources.properties import PropertyDefinition, PropertyKind
from quorate.resources.server_processes import ServerSearchKey, find_server
from quorate.runtime.disk_executor import DiskExecutor, DiskNotResponding
from quorate.sdk.resource_type import CannotComeOnlineHere, MissingForNow

DB_PROCESS_SCAN_TIMEOUT_S: Final = 30.0

TAKE_OVER_PROPERTY: Final = PropertyDefinition(
    name="take_over",
    kind=PropertyKind.BOOLEAN,
    default=False,
    words="true if one node has data in data_directory already; then the cluster never creates an empty database",
)


async def require_no_unmanaged_server(key: ServerSearchKey) -> None:
    """Raise MissingForNow if a database server outside the cluster's control uses the data directory.

    The error is retried for a few seconds, because the Quorate daemon may be about to stop that server.
    """
    try:
        found = await DiskExecutor(f"the disk of {key.place}", DB_PROCESS_SCAN_TIMEOUT_S).run(lambda: find_server(key))
    except DiskNotResponding as problem:
        raise CannotComeOnlineHere(str(problem)) from problem
    if found is not None:
        raise MissingForNow(
            f"{found.description} still runs in {key.place}; stop it, and disable its unit if it has one"
        )


def no_data_error(directory: str) -> CannotComeOnlineHere:
    """Return the error to raise if the property `take_over` is set, but no node has a database to take over."""
    return CannotComeOnlineHere(
        f"take_over is true, but no node has a database in {directory}; mount its disk, or correct data_directory"
    )


def foreign_database_error(directory: str) -> CannotComeOnlineHere:
    """Return the error for a replica whose rebuild would overwrite a different database."""
    return CannotComeOnlineHere(
        f"{directory} has another database than the primary, and this may be its only copy; check which of the two you "
        "need; to give this node a replica, rename the directory"
    )
