"""The dialogs for users and for fence devices."""

from __future__ import annotations

import shlex
from collections.abc import Iterable, Mapping
from typing import Final
from urllib.parse import quote

from quorate.model.base import replace
from quorate.model.problems import Problem, error, quoted
from quorate.model.secret_rule import is_secret_name
from quorate.schema.fencing import FenceChange, FenceDeviceView, NewFenceDevice
from quorate.schema.users import PasswordRequest
from quorate.web.pages.alerts import STORED
from quorate.web.pages.dialog import Dialog, Field, Form

_ROLES: Final = (
    ("viewer", "viewer: only looks"),
    ("operator", "operator: starts, stops and moves"),
    ("administrator", "administrator: may do everything"),
)
_AGENTS: Final = ("fence_ipmilan", "fence_redfish", "fence_idrac", "fence_ilo5", "fence_pve", "fence_virsh")
_ACTIONS: Final = (("off", "switch it off"), ("reboot", "restart it"))
PLUG: Final = "plug:"
"""The beginning of the name of the field that says what a device calls a node."""


def password_dialog(here: str, name: str, role: str, form: Form) -> Dialog:
    """Return the dialog that gives a user a password and a role. Without a name, it adds a user."""
    who, role, password = name or form.get("name", "").strip(), form.get("role", role), form.get("password", "")
    return Dialog(
        title="Change {}" if name else "Add a user",
        name=name,
        method="PUT",
        path=f"/v1/users/{quote(who, safe='')}/password",
        here=here,
        back="/users",
        command=shlex.join(("quorate", "user", "password", who or "NAME", "--role", role)),
        section="settings",
        body=PasswordRequest(password=password, role=role),
        fields=(
            *(() if name else (Field("name", "Name", who),)),
            Field("role", "Role", role, _ROLES),
            Field("password", "New password" if name else "Password", password, (), "at least 12 characters", (), True),
        ),
        note="The sessions of this user end." if name else "If the name exists, it gets this password and role.",
        problems=() if who else (error("answer_missing", where="name"),),
        role="administrator",
    )


def device_dialog(here: str, nodes: Iterable[str], present: FenceDeviceView | None, form: Form) -> Dialog:
    """Return the dialog that changes a fence device, or that creates one if `present` is None."""
    name = present.name if present else form.get("name", "").strip()
    agent = form.get("agent", present.agent if present else "").strip()
    action = form.get("action", present.action if present else "")
    typed = {node: form.get(PLUG + node, present.plugs.get(node, "") if present else "").strip() for node in nodes}
    text = form.get("parameters", shlex.join(_pairs(present.parameters if present else {})))
    parameters, problems = _parameters(text)
    needed = {"name": name, "agent": agent, PLUG + next(iter(typed)): any(typed.values())}
    problems += tuple(error("answer_missing", where=field) for field, value in needed.items() if not value)
    secrets = {"password": form["password"]} if form.get("password") else {}
    wanted = NewFenceDevice(
        name=name,
        agent=agent,
        plugs={node: plug for node, plug in typed.items() if plug},
        parameters=parameters,
        secrets=secrets,
        action="reboot" if action == "reboot" else "off",
    )
    stored = STORED if present and "password" in present.secrets else "is stored encrypted"
    made = Dialog(
        title="Add a fence device",
        name="",
        method="POST",
        path="/v1/fence",
        here=here,
        back="/fencing",
        command=_command("create", wanted, "--agent", agent or "AGENT", *_options("--node", wanted.plugs)),
        section="settings",
        body=wanted,
        fields=(
            *(() if present else (Field("name", "Name", name),)),
            Field("agent", "Fence agent", agent, hint="must be installed on every node", suggestions=_AGENTS),
            Field("parameters", "Parameters", text, hint="such as ip=10.0.0.12 username=admin", is_long=True),
            Field("password", "Password", secrets.get("password", ""), hint=stored, is_secret=True),
            Field("action", "If a node is silent", action, _ACTIONS),
            *(
                Field(PLUG + node, f"Plug of {node}", plug, hint="empty: not connected", section="Nodes")
                for node, plug in typed.items()
            ),
        ),
        note="Test the device afterwards.",
        problems=problems,
        role="administrator",
    )
    return made if present is None else _as_change(made, present, wanted)


def _as_change(made: Dialog, present: FenceDeviceView, wanted: NewFenceDevice) -> Dialog:
    removed = [name for name in present.parameters if name not in wanted.parameters]
    return replace(
        made,
        title="Change fence device {}",
        name=present.name,
        method="PATCH",
        path=f"/v1/fence/{quote(present.name, safe='')}",
        command=_command(
            "set",
            replace(wanted, action="off"),
            *(("--agent", wanted.agent) if wanted.agent != present.agent else ()),
            *(_options("--node", wanted.plugs) if wanted.plugs != present.plugs else ()),
            *(("--action", wanted.action) if wanted.action != present.action else ()),
            *_options("--set", dict.fromkeys(removed, "")),
        ),
        body=FenceChange(
            parameters={**dict.fromkeys(removed), **wanted.parameters},
            secrets=dict(wanted.secrets),
            agent=wanted.agent,
            plugs=wanted.plugs,
            action=wanted.action,
        ),
    )


def _parameters(text: str) -> tuple[dict[str, str], tuple[Problem, ...]]:
    """Return the parameters that somebody has typed, and what is wrong with them. Secrets have their own field."""
    try:
        words = shlex.split(text)
    except ValueError:  # somebody is still typing a quoted value
        words = text.split()
    pairs = {name: value for name, equals, value in (word.partition("=") for word in words) if name and equals}
    wrong = [word for word in words if word.find("=") < 1]
    problems = [error("agent_parameter_form", where="parameters", word=quoted(word)) for word in wrong]
    problems += [error("secret_in_field", where="parameters", property=name) for name in pairs if is_secret_name(name)]
    return {name: value for name, value in pairs.items() if not is_secret_name(name)}, tuple(problems)


def _pairs(values: Mapping[str, str]) -> list[str]:
    return [f"{name}={value}" for name, value in values.items()]


def _options(option: str, values: Mapping[str, str]) -> list[str]:
    return [word for pair in _pairs(values) for word in (option, pair)]


def _command(verb: str, wanted: NewFenceDevice, *options: str) -> str:
    action = ("--action", wanted.action) if wanted.action != "off" else ()
    secrets = _options("--secret-file", dict.fromkeys(wanted.secrets, "FILE"))
    parameters = _options("--set", wanted.parameters)
    return shlex.join(("quorate", "fence", verb, wanted.name or "NAME", *options, *action, *parameters, *secrets))
