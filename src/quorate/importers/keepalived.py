"""Converts the virtual IPs in a keepalived.conf into groups of a Quorate configuration file.

A vrrp_instance becomes a group with one resource per address. The instances of a vrrp_sync_group are merged into one
group. Tracked scripts and interfaces become node checks, which decide where the group may run.
"""

from __future__ import annotations

import ipaddress
from typing import Final

from quorate.importers.drafts import DraftConfiguration, DraftGroup, DraftResource, parse_duration_ms
from quorate.importers.keepalived_checks import CheckBuilder
from quorate.importers.keepalived_tree import Statement, parse_statements
from quorate.importers.report import ImportReport, ImportResult
from quorate.model.problems import Refused, error, warning
from quorate.schema.configuration import Configuration, Settings

NOTIFY_KEYWORDS: Final = {"notify", "notify_master", "notify_backup", "notify_fault", "notify_stop", "notify_deleted"}
MAIL_KEYWORDS: Final = {
    "notification_email",
    "notification_email_from",
    "smtp_server",
    "smtp_connect_timeout",
    "smtp_alert",
}
VRRP_KEYWORDS_WITH_VALUE: Final = {
    *("virtual_router_id", "advert_int", "version", "unicast_src_ip", "mcast_src_ip", "auth_type", "auth_pass"),
    *("garp_master_delay", "garp_master_refresh", "garp_master_repeat", "garp_master_refresh_repeat", "router_id"),
    *("vrrp_garp_interval", "vrrp_gna_interval", "vrrp_version", "vrrp_mcast_group4", "vrrp_mcast_group6", "lvs_id"),
    "max_auto_priority",
}
"""Single-value statements that concern only keepalived's protocol. Quorate's nodes have their own."""
VRRP_FLAG_KEYWORDS: Final = {
    *("vmac_xmit_base", "accept", "native_ipv6", "vrrp_skip_check_adv_addr", "enable_script_security")
}
FAILBACK_SETTINGS: Final = ("auto_failback_type", "failback_stable_s")
ROUTE_RESOURCE_TYPE: Final = "ocf:heartbeat:Route"
ROUTE_KEYWORD_TO_PARAMETER: Final = {
    "to": "destination",
    "via": "gateway",
    "gw": "gateway",
    "dev": "device",
    "src": "source",
    "table": "table",
}
MAX_PREEMPT_DELAY_S: Final = 1000


def import_keepalived(text: str, name: str) -> ImportResult:
    """Convert the keepalived.conf called `name` into a Quorate configuration and a report. May raise Refused."""
    root = parse_statements(text)
    report = ImportReport(root)
    drafts, instances = DraftConfiguration(report), root.all("vrrp_instance")
    scripts = {one.take(): one for one in root.all("vrrp_script")}
    user = "root"
    for one in root.entries("global_defs"):
        if one.name == "script_user" and one.take():
            user = one.take()
            report.mark_imported(one, "the user of checks")
        else:
            _report_other(report, one)
    tracking = CheckBuilder(drafts, scripts, user)
    groups = {one.take(): group for one in instances if (group := _add_instance(drafts, one, tracking))}
    for sync in root.all("vrrp_sync_group"):
        _add_sync_group(drafts, sync, groups, tracking)
    for other in root.all("virtual_server", "virtual_server_group"):
        report.mark_skipped(other, warning("import_virtual_server", name=other.title))
    for other in root.all("include"):
        report.mark_skipped(other, warning("import_include", files=other.take()))
    if not instances:
        raise Refused([error("import_no_instances"), *report.problems()])
    report.mark_changed(instances[0], warning("import_majority"))
    return report.finish(Configuration(checks=drafts.checks, groups=drafts.entries([])), name)


def _add_instance(drafts: DraftConfiguration, instance: Statement, tracking: CheckBuilder) -> str:
    report, interface = drafts.report, instance.last("interface")
    device = interface.take() if interface is not None else ""
    entries = instance.entries("virtual_ipaddress", "virtual_ipaddress_excluded")
    addresses = [(one, properties) for one in entries if (properties := _address_properties(one, device))]
    if not addresses:
        report.mark_skipped(instance, warning("import_constraint_unclear", name=instance.title, missing="an address"))
        return ""
    name = drafts.group_names.preserve(instance.take(), report, instance)
    group = drafts.groups[name] = DraftGroup(instance, settings=_failback_settings(report, instance, name))
    report.mark_imported(instance, f"group {name}")
    for address, properties in addresses:
        resource = drafts.resource_names.allocate(f"{name}-address")
        drafts.resources[resource] = DraftResource("ip_address", properties)
        group.members.append(resource)
        report.mark_imported(address, f"resource {resource} in group {name}")
    own_addresses = list(group.members)
    for route in instance.entries("virtual_routes"):
        if not (properties := _route_properties(route)):
            report.mark_skipped(route)
            continue
        resource = drafts.resource_names.allocate(f"{name}-route")
        drafts.resources[resource] = DraftResource(ROUTE_RESOURCE_TYPE, properties, depends_on=[*own_addresses])
        group.members.append(resource)
        report.mark_imported(route, f"resource {resource} in group {name}")
        report.mark_changed(route, warning("import_route", name=resource))
    tracking.add(instance, name)
    if interface is not None:
        tracking.add_link(name, interface, device)
    for one in (*instance.children, *instance.entries("authentication")):
        _report_other(report, one)
    for peer in instance.entries("unicast_peer"):
        if _read_address(peer.name) is not None:
            report.mark_unneeded(peer)
    return name


