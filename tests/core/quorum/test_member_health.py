"""Test when an etcd member counts as failing, what its log says, and when a disk is slow."""

from __future__ import annotations

from quorate.core.quorum.member_health import (
    MEMBER_UNRESPONSIVE_AFTER_S,
    MemberHealth,
    MemberMetrics,
    compare_data_hashes,
    find_failure_cause,
    parse_member_metrics,
)


def test_a_member_fails_when_it_has_been_silent_for_longer_than_a_start_takes() -> None:
    health = MemberHealth()
    assert not health.has_failed(0.0)
    health.record_check(0.0, responded=False)
    health.record_check(MEMBER_UNRESPONSIVE_AFTER_S - 1, responded=False)
    assert not health.has_failed(MEMBER_UNRESPONSIVE_AFTER_S - 1)
    assert health.has_failed(MEMBER_UNRESPONSIVE_AFTER_S)
    health.record_check(MEMBER_UNRESPONSIVE_AFTER_S, responded=True)
    assert not health.has_failed(MEMBER_UNRESPONSIVE_AFTER_S + 1)
    health.reset()
    assert not health.has_failed(1000.0)


def test_disk_is_reported_as_slow_after_two_slow_measurements_in_a_row() -> None:
    health = MemberHealth()
    health.record_fsyncs(1.0, 100)
    health.record_fsyncs(4.0, 110)
    assert health.slow_ms == 0, "one slow window is no news"
    health.record_fsyncs(7.2, 120)
    assert health.slow_ms == 300
    health.record_fsyncs(7.2, 121)
    assert health.slow_ms == 300, "too few writes to say anything"
    health.record_fsyncs(7.3, 130)
    assert health.slow_ms == 0
    health.record_fsyncs(0.1, 5)
    health.record_fsyncs(9.1, 15)
    assert health.slow_ms == 0, "it was started anew in between"


def test_slow_disk_is_found_although_an_idle_cluster_writes_seldom() -> None:
    health = MemberHealth()
    for writes in range(0, 13, 2):
        health.record_fsyncs(0.3 * writes, writes)
    assert health.slow_ms == 300


def test_log_line_that_names_the_cause_of_a_member_failure_is_found() -> None:
    fatal = '{"level":"fatal","msg":"discovery failed","error":"walpb: crc mismatch","stacktrace":"..."}'
    assert find_failure_cause(["start", fatal, "goroutine 1 [running]", ""]) == "discovery failed: walpb: crc mismatch"
    assert (
        find_failure_cause(["write wal: no space left on device", "goroutine 1"])
        == "write wal: no space left on device"
    )
    assert find_failure_cause(["nothing", "of note"]) == ""
    assert find_failure_cause(["panic: [1, 2", "panic: []"]) == "panic: []"
    assert find_failure_cause([]) == ""


def test_counters_of_disk_writes_are_found_in_the_metrics_of_a_member() -> None:
    text = (
        "# HELP etcd_disk_wal_fsync_duration_seconds x\n"
        'etcd_disk_wal_fsync_duration_seconds_bucket{le="0.001"} 4\n'
        "etcd_disk_wal_fsync_duration_seconds_sum 0.25\netcd_disk_wal_fsync_duration_seconds_count 40\n"
        "etcd_server_has_leader 0\netcd_server_proposals_committed_total 1.234567e+06\n"
    )
    expected = MemberMetrics(has_leader=False, commit_index=1234567, fsyncs=40, fsync_total_s=0.25)
    assert parse_member_metrics(text) == expected
    assert [parse_member_metrics(text.replace("40", wrong)) for wrong in ("x", "NaN", "+Inf")] == [None] * 3
    assert parse_member_metrics("") is None


def test_member_is_distrusted_only_if_its_data_differ_from_a_majority_that_agrees() -> None:
    assert compare_data_hashes("a", {"n2": "a", "n3": "a"}, 3) == (False, "")
    assert compare_data_hashes("a", {"n2": "a", "n3": "b"}, 3) == (False, ""), "the other one finds itself wrong"
    distrusted, what = compare_data_hashes("b", {"n2": "a", "n3": "a"}, 3)
    assert (distrusted, "the majority (n2, n3)" in what) == (True, True)
    for own, others, voters in (("b", {"n2": "a"}, 2), ("b", {"n2": "a"}, 3), ("a", {"n2": "b", "n3": "c"}, 3)):
        distrusted, what = compare_data_hashes(own, others, voters)
        assert not distrusted
        assert "no majority has the same data" in what
    assert compare_data_hashes("a", {}, 3) == (False, ""), "nobody to compare with"
