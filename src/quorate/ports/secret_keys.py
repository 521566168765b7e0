"""The interface for encrypting and decrypting secret property values.

`adapters.encryption.Keyring` implements it. The keys come from a node's key file or from a backup's passphrase.
"""

from __future__ import annotations

from typing import Final, Protocol

from quorate.model.resources.properties import PropertyValue
from quorate.model.security.secret import Secret

PASSPHRASE_KEY_NAME: Final = "pass phrase"  # noqa: S105 - a name
"""The name of the key that is derived from a backup's passphrase."""


class DecryptionError(Exception):
    """Raised if a secret cannot be decrypted: missing key, corrupt data, or wrong `location` argument."""


class SecretKeys(Protocol):
    """Encrypts secret values with the newest key, and decrypts secrets made with any known key."""

    def seal(self, value: PropertyValue, location: str, set_by: str) -> Secret:
        """Encrypt a value, with `location` as associated data. Raises DecryptionError if there is no key."""
        ...

    def digest_key(self) -> tuple[str, bytes]:
        """Return the newest key's name, and a key derived from it for file digests. May raise DecryptionError."""
        ...

    def seal_checkpoint(self, packed: bytes, location: str) -> tuple[str, bytes]:
        """Return a keyed digest of a checkpoint's files, and their ciphertext. May raise DecryptionError."""
        ...

    def open_checkpoint(self, content: bytes, location: str) -> bytes:
        """Return the decrypted files of a checkpoint. May raise DecryptionError."""
        ...

    def open(self, secret: Secret, location: str) -> PropertyValue:
        """Return the decrypted value of a secret. May raise DecryptionError."""
        ...
