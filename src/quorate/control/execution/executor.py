"""Commit a command's transaction to the store. On a conflict, rerun the command on the newer cluster state.

Every transaction creates a unique audit record, and fails if that record exists. So a transaction with an unknown
outcome can safely be resent (design §4, rule 8).
"""

from __future__ import annotations

import asyncio
import uuid
from collections.abc import Awaitable, Callable, Iterable, Iterator, Sequence
from typing import Final

from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction
from quorate.control.execution.change_record import with_undo_record
from quorate.control.execution.clone_rules import clone_problems
from quorate.control.execution.context import Context
from quorate.control.execution.resource_types import retry_with_types_loaded
from quorate.control.execution.specs import cached_spec_dict, flatten_spec, spec_name, spec_to_dict
from quorate.core.authority.timings import DEFAULT_TIMINGS
from quorate.core.membership.returning_site import silent_site_problems
from quorate.core.network.discovery import timings_of
from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.base import LocalValue, Value, decode, replace
from quorate.model.history.change_id import ULID_RANDOM_BYTES, create_change_id
from quorate.model.kinds import kind_of_key
from quorate.model.problems import MAX_REPORTED_PROBLEMS, Problem, Refused, error, warning
from quorate.model.records import (
    CommitResult,
    Guard,
    KeyAbsent,
    KeyUnchanged,
    Put,
    StoreSnapshot,
    Write,
    unchanged_guard,
)
from quorate.model.security.secret_rule import secrets_in_text
from quorate.ports.store import CommitOutcomeUnknown, StoreAlarm, StoreRefused, StoreUnavailable


# Warn if a change stores a password as plaintext in an ordinary value, which every viewer can read. Every transaction
# passes through this check, whatever its command and kind of object.
def _with_plaintext_warnings[A: Value](view: ClusterView, change: Transaction[A]) -> Transaction[A]:
    result = change.result
    if not isinstance(result, ChangeResult):
        return change
    found = [problem for write in change.writes if isinstance(write, Put) for problem in _warnings(view, write)]
    if not found:
        return change
    return replace(change, result=replace(result, warnings=(*result.warnings, *found[:MAX_REPORTED_PROBLEMS])))


def _warnings(view: ClusterView, write: Put) -> Iterator[Problem]:
    kind = kind_of_key(write.key)
    if kind is None or not (b"=" in write.value or b"@" in write.value):
        return
    record = spec_to_dict(decode(write.value, kind.spec, write.key))
    before, name = flatten_spec(write.key, cached_spec_dict(view, write.key)), spec_name(write.key, None, record)
    for field, value in flatten_spec(write.key, record).items():
        if value != before.get(field):
            texts = [one for one in (value if isinstance(value, list) else [value]) if isinstance(one, str)]
            for secret in dict.fromkeys(secret for text in texts for secret, _ in secrets_in_text(text)):
                setting = field.rpartition(".")[2]
                yield warning("secret_in_value", where=field, setting=setting, name=name, secret=secret)


type Command[A: Value] = Callable[[ClusterView, ChangeContext], Transaction[A]]
type CommandWithSnapshot[A: Value] = Callable[[ClusterView, StoreSnapshot, ChangeContext], Transaction[A]]
type WriteCheck = Callable[[Sequence[Write]], Awaitable[None]]
"""A rule that needs facts from the machines. It sees the writes before the commit, and may raise Refused."""

MAX_COMMIT_ATTEMPTS: Final = 100
"""The number of conflicts after which `execute` gives up. Each means that another change won the race."""

CACHE_CATCH_UP_TIMEOUT_S: Final = 5.0

COMMIT_TIMEOUT_S: Final = 3.0
"""How long after the retry period a commit with an unknown outcome is still resent."""

STORE_RETRY_PERIOD_S: Final = 2.0
"""How long a change is retried while the store is unavailable, before it is refused (profile `default`).

This also happens in a healthy cluster: during a leader election, or while one of two voters restarts for new keys."""

