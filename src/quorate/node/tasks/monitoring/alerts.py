"""Record and send alerts while this node is the coordinator, the cluster's elected leader.

`core.alerts.cluster_alerts` decides what is an alert and who gets it. An alert is first recorded in etcd, then sent,
and then marked as delivered. If this node fails in between, the next coordinator sends the alert again.

Each receiver gets its messages in order, and a slow receiver does not delay the others.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Iterable
from typing import Final

from quorate.control.execution.read_context import format_rfc3339
from quorate.control.execution.secret_values import decrypt_secrets
from quorate.core.alerts.cluster_alerts import (
    AlertTracker,
    NotificationPhase,
    alerts_to_prune,
    due_notifications,
    with_delivery_result,
)
from quorate.core.authority.authority_view import Versioned
from quorate.model import keys
from quorate.model.base import LocalValue, encode
from quorate.model.history.change_id import ULID_RANDOM_BYTES, create_change_id
from quorate.model.monitoring.alerts import Alert, AlertReceiver
from quorate.model.problems import Problem
from quorate.model.records import Delete, Guard, KeyUnchanged, Put, Write, unchanged_guard
from quorate.node.context import NodeContext
from quorate.node.log import log
from quorate.ports.alerts import AlertMessage, AlertSender
from quorate.ports.secret_keys import DecryptionError, SecretKeys
from quorate.ports.store import StoreError
from quorate.runtime.threads import in_thread

POLL_INTERVAL_S: Final = 2.0
IDLE_POLL_INTERVAL_S: Final = 30.0
"""Seconds between problem scans while the store is unchanged. Some problems arise just as time passes."""
MAX_DUTY_CYCLE: Final = 0.02
"""The maximum fraction of time spent scanning for problems. No pause is longer than `IDLE_POLL_INTERVAL_S`."""
ALERT_SEND_DELAY_S: Final = 0.3

_Message = tuple[Alert, AlertReceiver, NotificationPhase]


class _DeliveryResult(LocalValue):
    alert: str
    receiver: str
    phase: NotificationPhase
    at_s: float
    problem: str


class AlertTask:
    """Raises alerts for the cluster's problems and incidents, and sends them to the alert receivers.

    `read_problems` returns the cluster's current problems, and may raise any Exception.
    """

    def __init__(
        self,
        context: NodeContext,
        sender: AlertSender,
        secret_keys: SecretKeys,
        read_problems: Callable[[], Awaitable[Iterable[Problem]]],
        entropy: Callable[[int], bytes],
    ) -> None:
        self._context, self._view, self._store = context, context.view, context.store
        self._sender, self._secret_keys = sender, secret_keys
        self._read_problems, self._entropy = read_problems, entropy
        self._watch = AlertTracker()
        self._seen_revision = 0
        self._next_check_s = self._quiet_until_s = 0.0
        self._busy = set[str]()
        self._results = list[_DeliveryResult]()
        self._recorded_revision = 0
        """The store revision of the last recorded delivery. Until the cache reaches it, sent messages still seem
        due."""
        self.cannot_record = False
        """True after detecting or writing alerts has failed, until the next successful attempt."""

    async def run(self) -> None:
        """Detect new alerts and send their messages. Never returns. Cancellation also cancels the deliveries."""
        self._busy.clear()  # after an error of this task, no delivery is in progress
        async with asyncio.TaskGroup() as deliveries:
            while True:
                await asyncio.sleep(POLL_INTERVAL_S)
                if not self._context.leads() or not (self._view.active_receivers or self._view.alerts):
                    self._watch = AlertTracker()
                    self._results.clear()
                    self.cannot_record = False
                    continue
                try:
                    if await self.update_alerts(asyncio.get_running_loop().time()):
                        await asyncio.sleep(ALERT_SEND_DELAY_S)
                    self.send_due(deliveries)
                    await self.record_results()
                except StoreError as problem:
                    log.retry("alert", detail=f"an alert cannot be recorded now: {problem}")

    async def update_alerts(self, now_s: float) -> bool:
        """Record in etcd which alerts have begun or ended. Return True if any has. May raise StoreError."""
        revision = self._view.position.revision
        is_quiet = revision == self._seen_revision and not self._watch.has_pending and now_s < self._quiet_until_s
        if (is_quiet and not self.cannot_record) or now_s < self._next_check_s:
            return False
        try:
            has_changes = await self._record_changes(revision, now_s)
        except Exception:
            self.cannot_record = True
            raise
        self.cannot_record = False
        return has_changes

    async def _record_changes(self, revision: int, now_s: float) -> bool:
        await self._context.defer_to_leases()
        began_s = asyncio.get_running_loop().time()
        problems = await self._read_problems()
        took_s = asyncio.get_running_loop().time() - began_s
        self._seen_revision, self._quiet_until_s = revision, now_s + IDLE_POLL_INTERVAL_S
        self._next_check_s = now_s + min(took_s / MAX_DUTY_CYCLE, IDLE_POLL_INTERVAL_S)
        wall_s = self._context.wall_time_s()
        found = self._watch.update(
            self._view, problems, wall_s, lambda: create_change_id(wall_s, self._entropy(ULID_RANDOM_BYTES))
        )
        for alert in found:
            known = self._view.alerts.get(alert.id)
            if await self._record(alert, known) is not None:
                log.info(
                    "alert",
                    detail=f"{'ended' if alert.ended_s and alert.is_resolvable else alert.severity}: {alert.what}",
                )
        return bool(found)

    def send_due(self, deliveries: asyncio.TaskGroup) -> None:
        """Start sending all due alert messages, with one task per receiver that has no delivery in progress."""
        if self._view.position.revision < self._recorded_revision:
            return
        waiting = self._busy | {result.receiver for result in self._results}
        due = dict[str, list[_Message]]()
        for alert, receiver, phase in due_notifications(self._view, self._context.wall_time_s()):
            due.setdefault(receiver.name, []).append((alert, receiver, phase))
        for name in due.keys() - waiting:
            self._busy.add(name)
            deliveries.create_task(self._send_all(name, due[name]))

    async def _send_all(self, name: str, messages: list[_Message]) -> None:
        try:
            for alert, receiver, phase in messages:
                if not self._context.leads():
                    return
                message = build_alert_message(cluster_name(self._context), alert, phase)
                why = await deliver_alert(self._sender, self._secret_keys, receiver, message)
                self._results.append(_DeliveryResult(alert.id, name, phase, self._context.wall_time_s(), why))
                if why:
                    return
        finally:
            self._busy.remove(name)

    async def record_results(self) -> None:
        """Write the pending delivery results to their alerts' records in the store. May raise StoreError."""
        for alert_id in dict.fromkeys(result.alert for result in self._results):
            results = [result for result in self._results if result.alert == alert_id]
            if (known := self._view.alerts.get(alert_id)) is not None:
                alert = known.record
                for one in results:
                    alert = with_delivery_result(alert, one.receiver, one.phase, one.at_s, one.problem)
                if (revision := await self._record(alert, known)) is None:
                    continue  # the alert has just changed; its results are recorded next time
                self._recorded_revision = revision
            self._results = [result for result in self._results if result not in results]

    async def _record(self, alert: Alert, known: Versioned[Alert] | None) -> int | None:
        """Write an alert, if this node is still the coordinator. Return its revision, or None if it was not written."""
        coordinator = self._view.authority.coordinator
        if coordinator is None:
            return None
        guards: list[Guard] = [
            KeyUnchanged(keys.COORDINATOR, coordinator.revision),
            unchanged_guard(keys.ALERT + alert.id, known),
        ]
        surplus = alerts_to_prune(self._view) if known is None else []
        writes: list[Write] = [
            Put(keys.ALERT + alert.id, encode(alert)),
            *(Delete(keys.ALERT + alert_id) for alert_id in surplus),
        ]
        done = await self._store.commit(guards, writes)
        return done.position.revision if done.succeeded else None


