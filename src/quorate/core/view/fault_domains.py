"""Determine which fault domains contain which nodes.

A fault domain exists if it was created explicitly, or if a node names it. Names are unique and case-insensitive.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from quorate.core.view.cluster_view import ClusterView
from quorate.model.cluster.fault_domains import FAULT_DOMAIN_KINDS, FaultDomain, FaultDomainKind, FaultDomainTree
from quorate.model.cluster.nodes import NodeSpec

FaultDomainsByName = Mapping[str, FaultDomain]
"""Fault domains by their names in lower case."""


def configured_domains(view: ClusterView) -> FaultDomainTree:
    """Return the explicitly configured fault domains, without those that exist only because a node names them."""
    return view.fault_domains.record if view.fault_domains is not None else FaultDomainTree()


def node_domain_names(spec: NodeSpec) -> tuple[str, ...]:
    """Return the names of the fault domains that contain a node, the largest first."""
    return tuple(name for _, name in _places(spec.site, spec.fault_domain))


def _places(site: str, inner: tuple[str, ...]) -> Iterator[tuple[FaultDomainKind, str]]:
    if site:
        yield "site", site
    yield from zip(FAULT_DOMAIN_KINDS[1:], inner, strict=False)


def fault_domains(view: ClusterView, *, without: int = 0) -> dict[str, FaultDomain]:
    """Return all fault domains by lowercase name. Omit domains that exist only because node `without` names them."""
    found = dict(configured_domains(view).domains)
    for node, known in sorted(view.nodes.items()):
        parent = ""
        for kind, name in _places(known.record.site, known.record.fault_domain) if node != without else ():
            parent = found.setdefault(name.casefold(), FaultDomain(name=name, kind=kind, parent=parent)).name
    return found


def domain_path(domains: FaultDomainsByName, name: str) -> tuple[FaultDomain, ...]:
    """Return the fault domain with this name and its ancestors, the outermost first."""
    found: list[FaultDomain] = []
    while (one := domains.get(name.casefold())) is not None and len(found) < len(FAULT_DOMAIN_KINDS):
        found.insert(0, one)
        name = one.parent
    return tuple(found)


def nodes_in_domain(view: ClusterView, name: str) -> frozenset[int]:
    """Return the nodes that a fault domain contains, directly or in smaller fault domains."""
    folded = name.casefold()
    return frozenset(
        node
        for node, known in view.nodes.items()
        if folded in {one.casefold() for one in node_domain_names(known.record)}
    )
