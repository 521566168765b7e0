"""The dialogs for the changes that users can make in the console."""

from __future__ import annotations

import re
import shlex
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from typing import Final
from urllib.parse import quote, urlencode

from quorate.model.base import LocalValue, replace
from quorate.model.history.changes import PastChangeView, RevertRequest
from quorate.model.problems import Problem
from quorate.model.resources.resource_type import UINT32_MAX
from quorate.model.security.users import Role
from quorate.model.text.amounts import format_amount
from quorate.model.text.formatting import pluralize
from quorate.output.actions import ACTIONS, OVERRIDE_FIELD, Action, ObjectKind, command_line
from quorate.output.cluster_summary import ClusterSummary
from quorate.output.possible_actions import ObjectView, possible_actions
from quorate.schema import api
from quorate.schema.api_operation import ApiRequest
from quorate.schema.changes import BatchRequest, ChangeResponse
from quorate.schema.fencing import PowerOffTestRequest
from quorate.schema.groups import ClusterMaintenanceRequest
from quorate.schema.properties import ObjectPropertiesRequest, PropertyView, SetPropertiesRequest
from quorate.web.pages.settings import (
    ValueChanges,
    format_set_command,
    format_setting,
    label,
    parse_value,
    section_heading,
    setting_definition,
    sort_by_section,
    value_changes,
)

Form = Mapping[str, str]
NODE_STOP_ACTIONS: Final = frozenset(("stop", "restart", "evict"))
MOVE_BACK_ACTION: Final = "move-back"
SETTING_FIELD_PREFIX: Final = "set:"
"""Name prefix of the form fields for a resource type's properties, which can have any name."""

_OPPOSITES: Final = {
    "online": "stop",
    "offline": "start",
    "pause": "resume",
    "drain": "resume",
    "resume": "pause",
    "begin-maintenance": "end-maintenance",
    "end-maintenance": "maintenance",
}
"""The action that undoes each verb of the history."""
_ACTION_LINK: Final = re.compile(
    r'<a (?=[^>]*(?: data-dialog\b|href="/make/|href="/resources/[^"/]*/log"))'
    r'[^>]*?href="(?P<path>/[^"?]*)[^>]*>.*?</a>'
)


class FormField(LocalValue):
    """One field of a dialog: a drop-down list if it has `values`, otherwise a text input."""

    name: str
    words: str
    value: str
    values: tuple[tuple[str, str], ...] = ()
    """Each value with its label."""
    hint: str = ""
    suggestions: tuple[str, ...] = ()
    """Suggested values for a text input."""
    is_secret: bool = False
    """True if the browser must mask the input."""
    is_long: bool = False
    """True if the input needs the full width, like a command."""
    lines: int = 1
    """The height of a text input."""
    section: str = ""
    """The heading under which the field appears. Consecutive fields can share one."""


class Conflict(LocalValue):
    """A value that both the user and somebody else have changed since the dialog opened."""

    checkbox: str
    """The name of the field with which the user overwrites the other value."""
    label: str
    theirs: str
    mine: str
    is_accepted: bool


