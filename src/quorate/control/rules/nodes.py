"""The rules of nodes and of their fault domains.

A new weight is refused if the remaining voters would have no quorum. Changes of nodes are serialized, because two
concurrent commands could each rely on the vote that the other removes.
"""

from __future__ import annotations

from collections.abc import Iterator
from functools import partial
from typing import Final

from quorate.control.execution.names import name_problems, unknown_name_error
from quorate.control.rules.base import Effect, Plan, Rules
from quorate.core.quorum.votes import failure_tolerance, majority_size
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.fault_domains import FaultDomainsByName, fault_domains
from quorate.model import keys
from quorate.model.cluster.fault_domains import FAULT_DOMAIN_KINDS, FaultDomain, FaultDomainTree
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.kinds import FAULT_DOMAINS, NODE
from quorate.model.problems import Problem, error, warning
from quorate.model.records import Guard, unchanged_guard
from quorate.model.resources.workload import should_group_be_online


def _validate(_plan: Plan, node: NodeSpec) -> Iterator[Problem]:
    if len(node.fault_domain) >= len(FAULT_DOMAIN_KINDS):
        yield error("fault_domains_too_deep", where="properties.fault_domain", names=", ".join(node.fault_domain))
    yield from name_problems(node.site, "properties.site", host=True) if node.site else ()
    for name in node.fault_domain:
        yield from name_problems(name, "properties.fault_domain", host=True)


def _check(plan: Plan, before: NodeSpec | None, after: NodeSpec) -> Iterator[Problem]:
    """Refuse a rack in two sites, and a chassis in two racks."""
    if before is not None and (before.site, before.fault_domain) == (after.site, after.fault_domain):
        return
    yield from _place_problems(plan.wanted, after, "properties.fault_domain")


def _check_tree(plan: Plan, _before: FaultDomainTree | None, _after: FaultDomainTree) -> Iterator[Problem]:
    for key, node in plan.wanted.specs(NODE).items():
        if node == plan.view.spec(key):  # the others have their own check
            yield from _place_problems(plan.wanted, node, "")


def _place_problems(view: ClusterView, node: NodeSpec, where: str) -> Iterator[Problem]:
    domains, parent = fault_domains(view, without=node.node), ""
    for kind, name in zip(FAULT_DOMAIN_KINDS, (node.site, *node.fault_domain), strict=False):
        known = domains.get(name.casefold())
        if known is not None and (known.kind != kind or known.parent.casefold() != parent.casefold()):
            place = f"in {known.parent}" if known.parent else f"a {known.kind} that is in no other fault domain"
            yield error("fault_domain_elsewhere", where=where, name=known.name, place=place, to=parent)
        parent = name


def _change(plan: Plan, before: NodeSpec | None, after: NodeSpec) -> Iterator[Effect]:
    if before is not None:
        yield from vote_removal_problems(plan.wanted, before) if after.weight == 0 != before.weight else ()
        yield from _removed_label_problems(plan.wanted, before, after)
    yield from _all_guards(plan.view)


def _all_guards(view: ClusterView) -> Iterator[Guard]:
    return (unchanged_guard(key, view.known(key)) for key in (*view.specs(NODE), keys.SPEC_FAULT_DOMAINS))


def _removed_label_problems(view: ClusterView, node: NodeSpec, changed: NodeSpec) -> list[Problem]:
    """Return an error for each label that the change removes, but that a running group needs."""
    lost = {label.casefold() for label in node.labels} - {label.casefold() for label in changed.labels}
    here = (one.record for one in view.assignments.values() if node.node in {one.record.owner, one.record.to})
    running = (now.group for now in here if view.owner_is_up(now) and should_group_be_online(view.intent(now.group)))
    return [
        error("label_in_use", where="properties.labels", group=spec.name, node=node.name, label=label)
        for spec in (view.groups[group].record for group in running if group in view.groups)
        for label in spec.needs_labels
        if label.casefold() in lost
    ]


def vote_removal_problems(view: ClusterView, node: NodeSpec) -> list[Problem]:
    """Check that the cluster keeps quorum without this node's vote. Return an error if it would not.

    Return a warning if the cluster would then no longer tolerate a failure. Nodes with weight 0 count as non-voters.
    """
    nodes_with_weight = {n for n, known in view.nodes.items() if known.record.weight and n != node.node}
    where = "properties.weight"
    if not nodes_with_weight:
        return [error("last_weight", where=where, node=node.name)]
    settled, pending, up = view.authority.voters, view.authority.pending_voters, view.able_to_vote()
    minimum: int | None = None
    for voters in (settled, settled | pending):
        left = {voter for voter in voters - {node.node} if voter not in view.nodes or voter in nodes_with_weight}
        if not left or len(left & up) < majority_size(len(left)):
            return [error("store_would_lose_majority", where=where, node=node.name)]
        further = failure_tolerance(left, up)
        minimum = further if minimum is None else min(minimum, further)
    if minimum == 0 and failure_tolerance(settled, up) > 0:
        return [warning("no_spare_vote", where=where, node=node.name)]
    return []


def _validate_tree(_plan: Plan, tree: FaultDomainTree) -> Iterator[Problem]:
    for key, one in tree.domains.items():
        where = f"domains.{key}"
        yield from name_problems(one.name, f"{where}.name", host=True)
        yield from validate_parent_domain(tree.domains, one, f"{where}.parent")
        if key != one.name.casefold():
            yield unknown_name_error("fault domain", key, [one.name], where)


def validate_parent_domain(domains: FaultDomainsByName, one: FaultDomain, where: str = "parent") -> list[Problem]:
    """Return a problem if a fault domain's parent is missing, unknown or of the wrong kind, else an empty list."""
    if not one.parent:
        return [error("chassis_without_rack", where=where, name=one.name)] if one.kind == "chassis" else []
    parent = domains.get(one.parent.casefold())
    if parent is None:
        others = [each.name for each in domains.values() if each is not one]
        return [unknown_name_error("fault domain", one.parent, others, where)]
    if FAULT_DOMAIN_KINDS.index(one.kind) == FAULT_DOMAIN_KINDS.index(parent.kind) + 1:
        return []
    return [
        error(
            "fault_domain_parent",
            where=where,
            name=one.name,
            kind=one.kind,
            parent=parent.name,
            parent_kind=parent.kind,
        )
    ]


NODE_RULES: Final = Rules(
    NODE, _validate, _check, _change, name_problems=partial(name_problems, where="name", host=True)
)
FAULT_DOMAIN_RULES: Final = Rules(
    FAULT_DOMAINS, _validate_tree, _check_tree, change=lambda plan, _, __: _all_guards(plan.view)
)
