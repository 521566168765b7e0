"""Commands that create, change, delete, show and test alert receivers (decision 0195).

Secret values are never shown. `core.alerts.cluster_alerts` decides which alerts go to which receiver.
"""

from __future__ import annotations

import asyncio
import re
from collections.abc import Collection
from pathlib import PurePosixPath
from typing import Final
from urllib.parse import urlsplit

from quorate.control.execution.change import (
    ChangeContext,
    ChangeResult,
    Transaction,
    delete,
    no_change,
    put,
    with_audit,
)
from quorate.control.execution.context import Context
from quorate.control.execution.names import name_in_use_error, name_problems, unknown_name_error, unknown_value_error
from quorate.control.execution.read_context import ReadContext, cache_freshness, format_rfc3339
from quorate.control.execution.secret_values import decrypt_secrets, with_secrets
from quorate.core.alerts.cluster_alerts import MAX_DELIVERY_ATTEMPTS, suppressing_alerts
from quorate.core.membership.versions import functional_level_problems
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.messages.catalogue import is_known_code
from quorate.model.monitoring.alerts import INCIDENT_ALERT_KIND, Alert, AlertDeliveryState, AlertMode, AlertReceiver
from quorate.model.old_names import ALERT_KINDS
from quorate.model.problems import Problem, Refused, error, quote_name, warning
from quorate.model.records import unchanged_guard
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
RECEIVER_SETTING_NAMES: Final = (
    "mode",
    "target",
    "severity",
    "kinds",
    "server",
    "sender",
    "user",
    "alive_every_s",
    "managed_by",
)
SECRET_NAMES_BY_MODE: Final[dict[AlertMode, frozenset[str]]] = {
    "mail": frozenset({"password"}),
    "webhook": frozenset({"token", "url"}),
    "command": frozenset(),
}
ALERT_KEEPALIVE_RANGE_S: Final = (10, 86_400)
MAIL_ADDRESS_PATTERN: Final = re.compile(r"[^\s@,<>]+@[^\s@,<>]+")
_SERVER: Final = re.compile(r"(\[[0-9A-Fa-f:.]+\]|[A-Za-z0-9.-]+)(:\d{1,5})?")


