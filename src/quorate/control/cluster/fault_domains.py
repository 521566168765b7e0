"""Commands that create, change, delete and import fault domains.

If a fault domain is renamed or moved, the same transaction changes the records of its nodes.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from itertools import takewhile

from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction, with_audit
from quorate.control.execution.lookup import find_node
from quorate.control.execution.names import name_in_use_error, name_problems, unknown_name_error
from quorate.control.execution.read_context import ReadContext
from quorate.control.planner import change_objects
from quorate.control.rules.nodes import validate_parent_domain
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.fault_domains import (
    FaultDomainsByName,
    configured_domains,
    domain_path,
    fault_domains,
    node_domain_names,
)
from quorate.core.view.reasons import node_name
from quorate.core.view.references import Target
from quorate.model.base import replace
from quorate.model.cluster.fault_domains import FAULT_DOMAIN_KINDS, FaultDomain, FaultDomainTree
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.kinds import key_of
from quorate.model.problems import MAX_REPORTED_PROBLEMS, Problem, Refused, error, warning
from quorate.schema.fault_domains import FaultDomainChange, FaultDomainList, FaultDomainView, NewFaultDomain

FaultDomainByNode = Mapping[int, str]


def list_fault_domains(context: ReadContext) -> FaultDomainList:
    """Return all fault domains with their nodes, in tree order."""
    view = context.view
    domains = fault_domains(view)
    nodes: dict[str, list[str]] = {}
    for node, place in _innermost_domains(view).items():
        nodes.setdefault(place.casefold(), []).append(node_name(view, node))
    ordered = sorted(
        domains.values(), key=lambda one: [each.name.casefold() for each in domain_path(domains, one.name)]
    )
    return FaultDomainList(
        domains=tuple(
            FaultDomainView(
                name=one.name,
                kind=one.kind,
                parent=one.parent,
                description=one.description,
                location=one.location,
                nodes=tuple(nodes.get(one.name.casefold(), ())),
            )
            for one in ordered
        )
    )


def create_fault_domain(
    view: ClusterView, request: NewFaultDomain, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Create a site, a rack or a chassis. `quorate node set` assigns nodes to it."""
    domains = fault_domains(view)
    parent = domains.get(request.parent.casefold())
    kind = request.kind or (
        FAULT_DOMAIN_KINDS[min(FAULT_DOMAIN_KINDS.index(parent.kind) + 1, 2)] if parent is not None else "site"
    )
    new = FaultDomain(
        name=request.name, kind=kind, parent=request.parent, description=request.description, location=request.location
    )
    problems = _name_problems(domains, new)
    domains[new.name.casefold()] = new
    problems += validate_parent_domain(domains, new)
    if problems:
        raise Refused(problems)
    return _build_transaction(
        view,
        domains,
        _persistent_domains(view, domains, new.name),
        _innermost_domains(view),
        change_context,
        "create",
        new.name,
    )


