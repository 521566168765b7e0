"""Track which groups each store update affects, so that API clients can refresh only those."""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable
from typing import Final

from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.resources.clones import strip_instance_suffix
from quorate.schema.events import StoreChange

CHANGE_HISTORY_SIZE: Final = 200
_IGNORED_PREFIXES: Final = (
    keys.AUDIT,
    keys.CHANGE_VALUES,
    keys.NAME_INDEX,
    keys.SESSION,
    keys.SIGN_IN_LINK,
    keys.PLANNED_MOVES,
)
"""Prefixes of store keys whose changes are not reported, because no cluster-wide API view shows them."""


class GroupChangeTracker:
    """Tracks which groups the recent changes in the store affected."""

    def __init__(self) -> None:
        self._last = StoreChange(generation=0, revision=0, others=True)
        self._kept: deque[tuple[int, StoreChange]] = deque(maxlen=CHANGE_HISTORY_SIZE)

    def record(self, number: int, view: ClusterView, changed: Iterable[str] | None) -> None:
        """Record the groups affected by store update `number`. `changed` lists its keys, or is None if unknown."""
        groups, others = set[str](), changed is None
        for key in changed or ():
            if key.startswith(_IGNORED_PREFIXES):
                continue
            known = view.groups.get(strip_instance_suffix(_group_of(view, key)))
            if known is None:
                others = True  # also if the group was deleted
            else:
                groups.add(known.record.name)
        position = view.position
        self._last = StoreChange(
            generation=position.generation, revision=position.revision, groups=tuple(sorted(groups)), others=others
        )
        self._kept.append((number, self._last))

    def since(self, number: int) -> StoreChange:
        """Return one merged summary of all store updates after update `number`."""
        found = [change for at, change in self._kept if at > number]
        is_complete = len(self._kept) < CHANGE_HISTORY_SIZE or self._kept[0][0] <= number + 1
        return StoreChange(
            generation=self._last.generation,
            revision=self._last.revision,
            groups=tuple(sorted({group for change in found for group in change.groups})),
            others=not is_complete or any(change.others for change in found),
        )


def _group_of(view: ClusterView, key: str) -> str:
    for prefix in (keys.SPEC_RESOURCE, keys.REPLICATION):
        if key.startswith(prefix):
            return _group_of_resource(view, key.removeprefix(prefix))
    for prefix in (keys.ASSIGNMENT, keys.INTENT_GROUP, keys.SPEC_GROUP):
        if key.startswith(prefix):
            return key.removeprefix(prefix)
    if key.startswith(keys.STATUS):
        _, _, rest = key.removeprefix(keys.STATUS).partition("/")
        if rest.startswith("replica/"):
            return _group_of_resource(view, rest.removeprefix("replica/"))
        return rest.removeprefix("group/") if rest.startswith("group/") else ""
    return ""


def _group_of_resource(view: ClusterView, resource: str) -> str:
    known = view.resources.get(resource)
    return known.record.group if known is not None else ""
