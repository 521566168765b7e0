"""Check every transaction against the rules for cloned groups, which run an instance on several nodes."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence

from quorate.control.execution.resource_types import TypeCatalogue
from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.base import decode
from quorate.model.problems import Problem, error
from quorate.model.records import Put, Write
from quorate.model.resources.clones import INSTANCE_SEPARATOR, can_be_cloned
from quorate.model.resources.dependency import find_cycle
from quorate.model.resources.workload import GroupSpec, ResourceSpec
from quorate.model.text.formatting import join_names

_STORED_ONCE = (keys.SPEC_GROUP, keys.SPEC_RESOURCE, keys.INTENT_GROUP)


def clone_problems(view: ClusterView, writes: Sequence[Write], types: TypeCatalogue) -> list[Problem]:
    """Return the problems that these store writes would cause for cloned groups.

    Only writes of a group's spec trigger the check. Every change to a resource includes such a write.
    """
    wrong = [one.key for one in writes if INSTANCE_SEPARATOR in one.key and one.key.startswith(_STORED_ONCE)]
    assert not wrong, f"an instance has no records of its own: {wrong}"
    of_groups = [one for one in writes if one.key.startswith(keys.SPEC_GROUP)]
    specs = (decode(one.value, GroupSpec, one.key) for one in of_groups if isinstance(one, Put))
    if not of_groups or not (
        view.cloned_groups or view.clone_dependents or any(one.is_cloned or one.needs_instance_of for one in specs)
    ):
        return []
    changed = view.copy_with_writes((one.key, one.value if isinstance(one, Put) else None) for one in writes)
    before = list(_problems(view, types))
    return [problem for problem in _problems(changed, types) if problem not in before]


def _problems(view: ClusterView, types: TypeCatalogue) -> Iterator[Problem]:
    for group in view.cloned_groups.values():
        for spec in view.resources_of.get(group.id, {}).values():
            if not can_be_cloned(spec):
                name, why = view.full_name(spec), _why_not_clonable(spec, types)
                yield error("cannot_be_cloned", where=f"resource.{name}", resource=name, why=why, group=group.name)
    yield from _health_check_problems(view)
    known = ", ".join(sorted(group.name for group in view.cloned_groups.values())) or "there is none yet"
    for group in view.clone_dependents.values():
        for name in group.needs_instance_of:
            if name.casefold() not in view.cloned_groups:
                exists = view.find(view.stored_groups, name) is not None
                why = "that group would run only once" if exists else "there would be no such group"
                where = f"group.{group.name}.needs_instance_of"
                yield error("needed_group_not_cloned", where=where, group=group.name, needed=name, why=why, known=known)
    needs = {
        group.name.casefold(): list(map(str.casefold, group.needs_instance_of))
        for group in view.clone_dependents.values()
    }
    if cycle := find_cycle(needs):
        yield error("clones_need_each_other", where="needs_instance_of", cycle=" → ".join(cycle))


def _health_check_problems(view: ClusterView) -> Iterator[Problem]:
    """Yield a problem for each cloned resource whose health check targets a virtual IP that only one node holds."""
    members = (spec for group in view.cloned_groups.values() for spec in view.resources_of.get(group.id, {}).values())
    for spec in (one for one in members if one.health_check):
        addresses = set(re.findall(r"\d+(?:\.\d+){3}|(?<=\[)[0-9a-fA-F:]+", spec.health_check))
        for other in (known.record for known in view.stored_resources.values()):
            is_single = other.type == "ip_address" and all(
                group.id != other.group for group in view.cloned_groups.values()
            )
            if is_single and (address := other.properties.get("address")) in addresses:
                name = view.full_name(spec)
                yield error("health_check_names_one_node", where=f"resource.{name}", resource=name, address=address)


def _why_not_clonable(spec: ResourceSpec, types: TypeCatalogue) -> str:
    if spec.can_be_cloned:
        return "it has checkpoints, which only one node may save"
    if spec.is_replicated:
        return "it has replicas, and only one of them may be the primary"
    manifest = types.find(spec.type)
    if manifest is None or not manifest.can_have_copies:
        return f"the type {manifest.display_name if manifest else spec.type} must be active on one node only"
    needed = (f"{name}={join_names(list(choices), 'or')}" for name, choices in manifest.copies_require)
    return f"the type {manifest.display_name} must be active on one node only, except with {join_names(list(needed))}"
