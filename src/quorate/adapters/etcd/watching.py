"""Keeps the progress of one watch: which revision it has reached, and what each message of its stream adds.

A watch reports all changes in order. A watch misses no change, repeats none, and never splits a revision across
batches. `store` opens the streams, passes their messages to this module, and opens another stream after a break.

The watch stores the revision up to which it has seen all events. The watch drops events at or below that revision,
because a member that was restored from a snapshot may repeat old events. The fragments of a large message are collected
until the last one arrives.

The header of a message with events has the revision of the whole database. The revision in the header may be higher
than the revision of events which are still to come. Therefore only the last event raises the watch's revision. A
progress message is sent in order with the events, and may raise the revision without an event.

If the database has not changed since the watch's revision, a new stream begins "from now on", and etcd delivers without
delay. It does not ask for the next revision by number: newer releases of etcd send no progress message to a watch whose
first revision does not exist yet. If the database has changed, the stream begins at the watch's revision, and not after
it. The reason: if the history was deleted up to the first revision of a stream, etcd before 3.4.36 and 3.5.18 can lose
a deletion at this revision. It does no harm to ask for a revision that was already seen.
"""

from __future__ import annotations

from quorate.adapters.etcd.errors import EtcdError
from quorate.adapters.etcd.messages import Event, WatchCreate, WatchResponse
from quorate.model.records import Change, Position, WatchBatch
from quorate.ports.store import Compacted


class WatchBroken(EtcdError):
    """Raised if a watch must open another stream, because the present one cannot be used any more.

    With `same_endpoint`, the watch opens the new stream on the same endpoint, otherwise on another one.
    """

    def __init__(self, reason: str, *, same_endpoint: bool = False) -> None:
        super().__init__(reason)
        self.same_endpoint = same_endpoint


class WatchState:
    """The state of a watch of `prefix` that has seen all events up to `revision`."""

    def __init__(self, prefix: str, *, generation: int, after_revision: int, lag_limit_s: float) -> None:
        self.revision = after_revision
        self._prefix = prefix
        self._generation = generation
        self._lag_limit_s = lag_limit_s
        self._events: list[Event] = []
        self._starts_one_earlier = False
        self._lag_start: tuple[int, float] | None = None

    def start_request(self) -> WatchCreate:
        """Return the request that continues the watch on a new stream."""
        self._events.clear()
        self._lag_start = None
        is_from_now_on = self.revision > 0 and not self._starts_one_earlier
        return WatchCreate(
            key=encode_key(self._prefix) or b"\0",
            range_end=range_end(self._prefix),
            start_revision=0 if is_from_now_on else max(self.revision, 1),
            progress_notify=True,
            fragment=True,
        )

    def receive(self, message: WatchResponse) -> WatchBatch | None:
        """Return the changes that this message completes, or None if no batch is complete yet.

        Raises Compacted if the history was deleted. Raises WatchBroken if the stream must be opened again.
        """
        if message.compact_revision:
            raise Compacted(message.compact_revision)
        if message.canceled:
            raise WatchBroken(message.cancel_reason or "etcd cancelled the watch")
        if message.created:
            self._created(message.header.revision)
            return None
        self._events.extend(message.events)
        if message.fragment:
            return None
        if not self._events:
            return self._progress(message.header.revision)
        new_events = [event for event in self._events if event.kv.mod_revision > self.revision]
        self._events.clear()
        if not new_events:
            return None
        self.revision = max(event.kv.mod_revision for event in new_events)
        return WatchBatch(Position(self._generation, self.revision), tuple(_change(event) for event in new_events))

    def check_lag(self, noted_revision: int, now: float) -> None:
        """Compare the watch with the highest revision known from reads.

        Raises WatchBroken if the watch stays behind this revision for too long.
        """
        if self._lag_start is not None and self.revision >= self._lag_start[0]:
            self._lag_start = None
        if self._lag_start is None and noted_revision > self.revision:
            self._lag_start = (noted_revision, now)
        if self._lag_start is not None and now - self._lag_start[1] > self._lag_limit_s:
            raise WatchBroken(f"the watch is at revision {self.revision}, but reads are at revision {noted_revision}")

    def _created(self, store_revision: int) -> None:
        if store_revision > self.revision > 0 and not self._starts_one_earlier:
            self._starts_one_earlier = True
            raise WatchBroken("something has happened since: begin one revision earlier", same_endpoint=True)
        self._starts_one_earlier = False

    def _progress(self, revision: int) -> WatchBatch | None:
        if revision < self.revision:
            return None  # this member is behind the member that was watched before
        self.revision = revision
        return WatchBatch(Position(self._generation, revision), ())


def encode_key(key: str) -> bytes:
    """Return a key as the bytes that etcd stores. Keys of other programs that are not valid UTF-8 stay unchanged."""
    return key.encode("utf-8", "surrogateescape")


def decode_key(key: bytes) -> str:
    """Return a key of etcd as text, which `encode_key` turns into the same bytes again."""
    return key.decode("utf-8", "surrogateescape")


def range_end(prefix: str) -> bytes:
    """Return the end of the range of all keys that begin with `prefix`. For etcd, one zero byte means "no end"."""
    start = encode_key(prefix)
    return start[:-1] + bytes([start[-1] + 1]) if start else b"\0"  # no byte of UTF-8 is 0xFF


def _change(event: Event) -> Change:
    kept = event.kv
    value = kept.value if event.type == "PUT" else None
    return Change(decode_key(kept.key), value, kept.mod_revision, kept.create_revision)
