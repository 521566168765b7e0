"""Derive human-readable events, such as a node failure, from changes in the cached cluster state.

`EventDetector` remembers the last state of every object. It compares only the objects whose store keys changed, so the
cost does not grow with the number of groups. The first call of `describe` only records the initial state, and returns
no events.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from quorate.control.events.detect_spec_changes import SpecEventDetector
from quorate.control.events.event import ClusterEvent, EventData
from quorate.control.execution.group_state import last_group_status
from quorate.control.execution.lookup import interface_name
from quorate.core.incidents.planned_moves import describe_moves
from quorate.core.membership.quarantine import node_failure_history, quarantine_of
from quorate.core.network.network_state import NetworkStatus, network_statuses
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import describe_assignment_cause, format_reason, node_label, node_name, proof_sentence
from quorate.model import keys
from quorate.model.cluster.nodes import NodeIntent
from quorate.model.cluster.topology import InterfaceState, NetworkSpec, NetworkState
from quorate.model.resources.workload import Assignment, ResourceFlags, ResourceSpec, ResourceStatus, display_state
from quorate.model.text.formatting import humanize_identifier, pluralize

NETWORK_KEY_PREFIXES = (keys.SPEC_NETWORK, keys.SPEC_NODE, keys.MEMBER)


class EventDetector:
    """Derives events from changes in the cache, by comparing each object with its last known state."""

    def __init__(self) -> None:
        self._has_started = False
        self._coordinator: tuple[int, int] = (0, 0)
        self._members: dict[int, tuple[str, str, str]] = {}
        self._intents: dict[int, NodeIntent] = {}
        self._assignments: dict[str, Assignment] = {}
        self._states: dict[str, ResourceStatus] = {}
        self._names: dict[str, str] = {}
        self._networks = _NetworkEventDetector()
        self._specifications = SpecEventDetector()
        self._up: frozenset[int] = frozenset()
        self._suspended: frozenset[int] = frozenset()
        self._nodes: dict[int, str] = {}
        self._quarantined: dict[int, float] = {}
        """The time of the latest failure of each quarantined node, by the coordinator's wall clock."""
        self._incidents: set[str] = set()
        self._moves: dict[int, int] = {}
        """The number of groups that each change moved, by revision."""

    def describe(self, view: ClusterView, changed: Iterable[str] | None) -> list[ClusterEvent]:
        """Return the cluster events since the last call. `changed` lists the changed store keys; None means all."""
        kept = None if changed is None else list(dict.fromkeys(changed))
        if kept is None or any(key.startswith(keys.SPEC_RESOURCE) for key in kept):
            self._states = {own: state for own, state in self._states.items() if own in view.resources}
        if kept is None:
            found = list(self._describe_all(view))
            found += self._specifications.describe(view, None)
        else:
            found = [event for key in kept for event in self._describe_key(view, key)]
            found += self._specifications.describe(view, kept)
            if any(_affects_networks(key) for key in kept):
                found += self._networks.describe(view)
        found += self._describe_membership(view)
        found += self._describe_suspensions(view)
        if not self._has_started:
            self._has_started = True
            return []
        return found

    def _describe_all(self, view: ClusterView) -> Iterator[ClusterEvent]:
        yield from self._describe_coordinator(view)
        for node in sorted(view.nodes.keys() | self._nodes.keys()):
            yield from self._describe_node_list(view, node)
        for node in sorted(view.authority.members.keys() | self._members.keys() | view.node_intents.keys()):
            yield from self._describe_member(view, node)
            yield from self._describe_node_intent(view, node)
        for node in sorted(view.node_failures.keys() | self._quarantined.keys()):
            yield from self._describe_quarantine(view, node)
        for group in sorted(view.groups.keys() | self._assignments.keys() | self._names.keys()):
            yield from self._describe_group(view, group)
            yield from self._describe_assignment(view, group)
            yield from self._describe_states(view, group)
        yield from self._describe_incidents(view)
        yield from self._describe_moves(view)
        yield from self._networks.describe(view)

    def _describe_membership(self, view: ClusterView) -> list[ClusterEvent]:
        up = frozenset(view.authority.up())
        if up == self._up:
            return []
        self._up = up
        names = ", ".join(node_name(view, node) for node in sorted(up)) or "none"
        data: EventData = {"members": ",".join(map(str, sorted(up))), "epoch": view.authority.epoch}
        return [ClusterEvent("membership_changed", "cluster", data, {"members": names})]

    def _describe_suspensions(self, view: ClusterView) -> Iterator[ClusterEvent]:
        previous, self._suspended = self._suspended, view.observed.suspended_nodes
        for node in sorted(self._suspended - previous):
            owners = (
                known.record.owner for group in view.observed.suspended_groups if (known := view.assignments.get(group))
            )
            count = sum(owner == node for owner in owners)
            data: EventData = {"node": node, "groups": count}
            yield ClusterEvent("node_suspended", node_name(view, node), data, {"frozen": pluralize(count, "group")})
        for node in sorted(previous - self._suspended):
            yield ClusterEvent("node_suspension_ended", node_name(view, node), {"node": node})

    def _describe_key(self, view: ClusterView, key: str) -> Iterator[ClusterEvent]:
        head, _, rest = key.partition("/")
        if key == keys.COORDINATOR:
            yield from self._describe_coordinator(view)
        elif key.startswith(keys.MEMBER):
            yield from self._describe_member(view, int(rest))
        elif key.startswith(keys.INTENT_NODE):
            yield from self._describe_node_intent(view, int(key.removeprefix(keys.INTENT_NODE)))
        elif key.startswith(keys.SPEC_NODE):
            yield from self._describe_node_list(view, int(key.removeprefix(keys.SPEC_NODE)))
        elif key.startswith(keys.NODE_FAILURES):
            yield from self._describe_quarantine(view, int(rest))
        elif key.startswith(keys.INCIDENT):
            yield from self._describe_incidents(view)
        elif key.startswith(keys.PLANNED_MOVES):
            yield from self._describe_moves(view)
        elif key.startswith(keys.SPEC_GROUP):
            yield from self._describe_group(view, key.removeprefix(keys.SPEC_GROUP))
        elif key.startswith(keys.ASSIGNMENT):
            yield from self._describe_assignment(view, rest)
            yield from self._describe_states(view, rest)
        elif head == "fact" and "/group/" in key:
            yield from self._describe_states(view, key.rpartition("/")[2])

    def _describe_coordinator(self, view: ClusterView) -> Iterator[ClusterEvent]:
        known = view.authority.coordinator
        if known is None or (known.record.node, known.record.epoch) == self._coordinator:
            return
        self._coordinator = (known.record.node, known.record.epoch)
        data = {"node": known.record.node, "epoch": known.record.epoch}
        yield ClusterEvent("coordinator_changed", node_name(view, known.record.node), data)

    def _describe_node_list(self, view: ClusterView, node: int) -> Iterator[ClusterEvent]:
        known, previous = view.nodes.get(node), self._nodes.get(node)
        if known is None:
            if previous is not None:
                del self._nodes[node]
                self._members.pop(node, None)
                self._intents.pop(node, None)
                yield ClusterEvent("node_evicted", previous, {"node": node})
            return
        name = self._nodes[node] = known.record.name
        if previous is None:
            yield ClusterEvent("node_added", name, {"node": node})
        elif previous != name:
            yield ClusterEvent("node_renamed", name, {"node": node}, {"previous": previous})

    def _describe_quarantine(self, view: ClusterView, node: int) -> Iterator[ClusterEvent]:
        failures = node_failure_history(view, node).failures
        found = quarantine_of(view, node, max(failures)) if failures else None
        name, previous = node_name(view, node), self._quarantined.pop(node, None)
        if found is not None:
            self._quarantined[node] = max(failures)
            if previous == max(failures):
                return
            data = {"node": node, "failures": found.failures}
            yield ClusterEvent("node_quarantined", name, data, {"times": pluralize(found.failures, "time")})
        elif previous is not None and not failures and node in view.nodes:  # no event about an evicted node
            yield ClusterEvent("quarantine_cleared", name, {"node": node})

    def _describe_incidents(self, view: ClusterView) -> Iterator[ClusterEvent]:
        for incident in sorted(view.incidents.keys() - self._incidents):
            record = view.incidents[incident].record
            data: EventData = {"incident": record.id, "cause": record.cause, "duration_ms": record.duration_ms}
            nodes = ", ".join(node_name(view, node) for node in record.nodes)
            yield ClusterEvent("incident", nodes, data, {"summary": record.summary})
        self._incidents = set(view.incidents)

    def _describe_moves(self, view: ClusterView) -> Iterator[ClusterEvent]:
        now = {revision: known.record.total for revision, known in view.planned_moves.items()}
        for revision in sorted(revision for revision, total in now.items() if self._moves.get(revision) != total):
            params = {"summary": describe_moves(view, view.planned_moves[revision].record)}
            yield ClusterEvent("moves_ended", "cluster", {"revision": revision, "groups": now[revision]}, params)
        self._moves = now

    def _describe_member(self, view: ClusterView, node: int) -> Iterator[ClusterEvent]:
        known = view.authority.members.get(node)
        if known is None:
            return
        record = known.record
        now = (record.state, record.incarnation, record.proof)
        before = self._members.get(node)
        if before == now:
            return
        self._members[node] = now
        name = node_name(view, node)
        if record.state == "up":
            yield ClusterEvent("node_up", name, {"node": node})
            return
        known_end = before is not None and before[:2] == now[:2]
        code = "node_end_proved" if known_end else "node_down"
        yield ClusterEvent(code, name, {"node": node, "proof": record.proof}, {"proof": proof_sentence(record.proof)})

    def _describe_node_intent(self, view: ClusterView, node: int) -> Iterator[ClusterEvent]:
        now, before = view.node_intent(node), self._intents.get(node, NodeIntent())
        self._intents[node] = now
        name = node_name(view, node)
        for code, flag, previous in (
            ("node_leaving_for_good", now.eviction is not None, before.eviction is not None),
            ("node_draining", bool(now.drain), bool(before.drain)),
            ("node_stopping", now.stopping, before.stopping),
            ("node_paused", now.paused, before.paused),
            ("node_resumed", not now.paused, not before.paused),
        ):
            if flag and not previous:
                yield ClusterEvent(code, name, {"node": node})

    def _describe_group(self, view: ClusterView, group: str) -> Iterator[ClusterEvent]:
        known, previous = view.stored_groups.get(group), self._names.get(group)
        if known is not None and previous is None:
            self._names[group] = known.record.name
            yield ClusterEvent("group_created", known.record.name)
        elif known is None and previous is not None:
            del self._names[group]
            yield ClusterEvent("group_deleted", previous)
        elif known is not None:
            self._names[group] = known.record.name

    def _describe_assignment(self, view: ClusterView, group: str) -> Iterator[ClusterEvent]:
        known = view.assignments.get(group)
        if known is None:
            self._assignments.pop(group, None)
            return
        record, before = known.record, self._assignments.get(group)
        self._assignments[group] = record
        if before is not None and before.number == record.number:
            return
        name = view.groups[group].record.name if group in view.groups else group
        reasons = tuple(format_reason(view, reason) for reason in record.reasons)
        data: EventData = {"owner": record.owner, "number": record.number, "cause": record.cause}
        params = {"owner": node_name(view, record.owner), "cause": describe_assignment_cause(record.cause)}
        if record.is_moving and before is not None and before.is_moving:
            return
        if record.is_moving:
            params["to"] = node_name(view, record.to)
            yield ClusterEvent("group_leaving", name, {**data, "to": record.to}, params, reasons)
        else:
            yield ClusterEvent("group_assigned", name, {**data, "previous": record.previous_owner}, params, reasons)

    def _describe_states(self, view: ClusterView, group: str) -> Iterator[ClusterEvent]:
        known = view.assignments.get(group)
        status = last_group_status(view, group)
        for resource in view.resources_of.get(group, {}).values():
            now = status.resources.get(resource.id) if status is not None else None
            state = now or ResourceStatus(state="offline")
            before = self._states.get(resource.id, ResourceStatus(state="offline"))
            self._states[resource.id] = state
            name = view.resource_name(resource)
            if status is not None:
                yield from _describe_flags(name, resource, before.flags, state.flags)
            elif before.flags.maintained:
                yield _maintenance_ended(name, resource)  # the maintenance ended because the group has a new owner
            if before.state == state.state or status is None or known is None:
                continue  # the new owner has not reported yet; the event about the assignment says enough
            data: EventData = {
                "state": state.state,
                "previous": before.state,
                "group": group,
                "restarts": state.restarts,
            }
            params = {
                "state": humanize_identifier(display_state(state.state)),
                "owner": node_name(view, known.record.owner),
                "detail": f": {state.detail}" if state.detail else "",
            }
            yield ClusterEvent("resource_state", name, data, params)


