"""The rules of registered resource types."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from quorate.control.execution.resource_types import TypeCatalogue
from quorate.control.rules.base import Plan, Rules
from quorate.control.rules.resources import validate_resource_spec, with_manifest_fields
from quorate.core.view.cluster_view import ClusterView
from quorate.model.kinds import RESOURCE, RESOURCE_TYPE
from quorate.model.problems import Problem, Severity, error, quote_name, warning
from quorate.model.resources.registered_type import (
    MAX_REGISTERED_TYPES,
    MAX_TYPE_CODE_BYTES,
    TYPE_NAME_PATTERN,
    RegisteredType,
)
from quorate.model.resources.resource_type import Manifest
from quorate.model.resources.workload import ResourceSpec


def _name_problems(name: str) -> list[Problem]:
    return [] if TYPE_NAME_PATTERN.fullmatch(name) else [error("type_name_form", where="name", name=quote_name(name))]


def _validate(plan: Plan, record: RegisteredType) -> Iterator[Problem]:
    if is_built_in(plan.context.types, record.name):
        yield error("type_built_in", where="name", type=record.name)
    if len(record.code.encode()) > MAX_TYPE_CODE_BYTES:
        yield error("type_code_too_large", where="code", maximum=MAX_TYPE_CODE_BYTES >> 10)


def _check(plan: Plan, before: RegisteredType | None, after: RegisteredType) -> Iterator[Problem]:
    if before is None and len(plan.wanted.registered_types) > MAX_REGISTERED_TYPES:
        yield error("too_many_types", where="name", maximum=MAX_REGISTERED_TYPES)
    elif plan.context.preview:  # it leaves no record, so it must not run code
        yield warning("type_code_not_run", where="code", type=after.name)
    elif isinstance(manifest := plan.context.types.read_code(after.name, after.code), str):
        yield error("type_code_unusable", where="code", type=after.name, reason=manifest)
    else:
        users = (spec for spec in plan.wanted.specs(RESOURCE).values() if spec.type == after.name)
        for spec in sorted(users, key=lambda spec: spec.name.casefold()):
            yield from _incompatibilities(plan.wanted, spec, manifest)


def is_built_in(types: TypeCatalogue, name: str) -> bool:
    """Return True if Quorate itself has a resource type of this name."""
    manifest = types.find(name.casefold()) if name.casefold() in types.names() else None
    return manifest is not None and not manifest.code_version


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


RESOURCE_TYPE_RULES: Final = Rules(RESOURCE_TYPE, _validate, _check, name_problems=_name_problems)
