"""Build a read-only copy of the node's request context, so that a worker process can handle a query."""

from __future__ import annotations

import random
from collections.abc import Mapping, Sequence
from typing import Any, Final, cast

from quorate.control.execution.access import Caller
from quorate.control.execution.context import Context
from quorate.control.execution.read_context import FrozenReadContext, format_rfc3339, freeze_context
from quorate.core.authority.messages import SentinelReport
from quorate.model.base import LocalValue
from quorate.model.records import StoreSnapshot
from quorate.model.resources.properties import PropertyValue
from quorate.model.security.secret import Secret
from quorate.model.security.users import Role
from quorate.ports.secret_keys import SecretKeys
from quorate.ports.worker import Worker, WorkerName, pass_by_reference

_WORKERS: Final[Mapping[Role, WorkerName]] = {Role.OPERATOR: "operator", Role.ADMINISTRATOR: "administrator"}


def worker_for_caller(caller: Caller, context: Context) -> Worker:
    """Return the worker process that handles requests of this caller's role."""
    return context.workers[_WORKERS.get(caller.role, "viewer")]


def worker_context(context: Context) -> Context:
    """Return a read-only copy of the node's context, for running a query or preview in a worker process."""
    copy = freeze_context(context, pass_by_reference(context.types))
    ids = random.Random(context.entropy(16))
    fields = (getattr(copy, name) for name in FrozenReadContext.__struct_fields__)
    made = _WorkerContext(*fields, store=_Reader(pass_by_reference(context.store)), _report=context.report(), _ids=ids)
    return cast("Context", made)


class _Reader(LocalValue):
    _store: Any

    async def read(
        self, *, keys: Sequence[str] = (), prefixes: Sequence[str] = (), timeout_s: float = 1.0
    ) -> StoreSnapshot:
        return cast("StoreSnapshot", self._store.read(keys=keys, prefixes=prefixes, timeout_s=timeout_s))

    async def read_after(self, prefix: str, after: str, limit: int, *, timeout_s: float = 1.0) -> StoreSnapshot:
        return cast("StoreSnapshot", self._store.read_after(prefix, after, limit, timeout_s=timeout_s))


class _NoKeys(LocalValue):
    """A stub for `SecretKeys`. A preview neither stores nor compares secrets, so it needs no real keys."""

    def seal(self, value: PropertyValue, location: str, set_by: str) -> Secret:
        del value, location
        return Secret(set_by=set_by, key="preview", sealed=b"preview")

    def digest_key(self) -> tuple[str, bytes]:
        raise NotImplementedError

    def seal_checkpoint(self, packed: bytes, location: str) -> tuple[str, bytes]:
        raise NotImplementedError

    def open_checkpoint(self, content: bytes, location: str) -> bytes:
        raise NotImplementedError

    def open(self, secret: Secret, location: str) -> PropertyValue:
        raise NotImplementedError


class _WorkerContext(FrozenReadContext, kw_only=True):
    store: _Reader
    _report: SentinelReport | None
    _ids: random.Random
    secret_keys: SecretKeys = _NoKeys()

    def stranded_pair(self) -> None:
        """Return None, because the daemon itself handles the requests of a stranded pair."""

    def report(self) -> SentinelReport | None:
        return self._report

    def wall_time(self) -> str:
        return format_rfc3339(self.wall_time_s(), "milliseconds")

    def entropy(self, count_bytes: int) -> bytes:
        return self._ids.randbytes(count_bytes)
