"""Let administrators call the `control` verbs of custom resource types (decision 0411)."""

from __future__ import annotations

from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction, with_audit
from quorate.control.execution.context import Context
from quorate.control.execution.executor import execute
from quorate.control.execution.group_state import get_group_assignment
from quorate.control.execution.lookup import find_instance_resource, find_or_refuse
from quorate.control.execution.names import name_problems, unusable_type_error
from quorate.control.execution.resource_types import TypeCatalogue, retry_with_types_loaded
from quorate.control.groups.clone_instances import require_single_instance
from quorate.control.groups.resource_maintenance import resource_state_problems
from quorate.core.view.cluster_view import ClusterView
from quorate.model.problems import Refused, error
from quorate.model.resources.workload import ResourceSpec
from quorate.schema.resources import ControlVerbRequest, ControlVerbResult


async def find_control_target(context: Context, name: str) -> tuple[ResourceSpec, int]:
    """Return a resource whose verbs may be called, and the number of the node that runs it. May raise Refused."""

    async def find() -> tuple[ResourceSpec, int]:
        return _target(context.view, context.types, name)

    return await retry_with_types_loaded(context.types, find)


def _target(view: ClusterView, types: TypeCatalogue, name: str) -> tuple[ResourceSpec, int]:
    spec = find_or_refuse(find_instance_resource, view, name)
    require_single_instance(view, spec)
    problems = resource_state_problems(view, spec, frozenset({"online"}))
    if (manifest := types.find(spec.type)) is None:
        problems.append(unusable_type_error(types, spec.type, "resource"))
    elif not manifest.code_version:  # the verbs of built-in types rely on the checks of their own commands
        problems.append(error("control_of_built_in_type", where="resource", type=spec.type))
    if (assignment := get_group_assignment(view, spec.group)) is None or problems:
        raise Refused(problems)
    return spec, assignment.owner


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
