"""Buffer a node's recent events for subscribers, who can resume after a disconnect (design §7).

A subscriber resumes by giving the id of the last event that it received. If that event is no longer in the buffer, the
subscriber first gets a `reconnected` event. Events may then have been lost, so the subscriber must reread the cluster
state.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Iterable
from itertools import islice
from typing import Final, Protocol

from quorate.control.events.detect import EventDetector
from quorate.control.events.event import ClusterEvent
from quorate.control.execution.context import Context
from quorate.control.execution.lookup import parse_uint
from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.resources.clones import strip_instance_suffix
from quorate.schema.events import Event, StoreChange

EVENT_BUFFER_SIZE: Final = 2_000
STORE_UPDATE_BUFFER_SIZE: Final = 200
_IGNORED_PREFIXES: Final = (
    keys.AUDIT,
    keys.CHANGE_VALUES,
    keys.NAME_INDEX,
    keys.SESSION,
    keys.SIGN_IN_LINK,
    keys.PLANNED_MOVES,
)
"""Prefixes of store keys whose changes are not reported, because no cluster-wide API view shows them."""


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
    """Delivers the events of one node to its subscribers. Use it from a single event loop."""

    def __init__(self, run_id: str, *, buffer_size: int = EVENT_BUFFER_SIZE) -> None:
        """Create an empty event stream. `run_id` is unique for each start of the daemon, and prefixes all event ids."""
        self._run = run_id
        self._recent_events: deque[Event] = deque(maxlen=buffer_size)
        self._last = 0
        self._descriptions = EventDetector()
        self._next_change = asyncio.Event()
        self.changes = 0
        """A counter of cache changes and published events."""
        self.changed_groups = _GroupChangeTracker()
        self.closed = False

    @property
    def position(self) -> str:
        """The id of the last event. A subscriber that resumes with this id gets all later events."""
        return f"{self._run}-{self._last}"

    def observe(self, view: ClusterView, at: str, changed: Iterable[str] | None = None) -> None:
        """Publish the events that result from a change in the cache.

        `changed` contains the changed store keys. None means that any key may have changed.
        """
        kept = list(changed) if changed is not None else None
        for event in self._descriptions.describe(view, kept):
            self.publish(at, event)
        self.changed_groups.record(self.changes + 1, view, kept)
        self._wake()

    def publish(self, at: str, event: ClusterEvent) -> None:
        """Add one event to the stream."""
        self._last += 1
        self._recent_events.append(_to_event(self.position, at, event))
        self._wake()

    def close(self) -> None:
        """End all subscriptions, because the daemon is stopping."""
        self.closed = True
        self._wake()

    def _wake(self) -> None:
        self.changes += 1
        self._next_change.set()
        self._next_change = asyncio.Event()

    async def wait_for_change(self) -> None:
        """Wait until the cache changes or an event is published. Callers must then recheck their condition."""
        await self._next_change.wait()

    def since(self, after: str) -> list[Event]:
        """Return the events after the given event id, or one `reconnected` event if that id is not in the buffer."""
        at, before_oldest = self._number(after), self._last - len(self._recent_events)
        if at is None or at < before_oldest:
            # An id from another node or run says nothing about the events here, so none are replayed.
            at = self._last if at is None else before_oldest
            return [_to_event(f"{self._run}-{at}", "", ClusterEvent("reconnected", ""))]
        return [*islice(reversed(self._recent_events), self._last - at)][::-1]

    def _number(self, event_id: str) -> int | None:
        run, _, number = event_id.rpartition("-")
        found = parse_uint(number)
        return found if run == self._run and found is not None and found <= self._last else None


class EventContext(Context, Protocol):
    """A `Context` that also has the node's event stream."""

    @property
    def events(self) -> EventBus:
        """Return this node's event stream, which observes every change in the cache."""


class _GroupChangeTracker:
    def __init__(self) -> None:
        self._last = StoreChange(generation=0, revision=0, others=True)
        self._kept: deque[tuple[int, StoreChange]] = deque(maxlen=STORE_UPDATE_BUFFER_SIZE)

    def record(self, number: int, view: ClusterView, changed: Iterable[str] | None) -> None:
        """Record the groups affected by store update `number`. `changed` lists its keys, or is None if unknown."""
        groups, others = set[str](), changed is None
        for key in changed or ():
            if key.startswith(_IGNORED_PREFIXES):
                continue
            known = view.groups.get(strip_instance_suffix(_group_of(view, key)))
            if known is None:
                others = True  # also if the group was deleted
            else:
                groups.add(known.record.name)
        position = view.position
        self._last = StoreChange(
            generation=position.generation, revision=position.revision, groups=tuple(sorted(groups)), others=others
        )
        self._kept.append((number, self._last))

    def since(self, number: int) -> StoreChange:
        """Return one merged summary of all store updates after update `number`."""
        found = [change for at, change in self._kept if at > number]
        is_complete = len(self._kept) < STORE_UPDATE_BUFFER_SIZE or self._kept[0][0] <= number + 1
        return StoreChange(
            generation=self._last.generation,
            revision=self._last.revision,
            groups=tuple(sorted({group for change in found for group in change.groups})),
            others=not is_complete or any(change.others for change in found),
        )


def _group_of(view: ClusterView, key: str) -> str:
    for prefix in (keys.SPEC_RESOURCE, keys.REPLICATION):
        if key.startswith(prefix):
            return _group_of_resource(view, key.removeprefix(prefix))
    for prefix in (keys.ASSIGNMENT, keys.INTENT_GROUP, keys.SPEC_GROUP):
        if key.startswith(prefix):
            return key.removeprefix(prefix)
    if key.startswith(keys.STATUS):
        _, _, rest = key.removeprefix(keys.STATUS).partition("/")
        if rest.startswith("replica/"):
            return _group_of_resource(view, rest.removeprefix("replica/"))
        return rest.removeprefix("group/") if rest.startswith("group/") else ""
    return ""


def _group_of_resource(view: ClusterView, resource: str) -> str:
    known = view.resources.get(resource)
    return known.record.group if known is not None else ""
