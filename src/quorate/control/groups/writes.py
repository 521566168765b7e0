"""Build the transactions that write the desired state of a group or node.

These transactions use optimistic concurrency control. If a record that the placement checks have read changes, the
transaction fails and the command retries. Otherwise two concurrent group starts could together violate an anti-affinity
or capacity rule.
"""

from __future__ import annotations

from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction, put, with_audit
from quorate.control.execution.lookup import guard_desired_state, guard_group
from quorate.core.failover.unreadable import restored_assignment, unreadable_assignments, unreported_owners
from quorate.core.placement.filters import incompatible_groups
from quorate.core.placement.state import PlacementState
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.nodes import NodeIntent, NodeSpec
from quorate.model.problems import Problem, Refused, error
from quorate.model.records import Delete, Guard, Put, Write, unchanged_guard
from quorate.model.resources.clones import instance_node, strip_instance_suffix
from quorate.model.resources.workload import GroupIntent, GroupSpec, ResourceSpec


def change_group_intent(
    view: ClusterView,
    about: GroupSpec | ResourceSpec,
    intent: GroupIntent,
    change_context: ChangeContext,
    verb: str,
    *,
    operation: str = "",
    left: int = 0,
    detail: str = "",
) -> Transaction[ChangeResult]:
    """Build the transaction that writes a group's desired state (`intent`) and an audit record.

    `about` is the group or resource that the command targets. `left` is the number of a node to move away from.
    """
    group, kind = (about.id, "group") if isinstance(about, GroupSpec) else (about.group, "resource")
    name = about.name if isinstance(about, GroupSpec) else view.resource_name(about)
    other_guards = _anti_affinity_guards(view, view.groups[group].record) if verb == "online" else ()
    other_writes: tuple[Write, ...] = ()
    if verb == "online" and view.groups[group].record.demand:
        # Any assignment, and any other such start, could take the same capacity. They all rewrite this key.
        other_guards += (unchanged_guard(keys.ASSIGNMENT_WRITE_GUARD, view.last_assigned),)
        other_writes = (Put(keys.ASSIGNMENT_WRITE_GUARD, b"{}"),)
    for own in unreadable_assignments(view, group) if verb in {"online", "offline"} and kind == "group" else ():
        key, restored = keys.ASSIGNMENT + own, restored_assignment(view, own, change_context.at_s)
        if lost := unreported_owners(view, own, restored):
            raise Refused([error("last_owner_unknown", group=name, node=node_name(view, node)) for node in lost])
        reports = (
            unchanged_guard(keys.group_status_key(node, own), view.facts.get((node, own))) for node in view.nodes
        )
        other_guards += (unchanged_guard(key, view.assignments.get(own)), *reports)
        other_writes += (put(key, restored) if restored is not None else Delete(key),)
    if instance_node(group):  # only these requests can be about a single instance
        stored = view.intent(strip_instance_suffix(group))
        others = {
            own: one for own, one in stored.resource_maintenance.items() if instance_node(own) != instance_node(group)
        }
        intent = replace(
            stored,
            fail={**stored.fail, **intent.fail},
            resource_maintenance={**others, **intent.resource_maintenance},
            clear_failures=intent.clear_failures,
        )
    change = Transaction(
        guards=(guard_group(view, group), guard_desired_state(view, group), *other_guards),
        writes=(put(keys.INTENT_GROUP + strip_instance_suffix(group), intent), *other_writes),
        result=ChangeResult(id=about.id, name=name, operation=operation, left=left),
    )
    return with_audit(change, change_context, verb, kind, detail)


def change_node_intent(
    view: ClusterView,
    node: NodeSpec,
    intent: NodeIntent,
    change_context: ChangeContext,
    verb: str,
    *,
    operation: str = "",
    detail: str = "",
    warnings: tuple[Problem, ...] = (),
    guards: tuple[Guard, ...] = (),
) -> Transaction[ChangeResult]:
    """Build the transaction that writes a node's desired state (`intent`) and an audit record."""
    change = Transaction(
        guards=(guard_node_intent(view, node.node), *guards),
        writes=(put(f"{keys.INTENT_NODE}{node.node}", intent),),
        result=ChangeResult(id=str(node.node), name=node.name, operation=operation, warnings=warnings),
    )
    return with_audit(change, change_context, verb, "node", detail)


def guard_node_intent(view: ClusterView, node: int) -> Guard:
    """Return a transaction guard that fails if the node's intent (its desired-state record) has changed."""
    known = view.node_intents.get(node)
    return unchanged_guard(f"{keys.INTENT_NODE}{node}", known)


def _anti_affinity_guards(view: ClusterView, spec: GroupSpec) -> tuple[Guard, ...]:
    """Return guards that fail a transaction if the inputs of the anti-affinity check change."""
    known = view.assignments.get(spec.id)
    if not spec.anti_affinity_class_names:
        return ()
    found = [unchanged_guard(keys.ASSIGNMENT + spec.id, known)]
    others = incompatible_groups(PlacementState(view), spec) if known is not None else ()
    for other in dict.fromkeys(one for one in others if one != spec.id):
        assignment, intent = view.assignments.get(other), view.intents.get(other)
        found.append(unchanged_guard(keys.ASSIGNMENT + other, assignment))
        found.append(unchanged_guard(keys.INTENT_GROUP + strip_instance_suffix(other), intent))
    return tuple(found)
