"""What the replicated databases share about data that exist before their resource."""

from __future__ import annotations

from typing import Final

from quorate.model.resources.properties import PropertyDefinition, PropertyKind
from quorate.sdk.resource_type import CannotComeOnlineHere

TAKE_OVER: Final = PropertyDefinition(
    name="take_over",
    kind=PropertyKind.BOOLEAN,
    default=False,
    words="true if one node has data in data_folder already; then the cluster never creates an empty database",
)


def nothing_to_take_over(folder: str) -> CannotComeOnlineHere:
    """Return the error of a resource that must take over data, although no node has any."""
    return CannotComeOnlineHere(
        f"take_over is true, but no node has a database in {folder}; mount its disk, or correct data_folder"
    )


def another_database(folder: str) -> CannotComeOnlineHere:
    """Return the error of a replica that gets no copy, because the copy would replace another database."""
    return CannotComeOnlineHere(
        f"{folder} has another database than the primary, and this may be its only copy; check which of the two you "
        "need; to give this node a replica, rename the folder"
    )
