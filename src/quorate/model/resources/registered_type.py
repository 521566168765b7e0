"""Defines a resource type whose code the cluster stores for all nodes."""

from __future__ import annotations

import hashlib
import re
from typing import Final

from quorate.model.base import Value

TYPE_NAME_PATTERN: Final = re.compile(r"[A-Za-z][A-Za-z0-9_.-]{0,63}")
"""The valid names of custom resource types. A type's file has this name, with `.py` appended."""
MAX_TYPE_CODE_BYTES: Final = 64 << 10
MAX_REGISTERED_TYPES: Final = 100
"""The maximum number of registered resource types. Every node keeps the code of all of them in memory."""


def code_digest(code: bytes) -> str:
    """Return the version of a resource type's source code: the first 12 hex digits of its SHA-256."""
    return hashlib.sha256(code).hexdigest()[:12]


class RegisteredType(Value, frozen=True, kw_only=True):
    """The Python code of a resource type. It runs as root on every node."""

    name: str
    code: str

    @property
    def version(self) -> str:
        """The version of the type's source code: a prefix of its SHA-256."""
        return code_digest(self.code.encode())
