"""Encrypt secret properties and secret checkpoints (behaviours 02 §9.2, CK-07), which must not be stored in clear text.

The method is AES-256-GCM. The purpose of a secret is part of its encryption, so that a secret of one object cannot be
used for another object. The library `cryptography` is loaded when it is first needed, because it takes 10 MB and most
resource hosts never need it.
"""

from __future__ import annotations

import hmac
import os
from collections.abc import Callable
from pathlib import Path
from typing import Final

from quorate.model.backup.archive import PassPhraseForm
from quorate.model.base import Damaged, decode, encode, replace
from quorate.model.resources.properties import PropertyValue
from quorate.model.secret import Secret
from quorate.ports.secret_keys import PASS_PHRASE_KEY, CannotOpen

NONCE_BYTES: Final = 12
KEY_BYTES: Final = 32
SALT_BYTES: Final = 16
MAX_KEYRING_BYTES: Final = 1 << 16
"""About 800 keys, and a cluster has one or two. A longer text would keep the service busy."""


class Keyring:
    """Encrypts and decrypts secrets with the keys of a file or text.

    Each line contains one key, in the form `NAME HEXADECIMAL`, and the newest key is last. The keys are read again at
    each use.
    """

    def __init__(self, read: Callable[[], bytes]) -> None:
        self._read = read

    def seal(self, value: PropertyValue, location: str, set_by: str) -> Secret:
        """Encrypt a value for one place, `location`, with the newest key. Raises CannotOpen if there is no key."""
        name, key = self._keys()[-1]
        return Secret(set_by=set_by, key=name, sealed=seal(key, encode(value), location))

    def open(self, secret: Secret, location: str) -> PropertyValue:
        """Return the decrypted value of a secret. Raises CannotOpen."""
        if secret.missing:
            raise CannotOpen("it lost its value in a restore; set it again")
        key = dict(self._keys()).get(secret.key)
        if key is None:
            raise CannotOpen(f"it was encrypted with key {secret.key}, which this node does not have")
        data = unseal(key, secret.sealed, location)
        try:
            return decode(data, PropertyValue, location)  # type: ignore[arg-type]
        except Damaged as problem:
            raise CannotOpen("it has no value") from problem

    def derived_keys(self) -> list[bytes]:
        """Return the keys for checkpoints, the newest first. Raises CannotOpen.

        Each key for checkpoints is derived from one key for secrets.
        """
        return [derive_key(key) for _, key in reversed(self._keys())]

    def check(self) -> None:
        """Check that the keys can be read and used. Raises CannotOpen."""
        self._keys()

    def _keys(self) -> list[tuple[str, bytes]]:
        try:
            data = self._read()[: MAX_KEYRING_BYTES + 1]
            lines = [line.rsplit(" ", 1) for line in data.decode().splitlines() if line]
            keys = [(name, bytes.fromhex(key)) for name, key in lines]
        except (OSError, ValueError) as problem:
            raise CannotOpen(f"the keys for secret properties cannot be read: {problem}") from problem
        if not keys or len(data) > MAX_KEYRING_BYTES or any(len(key) != KEY_BYTES for _, key in keys):
            raise CannotOpen("the keys for secret properties are damaged")
        return keys


def read_keyring_file(path: Path) -> Keyring:
    """Return the keyring whose keys are in a file."""
    return Keyring(path.read_bytes)


def read_keyring_text(text: str) -> Keyring:
    """Return the keyring whose keys are in a text, which has the same form as a key file."""
    return Keyring(text.encode)


def new_key() -> bytes:
    """Return a line for a keyring with a new random key."""
    return f"{os.urandom(4).hex()} {os.urandom(KEY_BYTES).hex()}\n".encode()


def pass_phrase_key(pass_phrase: str, form: PassPhraseForm) -> str:
    """Return the line for a keyring with the key that is made from a pass phrase.

    Raises CannotOpen. The calculation takes about half a second and 128 MB. An archive that demands a longer
    calculation is refused.
    """
    from cryptography.hazmat.primitives.kdf.scrypt import Scrypt

    if replace(form, salt=b"") != PassPhraseForm(salt=b"") or len(form.salt) != SALT_BYTES:
        raise CannotOpen("the archive has no valid data about its pass phrase")
    made = Scrypt(salt=form.salt, length=KEY_BYTES, n=form.n, r=form.r, p=form.p).derive(pass_phrase.encode())
    return f"{PASS_PHRASE_KEY} {made.hex()}\n"


def new_key_parameters() -> PassPhraseForm:
    """Return the parameters for making a new key from a pass phrase."""
    return PassPhraseForm(salt=os.urandom(SALT_BYTES))


def derive_key(secret: bytes) -> bytes:
    """Return the key for checkpoints that is derived from a key for secrets."""
    from cryptography.hazmat.primitives import hashes
    from cryptography.hazmat.primitives.kdf.hkdf import HKDF

    return HKDF(algorithm=hashes.SHA256(), length=KEY_BYTES, salt=None, info=b"quorate checkpoint").derive(secret)


def seal(key: bytes, data: bytes, purpose: str) -> bytes:
    """Return the encrypted data."""
    from cryptography.hazmat.primitives.ciphers.aead import AESGCM

    nonce = os.urandom(NONCE_BYTES)
    return nonce + AESGCM(key).encrypt(nonce, data, purpose.encode())


def unseal(key: bytes, sealed: bytes, purpose: str) -> bytes:
    """Return the decrypted data. Raises CannotOpen."""
    from cryptography.exceptions import InvalidTag
    from cryptography.hazmat.primitives.ciphers.aead import AESGCM

    try:
        return AESGCM(key).decrypt(sealed[:NONCE_BYTES], sealed[NONCE_BYTES:], purpose.encode())
    except (InvalidTag, ValueError) as problem:
        raise CannotOpen("it was encrypted in another cluster or for another object, or it is damaged") from problem


def keyed_digest(key: bytes, data: bytes) -> str:
    """Return a checksum that reveals nothing about the data without the key."""
    return hmac.new(key, b"digest" + data, "sha256").hexdigest()
