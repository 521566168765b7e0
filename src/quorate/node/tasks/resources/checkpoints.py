"""Save and restore checkpoints: copies of a resource's files in etcd, for use after a failover.

`CheckpointTask` runs on the node that owns the resource:

- While the resource is online, the task checks its files every `CHECK_INTERVAL_S`, and saves any changes.
- Before the resource starts, the task restores its files. The start proceeds only if this node still owns the group and
  has a lease. Changes that were never saved are not overwritten. They are used if the group has not left the node
  since; otherwise they are set aside.
- After the resource has stopped, the task saves its files once more. The node reports the stop only after that save, or
  after `FINAL_SAVE_TIMEOUT_S`, so that no other node starts the resource too early. The report says if it failed.

Files are read and written in threads. A hung disk affects only the resources with checkpoints on it.
"""

from __future__ import annotations

import asyncio
import contextlib
import hashlib
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Final

from quorate.adapters.file_trees import (
    TreeModifiedError,
    TreeTooLarge,
    read_tree,
    set_tree_aside,
    tree_metadata,
    write_tree,
)
from quorate.core.authority.authority_view import Versioned
from quorate.core.group_run import BringOnline
from quorate.core.membership.versions import functional_level
from quorate.model.backup.checkpoint import (
    MAX_CHECKPOINT_KIB,
    PRIVATE_CHECKPOINTS_LEVEL,
    Checkpoint,
    CheckpointState,
    FileTree,
    SyncedFiles,
)
from quorate.model.base import CorruptData, MutableState, decode, encode, field, replace
from quorate.model.resources.workload import ResourceSpec
from quorate.node.context import NodeContext
from quorate.node.log import log
from quorate.node.tasks.resources.checkpoint_store import CheckpointWriter, StoredCheckpoint, read_stored_checkpoint
from quorate.ports.secret_keys import DecryptionError
from quorate.ports.store import StoreError
from quorate.runtime.clock import boot_time_s
from quorate.runtime.disk_executor import DiskExecutor
from quorate.runtime.threads import in_thread
from quorate.wire.file_tree import pack_tree, unpack_tree

CHECK_INTERVAL_S: Final = 1.0
DISK_TIMEOUT_S: Final = 10.0
FINAL_SAVE_TIMEOUT_S: Final = 3.0
RESTORE_READ_TIMEOUT_S: Final = 15.0
RETRY_INTERVAL_S: Final = 0.2
CHECKPOINT_UPLOAD_BYTES_PER_S: Final = 100_000
"""The average upload rate limit per checkpoint, so that a large, often changing one does not fill etcd's history."""
_UNREADABLE: Final = "unreadable"


class _WatchedTree(MutableState):
    disk: DiskExecutor
    lock: asyncio.Lock = field(default_factory=asyncio.Lock)
    metadata: object = None
    token: int = 0
    """The number of the group assignment under which this node last restored or saved the files.

    While the coordinator has not reassigned the group, the local files are the newest."""
    state: Versioned[CheckpointState] | None = None
    not_before_s: float = 0.0
    is_unsaved: bool = False
    """True if the last check found a change that is not in the store."""
    synced: SyncedFiles | None = None