def _maintenance_ended(name: str, resource: ResourceSpec) -> ClusterEvent:
    return ClusterEvent("resource_maintenance_ended", name, {"group": resource.group})


def _describe_flags(
    name: str, resource: ResourceSpec, before: ResourceFlags, now: ResourceFlags
) -> Iterator[ClusterEvent]:
    action, data = resource.embedded_failure_action, {"group": resource.group}
    if now.locked and not before.locked:
        yield ClusterEvent("resource_locked", name, data, {"detail": now.locked})
    elif before.locked and not now.locked:
        yield ClusterEvent("resource_unlocked", name, data)
    if now.maintained and not before.maintained:
        yield ClusterEvent("resource_maintenance_began", name, data)
    elif before.maintained and not now.maintained:
        yield _maintenance_ended(name, resource)
    if now.found and now.found != before.found:
        more = {**data, "action": resource.already_running_action}
        yield ClusterEvent("resource_was_running", name, more, {"detail": now.found})
    if now.embedded and not before.embedded and action != "none":
        yield ClusterEvent("embedded_failure", name, {**data, "action": action}, {"detail": now.embedded})
    elif before.embedded and not now.embedded and action != "none":
        yield ClusterEvent("embedded_failure_cleared", name, data)


# Derive events from changes of networks and interfaces, such as a network that was discovered or is down.
# `_NetworkEventDetector` remembers the last state of every network, and compares it with the current one.
def _affects_networks(key: str) -> bool:
    return key.startswith(NETWORK_KEY_PREFIXES) or (
        key.startswith(keys.STATUS) and key.endswith(("/adapters", "/paths"))
    )


