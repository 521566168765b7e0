"""Caches the cluster status, which every console page shows.

The daemon needs half a second to compute the status of a large cluster. So if only a few groups have changed, the
console fetches those groups first, and refreshes the full status in the background.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Iterable
from typing import Final

from quorate.model.base import replace
from quorate.runtime.tasks import start_task
from quorate.schema import api
from quorate.schema.events import StoreChange
from quorate.schema.objects import ClusterStatus, GroupView, WhoAmI
from quorate.web.daemon_client import DaemonClient, RequestFailed
from quorate.web.rate_limit import EndpointRateLimiter
from quorate.web.view_cache import ViewCache, store_version

MAX_PARTIAL_UPDATE_GROUPS: Final = 20
StorePosition = tuple[int, int]


class StatusCache:
    """Keeps the cached cluster status up to date."""

    def __init__(self, daemon: DaemonClient, views: ViewCache, budgets: EndpointRateLimiter) -> None:
        self._daemon, self._views, self._budgets = daemon, views, budgets
        self._status: ClusterStatus | None = None
        self._whole: ClusterStatus | None = None
        self._at: StorePosition = (0, 0)
        """The store position (generation, revision) of the cached status."""
        self.notified: StorePosition = (0, 0)
        """The store position up to which all change events have been received."""
        self._groups: dict[str, StorePosition] = {}
        """The changed groups, each with the position of its last change."""
        self._others: StorePosition = (0, 0)
        """The position of the last change that affected more than groups."""
        self._updating: asyncio.Task[None] | None = None

    def record_change(self, change: StoreChange | None) -> float:
        """Mark the changed parts of the status as stale. Return the seconds until a refresh is allowed."""
        if change is None:
            self.notified = (0, 0)
            return 0.0
        position = self.notified = (change.generation, change.revision)
        if change.others:
            self._others = position
            return self._budgets.wait_s(api.SHOW_CLUSTER.path)
        self._groups |= dict.fromkeys(change.groups, position)
        return 0.0

    async def read(self, session: str, me: WhoAmI) -> ClusterStatus:
        """Return the cluster status, refreshed if the cluster database has changed. May raise RequestFailed."""
        if self._status is not None and self._can_update_partially(store_version(me)):
            if self._updating is None or self._updating.done():
                self._updating = start_task(
                    self._fetch_changed_groups(session, self._status), "status", raises=RequestFailed
                )
            # If a group was deleted or the session has expired, the full status will show it.
            with contextlib.suppress(RequestFailed):
                await asyncio.shield(self._updating)
            whole = await self._views.read_allow_stale(session, me, api.SHOW_CLUSTER())
        else:
            whole = await self._views.read(session, me, api.SHOW_CLUSTER())
        at = (whole.as_of.generation, whole.as_of.revision)
        if self._status is None or (whole is not self._whole and at >= self._at):
            self._status, self._at = whole, at
            self._groups = {name: changed for name, changed in self._groups.items() if changed > at}
        self._whole = whole
        return self._status

    def close(self) -> None:
        """Cancel the background task that fetches the status of changed groups."""
        if self._updating is not None:
            self._updating.cancel()

    def _can_update_partially(self, wanted: StorePosition) -> bool:
        is_notified = wanted <= max(self.notified, self._at)
        return is_notified and self._others <= self._at and len(self._groups) <= MAX_PARTIAL_UPDATE_GROUPS

    async def _fetch_changed_groups(self, session: str, status: ClusterStatus) -> None:
        notified, names = self.notified, tuple(self._groups)
        if not names:
            self._at = max(self._at, notified)
            return
        fresh = await asyncio.gather(*(self._daemon.read(session, api.SHOW_GROUP(name)) for name in names))
        self._status, self._at = _with_groups(status, fresh), notified
        self._groups = {name: changed for name, changed in self._groups.items() if changed > notified}


def _with_groups(status: ClusterStatus, fresh: Iterable[GroupView]) -> ClusterStatus:
    by_id = {group.id: group for group in fresh}
    groups = tuple(by_id.get(group.id, group) for group in status.groups)
    owned: dict[str, list[str]] = {}
    for group in groups:
        owned.setdefault(group.owner, []).append(group.name)
        for instance in group.instances.nodes if group.instances is not None else ():
            owned.setdefault(instance.node, []).extend(
                [f"{group.name}@{instance.node}"] if instance.state != "offline" else []
            )
    nodes = tuple(replace(node, groups=tuple(sorted(owned.get(node.name, ())))) for node in status.nodes)
    return replace(status, groups=groups, nodes=nodes)
