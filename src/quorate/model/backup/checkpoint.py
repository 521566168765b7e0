"""Data types for checkpoints: files of a resource that the cluster saves in etcd for failover.

`node.tasks.resources.checkpoints` saves the files, and restores them on the next owner.
"""

from __future__ import annotations

from typing import Final, Literal

from quorate.model.base import Value

CHECKPOINT_CHUNK_BYTES: Final = 1 << 20
"""The maximum size of one checkpoint chunk in the store. It is below the size limit of a transaction."""
MAX_CHECKPOINT_KIB: Final = 16 << 10
PRIVATE_CHECKPOINTS_LEVEL: Final = 6
"""The functional level from which all nodes know `CheckpointState.is_private` and `needs_passphrase`."""


class Checkpoint(Value, frozen=True, kw_only=True):
    """A file or directory that is replicated with a resource. `path` is absolute, and the same on every node."""

    id: str
    path: str
    secret: bool = False
    """If true, the content is encrypted at rest and in transit, with a key that only nodes have.

    Otherwise it is encrypted only if some of its files are private."""


class CheckpointState(Value, frozen=True, kw_only=True):
    """The metadata of a checkpoint: a copy in etcd of a resource's files, restored after a failover.

    etcd has two slots for the content, and `slot` names the current one. A save fills the other slot, then switches.
    """

    slot: Literal["a", "b"] = "a"
    chunks: int = 0
    """The number of chunks. 0 means that nothing was ever saved."""
    begun_chunks: int = 0
    """The highest chunk count of any attempted save. Either slot may contain this many chunks."""
    digest: str = ""
    """The digest of the file tree. The digest of a secret checkpoint uses a key, so that it reveals nothing of the
    content."""
    is_private: bool = False
    """True if the content is encrypted although the checkpoint is not secret, because not all users may read it."""
    needs_passphrase: bool = False
    """In a backup: True if the content is encrypted with its passphrase, and not with a key of the cluster."""
    size_bytes: int = 0
    """The size of the stored copy."""
    at: str = ""
    node: int = 0
    problem: str = ""
    """Why the current files could not be saved; empty if there is no error."""
    needed_limit_kib: int = 0
    """If the current files are too large: a sufficient `checkpoint_limit_kib`. It is a power of two, so it rarely
    changes while they grow."""

    @property
    def max_chunks(self) -> int:
        """Return an upper bound on the number of chunks that one slot of this checkpoint has in etcd."""
        return max(self.chunks, self.begun_chunks)


class SyncedFiles(Value, frozen=True, kw_only=True):
    """A node's record of the files that it last saved or restored. Other content at the path exists only there."""

    stored: str = ""
    """The `CheckpointState.digest` of the saved copy."""
    local: str = ""
    """The SHA-256 digest of the node's files. After a restore, they can have further attributes, such as a label."""
    token: int = 0
    """The number of the group's assignment."""


class FileEntry(Value, frozen=True, kw_only=True):
    """One file, directory or symlink. `path` is relative to the checkpoint, and empty for its root."""

    path: str
    kind: Literal["file", "folder", "link"]
    mode: int = 0
    user: int = 0
    group: int = 0
    attributes: dict[str, bytes] = {}
    """The extended attributes of the file."""
    content: bytes = b""
    target: str = ""


class FileTree(Value, frozen=True, kw_only=True):
    """A file or a directory tree, as entries sorted by path. There are no entries if the path does not exist."""

    entries: tuple[FileEntry, ...] = ()

    @property
    def is_private(self) -> bool:
        """True if a mode or an ACL keeps some users of the node from reading a file or directory."""
        needed = {"file": 0o004, "folder": 0o005, "link": 0}
        return any(
            one.mode & needed[one.kind] != needed[one.kind] or "system.posix_acl_access" in one.attributes
            for one in self.entries
        )
