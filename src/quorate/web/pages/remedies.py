"""Suggested fixes for problems, with buttons that lead to the matching page or dialog.

The daemon's suggestions mention CLI commands. Each command that the console supports is replaced with a button.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterable, Mapping, Sequence
from typing import Final
from urllib.parse import quote, urlencode

from quorate.model.base import LocalValue
from quorate.model.common_properties import RESOURCE_PROPERTIES, find_common_property
from quorate.model.resources.names import full_name
from quorate.model.text.formatting import capitalize_sentence
from quorate.output.actions import ACTIONS, ObjectKind
from quorate.schema.explanations import CandidateNodeView, GroupExplanation
from quorate.schema.objects import ReasonView
from quorate.web.pages.dialog import SETTING_FIELD_PREFIX

MAX_REMEDIES: Final = 3
_COMMAND: Final = re.compile(r"(?P<lead>run: |run here: |: )?\bquorate (?P<words>[^,;(]+?)(?=[,;]| \(|\. |\.?$)")
_CONDITION: Final = re.compile(r"(^|[.;] )(if|when|to) [^,.;]*$", re.IGNORECASE)
"""Matches the start of a sentence that is incomplete without its command."""
_KINDS: Final[Mapping[str, ObjectKind]] = {"group": "groups", "node": "nodes", "resource": "resources"}


class Button(LocalValue):
    """A link styled as a button. Its label ends with "…" if it opens a dialog."""

    words: str
    link: str

    @property
    def is_dialog(self) -> bool:
        """Return True if the link leads to a dialog."""
        return self.words.endswith("…")


class Remedy(LocalValue):
    """A suggested fix for a problem, with buttons that apply it."""

    words: str
    buttons: tuple[Button, ...] = ()


def object_path(kind: ObjectKind, name: str) -> str:
    """Return the path of an object's page."""
    return f"/{kind}/{quote(name, safe='')}"


def view_button(kind: ObjectKind, name: str) -> Button:
    """Return a button that links to an object's page."""
    return Button(f"See {name}", object_path(kind, name))


def action_button(kind: ObjectKind, name: str, verb: str, **query: str) -> Button:
    """Return a button that opens an action's dialog."""
    link = f"{object_path(kind, name)}/{verb}{'?' if query else ''}{urlencode(query)}"
    return Button(f"{ACTIONS[kind, verb].title.replace('{}', name)}…", link)


def edit_button(resource: str) -> Button:
    """Return a button that opens a resource's settings dialog."""
    return Button(f"Change {resource.rpartition('/')[2]}…", f"{object_path('resources', resource)}/change")


def parse_remedy(text: str) -> Remedy:
    """Parse the text of a suggested fix, and replace the CLI commands in it with buttons where possible."""
    buttons = list[Button]()

    def without_command(found: re.Match[str]) -> str:
        try:
            button = _button_for_command(shlex.split(found["words"]))
        except ValueError:  # a quoted value continues after a comma
            button = None
        if button is None:
            return found[0]
        buttons.append(button)
        does = button.words[0].lower() + button.words[1:].removesuffix("…")
        if found["lead"] != ": ":
            return does
        return f", {does}" if _CONDITION.search(text, 0, found.start()) else ""

    words = _COMMAND.sub(without_command, text).removesuffix(".")
    return Remedy(f"{capitalize_sentence(words)}.", tuple(dict.fromkeys(buttons)))


def _button_for_command(argv: Sequence[str]) -> Button | None:
    match argv:
        case ["explain", noun, name] | [noun, "show", name] if noun in _KINDS:
            return view_button(_KINDS[noun], name)
        case ["what-if", "--node-loss", name]:
            return view_button("nodes", name)
        case ["node", "confirm-off", "--old-cluster"]:
            return Button("Confirm that the old machines are off…", "/cluster/confirm-old-cluster-off")
        case ["replica", "restart", name]:
            return action_button("groups", name, "restart-replicas")
        case ["replica", "list", name]:
            return view_button("groups", name)
        case ["resource", "set", name, pair] if find_common_property(RESOURCE_PROPERTIES, pair.partition("=")[0]):
            setting, _, value = pair.partition("=")
            return _button_for_setting("resource", name, setting, value.split())
        case ["logs", name, *_] if name != "--runs":
            return Button(f"See the log of {name}", f"{object_path('resources', name)}/log")
        case ["resource", "create", _, "--group", group, *_]:
            return Button("Add a resource…", f"{object_path('groups', group)}/add")
        case [noun, "set", name, option, *values] if noun in _KINDS and option.startswith("--"):
            return _button_for_setting(noun, name, option.removeprefix("--").replace("-", "_"), values)
        case [noun, verb, flag, name, *options] if noun in _KINDS and flag.startswith("--"):
            acts = {action.command: own for (kind, own), action in ACTIONS.items() if kind == _KINDS[noun]}
            return _button_for_verb(_KINDS[noun], name, acts.get(f"{verb} {flag}", ""), options)
        case [noun, verb, name, *options] if noun in _KINDS:
            return _button_for_verb(_KINDS[noun], name, verb, options)
    return next((button for start, button in _CLUSTER_BUTTONS.items() if tuple(argv[: len(start)]) == start), None)