def change_fault_domain(
    view: ClusterView, name: str, request: FaultDomainChange, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Change a fault domain's name, parent or description. Its nodes and child domains stay in it."""
    domains = fault_domains(view)
    previous = _require(domains, name)
    given = {field: value for field in request.__struct_fields__ if (value := getattr(request, field)) is not None}
    changed = replace(previous, **given)
    old, new = previous.name.casefold(), changed.name.casefold()
    problems = _name_problems(domains, changed) if old != new else []
    del domains[old]
    domains[new] = changed
    problems += validate_parent_domain(domains, changed)
    if problems:
        raise Refused(problems)
    domains |= {key: replace(one, parent=changed.name) for key, one in domains.items() if one.parent.casefold() == old}
    places = {
        node: changed.name if place.casefold() == old else place for node, place in _innermost_domains(view).items()
    }
    verb = "rename" if changed.name != previous.name else "set"
    # A fault domain that only nodes name stays so after a rename.
    is_stored = old in configured_domains(view).domains or changed != replace(previous, name=changed.name)
    kept = _persistent_domains(view, domains, changed.name if is_stored else "")
    return _build_transaction(view, domains, kept, places, change_context, verb, changed.name, previous.name)


def delete_fault_domain(view: ClusterView, name: str, change_context: ChangeContext) -> Transaction[ChangeResult]:
    """Delete a fault domain that contains neither nodes nor other fault domains."""
    domains = fault_domains(view)
    one = _require(domains, name)
    folded = one.name.casefold()
    inside = [each.name for each in domains.values() if each.parent.casefold() == folded]
    inside += [node_name(view, node) for node, place in _innermost_domains(view).items() if place.casefold() == folded]
    if inside:
        contents = ", ".join(sorted(inside))
        raise Refused([error("fault_domain_in_use", where="name", kind=one.kind, name=one.name, contents=contents)])
    del domains[folded]
    return _build_transaction(
        view, domains, _persistent_domains(view, domains), _innermost_domains(view), change_context, "delete", one.name
    )


def import_fault_domains(
    view: ClusterView, request: FaultDomainList, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Replace all fault domains with an imported list. Nodes missing from the list get no fault domain."""
    problems: list[Problem] = []
    domains: dict[str, FaultDomain] = {}
    places = dict.fromkeys(view.nodes, "")

    def has_room(_: object) -> bool:
        return len(problems) <= MAX_REPORTED_PROBLEMS  # each unknown name costs a search for a similar one

    for rank, given in enumerate(request.domains):
        one = FaultDomain(
            name=given.name,
            kind=given.kind,
            parent=given.parent,
            description=given.description,
            location=given.location,
        )
        problems += _name_problems(domains, one, f"domains.{rank}.name")
        domains[one.name.casefold()] = one
        for name in takewhile(has_room, given.nodes):
            node = find_node(view, name, problems, f"domains.{rank}.nodes")
            if node is not None and places[node.node]:
                where, other = f"domains.{rank}.nodes", places[node.node]
                problems.append(error("node_in_two_places", where=where, node=node.name, one=other, other=one.name))
            elif node is not None:
                places[node.node] = one.name
    for rank, one in enumerate(takewhile(has_room, domains.values())):
        problems += validate_parent_domain(domains, one, f"domains.{rank}.parent")
    if problems:
        raise Refused(problems)
    change = _build_transaction(view, domains, domains, places, change_context, "import", "fault domains")
    return replace(change, result=replace(change.result, warnings=tuple(_import_warnings(view, domains, places))))


def _import_warnings(view: ClusterView, domains: FaultDomainsByName, places: FaultDomainByNode) -> Iterator[Problem]:
    previous = fault_domains(view)
    if deleted := [f"{previous[key].kind} {previous[key].name}" for key in sorted(previous.keys() - domains.keys())]:
        yield warning("fault_domains_deleted", where="domains", names=", ".join(deleted))
    if left := [
        node_name(view, node) for node, place in _innermost_domains(view).items() if place and not places[node]
    ]:
        yield warning("nodes_leave_fault_domains", where="domains", nodes=", ".join(left))


def _innermost_domains(view: ClusterView) -> dict[int, str]:
    return {node: next(reversed(node_domain_names(known.record)), "") for node, known in sorted(view.nodes.items())}


def _persistent_domains(view: ClusterView, domains: FaultDomainsByName, changed: str = "") -> FaultDomainsByName:
    """Select from `domains` those to write to etcd: the ones already there, `changed`, and its ancestors."""
    stay = configured_domains(view).domains.keys() | {one.name.casefold() for one in domain_path(domains, changed)}
    return {key: one for key, one in domains.items() if key in stay}


def _build_transaction(
    view: ClusterView,
    domains: FaultDomainsByName,
    kept: FaultDomainsByName,
    places: FaultDomainByNode,
    change_context: ChangeContext,
    verb: str,
    name: str,
    previous_name: str = "",
) -> Transaction[ChangeResult]:
    nodes = (with_fault_domains(view.nodes[node].record, domain_path(domains, place)) for node, place in places.items())
    wanted = {key_of(spec): spec for spec in (FaultDomainTree(domains=dict(sorted(kept.items()))), *nodes)}
    renamed: dict[Target, str] = {("fault_domain", True, previous_name.casefold()): name} if previous_name else {}
    change = change_objects(view, wanted, change_context, ChangeResult(id=name, name=name), renamed=renamed)
    return with_audit(change, change_context, verb, "fault domain") if change.writes else change


def with_fault_domains(node: NodeSpec, path: Iterable[FaultDomain]) -> NodeSpec:
    """Return the node's spec with its fault domains set to `path`, outermost first."""
    path = tuple(path)
    site = next((one.name for one in path if one.kind == "site"), "")
    return replace(node, site=site, fault_domain=tuple(one.name for one in path if one.kind != "site"))


def _require(domains: FaultDomainsByName, name: str) -> FaultDomain:
    found = domains.get(name.casefold())
    if found is None:
        raise Refused([unknown_name_error("fault domain", name, [one.name for one in domains.values()], "name")])
    return found


def _name_problems(domains: FaultDomainsByName, one: FaultDomain, where: str = "name") -> list[Problem]:
    problems = name_problems(one.name, where, host=True)
    if one.name.casefold() in domains:
        problems.append(name_in_use_error("fault domain", one.name, where))
    return problems
