"""SCSI-3 reservations of shared disks, and the resource property `reservation` that configures them."""

from __future__ import annotations

from typing import Final, Literal

from quorate.model.resources.properties import PropertyDefinition, PropertyKind
from quorate.sdk.reservations import CannotReserve, ReservedByOthers
from quorate.sdk.resource_type import CannotComeOnlineAnywhere, Context, MissingForNow

ReservationMode = Literal["if_available", "required", "off"]

RESERVATION_PROPERTY: Final = PropertyDefinition(
    name="reservation",
    kind=PropertyKind.STRING,
    choices=("if_available", "required", "off"),
    default="if_available",
    words="reserve the disk, so that no other machine can write to it: if the disk supports SCSI-3 reservations, "
    "always, or never",
)


async def reserve_disk(context: Context, disk: str, mode: ReservationMode) -> None:
    """Take a SCSI-3 reservation unless `mode` is `off`. Raise ResourceProblem if the disk must not be used."""
    if mode == "off":
        return
    try:
        await context.reservations.reserve(disk)
    except ReservedByOthers as problem:
        raise CannotComeOnlineAnywhere(str(problem)) from problem
    except CannotReserve as problem:
        if mode == "required":
            raise MissingForNow(str(problem)) from problem  # a disk can reject commands while its path recovers
        context.log(f"the disk is used without a reservation: {problem}")
