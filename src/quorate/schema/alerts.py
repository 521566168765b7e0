"""API requests and responses for alerts and their receivers."""

from __future__ import annotations

from typing import Literal

from quorate.model.base import Value
from quorate.model.formats import Timestamp, TimestampOrEmpty
from quorate.model.monitoring.alerts import AlertSeverity
from quorate.model.resources.properties import PropertyValue
from quorate.schema.objects import Freshness


class NewAlertReceiver(Value, frozen=True, kw_only=True):
    """The request to create an alert receiver: a mail address, a webhook or a program."""

    name: str
    """The name, unique among alert receivers."""
    secrets: dict[str, str] = {}
    """The secrets by name, which are stored encrypted: `password` for mail, `token` or `url` for a webhook."""
    properties: dict[str, PropertyValue] = {}
    """The properties by name. `mode` is required. `quorate config show alert_receiver` lists all."""


class AlertReceiverChange(Value, frozen=True, kw_only=True):
    """The request to change an alert receiver."""

    secrets: dict[str, str | None] = {}
    """The secrets to set, by name: `password`, `token` or `url`. None deletes one. Secrets that the new settings do not
    use are deleted, too."""
    properties: dict[str, PropertyValue] = {}
    """The properties to set. None resets one. `quorate config show alert_receiver` lists all."""


class AlertReceiverView(Value, frozen=True, kw_only=True):
    """The settings of an alert receiver. Secrets are listed by name only."""

    name: str
    """The name, unique among alert receivers."""
    secrets: tuple[str, ...]
    """The names of the stored secrets. Their values are never shown."""
    secrets_missing: tuple[str, ...] = ()
    """The names of secrets whose values are missing after a restore. An administrator must set them again."""
    properties: dict[str, PropertyValue] = {}
    """All properties, such as `mode` and `target`. `quorate config show alert_receiver` lists all."""


class AlertReceiverList(Value, frozen=True, kw_only=True):
    """All alert receivers, sorted by name."""

    as_of: Freshness
    """The revision and the age of the data in this response."""
    receivers: tuple[AlertReceiverView, ...]
    """The receivers, sorted by name. If there are none, alerts are sent to nobody."""


class AlertDelivery(Value, frozen=True, kw_only=True):
    """The delivery status of an alert for one receiver."""

    receiver: str
    """The name of the alert receiver."""
    result: Literal["sent", "waiting", "given_up"]
    """`waiting` means that an attempt failed and another will follow. After `given_up`, none will."""
    problem: str = ""
    """Why the last attempt failed."""


class AlertView(Value, frozen=True, kw_only=True):
    """One alert: what happened, the recommended action, and which receivers were notified."""

    id: str
    """The id of the alert, which stays the same until the problem is resolved."""
    kind: str
    """`incident` for a failure that moved groups. Otherwise the code of the problem."""
    severity: AlertSeverity
    """How serious the problem is. Receivers can filter by it."""
    subject: str
    """What the alert is about, such as `group.web`. There is one open alert for each kind and subject."""
    what: str
    """The problem, as a sentence."""
    next_step: str
    """What an administrator should do about it."""
    began_at: Timestamp
    """When the alert was raised."""
    ended_at: TimestampOrEmpty
    """When the problem was resolved, or the incident ended. Empty if the problem still exists."""
    deliveries: tuple[AlertDelivery, ...]
    """The result for each receiver that the cluster has tried to notify."""


class AlertList(Value, frozen=True, kw_only=True):
    """The recent alerts, newest first."""

    as_of: Freshness
    """The revision and the age of the data in this response."""
    alerts: tuple[AlertView, ...]
    """The open alerts and the recently resolved ones, newest first."""


class AlertTestResult(Value, frozen=True, kw_only=True):
    """The result of sending a test alert to a receiver."""

    receiver: str
    """The name of the alert receiver."""
    answered_by: str
    """The node that sent the message."""
    succeeded: bool
    """True if the mail server, the webhook or the command accepted the test alert."""
    problem: str = ""
    """Why the delivery failed. Empty if it succeeded."""
