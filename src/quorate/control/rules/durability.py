"""Validate a resource's synchronous replication settings."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from quorate.control.execution.group_state import get_group_assignment
from quorate.control.execution.names import unknown_name_error
from quorate.core.explain.commits import missing_standbys
from quorate.core.placement.replicas import (
    durability_policy_of,
    is_primary_running,
    possible_owner_nodes,
    replica_nodes,
)
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model.problems import Problem, error, warning
from quorate.model.resources.resource_type import Manifest
from quorate.model.resources.workload import ResourceSpec
from quorate.model.text.formatting import pluralize

_WITH_NODE_NAMES: Final = ("asynchronous_nodes", "never_primary_nodes")
_COMMIT_DEFAULTS: Final = {"synchronous_standbys": 1, "required_standbys": 0, "asynchronous_nodes": ()}
_DEFAULTS: Final = {**_COMMIT_DEFAULTS, "never_primary_nodes": ()}
_DURABILITY_FIELDS: Final = (*_DEFAULTS, "standbys", "possible_owners")


def durability_setting_conflicts(manifest: Manifest, spec: ResourceSpec) -> list[Problem]:
    """Return a problem for each replication setting that conflicts with another setting or with the resource type."""
    if not manifest.is_replicated:
        return []
    if not manifest.keeps_acknowledged_changes:
        return [
            error("commits_cannot_wait", where=f"common.{name}", type=manifest.name, property=name)
            for name, default in _COMMIT_DEFAULTS.items()
            if getattr(spec, name) != default
        ]
    if manifest.is_pair:
        return _pair_problems(manifest, spec)
    wanted, required, problems = spec.synchronous_standbys, spec.required_standbys, list[Problem]()
    if required > wanted:
        problems.append(
            error("more_required_than_synchronous", where="common.required_standbys", required=required, wanted=wanted)
        )
    if spec.standbys < (needed := wanted if wanted > 1 else required):
        problems.append(error("too_few_standbys", where="common.standbys", standbys=spec.standbys, needed=needed))
    return problems


def _pair_problems(manifest: Manifest, spec: ResourceSpec) -> list[Problem]:
    problems = [
        error("pair_has_no_choice", where=f"common.{name}", type=manifest.display_name, property=name)
        for name in (*_DEFAULTS, "standbys")
        if (getattr(spec, name) != _DEFAULTS[name] if name in _DEFAULTS else not spec.standbys)
    ]
    if len(spec.possible_owners) != 2:
        problems.append(error("pair_needs_two_owners", where="possible_owners", type=manifest.display_name))
    return problems


def durability_problems(
    view: ClusterView,
    manifest: Manifest,
    before: ResourceSpec | None,
    spec: ResourceSpec,
    accepted: ResourceSpec | None,
) -> list[Problem]:
    """Validate a resource's synchronous replication settings against the cluster's nodes. Return the problems.

    The node names in `accepted` may be those of evicted nodes.
    """
    is_same = before is not None and all(getattr(before, name) == getattr(spec, name) for name in _DURABILITY_FIELDS)
    if is_same or not manifest.is_replicated:
        return []
    problems = list[Problem]()
    names = [known.record.name for known in view.nodes.values()]
    for field in _WITH_NODE_NAMES:
        known = {name.casefold() for name in (*names, *getattr(accepted, field, ()))}
        unknown = (name for name in getattr(spec, field) if name.casefold() not in known)
        problems += [unknown_name_error("node", name, names, f"common.{field}") for name in unknown]
    return problems or list(_node_problems(view, before, spec))


def _node_problems(view: ClusterView, before: ResourceSpec | None, spec: ResourceSpec) -> Iterator[Problem]:
    policy, assignment = durability_policy_of(view, spec), get_group_assignment(view, spec.group)
    where, group = "common.never_primary_nodes", view.groups[spec.group].record.name
    newly_barred = policy.never_primary - durability_policy_of(view, before).never_primary if before is not None else ()
    if policy.never_primary and policy.never_primary >= set(possible_owner_nodes(view, spec)):
        yield error("no_node_for_primary", where=where)
    elif assignment is not None and assignment.owner in newly_barred and is_primary_running(view, spec):
        yield error("never_primary_is_primary", where=where, node=node_name(view, assignment.owner), group=group)
    available = max(len(policy.eligible(replica_nodes(view, spec))) - 1, 0)
    can = pluralize(available, "replica")
    if available < policy.required:
        yield error("commits_would_always_wait", where="common.required_standbys", required=policy.required, can=can)
    elif available < policy.synchronous > 1:
        yield warning("fewer_synchronous", where="common.synchronous_standbys", wanted=policy.synchronous, can=can)
    elif missing_standbys(view, spec):
        yield warning("commits_will_wait", where="common.required_standbys", group=group)
