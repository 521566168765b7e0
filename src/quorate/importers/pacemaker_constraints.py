"""Converts Pacemaker's colocation and order constraints."""

from __future__ import annotations

import itertools
from collections import defaultdict
from typing import NamedTuple

from quorate.importers.cib_tree import CibElement
from quorate.importers.cib_values import SCORE_INFINITY, TRUE_VALUES, parse_bool, parse_score
from quorate.importers.drafts import DraftConfiguration, NameAllocator
from quorate.importers.pacemaker_resources import PRIMARY_ROLES
from quorate.model.base import LocalValue
from quorate.model.problems import quote_name, warning
from quorate.model.resources.dependency import transitive_closure


class ConvertedResource(LocalValue):
    """The resources that a primitive, group or clone of the CIB was converted to."""

    first: tuple[str, ...]
    """The resources that start first."""
    last: tuple[str, ...]
    """The resources that start last."""
    replicated: bool = False
    cloned: bool = False
    interleaves: bool = False
    """True if an instance waits only for other clones' instances on its own node."""

    def is_online_as(self, role: str) -> bool:
        """Return True if a Pacemaker resource in this role corresponds to an online resource in Quorate."""
        return role in PRIMARY_ROLES if self.replicated else role in {"", "Started"}

    def direction(self, action: str) -> str:
        """Return the state to which a Pacemaker action brings this resource: `online`, `offline`, or "" if neither."""
        up, down = ("promote", "demote") if self.replicated else ("start", "stop")
        return {up: "online", down: "offline"}.get(action, "")


ConvertedResources = dict[str, ConvertedResource]
"""The converted primitives, groups and clones, by CIB ID."""


class OrderStep(NamedTuple):
    """The resources in an order constraint that start or stop at the same time."""

    ids: list[str]
    action: str


def check_references_imported(
    drafts: DraftConfiguration, members: ConvertedResources, constraint: CibElement, ids: list[str]
) -> bool:
    """Return True if all resources in a constraint were imported. If not, report the constraint as skipped."""
    missing = ", ".join(quote_name(own) for own in ids if own not in members)
    if missing:
        drafts.report.mark_skipped(
            constraint, warning("import_constraint_unclear", name=constraint.title, missing=missing)
        )
    return not missing


def report_unsupported(drafts: DraftConfiguration, constraint: CibElement, feature: str) -> None:
    """Report a constraint that uses a feature that Quorate lacks."""
    drafts.report.mark_skipped(constraint, warning("import_constraint_form", name=constraint.title, feature=feature))


def add_colocations(drafts: DraftConfiguration, members: ConvertedResources, section: CibElement) -> None:
    """Import colocation constraints: merge groups for INFINITY, and use (anti-)affinity for other scores."""
    found = [(one, *read) for one in section.all("rsc_colocation") if (read := _read_colocation(drafts, members, one))]
    replicated = [member.first[0] for member in members.values() if member.replicated]
    before = {name: (group.source, group.members[0], set(group.banned)) for name, group in drafts.groups.items()}
    own_bans = {resource: set(drafts.groups[drafts.group_of(resource)].banned) for resource in replicated}
    # Pacemaker also bans a dependent resource from the nodes that its primary may not use. The reverse is new.
    follows = defaultdict[str, list[str]](list)
    for constraint, score, resources in found:
        if score == SCORE_INFINITY and len(constraint.all("resource_set")) <= 1:
            for main, follower in itertools.pairwise(resources):
                follows[drafts.group_of(follower)].append(drafts.group_of(main))
    for _, score, resources in found:
        for resource in resources[1:] if score == SCORE_INFINITY else ():
            drafts.merge(drafts.group_of(resource), drafts.group_of(resources[0]))
    for resource, banned in own_bans.items():
        group = drafts.groups[drafts.group_of(resource)]
        if lost := ", ".join(sorted(group.banned - banned)):
            drafts.report.mark_changed(group.source, warning("import_fewer_replicas", name=resource, nodes=lost))
    for name, (source, resource, banned) in before.items():
        if wider := drafts.groups[drafts.group_of(resource)].banned - banned:
            wider.difference_update(*(before[main][2] for main in transitive_closure(name, follows.__getitem__)))
        if wider and resource not in replicated:
            drafts.report.mark_changed(
                source, warning("import_wider_ban", name=resource, nodes=", ".join(sorted(wider)))
            )
    classes = NameAllocator()
    # Strict anti-affinity applies to all of a group's classes, so handle those constraints first.
    for constraint, score, resources in sorted(found, key=lambda one: one[1]):
        groups = list(dict.fromkeys(map(drafts.group_of, resources)))
        if score == 0:
            drafts.report.mark_unneeded(constraint)
        elif score > 0 and len(groups) == 1:
            drafts.report.mark_imported(constraint, f"all of them are in group {groups[0]}")
        elif score < 0 and len(groups) < len(resources):
            report_unsupported(drafts, constraint, "resources that are in one group")
        else:
            _add_class(drafts, constraint, score, groups, classes.allocate(constraint.take("id")))


