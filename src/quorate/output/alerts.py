"""Formats alerts and alert receivers."""

from __future__ import annotations

from quorate.output.page import Page, Section, Table
from quorate.output.times import format_utc_time
from quorate.schema.alerts import AlertList, AlertReceiverList, AlertReceiverView, AlertTestResult, AlertView


def receivers_page(found: AlertReceiverList) -> Page:
    """Format the list of alert receivers."""
    if not found.receivers:
        return Page((Section(sentences=("there are no alert receivers",)),))
    rows = tuple(
        (one.name, str(one.properties["mode"]), receiver_target(one), *_filters(one)) for one in found.receivers
    )
    return Page((Section(table=Table(("receiver", "mode", "target", "from severity", "kinds"), rows)),))


def _filters(receiver: AlertReceiverView) -> tuple[str, str]:
    if interval_s := receiver.properties["alive_every_s"]:
        return "-", f"only a heartbeat every {interval_s} s"
    kinds = receiver.properties["kinds"]
    return str(receiver.properties["severity"]), ", ".join(map(str, kinds)) if kinds and isinstance(
        kinds, list
    ) else "all"


def receiver_target(receiver: AlertReceiverView) -> str:
    """Return an alert receiver's address or program. A secret address is replaced by a placeholder."""
    return str(receiver.properties["target"] or "(secret)")


def receiver_page(found: AlertReceiverView) -> Page:
    """Format the details of one alert receiver."""
    details = (
        ("receiver", found.name),
        (str(found.properties["mode"]), receiver_target(found)),
        *zip(("from severity", "kinds"), _filters(found), strict=True),
        *((name, str(value)) for name in ("server", "sender", "user") if (value := found.properties[name])),
        *((name, "(missing)" if name in found.secrets_missing else "(set)") for name in found.secrets),
    )
    return Page((Section(details=details),))


def alerts_page(found: AlertList) -> Page:
    """Format the list of alerts."""
    if not found.alerts:
        return Page((Section(sentences=("there were no alerts yet",)),))
    rows = tuple(
        (
            format_utc_time(one.began_at),
            format_utc_time(one.ended_at) or "-",
            one.severity,
            one.what,
            deliveries_text(one) or "-",
        )
        for one in found.alerts
    )
    return Page((Section(table=Table(("began (UTC)", "ended", "severity", "alert", "receivers"), rows)),))


def deliveries_text(alert: AlertView) -> str:
    """List the receivers of an alert, marking those that were not reached."""
    words = {"sent": "", "waiting": " (not reached yet)", "given_up": " (not reached)"}
    return ", ".join(f"{one.receiver}{words[one.result]}" for one in alert.deliveries)


def alert_test_page(found: AlertTestResult) -> Page:
    """Format the result of sending a test alert."""
    if found.succeeded:
        return Page((Section(sentences=(f"{found.answered_by} has sent a test message to {found.receiver}",)),))
    return Page((Section(sentences=(f"{found.answered_by} cannot reach {found.receiver}: {found.problem}",)),))
