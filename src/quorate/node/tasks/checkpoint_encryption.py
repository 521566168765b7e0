"""Encrypt the content of secret checkpoints before it is stored (CK-07).

Other checkpoints are stored unencrypted. The key is derived from the newest key for secrets, which only the cluster's
nodes have. The ciphertext is bound to its resource and checkpoint. After a key replacement, the content has another
digest, so the checkpoint is saved again.

The cipher module (`adapters.encryption`) is imported for the first secret checkpoint, because it takes 10 MB that most
daemons never need.
"""

from __future__ import annotations

import contextlib
import hashlib
from pathlib import Path

from quorate.model.backup.checkpoint import Checkpoint
from quorate.node.tasks.checkpoint_store import StoredCheckpoint
from quorate.ports.secret_keys import DecryptionError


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
            key = encryption.read_keyring_file(self._key_file).checkpoint_keys()[0]
        except DecryptionError as problem:
            raise OSError(str(problem)) from problem
        return encryption.keyed_digest(key, packed), encryption.seal(key, packed, f"{resource}/{checkpoint.id}")

    def decrypt(self, stored: StoredCheckpoint, resource: str, checkpoint: Checkpoint) -> bytes:
        """Return the packed file tree from the stored content of a checkpoint. Raises UnusableCheckpointError."""
        packed = stored.content
        if not checkpoint.secret:
            if hashlib.sha256(packed).hexdigest() != stored.state.digest:
                raise UnusableCheckpointError("the stored data do not match their checksum")
            return packed
        from quorate.adapters import encryption

        why = ""
        try:
            for key in encryption.read_keyring_file(self._key_file).checkpoint_keys():
                with contextlib.suppress(DecryptionError):
                    return encryption.decrypt(key, packed, f"{resource}/{checkpoint.id}")
        except DecryptionError as problem:
            why = str(problem)
        raise UnusableCheckpointError(
            why or "it was encrypted in another cluster or for another object, or it is damaged"
        )
