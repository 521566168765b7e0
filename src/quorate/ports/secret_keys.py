"""The port for the keys that encrypt secret values (decision 0146).

`adapters.encryption.Keyring` implements it with a node's key file, and with the passphrase of a backup.
"""

from __future__ import annotations

from typing import Final, Protocol

from quorate.model.resources.properties import PropertyValue
from quorate.model.security.secret import Secret

PASSPHRASE_KEY_NAME: Final = "pass phrase"  # noqa: S105 - a name
"""The name of the key that is derived from a backup's passphrase."""


class DecryptionError(Exception):
    """Raised if a secret's key is missing, or if the secret is corrupt or bound to another location."""


class SecretKeys(Protocol):
    """Encrypts secret values with the newest key, and decrypts them with the key that encrypted them."""

    def seal(self, value: PropertyValue, location: str, set_by: str) -> Secret:
        """Encrypt a value, bound to `location`. Raises DecryptionError if there is no key."""
        ...

    def open(self, secret: Secret, location: str) -> PropertyValue:
        """Return the decrypted value of a secret. Raises DecryptionError."""
        ...
