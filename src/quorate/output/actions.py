"""The actions that users can run on a group, node or resource, and their predicted effects.

The web console and `quorate top` show the same dialog for each action: its options, its predicted effects, a reason for
the audit log, and the equivalent CLI command.
"""

from __future__ import annotations

import shlex
from collections.abc import Callable, Mapping
from typing import Final, Literal

from quorate.model.base import LocalValue
from quorate.model.text.formatting import format_duration_ms, pluralize
from quorate.schema.previews import PredictedStepView, Preview

ObjectKind = Literal["groups", "nodes", "resources"]
Role = Literal["operator", "administrator"]
Form = Mapping[str, str]
_IGNORE_LOCKED: Final = {"ignore_locked": "true"}
OVERRIDE_FIELD: Final = "override"
"""The name of the form field that forces an action past a safety check."""


class ChoiceField(LocalValue):
    """A dialog field with a fixed list of values."""

    name: str
    label: str
    values: tuple[tuple[str, str], ...]
    """Each value with its label. The first is the default."""


class Action(LocalValue):
    """An operation on a group, node or resource: its dialog, its API request and its CLI command."""

    title: str
    """The button's label, such as `Stop {}`. The object's name replaces `{}`."""
    note: str = ""
    """Additional information for the user."""
    choices: Callable[[tuple[str, ...]], tuple[ChoiceField, ...]] = lambda _: ()
    """Returns the dialog's fields, given the cluster's other nodes."""
    body: Callable[[Form], dict[str, object]] = lambda _: {}
    """Returns the request body. The form also holds the object's name, as `object`."""
    options: Callable[[Form], tuple[str, ...]] = lambda _: ()
    """Returns the options of the equivalent command."""
    query: Mapping[str, str] = {}
    """The query parameters of the request."""
    command: str = ""
    """The command's name, with its flag, if it differs from the action's."""
    route: str = ""
    """The last segment of the API path, if it differs from the action's name."""
    waits: bool = True
    """True if the command supports `--wait`."""
    needs_reason: bool = False
    """True if the cluster rejects the action without a reason."""
    role: Role = "operator"
    """The role that the action requires."""
    method: str = "POST"
    deletes_object: bool = False
    """True if the action deletes the object."""
    is_irreversible: bool = False
    """True if the action is irreversible, so the user must type the object's name to confirm."""
    runs_on_named_node: bool = False
    """True if only the named node can execute the action."""
    override: str = ""
    """The CLI option that forces the action past a safety check."""
    override_query: Mapping[str, str] = {}
    """The query parameters that are equivalent to `override`."""
    opposite: str = ""
    """The action that undoes this one."""
    is_in_menus: bool = True
    """False if the action is only offered as a suggested fix for a problem."""
    short_label: str = ""
    """The menu label, if it is not simply the title without the name."""

    @property
    def menu_label(self) -> str:
        """Return the label in the object's menu."""
        return self.short_label or self.title.replace(" {}", "").removesuffix(" of")


def _target(words: str) -> Callable[[tuple[str, ...]], tuple[ChoiceField, ...]]:
    return lambda nodes: (ChoiceField("to", words, (("", "the best node"), *((node, node) for node in nodes))),)


_HOURS: Final = ChoiceField(
    "for_s", "It ends", (("3600", "after 1 hour"), ("14400", "after 4 hours"), ("0", "when somebody ends it"))
)


_QUEUE: Final = ChoiceField(
    "queue", "If it cannot move", (("", "do nothing"), ("yes", "wait until it can move, and move it then"))
)


def _maintenance(what: str) -> Action:
    return Action(
        "Begin the maintenance of {}",
        f"The cluster does not react to failures of {what} until the maintenance ends.",
        lambda _: (_HOURS,),
        lambda form: {"on": True, "for_s": int(form.get("for_s") or 0)},
        lambda form: ("--for", f"{int(form['for_s']) // 3600}h") if int(form.get("for_s") or 0) else (),
        waits=False,
        needs_reason=True,
        opposite="end-maintenance",
    )


def _end_of_maintenance(what: str) -> Action:
    return Action(
        "End the maintenance of {}",
        f"The cluster reacts to failures of {what} again.",
        body=lambda _: {"on": False},
        options=lambda _: ("--off",),
        command="maintenance",
        route="maintenance",
        waits=False,
    )


