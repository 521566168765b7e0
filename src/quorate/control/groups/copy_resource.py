"""Copy a resource with its properties, possible owners and dependencies.

The resources that the original depends on are copied too, either on request or if the copy goes to another group. All
copies are validated like new resources, and created in one transaction. They stay offline, so that the administrator
can first change addresses and directories that the originals use.
"""

from __future__ import annotations

from graphlib import TopologicalSorter
from uuid import UUID, uuid5

from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction, put, with_audit
from quorate.control.execution.combine import TransactionBuilder
from quorate.control.execution.lookup import find_group, find_resource, guard_desired_state
from quorate.control.execution.per_node_properties import with_canonical_node_names, with_node_names
from quorate.control.execution.resource_types import TypeCatalogue
from quorate.control.execution.secret_values import decrypt_resource_secrets
from quorate.control.groups.resource_definition import create_resource
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.common_properties import RESOURCE_PROPERTIES, to_property_values
from quorate.model.problems import Problem, Refused, error
from quorate.model.resources.dependency import format_dependency, referenced_resources, transitive_closure
from quorate.model.resources.properties import PropertyValue
from quorate.model.resources.resource_type import parse_type_properties
from quorate.model.resources.workload import ResourceSpec
from quorate.schema.resources import CopyRequest, NewResource


def copy_resource(
    view: ClusterView, name: str, request: CopyRequest, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Copy a resource. Raises Refused with all problems.

    The resources that it depends on are copied too, either on request or if the copy goes to another group.
    """
    problems: list[Problem] = []
    spec = find_resource(view, name, problems)
    group = find_group(view, request.group, problems) if request.group else None
    if spec is None or (request.group and group is None):
        raise Refused(problems)
    target = group.id if group is not None else spec.group
    members = view.resources_of.get(spec.group, {})
    copied_providers = (
        _dependencies_in_order(spec, members) if request.with_dependencies or target != spec.group else []
    )
    problems += _name_problems(request, copied_providers)
    made = {one.id: str(uuid5(UUID(change_context.id), one.id)) for one in copied_providers} | {
        spec.id: change_context.id
    }
    combined = TransactionBuilder(view)
    taken = {request.name.casefold(), *(one.name.casefold() for one in view.resources_of.get(target, {}).values())}
    warnings = list[Problem]()
    for one in (*copied_providers, spec):
        usual = f"{request.name}-{one.name}" if one.name.casefold() in taken else one.name
        new_name = request.name if one is spec else request.names.get(one.name, usual)
        given = _with_canonical_names(change_context.types, spec, request.properties) if one is spec else {}
        resource_context = replace(change_context, id=made[one.id])
        try:
            change = create_resource(
                combined.view,
                _new_resource(
                    view,
                    one,
                    new_name,
                    target,
                    {**decrypt_resource_secrets(view, one, change_context), **given},
                    made,
                    spec.group,
                ),
                resource_context,
                stays_offline=True,
            )
            combined.add(change)
            warnings += change.result.warnings
        except Refused as refused:
            problems += [problem for problem in refused.problems if problem not in problems]
            if one is not spec:
                break  # without this copy, the copies that depend on it could not be created either
    if problems:
        raise Refused(problems)
    _keep_offline(combined, view, target, list(made.values()))
    shown = combined.view.resource_name(combined.view.resources[change_context.id].record)
    change = combined.build(ChangeResult(id=change_context.id, name=shown, warnings=tuple(dict.fromkeys(warnings))))
    with_it = f", with {', '.join(one.name for one in copied_providers)}" if copied_providers else ""
    return with_audit(change, change_context, "copy", "resource", f"of {combined.view.resource_name(spec)}{with_it}")


def _with_canonical_names(
    types: TypeCatalogue, spec: ResourceSpec, given: dict[str, PropertyValue]
) -> dict[str, PropertyValue]:
    manifest = types.find(spec.type)
    given = parse_type_properties(manifest, given) if manifest is not None else given
    return {manifest.key_of(name) if manifest is not None else name: value for name, value in given.items()}


def _dependencies_in_order(spec: ResourceSpec, members: dict[str, ResourceSpec]) -> list[ResourceSpec]:
    needs = {own: [at for at in referenced_resources(one.depends_on) if at in members] for own, one in members.items()}
    copied = transitive_closure(spec.id, needs.__getitem__) - {spec.id}
    return [members[own] for own in TopologicalSorter(needs).static_order() if own in copied]


def _name_problems(request: CopyRequest, copied_providers: list[ResourceSpec]) -> list[Problem]:
    known = sorted(one.name for one in copied_providers)
    copied = ", ".join(known) or "none"
    return [
        error("not_copied", where="names", resource=name, copied=copied) for name in request.names if name not in known
    ]


def _new_resource(
    view: ClusterView,
    one: ResourceSpec,
    new_name: str,
    target: str,
    given: dict[str, PropertyValue],
    made: dict[str, str],
    previous: str,
) -> NewResource:
    is_same_group = target == previous
    kept = [[made.get(other, other) for other in part if is_same_group or other in made] for part in one.depends_on]
    order = (other for other in one.starts_after if is_same_group or other in made)
    return NewResource(
        name=new_name,
        group=target,
        type=one.type,
        properties=with_node_names(view, one.properties) | with_canonical_node_names(view, given, []),
        secrets=tuple(one.secrets),
        common=to_property_values(one, tuple(d for d in RESOURCE_PROPERTIES if d.name != "managed_by")),
        depends_on=format_dependency(tuple(tuple(part) for part in kept if part)),
        possible_owners=tuple(node_name(view, node) for node in one.possible_owners),
        starts_after=tuple(made.get(other, other) for other in order),
    )


def _keep_offline(combined: TransactionBuilder, view: ClusterView, target: str, made: list[str]) -> None:
    """Keep the copies offline. In a group that should be online, a new resource would start immediately."""
    intent = view.intent(target)
    if intent.persistent_state:
        states = {**intent.own_states, **dict.fromkeys(made, False)}
        written = put(keys.INTENT_GROUP + target, replace(intent, own_states=states))
        guards = (guard_desired_state(view, target),)
        combined.add(Transaction(guards, (written,), ChangeResult(id=target, name="")))
