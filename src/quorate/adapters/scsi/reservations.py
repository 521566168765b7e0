"""Read and change a SCSI disk's persistent reservations over one I/O path. Every operation is idempotent."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from quorate.adapters.scsi import commands
from quorate.adapters.scsi.commands import (
    Reservation,
    ReservationType,
    ScsiError,
    ScsiResponse,
    ScsiTransport,
    ServiceAction,
)
from quorate.model.base import LocalValue
from quorate.model.text.formatting import humanize_identifier

MAX_COMMAND_ATTEMPTS: Final = 8
"""Maximum attempts per command. A device reports UNIT ATTENTION once per event, and can briefly be BUSY."""


class KeyPattern(LocalValue):
    """The reservation keys of one owner: `prefix`, followed by any renewal counter of `counter_bits` bits."""

    prefix: int
    counter_bits: int

    def __contains__(self, key: int) -> bool:
        """Return True if `key` is one of these keys."""
        return key != 0 and key >> self.counter_bits == self.prefix


class ReservationClient:
    """Reads and changes a SCSI disk's reservation over one I/O path. All methods raise OSError and ScsiError."""

    def __init__(self, transport: ScsiTransport, reservation_type: ReservationType = ReservationType.HOLDER) -> None:
        self._transport = transport
        self._reservation_type = reservation_type

    def reservation(self) -> Reservation:
        """Return the device's current reservation."""
        command = commands.build_read_reservation_command()
        response = self._try(
            lambda: self._transport.receive(command, commands.PR_IN_ALLOCATION_BYTES), "read reservation"
        )
        return commands.decode_reservation(response.data)

    def keys(self) -> tuple[int, ...]:
        """Return the registered reservation keys. A key appears once for each I/O path that registered it."""
        command = commands.build_read_keys_command()
        return commands.decode_keys(
            self._try(lambda: self._transport.receive(command, commands.PR_IN_ALLOCATION_BYTES), "read keys").data
        )

    def register(self, key: int) -> None:
        """Register a reservation key for this I/O path, replacing any previous key. Key 0 unregisters."""
        self._send(ServiceAction.REGISTER_AND_IGNORE, 0, key)

    def change_key(self, key: int, new_key: int) -> None:
        """Replace the registered key `key` with `new_key`.

        Raises ReservationConflict if the registered key is not `key`.
        """
        self._send(ServiceAction.REGISTER, key, new_key)

    def reserve(self, key: int) -> None:
        """Take the reservation for a key. Raises ReservationConflict if another key holds the reservation."""
        self._send(ServiceAction.RESERVE, key, 0)

    def release(self, key: int) -> None:
        """Release the reservation."""
        self._send(ServiceAction.RELEASE, key, 0)

    def preempt(self, key: int, victim: int) -> None:
        """Take the SCSI reservation from the key `victim`, and unregister that key.

        The victim's outstanding commands are aborted if the device supports that. Raises ReservationConflict if `key`
        is not registered.
        """
        try:
            self._send(ServiceAction.PREEMPT_AND_ABORT, key, victim)
        except commands.UnsupportedCommand:
            self._send(ServiceAction.PREEMPT, key, victim)

    def preempt_without_abort(self, key: int, previous_key: int) -> None:
        """Take the SCSI reservation from `previous_key` for `key`, without aborting outstanding commands."""
        self._send(ServiceAction.PREEMPT, key, previous_key)

    def _send(self, action: ServiceAction, key: int, new_key: int) -> None:
        command, parameters = commands.build_reserve_out_command(action, key, new_key, self._reservation_type)
        self._try(lambda: self._transport.send(command, parameters), humanize_identifier(action.name.lower()))

    def _try(self, attempt: Callable[[], ScsiResponse], what: str) -> ScsiResponse:
        for _ in range(MAX_COMMAND_ATTEMPTS):
            response = attempt()
            if commands.check_scsi_status(response, what):
                return response
        raise ScsiError(f"{what}: not completed after {MAX_COMMAND_ATTEMPTS} attempts")
