"""The alerts page, and the dialogs for alert receivers."""

from __future__ import annotations

import shlex
from collections.abc import Collection, Iterable, Iterator, Mapping
from typing import Final

from quorate.model.base import LocalValue
from quorate.model.common_properties import ALERT_RECEIVER_SCHEMA
from quorate.model.resources.properties import PropertyValue
from quorate.output.alerts import deliveries_text, receiver_target
from quorate.output.cluster_summary import ClusterSummary
from quorate.schema import api
from quorate.schema.alerts import AlertList, AlertReceiverChange, AlertReceiverView, AlertView, NewAlertReceiver
from quorate.web.pages.dialog import Dialog, Form, FormField

_MODES: Final[tuple[tuple[str, str], ...]] = (
    ("mail", "mail"),
    ("webhook", "a webhook"),
    ("command", "a program on the node that sends the alert"),
)
_SEVERITIES: Final[tuple[tuple[str, str], ...]] = (
    ("warning", "warnings and errors"),
    ("error", "only errors"),
)
_SETTINGS: Final = ("mode", "target", "severity", "server", "user")
_TARGETS: Final[dict[str, str]] = {
    "mail": "Mail address",
    "webhook": "Address of the webhook",
    "command": "Path of the program",
}
_SECRETS: Final[dict[str, tuple[tuple[str, str], ...]]] = {
    "mail": (("password", "Password of the user at the mail server"),),
    "webhook": (("token", "Token for the webhook"), ("url", "Address of the webhook, if it is a secret")),
    "command": (),
}
STORED_SECRET_HINT: Final = "is set, and never shown; if this field is empty, the stored value stays"  # noqa: S105


class AlertRow(LocalValue):
    """A row of the table of alerts."""

    at: str
    what: str
    next_step: str
    ended: str
    """When the problem ended, or "" if it is ongoing."""
    deliveries: str


class AlertsPage(LocalValue):
    """The content of the alerts page: the alert receivers with their destinations, and the latest alerts."""

    receivers: tuple[tuple[AlertReceiverView, str], ...]
    alerts: tuple[AlertRow, ...]


def alerts_page(summary: ClusterSummary, receivers: Iterable[AlertReceiverView], found: AlertList) -> AlertsPage:
    """Return the content of the alerts page."""
    return AlertsPage(
        tuple((one, receiver_target(one)) for one in receivers), tuple(_row(summary, alert) for alert in found.alerts)
    )


def _row(summary: ClusterSummary, alert: AlertView) -> AlertRow:
    ended = summary.clock.when(alert.ended_at) if alert.ended_at else ""
    return AlertRow(summary.clock.when(alert.began_at), alert.what, alert.next_step, ended, deliveries_text(alert))


def new_receiver_dialog(here: str, form: Form) -> Dialog:
    """Return the dialog that creates an alert receiver."""
    name, defaults = form.get("name", "").strip(), {one.name: one.default for one in ALERT_RECEIVER_SCHEMA.settable}
    wanted, secrets = _apply_form(form, defaults | {"mode": "mail"})
    target = wanted["target"] or ("-" if "url" in secrets else "TARGET")
    options = _options(wanted, defaults | {"mode": wanted["mode"], "target": wanted["target"]}, secrets)
    argv = ("quorate", "alert", "create", name or "NAME", f"--{wanted['mode']}", target, *options)
    return Dialog(
        title="Add a receiver of alerts",
        name="",
        request=api.CREATE_ALERT_RECEIVER(body=NewAlertReceiver(name=name, properties={**wanted}, secrets=secrets)),
        url_path=here,
        return_path="/alerts",
        command=shlex.join(argv),
        section="settings",
        fields=(FormField("name", "Name", name), *_fields(wanted, secrets)),
    )


def change_receiver_dialog(here: str, receiver: AlertReceiverView, form: Form) -> Dialog:
    """Return the dialog that changes an alert receiver. An empty secret field keeps the stored secret."""
    wanted, secrets = _apply_form(form, receiver.properties)
    return Dialog(
        title="Change receiver {}",
        name=receiver.name,
        request=api.CHANGE_ALERT_RECEIVER(
            receiver.name,
            body=AlertReceiverChange(properties={**wanted}, secrets={**secrets}),
        ),
        url_path=here,
        return_path="/alerts",
        command=shlex.join(("quorate", "alert", "set", receiver.name, *_options(wanted, receiver.properties, secrets))),
        section="settings",
        fields=_fields(wanted, secrets, receiver.secrets),
    )


def _apply_form(form: Form, current: Mapping[str, PropertyValue]) -> tuple[dict[str, str], dict[str, str]]:
    """Return the properties and the secrets that the form asks for."""
    wanted = {name: form.get(name, str(current[name])).strip() for name in _SETTINGS}
    for name, choices in (("mode", _MODES), ("severity", _SEVERITIES)):
        wanted[name] = wanted[name] if wanted[name] in dict(choices) else str(current[name])
    return wanted, {name: form[name] for name, _ in _SECRETS[wanted["mode"]] if form.get(name)}


def _options(wanted: Mapping[str, str], current: Mapping[str, PropertyValue], secrets: Iterable[str]) -> Iterator[str]:
    for name, value in wanted.items():
        yield from (f"--{name}", value or "-") if value != current[name] else ()
    for name in secrets:
        yield from ("--secret-file", f"{name}=FILE")


def _fields(
    wanted: Mapping[str, str], secrets: Mapping[str, str], stored: Collection[str] = ()
) -> tuple[FormField, ...]:
    """Return the form fields of an alert receiver. `stored` names the secrets that are already set."""
    mode, server_hint = wanted["mode"], "HOST:PORT; empty: that of the node that sends the alert"
    users = {"mail": "User at the mail server", "command": "User who runs the program"}
    return (
        FormField("mode", "Gets messages by", mode, _MODES),
        FormField("target", _TARGETS[mode], wanted["target"]),
        FormField("severity", "Is told about", wanted["severity"], _SEVERITIES),
        *((FormField("server", "Mail server", wanted["server"], hint=server_hint),) if mode == "mail" else ()),
        *((FormField("user", users[mode], wanted["user"]),) if mode in users else ()),
        *(
            FormField(
                name,
                words,
                secrets.get(name, ""),
                hint=STORED_SECRET_HINT if name in stored else "",
                is_secret=True,
            )
            for name, words in _SECRETS[mode]
        ),
    )
