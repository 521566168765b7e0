"""Converts a Pacemaker resource's meta attributes, operations and utilization."""

from __future__ import annotations

from typing import Final

from quorate.importers.cib_tree import CibElement
from quorate.importers.cib_values import (
    FALSE_VALUES,
    SCORE_INFINITY,
    TRUE_VALUES,
    NvPair,
    NvPairs,
    parse_score,
    read_nvpairs,
)
from quorate.importers.drafts import DraftGroup, parse_duration_ms, parse_unsigned, sanitize_name
from quorate.importers.pacemaker_primitives import Primitive
from quorate.importers.pacemaker_types import ResourceBuilder
from quorate.importers.report import ImportReport, SourceItem
from quorate.model.problems import warning
from quorate.model.resources.replicated_disks import REPLICATED_DISK_TYPE
from quorate.model.resources.resource_type import UINT32_MAX

REDUNDANT_META_VALUES: Final = {
    "target-role": ("started", "promoted", "master"),
    "is-managed": TRUE_VALUES,
    "maintenance": FALSE_VALUES,
    "multiple-active": ("stop_start",),
    "priority": ("0",),
    "allow-migrate": FALSE_VALUES,
    "critical": TRUE_VALUES,
    "collocated": TRUE_VALUES,
    "globally-unique": FALSE_VALUES,
    "interleave": (*TRUE_VALUES, *FALSE_VALUES),
    "notify": (*TRUE_VALUES, *FALSE_VALUES),
    "ordered": FALSE_VALUES,
    "clone-node-max": ("1",),
    "promoted-max": ("1",),
    "promoted-node-max": ("1",),
    "master-max": ("1",),
    "master-node-max": ("1",),
}
"""Meta attribute values, in lowercase, that match Quorate's own behavior."""
IGNORED_AGENT_OPERATIONS: Final = {"meta-data", "methods", "validate-all", "reload", "reload-agent"}
"""Operations whose timeouts do not matter, because Quorate never calls them on a running resource."""
CLONE_ACTIONS: Final = {"promote", "demote", "notify"}
MIGRATION_ACTIONS: Final = {"migrate_to", "migrate_from"}
STOP_FAILURE_ACTION_BY_ON_FAIL: Final = {"fence": "fence", "block": "hold"}
PRIMARY_ROLES: Final = ("Promoted", "Master")


def import_meta_attributes(builder: ResourceBuilder, meta: NvPairs, group: DraftGroup, nodes: int) -> None:
    """Import a primitive's meta attributes. Those that are group settings in Quorate are added to `group`.

    An attribute that several resources inherit is reported once for each resource, because its effect can differ.
    """
    report = builder.report
    for pair in meta.values():
        number, time_ms = parse_score(pair.value), parse_duration_ms(pair.value)
        match pair.name:
            case name if pair.value.lower() in REDUNDANT_META_VALUES.get(name, ()):
                report.mark_unneeded(pair.part)
            case "target-role" if pair.value.lower() == "stopped":
                report.mark_changed(pair.part, warning("import_stopped", name=builder.name))
            case "migration-threshold" if number is not None and number >= 0:
                # Pacemaker moves a resource after this many failures. Earlier failures cause restarts.
                builder.set_common(
                    pair.part, "restart_threshold", number - 1 if 0 < number < SCORE_INFINITY else UINT32_MAX
                )
                builder.draft.settings.setdefault("restart_period_ms", 0)  # without failure-timeout, none expires
            case "failure-timeout" if time_ms is not None:
                builder.set_common(pair.part, "restart_period_ms", time_ms)
            case "resource-stickiness" if number is not None and number >= 0:
                group.stickiness += number
                report.mark_imported(pair.part, "auto_failback_type")
            case "critical" if pair.as_bool is False:
                builder.set_common(pair.part, "critical", False)
            case "allow-migrate" if pair.as_bool and "migrate_to" in builder.draft.properties:
                pair.part.accept()
            case "allow-migrate" if pair.as_bool:
                report.mark_skipped(pair.part, warning("import_migration", name=builder.name))
            case "ordered" | "promotable" | "clone-max":
                _add_clone_meta(builder, pair, group, nodes)
            case _:
                report.mark_skipped(pair.part)


def _add_clone_meta(builder: ResourceBuilder, pair: NvPair, group: DraftGroup, nodes: int) -> None:
    report, replicated = builder.report, builder.manifest is not None and builder.manifest.is_replicated
    number = parse_score(pair.value)
    match pair.name:
        case "ordered" if pair.as_bool and not replicated and "instances" not in group.settings:
            report.mark_unneeded(pair.part)
        case "promotable" if pair.as_bool and replicated:
            pair.part.accept()
        case "clone-max" if replicated and number is not None and number >= nodes:
            report.mark_unneeded(pair.part)
        case "clone-max" if replicated and number is not None:
            builder.set_common(pair.part, "standbys", number - 1)
        case "clone-max" if number is not None and "instances" in group.settings:
            report.mark_imported(pair.part, "instances of the group")
        case "promotable" if pair.as_bool is False:
            report.mark_unneeded(pair.part)
        case _:
            report.mark_skipped(pair.part)


def read_utilization(report: ImportReport, found: NvPairs, *, used: bool) -> dict[str, int]:
    """Parse Pacemaker utilization attributes. If `used` is False, report them as unused and return {}."""
    amounts = {}
    for pair in found.values():
        amount = parse_unsigned(pair.value)
        if not used:
            report.mark_unused(pair.part, "which the placement strategy ignores")
        elif amount is not None and sanitize_name(pair.name) == pair.name:
            amounts[pair.name] = amount
            pair.part.accept()
    return amounts