STORE_RETRY_DELAY_S: Final = 0.05
"""The delay between retries. Nothing signals when the store is available again."""


class CommittedChange[A: Value](LocalValue):
    """A change that was committed to the store at `revision`, with the result of its command."""

    result: A
    revision: int
    existed: bool = False
    """True if the store already had this change's audit record, so that nothing was written this time."""


class TemporarilyRefused(Exception):
    """Raised if a valid request failed for a transient reason. Nothing was changed, and a retry may succeed."""

    def __init__(self, refused: Refused) -> None:
        super().__init__(str(refused))
        self.problems = refused.problems


class ChangeOutcomeUnknown(Exception):
    """Raised if it is unknown whether a change was committed, or still will be."""

    def __init__(self, refused: Refused) -> None:
        super().__init__(str(refused))
        self.problems = refused.problems


class DryRunFinished(Exception):
    """Raised instead of committing a change if the caller requested a dry run.

    `changed_view` is the cluster state as it would be after the change. `has_changes` is False if the command would
    change nothing.
    """

    def __init__(self, result: Value, changed_view: ClusterView, *, has_changes: bool) -> None:
        super().__init__("a preview")
        self.result = result
        self.changed_view = changed_view
        self.has_changes = has_changes


def changed_view[A: Value](view: ClusterView, change: Transaction[A]) -> ClusterView:
    """Return a copy of the cache with the transaction's writes applied."""
    return view.copy_with_writes(
        (write.key, write.value if isinstance(write, Put) else None) for write in change.writes
    )


def with_config_unchanged_guard[A: Value](view: ClusterView, change: Transaction[A]) -> Transaction[A]:
    """Make the transaction fail if any configuration record has changed since `view` was read.

    This serializes configuration changes. It protects rules that span several objects, such as "no two databases share
    a directory".
    """
    written = {write.key for write in change.writes}
    if keys.LAST_SPEC_WRITE in written or not any(key.startswith(keys.SPEC) for key in written):
        return change
    guards = (*change.guards, unchanged_guard(keys.LAST_SPEC_WRITE, view.last_specified))
    return replace(change, guards=guards, writes=(Put(keys.LAST_SPEC_WRITE, b"{}"), *change.writes))


def new_change_context(
    context: Context, author: str, reason: str, *, preview: bool = False, change_id: str = ""
) -> ChangeContext:
    """Return the `ChangeContext` for a new command, with fresh ids. `change_id` overrides the audit record's id."""
    at_s = context.wall_time_s()
    return ChangeContext(
        author=author,
        reason=reason,
        at=context.wall_time(),
        at_s=at_s,
        id=str(uuid.UUID(bytes=context.entropy(16), version=4)),
        audit_id=change_id or create_change_id(at_s, context.entropy(ULID_RANDOM_BYTES)),
        preview=preview,
        types=context.types,
        secret_keys=context.secret_keys,
    )


async def execute[A: Value](context: Context, command: Command[A], change_context: ChangeContext) -> A:
    """Run a command, commit its transaction, and return its result.

    May raise Refused, TemporarilyRefused or ChangeOutcomeUnknown. Raises DryRunFinished if the `ChangeContext` requests
    a preview.
    """
    return (await commit_command(context, command, change_context)).result


async def commit_command[A: Value](
    context: Context, command: Command[A], change_context: ChangeContext, verify: WriteCheck | None = None
) -> CommittedChange[A]:
    """Run and commit a command like `execute`, but return the store revision as well as the result."""

    def without_snapshot(view: ClusterView, snapshot: StoreSnapshot, change_context: ChangeContext) -> Transaction[A]:
        del snapshot
        return command(view, change_context)

    return await _execute(context, (), without_snapshot, change_context, verify)


