"""API requests and responses for dependencies between resources."""

from __future__ import annotations

from quorate.model.base import Value
from quorate.model.problems import Problem
from quorate.model.resources.workload import DisplayResourceState


class DependencyRequest(Value, frozen=True, kw_only=True):
    """The request to add or remove a resource's dependency."""

    on: str
    """The name of the resource that it depends on, in the same group."""


class DependencyResponse(Value, frozen=True, kw_only=True):
    """Whether a proposed dependency between two resources is allowed, and if not, why."""

    resource: str
    """The name of the resource that would get the dependency."""
    on: str
    """The name of the resource that it would depend on."""
    possible: bool
    """True if the cluster would accept the dependency."""
    problems: tuple[Problem, ...] = ()
    """Why the dependency would be refused, such as a cycle. Empty if it is possible."""


class DependencyView(Value, frozen=True, kw_only=True):
    """Shows which resources a resource directly depends on, and which resources directly depend on it."""

    resource: str
    """The name of the resource."""
    group: str
    """The name of the group that contains the resource."""
    expression: str
    """What the resource depends on, as an expression of names with `and` and `or`. Empty if it depends on nothing."""
    expression_by_id: str
    """The same expression with the ids of the resources, which a rename does not change."""
    depends_on: tuple[str, ...]
    """The names of all resources in `expression`."""
    provides_for: tuple[str, ...]
    """The names of the resources that depend directly on this one."""
    starts_after: tuple[str, ...] = ()
    """The names of the resources that start before this one and stop after it, without being dependencies."""
    parts: tuple[tuple[str, ...], ...] = ()
    """The dependency as lists of resources. At least one resource of each list must be online."""
    state: DisplayResourceState
    """The current state of the resource."""


class GroupDependencies(Value, frozen=True, kw_only=True):
    """Shows the dependencies of every resource of a group. The resources are sorted by name."""

    group: str
    """The name of the group."""
    resources: tuple[DependencyView, ...]
    """One entry for each resource, also for those without dependencies."""


class UnaffectedResource(Value, frozen=True, kw_only=True):
    """A resource that stays online when one of its dependencies goes offline, because of an OR dependency."""

    resource: str
    """The name of the resource that stays online."""
    by: tuple[str, ...]
    """The names of its alternative dependencies that remain online."""


class OfflineImpactView(Value, frozen=True, kw_only=True):
    """Shows which resources would go offline if a certain resource went offline."""

    resource: str
    """The name of the resource that is assumed to go offline."""
    group: str
    """The name of the group that contains the resource."""
    assumed: bool
    """True if the resource is not online now, so that the result assumes that the whole group is online."""
    goes_offline: tuple[str, ...]
    """The resources that would go offline, in the order in which they stop.

    A resource stops before the resources that it depends on.
    """
    unaffected: tuple[UnaffectedResource, ...]
    """The dependent resources that would stay online, because they have an alternative."""
