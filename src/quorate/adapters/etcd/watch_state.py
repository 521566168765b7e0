"""Track the revision of one etcd watch, and turn its stream messages into batches of events.

Every event is delivered exactly once and in order, and no revision is split across batches.

The watch advances to the revision of its last event, or of a progress notification. The header of an event message is
ignored, because its revision may be ahead of events still to come.

A reconnecting watch does not start at the first undelivered revision, because of two etcd quirks:

- Newer releases send no progress notifications to a watch that starts at a future revision. So if nothing was written
  since the last delivered revision, the watch starts at etcd's current revision.
- Releases before 3.4.36 and 3.5.18 can lose a deletion at the start revision after a compaction. So if something was
  written, the watch starts at the last delivered revision, and drops the duplicate events.
"""

from __future__ import annotations

from quorate.adapters.etcd.errors import EtcdError
from quorate.adapters.etcd.messages import Event, WatchCreateRequest, WatchResponse
from quorate.model.records import StorePosition, WatchBatch, WatchEvent
from quorate.ports.store import RevisionCompacted


class WatchBroken(EtcdError):
    """Raised if a watch must reopen its stream. `same_endpoint` is True if the endpoint can be used again."""

    def __init__(self, reason: str, *, same_endpoint: bool = False) -> None:
        super().__init__(reason)
        self.same_endpoint = same_endpoint


class WatchState:
    """The state of an etcd watch on `prefix`, which has delivered all events up to `revision`."""

    def __init__(self, prefix: str, *, generation: int, after_revision: int, max_lag_s: float) -> None:
        self.revision = after_revision
        self._prefix = prefix
        self._generation = generation
        self._max_lag_s = max_lag_s
        self._events: list[Event] = []
        self._starts_one_earlier = False
        self._lag_start: tuple[int, float] | None = None

    def start_request(self) -> WatchCreateRequest:
        """Return the request that resumes the watch on a new stream."""
        self._events.clear()
        self._lag_start = None
        is_from_now_on = self.revision > 0 and not self._starts_one_earlier
        return WatchCreateRequest(
            key=encode_key(self._prefix) or b"\0",
            range_end=range_end(self._prefix),
            start_revision=0 if is_from_now_on else max(self.revision, 1),
            progress_notify=True,
            fragment=True,
        )

    def receive(self, message: WatchResponse) -> WatchBatch | None:
        """Process a watch response. Return a batch of events or a progress update, or None if there is none yet.

        Raises RevisionCompacted if the history was compacted, and WatchBroken if the stream must be reopened.
        """
        if message.compact_revision:
            raise RevisionCompacted(message.compact_revision)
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
        return WatchBatch(StorePosition(self._generation, self.revision), tuple(_change(event) for event in new_events))

    def check_lag(self, known_revision: int, now: float) -> None:
        """Raise WatchBroken if the watch has lagged behind the highest known revision for too long."""
        if self._lag_start is not None and self.revision >= self._lag_start[0]:
            self._lag_start = None
        if self._lag_start is None and known_revision > self.revision:
            self._lag_start = (known_revision, now)
        if self._lag_start is not None and now - self._lag_start[1] > self._max_lag_s:
            raise WatchBroken(f"the watch is at revision {self.revision}, but reads are at revision {known_revision}")

    def _created(self, store_revision: int) -> None:
        if store_revision > self.revision > 0 and not self._starts_one_earlier:
            self._starts_one_earlier = True
            raise WatchBroken("something has happened since: begin one revision earlier", same_endpoint=True)
        self._starts_one_earlier = False

    def _progress(self, revision: int) -> WatchBatch | None:
        if revision < self.revision:
            return None  # this member is behind the member that was watched before
        self.revision = revision
        return WatchBatch(StorePosition(self._generation, revision), ())


def encode_key(key: str) -> bytes:
    """Encode a key as UTF-8 with surrogateescape, so that keys that are not valid UTF-8 round-trip unchanged."""
    return key.encode("utf-8", "surrogateescape")


def decode_key(key: bytes) -> str:
    """Decode an etcd key. The inverse of `encode_key`."""
    return key.decode("utf-8", "surrogateescape")


def range_end(prefix: str) -> bytes:
    """Return the etcd `range_end` that selects all keys with `prefix`. For an empty prefix, this is a zero byte."""
    start = encode_key(prefix)
    return start[:-1] + bytes([start[-1] + 1]) if start else b"\0"  # no byte of UTF-8 is 0xFF


def _change(event: Event) -> WatchEvent:
    kept = event.kv
    value = kept.value if event.type == "PUT" else None
    return WatchEvent(decode_key(kept.key), value, kept.mod_revision, kept.create_revision)
