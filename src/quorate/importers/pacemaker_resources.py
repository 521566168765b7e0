"""Converts a Pacemaker resource's meta attributes, operations and utilization."""

from __future__ import annotations

from typing import Final

from quorate.importers.cib_tree import Element
from quorate.importers.cib_values import ALWAYS, FALSE, TRUE, Pair, Pairs, pairs, read_score
from quorate.importers.drafts import DraftGroup, milliseconds, usable_name, whole_number
from quorate.importers.pacemaker_primitives import Primitive
from quorate.importers.pacemaker_types import NewResource
from quorate.importers.report import ImportReport, Part
from quorate.model.problems import warning
from quorate.model.resources.replicated_disks import REPLICATED_DISK
from quorate.model.resources.resource_type import NEVER_MS

EQUAL_META: Final = {
    "target-role": ("started", "promoted", "master"),
    "is-managed": TRUE,
    "maintenance": FALSE,
    "multiple-active": ("stop_start",),
    "priority": ("0",),
    "allow-migrate": FALSE,
    "critical": TRUE,
    "collocated": TRUE,
    "globally-unique": FALSE,
    "interleave": (*TRUE, *FALSE),
    "notify": (*TRUE, *FALSE),
    "ordered": FALSE,
    "clone-node-max": ("1",),
    "promoted-max": ("1",),
    "promoted-node-max": ("1",),
    "master-max": ("1",),
    "master-node-max": ("1",),
}
"""Meta attribute values, in lowercase, that match Quorate's own behavior."""
NEVER_CALLED: Final = {"meta-data", "methods", "validate-all", "reload", "reload-agent"}
"""Operations whose timeouts do not matter, because Quorate never calls them on a running resource."""
OF_CLONES: Final = {"promote", "demote", "notify"}
MIGRATION: Final = {"migrate_to", "migrate_from"}
STOP_FAILURES: Final = {"fence": "fence", "block": "hold"}
"""Maps on-fail values to stop_failure_action values."""
PRIMARY_ROLES: Final = ("Promoted", "Master")


def add_meta(builder: NewResource, meta: Pairs, group: DraftGroup, nodes: int) -> None:
    """Import the meta attributes. Those that Quorate keeps per group are added to `group`.

    Several resources can inherit one attribute, and it can mean something different for each. So each one reports it.
    """
    report = builder.report
    for pair in meta.values():
        number, time_ms = read_score(pair.value), milliseconds(pair.value)
        match pair.name:
            case name if pair.value.lower() in EQUAL_META.get(name, ()):
                report.unneeded(pair.part)
            case "target-role" if pair.value.lower() == "stopped":
                report.differs(pair.part, warning("import_stopped", name=builder.name))
            case "migration-threshold" if number is not None and number >= 0:
                # Pacemaker moves a resource after this many failures. Earlier failures cause restarts.
                builder.set_common(pair.part, "restart_threshold", number - 1 if 0 < number < ALWAYS else NEVER_MS)
                builder.draft.settings.setdefault("restart_period_ms", 0)  # without failure-timeout, none expires
            case "failure-timeout" if time_ms is not None:
                builder.set_common(pair.part, "restart_period_ms", time_ms)
            case "resource-stickiness" if number is not None and number >= 0:
                group.stickiness += number
                report.carried(pair.part, "auto_failback_type")
            case "critical" if pair.truth is False:
                builder.set_common(pair.part, "critical", False)
            case "allow-migrate" if pair.truth and "migrate_to" in builder.draft.properties:
                pair.part.accept()
            case "allow-migrate" if pair.truth:
                report.left_out(pair.part, warning("import_migration", name=builder.name))
            case "ordered" | "promotable" | "clone-max":
                _add_clone_meta(builder, pair, group, nodes)
            case _:
                report.left_out(pair.part)


def _add_clone_meta(builder: NewResource, pair: Pair, group: DraftGroup, nodes: int) -> None:
    report, replicated = builder.report, builder.manifest is not None and builder.manifest.is_replicated
    number = read_score(pair.value)
    match pair.name:
        case "ordered" if pair.truth and not replicated and "copies" not in group.settings:
            report.unneeded(pair.part)
        case "promotable" if pair.truth and replicated:
            pair.part.accept()
        case "clone-max" if replicated and number is not None and number >= nodes:
            report.unneeded(pair.part)
        case "clone-max" if replicated and number is not None:
            builder.set_common(pair.part, "standbys", number - 1)
        case "clone-max" if number is not None and "copies" in group.settings:
            report.carried(pair.part, "instances of the group")
        case "promotable" if pair.truth is False:
            report.unneeded(pair.part)
        case _:
            report.left_out(pair.part)


def read_amounts(report: ImportReport, found: Pairs, *, used: bool) -> dict[str, int]:
    """Return a capacity or a demand. `used` is True if Pacemaker's placement strategy considers utilization."""
    amounts = {}
    for pair in found.values():
        amount = whole_number(pair.value)
        if not used:
            report.unused(pair.part, "which the placement strategy ignores")
        elif amount is not None and usable_name(pair.name) == pair.name:
            amounts[pair.name] = amount
            pair.part.accept()
    return amounts


