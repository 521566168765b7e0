"""Defines a resource type whose code the cluster stores for all nodes (decision 0231)."""

from __future__ import annotations

import hashlib
import re
from typing import Final

from quorate.model.base import Value

TYPE_NAME: Final = re.compile(r"[A-Za-z][A-Za-z0-9_.-]{0,63}")
"""The form of the name of a type that is not built in. With the ending `.py`, it is the name of its file."""
MAX_CODE_BYTES: Final = 64 << 10
MAX_REGISTERED_TYPES: Final = 100
"""Every node keeps the code of all registered types in its memory."""


def version_of(code: bytes) -> str:
    """Return the version of the code in a file: the beginning of what `sha256sum` prints."""
    return hashlib.sha256(code).hexdigest()[:12]


class RegisteredType(Value, frozen=True, kw_only=True):
    """The Python code of a resource type. It runs as root on every node."""

    name: str
    code: str

    @property
    def version(self) -> str:
        """Return the version of the code."""
        return version_of(self.code.encode())