def create_receiver(
    view: ClusterView, request: NewAlertReceiver, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Create a receiver. It gets all alerts that are raised from now on."""
    settings = {field: getattr(request, field) for field in RECEIVER_SETTING_NAMES}
    receiver = AlertReceiver(name=request.name, since_s=change_context.at_s, **settings)
    problems = name_problems(request.name, "name") + receiver_problems(receiver, request.secrets)
    problems += functional_level_problems(view, "alert receiver", filter(settings.get, settings))
    if request.name.casefold() in view.alert_receivers:
        problems.append(name_in_use_error("alert_receiver", request.name, "name"))
    if problems:
        raise Refused(problems)
    key = _key(request.name)
    made = with_secrets(receiver, request.secrets, change_context)
    result = ChangeResult(id=request.name, name=request.name, warnings=_deprecated_kinds(made))
    change = Transaction((unchanged_guard(key, None),), (put(key, made),), result)
    return with_audit(change, change_context, "create", "alert_receiver")


def receiver_problems(receiver: AlertReceiver, secrets: Collection[str]) -> list[Problem]:
    """Validate the settings of a receiver, and return the problems. `secrets` are the names of its secrets."""
    found = [
        error("alert_kind_unknown", where="kinds", kind=quote_name(kind))
        for kind in receiver.kinds
        if kind != INCIDENT_ALERT_KIND and not is_known_code(ALERT_KINDS.get(kind, kind))
    ]
    found += [
        unknown_value_error("secret", name, SECRET_NAMES_BY_MODE[receiver.mode], f"secrets.{name}")
        for name in secrets
        if name not in SECRET_NAMES_BY_MODE[receiver.mode]
    ]
    target = receiver.target
    match receiver.mode:
        case "mail":
            addresses = [one.strip() for one in target.split(",")]
            if not all(MAIL_ADDRESS_PATTERN.fullmatch(one) for one in addresses):
                found.append(error("mail_address_form", where="target", address=quote_name(target)))
            if receiver.sender and not MAIL_ADDRESS_PATTERN.fullmatch(receiver.sender):
                found.append(error("mail_address_form", where="sender", address=quote_name(receiver.sender)))
            if receiver.server and not (_SERVER.fullmatch(receiver.server) and _has_valid_host(f"//{receiver.server}")):
                found.append(error("mail_server_form", where="server", server=quote_name(receiver.server)))
        case "webhook":
            if "url" in secrets:
                if target:
                    found.append(error("webhook_given_twice", where="target"))
            elif not target.casefold().startswith(("http://", "https://")) or not _has_valid_host(target):
                found.append(error("webhook_form", where="target", url=quote_name(target)))
        case "command":
            if not PurePosixPath(target).is_absolute() or not target.isprintable():
                found.append(error("alert_command_form", where="target", path=quote_name(target)))
            if not receiver.user:
                found.append(error("alert_command_user", where="user"))
    return found + _keepalive_problems(receiver)


def _keepalive_problems(receiver: AlertReceiver) -> list[Problem]:
    if not receiver.alive_every_s:
        return []
    found, (minimum, maximum) = list[Problem](), ALERT_KEEPALIVE_RANGE_S
    if receiver.mode != "webhook":
        found.append(error("alive_needs_webhook", where="alive_every_s"))
    if receiver.kinds or receiver.severity != "warning":
        found.append(error("alive_with_filters", where="kinds" if receiver.kinds else "severity"))
    if not minimum <= receiver.alive_every_s <= maximum:
        found.append(
            error(
                "alive_interval", where="alive_every_s", given=receiver.alive_every_s, minimum=minimum, maximum=maximum
            )
        )
    return found


def _has_valid_host(url: str) -> bool:
    try:
        parts = urlsplit(url)
        return bool(parts.hostname) and parts.port != 0
    except ValueError:
        return False


def change_receiver(
    view: ClusterView, name: str, request: AlertReceiverChange, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Change the settings of a receiver. Stored secrets that the new settings do not use are deleted."""
    receiver = find_receiver(view, name)
    given = {field: value for field in RECEIVER_SETTING_NAMES if (value := getattr(request, field)) is not None}
    changed = replace(receiver, **given)
    if receiver.alive_every_s and not changed.alive_every_s:
        changed = replace(changed, since_s=change_context.at_s)  # otherwise it would get all past alerts
    unused = [
        one
        for one in receiver.secrets
        if one not in SECRET_NAMES_BY_MODE[changed.mode] or (one == "url" and changed.target != "")
    ]
    new_secrets = {**dict.fromkeys(unused), **request.secrets}
    secrets = {**dict.fromkeys(receiver.secrets, ""), **new_secrets}
    problems = receiver_problems(changed, [one for one, value in secrets.items() if value is not None])
    problems += functional_level_problems(view, "alert receiver", filter(given.get, given))
    if problems:
        raise Refused(problems)
    changed = with_secrets(changed, new_secrets, change_context)
    result = ChangeResult(
        id=receiver.name, name=receiver.name, changed=changed != receiver, warnings=_deprecated_kinds(changed)
    )
    if changed == receiver:
        return no_change(result)
    key = _key(receiver.name)
    change = Transaction((unchanged_guard(key, view.alert_receivers[name.casefold()]),), (put(key, changed),), result)
    return with_audit(change, change_context, "set", "alert_receiver")


def delete_receiver(view: ClusterView, name: str, change_context: ChangeContext) -> Transaction[ChangeResult]:
    """Delete a receiver. It gets no further messages, not even when active alerts are resolved."""
    receiver = find_receiver(view, name)
    key, known = _key(receiver.name), view.alert_receivers[receiver.name.casefold()]
    change = Transaction(
        (unchanged_guard(key, known),), (delete(key),), ChangeResult(id=receiver.name, name=receiver.name)
    )
    return with_audit(change, change_context, "delete", "alert_receiver")


def find_receiver(view: ClusterView, name: str) -> AlertReceiver:
    """Return the receiver with this name. Raises Refused if there is none."""
    known = view.alert_receivers.get(name.casefold())
    if known is None:
        names = [entry.record.name for entry in view.alert_receivers.values()]
        raise Refused([unknown_name_error("alert_receiver", name, names, "alert_receiver")])
    return known.record


def _deprecated_kinds(receiver: AlertReceiver) -> tuple[Problem, ...]:
    old = (kind for kind in receiver.kinds if kind in ALERT_KINDS)
    return tuple(warning("name_deprecated", where="kinds", old=kind, new=ALERT_KINDS[kind]) for kind in old)


def _key(name: str) -> str:
    return f"{keys.SPEC_ALERT_RECEIVER}{name.casefold()}"


def list_receivers(context: Context) -> AlertReceiverList:
    """Return all receivers."""
    receivers = (known.record for _, known in sorted(context.view.alert_receivers.items()))
    return AlertReceiverList(as_of=cache_freshness(context), receivers=tuple(map(_receiver, receivers)))


def show_receiver(context: Context, name: str) -> AlertReceiverView:
    """Return one receiver. Raises Refused if there is none with this name."""
    return _receiver(find_receiver(context.view, name))


def _receiver(receiver: AlertReceiver) -> AlertReceiverView:
    return AlertReceiverView(
        name=receiver.name,
        mode=receiver.mode,
        target=receiver.target,
        severity=receiver.severity,
        kinds=receiver.kinds,
        server=receiver.server,
        sender=receiver.sender,
        user=receiver.user,
        alive_every_s=receiver.alive_every_s,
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
    view, receiver = context.view, find_receiver(context.view, name)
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