class Dialog(LocalValue):
    """A confirmation dialog for one cluster operation: its form, its API request and the input so far."""

    title: str
    """What the change does, such as `Take {} offline`. The object's name replaces `{}`."""
    name: str
    request: ApiRequest[ChangeResponse]
    url_path: str
    """The URL path of this dialog."""
    return_path: str
    """The path of the page to return to afterwards."""
    command: str
    """The equivalent CLI command."""
    section: str
    fields: tuple[FormField, ...] = ()
    note: str = ""
    hidden_fields: Mapping[str, str] = {}
    """Values from previous pages, which the dialog resubmits as hidden fields."""
    previous_step: int = 0
    """The wizard step that the user can go back to, or 0."""
    batch_role: Role = Role.NOBODY
    """The role that the changes in a batch need, if it is higher than that of the batch itself."""
    typed_name: str = ""
    """A name that the user must type to confirm, because the change is irreversible."""
    deletes_object: bool = False
    """True if the change deletes the object, and with it its page."""
    undo: str = ""
    """The URL path of a dialog that undoes the change. If empty, a revert from the history may still work."""
    has_override: bool = False
    """True if the user can force the change past a safety check."""
    problems: tuple[Problem, ...] = ()
    """Validation errors in the form fields. If there are any, no request is sent to the daemon."""
    fenced_node: str = ""
    """The node that the change powers off. The dialog previews the loss of this node."""
    undoes: tuple[ValueChanges, ...] = ()
    """For a revert dialog, the old and new values of the change that is being reverted."""
    differences: tuple[ValueChanges, ...] = ()
    """The values that the change sets, if the form does not show them."""
    conflicts: tuple[Conflict, ...] = ()
    """Nothing is written unless the user has accepted all of them."""
    is_edit: bool = False
    """True if the request was built from the stored configuration, and must not be applied to a newer one."""
    locate: Callable[[Problem], Problem] = lambda problem: problem
    """Translates the place of a problem in the request into its place in the form."""

    @property
    def role(self) -> str:
        """Return the name of the role that the change needs."""
        return max(self.request.operation.role, self.batch_role).name.lower()

    @property
    def has_conflict(self) -> bool:
        """Return True if the change would overwrite another person's value without the user's consent."""
        return not all(one.is_accepted for one in self.conflicts)

    @property
    def full_title(self) -> str:
        """Return the title with the object's name filled in."""
        return self.title.replace("{}", self.name)


def without_forbidden_links(page: str, role: str) -> str:
    """Remove the links to dialogs, wizards and logs that the role may not use. This covers all templates."""
    return _ACTION_LINK.sub(lambda link: link[0] if Role[role.upper()] >= _role_for(link["path"]) else "", page)


def _role_for(path: str) -> Role:
    first, verb = path.split("/")[1], path.rpartition("/")[2]
    if action := next((one for key, one in ACTIONS.items() if key == (first.replace("several", "groups"), verb)), None):
        return action.role
    if (first == "cluster" and verb != "confirm-old-cluster-off") or verb == MOVE_BACK_ACTION or first == "operations":
        return Role.OPERATOR
    if verb == "log" and first == "resources":
        return Role.OPERATOR
    return Role.VIEWER if first in {"keys", "configuration"} else Role.ADMINISTRATOR


def action_dialog(here: str, kind: str, name: str, verb: str, summary: ClusterSummary, form: Form) -> Dialog | None:
    """Return the dialog for an action on a group, node or resource, or None if there is no such action."""
    found = next((one for one in ACTIONS.items() if one[0] == (kind, verb)), None)
    if found is None:
        return None
    (known_kind, _), action = found
    return _action_dialog(here, known_kind, name, verb, action, summary, form)


def _action_dialog(
    here: str, kind: ObjectKind, name: str, verb: str, action: Action, summary: ClusterSummary, form: Form
) -> Dialog:
    nodes = tuple(node.name for node in summary.status.nodes if node.name != name and node.state == "up")
    # The cluster says what is wrong with a chosen node. To choose another one would be another change.
    nodes += tuple(form[field] for field in ("to", "node") if form.get(field) and form[field] not in nodes)
    choices = action.choices(nodes)
    offered = {one.name: [value for value, _ in one.values] for one in choices}
    form = {**form, **{key: values[0] for key, values in offered.items() if form.get(key) not in values}}
    chosen = tuple(FormField(one.name, one.label, form[one.name], one.values) for one in choices)
    return Dialog(
        title=action.title,
        name=name,
        request=action.request(name, form),
        url_path=here,
        return_path=f"/{kind if kind != 'resources' else 'groups'}"
        if action.deletes_object
        else f"/{kind}/{quote(name, safe='')}",
        command=command_line(kind, name, verb, action, form),
        section=kind,
        fields=chosen,
        hidden_fields={OVERRIDE_FIELD: "yes"} if form.get(OVERRIDE_FIELD) else {},
        note=f"{action.note}{_remaining_voters_text(summary, name)}"
        if kind == "nodes" and verb in NODE_STOP_ACTIONS
        else action.note,
        typed_name=name if action.is_irreversible else "",
        deletes_object=action.deletes_object,
        undo=_undo_dialog_path(kind, name, verb, action, summary),
        has_override=bool(action.override) and not form.get(OVERRIDE_FIELD),
        fenced_node=name if verb == "fence" else "",
    )


