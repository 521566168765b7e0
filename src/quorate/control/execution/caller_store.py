"""Let a request write only while its caller has access (decision 0224).

A request can be under way while its caller is revoked. So each of its transactions is guarded by the record of the
caller's credential. The guard is added by the database that each request gets, so no handler or command can forget it.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Sequence

from quorate.control.execution.access import Caller
from quorate.control.execution.context import Context
from quorate.control.execution.credentials import valid_credentials
from quorate.control.execution.executor import read_store, wait_for_replica, with_damaged_revisions
from quorate.model import keys
from quorate.model.problems import Refused, error
from quorate.model.records import Committed, Guard, Snapshot, WatchBatch, Write


class CallerStore:
    """The cluster database for one request of a caller who has a credential."""

    def __init__(self, context: Context, caller: Caller) -> None:
        self._context, self._caller = context, caller
        self._unanswered: tuple[Guard, ...] = ()
        """The guard of the last transaction, if that got no answer."""

    async def read(self, *, keys: Sequence[str] = (), prefixes: Sequence[str] = (), timeout_s: float = 1.0) -> Snapshot:
        """See `Store.read`."""
        return await self._context.store.read(keys=keys, prefixes=prefixes, timeout_s=timeout_s)

    def watch(self, prefix: str, *, after_revision: int) -> AsyncIterator[WatchBatch]:
        """See `Store.watch`."""
        return self._context.store.watch(prefix, after_revision=after_revision)

    async def commit(self, guards: Sequence[Guard], writes: Sequence[Write], *, timeout_s: float = 1.0) -> Committed:
        """See `Store.commit`. Raises Refused if the replica shows that the caller has no access any more.

        If the replica does not show that yet, the transaction fails like one that collides with another change.
        """
        # A transaction without an answer is sent again as it was: a refusal would deny that it may have been executed.
        own = self._unanswered = self._unanswered or await self._access_guard()
        committed = await self._context.store.commit((*guards, *own), writes, timeout_s=timeout_s)
        self._unanswered = ()
        return committed

    async def _access_guard(self) -> tuple[Guard, ...]:
        context, credential = self._context, self._caller.credential
        found = valid_credentials(context.view, context.wall_time_s()).get(credential)
        if found is None and self._caller.is_forwarded:  # the node that has forwarded it can have a newer replica
            await wait_for_replica(context, (await read_store(context, (keys.SCHEMA,))).position.revision)
            found = valid_credentials(context.view, context.wall_time_s()).get(credential)
        if found is None:
            raise Refused([error("access_ended", caller=self._caller.name)])
        return with_damaged_revisions(context.view, (found,))