class CheckpointTask:
    """Copies selected files of this node's resources to etcd, and restores the files before a resource starts.

    The callback `online` returns the resources that run on this node. After a restore, the task passes the start
    command to `send_command` if `is_command_valid` returns True. Otherwise it passes the reason to `on_not_sent`.
    """

    def __init__(
        self,
        context: NodeContext,
        online: Callable[[], Iterable[ResourceSpec]],
        is_command_valid: Callable[[BringOnline], bool],
        send_command: Callable[[BringOnline], None],
        on_not_sent: Callable[[ResourceSpec, str], None],
        now: Callable[[], float] = boot_time_s,
    ) -> None:
        self._context = context
        self._view = context.view
        self._store = context.store
        self._cipher = CheckpointCipher(context.file_paths.secret_keys)
        self._writer = CheckpointWriter(context.store, context.view, context.node)
        self._online = online
        self._is_command_valid = is_command_valid
        self._send_command = send_command
        self._on_not_sent = on_not_sent
        self._now = now
        self._watched: dict[tuple[str, str], _WatchedTree] = {}
        self._waiting_commands: dict[str, BringOnline] = {}

    async def run(self) -> None:
        """Save the changed checkpoint files of online resources every `CHECK_INTERVAL_S`."""
        while True:
            await self._context.wait_for_next_check(CHECK_INTERVAL_S)
            await self.check()

    async def check(self) -> None:
        """Save the changed checkpoints of all online resources. An error in one does not affect the others."""
        specs = [spec for spec in self._online() if spec.checkpoints]
        current = {(spec.id, checkpoint.id) for spec in specs for checkpoint in spec.checkpoints}
        for unused in (
            self._watched.keys() - current - {(r, p) for r, p in self._watched if r in self._waiting_commands}
        ):
            if not self._watched[unused].lock.locked():
                self._watched[unused].metadata = None
                if unused[0] not in self._context.view.resources:
                    del self._watched[unused]
        async with asyncio.TaskGroup() as tasks:
            for spec in specs:
                for point in spec.checkpoints:
                    tasks.create_task(self._check_tree(spec, point, urgent=False))

    def needs_restore(self, command: BringOnline) -> bool:
        """Return True if the resource has checkpoints, which must be restored before this start command is sent."""
        return bool(command.spec.checkpoints)

    async def bring_online(self, command: BringOnline) -> None:
        """Restore a resource's checkpoint files from etcd, then send its start command.

        If the command is not sent, call the `on_not_sent` callback with the reason.
        """
        resource_id = command.spec.id
        self._waiting_commands[resource_id] = command
        problem = ""
        try:
            for checkpoint in command.spec.checkpoints:
                await self._restore(command, checkpoint)
        except Exception as fault:  # noqa: BLE001 - after any error, the resource has failed and the service goes on
            problem = str(fault) or type(fault).__name__
        if self._waiting_commands.get(resource_id) is not command:
            return  # a newer command has replaced this one
        del self._waiting_commands[resource_id]
        if problem:
            self._on_not_sent(command.spec, f"its checkpoint cannot be restored: {problem}")
        elif self._is_command_valid(command):
            self._send_command(command)
        else:
            self._on_not_sent(command.spec, "")

    async def _restore(self, command: BringOnline, checkpoint: Checkpoint) -> None:
        resource_id = command.spec.id
        watched = self._watch(resource_id, checkpoint)
        async with watched.lock:
            try:
                stored = await self._read(resource_id, checkpoint)
            except StoreError:
                if watched.token != command.token:
                    raise
                # The resource was online here under the same assignment. So the local files are the newest, even if the
                # store cannot be read.
                log.info(
                    "checkpoint",
                    detail=f"{checkpoint.path} is not changed, because the cluster database cannot be read",
                )
                return
            if stored.state.chunks:
                await self._write_stored(command, checkpoint, watched, stored)
            watched.token = command.token
            watched.state = Versioned(stored.state, stored.revision) if stored.revision is not None else None

    async def _write_stored(
        self, command: BringOnline, checkpoint: Checkpoint, watched: _WatchedTree, stored: StoredCheckpoint
    ) -> None:
        """Give the path the stored files, without destroying changes that only this node has."""
        path, record = Path(checkpoint.path), self._record_path(command.spec, checkpoint)
        synced = watched.synced or await watched.disk.run(lambda: _read_synced(record))
        packed = await in_thread(self._cipher.decrypt, stored, command.spec.id, checkpoint)
        local = await watched.disk.run(lambda: _local_digest(path))
        if local not in {"", synced.local, hashlib.sha256(packed).hexdigest()}:
            assignment = self._view.assignments.get(command.spec.group)
            came_from = assignment.record.previous_owner if assignment is not None else 0
            has_stayed = synced.token == command.token or came_from == self._context.node
            if has_stayed and synced.stored == stored.state.digest:
                log.info("checkpoint", detail=f"{path} is not changed, because it is newer than the saved files")
                await self._note_synced(record, watched, replace(synced, token=command.token))
                return
            label = self._context.wall_time()[:19].replace(":", "")
            aside = await watched.disk.run(lambda: set_tree_aside(path, label))
            log.warning("checkpoint", detail=f"{path} had changes that were never saved; they are now in {aside}")
        tree = await in_thread(unpack_tree, packed, checkpoint.path)
        await watched.disk.run(lambda: write_tree(path, tree))
        with contextlib.suppress(TreeTooLarge):  # the problem is reported when the file tree must be saved
            watched.metadata = await watched.disk.run(lambda: tree_metadata(path))
        local = await watched.disk.run(lambda: _local_digest(path))
        known = "" if local == _UNREADABLE else local
        await self._note_synced(
            record, watched, SyncedFiles(stored=stored.state.digest, local=known, token=command.token)
        )

    def _record_path(self, spec: ResourceSpec, checkpoint: Checkpoint) -> Path:
        return self._context.file_paths.checkpoints / f"{spec.id}.{checkpoint.id}.json"

    async def _note_synced(self, record: Path, watched: _WatchedTree, synced: SyncedFiles) -> None:
        """Without the record, files are only set aside needlessly. So it needs no fsync, and an error is ignored."""

        def write() -> None:
            record.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
            record.write_bytes(encode(synced))

        watched.synced = synced
        with contextlib.suppress(OSError):
            await watched.disk.run(write)

    async def _read(self, resource_id: str, checkpoint: Checkpoint) -> StoredCheckpoint:
        end_s = self._now() + RESTORE_READ_TIMEOUT_S
        while True:
            try:
                return await read_stored_checkpoint(self._store, resource_id, checkpoint.id)
            except StoreError:
                if self._now() >= end_s:
                    raise
                await asyncio.sleep(RETRY_INTERVAL_S)

    async def save_last_changes(self, spec: ResourceSpec) -> str:
        """Save a stopped resource's checkpoints one last time. Give up after `FINAL_SAVE_TIMEOUT_S`.

        Return the path of a checkpoint that is not saved, or "".
        """
        unsaved = list(spec.checkpoints)
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(FINAL_SAVE_TIMEOUT_S):
                for checkpoint in spec.checkpoints:
                    await self._check_tree(spec, checkpoint, urgent=True)
                    if not self._watch(spec.id, checkpoint).is_unsaved:
                        unsaved.remove(checkpoint)
        if unsaved:
            log.warning("checkpoint", detail=f"the last changes of checkpoint {unsaved[0].path} are not saved")
        return unsaved[0].path if unsaved else ""

    def _watch(self, resource: str, checkpoint: Checkpoint) -> _WatchedTree:
        made = self._watched.get((resource, checkpoint.id))
        if made is None:
            made = self._watched[resource, checkpoint.id] = _WatchedTree(
                DiskExecutor(f"the disk of {checkpoint.path}", DISK_TIMEOUT_S)
            )
        return made

    async def _check_tree(self, spec: ResourceSpec, checkpoint: Checkpoint, *, urgent: bool) -> None:
        watched, path = self._watch(spec.id, checkpoint), Path(checkpoint.path)
        if watched.lock.locked() and not urgent:
            return
        async with watched.lock:
            try:
                if not urgent and self._now() < watched.not_before_s:
                    return
                watched.is_unsaved = True
                seen = await watched.disk.run(lambda: tree_metadata(path))
                if seen == watched.metadata and watched.state is not None and not watched.state.record.problem:
                    watched.is_unsaved = False
                    return
                cluster = self._view.cluster
                limit = (cluster.record.checkpoint_limit_kib if cluster is not None else 0) << 10
                tree = await watched.disk.run(lambda: read_tree(path, limit))
                if await self._save(spec, checkpoint, watched, tree, limit):
                    watched.metadata, watched.is_unsaved = seen, False
            except TreeModifiedError:
                return
            except StoreError as fault:
                name = self._view.resource_name(spec)
                log.info(
                    "checkpoint", detail=f"checkpoint {checkpoint.path} of resource {name} is not saved yet: {fault}"
                )
            except Exception as fault:  # noqa: BLE001 - for example a file name that is no text
                size_kib = fault.size_bytes >> 10 if isinstance(fault, TreeTooLarge) else 0
                await self._record_problem(spec, checkpoint, watched, str(fault) or type(fault).__name__, size_kib)

    async def _save(
        self, spec: ResourceSpec, checkpoint: Checkpoint, watched: _WatchedTree, tree: FileTree, limit: int
    ) -> bool:
        packed = await in_thread(pack_tree, tree)
        if len(packed) > limit:
            raise TreeTooLarge(f"{checkpoint.path} is larger than {limit >> 10} KiB", len(packed))
        is_private = (
            not checkpoint.secret and tree.is_private and functional_level(self._view) >= PRIVATE_CHECKPOINTS_LEVEL
        )
        sealed = replace(checkpoint, secret=checkpoint.secret or is_private)
        digest, content = await in_thread(self._cipher.encrypt, packed, spec.id, sealed)
        previous = await self._latest_record(spec.id, checkpoint, watched)
        saved = previous
        if previous is None or previous.record.digest != digest or previous.record.problem:
            wanted = CheckpointState(
                digest=digest, is_private=is_private, at=self._context.wall_time(), node=self._context.node
            )
            saved = await self._writer.save(spec.id, checkpoint.id, previous, wanted, content)
            watched.not_before_s = self._now() + len(content) / CHECKPOINT_UPLOAD_BYTES_PER_S
        watched.state = saved
        assignment = self._view.assignments.get(spec.group)
        if saved is not None and assignment is not None:
            watched.token = assignment.record.number
            synced = SyncedFiles(stored=digest, local=hashlib.sha256(packed).hexdigest(), token=watched.token)
            await self._note_synced(self._record_path(spec, checkpoint), watched, synced)
        return saved is not None

    async def _latest_record(
        self, resource: str, checkpoint: Checkpoint, watched: _WatchedTree
    ) -> Versioned[CheckpointState] | None:
        seen = self._view.checkpoints.get((resource, checkpoint.id))
        if watched.state is None or (seen is not None and seen.revision > watched.state.revision):
            return seen
        return watched.state

    async def _record_problem(
        self, spec: ResourceSpec, checkpoint: Checkpoint, watched: _WatchedTree, why: str, size_kib: int
    ) -> None:
        needed_limit_kib = 1 << size_kib.bit_length() if size_kib else 0
        previous = await self._latest_record(spec.id, checkpoint, watched)
        if previous is not None and (previous.record.problem, previous.record.needed_limit_kib) == (
            why,
            needed_limit_kib,
        ):
            return
        name = self._view.resource_name(spec)
        log.info("checkpoint", detail=f"checkpoint {checkpoint.path} of resource {name} is not saved: {why}")
        with contextlib.suppress(StoreError):
            watched.state = await self._writer.record_problem(spec.id, checkpoint.id, previous, why, needed_limit_kib)