def _remaining_voters_text(summary: ClusterSummary, node: str) -> str:
    store = summary.status.store
    if node not in store.voters_up:
        return ""
    return f" Without its vote, {len(store.voters_up) - 1} voters are up. The majority is {store.majority} now."


def _undo_dialog_path(kind: ObjectKind, name: str, verb: str, action: Action, summary: ClusterSummary) -> str:
    here = f"/{kind}/{quote(name, safe='')}"
    if verb == "move":
        return _move_back_path(
            [(one.name, one.owner) for one in summary.status.groups if one.name == name and one.owner]
        )
    return f"{here}/{action.opposite}" if action.opposite else ""


def bulk_action_dialog(here: str, verb: str, summary: ClusterSummary, form: Form) -> Dialog | None:
    """Return the dialog for an action on several groups, or None if the action or selection is invalid.

    The form field `group` lists the groups. For the action `move-back`, the field `to` lists one node per group.
    """
    names, is_back = tuple(filter(None, form.get("group", "").split(","))), verb == MOVE_BACK_ACTION
    verb = "move" if is_back else verb
    action = ACTIONS.get(("groups", verb))
    nodes = tuple(form.get("to", "").split(",")) if is_back else (form.get("to", ""),) * len(names)
    if not names or len(names) != len(nodes) or action is None or action.is_irreversible:
        return None
    forms = {name: {**form, "to": node, OVERRIDE_FIELD: ""} for name, node in zip(names, nodes, strict=True)}
    one = _action_dialog(here, "groups", names[0], verb, action, summary, form)
    requests = tuple(action.request(name, given).in_batch() for name, given in forms.items())
    title = f"{action.title} back" if is_back else action.title
    owners = sorted((group.name, group.owner) for group in summary.status.groups if group.name in forms and group.owner)
    opposite = f"/several/{action.opposite}?{urlencode({'group': ','.join(names)})}" if action.opposite else ""
    return replace(
        one,
        title=title,
        name=pluralize(len(names), "group"),
        return_path="/groups",
        command="\n".join(command_line("groups", name, verb, action, given) for name, given in forms.items()),
        request=api.APPLY_BATCH(
            body=BatchRequest(changes=requests, title=title.replace("{}", pluralize(len(names), "group")))
        ),
        fields=() if is_back else one.fields,
        hidden_fields={"group": ",".join(names)} | ({"to": ",".join(nodes)} if is_back else {}),
        undo=_move_back_path(owners) if verb == "move" else opposite,
        has_override=False,
    )


def _move_back_path(groups: Sequence[tuple[str, str]]) -> str:
    if len(groups) < 2:
        return next((f"/groups/{quote(name)}/move?{urlencode({'to': node})}" for name, node in groups), "")
    names, nodes = (",".join(found) for found in zip(*groups, strict=True))
    return f"/several/{MOVE_BACK_ACTION}?{urlencode({'group': names, 'to': nodes})}"


