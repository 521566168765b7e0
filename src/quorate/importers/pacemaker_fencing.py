"""Converts Pacemaker's STONITH resources and fencing topology into Quorate fence devices.

A wrong plug would power off a healthy machine, so the import uses only the plugs that the CIB states. An incomplete
fencing level could leave a node powered on, so a level is imported with all its devices or not at all.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import Final

from quorate.importers.cib_tree import CibElement
from quorate.importers.cib_values import FALSE_VALUES, TRUE_VALUES, NvPair, NvPairs
from quorate.importers.drafts import NameAllocator, parse_duration_ms, parse_unsigned, without_defaults
from quorate.importers.pacemaker_primitives import Primitive
from quorate.importers.report import ImportReport
from quorate.model.base import MutableState, replace
from quorate.model.cluster.fence_agents import AGENTS_WITHOUT_POWER_OFF, PACEMAKER_ONLY_AGENTS, unsafe_parameter
from quorate.model.cluster.fencing import (
    RESERVED_AGENT_PARAMETERS,
    FenceAction,
    is_fence_agent_name,
    is_unsafe_cycle_method,
)
from quorate.model.common_properties import FENCE_DEVICE_SCHEMA
from quorate.model.problems import warning
from quorate.model.security.secret_rule import is_secret_name
from quorate.schema.configuration import FenceDeviceEntry, Settings

PLACEMENT_META_ATTRIBUTES: Final = {
    *("resource-stickiness", "migration-threshold", "failure-timeout", "priority", "multiple-active", "requires"),
    *("allow-migrate", "clone-max", "clone-node-max", "globally-unique", "interleave", "notify", "ordered"),
    "collocated",
}
"""Meta attributes that control where Pacemaker monitors a device. In Quorate, any node can call any device."""
REDUNDANT_META_VALUES: Final = {"target-role": ("started",), "is-managed": TRUE_VALUES, "maintenance": FALSE_VALUES}
FENCE_ACTIONS: Final[dict[str, FenceAction]] = {"reboot": "reboot", "off": "off", "poweroff": "off"}
MAX_FENCING_LEVEL: Final = FENCE_DEVICE_SCHEMA.limits("level")[1]


class CibFenceDevice(MutableState):
    """A fence device of the CIB, with all nodes that it can fence."""

    source: CibElement
    entry: FenceDeviceEntry
    secrets: list[NvPair]
    levels: dict[int, list[str]] = {}
    """The nodes for which Pacemaker uses the device, by level."""


def convert_fence_devices(
    report: ImportReport, primitives: list[Primitive], topology: CibElement, options: NvPairs, nodes: list[str]
) -> tuple[dict[str, FenceDeviceEntry], dict[str, set[str]]]:
    """Convert STONITH primitives. Return (fence devices by name, fenceable nodes by primitive ID)."""
    devices = {one.id: device for one in primitives if (device := _convert_device(report, one, options, nodes))}
    _add_alternatives(devices.values(), _add_levels(report, devices, topology, nodes))
    found, names = {}, NameAllocator()
    for own, device in devices.items():
        for level, fenced in device.levels.items():
            # A Quorate device has one level for all its nodes.
            name = names.preserve(own if len(device.levels) == 1 else f"{own}-level-{level}", report, device.source)
            settings = without_defaults(FENCE_DEVICE_SCHEMA, device.entry.settings | {"level": level})
            found[name] = replace(
                device.entry, settings=settings, plugs={node: device.entry.plugs[node] for node in fenced}
            )
            report.mark_imported(device.source, f"fence device {name} for {', '.join(fenced)}, level {level}")
            for pair in device.secrets:
                report.mark_changed(pair.part, warning("import_secret", secret=pair.name, name=name))
        if unused := [node for node in device.entry.plugs if not any(node in one for one in device.levels.values())]:
            problem = warning("import_fence_unused", name=device.source.title, nodes=", ".join(unused))
            (report.mark_changed if device.levels else report.mark_skipped)(device.source, problem)
    return found, {own: set(device.entry.plugs) for own, device in devices.items() if device.levels}


def _convert_device(
    report: ImportReport, primitive: Primitive, options: NvPairs, nodes: list[str]
) -> CibFenceDevice | None:
    element, given, meta = primitive.element, primitive.parameters(), primitive.meta()
    if element.parent is not None and element.parent.tag == "clone":
        element = element.parent  # without the device, its clone is empty
    stopped = "target-role" in meta and meta["target-role"].value.lower() == "stopped"
    if not is_fence_agent_name(primitive.agent):
        report.mark_skipped(element, warning("import_fence_agent", name=primitive.id, agent=primitive.agent))
    elif primitive.agent in PACEMAKER_ONLY_AGENTS or "provides" in meta:
        report.mark_skipped(element, warning("import_fence_needs_pacemaker", name=primitive.id, agent=primitive.agent))
    elif primitive.agent in AGENTS_WITHOUT_POWER_OFF:
        report.mark_skipped(element, warning("import_fence_no_power", name=primitive.id, agent=primitive.agent))
    elif stopped or not is_fencing_enabled(options):
        report.mark_skipped(element, warning("import_fence_off", name=primitive.id))
    elif not (plugs := _plugs(report, primitive, given, nodes)):
        report.mark_skipped(element, warning("import_fence_plugs", name=primitive.id, agent=primitive.agent))
    else:
        for pair in meta.values():
            equal = pair.name in PLACEMENT_META_ATTRIBUTES or pair.value.lower() in REDUNDANT_META_VALUES.get(
                pair.name, ()
            )
            (report.mark_unneeded if equal else report.mark_skipped)(pair.part)
        for operation in primitive.operations():
            if operation.take("name") == "monitor":
                report.mark_unused(operation, "because Quorate checks every fence device regularly")
            elif operation.take("name") in {"start", "stop"}:
                report.mark_unused(operation, f"because fence device {primitive.id} need not be started")
        return _with_parameters(report, primitive, given, options, plugs)
    return None


def is_fencing_enabled(options: NvPairs) -> bool:
    """Return True unless the cluster options disable fencing."""
    option = options.get("fencing-enabled")
    return option is None or option.as_bool is not False


def _plugs(report: ImportReport, primitive: Primitive, given: NvPairs, nodes: list[str]) -> dict[str, str]:
    """Map each node to its plug (outlet or VM name) on a fence device. Return {} if the CIB is ambiguous."""
    values = {name: pair.value for name, pair in given.items()}
    # Pacemaker passes the node's name as the plug, unless a map or a parameter overrides it.
    plugs = {host: host for host in re.findall(r"[^\s,;]+", values.get("pcmk_host_list", ""))}
    mapped = re.findall(r"[^\s;]+", values.get("pcmk_host_map", ""))
    entries = [re.fullmatch(r"([^:=,\\]+)[:=]([^:=\\]+)", entry) for entry in mapped]
    from_map = {entry[1]: entry[2] for entry in entries if entry is not None}
    plugs |= from_map
    fixed = {values[name] for name in ("port", "plug") if name in values}
    if len(from_map) < len(mapped) or values.get("pcmk_host_argument", "port") not in {"port", "plug"}:
        return {}
    if fixed:
        if len(plugs) != 1 or len(fixed | {*from_map.values()}) != 1 or fixed & {"", "dynamic"}:
            return {}
        plugs = dict.fromkeys(plugs, fixed.pop())
    for name in {"pcmk_host_list", "pcmk_host_map", "pcmk_host_argument", "port", "plug"} & given.keys():
        given[name].part.accept()
    if values.get("pcmk_host_check") == "static-list":
        given["pcmk_host_check"].part.accept()
    known = {node.casefold(): node for node in nodes}
    found = {known[host.casefold()]: plug for host, plug in plugs.items() if host.casefold() in known}
    for host in (host for host in plugs if found and host.casefold() not in known):
        problem = warning("import_setting", setting=f"the host {host}, which is no node,", name=primitive.element.title)
        report.mark_changed(primitive.element, problem)
    return found


def _with_parameters(
    report: ImportReport, primitive: Primitive, given: NvPairs, options: NvPairs, plugs: dict[str, str]
) -> CibFenceDevice:
    settings: Settings = {"agent": primitive.agent, "action": "reboot"}
    # A later source takes precedence. But if any of them says `off`, Pacemaker does not reboot the machine.
    for pair in filter(None, (options.get("fencing-action"), given.get("action"), given.get("pcmk_reboot_action"))):
        if pair.value in FENCE_ACTIONS:
            settings |= {"action": "off"} if FENCE_ACTIONS[pair.value] == "off" else {}
            report.mark_imported(pair.part, f"action of fence device {primitive.id}")
    times = (
        (options.get("fencing-timeout"), "timeout_s", 1000),
        (given.get("pcmk_off_timeout" if settings["action"] == "off" else "pcmk_reboot_timeout"), "timeout_s", 1000),
        (given.get("delay"), "delay_ms", 1),
    )
    for time, setting, unit_ms in times:
        minimum, maximum = FENCE_DEVICE_SCHEMA.limits(setting)
        if time and (time_ms := parse_duration_ms(time.value)) is not None and minimum <= time_ms // unit_ms <= maximum:
            value = time_ms // unit_ms
            settings[setting] = value
            report.mark_imported(time.part, f"{setting} of fence device {primitive.id}")
    of_pacemaker = {*RESERVED_AGENT_PARAMETERS, "delay", "priority", "stonith-timeout"}
    for_agent = [one for one in given.values() if one.name not in of_pacemaker and not one.name.startswith("pcmk_")]
    for pair in [one for one in for_agent if is_unsafe_cycle_method(one.name, one.value)]:
        report.mark_skipped(pair.part, warning("fence_method_unsafe"))
        for_agent.remove(pair)
    for pair in [one for one in for_agent if unsafe_parameter(primitive.agent, (one.name,))]:
        report.mark_skipped(pair.part, warning("fence_agent_no_proof", agent=f"{primitive.agent} with {pair.name}"))
        for_agent.remove(pair)
    secrets = [pair for pair in for_agent if is_secret_name(pair.name)]
    for pair in for_agent:
        pair.part.accept()
    parameters = {pair.name: pair.value for pair in for_agent if pair not in secrets}
    entry = FenceDeviceEntry(
        settings=settings, plugs=plugs, parameters=parameters, secrets=tuple(sorted(pair.name for pair in secrets))
    )
    return CibFenceDevice(primitive.element, entry, secrets)


def _add_levels(
    report: ImportReport, devices: dict[str, CibFenceDevice], topology: CibElement, nodes: list[str]
) -> list[str]:
    """Import Pacemaker's fencing topology. Return the nodes that the topology does not cover."""
    without = list(nodes)
    for level in topology.all("fencing-level"):
        node, number, ids = level.take("target"), parse_unsigned(level.take("index")), level.take("devices").split(",")
        # A pattern or an attribute can match any node.
        without = [other for other in without if node and other.casefold() != node.casefold()]
        usable = all(own in devices and node in devices[own].entry.plugs for own in ids)
        if not usable or not number or number > MAX_FENCING_LEVEL:
            report.mark_skipped(level, warning("import_fence_level", name=level.title))
            continue
        for own in dict.fromkeys(ids):
            devices[own].levels.setdefault(number, []).append(node)
        report.mark_imported(level, f"level {number} of {', '.join(ids)} for {node}")
    return without


def _add_alternatives(devices: Iterable[CibFenceDevice], nodes: list[str]) -> None:
    """Give each fence device its own fencing level for `nodes`, so that the devices are tried one after another."""
    taken: set[tuple[str, int]] = set()
    for device in devices:
        fenced = [node for node in device.entry.plugs if node in nodes]
        free = (
            level for level in range(1, MAX_FENCING_LEVEL + 1) if not any((node, level) in taken for node in fenced)
        )
        if fenced and (level := next(free, None)):
            device.levels.setdefault(level, []).extend(fenced)
            taken |= {(node, level) for node in fenced}
