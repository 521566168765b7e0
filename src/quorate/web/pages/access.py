"""The dialogs for users and for fence devices."""

from __future__ import annotations

import shlex
from collections.abc import Iterable, Mapping
from typing import Final

from quorate.model.base import LocalValue, replace
from quorate.model.common_properties import FENCE_DEVICE_SCHEMA
from quorate.model.problems import Problem, error, quote_name
from quorate.model.security.secret_rule import is_secret_name
from quorate.model.text.amounts import format_amount, parse_amount
from quorate.schema import api
from quorate.schema.fencing import FenceDeviceChange, FenceDeviceView, NewFenceDevice
from quorate.schema.users import PasswordRequest
from quorate.web.pages.alerts import STORED_SECRET_HINT
from quorate.web.pages.dialog import Dialog, Form, FormField
from quorate.web.pages.settings import parse_value

_ROLES: Final = (
    ("viewer", "viewer: only looks"),
    ("operator", "operator: starts, stops and moves"),
    ("administrator", "administrator: may do everything"),
)
_AGENTS: Final = ("fence_ipmilan", "fence_redfish", "fence_idrac", "fence_ilo5", "fence_pve", "fence_virsh")
_ACTIONS: Final = (("off", "power it off"), ("reboot", "restart it"))
FENCE_PLUG_FIELD_PREFIX: Final = "plug:"


class _NumericSetting(LocalValue):
    name: str
    option: str
    unit: str
    label: str
    hint: str

    def text(self, device: NewFenceDevice | FenceDeviceView) -> str:
        """Format this setting of a fence device as users type it."""
        return format_amount(int(str(device.properties[self.name])), self.unit)


_NUMERIC_SETTINGS: Final = (
    _NumericSetting(
        "level", "--level", "", "Level", "1 to 9; a higher level is used only if the level before it fails"
    ),
    _NumericSetting("delay_ms", "--delay", "ms", "Delay", "a node that returns in this time is not powered off"),
    _NumericSetting("retries", "--retries", "", "Retries", "how often a failed call of the agent is repeated"),
    _NumericSetting(
        "timeout_s", "--call-timeout", "s", "Call timeout", "after this time, a call of the agent has failed"
    ),
)
_DEFAULTS: Final = NewFenceDevice(
    name="", plugs={}, properties={one.name: one.default for one in FENCE_DEVICE_SCHEMA.settable}
)


def password_dialog(here: str, name: str, roles: Mapping[str, str], form: Form) -> Dialog:
    """Return the dialog that sets a user's password and role, or that adds a user if `name` is empty.

    `roles` has the role of each user with a password, by name in lower case.
    """
    who, password = name or form.get("name", "").strip(), form.get("password", "")
    role = form.get("role", roles.get(name.casefold(), "viewer"))
    sent_role = role if "role" in form or not name else ""  # without one, the user keeps the role
    problems = () if who else (error("answer_missing", where="name"),)
    if not name and who.casefold() in roles:
        problems = (error("name_in_use", where="name", kind="user", name=who, steps="choose another name"),)
    return Dialog(
        title="Change {}" if name else "Add a user",
        name=name,
        request=api.SET_PASSWORD(who, body=PasswordRequest(password=password, role=sent_role)),
        url_path=here,
        return_path="/users",
        command=shlex.join(("quorate", "user", "password", who or "NAME", "--role", role)),
        section="settings",
        fields=(
            *(() if name else (FormField("name", "Name", who),)),
            FormField("role", "Role", role, _ROLES),
            FormField(
                "password", "New password" if name else "Password", password, (), "at least 12 characters", (), True
            ),
        ),
        note="The sessions of this user end." if name else "",
        problems=problems,
    )