def _read_synced(record: Path) -> SyncedFiles:
    try:
        return decode(record.read_bytes(), SyncedFiles, str(record))
    except OSError, CorruptData:
        return SyncedFiles()


def _local_digest(path: Path) -> str:
    """Return the digest of the files at `path`: "" if there are none, and `_UNREADABLE` if none can be computed."""
    try:
        tree = read_tree(path, MAX_CHECKPOINT_KIB << 10)
        return hashlib.sha256(pack_tree(tree)).hexdigest() if tree.entries else ""
    except TreeTooLarge, TreeModifiedError, UnicodeError:
        return _UNREADABLE


# Encrypt the content of secret and private checkpoints before it is stored. Others are stored unencrypted. The
# key is derived from the newest key for secrets, which only the cluster's nodes have. The ciphertext is bound to its
# resource and checkpoint. After a key replacement, the content has another digest, so the checkpoint is saved again.
#
# The cipher module (`adapters.encryption`) is imported for the first secret checkpoint, because it takes 10 MB that
# most daemons never need.
class UnusableCheckpointError(Exception):
    """The stored content of a checkpoint cannot be verified or decrypted on this node."""


class CheckpointCipher:
    """Encrypts and decrypts the content of checkpoints."""

    def __init__(self, key_file: Path) -> None:
        self._key_file = key_file

    def encrypt(self, packed: bytes, resource: str, checkpoint: Checkpoint) -> tuple[str, bytes]:
        """Return the digest and the content to store for a checkpoint, encrypted if the checkpoint is secret.

        Raises OSError if this node has no key for secrets.
        """
        if not checkpoint.secret:
            return hashlib.sha256(packed).hexdigest(), packed
        from quorate.adapters import encryption

        try:
            return encryption.keyring_from_file(self._key_file).seal_checkpoint(packed, f"{resource}/{checkpoint.id}")
        except DecryptionError as problem:
            raise OSError(str(problem)) from problem

    def decrypt(self, stored: StoredCheckpoint, resource: str, checkpoint: Checkpoint) -> bytes:
        """Return the packed file tree from the stored content of a checkpoint. May raise UnusableCheckpointError."""
        packed = stored.content
        if not (checkpoint.secret or stored.state.is_private):
            if hashlib.sha256(packed).hexdigest() != stored.state.digest:
                raise UnusableCheckpointError("the stored data do not match their checksum")
            return packed
        from quorate.adapters import encryption

        try:
            return encryption.keyring_from_file(self._key_file).open_checkpoint(packed, f"{resource}/{checkpoint.id}")
        except DecryptionError as problem:
            raise UnusableCheckpointError(str(problem)) from problem
