"""Format the reasons for the cluster's decisions as sentences, such as why a group moved to a node.

A `Reason` has a code that selects a template in the message catalog, and values for the template's placeholders. An
unknown code, such as one from a newer release, is shown as it is.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from typing import Final

from quorate.core.view.cluster_view import ClusterView
from quorate.model.messages.message import fill_template, with_node_prefix
from quorate.model.messages.reasons import ASSIGNMENT_CAUSES, REASONS, STOP_PROOFS
from quorate.model.resources.workload import Reason, ResourceState, display_state
from quorate.model.text.formatting import humanize_identifier, pluralize, state_phrase

NodeNameLookup = Callable[[int], str]


_PAST: Final = {
    "is": "was",
    "are": "were",
    "has": "had",
    "have": "had",
    "can": "could",
    "cannot": "could not",
    "does": "did",
    "goes": "went",
    "needs": "needed",
}


def reason_phrase(reason: Reason, name_of: NodeNameLookup, *, past: bool = False) -> str:
    """Format a reason as text, with neither an initial capital nor a final period."""
    message = REASONS.get(reason.code)
    if message is None:
        about = f" {name_of(reason.node)}" if reason.node else ""
        return f"{reason.code}{about} {reason.subject} {reason.detail}".strip()
    values: dict[str, object] = {
        "node": name_of(reason.node),
        "subject": reason.subject or "somebody",
        "detail": reason.detail or "no detail",
        "proof": proof_sentence(reason.detail),
        "to": f" to {name_of(reason.node)}" if reason.node else "",
        "place": f", or its {humanize_identifier(reason.detail)}," if reason.detail not in {"", "node"} else "",
        "because": f": {reason.detail}" if reason.detail else "",
        "others": pluralize(int(reason.detail), "other group") if reason.detail.isdecimal() else "other groups",
        "best": name_of(int(reason.detail)) if reason.detail.isdecimal() else "the best node",
        "where": f"the {humanize_identifier(reason.subject)} of " if reason.subject not in {"", "node"} else "",
    }
    text = re.sub(r"\w+", lambda word: _PAST.get(word[0], word[0]), message.text) if past else message.text
    return fill_template(text, values)


def resource_state_text(state: ResourceState) -> str:
    """Format a resource state as a phrase that follows the resource's name, such as "is online"."""
    unable = {"cannot_here": " (it cannot run there)", "cannot_anywhere": " (it cannot run on any node)"}
    return state_phrase(display_state(state)) + unable.get(state, "")


def describe_assignment_cause(cause: str) -> str:
    """Return the text that explains why a group got its owner, for a cause code such as `node_lost`."""
    found = ASSIGNMENT_CAUSES.get(cause)
    return found.text if found is not None else cause or "no cause is recorded"


def proof_sentence(proof: str) -> str:
    """Return the text that says why a lost node is known to have stopped, for example because it was fenced."""
    found = STOP_PROOFS.get(proof)
    return found.text if found is not None else proof


def node_name(view: ClusterView, node: int) -> str:
    """Return the name of a node, even of an evicted one. Fall back to its number."""
    if (known := view.nodes.get(node)) is not None:
        return known.record.name
    if (evicted := view.evicted.get(node)) is None:
        return f"node {node}"
    name = evicted.record.name
    is_taken = any(one.record.name.casefold() == name.casefold() for one in view.nodes.values())
    return f"{name} (evicted)" if is_taken else name


def node_label(view: ClusterView, node: int) -> str:
    """Return the name of a node as it appears in a sentence, such as "node web1"."""
    return with_node_prefix(node_name(view, node))


def format_reason(view: ClusterView, reason: Reason) -> str:
    """Format a reason as text, with the node names from `view`."""
    return reason_phrase(reason, lambda node: node_name(view, node))


def format_past_reason(view: ClusterView, reason: Reason) -> str:
    """Format the reason for an earlier decision in the past tense, because it may no longer be true."""
    return reason_phrase(reason, lambda node: node_name(view, node), past=True)
