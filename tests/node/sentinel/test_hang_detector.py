"""When the daemon process counts as hanging: after too long a silence, or without any progress after its start."""

from __future__ import annotations

import pytest

from quorate.node.sentinel.hang_detector import (
    CPU_CHECK_AT_TIMEOUT_FRACTION,
    DAEMON_START_TIMEOUT_S,
    MAX_CPU_WAIT_S,
    HangDetector,
)


@pytest.fixture
def watch() -> HangDetector:
    made = HangDetector(hang_limit_s=1.0)
    made.on_start(10.0)
    return made


def test_daemon_without_any_progress_hangs_after_the_start_timeout(watch: HangDetector) -> None:
    watch.record_cpu_wait(0.0, 10.5)
    assert watch.deadline() == 10.0 + DAEMON_START_TIMEOUT_S
    assert watch.detect_hang(10.0 + DAEMON_START_TIMEOUT_S - 0.1) is None
    assert watch.detect_hang(10.0 + DAEMON_START_TIMEOUT_S) == DAEMON_START_TIMEOUT_S


def test_hang_timeout_applies_after_the_first_progress_of_the_daemon(watch: HangDetector) -> None:
    watch.on_progress(11.0)
    watch.on_progress(11.5)
    watch.record_cpu_wait(0.0, 11.9)
    assert watch.deadline() == 12.5
    assert watch.detect_hang(12.4) is None
    assert watch.detect_hang(12.6) == pytest.approx(1.1)


def test_hang_is_reported_once_for_each_daemon_process(watch: HangDetector) -> None:
    watch.on_progress(11.0)
    assert watch.detect_hang(13.0) is not None
    assert watch.detect_hang(14.0) is None
    assert watch.deadline() is None
    watch.on_start(15.0)
    assert watch.detect_hang(15.0 + DAEMON_START_TIMEOUT_S) is not None


def test_daemon_that_has_exited_does_not_count_as_hanging(watch: HangDetector) -> None:
    watch.stop_watching()
    assert watch.detect_hang(1000.0) is None
    watch.on_progress(1001.0)  # the last message of a process that has ended
    assert watch.deadline() is None


def test_silence_is_measured_again_from_the_start_after_the_sentinel_was_frozen(watch: HangDetector) -> None:
    watch.on_progress(11.0)
    watch.on_stall(20.0)
    assert watch.detect_hang(20.5) is None
    assert watch.detect_hang(21.0) is not None


def test_cpu_wait_is_measured_only_for_an_unresponsive_daemon(watch: HangDetector) -> None:
    watch.on_progress(11.0)
    assert watch.deadline() == 11.0 + CPU_CHECK_AT_TIMEOUT_FRACTION
    assert not watch.needs_cpu_wait(11.0 + CPU_CHECK_AT_TIMEOUT_FRACTION / 2)
    assert watch.needs_cpu_wait(11.0 + CPU_CHECK_AT_TIMEOUT_FRACTION)
    watch.on_progress(11.5)
    assert not watch.needs_cpu_wait(11.6)
    watch.stop_watching()
    assert not watch.needs_cpu_wait(99.0)


def test_waiting_for_a_cpu_does_not_count_as_hanging(watch: HangDetector) -> None:
    watch.on_progress(11.0)
    watch.record_cpu_wait(7.0, 11.25)  # time that the process had waited before
    watch.record_cpu_wait(7.5, 12.0)
    assert watch.deadline() == 12.5
    assert watch.detect_hang(12.4) is None
    assert watch.detect_hang(12.5) == 1.5


def test_waiting_for_a_cpu_counts_after_its_limit(watch: HangDetector) -> None:
    watch.on_progress(11.0)
    for quarters in range(1, 4 * 10):
        watch.record_cpu_wait(quarters / 4, 11.0 + quarters / 4)
    assert watch.detect_hang(11.9 + MAX_CPU_WAIT_S) is None
    assert watch.detect_hang(12.0 + MAX_CPU_WAIT_S) == 1.0 + MAX_CPU_WAIT_S


def test_daemon_that_does_not_wait_for_a_cpu_hangs_after_the_hang_timeout(watch: HangDetector) -> None:
    watch.on_progress(11.0)
    watch.record_cpu_wait(7.0, 11.25)
    watch.record_cpu_wait(7.0, 11.9)
    assert watch.detect_hang(12.0) == 1.0


def test_cpu_wait_before_the_last_progress_does_not_extend_the_hang_limit(watch: HangDetector) -> None:
    watch.on_progress(11.0)
    watch.record_cpu_wait(1.0, 11.25)
    watch.record_cpu_wait(4.0, 11.5)  # these three seconds began before the last progress
    assert watch.deadline() == 12.5
    watch.on_progress(12.0)
    watch.record_cpu_wait(4.0, 12.5)
    assert watch.detect_hang(13.0) == 1.0
