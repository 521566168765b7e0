"""Defines the records of alerts, and of those who receive them.

`core.alerts` decides what is an alert and who gets it, and `node.tasks.alerts` sends it.
"""

from __future__ import annotations

from typing import Final, Literal

from quorate.model.base import Value
from quorate.model.secret import Secret

AlertWay = Literal["mail", "webhook", "command"]
AlertSeverity = Literal["error", "warning"]
INCIDENT: Final = "incident"
"""The kind of an alert about a failure that moved groups. All other kinds are codes of problems."""
CANNOT_REPORT: Final = "node_cannot_report"
"""The kind of the alerts that a node sends without the cluster database."""


class AlertReceiver(Value, frozen=True, kw_only=True):
    """Somebody, or a program, that receives alerts."""

    name: str
    managed_by: str = ""
    """The mark of the configuration file that has this object (decision 0191). Empty: no file has it."""
    way: AlertWay
    target: str
    """The mail addresses, the URL of the webhook, or the path of the command. Empty if the URL is a secret."""
    severity: AlertSeverity = "warning"
    """The lowest severity that the receiver wants."""
    kinds: tuple[str, ...] = ()
    """The kinds that the receiver wants. Empty: all of them."""
    server: str = ""
    """The mail server, as HOST or HOST:PORT. Empty: the mail server of the node that sends the alert."""
    sender: str = ""
    """The mail address of the sender. Empty: `quorate` at the node that sends the alert."""
    user: str = ""
    """The user at the mail server, or the user of the operating system as whom the command runs."""
    secrets: dict[str, Secret] = {}
    """`password` of the user at the mail server, `token` for the webhook, or the whole `url` of the webhook."""
    since_s: float = 0.0
    """The wall time at which the receiver was created, in seconds. It gets no older alerts."""
    alive_every_s: int = 0
    """If not 0, the receiver is an outside monitor. It gets a heartbeat at this interval, and no alerts."""


class Delivery(Value, frozen=True, kw_only=True):
    """What one receiver has got of an alert."""

    began: bool = False
    """True if the receiver knows that the alert has begun."""
    ended: bool = False
    """True if the receiver knows that the alert has ended."""
    tries: int = 0
    """The number of failed attempts since the last successful one."""
    tried_s: float = 0.0
    """The wall time of the last attempt, in seconds."""
    problem: str = ""
    """Why the last attempt failed."""


class Alert(Value, frozen=True, kw_only=True):
    """Something that people should know, and what became of the messages about it."""

    id: str
    kind: str
    severity: AlertSeverity
    subject: str = ""
    """What the alert is about, for example `group.web`. There is one open alert for each kind and subject."""
    what: str
    next_step: str
    began_s: float
    """The wall time at which the alert began, in seconds."""
    ended_s: float = 0.0
    """The wall time at which the problem was gone, in seconds; or 0."""
    includes: tuple[tuple[str, str], ...] = ()
    """The kind and subject of each alert that has the same cause. Those who get this alert do not get these."""
    consequences: tuple[str, ...] = ()
    """What these alerts say, for the message about the beginning."""
    deliveries: dict[str, Delivery] = {}
    """What became of the messages, by the receiver's name in lower case."""

    @property
    def whole_text(self) -> str:
        """Return what has happened, with its consequences."""
        return "; ".join((self.what, *self.consequences))

    @property
    def lasts(self) -> bool:
        """Return True if the alert is about a state that can end. An incident has always ended already."""
        return self.kind != INCIDENT
