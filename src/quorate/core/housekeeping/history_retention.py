"""Choose the change-history records and expired tokens to delete, by age and by count.

Records younger than `MIN_HISTORY_RETENTION_S` are always kept, so that a client that lost a response can check whether
its change was committed.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from quorate.model.base import LocalValue
from quorate.model.cluster.enrolment import TokenRecord
from quorate.model.history.change_id import change_id_time_s

MIN_HISTORY_RETENTION_S: Final = 600.0
SECONDS_PER_DAY: Final = 86_400.0


class HistoryRecordRef(LocalValue):
    """One history record: its id and the store revision at which it was written."""

    id: str
    revision: int


def records_to_delete(
    entries: Iterable[HistoryRecordRef], now_s: float, *, keep_days: int, keep_number: int
) -> tuple[HistoryRecordRef, ...]:
    """Return the history records that exceed the age limit `keep_days` or the count limit `keep_number`.

    Only the oldest records are returned, so the remaining history has no gaps.
    """
    ordered = sorted(entries, key=lambda entry: entry.revision)
    surplus = len(ordered) - keep_number
    found = list[HistoryRecordRef]()
    for rank, entry in enumerate(ordered):
        born = change_id_time_s(entry.id)
        age_s = now_s - born if born is not None else None
        if (
            age_s is not None and abs(age_s) < MIN_HISTORY_RETENTION_S
        ):  # abs(): a far-future record must not block the rest
            break
        if rank >= surplus and (age_s is None or age_s < keep_days * SECONDS_PER_DAY):
            break
        found.append(entry)
    return tuple(found)


def tokens_to_delete(
    tokens: Iterable[tuple[str, TokenRecord]], now_s: float, *, keep_days: int, keep_number: int
) -> tuple[str, ...]:
    """Return the etcd keys of expired tokens that exceed the retention limits `keep_days` or `keep_number`.

    Even a used token is kept until it expires, because the machine that used it may retry its request.
    """
    expired = sorted(
        ((record.expires_s, key) for key, record in tokens if record.expires_s < now_s - MIN_HISTORY_RETENTION_S),
        reverse=True,
    )
    return tuple(
        key
        for rank, (expired_s, key) in enumerate(expired)
        if rank >= keep_number or now_s - expired_s > keep_days * SECONDS_PER_DAY
    )
