"""Quorum storage in a directory on a local file system, NFSv4 or a cluster file system.

A node holds the storage by taking an open file description (OFD) lock on the file `lock`, and then runs an etcd member
there. etcd inherits the lock's descriptor, so the lock lasts as long as any process can write to the storage.

A file server may release the lock of a client that is disconnected but alive. So the holder also updates the file
`claim` as a heartbeat. On network storage, another node takes over only after this heartbeat has timed out. A holder
that cannot write the heartbeat stops its etcd member long before the timeout.
"""

from __future__ import annotations

import contextlib
import fcntl
import os
import secrets
import struct
from collections.abc import Callable
from pathlib import Path
from typing import Final

from quorate.adapters.quorum_storage import claim_block
from quorate.adapters.quorum_storage.io_thread import StorageIoThread
from quorate.files.mounts import Mount, find_containing_mount
from quorate.files.path_permissions import replaceable_path_problem, unsafe_symlink_problem, writable_file_problem
from quorate.files.paths import read_head, try_fsync_directory
from quorate.model.base import replace
from quorate.model.problems import Problem, error
from quorate.ports.quorum_storage import ClaimRefused, ClaimState, RaftPosition, StorageClaim, StorageLost
from quorate.runtime import file_status

LOCAL_FS_TYPES: Final = frozenset({"ext2", "ext3", "ext4", "xfs", "btrfs", "f2fs", "zfs", "tmpfs", "overlay"})
UNRELIABLE_LOCK_FS_TYPES: Final = frozenset({"nfs", "cifs", "smb3", "smbfs", "fuse.sshfs", "fuse.s3fs", "vboxsf", "9p"})
"""File systems whose locks are only node-local, or can be lost: NFS before version 4, and emulations."""
CLAIM_READ_ATTEMPTS: Final = 5

_FLOCK: Final = struct.Struct("hhqqi4x")


