"""Lists the operations that a module of `quorate.schema` declares."""

from __future__ import annotations

from types import ModuleType
from typing import Any

from quorate.schema.api_operation import ApiOperation


def operations_of(*modules: ModuleType) -> dict[str, ApiOperation[Any, Any]]:
    """Return the operations by the names of their constants."""
    return {name: one for module in modules for name, one in vars(module).items() if isinstance(one, ApiOperation)}
