"""Keeps the newest events of one node for readers, who can resume after an interruption (design §7).

The stream keeps a limited number of events. The id of an event consists of an id for this run of the service and a
rising number. If a reader resumes with the id of an event that the stream still keeps, the reader misses nothing. With
any other id, the first event is `reconnected`, and new events follow. `reconnected` means that events may be missing,
and that the reader must read everything again (behaviours 06 A-13). A reader that is too slow also gets `reconnected`.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Iterable
from itertools import islice
from typing import Final, Protocol

from quorate.control.events.changed_groups import ChangedGroups
from quorate.control.events.describe import EventDescriptions
from quorate.control.events.event import ClusterEvent
from quorate.control.execution.context import Context
from quorate.control.execution.lookup import whole_number
from quorate.core.cluster_view import ClusterView
from quorate.schema.events import Event

EVENTS_KEPT: Final = 2_000


def _to_event(event_id: str, at: str, event: ClusterEvent) -> Event:
    return Event(
        id=event_id,
        at=at,
        kind=event.kind,
        subject=event.name,
        what=event.text,
        reasons=event.reasons,
        data=dict(event.data),
    )


class EventBus:
    """Passes the events of one node to its readers. Use one `EventBus` from one event loop only."""

    def __init__(self, run: str, *, kept: int = EVENTS_KEPT) -> None:
        """Create an empty event stream. `run` identifies this run of the service."""
        self._run = run
        self._recent_events: deque[Event] = deque(maxlen=kept)
        self._last = 0
        self._descriptions = EventDescriptions()
        self._next_change = asyncio.Event()
        self.changes = 0
        """How often the replica has changed or an event was added."""
        self.changed_groups = ChangedGroups()
        self.closed = False

    @property
    def position(self) -> str:
        """The id of the last event. A reader that resumes with this id gets all later events."""
        return f"{self._run}-{self._last}"

    def observe(self, view: ClusterView, at: str, changed: Iterable[str] | None = None) -> None:
        """Add the events that follow from a change of the replica to the stream.

        `changed` contains the changed database keys. None means that everything may have changed.
        """
        kept = list(changed) if changed is not None else None
        for event in self._descriptions.describe(view, kept):
            self.publish(at, event)
        self.changed_groups.note(self.changes + 1, view, kept)
        self._wake()

    def publish(self, at: str, event: ClusterEvent) -> None:
        """Add one event to the stream."""
        self._last += 1
        self._recent_events.append(_to_event(self.position, at, event))
        self._wake()

    def close(self) -> None:
        """End the subscriptions of all readers, because the service stops."""
        self.closed = True
        self._wake()

    def _wake(self) -> None:
        self.changes += 1
        self._next_change.set()
        self._next_change = asyncio.Event()

    async def wait_for_change(self) -> None:
        """Wait until the replica changes or an event is added.

        After this wait, callers must check again if the change is the one that they need.
        """
        await self._next_change.wait()

    def since(self, after: str) -> list[Event]:
        """Return the events after the one with this id. The cost depends only on their number."""
        at, before_oldest = self._number(after), self._last - len(self._recent_events)
        if at is None or at < before_oldest:
            # The id of another node or another run says nothing about the events here, so they are not repeated.
            at = self._last if at is None else before_oldest
            return [_to_event(f"{self._run}-{at}", "", ClusterEvent("reconnected", ""))]
        return [*islice(reversed(self._recent_events), self._last - at)][::-1]

    def _number(self, event_id: str) -> int | None:
        run, _, number = event_id.rpartition("-")
        found = whole_number(number)
        return found if run == self._run and found is not None and found <= self._last else None


class EventContext(Context, Protocol):
    """Gives access to one node and to its event stream."""

    @property
    def events(self) -> EventBus:
        """Return the event stream of this node, which gets every change of the replica."""
