"""Formats fence devices and their tests."""

from __future__ import annotations

from quorate.model.messages.message import with_node_prefix
from quorate.output.page import Page, Section, Table
from quorate.schema.fencing import FenceAttemptView, FenceCheck, FenceDeviceList, FenceDeviceView, FenceTestResult


def fence_devices_page(found: FenceDeviceList) -> Page:
    """Return a page with one row for each fence device."""
    rows = tuple(
        (
            device.name,
            str(device.properties["agent"]),
            str(device.properties["level"]),
            ", ".join(device.plugs),
            ", ".join(device.proven_for) or "-",
            _last(device),
        )
        for device in found.devices
    )
    sentences = (f"nodes without a fence device: {', '.join(found.without)}",) if found.without else ()
    return Page(
        (
            Section(
                table=Table(("device", "agent", "level", "nodes", "power-off tested", "last call"), rows),
                sentences=sentences,
            ),
        )
    )


def _last(device: FenceDeviceView) -> str:
    return "never called" if not device.history else _call(device.history[-1])


def _call(attempt: FenceAttemptView) -> str:
    return f"{attempt.at[:19]} {attempt.action} {attempt.node}: {_result(attempt)}"


def _result(call: FenceAttemptView | FenceCheck) -> str:
    return "succeeded" if call.succeeded else "failed"


def fence_device_page(device: FenceDeviceView) -> Page:
    """Return the page of one fence device."""
    details = (
        ("device", device.name),
        ("agent", str(device.properties["agent"])),
        *((f"node {node}", f"plug {plug}") for node, plug in device.plugs.items()),
        ("power-off tested", ", ".join(device.proven_for) or "no"),
        ("action", str(device.properties["action"])),
        ("level", str(device.properties["level"])),
        (
            "limits",
            "delay {delay_ms} ms, retries: {retries}, at most {timeout_s} s for each call".format_map(
                device.properties
            ),
        ),
        *sorted(device.parameters.items()),
        *((name, "(missing)" if name in device.secrets_missing else "(set)") for name in device.secrets),
    )
    rows = tuple(
        (a.at, a.node, a.action, _result(a), f"{a.duration_ms} ms", a.by, a.detail or "-") for a in device.history
    )
    columns = ("time", "node", "action", "result", "duration", "called by", "detail")
    return Page((Section(details=details), Section("Calls", table=Table(columns, rows))))


def fence_test_page(found: FenceTestResult) -> Page:
    """Return the page with the results of a fence device test."""
    rows = tuple((check.node or "(device)", check.action, _result(check), check.found) for check in found.checks)
    failed = next((check for check in found.checks if check.action == "status" and not check.succeeded), None)
    words = f"the cluster cannot rely on it: {failed.found}" if failed else "it reports the state of every plug"
    sentence = f"fence device {found.device}, tested from {with_node_prefix(found.answered_by)}: {words}"
    return Page((Section(sentences=(sentence,), table=Table(("node", "call", "result", "found"), rows)),))