ACTIONS: Final[Mapping[tuple[ObjectKind, str], Action]] = {
    ("groups", "move"): Action(
        "Move {}",
        choices=lambda nodes: (*_target("Move the group to")(nodes), _QUEUE),
        body=lambda form: {"to": form.get("to", ""), "queue": form.get("queue") == "yes"},
        options=lambda form: (
            *(("--to", form["to"]) if form.get("to") else ()),
            *(("--queue",) if form.get("queue") == "yes" else ()),
        ),
        override="--ignore-locked",
        override_query=_IGNORE_LOCKED,
    ),
    ("groups", "start"): Action("Start {}", override="--ignore-locked", override_query=_IGNORE_LOCKED, opposite="stop"),
    ("groups", "accept-loss"): Action(
        "Let {} continue without missing replicas",
        "All changes are lost that only the missing replicas have.",
        query={"accept_loss": "true"},
        options=lambda _: ("--accept-loss",),
        command="start",
        route="start",
        is_irreversible=True,
        is_in_menus=False,
    ),
    ("groups", "stop"): Action(
        "Stop {}",
        "The group stays offline until somebody starts it again.",
        override="--ignore-locked",
        override_query=_IGNORE_LOCKED,
        opposite="start",
    ),
    ("groups", "restart"): Action("Restart {}", override="--ignore-locked", override_query=_IGNORE_LOCKED),
    ("groups", "maintenance"): _maintenance("this group"),
    ("groups", "end-maintenance"): _end_of_maintenance("this group"),
    ("groups", "cancel-move"): Action("Cancel the move of {}", command="move --cancel"),
    ("groups", "destroy"): Action(
        "Destroy {}",
        "The group goes offline, and is deleted with all its resources.",
        options=lambda _: ("--yes",),
        command="delete --stop",
        role="administrator",
        waits=False,
        deletes_object=True,
        is_irreversible=True,
    ),
    ("nodes", "drain"): Action(
        "Drain {}",
        "The node gets no new groups until you resume it. It keeps its vote.",
        _target("Move its groups to"),
        lambda form: {"target": form.get("to", "")},
        lambda form: ("--to", form["to"]) if form.get("to") else (),
        opposite="resume",
    ),
    ("nodes", "pause"): Action(
        "Pause {}", "The node keeps its groups, and gets no new ones.", waits=False, opposite="resume"
    ),
    ("nodes", "resume"): Action(
        "Resume {}",
        choices=lambda _: (
            ChoiceField(
                "failback",
                "Groups that a drain has moved away",
                (("policy", "return if their settings say so"), ("immediate", "return now")),
            ),
        ),
        body=lambda form: {"failback": form.get("failback") or "policy"},
        options=lambda form: ("--failback", form["failback"]) if form.get("failback", "policy") != "policy" else (),
        waits=False,
    ),
    ("nodes", "maintenance"): _maintenance("this node"),
    ("nodes", "end-maintenance"): _end_of_maintenance("this node"),
    ("nodes", "stop"): Action(
        "Stop {}",
        "The node moves its groups away and leaves the cluster until it starts again.",
        runs_on_named_node=True,
    ),
    ("nodes", "restart"): Action(
        "Restart {}", "The node moves its groups away, stops, and starts again.", runs_on_named_node=True
    ),
    ("nodes", "clear-quarantine"): Action(
        "End the quarantine of {}",
        "The node can join again, although it has failed too often.",
        command="resume --from-quarantine",
        waits=False,
    ),
    ("nodes", "confirm-off"): Action(
        "Confirm that {} is off",
        "Its groups start on other nodes immediately. If the machine still runs, they run twice, and data can be "
        "destroyed. So look at the machine, or pull its plug.",
        body=lambda form: {"name": form.get("object", "")},
        short_label="Confirm that it is off",
        waits=False,
        is_irreversible=True,
    ),
    ("nodes", "fence"): Action(
        "Fence {}",
        "Its fence device powers off the node immediately, as in a power loss. For a planned stop, use Stop.",
        role="administrator",
        waits=False,
        is_irreversible=True,
    ),
    ("nodes", "evict"): Action(
        "Evict {}",
        "The node leaves the cluster permanently. To come back, it must join again.",
        body=lambda form: {"force": bool(form.get(OVERRIDE_FIELD))},
        override="--force",
        role="administrator",
        deletes_object=True,
        is_irreversible=True,
    ),
    ("resources", "start"): Action(
        "Start {}", override="--ignore-locked", override_query=_IGNORE_LOCKED, opposite="stop"
    ),
    ("resources", "stop"): Action(
        "Stop {}",
        "Resources that depend on it go offline first.",
        override="--ignore-locked",
        override_query=_IGNORE_LOCKED,
        opposite="start",
    ),
    ("resources", "restart"): Action(
        "Restart {}",
        "Resources that depend on it restart, too.",
        override="--ignore-locked",
        override_query=_IGNORE_LOCKED,
    ),
    ("resources", "fail"): Action(
        "Simulate a failure of {}", "The cluster reacts as if the resource had failed.", waits=False
    ),
    ("resources", "maintenance"): _maintenance("this resource"),
    ("resources", "end-maintenance"): _end_of_maintenance("this resource"),
    ("resources", "delete"): Action(
        "Delete {}",
        "The resource must be offline.",
        override="--force",
        override_query={"drop_dependencies": "true"},
        role="administrator",
        method="DELETE",
        waits=False,
        deletes_object=True,
    ),
}


def menu_actions(kind: ObjectKind) -> tuple[tuple[str, str], ...]:
    """Return the verb and menu label of each action on this kind of object."""
    return tuple(
        (verb, action.menu_label) for (own, verb), action in ACTIONS.items() if own == kind and action.is_in_menus
    )


