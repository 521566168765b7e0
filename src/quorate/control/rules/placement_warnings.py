"""Warn about placement settings that are allowed but probably not intended."""

from __future__ import annotations

import zoneinfo
from collections.abc import Iterable

from quorate.core.placement.choose import placement_violation
from quorate.core.placement.filters import CLONE_INSTANCE_REASON_CODES, INTER_GROUP_REASON_CODES
from quorate.core.placement.state import PlacementState
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import format_reason, node_name
from quorate.model.base import replace
from quorate.model.cluster.nodes import ClusterSpec
from quorate.model.problems import Problem, error, quote_name, suggest_name, warning
from quorate.model.resources.workload import GroupSpec, ResourceSpec, should_group_be_online


def placement_warnings(view: ClusterView, spec: GroupSpec) -> tuple[Problem, ...]:
    """Return the warnings about the placement settings of one group."""
    found = _site_warnings(view, spec.preferred_site)
    found += preferred_owner_warnings(view, spec, view.resources_of.get(spec.id, {}).values())
    if spec.reads_from:
        found += _source_warnings(view, spec)
    if (spec.failback_window_start == -1) != (spec.failback_window_end == -1):
        missing = "failback_window_start" if spec.failback_window_start == -1 else "failback_window_end"
        found.append(warning("failback_window_half", where=f"properties.{missing}", property=missing))
    instances = (replace(spec, id=own, name=view.group_name(own)) for own in view.instances.get(spec.id, {}).values())
    state = PlacementState(view)
    return (*found, *(one for group in (spec, *instances) for one in _broken_rule_warnings(state, group)))


def preferred_owner_warnings(view: ClusterView, group: GroupSpec, members: Iterable[ResourceSpec]) -> list[Problem]:
    """Return a warning for each preferred owner of a group that is no possible owner of one of `members`."""
    limited = [one for one in members if one.possible_owners]
    return [
        warning("preferred_owner_impossible", where="preferred_owners", group=group.name, node=node_name(view, node))
        for node in group.preferred_owners
        if any(node not in one.possible_owners for one in limited)
    ]


def _source_warnings(view: ClusterView, spec: GroupSpec) -> list[Problem]:
    where, name = "properties.reads_from", spec.reads_from
    if any(resource.is_replicated for resource in view.resources_of.get(spec.id, {}).values()):
        return [warning("readers_with_replicas", where=where, group=spec.name)]
    replicated = {known.record.group for known in view.resources.values() if known.record.is_replicated}
    names = [known.record.name for group, known in view.groups.items() if group in replicated]
    if name.casefold() in map(str.casefold, names):
        return []
    return [warning("group_without_replicas", where=where, group=name, similar=suggest_name(name, names))]


def violated_placement_warnings(view: ClusterView) -> list[Problem]:
    """Return a warning for each group that runs on a node in violation of its placement constraints.

    This can happen if constraints or nodes change while the group runs.
    """
    placement_state = PlacementState(view)
    return [
        problem
        for _, known in sorted(view.groups.items())
        for problem in _broken_rule_warnings(placement_state, known.record)
    ]


def _broken_rule_warnings(placement_state: PlacementState, spec: GroupSpec) -> list[Problem]:
    view = placement_state.view
    known = view.assignments.get(spec.id)
    has_rules = spec.demand or spec.anti_affinity_class_names or spec.affinity_enforced or spec.needs_labels
    if (
        not has_rules
        or known is None
        or known.record.phase != "run"
        or not should_group_be_online(view.intent(spec.id))
    ):
        return []
    found = placement_violation(placement_state, spec, known.record.owner)
    if found is None or found.code not in INTER_GROUP_REASON_CODES - CLONE_INSTANCE_REASON_CODES | {"label_missing"}:
        return []
    reason = format_reason(view, found)
    return [warning("rule_broken", where=f"group.{spec.name}", group=spec.name, reason=reason)]


def cluster_placement_warnings(view: ClusterView, spec: ClusterSpec) -> tuple[Problem, ...]:
    """Return the warnings about the placement settings of the cluster."""
    found = _site_warnings(view, spec.preferred_site)
    minimum, never = spec.minimum_preemptor_priority, spec.minimum_never_preempt_priority
    if minimum > never:
        where = "properties.minimum_preemptor_priority"
        found.append(warning("preemption_priorities_crossed", where=where, never=never, below=minimum - 1))
    return tuple(found)


def _site_warnings(view: ClusterView, site: str) -> list[Problem]:
    sites = sorted({known.record.site for known in view.nodes.values() if known.record.site})
    if not site or site in sites:
        return []
    where, similar, known = "properties.preferred_site", suggest_name(site, sites), ", ".join(sites) or "none"
    return [warning("preferred_site_unknown", where=where, similar=similar, site=site, known=known)]


def time_zone_problems(spec: ClusterSpec) -> list[Problem]:
    """Return a problem if the cluster's `time_zone` setting is not in this node's time zone database."""
    if not spec.time_zone:
        return []
    try:
        zoneinfo.ZoneInfo(spec.time_zone)
    except zoneinfo.ZoneInfoNotFoundError, ValueError, OSError:
        return [error("time_zone_unknown", where="properties.time_zone", time_zone=quote_name(spec.time_zone))]
    return []
