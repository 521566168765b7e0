"""The rules of groups and group sets.

A group can belong to only one group set. Groups and group sets must not wait for each other in a cycle.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Final

from quorate.control.execution.change import delete
from quorate.control.execution.group_state import is_group_offline, state_of_group
from quorate.control.execution.lookup import guard_desired_state
from quorate.control.rules.base import Effect, Plan, Rules, changed_properties
from quorate.control.rules.placement_warnings import placement_warnings
from quorate.core.fencing.required_proof import fencing_shortfall
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model import keys
from quorate.model.kinds import GROUP, GROUP_SET
from quorate.model.problems import Problem, error, warning
from quorate.model.records import unchanged_guard
from quorate.model.resources.clones import instance_id, strip_instance_suffix
from quorate.model.resources.dependency import find_cycle, referenced_resources
from quorate.model.resources.workload import CORE_GROUP_ID, GroupSetSpec, GroupSpec, should_group_be_online
from quorate.model.text.formatting import humanize_identifier


def group_or_set_name(view: ClusterView, entry: str) -> str:
    """Return the name of the group or group set with this id, or the id itself if there is none."""
    found = view.sets.get(entry) or view.groups.get(entry)
    return found.record.name if found is not None else entry


def _check_dependencies(plan: Plan, before: GroupSpec | None, after: GroupSpec) -> Iterator[Problem]:
    view = plan.wanted
    if after.depends_on and (before is None or before.depends_on != after.depends_on):
        yield from _core_group_problems(view, referenced_resources(after.depends_on), "depends_on")
        if after.is_core:
            yield error("core_group_waits", where="depends_on", group=after.name)
        yield from _cycle_problems(plan, {after.id})


def _check_group(plan: Plan, before: GroupSpec | None, after: GroupSpec) -> tuple[Problem, ...]:
    is_placed_anew = changed_properties(before, after).keys() - {"description", "managed_by"}
    return placement_warnings(plan.wanted, after) if is_placed_anew else ()


def _change_group(plan: Plan, before: GroupSpec | None, after: GroupSpec) -> Iterator[Effect]:
    if before is None:
        return
    view, assigned = plan.view, plan.view.assigned_ids(after.id)
    needed = next(filter(None, (fencing_shortfall(view, own) for own in assigned)), None)
    if needed is not None and after.required_proof != before.required_proof:
        node = node_name(view, needed.node)
        yield error("required_proof_in_use", where="properties.required_proof", group=before.name, node=node)
    if after.is_cloned != before.is_cloned and should_group_be_online(view.intent(after.id)):
        yield warning("cloning_restarts_group", where="properties.instances", group=after.name)
    for owner in (view.assignments[own].record.owner for own in assigned):  # no owner may get lost meanwhile
        if (member := view.authority.members.get(owner)) is not None:
            yield unchanged_guard(keys.member_key(owner), member)


def _delete_group(plan: Plan, spec: GroupSpec) -> Iterator[Effect]:
    view = plan.view
    if not is_group_offline(view, spec.id):
        state = humanize_identifier(state_of_group(view, spec.id))
        wanted = "online" if should_group_be_online(view.intent(spec.id)) else "offline"
        yield error("group_not_offline", where="group", group=spec.name, state=state, desired_state=wanted)
    yield from (
        guard_desired_state(view, spec.id),
        delete(keys.INTENT_GROUP + spec.id),
        delete(keys.GROUP_DATA + spec.id),
    )
    if (known := view.assignments.get(spec.id)) is not None:
        yield from (unchanged_guard(keys.ASSIGNMENT + spec.id, known), delete(keys.ASSIGNMENT + spec.id))
    for node, group in plan.once("statuses", lambda: _statuses_by_group(view)).get(spec.id, ()):
        # No resource may have started meanwhile, so the last reports of the owners must not have changed.
        key = keys.group_status_key(node, group)
        yield from (unchanged_guard(key, view.facts[node, group]), delete(key))
        if group != spec.id:
            yield delete(keys.GROUP_DATA + group)
            yield from (
                delete(keys.RESOURCE_DATA + instance_id(own, node)) for own in view.resources_of.get(spec.id, ())
            )


def _statuses_by_group(view: ClusterView) -> dict[str, list[tuple[int, str]]]:
    found = dict[str, list[tuple[int, str]]]()
    for node, group in view.facts:
        found.setdefault(strip_instance_suffix(group), []).append((node, group))
    return found


def _check_set(plan: Plan, _before: GroupSetSpec | None, after: GroupSetSpec) -> Iterator[Problem]:
    view = plan.wanted
    yield from _core_group_problems(view, after.groups, "groups")
    for other in (known.record for known in view.sets.values() if known.record.id != after.id):
        for group in sorted(set(after.groups).intersection(other.groups)):
            yield error("group_in_other_set", where="groups", group=group_or_set_name(view, group), set=other.name)
    yield from _cycle_problems(plan, {after.id, *after.groups})


def _core_group_problems(view: ClusterView, groups: Iterable[str], where: str) -> Iterator[Problem]:
    """Refuse the group with the cluster's virtual IP. Nothing may depend on it."""
    if CORE_GROUP_ID in groups:
        yield error("core_group_awaited", where=where, group=group_or_set_name(view, CORE_GROUP_ID))


def _cycle_problems(plan: Plan, through: set[str]) -> Iterator[Problem]:
    """Refuse a cycle through one of these groups and group sets. It is reported only once."""
    cycle = plan.once("cycle of groups", lambda: list(find_cycle(_waits_for(plan.wanted))))
    if through.intersection(cycle):
        path = " → ".join(group_or_set_name(plan.wanted, entry) for entry in cycle)
        cycle.clear()
        yield error("circular_dependency", where="depends_on", path=path)


def _waits_for(view: ClusterView) -> dict[str, set[str]]:
    edges = {own: set(referenced_resources(known.record.depends_on)) for own, known in view.stored_groups.items()}
    for spec in (known.record for known in view.sets.values()):
        waits = referenced_resources(spec.depends_on)
        edges[spec.id] = {*spec.groups, *waits}  # a group set is ready only when its groups are ready
        for group in spec.groups:
            edges.setdefault(group, set()).update(waits)
    return edges


GROUP_RULES: Final = Rules(
    GROUP, check=_check_group, change=_change_group, delete=_delete_group, check_references=_check_dependencies
)
GROUP_SET_RULES: Final = Rules(GROUP_SET, check_references=_check_set)
