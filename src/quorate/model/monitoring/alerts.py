"""Records of alerts and their receivers.

`core.alerts.cluster_alerts` decides what raises an alert and who gets it. `node.tasks.monitoring.alerts` sends it.
"""

from __future__ import annotations

from typing import Final, Literal

from quorate.model.base import Value, field
from quorate.model.security.secret import Secret

AlertMode = Literal["mail", "webhook", "command"]
AlertSeverity = Literal["error", "warning"]
INCIDENT_ALERT_KIND: Final = "incident"
"""The kind of an alert about a failure that moved groups. All other kinds are codes of problems."""
STORE_UNREACHABLE_ALERT_KIND: Final = "node_cannot_report"
"""The kind of alert that a node sends while it cannot reach the cluster database."""


class AlertReceiver(Value, frozen=True, kw_only=True):
    """A destination for alerts: email addresses, a webhook or a command."""

    name: str
    managed_by: str = ""
    """The label of the configuration file that manages this object, or empty."""
    mode: AlertMode = field(name="way")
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
    """The SMTP user name, or the system user that runs the command."""
    secrets: dict[str, Secret] = {}
    """`password` of the user at the mail server, `token` for the webhook, or the whole `url` of the webhook."""
    since_s: float = 0.0
    """The wall time at which the receiver was created, in seconds. It gets no older alerts."""
    alive_every_s: int = 0
    """If not 0, the receiver is an external monitor (a dead man's switch): it gets heartbeats at this interval, and
    no alerts."""


class AlertDeliveryState(Value, frozen=True, kw_only=True):
    """The delivery state of one alert for one receiver."""

    began: bool = False
    """True if the receiver was notified that the alert was raised."""
    ended: bool = False
    """True if the receiver was notified that the alert was resolved."""
    tries: int = 0
    """The number of failed attempts since the last successful one."""
    tried_s: float = 0.0
    """The wall time of the last attempt, in seconds."""
    problem: str = ""
    """Why the last attempt failed."""


class Alert(Value, frozen=True, kw_only=True):
    """An alert, with the delivery state of its notifications."""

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
    """The wall time at which the problem was resolved, in seconds, or 0."""
    includes: tuple[tuple[str, str], ...] = ()
    """Kind and subject of each alert with the same cause. Receivers of this alert do not get those."""
    consequences: tuple[str, ...] = ()
    """The texts of the included alerts, for the first notification."""
    deliveries: dict[str, AlertDeliveryState] = {}
    """The delivery state, by lowercase receiver name."""

    @property
    def full_text(self) -> str:
        """The alert's message, followed by the messages of other alerts with the same root cause."""
        return "; ".join((self.what, *self.consequences))

    @property
    def is_resolvable(self) -> bool:
        """True if the alert is about an ongoing problem, and not about an incident that is already over."""
        return self.kind != INCIDENT_ALERT_KIND
