"""Read and change a device's persistent reservations over one path. Every operation is idempotent."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from quorate.adapters.scsi import commands
from quorate.adapters.scsi.commands import Action, Reservation, ReservationType, ScsiProblem, ScsiResponse, Transport
from quorate.model.text.formatting import readable

TRIES: Final = 8
"""Maximum attempts per command. A device reports UNIT ATTENTION once per event, and can briefly be BUSY."""


class Reservations:
    """Reads and changes the reservation of one device over one path. All methods raise OSError and ScsiProblem."""

    def __init__(self, transport: Transport, reservation_type: ReservationType = ReservationType.HOLDER) -> None:
        self._transport = transport
        self._reservation_type = reservation_type

    def reservation(self) -> Reservation:
        """Return the device's current reservation."""
        command = commands.read_reservation_command()
        response = self._try(lambda: self._transport.receive(command, commands.RESPONSE_BYTES), "read reservation")
        return commands.decode_reservation(response.data)

    def keys(self) -> tuple[int, ...]:
        """Return the registered keys, one for each path to the device."""
        command = commands.read_keys_command()
        return commands.decode_keys(
            self._try(lambda: self._transport.receive(command, commands.RESPONSE_BYTES), "read keys").data
        )

    def register(self, key: int) -> None:
        """Register a key for this path, replacing any previous one. Key 0 unregisters."""
        self._send(Action.REGISTER_AND_IGNORE, 0, key)

    def change_key(self, key: int, new_key: int) -> None:
        """Replace the registered key `key` with `new_key`. Raises Conflict if the registered key is not `key`."""
        self._send(Action.REGISTER, key, new_key)

    def reserve(self, key: int) -> None:
        """Take the reservation for a key. Raises Conflict if another key holds the reservation."""
        self._send(Action.RESERVE, key, 0)

    def release(self, key: int) -> None:
        """Release the reservation."""
        self._send(Action.RELEASE, key, 0)

    def preempt(self, key: int, victim: int) -> None:
        """Take the reservation from the key `victim`, and remove its registrations.

        Also abort its outstanding commands, if the device supports that. Raises Conflict if `key` is not registered.
        """
        try:
            self._send(Action.PREEMPT_AND_ABORT, key, victim)
        except commands.Unsupported:
            self._send(Action.PREEMPT, key, victim)

    def preempt_own(self, key: int, previous_key: int) -> None:
        """Take the reservation from another path of this node, like `preempt` but without aborting commands."""
        self._send(Action.PREEMPT, key, previous_key)

    def _send(self, action: Action, key: int, new_key: int) -> None:
        command, parameters = commands.out_command(action, key, new_key, self._reservation_type)
        self._try(lambda: self._transport.send(command, parameters), readable(action.name.lower()))

    def _try(self, attempt: Callable[[], ScsiResponse], what: str) -> ScsiResponse:
        for _ in range(TRIES):
            response = attempt()
            if commands.was_executed(response, what):
                return response
        raise ScsiProblem(f"{what}: not completed after {TRIES} attempts")
