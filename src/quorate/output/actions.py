"""The actions that users can run on a group, node or resource, and their predicted effects.

The web console and `quorate top` show the same dialog for each action: its options, its predicted effects, a reason for
the audit log, and the equivalent CLI command.
"""

from __future__ import annotations

import shlex
from collections.abc import Callable, Mapping
from typing import Final, Literal

from quorate.model.base import LocalValue
from quorate.model.security.users import Role
from quorate.model.text.formatting import format_duration_ms, pluralize
from quorate.schema import api
from quorate.schema.api_operation import ApiOperation, ApiRequest
from quorate.schema.changes import ChangeResponse
from quorate.schema.groups import MaintenanceRequest, MoveRequest, ReplicaActionRequest
from quorate.schema.nodes import ConfirmPowerOffRequest, DrainRequest, EvictRequest, ResumeRequest
from quorate.schema.previews import PredictedStepView, Preview

ObjectKind = Literal["groups", "nodes", "resources"]
Form = Mapping[str, str]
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
    request: Callable[[str, Form], ApiRequest[ChangeResponse]]
    """Returns the API request, given the object's name and the form."""
    note: str = ""
    """Additional information for the user."""
    choices: Callable[[tuple[str, ...]], tuple[ChoiceField, ...]] = lambda _: ()
    """Returns the dialog's fields, given the cluster's other nodes."""
    options: Callable[[Form], tuple[str, ...]] = lambda _: ()
    """Returns the options of the equivalent command."""
    command: str = ""
    """The command's name, with its flag, if it differs from the action's."""
    waits: bool = True
    """True if the command supports `--wait`."""
    needs_reason: bool = False
    """True if the cluster rejects the action without a reason."""
    deletes_object: bool = False
    """True if the action deletes the object."""
    is_irreversible: bool = False
    """True if the action is irreversible, so the user must type the object's name to confirm."""
    override: str = ""
    """The CLI options that force the action past a safety check."""
    opposite: str = ""
    """The action that undoes this one."""
    is_in_menus: bool = True
    """False if the action is only offered as a suggested fix for a problem."""
    short_label: str = ""
    """The menu label, if it is not simply the title without the name."""

    noun: str = ""
    """The first word of the command, if it is not the kind of the object."""

    @property
    def role(self) -> Role:
        """Return the lowest role that may run the action."""
        return self.request("", {}).operation.role

    @property
    def menu_label(self) -> str:
        """Return the label in the object's menu."""
        return self.short_label or self.title.replace(" {}", "").removesuffix(" of")


def _overrides(form: Form) -> bool:
    return bool(form.get(OVERRIDE_FIELD))


def _target(words: str) -> Callable[[tuple[str, ...]], tuple[ChoiceField, ...]]:
    return lambda nodes: (ChoiceField("to", words, (("", "the best node"), *((node, node) for node in nodes))),)


_HOURS: Final = ChoiceField(
    "for_s", "It ends", (("3600", "after 1 hour"), ("14400", "after 4 hours"), ("0", "when somebody ends it"))
)


_QUEUE: Final = ChoiceField(
    "queue", "If it cannot move", (("", "do nothing"), ("yes", "wait until it can move, and move it then"))
)


def _maintenance(what: str, operation: ApiOperation[MaintenanceRequest, ChangeResponse]) -> Action:
    return Action(
        "Begin the maintenance of {}",
        lambda name, form: operation(name, body=MaintenanceRequest(for_s=int(form.get("for_s") or 0))),
        f"The cluster does not react to failures of {what} until the maintenance ends.",
        lambda _: (_HOURS,),
        lambda form: ("--for", f"{int(form['for_s']) // 3600}h") if int(form.get("for_s") or 0) else (),
        waits=False,
        needs_reason=True,
        opposite="end-maintenance",
    )


def _end_of_maintenance(what: str, operation: ApiOperation[MaintenanceRequest, ChangeResponse]) -> Action:
    return Action(
        "End the maintenance of {}",
        lambda name, _: operation(name, body=MaintenanceRequest(on=False)),
        f"The cluster reacts to failures of {what} again.",
        options=lambda _: ("--off",),
        command="maintenance",
        waits=False,
    )


def _on_replica(verb: str, note: str, operation: ApiOperation[ReplicaActionRequest, ChangeResponse]) -> Action:
    return Action(
        f"{verb.capitalize()} a replica of {{}}",
        lambda name, form: operation(name, body=ReplicaActionRequest(node=form.get("node", ""))),
        note,
        lambda nodes: (ChoiceField("node", "The replica on", tuple((node, node) for node in nodes) or (("", ""),)),),
        lambda form: ("--node", form.get("node", "")),
        command=verb,
        is_irreversible=verb == "rebuild",
        is_in_menus=False,
        noun="replica",
    )


