"""Derive events from configuration changes, such as a created object or a changed property.

`SpecEventDetector` compares each object's configuration record with the previous version of that record.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Any, Final

from quorate.control.events.event import ClusterEvent
from quorate.core.view.cluster_view import ClusterView
from quorate.model.base import Value, field_values
from quorate.model.kinds import GROUP, KINDS, NETWORK, Kind, kind_of_key, name_of
from quorate.model.resources.workload import ResourceSpec

_FIELDS_WITHOUT_EVENT: Final = {
    *("name", "group", "next_node", "destroyed", "failover_resumed_at_s"),
    *("votes", "vote_pending", "member"),
}
"""Fields that cause no event here: they have their own events, or the cluster changes them itself."""


class SpecEventDetector:
    """Derives events from configuration changes, by comparing each record with its previous version."""

    def __init__(self) -> None:
        self._known: dict[str, Value] = {}

    def describe(self, view: ClusterView, changed: Iterable[str] | None) -> Iterator[ClusterEvent]:
        """Yield events for changes to the configuration records with the keys `changed`, or to all records if None."""
        if changed is None:
            changed = (*self._known, *(key for kind in KINDS for key in view.specs(kind)))
        for key in sorted(set(changed)):
            if (kind := kind_of_key(key)) is not None and kind is not NETWORK:  # networks have events of their own
                yield from self._describe_key(view, key, kind)

    def _describe_key(self, view: ClusterView, key: str, kind: Kind[Any]) -> Iterator[ClusterEvent]:
        now, before = view.spec(key), self._known.pop(key, kind.default)
        if now is not None:
            self._known[key] = now
        if now is not None and before is not None:
            yield from _compare(view, kind.name, now, before)
        # Other modules report new and deleted groups, and the objects that the cluster creates itself.
        elif kind.editable is None and kind is not GROUP and (one := now or before) is not None:
            data = {"group": one.group} if isinstance(one, ResourceSpec) else {}
            verb = "created" if now is not None else "deleted"
            yield ClusterEvent(f"{kind.name}_{verb}", view.display_name(one), data)


def _compare(view: ClusterView, kind: str, now: Value, before: Value) -> Iterator[ClusterEvent]:
    previous, name = name_of(before), name_of(now)
    is_renamed = previous != name
    name = view.resource_name(now) if isinstance(now, ResourceSpec) else name
    if is_renamed and kind != "node":
        yield ClusterEvent(f"{kind}_renamed", name, {"previous": previous})
    if isinstance(now, ResourceSpec) and isinstance(before, ResourceSpec) and now.group != before.group:
        group = view.groups[now.group].record.name if now.group in view.groups else now.group
        yield ClusterEvent("resource_regrouped", name, {"group": now.group}, {"group": group})
    old = field_values(before)
    fields = [key for key, new in field_values(now).items() if key not in _FIELDS_WITHOUT_EVENT and new != old.get(key)]
    if fields:
        yield ClusterEvent(f"{kind}_changed", name or kind, {"fields": ",".join(fields)}, {"fields": ", ".join(fields)})
