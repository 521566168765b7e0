"""The rules of alert receivers."""

from __future__ import annotations

import re
from ipaddress import ip_address
from pathlib import PurePosixPath
from typing import Final
from urllib.parse import urlsplit

from quorate.control.execution.change import ChangeContext
from quorate.control.execution.names import unknown_value_error
from quorate.control.rules.base import Plan, Rules
from quorate.model.base import replace
from quorate.model.kinds import ALERT_RECEIVER
from quorate.model.messages.catalogue import is_known_code
from quorate.model.monitoring.alerts import INCIDENT_ALERT_KIND, AlertMode, AlertReceiver
from quorate.model.problems import Problem, build_capped_problems, error, quote_name
from quorate.model.stored_names import ALERT_KINDS

SECRET_NAMES_BY_MODE: Final[dict[AlertMode, frozenset[str]]] = {
    "mail": frozenset({"password"}),
    "webhook": frozenset({"token", "url"}),
    "command": frozenset(),
}
ALERT_KEEPALIVE_RANGE_S: Final = (10, 86_400)
MAIL_ADDRESS_PATTERN: Final = re.compile(r"[^\s@,<>]+@[^\s@,<>]+")
_SERVER: Final = re.compile(r"(\[[0-9A-Fa-f:.]+\]|[A-Za-z0-9.-]+)(:\d{1,5})?")


def _validate(plan: Plan, receiver: AlertReceiver) -> list[Problem]:
    found = [
        error("alert_kind_unknown", where="properties.kinds", kind=quote_name(kind))
        for kind in receiver.kinds
        if kind != INCIDENT_ALERT_KIND and not is_known_code(ALERT_KINDS.get(kind, kind) if plan.restores else kind)
    ]
    known = SECRET_NAMES_BY_MODE[receiver.mode]
    unknown = [name for name in receiver.secrets if name not in known]
    found += build_capped_problems(unknown, lambda name: unknown_value_error("secret", name, known, f"secrets.{name}"))
    target = receiver.target
    match receiver.mode:
        case "mail":
            addresses = [one.strip() for one in target.split(",")]
            if not all(MAIL_ADDRESS_PATTERN.fullmatch(one) for one in addresses):
                found.append(error("mail_address_form", where="properties.target", address=quote_name(target)))
            if receiver.sender and not MAIL_ADDRESS_PATTERN.fullmatch(receiver.sender):
                found.append(error("mail_address_form", where="properties.sender", address=quote_name(receiver.sender)))
            if receiver.server and not (_SERVER.fullmatch(receiver.server) and _has_valid_host(f"//{receiver.server}")):
                found.append(error("mail_server_form", where="properties.server", server=quote_name(receiver.server)))
        case "webhook":
            if "url" in receiver.secrets:
                if target:
                    found.append(error("webhook_given_twice", where="properties.target"))
            elif not is_webhook_url(target):
                found.append(error("webhook_form", where="properties.target", url=quote_name(target)))
            elif "token" in receiver.secrets and not plan.restores and (host := _host_without_tls(target)):
                found.append(error("webhook_token_in_clear", where="properties.target", host=quote_name(host)))
        case "command":
            if not PurePosixPath(target).is_absolute() or not target.isprintable():
                found.append(error("alert_command_form", where="properties.target", path=quote_name(target)))
            if not receiver.user:
                found.append(error("alert_command_user", where="properties.user"))
    return found + _keepalive_problems(receiver)


def _keepalive_problems(receiver: AlertReceiver) -> list[Problem]:
    if not receiver.alive_every_s:
        return []
    found, (minimum, maximum) = list[Problem](), ALERT_KEEPALIVE_RANGE_S
    if receiver.mode != "webhook":
        found.append(error("alive_needs_webhook", where="properties.alive_every_s"))
    if receiver.kinds or receiver.severity != "warning":
        found.append(error("alive_with_filters", where="properties.kinds" if receiver.kinds else "properties.severity"))
    if not minimum <= receiver.alive_every_s <= maximum:
        found.append(
            error(
                "alive_interval",
                where="properties.alive_every_s",
                given=receiver.alive_every_s,
                minimum=minimum,
                maximum=maximum,
            )
        )
    return found


def is_webhook_url(url: str) -> bool:
    """Return True if the text is an HTTP or HTTPS address with a host."""
    return url.casefold().startswith(("http://", "https://")) and _has_valid_host(url)


def _has_valid_host(url: str) -> bool:
    try:
        parts = urlsplit(url)
        return bool(parts.hostname) and parts.port != 0
    except ValueError:
        return False


def _host_without_tls(url: str) -> str:
    """Return the host of a valid URL if a request would cross a network in clear; otherwise ""."""
    parts = urlsplit(url)
    host = parts.hostname or ""
    try:
        is_local = ip_address(host).is_loopback
    except ValueError:
        is_local = host == "localhost"
    return host if parts.scheme == "http" and not is_local else ""


def with_start_time(change_context: ChangeContext, before: AlertReceiver | None, after: AlertReceiver) -> AlertReceiver:
    """Return the receiver with the time since which it gets alerts. Otherwise it would get all past ones."""
    if before is None or (before.alive_every_s and not after.alive_every_s):
        return replace(after, since_s=change_context.at_s)
    return replace(after, since_s=before.since_s)


ALERT_RECEIVER_RULES: Final = Rules(ALERT_RECEIVER, _validate, derive=with_start_time)
