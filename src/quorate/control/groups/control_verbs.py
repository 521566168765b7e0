"""Calls a `control` verb of a resource on its node: one of a custom type, or a unit's reload."""

from __future__ import annotations

from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction, with_audit
from quorate.control.execution.context import Context
from quorate.control.execution.executor import execute
from quorate.control.execution.group_state import get_group_assignment, resource_status
from quorate.control.execution.lookup import find_instance_resource, find_or_refuse
from quorate.control.execution.names import name_problems, unusable_type_error
from quorate.control.execution.resource_types import TypeCatalogue, retry_with_types_loaded
from quorate.control.execution.wait import WaitOutcome, wait_for
from quorate.control.groups.clone_instances import require_single_instance
from quorate.control.groups.resource_maintenance import resource_state_problems
from quorate.core.failover.moves import STABILITY_PERIOD_S
from quorate.core.view.cluster_view import ClusterView
from quorate.model.problems import Problem, Refused, error
from quorate.model.resources.units import RELOAD_VERB, SYSTEMD_TYPE_PREFIX
from quorate.model.resources.workload import ResourceSpec, ResourceStatus
from quorate.schema.resources import ControlVerbRequest, ControlVerbResult


async def find_control_target(context: Context, name: str) -> tuple[ResourceSpec, int]:
    """Return a resource whose verbs may be called, and the number of the node that runs it. May raise Refused."""

    async def find() -> tuple[ResourceSpec, int]:
        return _target(context.view, context.types, name)

    return await retry_with_types_loaded(context.types, find)


def _target(view: ClusterView, types: TypeCatalogue, name: str) -> tuple[ResourceSpec, int]:
    spec, problems = find_or_refuse(find_instance_resource, view, name), list[Problem]()
    if (manifest := types.find(spec.type)) is None:
        problems.append(unusable_type_error(types, spec.type, "resource"))
    elif not manifest.code_version:  # the verbs of built-in types rely on the checks of their own commands
        problems.append(error("control_of_built_in_type", where="resource", type=spec.type))
    return spec, _owner_if_online(view, spec, problems)


def find_reload_target(view: ClusterView, name: str) -> tuple[ResourceSpec, int]:
    """Return an online systemd unit, and the number of the node that runs it. May raise Refused."""
    spec = find_or_refuse(find_instance_resource, view, name)
    wrong = error("reload_needs_unit", where="resource", resource=view.resource_name(spec), type=spec.type)
    return spec, _owner_if_online(view, spec, [] if spec.type.startswith(SYSTEMD_TYPE_PREFIX) else [wrong])


def _owner_if_online(view: ClusterView, spec: ResourceSpec, others: list[Problem]) -> int:
    require_single_instance(view, spec)
    problems = [*resource_state_problems(view, spec, frozenset({"online"})), *others]
    if (assignment := get_group_assignment(view, spec.group)) is None or problems:
        raise Refused(problems)
    return assignment.owner


def record_reload(view: ClusterView, name: str, change_context: ChangeContext) -> Transaction[ChangeResult]:
    """Record the reload of a unit in the history. May raise Refused."""
    spec, _ = find_reload_target(view, name)
    done = ChangeResult(id=spec.id, name=view.resource_name(spec))
    return with_audit(Transaction((), (), done), change_context, RELOAD_VERB, "resource")


async def reload_and_watch(context: Context, resource: str) -> str:
    """Reload a unit on this node, and return why that has failed, or "". Many programs exit only after the signal."""

    def status(view: ClusterView) -> ResourceStatus:
        return (
            resource_status(view, view.resources[resource].record)
            if resource in view.resources
            else ResourceStatus(state="offline")
        )

    before = status(context.view)
    if problem := (await context.control(resource, RELOAD_VERB, None)).problem:
        return problem

    def has_changed(view: ClusterView) -> WaitOutcome:
        return (
            "pending"
            if (status(view).state, status(view).changed_at_s) == ("online", before.changed_at_s)
            else "failed"
        )

    if await wait_for(context, has_changed, STABILITY_PERIOD_S) == "pending":
        return ""
    return f"it did not stay online: {status(context.view).last_failure or 'it was stopped'}"


async def call_control_verb(
    context: Context, name: str, request: ControlVerbRequest, change_context: ChangeContext
) -> ControlVerbResult:
    """Record the call in the history, and then call the verb of a resource on this node. May raise Refused.

    The record comes first, because a verb that fails or times out can still have had an effect.
    """

    def record(view: ClusterView, change_context: ChangeContext) -> Transaction[ChangeResult]:
        if problems := name_problems(request.verb, "verb"):
            raise Refused(problems)
        spec, owner = _target(view, change_context.types, name)
        done = ChangeResult(id=spec.id, name=view.resource_name(spec))
        if owner != context.node:
            raise Refused([error("resource_leaves_node", where="resource", resource=view.resource_name(spec))])
        return with_audit(Transaction((), (), done), change_context, "control", "resource", request.verb)

    done = await execute(context, record, change_context)
    response, shown = await context.control(done.id, request.verb, request.body), done.name
    if response.problem:
        raise Refused([error("control_failed", verb=request.verb, resource=shown, why=response.problem)])
    return ControlVerbResult(resource=shown, verb=request.verb, result=response.body)
