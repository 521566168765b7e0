"""Commands that start and stop the instance of a cloned group on one node."""

from __future__ import annotations

from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction, no_change, put, with_audit
from quorate.control.execution.lookup import guard_desired_state, guard_group
from quorate.core.explain.remedies import steps_to_make_nodes_eligible
from quorate.core.placement.choose import placement_violation
from quorate.core.placement.state import PlacementState
from quorate.core.view.clones import instance_health, is_clone_instance
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import format_reason
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.problems import Problem, Refused, error
from quorate.model.resources.clones import instance_id
from quorate.model.resources.workload import GroupIntent, GroupSpec, ResourceSpec, should_group_be_online
from quorate.model.text.formatting import join_names


def start_instance(
    view: ClusterView, group: GroupSpec, node: NodeSpec, context: ChangeContext
) -> Transaction[ChangeResult]:
    """Start a cloned group's instance on one node, and reset the group's failure counts.

    If the whole group is stopped, only this instance starts.
    """
    intent, instance = view.intent(group.id), instance_id(group.id, node.node)
    if node.node not in intent.stopped_on and instance_health(view, instance) == "works":
        return no_change(ChangeResult(id=instance, name=view.group_name(instance), changed=False))
    if instance not in view.groups and (why := placement_violation(view, group, node.node, runs=True)) is not None:
        steps = "; ".join(steps_to_make_nodes_eligible(PlacementState(view), group, [why])) or "remove this cause first"
        reason = format_reason(view, why)
        raise Refused(
            [
                error(
                    "instance_cannot_start", where="group", group=group.name, node=node.name, reason=reason, steps=steps
                )
            ]
        )
    if not should_group_be_online(intent):
        intent = replace(intent, persistent_state=True, stopped_on=tuple(sorted(view.nodes)))
    wanted = replace(
        intent,
        stopped_on=tuple(one for one in intent.stopped_on if one != node.node),
        clear_failures=intent.clear_failures + 1,
        online_requested_at_s=context.at_s,
    )
    return _change(view, group, instance, wanted, context, "online")


def stop_instance(
    view: ClusterView, group: GroupSpec, node: NodeSpec, context: ChangeContext
) -> Transaction[ChangeResult]:
    """Stop a cloned group's instance on one node. Groups that depend on the instance move away first."""
    intent, instance = view.intent(group.id), instance_id(group.id, node.node)
    if node.node in intent.stopped_on or not should_group_be_online(intent):
        return no_change(ChangeResult(id=instance, name=view.group_name(instance), changed=False))
    wanted = replace(intent, stopped_on=tuple(sorted((*intent.stopped_on, node.node))))
    return _change(view, group, instance, wanted, context, "offline")


def _change(
    view: ClusterView, group: GroupSpec, instance: str, intent: GroupIntent, context: ChangeContext, verb: str
) -> Transaction[ChangeResult]:
    guards = (guard_group(view, group.id), guard_desired_state(view, group.id))
    change = Transaction(
        guards, (put(keys.INTENT_GROUP + group.id, intent),), ChangeResult(id=instance, name=view.group_name(instance))
    )
    return with_audit(change, context, verb, "group")


def clone_dependent_problems(view: ClusterView, group: GroupSpec, name: str) -> list[Problem]:
    """Return a problem if a cloned group must not stop, because running groups depend on it.

    `name` is the group or resource that the user asked to stop. It appears in the message.
    """
    names = [
        spec.name
        for spec in view.clone_dependents.values()
        if group.name.casefold() in map(str.casefold, spec.needs_instance_of)
        and should_group_be_online(view.intent(spec.id))
    ]
    if not names:
        return []
    return [error("instances_needed", where="group", group=name, stored=group.name, needing=join_names(sorted(names)))]


def require_single_instance(view: ClusterView, about: GroupSpec | ResourceSpec) -> None:
    """Raise Refused if `about` is a cloned group or a resource of one, rather than an instance on a single node."""
    group = about if isinstance(about, GroupSpec) else view.groups[about.group].record
    if not is_clone_instance(group.id) and (instances := view.assigned_ids(group.id)) and group.is_cloned:
        example = view.group_name(instances[0]) + ("" if about is group else f"/{about.name}")
        raise Refused([error("name_one_instance", where="group", group=group.name, example=example)])