async def execute_with_snapshot[A: Value](
    context: Context, read_keys: tuple[str, ...], command: CommandWithSnapshot[A], change_context: ChangeContext
) -> A:
    """Read the uncached keys `read_keys` from etcd, run `command` with their values, and commit its transaction.

    May raise Refused, TemporarilyRefused or ChangeOutcomeUnknown.
    """
    return (await _execute(context, read_keys, command, change_context)).result


async def _execute[A: Value](
    context: Context,
    read_keys: tuple[str, ...],
    command: CommandWithSnapshot[A],
    change_context: ChangeContext,
    verify: WriteCheck | None = None,
) -> CommittedChange[A]:
    snapshot = StoreSnapshot(context.view.position, ())
    is_current = bool(read_keys)

    async def decide() -> Transaction[A]:
        if problems := silent_site_problems(context.view):
            raise TemporarilyRefused(Refused(problems))
        last, read_at = context.view.last_specified, change_context.if_revision
        if last is not None and read_at is not None and last.revision > read_at:  # the transaction guards `last`
            raise Refused([error("configuration_changed", where="if_revision", revision=read_at)])
        change = command(context.view, snapshot, change_context)
        if problems := clone_problems(context.view, change.writes, change_context.types):
            raise Refused(problems)
        return with_config_unchanged_guard(context.view, _with_plaintext_warnings(context.view, change))

    for _ in range(MAX_COMMIT_ATTEMPTS):
        if read_keys:
            snapshot = await read_store(context, read_keys)
            await wait_for_cache(context, snapshot.position.revision)
        change = await retry_with_types_loaded(change_context.types, decide)
        if verify is not None:
            await verify(change.writes)
        if change_context.preview:
            raise DryRunFinished(change.result, changed_view(context.view, change), has_changes=bool(change.writes))
        if not change.writes:
            revision = context.view.position.revision
            if not is_current:
                # The cache may be stale, for example without quorum, so the requested state may no longer hold.
                newest = (await read_store(context, (keys.SCHEMA,))).position.revision
                is_current = True
                if newest > revision:
                    await wait_for_cache(context, newest)
                    continue
            return CommittedChange(change.result, revision)
        change = with_undo_record(context.view, change)
        change = replace(change, guards=allow_corrupt_overwrite(context.view, change.guards))
        committed = await _commit(context, change)
        existed = _was_already_written(committed, change)
        if committed.succeeded or existed:
            # Read-your-writes: the caller's next read comes from the cache.
            await wait_for_cache(context, committed.position.revision, is_required=False)
            return CommittedChange(change.result, committed.position.revision, existed)
        await wait_for_cache(context, committed.position.revision)
    raise TemporarilyRefused(Refused([error("too_many_collisions")]))


def allow_corrupt_overwrite(view: ClusterView, guards: Iterable[Guard]) -> tuple[Guard, ...]:
    """Return the transaction guards (preconditions), adjusted to allow overwriting corrupt records.

    The cache omits corrupt records, so a guard built from the cache would always fail for them. The adjusted guard
    expects the corrupt record's actual revision.
    """
    revisions = ((g, view.corrupt_revision(g.key)) for g in guards)
    return tuple(g if revision is None else KeyUnchanged(g.key, revision) for g, revision in revisions)


def _was_already_written[A: Value](committed: CommitResult, change: Transaction[A]) -> bool:
    audit = {g.key for g in change.guards if isinstance(g, KeyAbsent) and g.key.startswith(keys.AUDIT)}
    return any(item.key in audit for item in committed.current)


def _retry_period_s(context: Context) -> float:
    """Return `STORE_RETRY_PERIOD_S`, lengthened in proportion if etcd's elections take longer than by default."""
    election_s = timings_of(context.view.cluster_spec).store_election_s  # a worker has only the cache
    return STORE_RETRY_PERIOD_S * max(1.0, election_s / DEFAULT_TIMINGS.store_election_s)


