"""The position of a watch after each message, what errors of etcd prove, and the faults that the fake can simulate."""

from __future__ import annotations

import pytest
from fakes.store_memory import Call, Fault, MemoryStore

from quorate.adapters.etcd.errors import NoResponse, NotSent, Refused
from quorate.adapters.etcd.messages import Event, ResponseHeader, StoredKey, WatchResponse
from quorate.adapters.etcd.watch_state import WatchBroken, WatchState, range_end
from quorate.model.records import Put
from quorate.ports.store import CommitOutcomeUnknown, RevisionCompacted, StoreAlarm, StoreUnavailable

PUT = [Put("/k", b"")]


def watch_state(after_revision: int = 10) -> WatchState:
    return WatchState("/k/", generation=1, after_revision=after_revision, max_lag_s=2.0)


def created(revision: int) -> WatchResponse:
    return WatchResponse(header=ResponseHeader(revision=revision), created=True)


def events(*revisions: int, header: int = 99, fragment: bool = False) -> WatchResponse:
    kept = tuple(Event(StoredKey(b"/k/%d" % revision, b"", revision, revision)) for revision in revisions)
    return WatchResponse(header=ResponseHeader(revision=header), events=kept, fragment=fragment)


def test_watch_starts_again_one_revision_earlier_if_it_has_missed_changes() -> None:
    watch = watch_state()
    assert watch.start_request().start_revision == 0
    assert watch.receive(created(10)) is None
    with pytest.raises(WatchBroken) as broken:
        watch.receive(created(12))
    assert broken.value.same_endpoint
    assert watch.start_request().start_revision == 10
    assert watch.receive(created(12)) is None
    assert watch_state(0).start_request().start_revision == 1


def test_watch_position_is_the_revision_of_the_last_event_and_not_of_the_header() -> None:
    watch = watch_state()
    batch = watch.receive(events(11, 12, header=99))
    assert batch is not None
    assert (batch.position.revision, watch.revision) == (12, 12)


def test_watch_ignores_repeated_events_and_old_progress_messages() -> None:
    watch = watch_state()
    assert watch.receive(events(9, 10)) is None
    batch = watch.receive(events(10, 11))
    assert batch is not None
    assert [change.mod_revision for change in batch.changes] == [11]
    assert watch.receive(events(header=8)) is None
    progress = watch.receive(events(header=20))
    assert progress is not None
    assert (progress.changes, progress.position.revision) == ((), 20)


def test_fragments_become_one_batch_and_are_dropped_if_the_stream_breaks() -> None:
    watch = watch_state()
    assert watch.receive(events(11, 12, fragment=True)) is None
    assert watch.start_request().start_revision == 0
    assert watch.receive(events(11, 12, fragment=True)) is None
    batch = watch.receive(events(12, 13))
    assert batch is not None
    assert [change.mod_revision for change in batch.changes] == [11, 12, 12, 13]


def test_cancelled_watch_reports_the_reason() -> None:
    with pytest.raises(RevisionCompacted) as compacted:
        watch_state().receive(WatchResponse(canceled=True, compact_revision=50))
    assert compacted.value.oldest == 50
    with pytest.raises(WatchBroken, match="no leader"):
        watch_state().receive(WatchResponse(canceled=True, cancel_reason="etcdserver: no leader"))


def test_watch_that_stays_behind_the_reads_for_too_long_is_broken() -> None:
    watch = watch_state()
    watch.check_lag(10, now=0.0)
    watch.check_lag(15, now=1.0)
    watch.receive(events(15))
    watch.check_lag(16, now=3.5)  # the watch has passed 15, and is behind 16 only from now on
    watch.check_lag(17, now=5.4)
    with pytest.raises(WatchBroken):
        watch.check_lag(17, now=5.6)


def test_range_of_a_prefix_ends_before_the_first_key_without_this_prefix() -> None:
    assert range_end("/a/") == b"/a0"
    assert range_end("") == b"\0"
    assert range_end("\u00e9") > "\u00e9\uffff".encode()


@pytest.mark.parametrize(
    ("code", "message", "proof"),
    [
        (14, "etcdserver: no leader", True),
        (14, "etcdserver: rpc not supported for learner", True),
        (9, "etcdserver: rpc not supported for learner", True),
        (2, "raft proposal dropped", True),
        (8, "etcdserver: too many requests", True),
        (14, "etcdserver: leader changed", False),
        (14, "etcdserver: request timed out", False),
        (14, "etcdserver: request timed out, possibly due to previous leader failure", False),
        (14, "etcdserver: server stopped", False),
        (14, "transport is closing", False),
        (1, "etcdserver: request cancelled", False),
    ],
)
def test_error_of_etcd_shows_if_the_request_was_certainly_not_executed(code: int, message: str, *, proof: bool) -> None:
    refused = Refused(code, message)
    assert refused.proves_not_executed == proof
    assert not refused.is_final


def test_unsent_request_was_not_executed_but_a_missing_response_proves_nothing() -> None:
    assert NotSent().proves_not_executed
    assert not NoResponse().proves_not_executed
    assert Refused(8, "etcdserver: mvcc: database space exceeded").alarm == "NOSPACE"
    assert Refused(15, "etcdserver: corrupt cluster").alarm == "CORRUPT"
    assert Refused(3, "etcdserver: request is too large").is_bad_request


async def test_store_fake_simulates_the_injected_faults() -> None:
    store = MemoryStore()
    client = store.client("n1")
    client.inject(Fault.NEVER_EXECUTED, Fault.UNAVAILABLE, Fault.LATE_ANSWER, Fault.ALARM_AFTER_EXECUTION)
    with pytest.raises(CommitOutcomeUnknown):
        await client.commit([], PUT)
    with pytest.raises(StoreUnavailable):
        await client.commit([], PUT)
    assert store.engine.revision == 1
    with pytest.raises(CommitOutcomeUnknown):
        await client.commit([], PUT, timeout_s=0.01)
    with pytest.raises(StoreAlarm):
        await client.commit([], PUT)
    assert store.engine.revision == 3


async def test_fault_script_sees_each_call_of_the_fake_and_chooses_its_fault() -> None:
    seen: list[Call] = []

    def script(call: Call) -> Fault | None:
        seen.append(call)
        return Fault.LATE_EXECUTION if call.is_commit else None

    store = MemoryStore(script=script)
    client = store.client("n1")
    with pytest.raises(CommitOutcomeUnknown):
        await client.commit([], PUT)
    assert (await client.read(keys=["/k"])).items == ()
    assert [(call.client, call.is_commit, call.writes) for call in seen] == [
        ("n1", True, tuple(PUT)),
        ("n1", False, ()),
    ]
    assert store.late_count == 1
    (late,) = store.flush_late()
    assert not isinstance(late, Exception)
    assert late.succeeded
    assert (await client.read(keys=["/k"])).items[0].mod_revision == 2


async def test_store_fake_refuses_writes_on_an_alarm_and_all_calls_when_unavailable() -> None:
    store = MemoryStore()
    client = store.client()
    store.alarm = "NOSPACE"
    with pytest.raises(StoreAlarm):
        await client.commit([], PUT)
    await client.read()
    store.alarm = "CORRUPT"
    with pytest.raises(StoreAlarm):
        await client.read()
    store.available = False
    with pytest.raises(StoreUnavailable):
        await client.read()
