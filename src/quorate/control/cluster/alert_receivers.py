"""Commands that create, change, delete, show and test alert receivers.

Secret values are never shown. `core.alerts.cluster_alerts` decides which alerts go to which receiver.
"""

from __future__ import annotations

import asyncio
from typing import Final

from quorate.control.execution.change import (
    ChangeContext,
    ChangeResult,
    Transaction,
)
from quorate.control.execution.context import Context
from quorate.control.execution.lookup import find_object
from quorate.control.execution.read_context import ReadContext, cache_freshness, format_rfc3339
from quorate.control.execution.secret_values import decrypt_secrets, with_secrets
from quorate.control.planner import change_object, with_properties
from quorate.control.rules.alert_receivers import SECRET_NAMES_BY_MODE, is_webhook_url, with_start_time
from quorate.core.alerts.cluster_alerts import MAX_DELIVERY_ATTEMPTS, suppressing_alerts
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model.common_properties import to_property_values
from quorate.model.kinds import ALERT_RECEIVER
from quorate.model.monitoring.alerts import Alert, AlertDeliveryState, AlertReceiver
from quorate.model.problems import MAX_REPORTED_PROBLEMS, Problem, Refused, error
from quorate.model.text.formatting import pluralize
from quorate.ports.alerts import AlertMessage
from quorate.ports.secret_keys import DecryptionError
from quorate.runtime.threads import in_thread
from quorate.schema.alerts import (
    AlertDelivery,
    AlertList,
    AlertReceiverChange,
    AlertReceiverList,
    AlertReceiverView,
    AlertTestResult,
    AlertView,
    NewAlertReceiver,
)

TEST_ALERT_TIMEOUT_S: Final = 15.0


