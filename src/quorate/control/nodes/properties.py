"""Set the properties of a node, such as its voting weight and its fault domains (behaviours 02 §8.6).

The weight says whether the node may vote. The cluster adjusts the etcd votes asynchronously (`core.quorum.votes`).

A new weight is refused if the remaining voters would have no quorum. Weight changes are serialized, because two
concurrent commands could each rely on the vote that the other removes.
"""

from __future__ import annotations

from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction, no_change, put, with_audit
from quorate.control.execution.group_state import removed_label_problems
from quorate.control.execution.lookup import find_node
from quorate.control.execution.names import name_problems
from quorate.core.quorum.votes import failure_tolerance, majority_size
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.fault_domains import domain_path, fault_domains
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.fault_domains import FAULT_DOMAIN_KINDS
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.common_properties import NODE_SCHEMA, parse_common_properties, to_record_fields
from quorate.model.problems import Problem, Refused, error, has_errors, warning
from quorate.model.records import unchanged_guard
from quorate.schema.changes import PropertyChange


def change_node(
    view: ClusterView, name: str, request: PropertyChange, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Set the weight, the site, the fault domains, the labels or the capacity of a node.

    A node with weight 1 may vote. A node with weight 0 never votes, but does everything else.
    """
    problems: list[Problem] = []
    node = find_node(view, name, problems)
    values, faults = parse_common_properties(NODE_SCHEMA, request.properties, "properties")
    problems += faults
    if not request.properties:
        problems.append(error("no_property_given", where="properties"))
    changed = (
        replace(node, **to_record_fields(NODE_SCHEMA, values))
        if node is not None and not has_errors(problems)
        else None
    )
    if changed is not None and values.keys() & {"site", "fault_domain"}:
        changed = _with_fault_domain_path(view, changed, site_given="site" in values, problems=problems)
    if node is None or changed is None or has_errors(problems):
        raise Refused(problems)
    done = ChangeResult(id=str(node.node), name=node.name)
    if changed == node:
        return no_change(replace(done, changed=False))
    found = vote_removal_problems(view, node) if changed.weight == 0 != node.weight else []
    found += removed_label_problems(view, node, changed)
    if has_errors(found):
        raise Refused(found)
    key = f"{keys.SPEC_NODE}{node.node}"
    change = Transaction(
        guards=(
            *(unchanged_guard(f"{keys.SPEC_NODE}{n}", known) for n, known in sorted(view.nodes.items())),
            unchanged_guard(keys.SPEC_FAULT_DOMAINS, view.fault_domains),
        ),
        writes=(put(key, changed),),
        result=replace(done, warnings=tuple(found)),
    )
    detail = ", ".join(f"{name}={value}" for name, value in sorted(values.items()))
    return with_audit(change, change_context, "set", "node", detail)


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


def _with_fault_domain_path(
    view: ClusterView, wanted: NodeSpec, *, site_given: bool, problems: list[Problem]
) -> NodeSpec:
    """Return a node's spec with its complete fault domain path: site, rack and chassis.

    If only a rack or chassis is given, the domains that contain it are filled in. Adds a problem if a rack would be in
    two sites, or a chassis in two racks (decision 0187).
    """
    domains = fault_domains(view, without=wanted.node)
    inner = wanted.fault_domain
    known_path = domain_path(domains, inner[0]) if inner else ()
    outer, site = known_path[:-1], wanted.site
    if known_path and not site_given:
        site = next((one.name for one in outer if one.kind == "site"), "")
    inner = (*(one.name for one in outer if one.kind != "site"), *inner)
    where = "properties.fault_domain"
    if len(inner) >= len(FAULT_DOMAIN_KINDS):
        problems.append(error("fault_domains_too_deep", where=where, names=", ".join(inner)))
        return wanted
    path, parent = list[str](), ""
    for kind, name in zip(FAULT_DOMAIN_KINDS, (site, *inner), strict=False):
        known = domains.get(name.casefold())
        if name and known is None:
            problems += name_problems(name, "properties.site" if kind == "site" else where, host=True)
        elif known is not None and (known.kind != kind or known.parent.casefold() != parent.casefold()):
            place = f"in {known.parent}" if known.parent else f"a {known.kind} that is in no other fault domain"
            problems.append(error("fault_domain_elsewhere", where=where, name=known.name, place=place, to=parent))
        parent = known.name if known is not None else name
        path.append(parent)
    return replace(wanted, site=path[0], fault_domain=tuple(path[1:]))
