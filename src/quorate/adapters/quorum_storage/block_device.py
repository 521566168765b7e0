"""Quorum storage on a shared block device, with SCSI-3 persistent reservations.

The node that holds the reservation regularly increments a counter in its reservation key. If the key stops changing,
another node preempts the reservation after a timeout. The device then rejects all writes of the previous holder, so the
takeover is safe even if that holder was only suspended.

A node mounts the file system only after taking the reservation. To release the device, the node unmounts it and
switches to a special key that any node may preempt immediately. The device stays reserved throughout, so it always
rejects late writes from earlier holders.
"""

from __future__ import annotations

import concurrent.futures
import contextlib
import hashlib
import secrets
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Final, Protocol

from quorate.adapters.quorum_storage import claim_block
from quorate.adapters.quorum_storage.io_thread import StorageIoThread
from quorate.adapters.scsi.commands import ReservationConflict, ScsiError
from quorate.adapters.scsi.disks import Disk, DiskNotReservable
from quorate.adapters.scsi.shared_disk import SharedDisk
from quorate.model.base import LocalValue, replace
from quorate.model.problems import Problem, error
from quorate.ports.quorum_storage import ClaimRefused, ClaimState, RaftPosition, StorageClaim, StorageLost
from quorate.runtime import file_status
from quorate.runtime.clock import boot_time_s
from quorate.runtime.threads import start_blocking_call

MOUNT_TIMEOUT_S: Final = 60.0
"""Mount timeout in seconds. It allows for a journal replay after the holder lost power."""
PATH_FAILOVER_TIMEOUT_S: Final = 60.0
"""Seconds for which a write may wait for multipath. With Debian's settings for iSCSI, it waits about 15 s."""
KEY_RENEWALS_PER_IO_TIMEOUT: Final = 4
RENEWAL_COUNTER_BITS: Final = 16
RENEWAL_COUNTER_MODULUS: Final = 1 << RENEWAL_COUNTER_BITS
CLAIM_ID_MODULUS: Final = 1 << 12


class ReservationKey(LocalValue):
    """A 64-bit SCSI reservation key, which shows which node holds the quorum disk.

    The fields are a 16-bit cluster hash, a 20-bit node number, a 12-bit random claim ID (`start`) and a 16-bit renewal
    counter. Node number 0 means that the disk was released.
    """

    cluster: int
    node: int
    start: int
    renewal: int

    @staticmethod
    def from_number(number: int) -> ReservationKey:
        """Decode a reservation key."""
        return ReservationKey(number >> 48, number >> 28 & 0xF_FFFF, number >> 16 & 0xFFF, number & 0xFFFF)

    @property
    def number(self) -> int:
        """The reservation key as an integer."""
        return self.cluster << 48 | self.node << 28 | self.start << 16 | self.renewal

    def renewed(self) -> ReservationKey:
        """Return the key with the renewal counter incremented."""
        return ReservationKey(self.cluster, self.node, self.start, (self.renewal + 1) % RENEWAL_COUNTER_MODULUS)

    def as_released(self) -> ReservationKey:
        """Return the key that marks the disk as released. It is never 0, which means "no key" in SCSI."""
        return ReservationKey(self.cluster, 0, self.start, self.renewal or 1)

    def is_same_claim(self, other: ReservationKey) -> bool:
        """Return True if the keys differ at most in their renewal counter."""
        return replace(other, renewal=self.renewal) == self


def short_cluster_hash(cluster: str) -> int:
    """Hash a cluster ID to 16 bits, which is enough to detect another cluster's storage."""
    return int.from_bytes(hashlib.sha256(cluster.encode()).digest()[:2])


