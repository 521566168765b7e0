"""Idempotent requests: detect whether a change was already made when a client retries it.

A client that got no response cannot know whether its change was made. So the client sends a change id as an idempotency
key. The transaction that makes the change also creates an audit record with this id. A retry finds that record, on any
node, and changes nothing.
"""

from __future__ import annotations

from typing import Final

from quorate.control.execution.change import ChangeResult
from quorate.control.execution.context import Context
from quorate.control.execution.executor import CommittedChange, read_store, wait_for_cache
from quorate.model import keys
from quorate.model.base import decode
from quorate.model.cluster.enrolment import AuditRecord
from quorate.model.history.change_id import change_id_time_s
from quorate.model.problems import Refused, error, quote_name

MAX_CHANGE_ID_AGE_S: Final = 300.0
"""The maximum difference between the timestamp in a new change's id and this node's clock, in seconds. Audit records
are kept longer (`core.housekeeping.history_retention`), so a retried request always finds its record."""


async def find_committed_change(context: Context, change_id: str, author: str) -> CommittedChange[ChangeResult] | None:
    """Return the change with this id, or None if it has not been committed.

    First wait until the cache has caught up with the store, to account for an earlier attempt on another node. Raise
    Refused if the id is malformed or belongs to another author's change. Raise TemporarilyRefused if the store cannot
    be read.
    """
    if change_id_time_s(change_id) is None:
        raise Refused([error("change_id_form", where="change_id", id=quote_name(change_id))])
    key = keys.AUDIT + change_id
    snapshot = await read_store(context, (key,))
    await wait_for_cache(context, snapshot.position.revision)
    item = snapshot.get(key)
    if item is None:
        return None
    record = decode(item.value, AuditRecord, key)
    if record.author != author:
        raise Refused([error("change_id_in_use", where="change_id", id=change_id)])
    name = record.object_name or record.object_id
    done = ChangeResult(id=record.object_id, name=name, operation=record.operation, left=record.left)
    return CommittedChange(done, item.mod_revision)


def is_recent_change_id(context: Context, change_id: str) -> bool:
    """Return True if the timestamp in a change id is within `MAX_CHANGE_ID_AGE_S` of this node's clock."""
    made_s = change_id_time_s(change_id)
    return made_s is not None and abs(made_s - context.wall_time_s()) <= MAX_CHANGE_ID_AGE_S


def check_new_change_id(context: Context, change_id: str) -> None:
    """Raise Refused if the timestamp in a new change id is too far from this node's clock.

    Old audit records are deleted in timestamp order, so the cluster might not detect a retry that has an old id.
    """
    if not is_recent_change_id(context, change_id):
        raise Refused(
            [error("change_id_time", where="change_id", id=quote_name(change_id), limit_s=f"{MAX_CHANGE_ID_AGE_S:g}")]
        )
