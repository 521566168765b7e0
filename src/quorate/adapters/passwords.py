"""Hash and verify passwords with Argon2id (RFC 9106).

Each function deliberately takes 30 to 200 ms, so call it in a thread.
"""

from __future__ import annotations

import os
from typing import Final

from cryptography.exceptions import InvalidKey
from cryptography.hazmat.primitives.kdf.argon2 import Argon2id

SALT_BYTES: Final = 16
HASH_BYTES: Final = 32
ARGON2_ITERATIONS: Final = 2
ARGON2_MEMORY_KIB: Final = 19 * 1024
"""The minimum parameters that OWASP recommends."""


def hash_password(password: str) -> str:
    """Return the hash of a password with its salt and parameters, in the PHC string format."""
    kind = Argon2id(
        salt=os.urandom(SALT_BYTES),
        length=HASH_BYTES,
        iterations=ARGON2_ITERATIONS,
        lanes=1,
        memory_cost=ARGON2_MEMORY_KIB,
    )
    return kind.derive_phc_encoded(password.encode())


def verify_password(password: str, known_hash: str) -> bool:
    """Return True if the password matches the hash."""
    try:
        Argon2id.verify_phc_encoded(password.encode(), known_hash)
    except InvalidKey, ValueError:
        return False
    return True


DUMMY_HASH: Final = "$argon2id$v=19$m=19456,t=2,p=1$AAAAAAAAAAAAAAAAAAAAAA$AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA"
"""A hash that matches no password. Verifying it for unknown users prevents user enumeration by timing."""
