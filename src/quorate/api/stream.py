"""Streams events as server-sent events (SSE).

A client can resume after the last event that it received (design §7).
"""

from __future__ import annotations

import asyncio
import contextlib
import math
from collections.abc import AsyncIterator
from typing import Final

from quorate.control.events.stream import EventBus
from quorate.model.base import encode_all_fields
from quorate.schema.events import Event

KEEPALIVE_INTERVAL_S: Final = 15.0


def format_event(event: Event) -> bytes:
    """Encode one event as a server-sent event."""
    return b"id: %s\nevent: %s\ndata: %s\n\n" % (event.id.encode(), event.kind.encode(), encode_all_fields(event))


async def stream_changes(bus: EventBus) -> AsyncIterator[bytes]:
    """After each change in the cluster database, yield a server-sent event that names the affected groups.

    The web console uses these events to reload its pages. Simultaneous changes are coalesced into one event.
    """
    seen = bus.changes
    yield b": quorate changes\n\n"
    while not bus.closed:
        if bus.changes != seen:
            change, seen = bus.changed_groups.since(seen), bus.changes
            yield b"event: changed\ndata: %s\n\n" % encode_all_fields(change)
            continue
        try:
            async with asyncio.timeout(KEEPALIVE_INTERVAL_S):
                await bus.wait_for_change()
        except TimeoutError:
            yield b": still here\n\n"


async def stream_events(
    bus: EventBus, after: str | None, kinds: frozenset[str], idle_s: float | None
) -> AsyncIterator[bytes]:
    """Yield every event after the event ID `after`, until the client disconnects or the daemon stops.

    If `after` is None, first send the current event ID, from which the client can resume. `kinds` filters the events;
    empty means all. The stream closes after `idle_s` seconds without a matching event.
    """
    clock = asyncio.get_running_loop()
    idle_since_s = clock.time()
    if after is None:
        after = bus.position
        yield b": quorate events\nid: %s\n\n" % after.encode()
    else:
        yield b": quorate events\n\n"
    sent_s = clock.time()
    while not bus.closed:
        ends_s = math.inf if idle_s is None else idle_since_s + idle_s
        if events := bus.since(after):
            after = events[-1].id
            if chosen := [one for one in events if not kinds or one.kind in kinds or one.kind == "reconnected"]:
                yield b"".join(map(format_event, chosen))
                sent_s = idle_since_s = clock.time()
        elif clock.time() >= ends_s:
            yield b": no event in time\n\n"
            return
        elif clock.time() >= sent_s + KEEPALIVE_INTERVAL_S:
            yield b": still here\nid: %s\n\n" % after.encode()
            sent_s = clock.time()
        else:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout_at(min(ends_s, sent_s + KEEPALIVE_INTERVAL_S)):
                    await bus.wait_for_change()