def device_dialog(here: str, nodes: Iterable[str], current: FenceDeviceView | None, form: Form) -> Dialog:
    """Return the dialog that changes a fence device, or that creates one if `current` is None."""
    name = current.name if current else form.get("name", "").strip()
    agent, action = (
        form.get(one, str(current.properties[one]) if current else "").strip() for one in ("agent", "action")
    )
    typed = {
        node: form.get(FENCE_PLUG_FIELD_PREFIX + node, current.plugs.get(node, "") if current else "").strip()
        for node in nodes
    }
    text = form.get("parameters", shlex.join(_pairs(current.parameters if current else {})))
    parameters, problems = _parse_parameters(text)
    needed = {"name": name, "agent": agent, FENCE_PLUG_FIELD_PREFIX + next(iter(typed)): any(typed.values())}
    problems += tuple(error("answer_missing", where=field) for field, value in needed.items() if not value)
    texts, numbers, invalid = _parse_numbers(current, form)
    problems += invalid
    secrets = {"password": form["password"]} if form.get("password") else {}
    wanted = NewFenceDevice(
        name=name,
        plugs={node: plug for node, plug in typed.items() if plug},
        parameters=parameters,
        secrets=secrets,
        properties={
            **{one.name: _DEFAULTS.properties[one.name] for one in _NUMERIC_SETTINGS},
            **numbers,
            "agent": agent,
            "action": "reboot" if action == "reboot" else "off",
        },
    )
    stored = STORED_SECRET_HINT if current and "password" in current.secrets else "is stored encrypted"
    made = Dialog(
        title="Add a fence device",
        name="",
        request=api.CREATE_FENCE_DEVICE(body=wanted),
        url_path=here,
        return_path="/fencing",
        command=_command(
            "create",
            wanted,
            *(() if agent else ("--agent", "AGENT")),
            *_options("--node", wanted.plugs),
            *_changed_options(wanted, _DEFAULTS),
        ),
        section="settings",
        fields=(
            *(() if current else (FormField("name", "Name", name),)),
            FormField("agent", "Fence agent", agent, hint="must be installed on every node", suggestions=_AGENTS),
            FormField("parameters", "Parameters", text, hint="such as ip=10.0.0.12 username=admin", is_long=True),
            FormField("password", "Password", secrets.get("password", ""), hint=stored, is_secret=True),
            FormField("action", "If a node is unreachable", action, _ACTIONS),
            *(
                FormField(
                    FENCE_PLUG_FIELD_PREFIX + node,
                    f"Plug of {node}",
                    plug,
                    hint="empty: not connected",
                    section="Nodes",
                )
                for node, plug in typed.items()
            ),
            *(
                FormField(
                    one.name,
                    one.label,
                    texts[one.name],
                    hint=f"{one.hint}; default: {one.text(_DEFAULTS)}",
                    section="Order and times",
                )
                for one in _NUMERIC_SETTINGS
            ),
        ),
        note="Test the device afterwards.",
        problems=problems,
    )
    return made if current is None else _as_change(made, current, wanted)


def _as_change(made: Dialog, current: FenceDeviceView, wanted: NewFenceDevice) -> Dialog:
    removed = [name for name in current.parameters if name not in wanted.parameters]
    return replace(
        made,
        title="Change fence device {}",
        name=current.name,
        request=api.CHANGE_FENCE_DEVICE(
            current.name,
            body=FenceDeviceChange(
                parameters={**dict.fromkeys(removed), **wanted.parameters},
                secrets=dict(wanted.secrets),
                plugs=wanted.plugs,
                properties=wanted.properties,
            ),
        ),
        command=_command(
            "set",
            wanted,
            *(_options("--node", wanted.plugs) if wanted.plugs != current.plugs else ()),
            *_changed_options(wanted, current),
            *_options("--set", dict.fromkeys(removed, "")),
        ),
    )


def _parse_numbers(
    current: FenceDeviceView | None, form: Form
) -> tuple[dict[str, str], dict[str, int], tuple[Problem, ...]]:
    texts, numbers, problems = dict[str, str](), dict[str, int](), list[Problem]()
    for one in _NUMERIC_SETTINGS:
        shown = one.text(current) if current and one.text(current) != one.text(_DEFAULTS) else ""
        text = texts[one.name] = form.get(one.name, shown).strip()
        value = parse_amount(text, one.unit, bare="s") if one.unit else parse_value("integer", text)
        if isinstance(value, int):
            numbers[one.name] = value
        elif text:
            example = one.text(_DEFAULTS) if _DEFAULTS.properties[one.name] else format_amount(5000, one.unit)
            problems.append(error("field_form", where=one.name, text=quote_name(text), example=example))
    return texts, numbers, tuple(problems)


def _changed_options(wanted: NewFenceDevice, before: NewFenceDevice | FenceDeviceView) -> list[str]:
    differing = (one for one in _NUMERIC_SETTINGS if one.text(wanted) != one.text(before))
    words = {
        f"--{name}": str(new)
        for name in ("agent", "action")
        if (new := wanted.properties[name]) not in ("", before.properties[name])
    }
    words |= {one.option: one.text(wanted).replace(" ", "") for one in differing}
    return [word for pair in words.items() for word in pair]


def _parse_parameters(text: str) -> tuple[dict[str, str], tuple[Problem, ...]]:
    """Parse fence agent parameters (NAME=VALUE). Report secrets as errors, because they belong in another field."""
    try:
        words = shlex.split(text)
    except ValueError:  # the user is still typing a quoted value
        words = text.split()
    pairs = {name: value for name, equals, value in (word.partition("=") for word in words) if name and equals}
    invalid = [word for word in words if word.find("=") < 1]
    problems = [error("agent_parameter_form", where="parameters", word=quote_name(word)) for word in invalid]
    problems += [error("secret_in_field", where="parameters", property=name) for name in pairs if is_secret_name(name)]
    return {name: value for name, value in pairs.items() if not is_secret_name(name)}, tuple(problems)


def _pairs(values: Mapping[str, str]) -> list[str]:
    return [f"{name}={value}" for name, value in values.items()]


def _options(option: str, values: Mapping[str, str]) -> list[str]:
    return [word for pair in _pairs(values) for word in (option, pair)]


def _command(verb: str, wanted: NewFenceDevice, *options: str) -> str:
    secrets = _options("--secret-file", dict.fromkeys(wanted.secrets, "FILE"))
    parameters = _options("--set", wanted.parameters)
    return shlex.join(("quorate", "fence", verb, wanted.name or "NAME", *options, *parameters, *secrets))