def settings_dialog(here: str, kind: str, name: str, known: Sequence[PropertyView], form: Form) -> Dialog:
    """Return the dialog that changes one or several settings of an object."""
    texts = setting_field_texts(kind, known, form)
    changed = texts if len(known) == 1 else changed_settings(kind, known, texts)
    values = {one.name: parse_value(one.kind, texts[one.name]) for one in known if one.name in changed}
    about = f"{label(known[0].name).lower()} of {name}" if len(known) == 1 else f"settings of {name}"
    return Dialog(
        title="Change {}",
        name=about.removesuffix(" of "),
        request=api.SET_PROPERTIES(
            body=SetPropertiesRequest(objects=(ObjectPropertiesRequest(kind=kind, name=name, properties=values),))
        ),
        url_path=here,
        return_path=f"/settings/{kind}/{quote(name, safe='') or 'all'}",
        command=format_set_command(kind, name, changed),
        section="settings" if kind == "cluster" else "",
        fields=tuple(setting_field(kind, one, texts[one.name]) for one in sort_by_section(known)),
    )


def setting_field_texts(kind: str, known: Sequence[PropertyView], form: Form) -> dict[str, str]:
    """Return the text of each setting's form field: the user's input, or else the current value."""
    return {
        one.name: form.get(SETTING_FIELD_PREFIX + one.name, format_setting(kind, one.name, one.value)) for one in known
    }


def changed_settings(kind: str, known: Sequence[PropertyView], texts: Mapping[str, str]) -> dict[str, str]:
    """Return the entries of `texts`, the user's form input, that differ from the settings' current values."""
    return {one.name: texts[one.name] for one in known if texts[one.name] != format_setting(kind, one.name, one.value)}


def setting_field(kind: str, known: PropertyView, text: str) -> FormField:
    """Return the form field that edits one setting. `known` describes the setting; `text` prefills the field."""
    definition, low, high = setting_definition(kind, known.name), known.minimum, known.maximum
    named = tuple(word for _, word in definition.named_numbers) if definition is not None else ()
    choices, limits = known.choices or (("yes", "no") if known.kind == "boolean" else ()), ""
    if low is not None and high is not None:
        if high - low < len(named):  # every value has a name
            choices = named
        elif high != UINT32_MAX:
            limits = f"{format_amount(low, known.unit)} to {format_amount(high, known.unit)}"
    default = format_setting(kind, known.name, known.default)
    return FormField(
        SETTING_FIELD_PREFIX + known.name,
        label(known.name),
        text,
        (("", "default"), *((value, value) for value in choices)) if choices else (),
        "; ".join(filter(None, (known.description, limits, default and f"default: {default}"))),
        named,
        is_long=known.name == "health_check",
        section=section_heading(known.name),
    )


def cluster_dialog(here: str, verb: str, summary: ClusterSummary, form: Form) -> Dialog | None:
    """Return the dialog for a cluster-wide action, or None if there is no such action."""
    if verb == "maintenance":
        keep = "yes" if form.get("keep_running") else ""
        values = (("", "act as usual"), ("yes", "keep running, do not fence"))
        return Dialog(
            "Begin the maintenance of the cluster",
            "",
            api.SET_CLUSTER_MAINTENANCE(body=ClusterMaintenanceRequest(keep_running=bool(keep))),
            here,
            "/",
            "quorate cluster maintenance" + (keep and " --keep-running"),
            "overview",
            (FormField("keep_running", "If the nodes lose contact", keep, values),),
            "The cluster does not start, restart or move groups until somebody ends the maintenance.",
            undo="/cluster/end-maintenance",
        )
    if verb == "confirm-old-cluster-off":
        return Dialog(
            "Confirm that the old machines are off",
            "",
            api.CONFIRM_OLD_CLUSTER_OFF(),
            here,
            "/",
            "quorate node confirm-off --old-cluster",
            "overview",
            note="The groups start here. If an old machine still runs, they run twice, and data can be destroyed.",
            typed_name=summary.status.name,
        )
    known = {
        "resume-failover": ("Resume failover", "quorate cluster resume-failover", api.RESUME_FAILOVER()),
        "end-maintenance": (
            "End the maintenance of the cluster",
            "quorate cluster maintenance --off",
            api.SET_CLUSTER_MAINTENANCE(body=ClusterMaintenanceRequest(on=False)),
        ),
    }
    if (update := summary.status.rolling_update) is not None:
        command = f"quorate cluster operations --cancel {update.id}"
        known["cancel-update"] = ("Cancel the rolling update", command, api.CANCEL_OPERATION(update.id))
    if verb not in known:
        return None
    title, command, request = known[verb]
    return Dialog(title, "", request, here, "/", command, "overview")