def add_operations(builder: NewResource, primitive: Primitive, default_limit: Pair | None) -> None:
    """Import the timeouts, the monitor interval, and the reaction to a failed stop.

    `default_limit` is the timeout for operations that have none, or that the resource does not list.
    """
    report, limits = builder.report, dict[str, tuple[int, Part]]()
    for operation in primitive.operations():
        action = operation.take("name")
        if action in NEVER_CALLED or not _is_called(builder, action):
            report.unused(operation, f"which resource {builder.name} does not use")
            continue
        if action not in {"start", "stop", "monitor"} or (action != "monitor" and action in limits):
            report.left_out(operation)
            continue
        if action == "monitor" and not _add_monitor(builder, operation):
            continue
        operation.accept()
        _add_options(builder, operation, action)
        text = operation.take("timeout")
        if timeout_ms := milliseconds(text):
            limits[action] = max(limits.get(action, (0, operation)), (timeout_ms, operation), key=lambda one: one[0])
        elif text:
            report.differs(operation, warning("import_setting", setting=f"timeout={text}", name=operation.title))
    if "monitor" in limits and not builder.has_agent:
        report.differs(limits["monitor"][1], warning("import_monitor_limit", name=builder.name))
    if default_limit is not None and (timeout_ms := milliseconds(default_limit.value)):
        limits = dict.fromkeys(("start", "stop", "monitor"), (timeout_ms, default_limit.part)) | limits
    _add_limits(builder, limits)


def _is_called(builder: NewResource, action: str) -> bool:
    """Return False for operations that Pacemaker would not call, or whose agent a built-in type replaces."""
    if action in OF_CLONES:
        return builder.has_agent and builder.manifest is not None and builder.manifest.is_replicated
    return action not in MIGRATION or "migrate_to" in builder.draft.properties


def _add_monitor(builder: NewResource, operation: Element) -> bool:
    """Import the monitor interval. If that is impossible, report the operation and return False."""
    report = builder.report
    if builder.draft.type == REPLICATED_DISK:  # the type checks both replicas every second
        report.unused(operation, f"which resource {builder.name} does not use")
        return False
    level = pairs(report, "instance_attributes", operation).get("OCF_CHECK_LEVEL")
    depth = whole_number(level.value) if level is not None else 0
    interval_ms = milliseconds(operation.take("interval", "0"))
    setting = "is_alive_poll_interval_ms" if depth else "looks_alive_poll_interval_ms"
    if operation.take("role", "Started") not in {"Started", *PRIMARY_ROLES} or interval_ms is None:
        report.left_out(operation, warning("import_monitor", name=builder.name))
        return False
    if interval_ms == 0:  # a probe, which Quorate always runs
        return True
    if setting in builder.draft.settings:
        report.left_out(operation, warning("import_monitor", name=builder.name))
        return False
    if level is not None and depth == 0:
        level.part.accept()
    elif level is not None and depth and builder.has_agent:
        builder.set_property(level.part, "monitor_depth", depth)
    return builder.set_common(operation, setting, interval_ms)


def _add_options(builder: NewResource, operation: Element, action: str) -> None:
    """Accept an operation's options that have no effect, and import the reaction to a failed stop."""
    operation.allow("enabled", *TRUE)
    operation.allow("record-pending", *TRUE, *FALSE)
    operation.allow("start-delay", "0", "0s")
    operation.allow("interval", "0", "0s")
    if action != "stop":
        operation.allow("on-fail", "restart")
    elif (reaction := operation.take("on-fail")) in STOP_FAILURES:
        builder.set_common(operation, "stop_failure_action", STOP_FAILURES[reaction])
    elif reaction:
        builder.report.differs(
            operation, warning("import_setting", setting=f"on-fail={reaction}", name=operation.title)
        )


def _add_limits(builder: NewResource, limits: dict[str, tuple[int, Part]]) -> None:
    """Set the timeouts. `limits` maps each action to its milliseconds and its source part."""
    if builder.has_agent:
        for action, (timeout_ms, part) in limits.items():
            if builder.set_property(part, f"{action}_timeout_ms", timeout_ms):
                builder.report.carried(part, f"{action}_timeout_ms of resource {builder.name}")
        return
    # The other types do their own health checks, and have one timeout for both start and stop.
    found = [limits[action] for action in ("start", "stop") if action in limits]
    if "stop" in limits and builder.draft.type == "virtual_machine":
        timeout_ms, part = limits["stop"]
        builder.set_property(part, "stop_grace_s", timeout_ms // 1000)
    # Pacemaker's default timeout is 20 s.
    longest_ms = max(limits[action][0] if action in limits else 20_000 for action in ("start", "stop"))
    usual_ms = builder.manifest.timeouts.deadlock_timeout_ms if builder.manifest is not None else 0
    for _, part in found:
        if builder.set_common(part, "pending_timeout_ms", longest_ms) and longest_ms > usual_ms:
            builder.draft.settings["deadlock_timeout_ms"] = longest_ms
