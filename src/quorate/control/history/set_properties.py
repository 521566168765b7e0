"""Set properties of several objects atomically, in one transaction.

The objects are validated in sequence, each against a cluster state that includes the preceding changes. If any object
has a problem, nothing is written, and the problems of all objects are reported.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from quorate.control.cluster import networks
from quorate.control.cluster import properties as cluster
from quorate.control.cluster.alert_receivers import change_receiver
from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction, with_audit
from quorate.control.execution.combine import TransactionBuilder
from quorate.control.execution.lookup import find_object, find_resource
from quorate.control.execution.names import unknown_value_error
from quorate.control.execution.resource_types import TypeCatalogue
from quorate.control.groups import group as groups
from quorate.control.groups import group_sets
from quorate.control.groups import resource_definition as resource_writing
from quorate.control.nodes import properties as node_properties
from quorate.control.planner import change_object, with_properties
from quorate.core.view.cluster_view import ClusterView
from quorate.model.base import replace
from quorate.model.common_properties import RESOURCE_SCHEMA, find_common_property
from quorate.model.kinds import KINDS, KINDS_BY_NAME
from quorate.model.problems import MAX_REPORTED_PROBLEMS, Problem, Refused, error
from quorate.model.resources.node_overrides import override_property_name
from quorate.model.resources.properties import PropertyValue
from quorate.model.resources.resource_type import Manifest
from quorate.model.resources.workload import ResourceSpec
from quorate.schema.alerts import AlertReceiverChange
from quorate.schema.changes import PropertyChange
from quorate.schema.properties import ObjectPropertiesRequest, SetPropertiesRequest
from quorate.schema.resources import ResourceChange

_COMMANDS: Final = {
    "node": node_properties.change_node,
    "group": groups.change_group,
    "set": group_sets.change_group_set_properties,
    "network": networks.change_network,
    "interface": networks.change_interface,
    "type": cluster.change_type,
}


def validate_resource_properties(
    view: ClusterView, types: TypeCatalogue, request: SetPropertiesRequest
) -> dict[str, list[Problem]]:
    """Have the resource types validate the new properties, and return the problems by resource name.

    This can take seconds, so run it in a thread.
    """
    return {
        name: resource_writing.validate_type_properties(types, spec.name, spec.type, given, spec)
        for name, spec, given in resource_property_changes(view, types, request)
    }


def resource_property_changes(
    view: ClusterView, types: TypeCatalogue, request: SetPropertiesRequest
) -> list[tuple[str, ResourceSpec, Mapping[str, PropertyValue]]]:
    """Return (name, spec, new properties) for each resource whose type-specific properties are being set."""
    found = list[tuple[str, ResourceSpec, Mapping[str, PropertyValue]]]()
    unknown = list[Problem]()
    for one in request.objects:
        if len(unknown) >= MAX_REPORTED_PROBLEMS:  # the request will be refused
            break
        spec = find_resource(view, one.name, unknown) if one.kind == "resource" else None
        if spec is not None and (given := _split_resource_properties(view, one, types).properties):
            found.append((one.name, spec, given))
    return found


def set_properties(
    view: ClusterView,
    request: SetPropertiesRequest,
    change_context: ChangeContext,
    *,
    violations: Mapping[str, list[Problem]] | None = None,
) -> Transaction[ChangeResult]:
    """Set properties of several objects atomically. Raises Refused with the problems of all objects.

    `violations` holds the problems that the resource types have already found, by resource name.
    """
    problems: list[Problem] = []
    warnings: list[Problem] = []
    found = violations or {}
    if not request.objects:
        problems.append(error("no_object_given", where="objects"))
    combined, refusals = TransactionBuilder(view), 0
    for one in request.objects:
        if refusals >= MAX_REPORTED_PROBLEMS:  # each unknown name costs a search for a similar one
            problems.append(error("more_problems", more="perhaps more problems"))
            break
        try:
            change = _change(combined.view, one, change_context, found.get(one.name, []))
        except Refused as refused:
            refusals += 1
            problems += [_prefixed(problem, one) for problem in refused.problems]
        else:
            warnings += [_prefixed(problem, one) for problem in change.result.warnings]
            combined.add(change)
    if problems:
        raise Refused(list(dict.fromkeys(problems)))
    names = ", ".join(dict.fromkeys(_title(one) for one in request.objects))
    done = ChangeResult(
        id=change_context.id, name=names, changed=bool(combined.writes), warnings=tuple(dict.fromkeys(warnings))
    )
    made = combined.build(done)
    if not combined.writes:
        return replace(made, guards=())
    detail = "; ".join(
        f"{_title(one)}: "
        f"{', '.join(f'{n}={v}' for n, v in sorted(_masked_properties(view, one, change_context).items()))}"
        for one in request.objects
    )
    return with_audit(made, change_context, "set", "several", detail)


def _change(
    view: ClusterView, one: ObjectPropertiesRequest, change_context: ChangeContext, violations: list[Problem]
) -> Transaction[ChangeResult]:
    request = PropertyChange(properties=one.properties)
    if one.kind == "cluster":
        return cluster.change_cluster(view, request, change_context)
    if one.kind == "resource":
        change = _split_resource_properties(view, one, change_context.types)
        return resource_writing.change_resource(view, one.name, change, change_context, violations=violations)
    if one.kind == "alert_receiver":
        return change_receiver(view, one.name, AlertReceiverChange(properties=one.properties), change_context)
    if one.kind in _COMMANDS:
        return _COMMANDS[one.kind](view, one.name, request, change_context)
    if one.kind not in (known := {"interface", *(kind.name for kind in KINDS if kind.properties)}):
        raise Refused([unknown_value_error("class", one.kind, known, "kind")])
    spec, problems = find_object(view, KINDS_BY_NAME[one.kind], one.name), list[Problem]()
    changed = with_properties(spec, one.properties, problems)
    return change_object(view, spec, changed, change_context, "set", problems=problems)


def _split_resource_properties(view: ClusterView, one: ObjectPropertiesRequest, types: TypeCatalogue) -> ResourceChange:
    """Split the requested properties into common and type-specific ones. A name in both counts as common."""
    manifest = _manifest(view, one, types)

    def private(name: str) -> bool:
        common = find_common_property(RESOURCE_SCHEMA.settable, name) is not None
        return manifest is not None and manifest.find(override_property_name(name)) is not None and not common

    return ResourceChange(
        properties={name: value for name, value in one.properties.items() if private(name)},
        common={name: value for name, value in one.properties.items() if not private(name)},
    )


def _masked_properties(
    view: ClusterView, one: ObjectPropertiesRequest, change_context: ChangeContext
) -> dict[str, PropertyValue]:
    manifest = _manifest(view, one, change_context.types) if one.kind == "resource" else None
    secrets = {n for n in one.properties if manifest is not None and (d := manifest.find(n)) is not None and d.secret}
    return {name: "(set)" if name in secrets else value for name, value in one.properties.items()}


def _manifest(view: ClusterView, one: ObjectPropertiesRequest, types: TypeCatalogue) -> Manifest | None:
    spec = find_resource(view, one.name, [])
    manifest = types.find(spec.type) if spec is not None else None
    return manifest.with_secrets(spec.secrets) if spec is not None and manifest is not None else None


def _title(one: ObjectPropertiesRequest) -> str:
    return f"{one.kind}/{one.name}" if one.name else one.kind


def _prefixed(problem: Problem, one: ObjectPropertiesRequest) -> Problem:
    return replace(problem, where=f"{_title(one)}.{problem.where}" if problem.where else _title(one))
