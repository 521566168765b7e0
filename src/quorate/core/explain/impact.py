"""Find which resources go offline together with a resource, and which stay online because they have alternatives.

The rules are those of behaviours 03 §3.2. The result holds for as long as the resource is offline, whether or not it
will be restarted.
"""

from __future__ import annotations

from collections.abc import Mapping

from quorate.model.base import LocalValue
from quorate.model.resources.workload import ResourceSpec


class Impact(LocalValue):
    """Says which other resources go offline if one resource goes offline.

    `goes_offline` are the ids of the resources that go offline with the resource, in this order. `unaffected` has the
    resources that stay online, each with the remaining providers on which it depends.
    """

    goes_offline: tuple[str, ...]
    unaffected: dict[str, tuple[str, ...]]


def impact_of(members: Mapping[str, ResourceSpec], online: frozenset[str], resource: str) -> Impact:
    """Return which resources of `online` cannot stay online without `resource`.

    In the result, each resource comes before the resources on which it depends.
    """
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
    return Impact(tuple(own for one in reversed(rounds) for own in one), unaffected)
