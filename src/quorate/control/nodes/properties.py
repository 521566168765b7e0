"""Set the properties of a node, such as its voting weight and its fault domains.

The weight says whether the node may vote. The cluster adjusts the etcd votes asynchronously (`core.quorum.votes`).
"""

from __future__ import annotations

from collections.abc import Mapping

from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction
from quorate.control.execution.lookup import find_node
from quorate.control.planner import change_object, describe_properties, with_properties
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.fault_domains import domain_path, fault_domains
from quorate.model.base import replace
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.common_properties import NODE_SCHEMA, parse_common_properties
from quorate.model.problems import Problem, Refused, error
from quorate.model.resources.properties import PropertyValue
from quorate.schema.changes import PropertyChange


def change_node(
    view: ClusterView, name: str, request: PropertyChange, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Set the weight, the site, the fault domains, the labels or the capacity of a node.

    A node with weight 1 may vote. A node with weight 0 never votes, but does everything else.
    """
    problems = [] if request.properties else [error("no_property_given", where="properties")]
    if (node := find_node(view, name, problems)) is None:
        raise Refused((*problems, *parse_common_properties(NODE_SCHEMA, request.properties, "properties")[1]))
    changed, detail = (
        requested_node(view, node, request.properties, problems),
        describe_properties(node, request.properties),
    )
    return change_object(view, node, changed, change_context, "set", detail, problems=problems)


def requested_node(
    view: ClusterView, node: NodeSpec, given: Mapping[str, PropertyValue], problems: list[Problem]
) -> NodeSpec:
    """Return the record with these properties, and add their faults to `problems`.

    If only a rack or a chassis is given, the fault domains that contain it are filled in.
    """
    wanted, names = with_properties(node, given, problems), parse_common_properties(NODE_SCHEMA, given, "")[0]
    if not names.keys() & {"site", "fault_domain"}:
        return wanted
    domains, site = fault_domains(view, without=node.node), wanted.site
    path = domain_path(domains, wanted.fault_domain[0]) if wanted.fault_domain else ()
    if path and "site" not in names:
        site = next((one.name for one in path[:-1] if one.kind == "site"), "")
    inner = (*(one.name for one in path[:-1] if one.kind != "site"), *wanted.fault_domain)
    site, *rest = (domains[name.casefold()].name if name.casefold() in domains else name for name in (site, *inner))
    return replace(wanted, site=site, fault_domain=tuple(rest))
