"""Decide when a node sends an alert on its own, because the cluster cannot record alerts in etcd."""

from __future__ import annotations

import shlex
from collections.abc import Callable, Collection, Iterable, Sequence
from typing import Final

from quorate.core.alerts.cluster_alerts import (
    ALERT_RESOLVE_DELAY_S,
    MAX_DELIVERY_ATTEMPTS,
    NotificationPhase,
    is_delivery_due,
    passes_filters,
)
from quorate.core.authority.messages import PeerObservation, SentinelReport
from quorate.core.view.cluster_view import ClusterView
from quorate.model.base import Value, replace
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.monitoring.alerts import STORE_UNREACHABLE_ALERT_KIND, Alert, AlertDeliveryState, AlertReceiver
from quorate.model.problems import Problem, warning
from quorate.model.text.formatting import join_names

LOCAL_ALERT_DELAY_S: Final = 30.0
"""Seconds that an outage must last before a node alerts. An election or a short network outage is over by then."""
ALERT_DELAY_AFTER_BOOT_S: Final = 120.0
"""How long a node sends no alert after its sentinel has started, because the other nodes may still be booting."""
MAX_ALERT_SENDERS: Final = 2
MAX_NAMES_PER_ALERT: Final = 8


class LocalAlertState(Value, frozen=True, kw_only=True):
    """The alerts that a node sends on its own during an etcd outage. This state survives a daemon restart."""

    trouble_since_s: float | None = None
    healthy_since_s: float | None = None
    """When the outage began and when it ended, in seconds since boot. The end is only set while an alert is open."""
    alerts: tuple[Alert, ...] = ()
    """The node's alerts, oldest first. Only the last one can be open."""

    @property
    def is_open(self) -> bool:
        """True if an alert is firing and not resolved."""
        return bool(self.alerts) and not self.alerts[-1].ended_s

    def on_problem(self, now_s: float, new_alert: Callable[[float], Alert], *, may_send: bool) -> LocalAlertState:
        """Return the next alert state during an outage. `new_alert` is called with the outage's duration so far."""
        since_s = now_s if self.trouble_since_s is None else min(self.trouble_since_s, now_s)
        begins = may_send and not self.is_open and now_s - since_s >= LOCAL_ALERT_DELAY_S
        return LocalAlertState(
            trouble_since_s=since_s, alerts=(*self.alerts, new_alert(now_s - since_s)) if begins else self.alerts
        )

    def on_healthy(self, now_s: float, wall_s: float) -> LocalAlertState:
        """Return the next alert state while the cluster is healthy. An open alert is resolved after a delay."""
        if not self.is_open:
            return LocalAlertState(alerts=self.alerts)
        since_s = now_s if self.healthy_since_s is None else min(self.healthy_since_s, now_s)
        if now_s - since_s < ALERT_RESOLVE_DELAY_S:
            return LocalAlertState(healthy_since_s=since_s, alerts=self.alerts)
        return LocalAlertState(alerts=(*self.alerts[:-1], replace(self.alerts[-1], ended_s=wall_s - (now_s - since_s))))

    def next_notification(
        self, receiver: AlertReceiver, wall_s: float, *, may_send: bool
    ) -> tuple[Alert, NotificationPhase] | None:
        """Return the next notification due for `receiver`, or None. "Resolved" is sent only if the alert was sent."""
        for alert in self.alerts if _accepts_local_alerts(receiver) else ():
            delivery = alert.deliveries.get(receiver.name.casefold(), AlertDeliveryState())
            if alert.ended_s and _awaits_end(delivery) and is_delivery_due(delivery, "ended", wall_s):
                return alert, "ended"
            if (
                not alert.ended_s
                and may_send
                and self.trouble_since_s is not None
                and is_delivery_due(delivery, "began", wall_s)
            ):
                return alert, "began"
        return None

    def pruned(self, receivers: Iterable[AlertReceiver]) -> LocalAlertState:
        """Return a copy without the alerts that are resolved and fully notified."""
        names = {one.name.casefold() for one in receivers if _accepts_local_alerts(one)}
        kept = (
            alert
            for alert in self.alerts
            if not alert.ended_s or any(_awaits_end(alert.deliveries[name]) for name in names & alert.deliveries.keys())
        )
        return replace(self, alerts=tuple(kept))


def _accepts_local_alerts(receiver: AlertReceiver) -> bool:
    return passes_filters(receiver, STORE_UNREACHABLE_ALERT_KIND, "error")  # ignore `since_s`: the clock can be wrong


def _awaits_end(delivery: AlertDeliveryState) -> bool:
    return delivery.began and not delivery.ended and delivery.tries < MAX_DELIVERY_ATTEMPTS


def is_alert_sender(node: int, heard: Iterable[PeerObservation], stalled_daemons: Collection[int]) -> bool:
    """Return True if this node is among the lowest-numbered reachable nodes that are able to send alerts."""
    lower = {one.peer.node for one in heard if one.peer.node < node and not one.silent}
    return len(lower.difference(stalled_daemons)) < MAX_ALERT_SENDERS


def has_coordinator(report: SentinelReport | None) -> bool:
    """Return True if this node is the acting coordinator, or receives heartbeats from it."""
    return report is not None and (report.acting or any(one.acting and not one.silent for one in report.heard))


def describe_local_state(
    view: ClusterView, others: Collection[NodeSpec], report: SentinelReport, now_s: float
) -> list[str]:
    """Describe, for an alert's text, which other nodes this node can reach and whether it still has its lease."""
    heard = {one.peer.node for one in report.heard if not one.silent}
    silent = sorted(spec.name for spec in others if spec.node not in heard)
    found = list[str]()
    if silent:
        found.append(
            "it hears no other node" if len(silent) == len(others) else f"it does not hear {_abbreviated_list(silent)}"
        )
    elif others:
        found.append("it hears all other nodes")
    if report.lease_until > now_s:
        return [*found, "it still has its lease, so its groups keep running"]
    if report.keeps_running:
        return [*found, "it keeps its groups running without a majority, but no restart or failover is possible"]
    frozen = sorted(view.group_name(group) for group in report.suspended or () if group in view.groups)
    found.append(
        "it has no lease, so it runs no group" + (f" (suspended: {_abbreviated_list(frozen)})" if frozen else "")
    )
    return [*found, "other nodes may have taken over"] if silent else found


def _abbreviated_list(names: Sequence[str]) -> str:
    return join_names(
        [*names[:MAX_NAMES_PER_ALERT], f"{len(names) - MAX_NAMES_PER_ALERT} more"]
        if names[MAX_NAMES_PER_ALERT:]
        else names
    )


def receiver_filter_problems(view: ClusterView) -> list[Problem]:
    """Return a warning if alert receivers exist, but their filters exclude failures and the loss of quorum."""
    receivers = [known.record for _, known in sorted(view.alert_receivers.items())]
    if receivers and all(one.alive_every_s for one in receivers):
        return [warning("alerts_only_heartbeats", where="cluster")]
    if not receivers or any(one.alive_every_s or _accepts_local_alerts(one) for one in receivers):
        return []
    kinds = " ".join(f"--kind {shlex.quote(kind)}" for kind in receivers[0].kinds)
    return [warning("alerts_miss_outage", where="cluster", receiver=receivers[0].name, kinds=kinds)]
