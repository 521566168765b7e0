"""Commands that register, replace and unregister custom resource types.

A type's code is kept in the store. On each node, `node.tasks.resources.type_reports` copies the code into a file.
"""

from __future__ import annotations

from quorate.control.execution.change import (
    ChangeContext,
    ChangeResult,
    Transaction,
)
from quorate.control.execution.lookup import find_object
from quorate.control.execution.wait import WaitCondition, WaitOutcome
from quorate.control.planner import change_object
from quorate.control.rules.resource_types import is_built_in
from quorate.core.eligibility.missing_types import resource_types_report
from quorate.core.view.cluster_view import ClusterView
from quorate.model.kinds import RESOURCE_TYPE
from quorate.model.problems import Refused, error
from quorate.model.resources.registered_type import (
    RegisteredType,
)
from quorate.schema.resource_types import RegisterTypeRequest


def register_type(
    view: ClusterView, name: str, request: RegisterTypeRequest, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Register a resource type for all nodes, or replace its code."""
    record, known = RegisteredType(name=name, code=request.code), view.registered_types.get(name)
    before = known.record if known is not None else None
    return change_object(view, before, record, change_context, "register", f"version {record.version}")


def unregister_type(view: ClusterView, name: str, change_context: ChangeContext) -> Transaction[ChangeResult]:
    """Remove a registered resource type that no resource uses."""
    if name not in view.registered_types and is_built_in(change_context.types, name):
        raise Refused([error("type_not_removable", where="name", type=name)])
    return change_object(view, find_object(view, RESOURCE_TYPE, name), None, change_context, "unregister")


def until_type_distributed(name: str) -> WaitCondition:
    """Return a wait condition: every node that is up has applied the registration or removal of a type."""

    def check(view: ClusterView) -> WaitOutcome:
        known = view.registered_types.get(name)
        version = known.record.version if known is not None else None
        knows = all(resource_types_report(view, node).received.get(name) == version for node in view.authority.up())
        return "done" if knows else "pending"

    return check