async def read_store(
    context: Context, keys: Sequence[str] = (), prefixes: Sequence[str] = (), timeout_s: float = 1.0
) -> StoreSnapshot:
    """Read keys and prefixes from the store. Raise TemporarilyRefused if the store stays unavailable.

    The read is retried for at least `STORE_RETRY_PERIOD_S` seconds. `timeout_s` applies to each attempt.
    """
    return await retry_read(context, lambda: context.store.read(keys=keys, prefixes=prefixes, timeout_s=timeout_s))


async def retry_read[R](context: Context, read: Callable[[], Awaitable[R]]) -> R:
    """Return the result of a read from the store, which is retried as `read_store` describes."""
    now = asyncio.get_running_loop().time
    refuses_at_s = now() + _retry_period_s(context)
    while True:
        try:
            return await read()
        except (StoreUnavailable, StoreAlarm) as problem:
            if isinstance(problem, StoreAlarm) or now() >= refuses_at_s:
                raise store_read_error(problem) from problem
            await asyncio.sleep(STORE_RETRY_DELAY_S)


def store_read_error(problem: StoreUnavailable | StoreAlarm) -> TemporarilyRefused:
    """Return the error that a caller gets if the store could not be read."""
    return TemporarilyRefused(_alarm(problem) if isinstance(problem, StoreAlarm) else _unavailable())


async def _commit[A: Value](context: Context, change: Transaction[A]) -> CommitResult:
    now = asyncio.get_running_loop().time
    unknown, refuses_at_s = False, now() + _retry_period_s(context)
    try:
        async with asyncio.timeout_at(refuses_at_s + COMMIT_TIMEOUT_S):
            while True:
                try:
                    return await context.store.commit(change.guards, change.writes)
                except CommitOutcomeUnknown:
                    unknown = True  # the transaction is applied at most once, so resending is safe
                except StoreUnavailable as problem:
                    if not unknown and now() >= refuses_at_s:
                        raise TemporarilyRefused(_unavailable()) from problem
                    await asyncio.sleep(STORE_RETRY_DELAY_S)
    except TimeoutError as problem:
        raise ChangeOutcomeUnknown(_outcome_unknown()) from problem
    except StoreAlarm as problem:
        # etcd applies the write that exceeds its quota, but still responds with the alarm.
        executed = await _find_written(context, change)
        if executed is not None:
            return executed
        raise (
            ChangeOutcomeUnknown(_outcome_unknown()) if unknown else TemporarilyRefused(_alarm(problem))
        ) from problem
    except StoreRefused as problem:
        raise Refused([error("change_too_large", why=problem)]) from problem


async def _find_written[A: Value](context: Context, change: Transaction[A]) -> CommitResult | None:
    audit = [g.key for g in change.guards if isinstance(g, KeyAbsent) and g.key.startswith(keys.AUDIT)]
    try:
        snapshot = await context.store.read(keys=audit)
    except StoreUnavailable, StoreAlarm:
        return None
    return CommitResult(snapshot.position, succeeded=True) if snapshot.items else None


async def wait_for_cache(context: Context, revision: int, *, is_required: bool = True) -> None:
    """Wait until this node's cache of the store has reached this revision.

    On timeout, raise TemporarilyRefused if `is_required` is True, and otherwise just return.
    """
    try:
        async with asyncio.timeout(CACHE_CATCH_UP_TIMEOUT_S):
            while context.view.position.revision < revision:
                await context.changes.wait_for_change()
    except TimeoutError as problem:
        if is_required:
            raise TemporarilyRefused(Refused([error("replica_behind")])) from problem


def _unavailable() -> Refused:
    return Refused([error("store_unavailable")])


def _alarm(alarm: StoreAlarm) -> Refused:
    match alarm.name:
        case "NOSPACE":
            return Refused([error("store_full")])
        case "CORRUPT":
            return Refused([error("store_with_damaged_member")])
        case other:
            return Refused([error("store_alarm", alarm=other)])


def _outcome_unknown() -> Refused:
    return Refused([error("outcome_unknown")])