def power_off_dialog(here: str, device: str, node: str) -> Dialog:
    """Return the dialog for the test in which a fence device really powers a node off."""
    return Dialog(
        "Power {} off and on",
        node,
        api.TEST_POWER_OFF(device, body=PowerOffTestRequest(node=node)),
        here,
        "/fencing",
        shlex.join(("quorate", "fence", "test", device, "--power-off", node)),
        "settings",
        note=f"This tests {device}. It cuts the power without a shutdown, and ends when the node has booted.",
        typed_name=node,
    )


def undo_path(summary: ClusterSummary, past: PastChangeView) -> str:
    """Return the URL path of the dialog that undoes a past change, or "" if it cannot be undone.

    A group's move can be undone only if the group has not moved again and its previous node is up. Another action is
    undone by its opposite, if that is possible now.
    """
    if past.objects:
        return f"/changes/{past.revision}/revert"
    if opposite := _opposite_path(summary, past):
        return opposite
    owners = {group.name: group.owner for group in summary.status.groups}
    up = {node.name for node in summary.status.nodes if node.state == "up"}
    left = [one for one in past.moved_groups if one.previous_owner in up and one.previous_owner != one.owner]
    return _move_back_path([(one.group, one.previous_owner) for one in left if owners.get(one.group) == one.owner])


def _opposite_path(summary: ClusterSummary, past: PastChangeView) -> str:
    status, found = summary.status, list[tuple[str, str, str]]()
    entries = {past.what, *past.detail.split(", ")}  # VERB KIND NAME; a batch lists its changes in `detail`
    resources = [resource for group in status.groups for resource in group.resources]
    counts = Counter(one.name for one in resources)
    objects: list[tuple[str, str, str, ObjectView]] = [
        *(("group", one.name, one.name, one) for one in status.groups),
        *(("node", one.name, one.name, one) for one in status.nodes),
        *(("resource", one.name if counts[one.name] == 1 else one.full_name, one.full_name, one) for one in resources),
    ]
    for noun, recorded, name, view in objects:
        opposites = (opposite for verb, opposite in _OPPOSITES.items() if f"{verb} {noun} {recorded}" in entries)
        found += [(f"{noun}s", name, one) for one in opposites if one in possible_actions(view, summary)]
    if len(found) == 1:
        return f"/{found[0][0]}/{quote(found[0][1], safe='')}/{found[0][2]}"
    if len({(kind, verb) for kind, _, verb in found}) == 1 and found[0][0] == "groups":
        return f"/several/{found[0][2]}?{urlencode({'group': ','.join(name for _, name, _ in found)})}"
    return ""


def revert_dialog(here: str, past: PastChangeView, form: Form) -> Dialog:
    """Return the dialog that reverts a change from the configuration history."""
    force = form.get("force") == "yes"
    argv = ("quorate", "history", "revert", str(past.revision), *(("--force",) if force else ()))
    return Dialog(
        title="Take back {}",
        name=f"change {past.revision}",
        request=api.REVERT_CHANGE(str(past.revision), body=RevertRequest(force=force)),
        url_path=here,
        return_path="/changes",
        command=shlex.join(argv),
        section="changes",
        fields=(
            FormField(
                "force",
                "If somebody has changed the same settings later",
                form.get("force", ""),
                (("", "do nothing"), ("yes", "undo those changes, too")),
            ),
        ),
        undoes=value_changes(past.objects),
    )
