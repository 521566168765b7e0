"""Encrypt the secret properties and secret files of resources with AES-256-GCM.

Associated data binds each ciphertext to its object, so a copy in another object fails to decrypt.
"""

from __future__ import annotations

import contextlib
import hmac
import os
from collections.abc import Callable
from pathlib import Path
from typing import Final

from quorate.model.backup.archive import ScryptParameters
from quorate.model.base import CorruptData, decode, encode, replace
from quorate.model.resources.properties import PropertyValue
from quorate.model.security.secret import Secret
from quorate.ports.secret_keys import PASSPHRASE_KEY_NAME, DecryptionError

NONCE_BYTES: Final = 12
KEY_BYTES: Final = 32
SALT_BYTES: Final = 16
MAX_KEYRING_BYTES: Final = 1 << 16
"""Maximum keyring size: about 800 keys, while a cluster has one or two. A larger one would stall the daemon."""


class Keyring:
    """Encrypts and decrypts secret properties. The key file is read again for every operation.

    The key file has one key per line, as `NAME HEX`. The last line has the newest key.
    """

    def __init__(self, read: Callable[[], bytes]) -> None:
        self._read = read

    def seal(self, value: PropertyValue, location: str, set_by: str) -> Secret:
        """Encrypt a value with the newest key and `location` as associated data. May raise DecryptionError."""
        name, key = self._keys()[-1]
        return Secret(set_by=set_by, key=name, sealed=seal(key, encode(value), location))

    def open(self, secret: Secret, location: str) -> PropertyValue:
        """Return the decrypted value of a secret. May raise DecryptionError."""
        if secret.missing:
            raise DecryptionError("it lost its value in a restore; set it again")
        key = dict(self._keys()).get(secret.key)
        if key is None:
            raise DecryptionError(f"it was encrypted with key {secret.key}, which this node does not have")
        data = decrypt(key, secret.sealed, location)
        try:
            return decode(data, PropertyValue, location)  # type: ignore[arg-type]
        except CorruptData as problem:
            raise DecryptionError("it has no value") from problem

    def digest_key(self) -> tuple[str, bytes]:
        """Return the newest key's name, and a key derived from it for file digests. May raise DecryptionError."""
        name, key = self._keys()[-1]
        return name, hmac.digest(key, b"quorate drift", "sha256")

    def checkpoint_keys(self) -> list[bytes]:
        """Derive the keys that encrypt saved resource files (checkpoints), newest first. May raise DecryptionError."""
        return [derive_checkpoint_key(key) for _, key in reversed(self._keys())]

    def seal_checkpoint(self, packed: bytes, location: str) -> tuple[str, bytes]:
        """Return a keyed digest of a checkpoint's files, and their ciphertext. May raise DecryptionError."""
        key = self.checkpoint_keys()[0]
        return keyed_digest(key, packed), seal(key, packed, location)

    def open_checkpoint(self, content: bytes, location: str) -> bytes:
        """Return the decrypted files of a checkpoint. May raise DecryptionError."""
        *newer, oldest = self.checkpoint_keys()
        for key in newer:
            with contextlib.suppress(DecryptionError):
                return decrypt(key, content, location)
        return decrypt(oldest, content, location)

    def check(self) -> None:
        """Check that the keys can be read and used. May raise DecryptionError."""
        self._keys()

    def _keys(self) -> list[tuple[str, bytes]]:
        try:
            data = self._read()[: MAX_KEYRING_BYTES + 1]
            lines = [line.rsplit(" ", 1) for line in data.decode().splitlines() if line]
            keys = [(name, bytes.fromhex(key)) for name, key in lines]
        except (OSError, ValueError) as problem:
            raise DecryptionError(f"the keys for secret properties cannot be read: {problem}") from problem
        if not keys or len(data) > MAX_KEYRING_BYTES or any(len(key) != KEY_BYTES for _, key in keys):
            raise DecryptionError("the keys for secret properties are damaged")
        return keys


def keyring_from_file(path: Path) -> Keyring:
    """Return a keyring backed by a file."""
    return Keyring(path.read_bytes)


def keyring_from_text(text: str) -> Keyring:
    """Return a keyring backed by a string in key file format."""
    return Keyring(text.encode)


def generate_key() -> bytes:
    """Generate a random AES key, and return it as a key file line: `NAME HEX`."""
    return f"{os.urandom(4).hex()} {os.urandom(KEY_BYTES).hex()}\n".encode()


def derive_passphrase_key(pass_phrase: str, form: ScryptParameters) -> str:
    """Derive a key from a passphrase with scrypt, and return the key as a key file line: `NAME HEX`.

    Takes about 0.5 s and 128 MB. Raises DecryptionError unless `form` has the default scrypt costs and a valid salt.
    """
    from cryptography.hazmat.primitives.kdf.scrypt import Scrypt

    if replace(form, salt=b"") != ScryptParameters(salt=b"") or len(form.salt) != SALT_BYTES:
        raise DecryptionError("the archive has no valid data about its passphrase")
    key = Scrypt(salt=form.salt, length=KEY_BYTES, n=form.n, r=form.r, p=form.p).derive(pass_phrase.encode())
    return f"{PASSPHRASE_KEY_NAME} {key.hex()}\n"


def new_scrypt_parameters() -> ScryptParameters:
    """Return scrypt parameters with a fresh salt, for deriving a key from a passphrase."""
    return ScryptParameters(salt=os.urandom(SALT_BYTES))


def derive_checkpoint_key(secret: bytes) -> bytes:
    """Derive the encryption key for checkpoints (saved resource files) from the master key `secret`, with HKDF."""
    from cryptography.hazmat.primitives import hashes
    from cryptography.hazmat.primitives.kdf.hkdf import HKDF

    return HKDF(algorithm=hashes.SHA256(), length=KEY_BYTES, salt=None, info=b"quorate checkpoint").derive(secret)


def seal(key: bytes, data: bytes, purpose: str) -> bytes:
    """Encrypt data with `purpose` as associated data. Return the nonce and the ciphertext."""
    from cryptography.hazmat.primitives.ciphers.aead import AESGCM

    nonce = os.urandom(NONCE_BYTES)
    return nonce + AESGCM(key).encrypt(nonce, data, purpose.encode())


def decrypt(key: bytes, sealed: bytes, purpose: str) -> bytes:
    """Decrypt a nonce plus AES-GCM ciphertext. `purpose` is the associated data. May raise DecryptionError."""
    from cryptography.exceptions import InvalidTag
    from cryptography.hazmat.primitives.ciphers.aead import AESGCM

    try:
        return AESGCM(key).decrypt(sealed[:NONCE_BYTES], sealed[NONCE_BYTES:], purpose.encode())
    except (InvalidTag, ValueError) as problem:
        raise DecryptionError(
            "it was encrypted in another cluster or for another object, or it is damaged"
        ) from problem


def keyed_digest(key: bytes, data: bytes) -> str:
    """Return the hex HMAC-SHA256 of `data`, with a fixed prefix for domain separation."""
    return hmac.new(key, b"digest" + data, "sha256").hexdigest()