class QuorumFileSystem(Protocol):
    """The file system on the quorum disk. All methods may block, and may raise OSError."""

    @property
    def descriptors(self) -> tuple[int, ...]:
        """The file descriptors that keep the file system mounted; empty if it is not mounted."""
        ...

    def problems(self) -> tuple[Problem, ...]:
        """Return the problems that make the file system unsuitable as quorum storage."""
        ...

    def require_unused(self) -> None:
        """Raise OSError if anything on this machine uses the device, such as a leftover mount."""
        ...

    def attach(self) -> str:
        """Mount the file system of an unused device, and return its root directory."""
        ...

    def detach(self, *, may_write: bool) -> None:
        """Unmount the file system, if it is mounted. If `may_write` is False, discard dirty data."""
        ...

    def read_progress(self) -> bytes:
        """Return the stored record of the etcd member's Raft term and index, or b"" if there is none."""
        ...

    def write_progress(self, block: bytes) -> None:
        """Replace the stored record of the etcd member's Raft term and index, and flush it to the device."""
        ...


class _ProgressWrite(LocalValue):
    done: concurrent.futures.Future[None]
    progress: RaftPosition
    started_at: float


class BlockDeviceStorage:
    """Implements `QuorumStorage` on a shared block device, with SCSI-3 persistent reservations.

    The device's file system stores the cluster ID and etcd's Raft position. Only `claim` mounts it and checks them.
    """

    lock_ends_with_holder = False

    def __init__(self, open_disk: Callable[[], Disk], medium: QuorumFileSystem, *, timeout_s: float) -> None:
        """`open_disk` opens the device for each operation. `timeout_s` is the I/O timeout."""
        self._open_disk = open_disk
        self._renewal_s = timeout_s / KEY_RENEWALS_PER_IO_TIMEOUT
        self._write: _ProgressWrite | None = None
        self.medium = medium
        self.worker = StorageIoThread("quorum storage", timeout_s)

    async def check(self) -> tuple[Problem, ...]:
        """Return problems if the device cannot be reserved, is in use, or has no suitable file system."""
        return await self.worker.run(self._check)

    async def evidence(self) -> ClaimState:
        """Return which node holds the SCSI reservation, and the renewal counter in that node's key.

        Raises StorageLost if the device is unreachable, or if something else on this node is using it.
        """

        def probe() -> tuple[ReservationKey | None, StorageClaim | None]:
            if not self.medium.descriptors:
                self.medium.require_unused()
                with self._reservations() as reservations:
                    reservations.enable_paths()
            return self._read_claim()

        seen, claim = await self.worker.run(probe)
        return ClaimState(claim, yielded=seen is not None and claim is None, locked=False)

    async def claim(
        self,
        cluster: str,
        node: int,
        *,
        unchanged_claim: StorageClaim | None,
        newest: RaftPosition,
        known: bool = False,
    ) -> ReservedDevice:
        """Take or preempt the SCSI reservation, and mount the quorum disk. May raise ClaimRefused and StorageLost.

        The claim is refused if the disk's data belongs to another cluster, or is older than the Raft position `newest`.
        """
        first_key = ReservationKey(
            short_cluster_hash(cluster),
            node,
            secrets.randbelow(CLAIM_ID_MODULUS),
            secrets.randbelow(RENEWAL_COUNTER_MODULUS),
        )
        seen, seen_claim = await self.worker.run(self._read_claim)
        if seen is not None and seen.cluster != first_key.cluster:
            raise ClaimRefused(error("quorum_disk_reserved", key=f"{seen.number:#x}"))
        if seen_claim is not None and seen_claim != unchanged_claim:
            raise ClaimRefused(error("quorum_storage_claim_moves", node=seen_claim.node))
        # Once reserved, a leftover mount could overwrite what other nodes have written since.
        await self.worker.run(self.medium.require_unused)
        try:
            await self.worker.run(lambda: self._take_reservation(first_key, seen))
            key, directory = await self.worker.run(lambda: self._mount(first_key), MOUNT_TIMEOUT_S)
            claim = await self.worker.run(lambda: self._write_claim(key, cluster, newest, known=known))
        except BaseException:
            # A device that had no reservation may be the wrong one, and is left without a reservation.
            await self.worker.clean_up(lambda: self.release_control(first_key, permanently=seen is None))
            raise
        return ReservedDevice(self, key, claim, directory)

    # The methods below run in a thread.

    @contextlib.contextmanager
    def _reservations(self) -> Iterator[SharedDisk]:
        with contextlib.closing(self._open_disk()) as disk:
            yield SharedDisk(disk, RENEWAL_COUNTER_BITS)

    def _check(self) -> tuple[Problem, ...]:
        try:
            self._read_reservation()
        except FileNotFoundError:
            raise
        except DiskNotReservable as problem:
            return (error("quorum_disk_not_whole", where="storage", problem=problem),)
        except (OSError, ScsiError) as problem:
            unsupported = error("quorum_storage_without_reservations", where="storage", problem=problem)
            return (unsupported, *self.medium.problems())
        return self.medium.problems()

    def _read_reservation(self) -> ReservationKey | None:
        with self._reservations() as reservations:
            key = reservations.reservation().key
        return ReservationKey.from_number(key) if key else None

    def _read_claim(self) -> tuple[ReservationKey | None, StorageClaim | None]:
        """Return the key that holds the reservation, and its claim unless the disk was released."""
        seen = self._read_reservation()
        if seen is None or not seen.node:
            return seen, None
        with self._reservations() as reservations:
            # A failed path can keep the reservation with its old counter, while the other paths count on.
            renewal = sum(key % RENEWAL_COUNTER_MODULUS for key in reservations.keys_of_owner(seen.number))
        return seen, StorageClaim("", seen.node, f"{seen.start:x}", renewal, RaftPosition())

    def _take_reservation(self, key: ReservationKey, previous: ReservationKey | None) -> None:
        try:
            with self._reservations() as reservations:
                reservations.take(key.number, previous.number if previous is not None else 0)
        except ReservationConflict as problem:
            raise ClaimRefused(error("quorum_storage_held", holder="another node")) from problem

    def _mount(self, key: ReservationKey) -> tuple[ReservationKey, str]:
        """Mount the file system while renewing the reservation key. Return the latest key and the root directory."""
        with concurrent.futures.ThreadPoolExecutor(1) as pool:  # noqa: TID251 - this is the thread of the storage
            mounting = pool.submit(self.medium.attach)
            while not concurrent.futures.wait([mounting], self._renewal_s).done:
                self.renew_key(key)
                key = key.renewed()
        try:
            return key, mounting.result()
        except OSError as problem:
            raise ClaimRefused(error("quorum_disk_not_mounted", problem=problem)) from problem

    def _write_claim(self, key: ReservationKey, cluster: str, newest: RaftPosition, *, known: bool) -> StorageClaim:
        read = _parse_record(self.medium.read_progress())
        if read is not None and read[0].cluster != cluster:
            raise ClaimRefused(error("quorum_storage_foreign", cluster=read[0].cluster))
        if read is None and known:
            raise ClaimRefused(error("quorum_storage_empty"))
        last_progress = read[0].progress if read is not None else RaftPosition()
        if last_progress < newest:
            raise ClaimRefused(error("quorum_storage_older", found=last_progress.description, seen=newest.description))
        claim = StorageClaim(cluster, key.node, f"{key.start:x}", key.renewal, last_progress)
        self.medium.write_progress(claim_block.encode(claim, yielded=False))
        return claim

    def renew_key(self, key: ReservationKey) -> None:
        """Increment the counter in this node's reservation key. Raises ReservationConflict if the key was preempted."""
        with self._reservations() as reservations:
            reservations.renew(key.number, key.renewed().number)

    def save_progress(self, claim: StorageClaim) -> RaftPosition | None:
        """Store the Raft position of `claim`. Return the position that was stored, or None if the write still waits.

        A write can wait on a silent path until multipath repeats it on another one. The key must be renewed meanwhile,
        so a later call returns its result. Raises OSError after `PATH_FAILOVER_TIMEOUT_S`.
        """
        if self._write is None:
            block = claim_block.encode(claim, yielded=False)
            writing = start_blocking_call(lambda: self.medium.write_progress(block), "quorum disk write")
            self._write = _ProgressWrite(writing, claim.progress, boot_time_s())
            with contextlib.closing(self._open_disk()) as disk:
                concurrent.futures.wait([writing], self._renewal_s if disk.is_multipath else None)
        write = self._write
        if write.done.done():
            self._write = None
            write.done.result()
            return write.progress
        if boot_time_s() - write.started_at > PATH_FAILOVER_TIMEOUT_S:
            raise OSError(f"a write has waited for {PATH_FAILOVER_TIMEOUT_S:g} s")
        return None

    def release_control(self, key: ReservationKey, *, permanently: bool) -> None:
        """Unmount the quorum disk. If `key` still holds the reservation, let other nodes take over immediately.

        The renewal counter in `key` may be stale, and is ignored: a renewal that timed out may still have succeeded.
        """
        if self._write is not None:  # it uses the mount
            concurrent.futures.wait([self._write.done])
            self._write = None
        held = None
        with contextlib.suppress(OSError, ScsiError):
            held = self._read_reservation()
        if held is None or not held.is_same_claim(key):
            self.medium.detach(may_write=False)
            return
        self.medium.detach(may_write=True)
        self.medium.require_unused()
        with self._reservations() as reservations:
            if permanently:
                reservations.release(held.number)
            else:
                reservations.hand_over(held.number, held.as_released().number)


