"""Decide which releases may work together, and when a cluster may use new features."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from quorate.core.view.cluster_view import ClusterView
from quorate.model.base import LocalValue
from quorate.model.cluster.versions import SoftwareInfo
from quorate.model.problems import Problem, error

PROPERTY_FUNCTIONAL_LEVELS: Final[dict[tuple[str, str], int]] = {
    ("generic_script", "secret_environment"): 6,
    ("redis", "allow_plaintext"): 6,
    ("resource", "disposable_data"): 6,
    ("resource", "disposable_paths"): 6,
    ("scheduled_job", "secret_environment"): 6,
}
"""The level that a property needs, by kind or type and name. It lists what the oldest compatible release lacks."""


class ReleaseRange(LocalValue):
    """The range of Quorate releases with which a cluster is compatible."""

    highest: int
    lowest: int


def compatible_release_range(active: Iterable[SoftwareInfo]) -> ReleaseRange | None:
    """Return the range of releases that are compatible with all nodes in `active`; None if `active` is empty.

    `lowest` is the oldest release that every node supports. `highest` is the oldest release that any node runs.
    """
    found = tuple(active)
    if not found:
        return None
    return ReleaseRange(min(one.release for one in found), max(one.lowest_release for one in found))


def reported_software(view: ClusterView, node: int) -> SoftwareInfo:
    """Return the software information that the node last reported; version 1.0.0 if it has reported none."""
    known = view.software.get(node)
    return known.record if known is not None else SoftwareInfo()


def is_virtual(view: ClusterView, node: int) -> bool:
    """Return True if the node, up or down, last reported that it is a virtual machine, which may be only paused."""
    return reported_software(view, node).is_virtual


def active_software(view: ClusterView, without: int = 0) -> tuple[SoftwareInfo, ...]:
    """Return the software of all nodes that are up, except the node `without`."""
    release = max(functional_level(view), SoftwareInfo().release)  # an older node would not have been admitted
    unreported = SoftwareInfo(release=release, lowest_release=release - 1)
    nodes = sorted(view.authority.up().keys() - {without})
    return tuple(view.software[node].record if node in view.software else unreported for node in nodes)


def functional_level(view: ClusterView) -> int:
    """Return the cluster's functional level: the release whose features and record formats it may use."""
    return view.cluster.record.functional_level if view.cluster is not None else 1


def properties_added_after(kind: str, names: Iterable[str], release: int) -> list[str]:
    """Return those properties in `names` that were added to the object type `kind` after `release`."""
    return [name for name in names if release < PROPERTY_FUNCTIONAL_LEVELS.get((kind, name), release)]


def functional_level_problems(view: ClusterView, kind: str, names: Iterable[str]) -> list[Problem]:
    """Return a problem for each property in `names` that needs a higher functional level than the cluster's."""
    return [
        error("property_needs_level", where=name, property=name, level=PROPERTY_FUNCTIONAL_LEVELS[kind, name])
        for name in properties_added_after(kind, names, functional_level(view))
    ]


def version_to_install(view: ClusterView) -> str:
    """Return the Quorate version that a joining node should install: the oldest on any live node; "" if unknown."""
    return min(active_software(view), key=lambda software: software.release, default=SoftwareInfo()).version


def incompatibility_reason(view: ClusterView, node: int, offered: SoftwareInfo) -> str:
    """Return a message that says why a node with the software `offered` may not join; empty if it may."""
    level = functional_level(view)
    if offered.release < level:
        return f"release {offered.release} does not support the functional level {level} of the cluster"
    active = active_software(view, without=node)
    span = compatible_release_range(active)
    if span is None:
        return ""
    if span.highest not in (offered.release, offered.lowest_release) and offered.release != span.lowest:
        return (
            f"release {offered.release} (compatible with {offered.lowest_release} and later) is not compatible with a "
            f"cluster of release {span.highest} (compatible with {span.lowest} and later)"
        )
    far = sorted({one.release for one in active if abs(one.release - offered.release) > 1})
    if far:
        return f"release {offered.release} differs by more than one from release {far[0]} of a node that is up"
    return ""