class DirectoryStorage:
    """Implements `QuorumStorage` in a directory."""

    def __init__(
        self, path: Path, *, timeout_s: float, find_mount: Callable[[Path], Mount] = find_containing_mount
    ) -> None:
        """Use the directory `path`. An operation that takes longer than `timeout_s` raises StorageLost."""
        self.path = path
        self._find_mount = find_mount
        self.worker = StorageIoThread(str(path), timeout_s)

    @property
    def lock_ends_with_holder(self) -> bool:
        """True if the lock is released as soon as its holder dies. This is the case only on local file systems."""
        return self._find_mount(self.path).type in LOCAL_FS_TYPES

    async def check(self) -> tuple[Problem, ...]:
        """Return problems if the directory is missing, is not writable, or lacks working locks."""
        return await self.worker.run(self._check)

    async def evidence(self) -> ClaimState:
        """Return which node has claimed the quorum directory, and whether it is locked. May raise StorageLost."""
        return await self.worker.run(self._evidence)

    async def claim(
        self,
        cluster: str,
        node: int,
        *,
        unchanged_claim: StorageClaim | None,
        newest: RaftPosition,
        known: bool = False,
    ) -> LockedDirectory:
        """Lock the quorum directory, check its data, and record this node as its holder.

        May raise ClaimRefused and StorageLost.
        """
        wanted = StorageClaim(cluster, node, secrets.token_hex(8), 0, RaftPosition())
        taken: list[int] = []

        def work() -> StorageClaim:
            claim, lock = self._claim(wanted, unchanged_claim, newest, known=known)
            taken.append(lock)
            return claim

        def release_lock() -> None:
            for lock in taken:
                os.close(lock)

        try:
            return LockedDirectory(self, await self.worker.run(work), taken.pop())
        except BaseException:
            await self.worker.clean_up(release_lock)  # a hung operation may still take the lock
            raise

    # The methods below run in the thread of the worker.

    def _check(self) -> tuple[Problem, ...]:
        where = str(self.path)
        if not file_status.is_dir(self.path):
            return (error("quorum_directory_missing", where=where, path=where),)
        mount = self._find_mount(self.path)
        kind = mount.type
        if kind in UNRELIABLE_LOCK_FS_TYPES:
            return (error("quorum_storage_without_locks", where=where, path=where, type=kind),)
        # A file server enforces its own permissions, and often squashes root to `nobody`.
        if (
            reason := writable_file_problem(where)
            if kind in LOCAL_FS_TYPES
            else replaceable_path_problem(str(mount.point))
        ):
            return (error("quorum_directory_unsafe", where=where, path=where, reason=reason),)
        trial = self.path / f".trial-{secrets.token_hex(4)}"
        try:
            first = os.open(trial, os.O_RDWR | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC, 0o600)
        except OSError as problem:
            return (error("quorum_storage_not_writable", where=where, path=where, problem=problem),)
        second = os.open(trial, os.O_RDWR | os.O_CLOEXEC)
        try:
            if not try_lock(first) or try_lock(second):
                return (error("quorum_storage_lock_fails", where=where, path=where),)
        finally:
            os.close(first)
            os.close(second)
            trial.unlink()
        return ()

    def _evidence(self) -> ClaimState:
        read = self.read_claim()
        claim, yielded = read if read is not None else (None, False)
        try:
            descriptor = os.open(self.path / "lock", os.O_RDWR | os.O_NOFOLLOW | os.O_CLOEXEC)
        except FileNotFoundError:
            self.path.stat()  # check that the storage itself exists
            return ClaimState(claim, yielded, locked=False)
        try:
            return ClaimState(claim, yielded, locked=_is_locked(descriptor))
        finally:
            os.close(descriptor)

    def _claim(
        self, wanted: StorageClaim, unchanged_claim: StorageClaim | None, newest: RaftPosition, *, known: bool
    ) -> tuple[StorageClaim, int]:
        if known and self.read_claim() is None:
            raise ClaimRefused(error("quorum_storage_empty", where=str(self.path)))  # before a file is created
        if reason := unsafe_symlink_problem(str(self.path / "member")):
            raise ClaimRefused(error("quorum_directory_unsafe", where=str(self.path), path=self.path, reason=reason))
        lock = os.open(self.path / "lock", os.O_RDWR | os.O_CREAT | os.O_NOFOLLOW | os.O_CLOEXEC, 0o600)
        try:
            claim = self._claim_with_lock(lock, wanted, unchanged_claim, newest, known=known)
        except BaseException:
            os.close(lock)
            raise
        return claim, lock

    def _claim_with_lock(
        self,
        lock: int,
        wanted: StorageClaim,
        unchanged_claim: StorageClaim | None,
        newest: RaftPosition,
        *,
        known: bool,
    ) -> StorageClaim:
        if not try_lock(lock):
            raise ClaimRefused(self._held_problem())
        read = self.read_claim()
        previous, yielded = read if read is not None else (None, True)
        problem = self._claim_problem(wanted, previous, newest)
        if problem is not None:
            raise ClaimRefused(problem)
        if previous is not None and not yielded and not self.lock_ends_with_holder and previous != unchanged_claim:
            raise ClaimRefused(error("quorum_storage_claim_moves", where=str(self.path), node=previous.node))
        claim = replace(wanted, progress=previous.progress if previous is not None else RaftPosition())
        self.write_claim(claim, yielded=False, is_first=previous is None and not known)
        (self.path / "member").mkdir(mode=0o700, exist_ok=True)
        try_fsync_directory(self.path)  # the first claim has created both entries
        return claim

    def _held_problem(self) -> Problem:
        holder = "another process"
        with contextlib.suppress(OSError, claim_block.CorruptClaimBlock):
            read = self.read_claim()
            holder = f"node {read[0].node}" if read is not None else holder
        return error("quorum_storage_held", where=str(self.path), holder=holder)

    def _claim_problem(
        self, wanted: StorageClaim, previous: StorageClaim | None, newest: RaftPosition
    ) -> Problem | None:
        if previous is not None and previous.cluster != wanted.cluster:
            return error("quorum_storage_foreign", where=str(self.path), cluster=previous.cluster)
        last_progress = previous.progress if previous is not None else RaftPosition()
        if last_progress < newest:
            return error(
                "quorum_storage_older", where=str(self.path), found=last_progress.description, seen=newest.description
            )
        return None

    def read_claim(self) -> tuple[StorageClaim, bool] | None:
        """Read the file that records which node holds the quorum storage. Return (record, is_released).

        Return None if there is no record. May raise OSError and CorruptClaimBlock.
        """
        for attempt in range(CLAIM_READ_ATTEMPTS):
            try:
                # Reopen the file for each attempt: NFS guarantees fresh data only after an open.
                return claim_block.decode(read_head(str(self.path / "claim"), claim_block.CLAIM_BLOCK_BYTES + 1))
            except FileNotFoundError:
                self.path.stat()
                return None
            except claim_block.CorruptClaimBlock:
                if attempt == CLAIM_READ_ATTEMPTS - 1:
                    raise
        return None

    def write_claim(self, claim: StorageClaim, *, yielded: bool, is_first: bool = False) -> None:
        """Write and fsync the file that records the holder of the quorum storage. May raise OSError.

        Only `is_first` allows creating the file, because a missing file may mean that the storage is unmounted.
        """
        flags = os.O_RDWR | os.O_NOFOLLOW | os.O_CLOEXEC | (os.O_CREAT if is_first else 0)
        descriptor = os.open(self.path / "claim", flags, 0o600)
        try:
            os.pwrite(descriptor, claim_block.encode(claim, yielded=yielded), 0)
            os.fdatasync(descriptor)
        finally:
            os.close(descriptor)


