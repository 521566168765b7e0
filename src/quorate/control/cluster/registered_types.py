"""Commands that register, replace and unregister custom resource types (RT-01, RT-02, decision 0231).

A type's code is kept in the store. On each node, `node.tasks.type_reports` copies the code into a file.
"""

from __future__ import annotations

from collections.abc import Iterator

from quorate.control.execution.change import (
    ChangeContext,
    ChangeResult,
    Transaction,
    delete,
    no_change,
    put,
    with_audit,
)
from quorate.control.execution.names import name_in_use_error, unknown_name_error
from quorate.control.execution.resource_types import TypeCatalogue
from quorate.control.execution.wait import WaitCondition, WaitOutcome
from quorate.control.groups.resource_definition import validate_resource_spec, with_manifest_fields
from quorate.core.eligibility.missing_types import resource_types_report
from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.problems import Problem, Refused, Severity, error, has_errors, quote_name, warning
from quorate.model.records import unchanged_guard
from quorate.model.resources.registered_type import (
    MAX_REGISTERED_TYPES,
    MAX_TYPE_CODE_BYTES,
    TYPE_NAME_PATTERN,
    RegisteredType,
)
from quorate.model.resources.resource_type import Manifest
from quorate.model.resources.workload import ResourceSpec
from quorate.schema.resource_types import RegisterTypeRequest


def register_type(
    view: ClusterView, name: str, request: RegisterTypeRequest, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Register a resource type for all nodes, or replace its code."""
    record, known = RegisteredType(name=name, code=request.code), view.registered_types.get(name)
    if known is not None and known.record == record:
        return no_change(ChangeResult(id=name, name=name, changed=False))
    problems = registration_problems(record, change_context.types, len(view.registered_types.keys() | {name}))
    if known is None and _registered_name(view, name) is not None:
        problems.append(name_in_use_error("resource_type", name, "name"))
    if problems:
        raise Refused(problems)
    if change_context.preview:  # it leaves no record, so it must not run code
        problems.append(warning("type_code_not_run", where="code", type=name))
    elif isinstance(manifest := change_context.types.read_code(name, record.code), str):
        problems.append(error("type_code_unusable", where="code", type=name, reason=manifest))
    else:
        problems += [
            problem for spec in _resources_of_type(view, name) for problem in _incompatibilities(view, spec, manifest)
        ]
    if has_errors(problems):
        raise Refused(problems)
    key, result = keys.SPEC_RESOURCE_TYPE + name, ChangeResult(id=name, name=name, warnings=tuple(problems))
    change = Transaction((unchanged_guard(key, known),), (put(key, record),), result)
    return with_audit(change, change_context, "register", "resource_type", f"version {record.version}")


def registration_problems(record: RegisteredType, types: TypeCatalogue, count: int) -> list[Problem]:
    """Validate a custom resource type's name and code size, and the total number of registered types, `count`."""
    name, size, problems = record.name, len(record.code.encode()), list[Problem]()
    if not TYPE_NAME_PATTERN.fullmatch(name):
        problems.append(error("type_name_form", where="name", name=quote_name(name)))
    elif _is_built_in(types, name):
        problems.append(error("type_built_in", where="name", type=name))
    if size > MAX_TYPE_CODE_BYTES:
        problems.append(error("type_code_too_large", where="code", maximum=MAX_TYPE_CODE_BYTES >> 10))
    if count > MAX_REGISTERED_TYPES:
        problems.append(error("too_many_types", where="name", maximum=MAX_REGISTERED_TYPES))
    return problems


def _is_built_in(types: TypeCatalogue, name: str) -> bool:
    manifest = types.find(name.casefold()) if name.casefold() in types.names() else None
    return manifest is not None and not manifest.code_version


def _registered_name(view: ClusterView, name: str) -> str | None:
    return next((known for known in view.registered_types if known.casefold() == name.casefold()), None)


def _incompatibilities(view: ClusterView, spec: ResourceSpec, manifest: Manifest) -> Iterator[Problem]:
    reasons = [
        problem.what
        for problem in validate_resource_spec(spec, manifest.with_secrets(spec.secrets))
        if problem.severity is Severity.ERROR
    ]
    # Failover relies on fields stored in the spec, such as the required proof that the previous owner is off.
    needed = with_manifest_fields(spec, manifest)
    if fields := [name for name in spec.__struct_fields__ if getattr(spec, name) != getattr(needed, name)]:
        reasons.append(f"it changes {', '.join(fields)}")
    for reason in reasons:
        yield error(
            "type_does_not_fit",
            where=f"resource.{view.resource_name(spec)}",
            resource=view.resource_name(spec),
            reason=reason,
        )


def unregister_type(view: ClusterView, name: str, change_context: ChangeContext) -> Transaction[ChangeResult]:
    """Remove a registered resource type that no resource uses."""
    name = _registered_name(view, name) or name
    known = view.registered_types.get(name)
    if known is None and _is_built_in(change_context.types, name):
        raise Refused([error("type_not_removable", where="name", type=name)])
    if known is None:
        raise Refused([unknown_name_error("registered resource type", name, view.registered_types, "name")])
    if users := _resources_of_type(view, name):
        names = ", ".join(map(view.resource_name, users))
        raise Refused(
            [error("type_in_use", where="name", type=name, resources=names, first=view.resource_name(users[0]))]
        )
    key = (
        keys.SPEC_RESOURCE_TYPE + name
    )  # `create_resource` writes this key again, so the guard also covers a new resource
    change = Transaction((unchanged_guard(key, known),), (delete(key),), ChangeResult(id=name, name=name))
    return with_audit(change, change_context, "unregister", "resource_type")


def _resources_of_type(view: ClusterView, name: str) -> list[ResourceSpec]:
    users = (known.record for known in view.stored_resources.values() if known.record.type == name)
    return sorted(users, key=lambda spec: spec.name.casefold())


def until_type_distributed(name: str) -> WaitCondition:
    """Return a wait condition: every node that is up has applied the registration or removal of a type."""

    def check(view: ClusterView) -> WaitOutcome:
        known = view.registered_types.get(name)
        version = known.record.version if known is not None else None
        knows = all(resource_types_report(view, node).received.get(name) == version for node in view.authority.up())
        return "done" if knows else "pending"

    return check
