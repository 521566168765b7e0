"""Find which dependent resources go offline with a resource, and which stay online thanks to "or" dependencies.

The result applies while the resource is offline, whether or not it will be restarted (behaviours 03 §3.2).
"""

from __future__ import annotations

from collections.abc import Mapping

from quorate.model.base import LocalValue
from quorate.model.resources.workload import ResourceSpec


class OfflineImpact(LocalValue):
    """The effect on dependent resources if one resource goes offline.

    `goes_offline` has the ids of the resources that stop, in stop order. `unaffected` maps each dependent that stays
    online to the alternative dependencies that it still has.
    """

    goes_offline: tuple[str, ...]
    unaffected: dict[str, tuple[str, ...]]


def offline_impact_of(members: Mapping[str, ResourceSpec], online: frozenset[str], resource: str) -> OfflineImpact:
    """Return which `online` resources must stop if `resource` goes offline, dependents first."""
    left = set(online) - {resource}
    rounds: list[list[str]] = []
    while fallen := {m for m in left if any(not left & set(part) for part in members[m].depends_on)}:
        rounds.append(sorted(fallen, key=lambda own: members[own].name.casefold()))
        left -= fallen
    away = {resource, *(own for one in rounds for own in one)}
    unaffected = {
        own: tuple(entry for part in members[own].depends_on if away & set(part) for entry in part if entry in left)
        for own in sorted(left, key=lambda own: members[own].name.casefold())
        if any(away & set(part) for part in members[own].depends_on)
    }
    return OfflineImpact(tuple(own for one in reversed(rounds) for own in one), unaffected)