def import_operations(builder: ResourceBuilder, primitive: Primitive, default_timeout: NvPair | None) -> None:
    """Import a primitive's operations: timeouts, the monitor interval, and the stop's `on-fail` action.

    `default_timeout` applies to each of start, stop and monitor that has no timeout of its own.
    """
    report, timeouts = builder.report, dict[str, tuple[int, SourceItem]]()
    for operation in primitive.operations():
        action = operation.take("name")
        if action in IGNORED_AGENT_OPERATIONS or not _is_called(builder, action):
            report.mark_unused(operation, f"which resource {builder.name} does not use")
            continue
        if action not in {"start", "stop", "monitor"} or (action != "monitor" and action in timeouts):
            report.mark_skipped(operation)
            continue
        if action == "monitor" and not _add_monitor(builder, operation):
            continue
        operation.accept()
        _add_options(builder, operation, action)
        text = operation.take("timeout")
        if timeout_ms := parse_duration_ms(text):
            timeouts[action] = max(
                timeouts.get(action, (0, operation)), (timeout_ms, operation), key=lambda one: one[0]
            )
        elif text:
            report.mark_changed(operation, warning("import_setting", setting=f"timeout={text}", name=operation.title))
    if "monitor" in timeouts and not builder.has_agent:
        report.mark_changed(timeouts["monitor"][1], warning("import_monitor_timeout", name=builder.name))
    if default_timeout is not None and (timeout_ms := parse_duration_ms(default_timeout.value)):
        timeouts = dict.fromkeys(("start", "stop", "monitor"), (timeout_ms, default_timeout.part)) | timeouts
    _add_timeouts(builder, timeouts)


def _is_called(builder: ResourceBuilder, action: str) -> bool:
    """Return True if the imported resource supports the Pacemaker operation `action`, such as promote."""
    if action in CLONE_ACTIONS:
        return builder.has_agent and builder.manifest is not None and builder.manifest.is_replicated
    return action not in MIGRATION_ACTIONS or "migrate_to" in builder.draft.properties


def _add_monitor(builder: ResourceBuilder, operation: CibElement) -> bool:
    report = builder.report
    if builder.draft.type == REPLICATED_DISK_TYPE:  # the type checks both replicas every second
        report.mark_unused(operation, f"which resource {builder.name} does not use")
        return False
    level = read_nvpairs(report, "instance_attributes", operation).get("OCF_CHECK_LEVEL")
    depth = parse_unsigned(level.value) if level is not None else 0
    interval_ms = parse_duration_ms(operation.take("interval", "0"))
    setting = "is_alive_poll_interval_ms" if depth else "looks_alive_poll_interval_ms"
    if operation.take("role", "Started") not in {"Started", *PRIMARY_ROLES} or interval_ms is None:
        report.mark_skipped(operation, warning("import_monitor", name=builder.name))
        return False
    if interval_ms == 0:  # a probe, which Quorate always runs
        return True
    if setting in builder.draft.settings:
        report.mark_skipped(operation, warning("import_monitor", name=builder.name))
        return False
    if level is not None and depth == 0:
        level.part.accept()
    elif level is not None and depth and builder.has_agent:
        builder.set_property(level.part, "monitor_depth", depth)
    return builder.set_common(operation, setting, interval_ms)


def _add_options(builder: ResourceBuilder, operation: CibElement, action: str) -> None:
    operation.allow("enabled", *TRUE_VALUES)
    operation.allow("record-pending", *TRUE_VALUES, *FALSE_VALUES)
    operation.allow("start-delay", "0", "0s")
    operation.allow("interval", "0", "0s")
    if action != "stop":
        operation.allow("on-fail", "restart")
    elif (reaction := operation.take("on-fail")) in STOP_FAILURE_ACTION_BY_ON_FAIL:
        builder.set_common(operation, "stop_failure_action", STOP_FAILURE_ACTION_BY_ON_FAIL[reaction])
    elif reaction:
        builder.report.mark_changed(
            operation, warning("import_setting", setting=f"on-fail={reaction}", name=operation.title)
        )


def _add_timeouts(builder: ResourceBuilder, timeouts: dict[str, tuple[int, SourceItem]]) -> None:
    if builder.has_agent:
        for action, (timeout_ms, part) in timeouts.items():
            if builder.set_property(part, f"{action}_timeout_ms", timeout_ms):
                builder.report.mark_imported(part, f"{action}_timeout_ms of resource {builder.name}")
        return
    # The other types do their own health checks, and have one timeout for both start and stop.
    found = [timeouts[action] for action in ("start", "stop") if action in timeouts]
    if "stop" in timeouts and builder.draft.type == "virtual_machine":
        timeout_ms, part = timeouts["stop"]
        builder.set_property(part, "stop_grace_s", timeout_ms // 1000)
    # Pacemaker's default timeout is 20 s.
    longest_ms = max(timeouts[action][0] if action in timeouts else 20_000 for action in ("start", "stop"))
    usual_ms = builder.manifest.timeouts.deadlock_timeout_ms if builder.manifest is not None else 0
    for _, part in found:
        if builder.set_common(part, "pending_timeout_ms", longest_ms) and longest_ms > usual_ms:
            builder.draft.settings["deadlock_timeout_ms"] = longest_ms