ACTIONS: Final[Mapping[tuple[ObjectKind, str], Action]] = {
    ("groups", "move"): Action(
        "Move {}",
        lambda name, form: api.MOVE_GROUP(
            name,
            body=MoveRequest(to=form.get("to", ""), queue=form.get("queue") == "yes", force=_overrides(form)),
            ignore_locked=_overrides(form),
        ),
        choices=lambda nodes: (*_target("Move the group to")(nodes), _QUEUE),
        options=lambda form: (
            *(("--to", form["to"]) if form.get("to") else ()),
            *(("--queue",) if form.get("queue") == "yes" else ()),
        ),
        override="--ignore-locked --force",
    ),
    ("groups", "accept-drift"): Action(
        "Accept the drift of {}",
        lambda name, _: api.ACCEPT_DRIFT(name),
        "The current differences between its nodes cause no warning, until one of these files changes again.",
        options=lambda _: ("--accept-drift",),
        command="set",
        waits=False,
        is_in_menus=False,
    ),
    ("groups", "start"): Action(
        "Start {}",
        lambda name, form: api.START_GROUP(name, ignore_locked=_overrides(form)),
        override="--ignore-locked",
        opposite="stop",
    ),
    ("groups", "accept-loss"): Action(
        "Let {} continue without missing replicas",
        lambda name, _: api.START_GROUP(name, accept_loss=True),
        "All changes are lost that only the missing replicas have.",
        options=lambda _: ("--accept-loss",),
        command="start",
        is_irreversible=True,
        is_in_menus=False,
    ),
    ("groups", "stop"): Action(
        "Stop {}",
        lambda name, form: api.STOP_GROUP(name, ignore_locked=_overrides(form)),
        "The group stays offline until somebody starts it again.",
        override="--ignore-locked",
        opposite="start",
    ),
    ("groups", "restart"): Action(
        "Restart {}",
        lambda name, form: api.RESTART_GROUP(name, ignore_locked=_overrides(form)),
        override="--ignore-locked",
    ),
    ("groups", "restart-replica"): _on_replica("restart", "The primary keeps running.", api.RESTART_REPLICA),
    ("groups", "restart-replicas"): Action(
        "Restart all replicas of {}",
        lambda name, _: api.RESTART_REPLICAS(name),
        "Then all nodes use the settings that needed a restart. Only the switchover at the end interrupts writers.",
        command="restart",
        waits=False,
        noun="replica",
    ),
    ("groups", "rebuild-replica"): _on_replica(
        "rebuild",
        "A new copy replaces the data on this node. Until then, the group cannot fail over to it.",
        api.REBUILD_REPLICA,
    ),
    ("groups", "maintenance"): _maintenance("this group", api.SET_GROUP_MAINTENANCE),
    ("groups", "end-maintenance"): _end_of_maintenance("this group", api.SET_GROUP_MAINTENANCE),
    ("groups", "cancel-move"): Action(
        "Cancel the move of {}", lambda name, _: api.CANCEL_MOVE(name), command="move --cancel"
    ),
    ("groups", "destroy"): Action(
        "Destroy {}",
        lambda name, _: api.DESTROY_GROUP(name),
        "The group goes offline, and is deleted with all its resources.",
        options=lambda _: ("--yes",),
        command="delete --stop",
        waits=False,
        deletes_object=True,
        is_irreversible=True,
    ),
    ("nodes", "drain"): Action(
        "Drain {}",
        lambda name, form: api.DRAIN_NODE(name, body=DrainRequest(target=form.get("to", ""), force=_overrides(form))),
        "The node gets no new groups until you resume it. It keeps its vote.",
        _target("Move its groups to"),
        lambda form: ("--to", form["to"]) if form.get("to") else (),
        override="--force",
        opposite="resume",
    ),
    ("nodes", "pause"): Action(
        "Pause {}",
        lambda name, _: api.PAUSE_NODE(name),
        "The node keeps its groups, and gets no new ones.",
        waits=False,
        opposite="resume",
    ),
    ("nodes", "resume"): Action(
        "Resume {}",
        lambda name, form: api.RESUME_NODE(name, body=ResumeRequest(failback=form.get("failback") or "policy")),
        choices=lambda _: (
            ChoiceField(
                "failback",
                "Groups that a drain has moved away",
                (("policy", "return if their settings say so"), ("immediate", "return now")),
            ),
        ),
        options=lambda form: ("--failback", form["failback"]) if form.get("failback", "policy") != "policy" else (),
        waits=False,
        opposite="pause",
    ),
    ("nodes", "maintenance"): _maintenance("this node", api.SET_NODE_MAINTENANCE),
    ("nodes", "end-maintenance"): _end_of_maintenance("this node", api.SET_NODE_MAINTENANCE),
    ("nodes", "stop"): Action(
        "Stop {}",
        lambda name, _: api.STOP_NODE(name),
        "The node moves its groups away and leaves the cluster until it starts again.",
    ),
    ("nodes", "restart"): Action(
        "Restart {}", lambda name, _: api.RESTART_NODE(name), "The node moves its groups away, stops, and starts again."
    ),
    ("nodes", "clear-quarantine"): Action(
        "End the quarantine of {}",
        lambda name, _: api.CLEAR_QUARANTINE(name),
        "The node can join again, although it has failed too often.",
        command="resume --from-quarantine",
        waits=False,
    ),
    ("nodes", "confirm-off"): Action(
        "Confirm that {} is off",
        lambda name, _: api.CONFIRM_OFF(name, body=ConfirmPowerOffRequest(name=name)),
        "Its groups start on other nodes immediately. If the machine still runs, they run twice, and data can be "
        "destroyed. So look at the machine, or pull its plug.",
        short_label="Confirm that it is off",
        waits=False,
        is_irreversible=True,
    ),
    ("nodes", "fence"): Action(
        "Fence {}",
        lambda name, _: api.FENCE_NODE(name),
        "Its fence device powers off the node immediately, as in a power loss. For a planned stop, use Stop.",
        waits=False,
        is_irreversible=True,
    ),
    ("nodes", "evict"): Action(
        "Evict {}",
        lambda name, form: api.EVICT_NODE(name, body=EvictRequest(force=_overrides(form))),
        "The node leaves the cluster permanently. To come back, it must join again.",
        override="--force",
        deletes_object=True,
        is_irreversible=True,
    ),
    ("resources", "start"): Action(
        "Start {}",
        lambda name, form: api.START_RESOURCE(name, ignore_locked=_overrides(form)),
        override="--ignore-locked",
        opposite="stop",
    ),
    ("resources", "stop"): Action(
        "Stop {}",
        lambda name, form: api.STOP_RESOURCE(name, ignore_locked=_overrides(form)),
        "Resources that depend on it go offline first.",
        override="--ignore-locked",
        opposite="start",
    ),
    ("resources", "restart"): Action(
        "Restart {}",
        lambda name, form: api.RESTART_RESOURCE(name, ignore_locked=_overrides(form)),
        "Resources that depend on it restart, too.",
        override="--ignore-locked",
    ),
    ("resources", "reload"): Action(
        "Reload {}",
        lambda name, _: api.RELOAD_RESOURCE(name),
        "The systemd unit reads its configuration again, and keeps running.",
        command="restart --reload",
        waits=False,
    ),
    ("resources", "fail"): Action(
        "Simulate a failure of {}",
        lambda name, _: api.FAIL_RESOURCE(name),
        "The cluster reacts as if the resource had failed.",
        waits=False,
    ),
    ("resources", "maintenance"): _maintenance("this resource", api.SET_RESOURCE_MAINTENANCE),
    ("resources", "end-maintenance"): _end_of_maintenance("this resource", api.SET_RESOURCE_MAINTENANCE),
    ("resources", "delete"): Action(
        "Delete {}",
        lambda name, form: api.DELETE_RESOURCE(name, drop_dependencies=_overrides(form)),
        "The resource must be offline.",
        override="--force",
        waits=False,
        deletes_object=True,
    ),
}


def command_line(kind: ObjectKind, name: str, verb: str, action: Action, form: Form) -> str:
    """Return the CLI command that is equivalent to running an action with these form values."""
    reason = ("--reason", form["reason"]) if form.get("reason") else ()
    wait = ("--wait",) if action.waits else ()
    override = action.override.split() if form.get(OVERRIDE_FIELD) else ()
    command = ("quorate", action.noun or kind[:-1], *(action.command or verb).split(), name)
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


STRANDED_PAIR_EFFECTS: Final = ActionEffects("This node continues alone, and takes over the groups.", True, (), ())
"""What `confirm-off` and `fence` do in a fenced pair without its cluster database. No preview exists then."""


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
        if fault := moves[-1].not_ready:
            return GroupEffect(group, f"{verb} {moves[-1].target}, but would not start", fault, True)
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
