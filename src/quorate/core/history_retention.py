"""Choose the history records and the tokens that can be deleted, because they are too old or too many.

Decision 0073 explains why they are deleted. History records are sorted by their revision in the database. The age of a
record comes from its id, which is a ULID. No record younger than `MIN_AGE_S` is deleted, however many records there
are. Young records are needed, because they show whether a change of unknown outcome was executed.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from quorate.model.base import LocalValue
from quorate.model.change_id import change_id_time_s
from quorate.model.enrolment import TokenRecord

MIN_AGE_S: Final = 600.0
DAY_S: Final = 86_400.0


class Entry(LocalValue):
    """Names one history record by its id and the revision of the database at which it was written."""

    id: str
    revision: int


def records_to_delete(entries: Iterable[Entry], now_s: float, *, keep_days: int, keep_number: int) -> tuple[Entry, ...]:
    """Return the oldest history records that are too old or too many.

    The history records that stay are always newer than the returned records.
    """
    ordered = sorted(entries, key=lambda entry: entry.revision)
    surplus = len(ordered) - keep_number
    found = list[Entry]()
    for rank, entry in enumerate(ordered):
        born = change_id_time_s(entry.id)
        age_s = now_s - born if born is not None else None
        if age_s is not None and abs(age_s) < MIN_AGE_S:  # a record of a wrong clock must not keep all later ones
            break
        if rank >= surplus and (age_s is None or age_s < keep_days * DAY_S):
            break
        found.append(entry)
    return tuple(found)


def tokens_to_delete(
    tokens: Iterable[tuple[str, TokenRecord]], now_s: float, *, keep_days: int, keep_number: int
) -> tuple[str, ...]:
    """Return the keys of the tokens that expired long ago, and of expired tokens above the limit.

    A used token stays until it expires, because the machine that used it may ask again.
    """
    expired = sorted(
        ((record.expires_s, key) for key, record in tokens if record.expires_s < now_s - MIN_AGE_S), reverse=True
    )
    return tuple(
        key
        for rank, (expired_s, key) in enumerate(expired)
        if rank >= keep_number or now_s - expired_s > keep_days * DAY_S
    )
