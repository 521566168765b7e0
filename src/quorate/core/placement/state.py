"""Hold the cluster state that is needed to place groups: the available nodes, their sites and loads.

Each placement decision updates the loads, so that later decisions in the same batch see its effect.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping
from functools import cached_property
from typing import Final

from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.occupancy import NodeLoad, NodeLoadTracker, build_allocation, current_allocation
from quorate.model import keys
from quorate.model.cluster.fault_domains import FAULT_DOMAIN_KINDS, FaultDomainKind
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.resources.workload import Assignment, GroupSpec, Reason, SeparationLevel

EVACUATION_REASON_CODES: Final = frozenset({"node_down", "node_stopping", "node_draining", "node_evicted_soon"})
"""Reason codes that not only exclude a node from placement, but also move all its groups away."""
_NOWHERE = NodeSpec(node=0, name="")


class PlacementState:
    """Cluster state for placement: available nodes and loads, updated as a batch of decisions is made."""

    def __init__(self, view: ClusterView, wall_s: float = 0.0) -> None:
        """Find the nodes that can take groups. `wall_s` is the current time, used to ignore expired maintenance."""
        self.view = view
        self.wall_s = wall_s
        self.occupancy = NodeLoadTracker(view.occupancy)
        self.barred: dict[int, Reason] = {}
        """Nodes that take no groups now, each with the reason."""
        available = []
        for node in sorted(view.nodes.keys() | view.authority.members.keys()):
            found = node_obstacle(view, node, wall_s)
            if found is None:
                available.append(node)
            else:
                self.barred[node] = found
        self.available = tuple(available)

    def spec(self, node: int) -> NodeSpec:
        """Return the spec of a node."""
        known = self.view.nodes.get(node)
        return known.record if known is not None else _NOWHERE

    @cached_property
    def sites(self) -> dict[int, str]:
        """The site of every node, in lower case for comparisons."""
        return {node: known.record.site.casefold() for node, known in self.view.nodes.items()}

    @cached_property
    def several_sites(self) -> bool:
        """True if the nodes are in more than one site."""
        return len(set(self.sites.values())) > 1

    def location_of(self, node: int, level: SeparationLevel) -> tuple[object, ...]:
        """Return a key that identifies the node, its fault domain or its site, as selected by `level`."""
        match level:
            case "node":
                return (node,)
            case "fault_domain":
                return (self.sites.get(node, ""), *(part.casefold() for part in self.spec(node).fault_domain))
            case "site":
                return (self.sites.get(node, ""),)

    @cached_property
    def fault_domains(self) -> dict[FaultDomainKind, dict[int, tuple[str, ...]]]:
        """Map each fault domain level to the nodes' locations. Omit a level that is no finer than the one above."""
        found: dict[FaultDomainKind, dict[int, tuple[str, ...]]] = {}
        paths = {
            node: (self.sites.get(node, ""), *(name.casefold() for name in known.record.fault_domain))
            for node, known in self.view.nodes.items()
        }
        number = 1
        for depth, kind in enumerate(FAULT_DOMAIN_KINDS, 1):
            places = {node: path[:depth] for node, path in paths.items()}
            if len(set(places.values())) > number:
                found[kind] = places
                number = len(set(places.values()))
        return found

    def count_by_location(
        self, group: GroupSpec, kind: str, names: tuple[str, ...], places: Mapping[int, object]
    ) -> Counter[object]:
        """Count the other groups in the affinity, anti-affinity or spread classes `names`, by location."""
        own, found = self.occupancy.allocation(group.id), Counter[object]()
        for name in names:
            entry = (kind, name.casefold())
            for node, load in self.occupancy.nodes():
                if node in places and (count := load.classes.get(entry, 0)):
                    found[places[node]] += count - (own is not None and own.is_on(node) and entry in own.classes)
        return found

    def count_at_location(
        self, group: GroupSpec, node: int, level: SeparationLevel, kind: str, names: tuple[str, ...]
    ) -> int:
        """Count the other groups of the placement classes `names` in the same node, fault domain or site as `node`."""
        own = self.occupancy.allocation(group.id)
        count = 0
        for other, load in self._loads_at_location(node, level):
            for name in names:
                entry = (kind, name.casefold())
                count += load.classes.get(entry, 0) - (own is not None and own.is_on(other) and entry in own.classes)
        return count

    def _loads_at_location(self, node: int, level: SeparationLevel) -> Iterable[tuple[int, NodeLoad]]:
        if level == "node":
            return ((node, self.occupancy.load(node)),)
        place = self.location_of(node, level)
        return ((at, load) for at, load in self.occupancy.nodes() if at == node or self.location_of(at, level) == place)

    @cached_property
    def _leaving_counts(self) -> Counter[int]:
        known = self.view.assignments.values()
        return Counter(entry.record.owner for entry in known if entry.record.is_moving)

    @cached_property
    def groups_by_class(self) -> dict[str, list[str]]:
        """Map each anti-affinity class name, in lowercase, to the ids of its groups."""
        found: dict[str, list[str]] = {}
        for group, known in self.view.groups.items():
            for name in known.record.anti_affinity_class_names:
                found.setdefault(name.casefold(), []).append(group)
        return found

    def drain_limit_reached(self, node: int) -> bool:
        """Return True if the maximum number of concurrent moves away from `node` is reached."""
        limit = self.view.cluster_spec.drain_limit
        return bool(limit) and self._leaving_counts[node] >= limit

    @cached_property
    def failback_targets(self) -> set[int]:
        """Nodes to which a group is failing back. Only one failback at a time goes to a node."""
        known = self.view.assignments.values()
        return {e.record.to for e in known if e.record.is_moving and e.record.cause == "failback"}

    @cached_property
    def owned(self) -> Counter[int]:
        """For each node: how many groups it owns, whether they are online or not."""
        return Counter(entry.record.owner for entry in self.view.assignments.values())

    def apply_assignment(self, group: GroupSpec, made: Assignment) -> None:
        """Update the node loads as if the group's new assignment `made` had taken effect."""
        view = self.view
        if "owned" in self.__dict__:
            previous = view.assignments.get(made.group)
            self.owned[made.owner] += 1
            if previous is not None:
                self.owned[previous.record.owner] -= 1
        self.occupancy.put(made.group, current_allocation(group, view.intent(group.id), made, None))
        if made.is_moving:
            self._leaving_counts[made.owner] += 1
            if made.cause == "failback":
                self.failback_targets.add(made.to)

    def reserve_capacity(self, group: GroupSpec, node: int) -> None:
        """Reserve capacity for the group on `node` while preempted groups are still leaving that node."""
        self.occupancy.put(group.id, build_allocation(group, node))


def node_obstacle(view: ClusterView, node: int, wall_s: float) -> Reason | None:
    """Return the reason why `node` takes no groups at all, such as being down or paused; None if it takes some."""
    known = view.authority.members.get(node)
    if view.authority.corrupt and (key := keys.member_key(node)) in view.authority.corrupt:
        return Reason(code="record_unreadable", node=node, subject=key)
    if known is None or known.record.state != "up":
        return Reason(code="node_down", node=node)
    if view.rebuild_hold is not None:
        return Reason(code="rebuild_on_hold", node=node)
    intent = view.node_intent(node)
    if intent.eviction is not None:
        return Reason(code="node_evicted_soon", node=node)
    if intent.stopping:
        return Reason(code="node_stopping", node=node)
    if intent.drain:
        return Reason(code="node_draining", node=node)
    if intent.paused:
        return Reason(code="node_paused", node=node)
    if intent.maintenance is not None and not intent.maintenance.has_ended(wall_s):
        return Reason(code="node_in_maintenance", node=node, detail=intent.maintenance.author)
    if known.record.keeps_running and known.record.suspicion is not None:
        return Reason(code="node_unreachable", node=node)
    return None
