"""Take and keep the SCSI persistent reservation of a shared disk for this node.

A multipath disk accepts writes from every path with a registered key. Three rules stop a previous owner from writing:

1. A new owner removes all other keys before it writes.
2. To add a path while using the disk, a node first disables I/O on that path, and then registers its key there.
3. The node re-enables that path only if the node still holds the reservation.

`new_paths` follows the same rules for a path that multipathd does not use yet.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterable
from functools import partial
from typing import Final

from quorate.adapters.scsi.commands import Reservation, ReservationConflict, ReservationType, ScsiError
from quorate.adapters.scsi.disks import Disk, DiskPath
from quorate.adapters.scsi.reservations import KeyPattern, ReservationClient

MAX_PREEMPT_ROUNDS: Final = 8
"""Maximum attempts to remove the other keys, which the previous holder of a quorum disk can still change."""


class SharedDisk:
    """Reads and changes the reservation of an open disk. All methods raise OSError and ScsiError.

    Keys that differ only in their last `counter_bits` bits, a renewal counter, belong to the same owner.
    """

    def __init__(self, disk: Disk, counter_bits: int = 0) -> None:
        self._disk = disk
        self._counter_bits = counter_bits
        self._paths = disk.paths
        self._is_multipath = disk.is_multipath
        self._reservation_type = ReservationType.REGISTRANTS if disk.is_multipath else ReservationType.HOLDER
        self._failed: dict[DiskPath, OSError | ScsiError] = {}
        """Failed paths. They get no further commands, because each could take the full timeout."""

    def reservation(self) -> Reservation:
        """Return the disk's current reservation."""
        return self._on_any(ReservationClient.reservation)

    def keys(self) -> tuple[int, ...]:
        """Return the registered reservation keys, one entry for each I/O path of each machine."""
        return self._on_any(ReservationClient.keys)

    def keys_of_owner(self, key: int) -> set[int]:
        """Return the registered keys that belong to the same owner as `key`. A failed path keeps an older one."""
        return {other for other in self.keys() if other in self._pattern(key)}

    def working_path(self) -> ReservationClient:
        """Return a reservation client for one of the disk's I/O paths that has just responded."""
        self.reservation()
        return self._over(self._working()[0])

    def take(self, key: int, previous: int) -> None:
        """Register `key` and take the SCSI reservation. `previous` is the key to preempt, or 0 for none.

        This node must not write to the disk before this call returns. If another node wins the reservation, this call
        unregisters `key` and raises ReservationConflict.
        """
        self._on_each(lambda path: path.register(key))
        with contextlib.suppress(ReservationConflict):
            # If a path of this node held the reservation with a previous key, the new key keeps it.
            if self.reservation().key != key:
                self._on_any(lambda path: path.preempt(key, previous) if previous else path.reserve(key))
        if not self._preempt_other_keys(key):
            self._on_each(lambda path: path.register(0))
            raise ReservationConflict("another key has the reservation")
        _try_each(self._failed, lambda path: path.disable())  # the disk would refuse their writes when they are back
        _try_each(self._working(), lambda path: path.enable())
        self._register_future_paths(self._pattern(key))

    def verify_reservation(self, key: int) -> bool:
        """Return True if `key` still holds the SCSI reservation. If so, also register `key` on new multipath paths."""
        try:
            if self._is_multipath:
                self.renew(key, key)
                _try_each(self._failed, lambda path: path.keep_disabled())
                return True
        except ReservationConflict:
            return False
        return self.reservation().key == key

    def renew(self, key: int, new_key: int) -> None:
        """Replace `key` with `new_key` of the same owner, and register `new_key` on multipath paths without a key.

        A failed path keeps its key, and the reservation if it has it, because writes may still wait on that path.
        Raises ReservationConflict if the owner no longer holds the reservation.
        """
        if not self._is_multipath:
            self._on_any(lambda path: path.change_key(key, new_key))
            return
        without_key = self._replace_keys(key, new_key)
        self._require_reservation(new_key)
        if disabled := _try_each(without_key, lambda path: path.disable()):
            self._on_each(lambda path: path.register(new_key), disabled)
            self._require_reservation(new_key)
        unregistered = set(without_key) - set(disabled)
        _try_each((path for path in self._working() if path not in unregistered), lambda path: path.enable())
        self._register_future_paths(self._pattern(new_key))

    def hand_over(self, key: int, new_key: int) -> None:
        """Pass the reservation from `key` to `new_key`, of another owner. Stop all writes before calling this."""
        self._register_future_paths(None)
        self._replace_keys(key, new_key)
        if (holder := self.reservation().key) in self._pattern(key):  # its path has failed
            self._on_registered(lambda path: path.preempt_without_abort(new_key, holder))

    def release(self, key: int) -> None:
        """Release the SCSI reservation if `key` holds it, and unregister `key`. Stop all writes before calling this."""
        self._register_future_paths(None)
        try:
            with contextlib.suppress(ReservationConflict):
                if self._is_multipath:
                    self._replace_keys(key, key)
                    # This also removes the key of paths that have failed.
                    self._on_registered(lambda path: path.preempt_without_abort(key, key))
                self._on_registered(lambda path: path.release(key))
            self._on_each(lambda path: path.change_key(key, 0))
        finally:
            self.enable_paths()

    def enable_paths(self) -> None:
        """Re-enable all multipath paths that this node disabled. Call this only while this node is not writing."""
        _try_each(self._paths, lambda path: path.enable())

    def _preempt_other_keys(self, key: int) -> bool:
        """Preempt all other keys, so that only this node can write. Return False if that fails."""
        for _ in range(MAX_PREEMPT_ROUNDS):
            if self.reservation() != Reservation(key, self._reservation_type):
                return False
            if not self._is_multipath or (keys := set(self.keys())) == {key}:
                return True
            for other in keys - {key}:
                with contextlib.suppress(ReservationConflict):
                    self._on_any(partial(ReservationClient.preempt, key=key, victim=other))
        return False

    def _require_reservation(self, key: int) -> None:
        """If `key` does not hold the reservation, unregister it and raise ReservationConflict.

        A key that stayed registered would still permit writes to a multipath disk.
        """
        if self.reservation().key not in self._pattern(key):
            self._on_each(lambda path: path.change_key(key, 0))
            raise ReservationConflict("another key has the reservation")

    def _replace_keys(self, key: int, new_key: int) -> list[DiskPath]:
        """Give `new_key` to each path that has a key of the owner of `key`. Return the working paths that have none."""
        without_key = self._on_each(lambda path: path.change_key(key, new_key))
        for older in self.keys_of_owner(key) - {key} if without_key else ():
            without_key = self._on_each(partial(ReservationClient.change_key, key=older, new_key=new_key), without_key)
        return without_key

    def _pattern(self, key: int) -> KeyPattern:
        return KeyPattern(key >> self._counter_bits, self._counter_bits)

    def _register_future_paths(self, keys: KeyPattern | None) -> None:
        with contextlib.suppress(OSError):  # then the next renewal registers a new path
            self._disk.register_future_paths(keys)

    def _over(self, path: DiskPath) -> ReservationClient:
        return ReservationClient(path, self._reservation_type)

    def _working(self) -> list[DiskPath]:
        return [path for path in self._paths if path not in self._failed]

    def _on_any[T](self, step: Callable[[ReservationClient], T], paths: Iterable[DiskPath] | None = None) -> T:
        """Call `step` on the first disk path that responds. A reservation conflict is raised, not retried."""
        for path in self._working() if paths is None else paths:
            try:
                return step(self._over(path))
            except ReservationConflict:
                raise
            except (OSError, ScsiError) as problem:
                self._failed[path] = problem
        raise next(reversed(self._failed.values()), OSError("the disk has no path"))

    def _on_registered(self, step: Callable[[ReservationClient], None]) -> None:
        """Try `step` on each I/O path until the disk accepts it. Raise ReservationConflict if it never does."""
        for path in self._working():
            with contextlib.suppress(OSError, ScsiError):
                self._on_any(step, [path])
                return
        self._require_path()
        raise ReservationConflict("no path of this node has the key")

    def _on_each(
        self, step: Callable[[ReservationClient], None], paths: Iterable[DiskPath] | None = None
    ) -> list[DiskPath]:
        """Call `step` on every working disk path. Return the paths that reported a reservation conflict."""
        refused = []
        for path in self._working() if paths is None else paths:
            with contextlib.suppress(OSError, ScsiError):
                try:
                    self._on_any(step, [path])
                except ReservationConflict:
                    refused.append(path)
        self._require_path()
        return refused

    def _require_path(self) -> None:
        """Raise the most recent error if all I/O paths to the disk have failed."""
        self._on_any(lambda _: None)


def _try_each(paths: Iterable[DiskPath], step: Callable[[DiskPath], None]) -> list[DiskPath]:
    done = []
    for path in paths:
        with contextlib.suppress(OSError):
            step(path)
            done.append(path)
    return done