class ReservedDevice:
    """A quorum disk whose SCSI reservation this node holds. Implements `QuorumStorageHandle`."""

    def __init__(self, device: BlockDeviceStorage, key: ReservationKey, claim: StorageClaim, directory: str) -> None:
        self._device = device
        self._key = key
        self._lost = self._given_up = False
        self.claim = claim
        self.descriptors = device.medium.descriptors
        self.data_dir = f"{directory}/member"

    async def renew(self, progress: RaftPosition) -> None:
        """Renew the reservation key, and store the etcd member's Raft position if it advanced. Raises StorageLost."""
        if self._lost:
            raise StorageLost("this node does not control the quorum storage any more")
        key = self._key.renewed()
        claim = replace(self.claim, renewal=key.renewal)

        def work() -> RaftPosition | None:
            self._device.renew_key(self._key)
            return self._device.save_progress(replace(claim, progress=progress)) if progress > claim.progress else None

        try:
            stored = await self._device.worker.run(work)
        except StorageLost:
            self._lost = True
            raise
        self._key, self.claim = key, replace(claim, progress=stored or claim.progress)

    async def has_member(self, name: str) -> bool:
        """Return True if the etcd member's directory exists. Raises StorageLost if the mount is gone."""

        def probe() -> bool:
            if file_status.is_dir(Path(self.data_dir) / name):
                return True
            if not self._device.medium.read_progress():
                raise StorageLost("the file system of the quorum storage is not mounted any more")
            return False

        return await self._device.worker.run(probe)

    async def give_up(self, *, permanently: bool = False) -> None:
        """Unmount the disk, and let any node preempt its reservation. With `permanently`, remove the reservation."""
        if not self._given_up:  # otherwise, the mount may belong to the next claim
            self._lost = self._given_up = True
            self.descriptors = ()
            await self._device.worker.clean_up(lambda: self._device.release_control(self._key, permanently=permanently))


def _parse_record(block: bytes) -> tuple[StorageClaim, bool] | None:
    """Decode the block that names the disk's holder; None if it is blank. May raise ClaimRefused."""
    try:
        return claim_block.decode(block)
    except claim_block.CorruptClaimBlock as problem:
        raise ClaimRefused(error("quorum_storage_damaged", problem=problem)) from problem
