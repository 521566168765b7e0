"""Formats fault domains."""

from __future__ import annotations

from quorate.model.cluster.fault_domains import FAULT_DOMAIN_KINDS
from quorate.output.page import Page, Section, Table
from quorate.schema.fault_domains import FaultDomainList


def fault_domains_page(found: FaultDomainList) -> Page:
    """Return a page with one row for each fault domain, indented like a tree."""
    if not found.domains:
        return Page((Section(sentences=("there are no fault domains",)),))
    rows = tuple(
        (
            "  " * FAULT_DOMAIN_KINDS.index(one.kind) + one.name,
            one.kind,
            ", ".join(one.nodes) or "-",
            one.location,
            one.description,
        )
        for one in found.domains
    )
    return Page((Section(table=Table(("name", "kind", "nodes", "location", "description"), rows)),))
