"""A no-op `override` decorator.

`typing.override` needs Python 3.12, and importing `typing_extensions` would make Quorate's processes larger.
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
