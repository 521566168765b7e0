"""Caches the API responses (views) that every console page shows.

Hundreds of pages can be open, and in a large cluster one response can take seconds. So all pages share each response,
until the cluster database changes or the response expires.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Final, cast

from quorate.model.base import MutableState, Value
from quorate.runtime.tasks import start_task
from quorate.schema.api_operation import ApiRequest
from quorate.schema.objects import WhoAmI
from quorate.web.daemon_client import DaemonClient, RequestFailed
from quorate.web.rate_limit import EndpointRateLimiter, ViewKey

CACHE_TTL_S: Final = 10.0
"""Maximum age of a cached view, because parts of it change without a change in the store."""
OPTIONAL_FETCH_TIMEOUT_S: Final = 2.0
"""How long a page waits for an optional API response. On a busy machine, a worker takes longer to start."""


class _CacheEntry(MutableState):
    position: tuple[int, int]
    """The store generation and revision that the view reflects."""
    response: asyncio.Task[Value]
    ended_s: float = 0.0
    renewal_failed: bool = False

    @property
    def has_response(self) -> bool:
        """True if the daemon has responded."""
        return self.response.done() and not self.response.cancelled() and self.response.exception() is None


class ViewCache:
    """A cache of API responses for all pages. It runs the callback `renewed` when pages should reload."""

    def __init__(self, daemon: DaemonClient, budgets: EndpointRateLimiter, renewed: Callable[[], None]) -> None:
        self._daemon, self._budgets, self._renewed = daemon, budgets, renewed
        self._entries: dict[ViewKey, _CacheEntry] = {}
        self._renewals: dict[ViewKey, _CacheEntry] = {}
        self._timers: dict[ViewKey, asyncio.TimerHandle] = {}

    async def read[V: Value](self, session: str, me: WhoAmI, request: ApiRequest[V]) -> V:
        """Return the API response to `request`. Fetch it again if the cached one is stale and the rate limit allows.

        `me` is the latest `/v1/me` response, whose etcd revision reveals stale entries. May raise RequestFailed.
        """
        key = _key(request)
        entry = self._entries.get(key)
        if entry is not None and entry.has_response and not _is_current(entry, me) and self._budgets.wait_s(*key):
            self._renew_later(key)
        elif entry is None or not _is_current(entry, me):
            entry = self._entries[key] = self._fetch(session, me, request)
        try:
            return cast("V", await asyncio.shield(entry.response))
        except RequestFailed as problem:
            if self._entries.get(key) is entry:
                del self._entries[key]
            if problem.status != 403:
                raise
            return await self._daemon.read(session, request)  # another user's session has expired

    async def read_allow_stale[V: Value](self, session: str, me: WhoAmI, request: ApiRequest[V]) -> V:
        """Return the cached response of an expensive endpoint even if stale, and refresh it in the background.

        Waits only if nothing is cached. May raise RequestFailed.
        """
        key = _key(request)
        entry = self._entries.get(key)
        if entry is None or not entry.has_response:
            return await self.read(session, me, request)
        if not _is_current(entry, me) and key not in self._renewals:
            if self._budgets.wait_s(*key):
                self._renew_later(key)
            else:
                renewal = self._renewals[key] = self._fetch(session, me, request)
                renewal.response.add_done_callback(lambda _: self._finish_renewal(key))
        return cast("V", entry.response.result())

    async def read_if_ready[V: Value](self, session: str, me: WhoAmI, request: ApiRequest[V]) -> V | None:
        """Return the cached API response to `request`, even if stale. Return None if fetching it times out or fails."""
        try:
            async with asyncio.timeout(OPTIONAL_FETCH_TIMEOUT_S):
                if (first := self._entries.get(_key(request))) is not None:
                    await asyncio.wait([first.response])  # a cluster change must not restart the request
                found = await self.read_allow_stale(session, me, request)
                return None if first is not None and first.renewal_failed else found
        except TimeoutError:
            if (entry := self._entries.get(_key(request))) is not None:
                entry.response.add_done_callback(lambda _: self._renewed())
        except RequestFailed:
            pass
        return None

    def close(self) -> None:
        """Cancel all requests."""
        for timer in self._timers.values():
            timer.cancel()
        for entry in (*self._entries.values(), *self._renewals.values()):
            entry.response.cancel()

    def _renew_later(self, key: ViewKey) -> None:

        def renew() -> None:
            del self._timers[key]
            self._renewed()

        if key not in self._timers:
            self._timers[key] = asyncio.get_running_loop().call_later(self._budgets.wait_s(*key), renew)

    def _finish_renewal(self, key: ViewKey) -> None:
        renewal = self._renewals.pop(key)
        if renewal.has_response:
            self._entries[key] = renewal
            self._renewed()
        elif not renewal.response.cancelled() and (entry := self._entries.get(key)) and not entry.renewal_failed:
            entry.renewal_failed = True
            self._renewed()

    def _fetch[V: Value](self, session: str, me: WhoAmI, request: ApiRequest[V]) -> _CacheEntry:
        reading = self._daemon.read(session, request)
        response: asyncio.Task[Value] = start_task(reading, "view", raises=RequestFailed)
        entry, began_s, key = _CacheEntry(store_version(me), response), _now_s(), _key(request)

        def note_end(_: asyncio.Task[Value]) -> None:
            entry.ended_s = _now_s()
            self._budgets.charge(key, began_s, entry.ended_s)

        response.add_done_callback(note_end)
        return entry


def _key(request: ApiRequest[Value]) -> ViewKey:
    return (request.path, *(text for pair in sorted(request.query.items()) for text in pair))


def _is_current(entry: _CacheEntry, me: WhoAmI) -> bool:
    return entry.position == store_version(me) and (not entry.ended_s or _now_s() < entry.ended_s + CACHE_TTL_S)


def store_version(me: WhoAmI) -> tuple[int, int]:
    """Return the version of the cluster database, as (generation, revision), from a `/v1/me` response."""
    return (me.as_of.generation, me.as_of.revision) if me.as_of is not None else (0, 0)


def _now_s() -> float:
    return asyncio.get_running_loop().time()
