"""Determine the health of a cloned group's instances, and where dependent groups can run."""

from __future__ import annotations

from typing import Literal

from quorate.core.view.cluster_view import ClusterView
from quorate.model.resources.clones import INSTANCE_SEPARATOR, instance_id, instance_node, strip_instance_suffix
from quorate.model.resources.workload import GroupSpec, Reason, should_be_online, should_group_be_online

InstanceHealth = Literal["works", "starts", "failed", "absent"]
"""Health of a clone instance: `starts` includes restarts, and `failed` means that no restart is left.

`absent` means not running, stopping, or not taking traffic because a node check has failed."""


def instance_health(view: ClusterView, instance: str) -> InstanceHealth:
    """Return the health of a clone instance, from its node's status."""
    known, intent = view.assignments.get(instance), view.intent(instance)
    if known is None or not view.owner_is_up(known.record):
        return "absent"
    if known.record.phase != "run":
        return "failed" if known.record.cause == "resource_failed" else "absent"
    members = view.resources_of.get(instance, {}).values()
    counting = [spec for spec in members if spec.critical] or list(members)
    if not counting or not all(should_be_online(spec, intent) for spec in counting):
        return "absent"
    status = view.group_status(known.record)
    if status is None or any(spec.id not in status.resources for spec in counting):
        return "starts"
    reports = (status.resources[spec.id] for spec in counting)
    down = [one for one in reports if one.working_state != "online" and not one.is_spare]
    if not down:
        return "works"
    is_lasting = status.gives_up is not None or any(
        one.exhausted or one.retries or one.state == "unable_to_stop" for one in down
    )
    if is_lasting and status.clear_failures == intent.clear_failures:
        return "failed"
    return "absent" if any(one.awaits_node_check for one in down) else "starts"


def healthy_instance_nodes(view: ClusterView, group: str) -> list[int]:
    """Return the nodes on which the cloned group has a healthy instance."""
    return sorted(
        node for node, instance in view.instances.get(group, {}).items() if instance_health(view, instance) == "works"
    )


def clone_dependency_obstacle(view: ClusterView, group: GroupSpec, node: int) -> Reason | None:
    """Return why `group` cannot run on `node` for lack of a healthy clone instance, or None.

    If several required instances are unhealthy, report a failed, stopped or absent one rather than a starting one.
    """
    found = (_obstacle(view, name, node) for name in group.needs_instance_of)
    return min(filter(None, found), key=lambda why: why.code == "copy_starts", default=None)


def _obstacle(view: ClusterView, name: str, node: int) -> Reason | None:
    needed = view.cloned_groups.get(name.casefold())
    intent = view.intent(needed.id) if needed is not None else None
    if needed is None or intent is None or not should_group_be_online(intent) or node in intent.stopped_on:
        return Reason(code="copy_stopped", node=node, subject=name)
    health = instance_health(view, instance_id(needed.id, node))
    code = "copy_starts" if health == "starts" else "copy_failed" if health == "failed" else "copy_absent"
    return None if health == "works" else Reason(code=code, node=node, subject=needed.name)


def nodes_with_required_instances(view: ClusterView, group: GroupSpec) -> frozenset[int]:
    """Return the nodes that have healthy instances of all clones that `group` depends on.

    An instance that is still starting counts as healthy on the group's current owner. If no node has healthy instances
    yet, as after a cold start, starting instances count on every node.
    """
    found = {node: clone_dependency_obstacle(view, group, node) for node in view.authority.up()}
    working = {node for node, why in found.items() if why is None}
    known = view.assignments.get(group.id)
    waiting = found.keys() & {known.record.owner if known is not None else 0} if working else found.keys()
    return frozenset(working | {node for node in waiting if _is_coming(view, found[node])})


def _is_coming(view: ClusterView, why: Reason | None) -> bool:
    if why is None or why.code != "copy_absent":
        return why is not None and why.code == "copy_starts"
    needed = view.cloned_groups[why.subject.casefold()]
    known = view.assignments.get(instance_id(needed.id, why.node))
    return needed.instances >= len(view.nodes) and (known is None or not view.owner_is_up(known.record))


def dependent_group_names(view: ClusterView, instance: str) -> list[str]:
    """Return the names of the groups that depend on this clone instance and may still run on its node."""
    name, node = view.groups[strip_instance_suffix(instance)].record.name.casefold(), instance_node(instance)
    found = []
    for spec in view.clone_dependents.values():
        own = instance_id(spec.id, node) if spec.is_cloned else spec.id
        known = view.assignments.get(own)
        if known is None or known.record.owner != node or name not in map(str.casefold, spec.needs_instance_of):
            continue
        status = view.group_status(known.record)
        if should_group_be_online(view.intent(own)) and not (status is not None and status.stopped):
            found.append(spec.name)
    return sorted(found)


def is_clone_instance(group_or_resource: str) -> bool:
    """Return True if this id or name belongs to a clone instance, or to one of its resources."""
    return INSTANCE_SEPARATOR in group_or_resource
