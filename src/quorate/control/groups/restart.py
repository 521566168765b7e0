"""Commands that restart a group or a resource on its node.

A restart is a single request that the owner executes, so nothing stays offline if the command is interrupted.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping

from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction
from quorate.control.execution.group_state import get_group_assignment, resource_status
from quorate.control.execution.lookup import find_group_or_instance, find_instance_resource, find_or_refuse
from quorate.control.execution.wait import WaitCondition, WaitOutcome
from quorate.control.groups.clone_instances import require_single_instance
from quorate.control.groups.group import start_group, start_on_owner_problems
from quorate.control.groups.maintenance import maintenance_problems
from quorate.control.groups.resource import resource_and_dependents, start_resource
from quorate.control.groups.resource_maintenance import maintenance_without_resources, resource_state_problems
from quorate.control.groups.writes import change_group_intent
from quorate.control.rules.requirements import locked_resource_problems, resource_start_problems
from quorate.core.view.clones import is_clone_instance
from quorate.core.view.cluster_view import ClusterView
from quorate.model.base import replace
from quorate.model.problems import Refused, has_errors
from quorate.model.resources.workload import (
    STOPPED_STATES,
    FailResourceRequest,
    GroupSpec,
    ResourceSpec,
    should_be_online,
)


def restart_group(
    view: ClusterView, name: str, change_context: ChangeContext, *, ignore_locked: bool = False
) -> Transaction[ChangeResult]:
    """Stop all resources of a group and start them again. If none is running, just start the group."""
    spec = find_or_refuse(find_group_or_instance, view, name)
    members = view.resources_of.get(spec.id, {})
    if not any(_is_running(view, one) for one in members.values()):
        return start_group(view, name, change_context, ignore_locked=ignore_locked)
    return _restart(view, spec, members, change_context, ignore_locked=ignore_locked)


def restart_resource(
    view: ClusterView, name: str, change_context: ChangeContext, *, ignore_locked: bool = False
) -> Transaction[ChangeResult]:
    """Restart a resource and its dependents. If it is not running, just start it."""
    spec = find_or_refuse(find_instance_resource, view, name)
    if not _is_running(view, spec) and is_clone_instance(spec.id):
        return start_group(view, spec.group, change_context, ignore_locked=ignore_locked)
    if not _is_running(view, spec):
        return start_resource(view, name, change_context, ignore_locked=ignore_locked)
    return _restart(view, spec, {spec.id: spec}, change_context, ignore_locked=ignore_locked)


def _is_running(view: ClusterView, spec: ResourceSpec) -> bool:
    return should_be_online(spec, view.intent(spec.group)) and resource_status(view, spec).state not in STOPPED_STATES


def _restart(
    view: ClusterView,
    about: GroupSpec | ResourceSpec,
    resources: Mapping[str, ResourceSpec],
    change_context: ChangeContext,
    *,
    ignore_locked: bool,
) -> Transaction[ChangeResult]:
    """Build the restart request. Raises Refused if an affected resource could not start again."""
    require_single_instance(view, about)
    group = about if isinstance(about, GroupSpec) else view.groups[about.group].record
    intent, assignment, members = (
        view.intent(group.id),
        get_group_assignment(view, group.id),
        view.resources_of[group.id],
    )
    running = [one for one in resources.values() if _is_running(view, one)]
    affected = {one.id: one for spec in running for one in resource_and_dependents(spec, members)}
    problems = [*start_on_owner_problems(view, group), *maintenance_problems(view, group, change_context.at_s)]
    problems += resource_state_problems(view, running[0], frozenset({"online", "starting", "stopping"}))
    for one in affected.values():
        problems += resource_start_problems(view, one, change_context.types)
    problems += [] if ignore_locked else locked_resource_problems(view, affected.values())
    if assignment is None or has_errors(problems):
        raise Refused(problems)
    own = change_context.audit_id
    request = FailResourceRequest(id=own, number=assignment.number, author=change_context.author, is_restart=True)
    wanted = replace(
        intent,
        fail={**intent.fail, **{one.id: request for one in running}},
        clear_failures=intent.clear_failures + 1,
        resource_maintenance=maintenance_without_resources(intent, *affected),
    )
    return change_group_intent(view, about, wanted, change_context, "restart", operation=own)


def until_restarted(online: Callable[[str], WaitCondition]) -> Callable[[ClusterView, ChangeResult], WaitCondition]:
    """Return a factory for a wait condition that is met when a restart has finished.

    The callback `online` builds the condition that a given group or resource is online. The wait fails if the group
    moves to another node.
    """

    def until(before: ClusterView, done: ChangeResult) -> WaitCondition:
        is_online = online(done.id)
        group = before.resources[done.id].record.group if done.id in before.resources else done.id
        first = get_group_assignment(before, group)

        def check(view: ClusterView) -> WaitOutcome:
            assignment, members = get_group_assignment(view, group), view.resources_of.get(group, {})
            is_restart = any(request.id == done.operation for request in view.intent(group).fail.values())
            if is_restart and first is not None and assignment is not None and assignment.owner != first.owner:
                return "failed"
            is_waiting = assignment is not None and any(
                (request.id, request.number) == (done.operation, assignment.number)
                and resource in members
                and resource_status(view, members[resource]).fail_request != request.id
                for resource, request in view.intent(group).fail.items()
            )
            return "pending" if is_waiting else is_online(view)

        return check

    return until
