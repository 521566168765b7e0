"""Formats the explanations of groups, nodes and resources."""

from __future__ import annotations

from quorate.model.base import replace
from quorate.model.text.formatting import humanize_identifier, join_names
from quorate.output.instances import instances_section
from quorate.output.page import Page, Section, Table
from quorate.output.replicas import replicas_section
from quorate.schema.explanations import GroupExplanation, NodeExplanation, ResourceExplanation


def _page(headline: str, *sections: Section) -> Page:
    found, told = [Section(sentences=(headline,))], set[str]()
    for section in sections:
        sentences = tuple(one for one in dict.fromkeys(section.sentences) if one not in told)
        told.update(sentences)
        if sentences or section.details or (section.table is not None and section.table.rows):
            found.append(replace(section, sentences=sentences))
    return Page(tuple(found))


def group_page(found: GroupExplanation) -> Page:
    """Return the page that explains why a group is on its node, or why it does not run."""
    others = sorted((node for node in found.nodes if not node.owner), key=lambda node: node.rank)
    equal = [node.node for node in others if any(reason.code == "by_number" for reason in node.reason_data)]
    able = [node.why for node in others if node.rank and node.node not in equal]
    if equal and not found.headline.endswith(" equally good."):
        able.insert(0, f"{join_names(equal)} {'is' if len(equal) == 1 else 'are'} equally good")
    if found.instances is not None:  # the instance table already shows these sentences
        told = "; ".join(one.detail for one in found.instances.nodes)
        why, waits = (
            tuple(one for one in both if one not in told) for both in (found.why_not_running, found.waits_for)
        )
        found = replace(found, why_not_running=why, waits_for=waits)
    return _page(
        found.headline,
        Section("What has failed inside its resources", sentences=found.embedded_failures),
        Section(
            "Why", sentences=(*found.why_not_running, *(() if found.running else found.waits_for), *found.why_here)
        ),
        Section("Why it stays there", sentences=found.waits_for),
        Section("What the cluster does next", sentences=found.due_now),
        Section("What would help", sentences=found.what_would_help),
        *replicas_section(found.replication),
        *instances_section(found.instances),
        Section("Other nodes that can run it, the best first", sentences=tuple(able)),
        Section("Nodes that cannot run it", sentences=tuple(node.why for node in others if not node.rank)),
    )


def node_page(found: NodeExplanation) -> Page:
    """Return the page that explains the state of a node."""
    hosts = tuple(
        (
            h.group,
            "unknown" if found.awaits_fencing else humanize_identifier(h.state),
            "; ".join(h.why) or "-",
            "; ".join(h.next) or "-",
        )
        for h in found.hosts
    )
    others = tuple((e.group, f"as choice {e.rank}" if e.rank else "no", e.why) for e in found.elsewhere)
    return _page(
        found.headline,
        Section("Details", sentences=found.why_so),
        Section("What must still leave the node", sentences=found.leaving),
        Section("What would help", sentences=found.what_would_help),
        Section("Groups on this node", table=Table(("group", "state", "why here", "what happens next"), hosts)),
        Section("Groups on other nodes", table=Table(("group", "can run here", "why"), others)),
    )


def resource_page(found: ResourceExplanation) -> Page:
    """Return the page that explains the state of a resource."""
    fails = "If it fails again" if found.state == "failed" else "If it fails"
    return _page(
        found.headline,
        Section("Details", sentences=(*found.why_so, *found.waits_for)),
        Section("What would help", sentences=found.what_would_help),
        Section("Failures", sentences=found.failures),
        Section(fails, sentences=found.if_it_fails if found.state != "offline" else ()),
    )
