"""Converts Pacemaker's alert agents into alert receivers.

Both run a program on the node that detects an event. Pacemaker passes its data in environment variables, while Quorate
passes different data as JSON on standard input. So the program must be adapted, and the report says so.
"""

from __future__ import annotations

from typing import Final

from quorate.importers.cib_tree import CibElement
from quorate.importers.cib_values import read_nvpairs
from quorate.importers.drafts import NameAllocator
from quorate.importers.report import ImportReport
from quorate.model.problems import warning
from quorate.schema.configuration import AlertReceiverEntry

ALERT_AGENT_USER: Final = "hacluster"
"""The user that Pacemaker runs alert agents as."""


def convert_alerts(report: ImportReport, section: CibElement) -> dict[str, AlertReceiverEntry]:
    """Convert the CIB's `alerts` section into Quorate alert receivers, by name."""
    found, names = {}, NameAllocator()
    for alert in section.all("alert"):
        enabled = read_nvpairs(report, "meta_attributes", alert).get("enabled")
        if enabled is not None and enabled.as_bool is False:
            report.mark_unused(alert, "which is disabled")
            continue
        if enabled is not None and enabled.as_bool:
            report.mark_unneeded(enabled.part)
        name, path = names.preserve(alert.take("id"), report, alert), alert.take("path")
        found[name] = AlertReceiverEntry(mode="command", target=path, user=ALERT_AGENT_USER)
        report.mark_imported(alert, f"alert receiver {name}")
        report.mark_changed(alert, warning("import_alert_data", name=name, program=path, user=ALERT_AGENT_USER))
        for recipient in alert.all("recipient"):
            report.mark_skipped(recipient, warning("import_recipient", recipient=recipient.take("value"), name=name))
        for pair in read_nvpairs(report, "instance_attributes", alert).values():  # any value can be a secret
            report.mark_skipped(pair.part, warning("import_setting", setting=pair.name, name=alert.title))
    return found