def action_path(kind: ObjectKind, name: str, verb: str) -> tuple[str, ...]:
    """Return the segments of the action's API path, after `/v1`."""
    action = ACTIONS[kind, verb]
    return (kind, name) if action.method == "DELETE" else (kind, name, action.route or verb)


def command_line(kind: ObjectKind, name: str, verb: str, action: Action, form: Form) -> str:
    """Return the CLI command that is equivalent to running an action with these form values."""
    reason = ("--reason", form["reason"]) if form.get("reason") else ()
    wait = ("--wait",) if action.waits else ()
    override = (action.override,) if form.get(OVERRIDE_FIELD) else ()
    command = ("quorate", kind[:-1], *(action.command or verb).split(), name)
    return shlex.join((*command, *action.options(form), *override, *reason, *wait))


class GroupEffect(LocalValue):
    """The predicted effect of an action on one group."""

    group: str
    effect: str
    why: str
    is_bad: bool = False


class ActionEffects(LocalValue):
    """The predicted effects of an action, worst first."""

    summary: str
    is_bad: bool
    rows: tuple[GroupEffect, ...]
    details: tuple[tuple[str, str], ...]


def action_effects(preview: Preview, groups: int = 0) -> ActionEffects:
    """Return the predicted effects of an action, based on the cluster's dry run `preview`.

    `groups` is the total number of groups, or 0 if unknown. It is used to count the unaffected groups.
    """
    offline = [
        GroupEffect(one.group, "not served", "; ".join(one.why), True) for one in preview.unserved if not one.before
    ]
    waiting = [GroupEffect(one.group, "stays", "; ".join(one.why), True) for one in preview.waiting]
    steps = dict[str, list[PredictedStepView]]()
    for step in preview.steps:
        if step.anyway:
            continue
        steps.setdefault(step.group, []).append(step)
    worst = {one.group for one in (*offline, *waiting)}
    rows = [*offline, *waiting, *(_consequence(group, found) for group, found in steps.items() if group not in worst)]
    facts = list[tuple[str, str]]()
    if times := [step.downtime_ms for found in steps.values() for step in found if step.downtime_ms]:
        longest, each = format_duration_ms(max(times)), " each" if len(times) > 1 else ""
        shortest = "" if format_duration_ms(min(times)) == longest else f"{format_duration_ms(min(times))} to "
        facts.append(("Interruption", f"about {shortest}{longest}{each}, as last time"))
    if preview.further_losses is not None:
        facts.append(("Voters", f"{max(preview.further_losses, 0)} more may fail"))
    affected = {row.group for row in rows} | {step.group for step in preview.steps}
    if rows and groups > len(affected):
        facts.append(("Other groups", f"{groups - len(affected)} not affected"))
    if anyway := {step.group for step in preview.steps if step.anyway} - steps.keys():
        facts.append(("Under way anyway", f"{pluralize(len(anyway), 'other group')} will move, start or stop"))
    if not preview.settled:
        facts.append(("Not all steps", "more would follow"))
    return ActionEffects(_summary(preview, rows, offline, waiting), bool(worst), tuple(rows), tuple(facts))


def _consequence(group: str, steps: list[PredictedStepView]) -> GroupEffect:
    moves = [step for step in steps if step.what in {"move", "place"}]
    # A decision's reasons are more informative than its cause, and the first reason matters most.
    reasons = [reason.text for step in moves or steps for reason in step.reason_data[:1]]
    why = "; ".join(dict.fromkeys(reasons or [reason for step in steps for reason in step.why]))
    if moves:
        verb = "moves to" if any(step.source for step in moves) else "starts on"
        return GroupEffect(group, f"{verb} {moves[-1].target}", why)
    kinds = [step.what for step in steps]
    if "stop" in kinds and "start" in kinds:
        return GroupEffect(group, "restarts", why)
    words = {"stop": "goes offline", "start": "comes online", "hold": "is put on hold"}
    return GroupEffect(group, words.get(kinds[-1], "stays"), why, kinds[-1] == "hold")


def _summary(preview: Preview, rows: list[GroupEffect], offline: list[GroupEffect], waiting: list[GroupEffect]) -> str:
    if not preview.has_changes:
        return "Nothing changes: it is so already."
    if not preview.keeps_majority:
        return "The cluster would lose its majority, and could decide nothing any more."
    if len(rows) == 1 and not offline:
        return f"{rows[0].group} {rows[0].effect}."
    found = list[str]()
    if offline:
        found.append(f"{pluralize(len(offline), 'group')} would not be served")
    if moves := len(rows) - len(offline) - len(waiting):
        found.append(f"{pluralize(moves, 'group')} {'is' if moves == 1 else 'are'} affected")
    if waiting:
        found.append(f"{pluralize(len(waiting), 'group')} cannot move")
    return f"{'; '.join(found)}." if found else "No group moves, starts or stops."
