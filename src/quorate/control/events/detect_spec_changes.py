"""Derive events from configuration changes, such as a created object or a changed property.

`SpecEventDetector` compares each object's configuration record with the previous version of that record.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Final

from quorate.control.events.event import ClusterEvent
from quorate.control.execution.specs import cached_spec, spec_class_of
from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.base import Value, field_values
from quorate.model.cluster.fault_domains import FaultDomainTree
from quorate.model.quorum.configuration import QuorumSpec
from quorate.model.resources.workload import ResourceSpec

_FIELDS_WITHOUT_EVENT: Final = {
    *("name", "group", "next_node", "destroyed", "failover_resumed_at_s"),
    *("votes", "vote_pending", "member"),
}
"""Fields that cause no event here: they have their own events, or the cluster changes them itself."""
_KINDS_WITH_EVENTS: Final = {"resource", "set", "fence_device", "alert_receiver", "check", "resource_type"}
"""The kinds of objects whose creation and deletion this module reports. Other modules report the rest."""


class SpecEventDetector:
    """Derives events from configuration changes, by comparing each record with its previous version."""

    def __init__(self) -> None:
        self._known: dict[str, Value] = {}

    def describe(self, view: ClusterView, changed: Iterable[str] | None) -> Iterator[ClusterEvent]:
        """Yield events for changes to the configuration records with the keys `changed`, or to all records if None."""
        wanted = set(self._known) | set(_all_spec_keys(view)) if changed is None else set(changed)
        for key in sorted(wanted):
            found = spec_class_of(key)
            if found is not None and found[0] != "network":  # networks have events of their own
                yield from self._describe_key(view, key, found[0])

    def _describe_key(self, view: ClusterView, key: str, kind: str) -> Iterator[ClusterEvent]:
        known, before = cached_spec(view, key), self._known.pop(key, None)
        now: Value | None = known.record if known is not None else None
        if now is not None:
            self._known[key] = now
        if kind == "quorum" and before is None:
            before = QuorumSpec()  # the defaults apply until the record is first written
        elif kind == "fault_domains" and before is None:
            before = FaultDomainTree()
        if now is not None and before is not None:
            yield from _compare(view, kind, now, before)
        elif kind in _KINDS_WITH_EVENTS and (one := now or before) is not None:
            name = view.resource_name(one) if isinstance(one, ResourceSpec) else _name(one)
            data = {"group": one.group} if isinstance(one, ResourceSpec) else {}
            yield ClusterEvent(f"{kind}_created" if now is not None else f"{kind}_deleted", name, data)


def _compare(view: ClusterView, kind: str, now: Value, before: Value) -> Iterator[ClusterEvent]:
    previous, name = _name(before), _name(now)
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


def _name(record: Value) -> str:
    return getattr(record, "name", "")


def _all_spec_keys(view: ClusterView) -> Iterator[str]:
    yield from (keys.SPEC_CLUSTER, keys.SPEC_QUORUM, keys.SPEC_FAULT_DOMAINS)
    yield from (f"{keys.SPEC_NODE}{node}" for node in view.nodes)
    yield from (keys.SPEC_GROUP + group for group in view.stored_groups)
    yield from (keys.SPEC_RESOURCE + resource for resource in view.stored_resources)
    yield from (keys.SPEC_GROUP_SET + one for one in view.sets)
    yield from (keys.SPEC_FENCE_DEVICE + device for device in view.fence_devices)
    yield from (keys.SPEC_ALERT_RECEIVER + receiver for receiver in view.alert_receivers)
    yield from (keys.SPEC_CHECK + check for check in view.checks)
    yield from (keys.SPEC_RESOURCE_TYPE + name for name in view.registered_types)
