"""Enforce the caller's permissions throughout an API request.

Only administrators may load arbitrary resource types, and writes fail once the caller's access is revoked. Wrappers
around the type catalog and the store enforce both rules for all request handlers.
"""

from __future__ import annotations

import functools
from collections.abc import AsyncIterator, Mapping, Sequence
from typing import cast

from quorate.control.execution.access import Caller
from quorate.control.execution.context import Context
from quorate.control.execution.credentials import valid_credentials
from quorate.control.execution.executor import allow_corrupt_overwrite, read_store, wait_for_cache
from quorate.control.execution.resource_types import TypeCatalogue
from quorate.model import keys
from quorate.model.problems import Refused, error
from quorate.model.records import CommitResult, Guard, StorePage, StoreSnapshot, WatchBatch, Write
from quorate.model.resources.properties import PropertyValue
from quorate.model.resources.replication import REPLICATED_OCF_TYPE_PREFIX
from quorate.model.resources.resource_type import Manifest, PropertyRejection
from quorate.model.security.users import Role
from quorate.ports.store import Store


def restrict_context(caller: Caller, context: Context) -> Context:
    """Return a proxy of the node's `Context` that enforces the caller's permissions during one request.

    Writes fail once the caller's access is revoked. Non-administrators can look up only resource types that are
    installed or in use.
    """
    return cast("Context", _RestrictedContext(context, caller))


class _RestrictedContext:
    def __init__(self, context: Context, caller: Caller) -> None:
        self._context = context
        if caller.role < Role.ADMINISTRATOR:
            self.types: TypeCatalogue = _RestrictedTypeCatalog(context)
        if caller.credential:
            self.store: Store = _CallerStore(context, caller)

    def __getattr__(self, name: str) -> object:
        return getattr(self._context, name)


class _RestrictedTypeCatalog:
    """A catalog of only those resource types that are installed or already in use, for non-administrators.

    Looking up an arbitrary type `module:Class` would import the module as root. Only an administrator may trigger
    that. The lists of types are cached, because one request can contain thousands of names.
    """

    def __init__(self, context: Context) -> None:
        self._context = context

    def find(self, type_name: str) -> Manifest | None:
        known = self._known_name(type_name)
        return self._context.types.find(known) if known else None

    def why_unusable(self, type_name: str) -> str:
        if known := self._known_name(type_name):
            return self._context.types.why_unusable(known)
        return "it is not installed on this node and no resource uses it, so only an administrator can ask for it"

    def read_code(self, type_name: str, code: str) -> str:
        del type_name, code
        return "only an administrator can make a node run code"

    def violation(self, type_name: str, name: str, values: Mapping[str, PropertyValue]) -> PropertyRejection | None:
        """Return None without validating `values`, because validation would run agents as root on untrusted input."""
        del type_name, name, values
        return None

    def names(self) -> tuple[str, ...]:
        return self._names

    def search(self, text: str) -> tuple[str, ...]:
        return tuple(name for name in self._installed if text.casefold() in name.casefold())

    def _known_name(self, type_name: str) -> str:
        if type_name in self._used or type_name.replace(REPLICATED_OCF_TYPE_PREFIX, "ocf:", 1) in self._installed:
            return type_name
        built_in = type_name.casefold().replace(" ", "_")  # WSFC has names such as `IP Address`
        return built_in if built_in in self._installed else ""

    @functools.cached_property
    def _used(self) -> frozenset[str]:
        # tuple() copies atomically, so a thread can read this while the event loop changes the cache.
        return frozenset(known.record.type for known in tuple(self._context.view.resources.values()))

    @functools.cached_property
    def _installed(self) -> dict[str, None]:
        return dict.fromkeys(self._context.types.search(""))

    @functools.cached_property
    def _names(self) -> tuple[str, ...]:
        return self._context.types.names()


class _CallerStore:
    """A store wrapper for one request, which writes only while the caller has access.

    Access can be revoked during a request. So each transaction also requires that the caller's credential is unchanged
    in the store.
    """

    def __init__(self, context: Context, caller: Caller) -> None:
        self._context, self._caller = context, caller
        self._pending_guard: tuple[Guard, ...] = ()
        """The access guard of the last transaction, while its outcome is unknown."""

    async def read(
        self, *, keys: Sequence[str] = (), prefixes: Sequence[str] = (), timeout_s: float = 1.0
    ) -> StoreSnapshot:
        """Read keys and prefixes from the underlying store, without restriction."""
        return await self._context.store.read(keys=keys, prefixes=prefixes, timeout_s=timeout_s)

    async def read_page(self, prefix: str, limit: int, *, newest: bool, timeout_s: float = 1.0) -> StorePage:
        """Read a page of keys from the underlying store, without restriction."""
        return await self._context.store.read_page(prefix, limit, newest=newest, timeout_s=timeout_s)

    async def read_after(self, prefix: str, after: str, limit: int, *, timeout_s: float = 1.0) -> StoreSnapshot:
        """Read the next keys under a prefix from the underlying store, without restriction."""
        return await self._context.store.read_after(prefix, after, limit, timeout_s=timeout_s)

    def watch(self, prefix: str, *, after_revision: int) -> AsyncIterator[WatchBatch]:
        """Watch a key prefix in the underlying store, without restriction."""
        return self._context.store.watch(prefix, after_revision=after_revision)

    async def commit(self, guards: Sequence[Guard], writes: Sequence[Write], *, timeout_s: float = 1.0) -> CommitResult:
        """Commit a transaction only if the caller's credential is still valid. Raises Refused if it was revoked.

        If this node has not seen the revocation yet, the result is an ordinary failed commit instead.
        """
        # Resend an unacknowledged transaction unchanged: it may have been committed, so a refusal could be wrong.
        own = self._pending_guard = self._pending_guard or await self._access_guard()
        committed = await self._context.store.commit((*guards, *own), writes, timeout_s=timeout_s)
        self._pending_guard = ()
        return committed

    async def _access_guard(self) -> tuple[Guard, ...]:
        context, credential = self._context, self._caller.credential
        found = valid_credentials(context.view, context.wall_time_s()).get(credential)
        if found is None and self._caller.is_forwarded:  # the forwarding node may have a newer cache
            await wait_for_cache(context, (await read_store(context, (keys.SCHEMA,))).position.revision)
            found = valid_credentials(context.view, context.wall_time_s()).get(credential)
        if found is None:
            raise Refused([error("access_ended", caller=self._caller.name)])
        return allow_corrupt_overwrite(context.view, (found,))
