"""Check the preconditions for creating, starting or stopping a resource.

A resource needs valid properties, and the dependencies that its type requires. Some types allow only one resource. A
type can also lock a running resource, which blocks stops and moves.
"""

from __future__ import annotations

from collections.abc import Iterable

from quorate.control.execution.group_state import display_status
from quorate.control.execution.resource_types import TypeCatalogue
from quorate.control.execution.secret_values import command_to_set_secret, describe_secret
from quorate.control.rules.exclusive_values import exclusive_properties, taken_value_problems
from quorate.core.eligibility.missing_types import is_type_on_any_node
from quorate.core.view.cluster_view import ClusterView
from quorate.model.problems import Problem, error
from quorate.model.resources.dependency import referenced_resources
from quorate.model.resources.resource_type import Manifest, RequiredDependency, TypeCharacteristic, check_properties
from quorate.model.resources.workload import ResourceSpec, should_be_online


def resource_start_problems(view: ClusterView, resource: ResourceSpec, types: TypeCatalogue) -> list[Problem]:
    """Return the problems that prevent a resource from starting, such as invalid properties or missing secrets."""
    manifest, where = types.find(resource.type), f"resource.{view.resource_name(resource)}"
    if manifest is None and is_type_on_any_node(view, resource.type):
        return []  # the owner checks the resource when it starts it
    if manifest is None:
        return [
            error(
                "type_not_installed", where=f"{where}.type", resource=view.resource_name(resource), type=resource.type
            )
        ]
    found = list(check_properties(manifest, resource.properties, where, resource.secrets))
    found += plaintext_secret_problems(manifest, resource, view.resource_name(resource))
    for name, secret in resource.secrets.items():
        if secret.missing:
            about, command = describe_secret(resource, name), command_to_set_secret(view, resource, name)
            found.append(error("secret_missing", where=f"{where}.{name}", secret=about, command=command))
    if not should_be_online(resource, view.intent(resource.group)):  # an older conflict must not block a repair
        for one in exclusive_properties(manifest, resource):
            found += taken_value_problems(view, resource, one, f"{where}.{one.name}")
    for required in manifest.required_dependencies:
        if not any(_meets(view, provider, required, types) for provider in referenced_resources(resource.depends_on)):
            found.append(
                error(
                    "required_dependency_missing",
                    where=f"{where}.depends_on",
                    resource=view.resource_name(resource),
                    needed=_describe_requirement(required),
                )
            )
    return found


def plaintext_secret_problems(manifest: Manifest, resource: ResourceSpec, shown: str) -> list[Problem]:
    """Return an error for every secret that is stored as an ordinary plaintext property, which everybody can read."""
    clear = [name for name in resource.properties if (found := manifest.find(name)) is not None and found.secret]
    return [error("secret_in_clear", where=f"properties.{name}", resource=shown, property=name) for name in clear]


def _meets(view: ClusterView, provider: str, required: RequiredDependency, types: TypeCatalogue) -> bool:
    known = view.resources.get(provider)
    manifest = types.find(known.record.type) if known else None
    if manifest is None:
        return False
    return manifest.name in required.type_names or (
        required.resource_class is not None and manifest.resource_class is required.resource_class
    )


def _describe_requirement(required: RequiredDependency) -> str:
    if required.type_names:
        return f"type {' or '.join(required.type_names)}"
    kind = required.resource_class.name.lower() if required.resource_class is not None else "any"
    return f"class {kind}"


def singleton_problems(view: ClusterView, group: str, manifest: Manifest, *, without: str = "") -> list[Problem]:
    """Return a problem if the type allows only one resource per cluster or per group, and one already exists.

    `without` is the id of a resource to ignore.
    """
    others = [
        known.record
        for known in view.stored_resources.values()
        if known.record.type == manifest.name and known.record.id != without
    ]
    in_group = [resource for resource in others if resource.group == group]
    if manifest.has(TypeCharacteristic.SINGLE_CLUSTER_INSTANCE) and others:
        scope, first = "cluster", others[0]
    elif manifest.has(TypeCharacteristic.SINGLE_GROUP_INSTANCE) and in_group:
        scope, first = "group", in_group[0]
    elif manifest.is_replicated and (
        other := next(
            (r for r in view.resources_of.get(group, {}).values() if r.is_replicated and r.id != without), None
        )
    ):
        return [error("second_replicated_resource", where="type", resource=view.full_name(other))]
    else:
        return []
    return [error("single_instance", where="type", scope=scope, type=manifest.name, resource=view.full_name(first))]


def required_dependency_names(manifest: Manifest) -> tuple[tuple[str, ...], tuple[str, ...]]:
    """Return the resource types and resource classes (such as storage) that resources of this type must depend on."""
    wanted = manifest.required_dependencies
    types = tuple(" or ".join(one.type_names) for one in wanted if one.type_names)
    return types, tuple(one.resource_class.name.lower() for one in wanted if one.resource_class is not None)


def locked_resource_problems(view: ClusterView, resources: Iterable[ResourceSpec]) -> list[Problem]:
    """Return a problem for each resource that its resource type has locked against stops and moves."""
    return [
        error(
            "resource_locked",
            where=f"resource.{view.resource_name(resource)}",
            override="--ignore-locked",
            resource=view.resource_name(resource),
            reason=reason,
        )
        for resource in resources
        if (reason := display_status(view, resource).flags.locked)
    ]


def group_locked_problems(view: ClusterView, group: str) -> list[Problem]:
    """Return a problem for each resource of a group that its resource type has locked against stops and moves."""
    return locked_resource_problems(view, view.resources_of.get(group, {}).values())
