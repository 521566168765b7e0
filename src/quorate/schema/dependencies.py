"""API requests and responses for dependencies between resources."""

from __future__ import annotations

from quorate.model.base import Value
from quorate.model.problems import Problem
from quorate.model.resources.workload import DisplayResourceState


class DependencyRequest(Value, frozen=True, kw_only=True):
    """The request to add or remove a resource's dependency. `on` names the resource that it depends on."""

    on: str


class DependencyResponse(Value, frozen=True, kw_only=True):
    """Whether a proposed dependency between two resources is allowed, and if not, why."""

    resource: str
    on: str
    possible: bool
    problems: tuple[Problem, ...] = ()


class DependencyView(Value, frozen=True, kw_only=True):
    """Shows which resources a resource directly depends on, and which resources directly depend on it."""

    resource: str
    group: str
    expression: str
    expression_by_id: str
    depends_on: tuple[str, ...]
    provides_for: tuple[str, ...]
    starts_after: tuple[str, ...] = ()
    parts: tuple[tuple[str, ...], ...] = ()
    """The dependency as lists of resources. At least one resource of each list must be online."""
    state: DisplayResourceState


class GroupDependencies(Value, frozen=True, kw_only=True):
    """Shows the dependencies of every resource of a group. The resources are sorted by name."""

    group: str
    resources: tuple[DependencyView, ...]


class UnaffectedResource(Value, frozen=True, kw_only=True):
    """A resource that stays online when one of its dependencies goes offline, because of an OR dependency.

    `by` names the alternative dependencies that remain online.
    """

    resource: str
    by: tuple[str, ...]


class OfflineImpactView(Value, frozen=True, kw_only=True):
    """Shows which resources would go offline if a certain resource went offline."""

    resource: str
    group: str
    assumed: bool
    """True if the resource is not online now, so that the result assumes that the whole group is online."""
    goes_offline: tuple[str, ...]
    """The resources that would go offline, in the order in which they stop.

    A resource stops before the resources that it depends on.
    """
    unaffected: tuple[UnaffectedResource, ...]
