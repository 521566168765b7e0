"""The fake of the port `ports.alerts`."""

from __future__ import annotations

from collections.abc import Mapping

from quorate.model.base import MutableState
from quorate.model.monitoring.alerts import AlertReceiver
from quorate.ports.alerts import AlertMessage


class MemoryAlertSender(MutableState):
    """The fake in memory: it keeps all messages, and can fail."""

    sent: list[tuple[str, AlertMessage]] = []
    """Each message that was sent, after the name of its receiver."""
    problem: str = ""
    """If this is not empty, every message fails for this reason."""

    async def send(self, receiver: AlertReceiver, secrets: Mapping[str, str], message: AlertMessage) -> str:
        """Keep the message, or fail."""
        del secrets
        if not self.problem:
            self.sent.append((receiver.name, message))
        return self.problem

    async def check(self, receiver: AlertReceiver, secrets: Mapping[str, str]) -> str:
        """Fail if a message would."""
        del receiver, secrets
        return self.problem
