"""The decorator `override`, which needs no package at run time.

The standard library contains `override` only from Python 3.12 on. The package `typing_extensions` offers it for older
versions, but a resource host should not load this package.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from typing_extensions import override
else:

    def override(method: object) -> object:
        """Mark a method that replaces a method of the base class."""
        return method


__all__ = ["override"]
