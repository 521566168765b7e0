"""Views of the cluster that every page shows.

Hundreds of pages can be open, and some views of a large cluster take the service seconds. So each view is asked for
only once for all pages, and again only after the database has changed.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Mapping
from typing import Final, TypeVar, cast

from quorate.model.base import MutableState, Value
from quorate.runtime.tasks import start_task
from quorate.schema.objects import WhoAmI
from quorate.web.budgets import Budgets, Key
from quorate.web.service import NotDone, Service

V = TypeVar("V", bound=Value)
OLDEST_S: Final = 10.0
"""A view is asked for again after this time, because some parts of it also change without the database."""
FIRST_WAIT_S: Final = 2.0
"""How long a page waits for a view that it can do without. On a busy machine, a worker needs longer to start."""


class _Kept(MutableState):
    position: tuple[int, int]
    """The generation and revision of the database to which the view belongs."""
    answer: asyncio.Task[Value]
    ended_s: float = 0.0
    renewal_failed: bool = False

    @property
    def has_answer(self) -> bool:
        """True if the service has answered."""
        return self.answer.done() and not self.answer.cancelled() and self.answer.exception() is None


class Views:
    """Keeps the views that every page shows. `renewed` is called when the pages should ask for them again."""

    def __init__(self, service: Service, budgets: Budgets, renewed: Callable[[], None]) -> None:
        self._service, self._budgets, self._renewed = service, budgets, renewed
        self._kept: dict[Key, _Kept] = {}
        self._renewals: dict[Key, _Kept] = {}
        """Slow views that are being asked for, while the pages still show the former ones."""
        self._timers: dict[Key, asyncio.TimerHandle] = {}

    async def read(self, session: str, me: WhoAmI, path: str, kind: type[V], /, **query: str) -> V:
        """Return a view. `me` is the service's answer about the person, which also says how new its data are.

        Raises NotDone.
        """
        key = _key(path, query)
        kept = self._kept.get(key)
        if kept is not None and kept.has_answer and not _is_current(kept, me) and self._budgets.wait_s(*key):
            self._renew_later(key)
        elif kept is None or not _is_current(kept, me):
            kept = self._kept[key] = self._ask(session, me, path, kind, query)
        try:
            return cast("V", await asyncio.shield(kept.answer))
        except NotDone as problem:
            if self._kept.get(key) is kept:
                del self._kept[key]
            if problem.status != 403:
                raise
            return await self._service.read(session, path, kind, **query)  # the session of another person has ended

    async def read_slow(self, session: str, me: WhoAmI, path: str, kind: type[V], /) -> V:
        """Return a view for which nobody should wait, even if it is older than the present state. Raises NotDone."""
        key, kept = (path,), self._kept.get((path,))
        if kept is None or not kept.has_answer:
            return await self.read(session, me, path, kind)
        if not _is_current(kept, me) and key not in self._renewals:
            if self._budgets.wait_s(*key):
                self._renew_later(key)
            else:
                renewal = self._renewals[key] = self._ask(session, me, path, kind, {})
                renewal.answer.add_done_callback(lambda _: self._finish_renewal(key))
        return cast("V", kept.answer.result())

    async def read_if_ready(self, session: str, me: WhoAmI, path: str, kind: type[V], /) -> V | None:
        """Like `read_slow`, but return None if the first request times out or the last request has failed."""
        try:
            async with asyncio.timeout(FIRST_WAIT_S):
                if (first := self._kept.get((path,))) is not None:
                    await asyncio.wait([first.answer])  # a change of the cluster must not start it again
                found = await self.read_slow(session, me, path, kind)
                return None if first is not None and first.renewal_failed else found
        except TimeoutError:
            if (kept := self._kept.get((path,))) is not None:
                kept.answer.add_done_callback(lambda _: self._renewed())
        except NotDone:
            pass
        return None

    def close(self) -> None:
        """End all requests."""
        for timer in self._timers.values():
            timer.cancel()
        for kept in (*self._kept.values(), *self._renewals.values()):
            kept.answer.cancel()

    def _renew_later(self, key: Key) -> None:
        """Let the pages ask again as soon as the view may be asked for again."""

        def renew() -> None:
            del self._timers[key]
            self._renewed()

        if key not in self._timers:
            self._timers[key] = asyncio.get_running_loop().call_later(self._budgets.wait_s(*key), renew)

    def _finish_renewal(self, key: Key) -> None:
        renewal = self._renewals.pop(key)
        if renewal.has_answer:
            self._kept[key] = renewal
            self._renewed()
        elif not renewal.answer.cancelled() and (kept := self._kept.get(key)) and not kept.renewal_failed:
            kept.renewal_failed = True
            self._renewed()

    def _ask(self, session: str, me: WhoAmI, path: str, kind: type[V], query: dict[str, str]) -> _Kept:
        reading = self._service.read(session, path, kind, **query)
        answer: asyncio.Task[Value] = start_task(reading, "view", raises=NotDone)
        kept, began_s, key = _Kept(position_of(me), answer), _now_s(), _key(path, query)

        def note_end(_: asyncio.Task[Value]) -> None:
            kept.ended_s = _now_s()
            self._budgets.add(key, began_s, kept.ended_s)

        answer.add_done_callback(note_end)
        return kept


def _key(path: str, query: Mapping[str, str]) -> Key:
    return (path, *(text for pair in sorted(query.items()) for text in pair))


def _is_current(kept: _Kept, me: WhoAmI) -> bool:
    return kept.position == position_of(me) and (not kept.ended_s or _now_s() < kept.ended_s + OLDEST_S)


def position_of(me: WhoAmI) -> tuple[int, int]:
    """Return the generation and revision of the database that the service knows."""
    return (me.as_of.generation, me.as_of.revision) if me.as_of is not None else (0, 0)


def _now_s() -> float:
    return asyncio.get_running_loop().time()