def _read_colocation(
    drafts: DraftConfiguration, members: ConvertedResources, constraint: CibElement
) -> tuple[int, list[str]] | None:
    """Parse a Pacemaker colocation constraint, and return its score and resources.

    Return None if the constraint is already dealt with: reported as unsupported, or imported as a clone dependency.
    """
    sets = constraint.all("resource_set")
    roles = [(own, one.take("role")) for one in sets for own in _ids(one)] or [
        (constraint.take("with-rsc"), constraint.take("with-rsc-role")),
        (constraint.take("rsc"), constraint.take("rsc-role")),
    ]
    if not check_references_imported(drafts, members, constraint, [own for own, _ in roles]):
        return None
    if not sets and members[roles[0][0]].cloned and roles[0][1] in PRIMARY_ROLES:
        roles[0] = roles[0][0], ""  # Pacemaker ignores this role for a non-promotable clone
    score, sequential = parse_score(constraint.take("score")), [_is_set(one, "sequential") for one in sets]
    constraint.allow("influence", *TRUE_VALUES)
    for one in sets:
        one.allow("ordering", "group")
    if score is None:
        feature = "a score that is no number"
    elif (attribute := constraint.take("node-attribute", "#uname")) != "#uname":
        feature = f"the node attribute {attribute}"
    elif not all(members[own].is_online_as(role) for own, role in roles):
        feature = "a role other than that of the active or primary instance"
    elif None in sequential or sequential == [False] or not all(_is_set(one, "require-all") for one in sets):
        feature = "a set whose members are independent"
    elif len(sets) > 1 and score != SCORE_INFINITY:
        feature = "several sets with a score other than INFINITY"
    elif not any(members[own].cloned for own, _ in roles):
        return score, [members[own].first[0] for own, _ in roles]
    elif score != SCORE_INFINITY or len(sets) > 1 or not all(members[own].cloned for own, _ in roles[:-1]):
        feature = "a clone in another way than as something that must run on the same node"
    else:
        for (main, _), (follower, _) in itertools.pairwise(roles):
            _need_instance(drafts, constraint, members[main].first[0], members[follower].first[0])
        return None
    report_unsupported(drafts, constraint, feature)
    return None


def _need_instance(drafts: DraftConfiguration, constraint: CibElement, first: str, then: str) -> None:
    """Restrict the group of resource `then` to nodes with a healthy instance of the cloned resource `first`."""
    group, other = drafts.group_of(then), drafts.group_of(first)
    if drafts.waits_for(other, group):
        drafts.report.mark_changed(constraint, warning("import_cycle", name=constraint.title, first=first, then=then))
    else:
        drafts.groups[group].require("needs_instance_of", other)
        drafts.awaited.add(other)
        drafts.report.mark_imported(constraint, f"group {group} needs an instance of group {other} on its node")


def _needed_instances(drafts: DraftConfiguration, group: str) -> set[str]:
    return transitive_closure(group, lambda at: drafts.groups[at].needs.get("needs_instance_of", []))


def _add_class(
    drafts: DraftConfiguration, constraint: CibElement, score: int, names: list[str], class_name: str
) -> None:
    groups = [drafts.groups[name] for name in names]
    if -SCORE_INFINITY < score < 0 and any("anti_affinity_enforced" in group.settings for group in groups):
        report_unsupported(drafts, constraint, "a preference for a group that has a strict anti-colocation, too")
        return
    setting = "affinity_class_names" if score > 0 else "anti_affinity_class_names"
    for group in groups:
        group.classes.setdefault(setting, []).append(class_name)
        if score == -SCORE_INFINITY:
            group.settings["anti_affinity_enforced"] = True
    drafts.report.mark_imported(constraint, f"{setting} of groups {', '.join(names)}")
    if score == -SCORE_INFINITY:
        drafts.report.mark_changed(constraint, warning("import_apart", name=constraint.title))
    else:
        drafts.report.mark_changed(constraint, warning("import_score", name=constraint.title, score=score))


