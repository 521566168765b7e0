"""Converts Pacemaker's location constraints into node requirements, preferred owners and failback settings."""

from __future__ import annotations

import itertools
from collections.abc import Mapping

from quorate.importers.cib_tree import CibElement
from quorate.importers.cib_values import SCORE_INFINITY, parse_score
from quorate.importers.drafts import DraftConfiguration, DraftGroup
from quorate.importers.pacemaker_constraints import (
    ConvertedResource,
    ConvertedResources,
    check_references_imported,
    report_unsupported,
)
from quorate.importers.pacemaker_rules import NodeAttributes
from quorate.model.problems import warning


def add_locations(
    drafts: DraftConfiguration,
    members: ConvertedResources,
    section: CibElement,
    attributes: NodeAttributes,
    *,
    fences: Mapping[str, set[str]],
    opt_in: bool,
) -> None:
    """Import Pacemaker location constraints as each group's node scores and bans.

    Call this before colocated groups are merged. `fences` maps each fence device's ID to the nodes that it can fence.
    With `opt_in`, a resource may run only on the nodes that its constraints name.
    """
    for constraint in section.all("rsc_location"):
        own = constraint.take("rsc")
        constraint.allow("resource-discovery", "always")
        if not own:
            report_unsupported(drafts, constraint, "a pattern or a set of resources")
        elif constraint.take("id").startswith("drbd-fence-by-"):
            drafts.report.mark_skipped(constraint, warning("import_drbd_outdated", name=constraint.title))
        elif own in fences:
            # Any node can call a fence device. A ban is harmless to drop if it covers only the device's own targets.
            scores = _scores(drafts, constraint, attributes)
            if all(score >= 0 or node in fences[own] for node, score, _ in scores):
                drafts.report.mark_unneeded(constraint)
            else:
                report_unsupported(drafts, constraint, "a ban on calling a fence device")
        elif check_references_imported(drafts, members, constraint, [own]):
            _add_location(drafts, constraint, members[own], attributes)
    for group in drafts.groups.values():
        # Pacemaker starts nothing on a node whose scores add up to less than 0.
        group.banned |= {node for node in attributes.stored if group.scores.get(node, -1 if opt_in else 0) < 0}


def _add_location(
    drafts: DraftConfiguration, constraint: CibElement, member: ConvertedResource, attributes: NodeAttributes
) -> None:
    name = drafts.group_of(member.first[0])
    group = drafts.groups[name]
    for rule in constraint.all("rule"):
        role = rule.take("role", constraint.take("role"))
        if (check := attributes.equivalent_ping_check(rule)) and (role in {"", "Started"} or member.is_online_as(role)):
            group.require("needs_checks", check)
            drafts.report.mark_imported(constraint, f"needs_checks of group {name}")
            drafts.report.mark_skipped(rule, warning("import_ping", name=constraint.title, check=check))
    scores = _scores(drafts, constraint, attributes)
    for _, score, role in scores:
        # Replicas run on the possible owners. So a ban applies to all replicas, and a preference only to the primary.
        fits = role in {"", "Started"} if score < 0 else member.is_online_as(role)
        if not fits:
            return report_unsupported(drafts, constraint, f"the role {role or 'Started'}")
    for rule in constraint.all("rule"):
        _add_attributes(drafts, rule, attributes, None if member.replicated else group)
    bans = ", ".join(node for node, score, _ in scores if score < 0)
    if bans and group.members[0] not in member.first:
        drafts.report.mark_changed(constraint, warning("import_wider_ban", name=group.members[0], nodes=bans))
    for node, score, _ in scores:
        group.scores[node] = group.scores.get(node, 0) + score
        if score == -SCORE_INFINITY:
            group.banned.add(node)
        setting = "possible_owners" if score < 0 else "preferred_owners"
        drafts.report.mark_imported(constraint, f"{setting} of resource {member.first[0]} and its group")


def _add_attributes(
    drafts: DraftConfiguration, rule: CibElement, attributes: NodeAttributes, group: DraftGroup | None
) -> None:
    """Convert a rule on node attributes into a node label that `group` requires, or warn if that is impossible."""
    referenced, nodes = attributes.referenced_by(rule), attributes.matching_nodes(rule)
    if not referenced or nodes is None or rule.state == "closed":
        return
    if group is not None and (label := attributes.equivalent_label(rule, nodes)):
        group.require("needs_labels", label)
        group.unlabelled.update(nodes)
        result = f"label {label}"
    else:
        drafts.report.mark_changed(
            rule, warning("import_rule_nodes", name=rule.parent_title, attributes=", ".join(referenced))
        )
        result = "the names of nodes in possible_owners or preferred_owners"
    for pair in (pairs[name] for pairs in attributes.stored.values() for name in referenced if name in pairs):
        drafts.report.mark_imported(pair.part, result)


def _scores(
    drafts: DraftConfiguration, constraint: CibElement, attributes: NodeAttributes
) -> list[tuple[str, int, str]]:
    """Return (node, score, role) for each node that a location constraint matches. Report unsupported rules."""
    constraint.accept()
    role, rules = constraint.take("role"), constraint.all("rule")
    if not rules:
        node, score = constraint.take("node"), parse_score(constraint.take("score"))
        if node in attributes.stored and score is not None:
            return [(node, score, role)]
        missing = f"node {node}" if score is not None else "a score"
        drafts.report.mark_skipped(
            constraint, warning("import_constraint_unclear", name=constraint.title, missing=missing)
        )
    found = []
    for rule in (one for one in rules if one.state != "closed"):
        chosen, score = attributes.matching_nodes(rule), parse_score(rule.take("score"))
        if chosen is None or score is None:
            drafts.report.mark_skipped(rule, warning("import_attribute_rule", name=constraint.title))
        elif not chosen and not attributes.referenced_by(rule):
            drafts.report.mark_skipped(
                rule, warning("import_constraint_unclear", name=constraint.title, missing="a node")
            )
        else:
            found += [(node, score, rule.take("role", role)) for node in chosen]
    return found


def set_preferred_owners(drafts: DraftConfiguration, nodes: list[str]) -> None:
    """Convert each group's node scores into preferred owners and failback settings. Call this after merging groups."""
    for name, group in drafts.groups.items():
        scores = {node: min(group.scores.get(node, 0), SCORE_INFINITY) for node in nodes if node not in group.banned}
        if group.banned and not scores:
            drafts.report.mark_changed(group.source, warning("import_nowhere", name=name))
        ranked = sorted(scores, key=lambda node: -scores[node])
        preferred = [node for node in ranked if scores[node] > scores[ranked[-1]]]
        if not preferred:
            continue
        group.settings["preferred_owners"] = [*preferred]
        # Pacemaker fails back to a node if its score exceeds the current node's score plus the stickiness.
        returns = {
            scores[better] > min(scores[worse] + group.stickiness, SCORE_INFINITY)
            for better, worse in itertools.combinations([*preferred, ranked[-1]], 2)
        }
        if returns == {True}:
            group.settings["auto_failback_type"] = 1
        elif True in returns:
            drafts.report.mark_changed(group.source, warning("import_failback", name=name))
