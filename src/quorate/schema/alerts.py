"""API requests and responses for alerts and their receivers."""

from __future__ import annotations

from typing import Literal

from quorate.model.base import Value
from quorate.model.monitoring.alerts import AlertMode, AlertSeverity
from quorate.schema.objects import Freshness


class NewAlertReceiver(Value, frozen=True, kw_only=True):
    """The request to create an alert receiver: a mail address, a webhook or a program."""

    name: str
    mode: AlertMode
    target: str = ""
    severity: AlertSeverity = "warning"
    kinds: tuple[str, ...] = ()
    server: str = ""
    sender: str = ""
    user: str = ""
    managed_by: str = ""
    alive_every_s: int = 0
    secrets: dict[str, str] = {}


class AlertReceiverChange(Value, frozen=True, kw_only=True):
    """The request to change an alert receiver. Null fields stay unchanged. A null in `secrets` deletes a secret."""

    mode: AlertMode | None = None
    target: str | None = None
    severity: AlertSeverity | None = None
    kinds: tuple[str, ...] | None = None
    server: str | None = None
    sender: str | None = None
    user: str | None = None
    managed_by: str | None = None
    alive_every_s: int | None = None
    secrets: dict[str, str | None] = {}


class AlertReceiverView(Value, frozen=True, kw_only=True):
    """The settings of an alert receiver. Secrets are listed by name only."""

    name: str
    mode: AlertMode
    target: str
    severity: AlertSeverity
    kinds: tuple[str, ...]
    server: str
    sender: str
    user: str
    secrets: tuple[str, ...]
    secrets_missing: tuple[str, ...] = ()
    """The names of secrets whose values are missing after a restore. An administrator must set them again."""
    alive_every_s: int = 0
    """If not 0, the receiver is an external monitor. It gets a heartbeat at this interval, and no alerts."""


class AlertReceiverList(Value, frozen=True, kw_only=True):
    """All alert receivers, sorted by name."""

    as_of: Freshness
    receivers: tuple[AlertReceiverView, ...]


class AlertDelivery(Value, frozen=True, kw_only=True):
    """The delivery status of an alert for one receiver."""

    receiver: str
    result: Literal["sent", "waiting", "given_up"]
    problem: str = ""
    """Why the last attempt failed."""


class AlertView(Value, frozen=True, kw_only=True):
    """One alert: what happened, the recommended action, and which receivers were notified."""

    id: str
    kind: str
    severity: AlertSeverity
    subject: str
    what: str
    next_step: str
    began_at: str
    ended_at: str
    """Empty if the problem still exists."""
    deliveries: tuple[AlertDelivery, ...]


class AlertList(Value, frozen=True, kw_only=True):
    """The recent alerts, newest first."""

    as_of: Freshness
    alerts: tuple[AlertView, ...]


class AlertTestResult(Value, frozen=True, kw_only=True):
    """The result of sending a test alert to a receiver."""

    receiver: str
    answered_by: str
    """The node that sent the message."""
    succeeded: bool
    problem: str = ""
