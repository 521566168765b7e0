"""Show which resource types are installed on this node, and what properties they have."""

from __future__ import annotations

from quorate.control.execution.names import unknown_name_error, unusable_type_error
from quorate.control.execution.resource_types import TypeCatalogue
from quorate.core.eligibility.missing_types import resource_types_report, type_version_skew
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model.problems import Problem, Refused, warning
from quorate.model.resources.properties import PropertyDefinition
from quorate.schema.resource_types import TypeList, TypePropertyView, TypeView


def type_version_warnings(view: ClusterView, text: str = "") -> list[Problem]:
    """Return a warning for each resource type whose version differs between nodes. `text` filters by name."""
    return [
        warning("type_versions_differ", where=f"type.{name}", type=name, versions=versions)
        for name, versions in type_version_skew(view).items()
        if text.casefold() in name.casefold()
    ]


def unusable_type_warnings(view: ClusterView, name: str) -> list[Problem]:
    """Return a warning for each live node that cannot use a custom resource type's registered version."""
    known, reports = (
        view.registered_types.get(name),
        {node: resource_types_report(view, node) for node in view.authority.up()},
    )
    return [
        warning("type_unusable_there", where=f"type.{name}", node=node_name(view, node), type=name, reason=reason)
        for node, report in sorted(reports.items())
        if known and report.received.get(name) == known.record.version and (reason := report.unusable.get(name))
    ]


def list_types(view: ClusterView, types: TypeCatalogue, text: str) -> TypeList:
    """Return the installed resource types whose names contain `text`.

    If `text` is empty, systemd units and OCF agents are not listed individually, but as one name pattern each.
    """
    names = types.search(text) if text else types.names()
    registered = {
        name: known.record.version
        for name, known in sorted(view.registered_types.items())
        if text.casefold() in name.casefold()
    }
    problems = type_version_warnings(view, text) + [
        one for name in registered for one in unusable_type_warnings(view, name)
    ]
    return TypeList(types=tuple(dict.fromkeys((*names, *registered))), registered=registered, problems=tuple(problems))


def show_type(view: ClusterView, types: TypeCatalogue, name: str) -> TypeView:
    """Return the description and the properties of an installed type. Raises Refused if this node cannot use it.

    A name such as `module:Class` is refused, because a read-only request must not run any Python code.
    """
    installed = types.search("")
    manifest = types.find(name) if ":" not in name or name in installed else None
    if manifest is None and name in installed:
        raise Refused([unusable_type_error(types, name, "name")])
    if manifest is None:
        raise Refused([unknown_name_error("resource type", name, installed, "name")])
    return TypeView(
        name=manifest.name,
        description=manifest.description,
        required_proof=manifest.required_proof,
        properties=tuple(map(_property_view, manifest.properties)),
        version=manifest.code_version,
        is_registered=manifest.is_registered,
        problems=(
            *(one for one in type_version_warnings(view) if one.where == f"type.{name}"),
            *unusable_type_warnings(view, name),
        ),
    )


def _property_view(definition: PropertyDefinition) -> TypePropertyView:
    return TypePropertyView(
        name=definition.name,
        description=definition.words,
        kind=definition.kind.value,
        required=definition.required and definition.only_with is None,
        default=definition.default,
        choices=definition.choices,
        unit=definition.unit,
        secret=definition.secret,
        reference_alias=definition.reference_alias,
    )
