"""A SCSI disk in memory with persistent reservations (SPC-4, section 5.13). The contract tests compare it with tgt."""

from __future__ import annotations

import struct

from quorate.adapters.scsi.commands import ReservationType, ScsiResponse, ScsiStatus, ServiceAction

GOOD, CONFLICT = ScsiResponse(ScsiStatus.GOOD), ScsiResponse(ScsiStatus.RESERVATION_CONFLICT)
_WRITE = 0x2A


class MemoryTarget:
    """The disk."""

    def __init__(self) -> None:
        self.keys: dict[MemorySession, int] = {}
        self.holder: MemorySession | None = None
        self.writers = 0

    def path(self, initiator: str) -> MemorySession:
        """Open a session as that machine."""
        return MemorySession(self)


class MemorySession:
    """Implements `Transport`."""

    def __init__(self, target: MemoryTarget) -> None:
        self._disk = target

    def receive(self, command: bytes, count_bytes: int) -> ScsiResponse:
        disk = self._disk
        if command[1] == 0:
            content = b"".join(key.to_bytes(8) for key in disk.keys.values())
        else:
            content = struct.pack(">Q5xB2x", disk.keys[disk.holder], disk.writers) if disk.holder else b""
        return ScsiResponse(ScsiStatus.GOOD, struct.pack(">II", 0, len(content)) + content)

    def send(self, command: bytes, data: bytes) -> ScsiResponse:
        disk = self._disk
        if command[0] == _WRITE:
            is_registrant = disk.writers == ReservationType.REGISTRANTS and self in disk.keys
            return GOOD if disk.holder in (None, self) or is_registrant else CONFLICT
        action, (key, other) = ServiceAction(command[1]), struct.unpack(">QQ8x", data)
        if action != ServiceAction.REGISTER_AND_IGNORE and key != disk.keys.get(self, 0):
            return CONFLICT
        if action in (ServiceAction.REGISTER, ServiceAction.REGISTER_AND_IGNORE):
            disk.keys[self] = other
            self._remove(0)
            return GOOD
        return self._as_registrant(action, other, command[2]) if key else CONFLICT

    def _as_registrant(self, action: ServiceAction, victim: int, writers: int) -> ScsiResponse:
        disk = self._disk
        if action == ServiceAction.RESERVE:
            if disk.holder and (disk.holder, disk.writers) != (self, writers):
                return CONFLICT
            disk.holder, disk.writers = self, writers
        elif action == ServiceAction.RELEASE:
            disk.holder = None if disk.holder is self else disk.holder
        elif disk.holder and disk.keys[disk.holder] == victim:
            disk.holder, disk.writers = self, writers
            disk.keys = {path: key for path, key in disk.keys.items() if key != victim or path is self}
        elif victim in disk.keys.values():
            self._remove(victim)
        else:
            return CONFLICT
        return GOOD

    def _remove(self, victim: int) -> None:
        disk = self._disk
        disk.keys = {path: key for path, key in disk.keys.items() if key != victim}
        disk.holder = disk.holder if disk.holder in disk.keys else None