class LockedDirectory:
    """A quorum directory whose lock this node holds. Implements `QuorumStorageHandle`."""

    def __init__(self, storage: DirectoryStorage, claim: StorageClaim, lock: int) -> None:
        self._storage = storage
        self._lock = lock
        self._lost = False
        self.claim = claim
        self.data_dir = str(storage.path / "member")

    @property
    def descriptors(self) -> tuple[int, ...]:
        """The lock's file descriptor, or an empty tuple after the lock was released."""
        return (self._lock,) if self._lock >= 0 else ()

    async def renew(self, progress: RaftPosition) -> None:
        """Increment the renewal counter in the claim file, so that no other node takes over. May raise StorageLost."""
        renewed = replace(self.claim, renewal=self.claim.renewal + 1, progress=max(progress, self.claim.progress))
        await self._write(renewed, yielded=False)
        self.claim = renewed

    async def has_member(self, name: str) -> bool:
        """Return True if the etcd member's directory exists. Raises StorageLost if this node lost the storage."""
        storage, claim = self._storage, self.claim

        def probe() -> bool:
            if file_status.is_dir(storage.path / "member" / name):
                return True
            read = storage.read_claim()
            if read is None or read[0].start != claim.start:
                raise StorageLost(
                    f"the claim of this node is missing on {storage.path}; perhaps the storage is not mounted"
                )
            return False

        return await storage.worker.run(probe)

    async def give_up(self, *, permanently: bool = False) -> None:  # noqa: ARG002 - a directory needs no protection
        """Mark the quorum directory as released if it is still writable, and then unlock it."""
        with contextlib.suppress(StorageLost):
            await self._write(self.claim, yielded=True)
        self._lost = True
        if self._lock >= 0:
            # On NFS, close can hang. The lock must also outlast any hung write.
            lock, self._lock = self._lock, -1
            await self._storage.worker.clean_up(lambda: os.close(lock))

    async def _write(self, claim: StorageClaim, *, yielded: bool) -> None:
        if self._lost:
            raise StorageLost("this node does not control the quorum storage any more")

        def write() -> None:
            read = self._storage.read_claim()
            if read is None or read[0].start != claim.start or read[1]:
                raise StorageLost("another process has taken control of the quorum storage")
            self._storage.write_claim(claim, yielded=yielded)

        try:
            await self._storage.worker.run(write)
        except StorageLost:
            self._lost = True
            raise


def try_lock(descriptor: int) -> bool:
    """Try to take an OFD write lock on the whole file. Return True on success."""
    try:
        fcntl.fcntl(descriptor, fcntl.F_OFD_SETLK, _FLOCK.pack(fcntl.F_WRLCK, os.SEEK_SET, 0, 0, 0))
    except BlockingIOError:
        return False
    return True


def _is_locked(descriptor: int) -> bool:
    result = fcntl.fcntl(descriptor, fcntl.F_OFD_GETLK, _FLOCK.pack(fcntl.F_WRLCK, os.SEEK_SET, 0, 0, 0))
    return bool(_FLOCK.unpack(result)[0] != fcntl.F_UNLCK)