_CLUSTER_BUTTONS: Final[Mapping[tuple[str, ...], Button]] = {
    ("cluster", "resume-failover"): Button("Resume failover…", "/cluster/resume-failover"),
    ("cluster", "maintenance", "--off"): Button("End the maintenance…", "/cluster/end-maintenance"),
    ("fence", "create"): Button("Add a fence device…", "/fencing/add"),
    ("fence", "test"): Button("See the fence devices", "/fencing"),
    ("quorum", "show"): Button("See who votes", "/quorum"),
    ("quorum", "set"): Button("Set the quorum", "/make/quorum"),
}


def _button_for_verb(kind: ObjectKind, name: str, verb: str, options: Sequence[str]) -> Button | None:
    verb = "end-maintenance" if "--off" in options else "accept-loss" if "--accept-loss" in options else verb
    target = {"to": options[options.index("--to") + 1]} if "--to" in options[:-1] else {}
    return action_button(kind, name, verb, **target) if (kind, verb) in ACTIONS else None


def _button_for_setting(noun: str, name: str, setting: str, values: Sequence[str]) -> Button:
    if noun == "resource" and setting.startswith(("health_check", "possible_owner", "depends_on", "set")):
        return edit_button(name)
    query = f"?{urlencode({SETTING_FIELD_PREFIX + setting: values[0]})}" if values and not values[0].isupper() else ""
    return Button("Change the setting…", f"/settings/{noun}/{quote(name, safe='')}/{setting}{query}")


def placement_remedies(found: GroupExplanation, since: Mapping[str, str]) -> tuple[Remedy, ...]:
    """Return suggested fixes that would give a group another node to fail over to.

    `since` maps each node name to the formatted time at which the node entered its current state.
    """
    remedies = list[Remedy]()
    limited = list[str]()
    for candidate, reason in _ineligible_nodes(found.nodes):
        node = candidate.node
        page = (view_button("nodes", node),)
        match reason.code:
            case "node_down":
                at = f": down since {since[node]}" if since.get(node) else ": it is down"
                remedies.append(Remedy(f"Repair {node}{at}.", page))
            case "node_paused" | "node_draining":
                remedies.append(
                    Remedy(f"Resume {node}, which gets no groups now.", (action_button("nodes", node, "resume"),))
                )
            case "node_in_maintenance":
                remedies.append(
                    Remedy(f"End the maintenance of {node}.", (action_button("nodes", node, "end-maintenance"),))
                )
            case "lacks_capacity":
                remedies.append(Remedy(f"Make room on {node}: {reason.subject}, {reason.detail}.", page))
            case "replica_incomplete" | "replica_behind":
                remedies.append(
                    Remedy(f"Wait until the replica on {node} has caught up. If it stalls, check that node.")
                )
            case "not_possible_owner":
                limited.append(reason.subject)
            case "anti_affinity":
                remedies.append(Remedy(f"Move the group of class {reason.subject} away from {node}.", page))
            case _:
                pass
    for resource in dict.fromkeys(limited):
        link = edit_button(full_name(found.group, resource)).link
        remedies.insert(1, Remedy(f"Let {resource} run on more nodes.", (Button("Change its nodes…", link),)))
    return tuple(remedies[:MAX_REMEDIES])


def _ineligible_nodes(candidates: Iterable[CandidateNodeView]) -> Iterable[tuple[CandidateNodeView, ReasonView]]:
    for candidate in sorted(candidates, key=lambda one: one.node):
        if not candidate.rank and not candidate.owner and candidate.reason_data:
            yield candidate, candidate.reason_data[0]