def _read_address(text: str) -> ipaddress.IPv4Interface | ipaddress.IPv6Interface | None:
    try:
        return ipaddress.ip_interface(text)
    except ValueError:
        return None


def _address_properties(statement: Statement, interface: str) -> Settings:
    """Convert a virtual_ipaddress entry into resource properties; {} if its address is invalid."""
    address = _read_address(statement.name)
    if address is None:
        return {}
    device = statement.take_after("dev") or interface
    found: Settings = {"address": str(address.ip), "prefix_length": address.network.prefixlen}
    return found | ({"network": device} if device else {})


def _route_properties(statement: Statement) -> Settings:
    """Convert a virtual_routes entry for the OCF Route agent, or return {} if the agent cannot express it."""
    tokens, found = statement.take_all(), Settings()
    while tokens:
        token = tokens.pop(0)
        name, value = (
            (ROUTE_KEYWORD_TO_PARAMETER[token], tokens.pop(0))
            if token in ROUTE_KEYWORD_TO_PARAMETER and tokens
            else ("destination", token)
        )
        value = "0.0.0.0/0" if value == "default" else value
        if name in found or (name not in {"device", "table"} and _read_address(value) is None):
            return {}
        found[name] = value
    return found if "destination" in found and found.keys() & {"gateway", "device"} else {}


def _failback_settings(report: ImportReport, instance: Statement, name: str) -> Settings:
    state, stays, delay = instance.last("state"), instance.last("nopreempt"), instance.last("preempt_delay")
    role = state.take() if state is not None else "BACKUP"
    if state is not None and role in {"MASTER", "BACKUP"}:
        report.mark_unneeded(state)
    if role == "MASTER":
        for ignored in filter(None, (stays, delay)):
            report.mark_unused(ignored, "which keepalived ignores with state MASTER")
        return {"auto_failback_type": 1}
    if stays is not None:
        report.mark_imported(stays, f"group {name} has no failback")
        return {}
    settings: Settings = {"auto_failback_type": 1}
    delay_ms = parse_duration_ms(delay.take()) if delay is not None else None
    if delay is not None and delay_ms is not None and delay_ms <= MAX_PREEMPT_DELAY_S * 1000:
        settings["failback_stable_s"] = delay_ms // 1000
        report.mark_imported(delay, f"failback_stable_s of group {name}")
    return settings


def _add_sync_group(
    drafts: DraftConfiguration, sync: Statement, groups: dict[str, str], tracking: CheckBuilder
) -> None:
    """Merge the Quorate groups of a vrrp_sync_group's instances. `groups` maps instance names to group names."""
    report, members = drafts.report, list[str]()
    for entry in sync.entries("group"):
        entry.accept()
        for instance in entry.take_all():
            if instance in groups:
                members.append(groups.pop(instance))  # an instance can be in only one sync group
            else:
                report.mark_changed(entry, warning("import_setting", setting=f"the member {instance}", name=sync.title))
    if not members:
        report.mark_skipped(sync, warning("import_constraint_unclear", name=sync.title, missing="its instances"))
        return
    name = drafts.group_names.preserve(sync.take(), report, sync)
    if len({tuple(map(drafts.groups[member].settings.get, FAILBACK_SETTINGS)) for member in members}) > 1:
        report.mark_changed(sync, warning("import_sync_failback", name=name))
    drafts.groups[name] = DraftGroup(sync)
    for member in members:
        drafts.merge(member, name)
    tracking.add(sync, name)
    report.mark_imported(sync, f"group {name} with the addresses of {', '.join(members)}")
    for one in sync.children:
        _report_other(report, one)


def _report_other(report: ImportReport, statement: Statement) -> None:
    name = statement.parent_title
    if statement.name in VRRP_KEYWORDS_WITH_VALUE:
        statement.take()
        report.mark_unneeded(statement)
    elif statement.name in VRRP_FLAG_KEYWORDS:
        report.mark_unneeded(statement)
    elif statement.name == "priority":
        statement.take()
        report.mark_changed(statement, warning("import_priorities", name=name))
    elif statement.name in NOTIFY_KEYWORDS:
        report.mark_skipped(statement, warning("import_notify", setting=statement.name, name=name))
    elif statement.name in MAIL_KEYWORDS:
        report.mark_skipped(statement, warning("import_mail", setting=statement.name))
    elif statement.name == "use_vmac":
        report.mark_skipped(statement, warning("import_mac_address", name=name))
