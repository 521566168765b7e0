"""Turns explanations of the cluster into pages for people."""

from __future__ import annotations

from quorate.model.messages.message import with_kind
from quorate.model.shown_text import in_state, readable
from quorate.output.page import Page, Section, Table
from quorate.output.replicas import replicas_section
from quorate.schema.explanations import GroupExplanation, NodeExplanation, ResourceExplanation


def _without_empty_sections(*sections: Section) -> Page:
    """Return a page without the empty sections."""
    return Page(tuple(section for section in sections if section.sentences or section.facts or section.table))


def group_page(found: GroupExplanation) -> Page:
    """Return the page that explains why a group is on its node."""
    on = f" on {found.owner}" if found.owner else ""
    rows = tuple(
        (node.node, "owner" if node.owner else "-", str(node.rank) if node.rank else "-", node.why)
        for node in found.nodes
    )
    return _without_empty_sections(
        Section(sentences=(f"group {found.group} {in_state(found.state)}{on}",)),
        Section("Why on this node", sentences=found.why_here),
        Section("Why it does not run", sentences=found.why_not_running),
        Section("What it waits for", sentences=found.waits_for),
        Section("What the cluster does next", sentences=found.due_now),
        Section("What would help", sentences=found.what_would_help),
        *replicas_section(found.replication),
        Section("Nodes", table=Table(("node", "now", "rank", "why"), rows)),
    )


def node_page(found: NodeExplanation) -> Page:
    """Return the page that explains the state of a node."""
    hosts = tuple((h.group, readable(h.state), "; ".join(h.why), "; ".join(h.next) or "-") for h in found.hosts)
    others = tuple((e.group, str(e.rank) if e.rank else "cannot", e.why) for e in found.elsewhere)
    return _without_empty_sections(
        Section(sentences=(f"{with_kind(found.node)} is {readable(found.state)}",)),
        Section("Why", sentences=found.why_so),
        Section("What must still leave the node", sentences=found.leaving),
        Section("What would help", sentences=found.what_would_help),
        Section("Groups on this node", table=Table(("group", "state", "why on this node", "what happens next"), hosts)),
        Section("Groups on other nodes", table=Table(("group", "rank", "why"), others)),
    )


def resource_page(found: ResourceExplanation) -> Page:
    """Return the page that explains the state of a resource."""
    return _without_empty_sections(
        Section(sentences=(f"resource {found.resource} of group {found.group} {in_state(found.state)}",)),
        Section("Why", sentences=found.why_so),
        Section("What it waits for", sentences=found.waits_for),
        Section("If it fails", sentences=found.if_it_fails),
        Section("Failures", sentences=found.failures),
        Section("What would help", sentences=found.what_would_help),
    )
