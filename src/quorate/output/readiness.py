"""Formats the readiness of a group's possible owners, and the drift between them."""

from __future__ import annotations

import shlex
from typing import Final

from quorate.model.text.formatting import humanize_identifier, join_names
from quorate.output.page import Page, Section, Table
from quorate.schema.readiness import FindingView, GroupReadiness

DRIFT_STATES: Final = {"new": "new, no warning yet", "warning": "warning", "accepted": "accepted"}


def finding_text(finding: FindingView) -> str:
    """Return a finding with its resource, and with the output of its test if the response has it."""
    text = f"{finding.resource}: {finding.what}" + (f": {finding.output}" if finding.output else "")
    return f"not checked: {text}" if finding.result == "not_checked" else text


def readiness_page(found: GroupReadiness) -> Page:
    """Format a table of the possible owners, the findings of each, and the differences between them."""
    rows = tuple((one.node, humanize_identifier(one.state)) for one in found.nodes)
    sections = [Section(f"Would {found.group} start?", table=Table(("node", "readiness"), rows))]
    if found.late:
        late = f"no new result came from {join_names(found.late)}, so the last one is shown"
        sections.append(Section(sentences=(late,)))
    if silent := [one.node for one in found.nodes if one.state == "unknown" and not one.findings]:
        sections.append(Section(sentences=(f"there is no result from {join_names(silent)}; see: quorate status",)))
    texts = {one.node: [*map(finding_text, one.findings)] for one in found.nodes}
    first, *others = texts.values() or [[]]
    common = [text for text in first if others and all(text in one for one in others)]
    own = {f"On {node}": [text for text in one if text not in common] for node, one in texts.items()}
    sections += (Section(title, sentences=tuple(one)) for title, one in {**own, "On all nodes": common}.items() if one)
    if found.drift:
        sentences = [f"{one.what} ({DRIFT_STATES[one.state]})" for one in found.drift]
        if any(one.state != "accepted" for one in found.drift):
            sentences.append(f"if these are intended: quorate group set {shlex.quote(found.group)} --accept-drift")
        sections.append(Section("Drift", sentences=tuple(sentences)))
    return Page(tuple(sections))