class _NetworkEventDetector:
    def __init__(self) -> None:
        self._specs: dict[str, NetworkSpec] = {}
        self._states: dict[str, NetworkState] = {}
        self._interfaces: dict[tuple[str, int], InterfaceState] = {}

    def describe(self, view: ClusterView) -> Iterator[ClusterEvent]:
        """Return the events about networks since the last call."""
        for found in network_statuses(view):
            yield from self._describe_spec(found)
            yield from self._describe_state(found)
            yield from self._describe_interfaces(view, found)

    def _describe_spec(self, found: NetworkStatus) -> Iterator[ClusterEvent]:
        spec, previous = found.network, self._specs.get(found.network.id)
        self._specs[spec.id] = spec
        data = {"role": spec.role}
        if previous is None:
            yield ClusterEvent("network_added", spec.name, data, {"subnets": ", ".join(spec.prefixes)})
        elif previous.name != spec.name:
            yield ClusterEvent("network_property.name", spec.name, data, {"previous": previous.name})
        elif previous != spec:
            yield ClusterEvent("network_property", spec.name, data)

    def _describe_state(self, found: NetworkStatus) -> Iterator[ClusterEvent]:
        name, previous = found.network.name, self._states.get(found.network.id)
        self._states[found.network.id] = found.state
        if previous is not None and previous != found.state:
            yield ClusterEvent(f"network_state.{found.state}", name, {"state": found.state, "previous": previous})

    def _describe_interfaces(self, view: ClusterView, found: NetworkStatus) -> Iterator[ClusterEvent]:
        for interface in found.interfaces:
            key = (found.network.id, interface.node)
            previous = self._interfaces.get(key)
            self._interfaces[key] = interface.state
            if previous is None or previous == interface.state:
                continue
            name = interface_name(view, found.network, interface)
            data = {"state": interface.state, "previous": previous, "node": interface.node}
            params = {
                "network": found.network.name,
                "nodes": ", ".join(node_label(view, node) for node in interface.unreachable),
            }
            if interface.state == "unreachable" and interface.unreachable:
                yield ClusterEvent("interface_state.unreachable", name, data, params)
            elif interface.adapter is not None and not interface.adapter.has_link:
                yield ClusterEvent("interface_state.no_link", name, data, params)
            else:
                yield ClusterEvent("interface_state", name, data, params)
