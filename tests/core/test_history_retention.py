"""Test which history entries and tokens are deleted, and when a backup is due."""

from __future__ import annotations

import pytest

from quorate.core.housekeeping.backup_schedule import (
    BACKUP_RETRY_INTERVAL_S,
    backup_schedule_problems,
    backup_status_problems,
    is_backup_due,
)
from quorate.core.housekeeping.history_retention import (
    SECONDS_PER_DAY,
    HistoryRecordRef,
    records_to_delete,
    tokens_to_delete,
)
from quorate.model.backup.archive import BackupStatus
from quorate.model.base import replace
from quorate.model.cluster.enrolment import TokenRecord
from quorate.model.cluster.nodes import ClusterSpec
from quorate.model.history.change_id import change_id_time_s, create_change_id

NOW_S = 1_800_000_000.0
SCHEDULE = ClusterSpec(name="a", id="x", backup_interval_min=60, backup_directory="/srv")


def entry(revision: int, age_s: float) -> HistoryRecordRef:
    return HistoryRecordRef(create_change_id(NOW_S - age_s, b"\0" * 10), revision)


def test_id_of_a_history_entry_contains_its_time() -> None:
    assert change_id_time_s(entry(1, 5.0).id) == NOW_S - 5.0
    assert change_id_time_s("~") is None
    assert change_id_time_s("!" * 26) is None


def test_oldest_history_entries_are_deleted_first_and_very_new_ones_stay() -> None:
    entries = [entry(revision, age_s=(100 - revision) * SECONDS_PER_DAY) for revision in range(1, 100)]
    old = records_to_delete(reversed(entries), NOW_S, keep_days=10, keep_number=1000)
    assert [one.revision for one in old] == list(range(1, 91)), "ten days and more"
    many = records_to_delete(entries, NOW_S, keep_days=1000, keep_number=9)
    assert [one.revision for one in many] == list(range(1, 91))
    young = [entry(revision, 599.0) for revision in range(1, 100)]
    assert records_to_delete(young, NOW_S, keep_days=1, keep_number=5) == ()
    damaged = HistoryRecordRef("~", 1)
    assert records_to_delete([damaged, *young], NOW_S, keep_days=1, keep_number=99) == (damaged,)
    assert records_to_delete([damaged, *young], NOW_S, keep_days=1, keep_number=100) == ()


def test_expired_tokens_are_deleted_when_they_are_too_old_or_too_many() -> None:
    def token(expired_s: float, used_by: str = "") -> TokenRecord:
        return TokenRecord(created_at="", expires_s=int(NOW_S - expired_s), used_by=used_by)

    tokens = [
        ("good", token(-10)),
        ("used", token(-10, "k")),
        ("just", token(10)),
        ("old", token(8 * SECONDS_PER_DAY)),
        ("new", token(SECONDS_PER_DAY)),
        ("newer", token(SECONDS_PER_DAY / 2, "k")),
    ]
    assert set(tokens_to_delete(tokens, NOW_S, keep_days=7, keep_number=9)) == {"old"}
    assert set(tokens_to_delete(tokens, NOW_S, keep_days=7, keep_number=1)) == {"old", "new"}


@pytest.mark.parametrize(
    ("age_s", "failures", "due"),
    [
        (3599.0, 0, False),
        (3600.0, 0, True),
        (BACKUP_RETRY_INTERVAL_S - 1, 2, False),
        (BACKUP_RETRY_INTERVAL_S, 2, True),
        (-30.0, 0, False),
        (-9999.0, 0, True),
    ],
)
def test_backup_is_due_after_its_interval_or_sooner_after_a_failure(age_s: float, failures: int, due: bool) -> None:
    standing = BackupStatus(tried_at_s=NOW_S - age_s, failures=failures)
    assert is_backup_due(SCHEDULE, standing, NOW_S) is due
    assert not is_backup_due(replace(SCHEDULE, backup_interval_min=0), standing, NOW_S)


def test_failed_and_overdue_backups_are_reported_as_problems() -> None:
    assert [p.code for p in backup_schedule_problems(replace(SCHEDULE, backup_directory=""))] == [
        "backup_without_directory"
    ]
    assert backup_schedule_problems(SCHEDULE) == []
    good = BackupStatus(tried_at_s=NOW_S, at_s=NOW_S, at="then", path="/srv/x")
    assert backup_status_problems(SCHEDULE, good, NOW_S) == []
    assert [p.code for p in backup_status_problems(SCHEDULE, good, NOW_S + 3 * 3600)] == ["backup_overdue"]
    failing = replace(good, failures=3, problem="no space", problem_node="node2", problem_at="now")
    (told,) = backup_status_problems(SCHEDULE, failing, NOW_S)
    assert (told.code, "failures in a row: 3" in told.what, "node2" in told.what) == (
        "backup_failing",
        True,
        True,
    )
    assert backup_status_problems(replace(SCHEDULE, backup_interval_min=0), failing, NOW_S) == []


def test_entry_from_a_clock_that_was_years_ahead_does_not_let_the_history_grow_without_end() -> None:
    entries = [entry(1, -3000 * SECONDS_PER_DAY), *(entry(revision, SECONDS_PER_DAY) for revision in range(2, 6))]
    assert records_to_delete(entries, NOW_S, keep_days=90, keep_number=2) == tuple(entries[:3])