async def deliver_alert(
    sender: AlertSender, secret_keys: SecretKeys, receiver: AlertReceiver, message: AlertMessage
) -> str:
    """Send an alert message to a receiver. Return "" on success; otherwise log and return the error text."""
    try:
        secrets = await in_thread(decrypt_secrets, receiver, secret_keys) if receiver.secrets else {}
        why = await sender.send(receiver, secrets, message)
    except DecryptionError as problem:
        why = str(problem)
    except Exception as fault:  # noqa: BLE001 - one message that cannot be made must not end the others
        why = f"the message cannot be sent: {fault!r}"
    if why:
        log.info("alert", detail=f"{receiver.name} does not get a message yet: {why}")
    return why


def cluster_name(context: NodeContext) -> str:
    """Return the cluster's name, even before the store has been read."""
    return (context.view.cluster.record if context.view.cluster is not None else context.saved_cluster.cluster).name


def build_alert_message(cluster: str, alert: Alert, phase: NotificationPhase) -> AlertMessage:
    """Build the message that notifies a receiver of an alert."""
    has_ended = phase == "ended"
    what = alert.what if has_ended else alert.full_text
    summary = f"ended: {what}" if has_ended else f"{alert.severity}: {what}"
    return AlertMessage(
        id=alert.id,
        state=phase,
        cluster=cluster,
        severity=alert.severity,
        kind=alert.kind,
        subject=alert.subject,
        what=what,
        next_step="" if has_ended else alert.next_step,
        at=format_rfc3339(alert.ended_s if has_ended else alert.began_s),
        text=f"{cluster}: {summary}"
        + (f". What to do: {alert.next_step}" if alert.next_step and not has_ended else ""),
    )
