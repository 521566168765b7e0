"""The interface through which commands and queries look up resource types.

The daemon provides the implementation, which loads the types.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping
from typing import Final, Protocol

from quorate.model.resources.properties import PropertyValue
from quorate.model.resources.resource_type import Manifest, PropertyRejection
from quorate.runtime.threads import in_thread


class TypeNotLoaded(Exception):
    """Raised if a resource type is not loaded yet, and loading it here would block the event loop."""

    def __init__(self, type_name: str, code: str | None = None) -> None:
        super().__init__(type_name)
        self.type_name = type_name
        self.code = code


class TypeCatalogue(Protocol):
    """Looks up the resource types of this node."""

    def find(self, type_name: str) -> Manifest | None:
        """Return the manifest of a resource type, or None if this node cannot use the type.

        `type_name` can also be a Windows Server cluster type name, or the location of the type's code. Raises
        TypeNotLoaded if loading the type would block the event loop.
        """

    def why_unusable(self, type_name: str) -> str:
        """Return why this node cannot use a type, or "" if it can."""
        ...

    def read_code(self, type_name: str, code: str) -> Manifest | str:
        """Load a resource type from source code. Return its manifest, or an error message if it is unusable.

        If called in the event loop, raises TypeNotLoaded unless the code has already been loaded in a thread.
        """
        ...

    def violation(self, type_name: str, name: str, values: Mapping[str, PropertyValue]) -> PropertyRejection | None:
        """Have a resource type validate the property `values` of resource `name`. Return its rejection, or None.

        This can take seconds. The values must already have been checked against the type's property definitions.
        """
        ...

    def names(self) -> tuple[str, ...]:
        """Return the type names for display, including the name patterns for systemd units and OCF agents."""

    def search(self, text: str) -> tuple[str, ...]:
        """Return the names of all installed types that contain this text (case-insensitive)."""


async def retry_with_types_loaded[T](types: TypeCatalogue, attempt: Callable[[], Awaitable[T]]) -> T:
    """Call `attempt`. On TypeNotLoaded, load the missing resource type in a thread and call it again."""
    while True:
        try:
            return await attempt()
        except TypeNotLoaded as missing:
            if missing.code is None:
                await in_thread(types.why_unusable, missing.type_name)
            else:
                await in_thread(types.read_code, missing.type_name, missing.code)


class _NoTypes:
    def find(self, type_name: str) -> None:
        del type_name

    def why_unusable(self, type_name: str) -> str:
        return f"this node has no resource type {type_name}"

    def read_code(self, type_name: str, code: str) -> str:
        del code
        return self.why_unusable(type_name)

    def violation(self, type_name: str, name: str, values: Mapping[str, PropertyValue]) -> None:
        del type_name, name, values

    def names(self) -> tuple[str, ...]:
        return ()

    def search(self, text: str) -> tuple[str, ...]:
        del text
        return ()


EMPTY_TYPE_CATALOG: Final[TypeCatalogue] = _NoTypes()
"""An empty catalog, for changes that need no resource types."""
