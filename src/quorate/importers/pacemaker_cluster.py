"""Reads a Pacemaker cluster's nodes, and its options for quorum, fencing and placement."""

from __future__ import annotations

from typing import Final

from quorate.importers.cib_tree import CibElement
from quorate.importers.cib_values import FALSE_VALUES, TRUE_VALUES, NvPairs, read_nvpairs
from quorate.importers.drafts import DraftConfiguration, DraftResource
from quorate.importers.pacemaker_fencing import is_fencing_enabled
from quorate.importers.pacemaker_resources import read_utilization
from quorate.importers.report import ImportReport
from quorate.model.problems import warning
from quorate.model.resources.replicated_disks import REPLICATED_DISK_TYPE, is_replicated_device
from quorate.schema.configuration import FenceDeviceEntry, Settings

PACEMAKER_INTERNAL_OPTIONS: Final = {
    *("dc-version", "cluster-infrastructure", "cluster-name", "last-lrm-refresh", "expected-quorum-votes"),
    *("cluster-recheck-interval", "dc-deadtime", "cluster-delay", "election-timeout", "shutdown-escalation"),
    *("join-integration-timeout", "join-finalization-timeout", "crmd-integration-timeout", "crmd-finalization-timeout"),
    *("transition-delay", "crmd-transition-delay", "transition-idle-timeout", "cluster-ipc-limit", "batch-limit"),
    *("pe-warn-series-max", "pe-input-series-max", "pe-error-series-max", "stop-orphan-actions", "concurrent-fencing"),
    "cancel-removed-actions",
}
RENAMED_OPTIONS: Final = {f"stonith-{name}": f"fencing-{name}" for name in ("enabled", "action", "timeout")}
"""Pacemaker 3 has new names for these options. A CIB can have both names, and then the new one counts."""
REDUNDANT_OPTION_VALUES: Final = {
    "no-quorum-policy": ("stop",),
    "placement-strategy": ("default",),
    "node-health-strategy": ("none",),
    "symmetric-cluster": TRUE_VALUES,
    "startup-fencing": TRUE_VALUES,
    "enable-startup-probes": TRUE_VALUES,
    "stop-orphan-resources": TRUE_VALUES,
    "stop-removed-resources": TRUE_VALUES,
    "start-failure-is-fatal": FALSE_VALUES,
    "maintenance-mode": FALSE_VALUES,
    "stop-all-resources": FALSE_VALUES,
    "have-watchdog": FALSE_VALUES,
    "enable-acl": FALSE_VALUES,
    "shutdown-lock": FALSE_VALUES,
}
TYPES_NOT_NEEDING_FENCING: Final = ("ip_address", "postgresql", "redis", "ocf-replicated:")
"""Prefixes of the types that need only lease expiry, not fencing, before they start elsewhere."""


def read_options(report: ImportReport, cib: CibElement) -> NvPairs:
    """Return the CIB's cluster options, and record in the import report how each is handled."""
    options = read_nvpairs(report, "cluster_property_set", cib.first("crm_config"))
    for old, new in RENAMED_OPTIONS.items():
        if (pair := options.pop(old, None)) is not None and options.setdefault(new, pair) is not pair:
            report.mark_unneeded(pair.part)
    for pair in options.values():
        value = pair.value.lower()
        if pair.name in PACEMAKER_INTERNAL_OPTIONS or value in REDUNDANT_OPTION_VALUES.get(pair.name, ()):
            report.mark_unneeded(pair.part)
        elif (pair.name, value) == ("no-quorum-policy", "freeze"):  # a new cluster has no proven fence device yet
            report.mark_skipped(pair.part, warning("import_freeze"))
        elif pair.name == "no-quorum-policy":
            report.mark_skipped(pair.part, warning("import_quorum_policy", policy=pair.value))
        elif pair.name == "symmetric-cluster" and pair.as_bool is False:
            report.mark_imported(pair.part, "possible_owners of all resources")
        elif pair.name == "placement-strategy" and value in {"utilization", "balanced"}:
            report.mark_imported(pair.part, "capacity of nodes, and demand of groups")
    return options


def is_opt_in(options: NvPairs) -> bool:
    """Return True for an opt-in cluster, where resources run only on the nodes that their constraints name."""
    return "symmetric-cluster" in options and options["symmetric-cluster"].as_bool is False


def uses_utilization(options: NvPairs) -> bool:
    """Return True if the placement strategy compares utilization with node capacity."""
    return "placement-strategy" in options and options["placement-strategy"].value.lower() != "default"


def read_nodes(report: ImportReport, section: CibElement, options: NvPairs) -> dict[str, Settings]:
    """Return the settings of each node by name. Pacemaker Remote nodes are skipped, with a warning in `report`."""
    found: dict[str, Settings] = {}
    for node in section.all("node"):
        if node.take("type", "member") not in {"member", "normal"}:
            report.mark_skipped(node)
            continue
        name = node.take("uname") or node.take("id")
        report.mark_imported(node, f"node {name}, which must have the same name in the new cluster")
        utilization = read_utilization(
            report, read_nvpairs(report, "utilization", node), used=uses_utilization(options)
        )
        found[name] = {"capacity": [f"{what}={amount}" for what, amount in utilization.items()]} if utilization else {}
        for pair in read_nvpairs(report, "instance_attributes", node).values():
            if pair.name in {"standby", "maintenance"} and pair.as_bool is False:
                report.mark_unneeded(pair.part)
    return found


def _needs_fencing(resource: DraftResource) -> bool:
    is_replicated = resource.type == REPLICATED_DISK_TYPE or is_replicated_device(
        str(resource.properties.get("device"))
    )
    return not (is_replicated or resource.type.startswith(TYPES_NOT_NEEDING_FENCING))


def import_fencing_requirement(
    drafts: DraftConfiguration,
    cib: CibElement,
    options: NvPairs,
    devices: dict[str, FenceDeviceEntry],
    nodes: list[str],
) -> None:
    """If the CIB enables STONITH, configure the imported groups to wait for fencing before a failover.

    Warn about nodes without a fence device. If STONITH is disabled, warn if an imported resource needs fencing.
    """
    report, option = drafts.report, options.get("fencing-enabled")
    part = option.part if option is not None and option.as_bool is not None else cib.first("crm_config")
    unfenced = [node for node in nodes if not any(node in device.plugs for device in devices.values())]
    if len(nodes) == 2:  # Corosync's two_node is not in the CIB
        report.mark_changed(
            cib.first("nodes"), warning("import_witness") if unfenced else warning("import_fenced_pair")
        )
    if not is_fencing_enabled(options):
        if not any(map(_needs_fencing, drafts.resources.values())):
            report.mark_unneeded(part)
        else:
            report.mark_changed(part, warning("import_proof_needed"))
    elif unfenced or not devices:
        report.mark_changed(part, warning("import_unfenced", nodes=", ".join(unfenced) or "the nodes"))
    else:
        for group in drafts.groups.values():
            group.settings["required_proof"] = "fenced"
        report.mark_imported(part, "required_proof of all groups")