def add_orders(drafts: DraftConfiguration, members: ConvertedResources, section: CibElement) -> None:
    """Convert order constraints into resource or group dependencies."""
    for constraint in section.all("rsc_order"):
        _add_order(drafts, members, constraint)


def _add_order(drafts: DraftConfiguration, members: ConvertedResources, constraint: CibElement) -> None:
    report, sets, steps = drafts.report, constraint.all("resource_set"), _steps(constraint)
    if not check_references_imported(drafts, members, constraint, [own for step in steps for own in step.ids]):
        return None
    # Old files have a score instead of a kind.
    by_score = {"0": "Optional", "INFINITY": "Mandatory"}
    kind = constraint.take("kind") or by_score.get(constraint.take("score", "INFINITY"))
    symmetrical = _is_set(constraint, "symmetrical")
    directions = {members[own].direction(step.action) for step in steps for own in step.ids}
    if kind not in {"Mandatory", "Optional"} or symmetrical is None:
        return report_unsupported(drafts, constraint, "a kind other than Mandatory or Optional")
    if directions != {"online"} and (directions != {"offline"} or not symmetrical):
        return report_unsupported(drafts, constraint, f"the actions {', then '.join(step.action for step in steps)}")
    if not all(_is_set(one, "require-all") and _is_set(one, "sequential") is not None for one in (constraint, *sets)):
        return report_unsupported(drafts, constraint, "a set of which one member is enough")
    if directions == {"offline"}:
        steps.reverse()
    if not symmetrical:
        report.mark_changed(constraint, warning("import_one_way", name=constraint.title))
    constraint.accept()
    for before, after in itertools.pairwise(steps):
        for one, other in itertools.product(map(members.__getitem__, before.ids), map(members.__getitem__, after.ids)):
            for first, then in itertools.product(one.last, other.first):
                group, needed = drafts.group_of(then), drafts.group_of(first)
                is_local = needed in _needed_instances(drafts, group) or (other.interleaves and kind == "Mandatory")
                if one.cloned and group != needed and is_local:
                    _need_instance(drafts, constraint, first, then)
                else:
                    _start_after(drafts, constraint, first, then, optional=kind == "Optional")


def _steps(constraint: CibElement) -> list[OrderStep]:
    steps: list[OrderStep] = []
    for one in constraint.all("resource_set"):
        ids, action = _ids(one), one.take("action", "start")
        steps += [OrderStep([own], action) for own in ids] if _is_set(one, "sequential") else [OrderStep(ids, action)]
    if steps:
        return steps
    action = constraint.take("first-action", "start")
    return [
        OrderStep([constraint.take("first")], action),
        OrderStep([constraint.take("then")], constraint.take("then-action", action)),
    ]


def _start_after(drafts: DraftConfiguration, constraint: CibElement, first: str, then: str, *, optional: bool) -> None:
    report, group, other = drafts.report, drafts.group_of(then), drafts.group_of(first)
    if drafts.depends_on(first, then) if group == other else drafts.waits_for(other, group):
        report.mark_changed(constraint, warning("import_cycle", name=constraint.title, first=first, then=then))
    elif group != other:
        drafts.groups[group].waits_for.append(other)
        drafts.awaited.add(other)
        report.mark_imported(constraint, f"group {group} waits for group {other}")
        report.mark_changed(constraint, warning("import_group_order", name=constraint.title, group=group, other=other))
    else:
        resource = drafts.resources[then]
        (resource.starts_after if optional else resource.depends_on).append(first)
        report.mark_imported(constraint, f"resource {then} {'starts after' if optional else 'depends on'} {first}")


def _ids(resource_set: CibElement) -> list[str]:
    references = resource_set.all("resource_ref")
    for one in (resource_set, *references):
        one.accept()
    return [one.take("id") for one in references]


def _is_set(element: CibElement, option: str) -> bool | None:
    """Parse a boolean attribute of a CIB element. Return True if it is absent, and None if it is invalid."""
    return parse_bool(element.take(option, "true"))
