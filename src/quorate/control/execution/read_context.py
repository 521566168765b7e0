"""The read-only interface through which queries access a node, and an immutable copy for use in threads.

A query can take seconds in a large cluster, so it runs in a thread and does not block the event loop. The thread works
on a copy of the cached cluster state, because the event loop keeps updating the original.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from datetime import UTC, datetime
from typing import Literal, Protocol

from quorate.control.execution.resource_types import EMPTY_TYPE_CATALOG, TypeCatalogue
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model.base import LocalValue
from quorate.model.problems import Problem, Refused, error
from quorate.runtime.threads import in_thread
from quorate.schema.objects import Freshness


class ReadContext(Protocol):
    """The read-only interface through which queries access the local node and its cache."""

    @property
    def node(self) -> int:
        """Return this node's number."""

    @property
    def view(self) -> ClusterView:
        """Return this node's cache. Callers must not modify it."""

    def cache_age_s(self) -> float:
        """Return the seconds since the node last knew that its cache was up to date."""

    def store_problems(self) -> tuple[Problem, ...]:
        """Return the problems that etcd members report, such as a full disk or corrupt data."""

    def vote_change_blocker(self) -> str:
        """Return the reason why a pending change of quorum votes cannot proceed, or "" if none is blocked."""

    def wall_time_s(self) -> float:
        """Return the current Unix time in seconds. Use it for ids and token expiry, never for lease decisions."""

    def processes(self) -> Mapping[str, int]:
        """Return the process ids of this node's processes, by name."""


class TypedReadContext(ReadContext, Protocol):
    """A `ReadContext` that can also look up resource types."""

    @property
    def types(self) -> TypeCatalogue:
        """Return the resource types of this node."""


async def run_in_thread[V](query: Callable[[ReadContext], V], context: ReadContext) -> V:
    """Run `query` in a thread, on a copy of the node's current state. Return its result or raise its error."""
    return await in_thread(query, freeze_context(context))


def freeze_context(context: ReadContext, types: TypeCatalogue = EMPTY_TYPE_CATALOG) -> TypedReadContext:
    """Return a frozen copy of the node's current state. Call this only in the daemon's event loop."""
    return FrozenReadContext(
        node=context.node,
        types=types,
        view=context.view.copy_with_writes(()),
        _cache_age_s=context.cache_age_s(),
        _store_problems=context.store_problems(),
        _vote_change_blocker=context.vote_change_blocker(),
        _wall_time_s=context.wall_time_s(),
        _processes=dict(context.processes()),
    )


class FrozenReadContext(LocalValue):
    """An immutable snapshot of a node's `TypedReadContext`, safe to use outside the event loop."""

    node: int
    view: ClusterView
    types: TypeCatalogue
    _cache_age_s: float
    _store_problems: tuple[Problem, ...]
    _vote_change_blocker: str
    _wall_time_s: float
    _processes: Mapping[str, int]

    def cache_age_s(self) -> float:
        """Return the cache's age in seconds at the time of the snapshot."""
        return self._cache_age_s

    def store_problems(self) -> tuple[Problem, ...]:
        """Return the problems that etcd members reported at the time of the snapshot."""
        return self._store_problems

    def vote_change_blocker(self) -> str:
        """Return why a change of quorum votes was blocked at the time of the snapshot, or ""."""
        return self._vote_change_blocker

    def wall_time_s(self) -> float:
        """Return the Unix time at which the snapshot was taken."""
        return self._wall_time_s

    def processes(self) -> Mapping[str, int]:
        """Return the pids of this node's processes at the time of the snapshot, by name."""
        return self._processes


def cluster_not_formed_error(context: ReadContext) -> Refused:
    """Return the error that queries raise if this node has not read the cluster's record from the store yet.

    The error includes any problems that etcd reports.
    """
    return Refused([error("cluster_not_formed"), *context.store_problems()])


def cache_freshness(context: ReadContext) -> Freshness:
    """Return the cache's store revision and age, so that a query response shows how fresh it is."""
    position = context.view.position
    return Freshness(
        generation=position.generation,
        revision=position.revision,
        age_s=round(context.cache_age_s(), 3),
        answered_by=node_name(context.view, context.node),
    )


def api_addresses(view: ClusterView) -> tuple[tuple[str, int], ...]:
    """Return the API's (address, port) pairs: each node's first address, then each node's second, and so on.

    With this order, a truncated list still covers as many nodes as possible.
    """
    rows = [[(a, known.record.api_port) for a in known.record.addresses.values()] for known in view.nodes.values()]
    return tuple(row[rank] for rank in range(max(map(len, rows), default=0)) for row in rows if rank < len(row))


def format_utc(wall_s: float) -> str:
    """Format a Unix time for use in a sentence, such as 2027-12-21 03:19:55 UTC."""
    return f"{datetime.fromtimestamp(wall_s, UTC):%Y-%m-%d %H:%M:%S} UTC"


def format_rfc3339(wall_s: float, accuracy: Literal["seconds", "milliseconds"] = "seconds") -> str:
    """Format a Unix time as RFC 3339, in UTC."""
    return datetime.fromtimestamp(wall_s, UTC).isoformat(timespec=accuracy).replace("+00:00", "Z")