def create_receiver(
    view: ClusterView, request: NewAlertReceiver, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Create a receiver. It gets all alerts that are raised from now on."""
    problems, given = list[Problem](), AlertReceiverChange(properties=request.properties, secrets={**request.secrets})
    receiver = requested_receiver(request.name, None, given, change_context, problems)
    return change_object(view, None, receiver, change_context, "create", problems=problems)


def change_receiver(
    view: ClusterView, name: str, request: AlertReceiverChange, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Change the properties or secrets of a receiver."""
    receiver, problems = find_object(view, ALERT_RECEIVER, name), list[Problem]()
    changed = requested_receiver(name, receiver, request, change_context, problems)
    return change_object(view, receiver, changed, change_context, "set", problems=problems)


def requested_receiver(
    name: str,
    current: AlertReceiver | None,
    request: AlertReceiverChange,
    change_context: ChangeContext,
    problems: list[Problem],
) -> AlertReceiver:
    """Return the record that a request asks for, and add the faults of the request to `problems`.

    Stored secrets that the new properties do not use are deleted.
    """
    given = request.properties if current is not None else {"mode": None, **request.properties}
    changed = with_properties(current or AlertReceiver(name=name, mode="mail", target=""), given, problems)
    used = SECRET_NAMES_BY_MODE[changed.mode] - ({"url"} if changed.target else set())
    secrets = {**dict.fromkeys(changed.secrets.keys() - used), **request.secrets}
    # The rules refuse unknown secrets. To encrypt thousands of them first would block the daemon.
    unknown = [
        name for name, value in secrets.items() if value is not None and name not in SECRET_NAMES_BY_MODE[changed.mode]
    ]
    if excess := set(unknown[MAX_REPORTED_PROBLEMS:]):
        problems.append(error("more_problems", more=pluralize(len(excess), "more problem")))
        secrets = {name: value for name, value in secrets.items() if name not in excess}
    problems += (
        error("alert_secret_form", where=f"secrets.{name}", secret=name, form=form)
        for name, value in secrets.items()
        if name in used and value and (form := _lacking_form(name, value))
    )
    return with_secrets(with_start_time(change_context, current, changed), secrets, change_context)


def _lacking_form(name: str, value: str) -> str:
    """Return the form that a secret needs for a delivery, or "" if it has this form."""
    if name == "url":
        return "" if value.isprintable() and is_webhook_url(value.strip()) else "an address that begins with https://"
    return "" if value.isascii() and value.isprintable() else "one line of ASCII characters"


def delete_receiver(view: ClusterView, name: str, change_context: ChangeContext) -> Transaction[ChangeResult]:
    """Delete a receiver. It gets no further messages, not even when active alerts are resolved."""
    return change_object(view, find_object(view, ALERT_RECEIVER, name), None, change_context, "delete")


def list_receivers(context: Context) -> AlertReceiverList:
    """Return all receivers."""
    receivers = (known.record for _, known in sorted(context.view.alert_receivers.items()))
    return AlertReceiverList(as_of=cache_freshness(context), receivers=tuple(map(_receiver, receivers)))


def show_receiver(context: Context, name: str) -> AlertReceiverView:
    """Return one receiver. Raises Refused if there is none with this name."""
    return _receiver(find_object(context.view, ALERT_RECEIVER, name))


def _receiver(receiver: AlertReceiver) -> AlertReceiverView:
    return AlertReceiverView(
        name=receiver.name,
        properties=to_property_values(receiver, ALERT_RECEIVER.properties),
        secrets=tuple(sorted(receiver.secrets)),
        secrets_missing=tuple(sorted(name for name, secret in receiver.secrets.items() if secret.missing)),
    )


def list_alerts(context: ReadContext) -> AlertList:
    """Return the recent alerts, newest first."""
    view = context.view
    alerts = sorted((known.record for known in view.alerts.values()), key=lambda one: -one.began_s)
    return AlertList(
        as_of=cache_freshness(context), alerts=tuple(_alert(view, one, context.wall_time_s()) for one in alerts)
    )


def _alert(view: ClusterView, alert: Alert, wall_s: float) -> AlertView:
    carriers = (*suppressing_alerts(view, alert, wall_s), alert)
    deliveries = {name: delivery for one in carriers for name, delivery in one.deliveries.items()}
    return AlertView(
        id=alert.id,
        kind=alert.kind,
        severity=alert.severity,
        subject=alert.subject,
        what=alert.what,
        next_step=alert.next_step,
        began_at=format_rfc3339(alert.began_s),
        ended_at=format_rfc3339(alert.ended_s) if alert.ended_s else "",
        deliveries=tuple(_delivery(view, name, told) for name, told in sorted(deliveries.items())),
    )


def _delivery(view: ClusterView, name: str, delivery: AlertDeliveryState) -> AlertDelivery:
    known = view.alert_receivers.get(name)
    return AlertDelivery(
        receiver=known.record.name if known is not None else name,
        result="sent" if not delivery.tries else "given_up" if delivery.tries >= MAX_DELIVERY_ATTEMPTS else "waiting",
        problem=delivery.problem,
    )


async def send_test_alert(context: Context, name: str, timeout_s: float = TEST_ALERT_TIMEOUT_S) -> AlertTestResult:
    """Send a test alert from this node to a receiver, which must respond within `timeout_s` seconds.

    Raises Refused if there is no such receiver, or if its secrets cannot be decrypted.
    """
    view, receiver = context.view, find_object(context.view, ALERT_RECEIVER, name)
    cluster = view.cluster.record.name if view.cluster is not None else ""
    try:
        secrets = await in_thread(decrypt_secrets, receiver, context.secret_keys)
    except DecryptionError as problem:
        refusal = error("alert_secret_unreadable", where="secrets", receiver=receiver.name, why=problem)
        raise Refused([refusal]) from problem
    node = node_name(view, context.node)
    message = AlertMessage(
        id=f"test-{context.entropy(8).hex()}",
        state="test",
        cluster=cluster,
        severity="warning",
        kind="test",
        what=f"this is a test of the alerts of cluster {cluster}",
        next_step="nothing has to be done",
        at=context.wall_time(),
        text=f"{cluster}: this is a test of the alerts, sent by {node}",
    )
    try:
        async with asyncio.timeout(timeout_s):
            why = await context.alert_sender.send(receiver, secrets, message)
    except TimeoutError:
        why = f"no response within {timeout_s:g} s"
    return AlertTestResult(receiver=receiver.name, answered_by=node, succeeded=not why, problem=why)
