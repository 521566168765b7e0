"""The port that sends alerts to people and programs.

`adapters.alerts` sends real mail, calls real webhooks and runs real commands.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Literal, Protocol

from quorate.model.alerts import AlertReceiver
from quorate.model.base import Value

MessageState = Literal["began", "ended", "test", "alive"]


class AlertMessage(Value, frozen=True, kw_only=True):
    """What a receiver gets. Webhooks and commands get it as JSON."""

    id: str
    """Messages about the same alert have the same id."""
    state: MessageState
    cluster: str
    severity: str
    kind: str
    subject: str = ""
    what: str
    next_step: str = ""
    at: str
    """When the alert began or ended, in UTC."""
    text: str
    """The whole message in one line. Many chat services show this field."""


class AlertSender(Protocol):
    """Sends messages."""

    async def send(self, receiver: AlertReceiver, secrets: Mapping[str, str], message: AlertMessage) -> str:
        """Send a message. Return why that failed, or an empty text. The answer takes at most half a minute."""
        ...
