"""The port for delivering alerts.

`adapters.alerts` sends real mail, calls real webhooks and runs real commands.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Literal, Protocol

from quorate.model.base import Value
from quorate.model.monitoring.alerts import AlertReceiver

AlertMessageState = Literal["began", "ended", "test", "alive"]


class AlertMessage(Value, frozen=True, kw_only=True):
    """An alert notification, as sent by email, or as JSON to a webhook or command."""

    id: str
    """Messages about the same alert have the same id."""
    state: AlertMessageState
    cluster: str
    severity: str
    kind: str
    subject: str = ""
    what: str
    next_step: str = ""
    at: str
    """When the alert was raised or resolved, in UTC."""
    text: str
    """The whole message in one line. Many chat services show this field."""


class AlertSender(Protocol):
    """Delivers alert messages to receivers."""

    async def send(self, receiver: AlertReceiver, secrets: Mapping[str, str], message: AlertMessage) -> str:
        """Send an alert, within 30 seconds. Return an error message, or "" on success."""
        ...

    async def check(self, receiver: AlertReceiver, secrets: Mapping[str, str]) -> str:
        """Go as far as possible without sending anything, within 30 seconds. Return an error message, or ""."""
        ...
