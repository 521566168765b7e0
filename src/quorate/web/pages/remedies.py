"""What would let another node take a group, each with the page or dialog where people can do it."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Final
from urllib.parse import quote

from quorate.model.base import LocalValue
from quorate.model.resources.names import full_name
from quorate.model.shown_text import counted
from quorate.schema.explanations import CandidateView, GroupExplanation
from quorate.schema.objects import ReasonView

MOST_REMEDIES: Final = 3


class Remedy(LocalValue):
    """One thing that would help."""

    words: str
    link: str
    button: str
    is_dialog: bool = False


def placement_remedies(found: GroupExplanation, since: Mapping[str, str]) -> tuple[Remedy, ...]:
    """Return the simplest remedies that let a further node take the group.

    `since` contains the time from which each node has its present state.
    """
    remedies = list[Remedy]()
    limited: dict[str, list[str]] = {}
    for candidate, reason in _reasons(found.nodes):
        node, page = candidate.node, f"/nodes/{quote(candidate.node)}"
        match reason.code:
            case "node_down":
                at = f": down since {since[node]}" if since.get(node) else ": it is down"
                remedies.append(Remedy(f"Repair {node}{at}.", page, f"See {node}"))
            case "node_paused" | "node_draining":
                remedies.append(Remedy(f"Resume {node}, which gets no groups now.", f"{page}/resume", "Resume…", True))
            case "node_in_maintenance":
                end = f"{page}/end-maintenance"
                remedies.append(Remedy(f"End the maintenance of {node}.", end, "End the maintenance…", True))
            case "lacks_capacity":
                remedies.append(Remedy(f"Make room on {node}: {reason.subject}, {reason.detail}.", page, f"See {node}"))
            case "not_possible_owner":
                limited.setdefault(reason.subject, []).append(node)
            case "anti_affinity":
                remedies.append(
                    Remedy(f"Move the group of class {reason.subject} away from {node}.", page, f"See {node}")
                )
            case _:
                pass
    for resource, nodes in limited.items():
        words = f"Let {resource} run on more nodes: {counted(len(nodes), 'node')} cannot run it now."
        remedies.insert(
            1,
            Remedy(
                words,
                f"/resources/{quote(full_name(found.group, resource), safe='')}/change",
                "Change its nodes…",
                True,
            ),
        )
    return tuple(remedies[:MOST_REMEDIES])


def _reasons(candidates: Iterable[CandidateView]) -> Iterable[tuple[CandidateView, ReasonView]]:
    """Yield each node that cannot run the group, with the first reason."""
    for candidate in sorted(candidates, key=lambda one: one.node):
        if not candidate.rank and not candidate.owner and candidate.reason_data:
            yield candidate, candidate.reason_data[0]
