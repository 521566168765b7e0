"""Chooses the Quorate resource type for a Pacemaker agent, and converts its parameters into properties.

Each property value is validated by the same rules that the cluster applies.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from pathlib import PurePosixPath
from typing import Final

from quorate.importers.cib_values import NvPairs
from quorate.importers.drafts import DraftResource, parse_unsigned
from quorate.importers.pacemaker_primitives import Primitive
from quorate.importers.report import ImportReport, SourceItem
from quorate.model.base import LocalValue
from quorate.model.common_properties.resources import RESOURCE_PROPERTIES
from quorate.model.problems import quote_name, warning
from quorate.model.resources.agents import unsupported_agent_reason
from quorate.model.resources.properties import PropertyDefinition, PropertyKind, PropertyValue, check_property_value
from quorate.model.resources.replicated_disks import REPLICATED_DISK_TYPE
from quorate.model.resources.replication import REPLICATED_OCF_TYPE_PREFIX
from quorate.model.resources.resource_type import Manifest
from quorate.model.security.secret_rule import is_secret_name, secrets_in_text

ResourceTypeLookup = Callable[[str], Manifest | str]
"""Returns the manifest of the named type, or the reason why this machine cannot use the type."""

SUPPORTED_FS_TYPES: Final = {"ext4", "xfs", "btrfs", "nfs", "cifs"}
MOUNT_DEVICE_OPTIONS: Final = {"-U": "UUID", "--uuid": "UUID", "-L": "LABEL", "--label": "LABEL"}
"""The `mount` options that the Filesystem agent accepts for naming a device."""
_CIFS_PASSWORD: Final = re.compile(r"(?:^|,)pass(?:word2?|wd)?=(?:,,|[^,])+|((?:^|,)user(?:name)?=[^,%]*)%[^,]+")
"""Matches a password in mount options. Two commas escape one. Old configurations use username=NAME%PASSWORD."""
LIBVIRT_SYSTEM_URI: Final = "qemu:///system"
REAL_UNIT_BY_UMBRELLA_UNIT: Final = {
    "postgresql": "postgresql@15-main",
    "openvpn": "openvpn@NAME",
    "postfix": "postfix@-",
    "tor": "tor@default",
}
"""Debian's umbrella units, which only start other units, each with the unit that runs the service."""
SUPPORTED_PACEMAKER_AGENTS: Final = {"Dummy", "Stateful"}
COMMON_PROPERTIES: Final = {one.name: one for one in RESOURCE_PROPERTIES}


class AgentConversion(LocalValue):
    """The mapping from an OCF agent and its parameters to a built-in resource type and its properties."""

    type: str
    names: Mapping[str, str]
    """Maps the agent's parameter names to the type's property names."""
    equivalent: Mapping[str, tuple[str, ...]] = {}
    """Values of other parameters with which the agent behaves like the type."""
    defaults: Mapping[str, PropertyValue] = {}
    """The properties whose default differs between the agent and the type."""


IP_ADDRESS_CONVERSION: Final = AgentConversion(
    "ip_address", {"ip": "address", "ipv6addr": "address", "nic": "network", "cidr_netmask": "prefix_length"}
)
ROUTED_ADDRESS_CONVERSION: Final = AgentConversion(
    "ip_address", {"ip": "address"}, {"nic": ("lo",), "cidr_netmask": ("32", "128")}, {"mode": "routed"}
)
CLOUD_CONVERSIONS: Final = {
    "azure-lb": AgentConversion("probe_port", {"port": "port"}, defaults={"port": 61000}),
    "awsvip": AgentConversion(
        "cloud_address", {"secondary_private_ip": "address"}, defaults={"provider": "aws-private"}
    ),
    "aws-vpc-move-ip": AgentConversion(
        "cloud_address",
        {"address": "address", "ip": "address", "routing_table": "route_tables"},
        defaults={"provider": "aws-route"},
    ),
}
FILE_SYSTEM_CONVERSION: Final = AgentConversion(
    "file_system", {"device": "device", "directory": "mount_point", "fstype": "file_system", "options": "options"}
)
VOLUME_GROUP_CONVERSION: Final = AgentConversion(
    "lvm_volume_group",
    {"volgrpname": "volume_group", "vgname": "volume_group"},
    {"exclusive": ("true", "yes", "1"), "vg_access_mode": ("system_id",), "activation_mode": ("exclusive",)},
)
VIRTUAL_DOMAIN_CONVERSION: Final = AgentConversion(
    "virtual_machine",
    {"config": "definition", "migrate_options": "migration_options"},
    {"hypervisor": (LIBVIRT_SYSTEM_URI,), "force_stop": ("false", "no", "0")},
)
PGSQL_CONVERSION: Final = AgentConversion(
    "postgresql",
    {"pgdata": "data_directory", "pgport": "port", "pgdba": "user"},
    {"rep_mode": ("sync",)},
    {"data_directory": "/var/lib/pgsql/data", "take_over": True, "access": []},
)
PGSQLMS_CONVERSION: Final = AgentConversion(
    "postgresql",
    {"pgdata": "data_directory", "datadir": "data_directory", "pgport": "port", "system_user": "user"},
    defaults={"data_directory": "/var/lib/pgsql/data", "take_over": True, "access": []},
)
REDIS_CONVERSION: Final = AgentConversion("redis", {"port": "port", "user": "user"})


class ResourceBuilder:
    """Builds an imported resource. Invalid property values go into the import report instead."""

    def __init__(self, report: ImportReport, name: str, type_name: str, manifest: Manifest | None) -> None:
        self.report, self.name, self.manifest = report, name, manifest
        """`manifest` is None if this machine lacks the type. Properties cannot be validated then."""
        self.draft = DraftResource(type_name)

    @property
    def has_agent(self) -> bool:
        """True if an OCF agent runs the resource."""
        return self.draft.type.startswith(("ocf:", REPLICATED_OCF_TYPE_PREFIX))

    def set_property(self, part: SourceItem, name: str, value: PropertyValue) -> bool:
        """Set a type-specific property. If `value` is invalid, add `part` to the import report and return False."""
        if self.manifest is None:
            definition = PropertyDefinition(
                name=name, kind=PropertyKind.STRING, words="", secret=is_secret_name(name), may_be_secret=True
            )
        elif found := [one for one in self.manifest.properties if one.name == name]:
            definition = found[0]
        else:
            self.report.mark_skipped(
                part, warning("import_parameter", parameter=name, name=self.name, type=self.draft.type)
            )
            return False
        inside = next((secret for secret, _ in secrets_in_text(str(value))), "")
        if definition.secret or (inside and definition.may_be_secret):
            self.require_secret(part, name)
            return True
        if definition.kind is PropertyKind.INTEGER and isinstance(value, str) and parse_unsigned(value) is not None:
            value = int(value)
        if self.manifest is not None and not self._validate(part, definition, value):
            return False
        self.draft.properties[name] = value
        if inside:
            self.report.mark_changed(part, warning("secret_in_value", setting=name, name=self.name, secret=inside))
        part.accept()
        return True

    def set_common(self, part: SourceItem, name: str, value: PropertyValue) -> bool:
        """Set a generic property. If `value` is invalid, add `part` to the import report and return False."""
        if not self._validate(part, COMMON_PROPERTIES[name], value):
            return False
        self.draft.settings[name] = value
        self.report.mark_imported(part, f"{name} of resource {self.name}")
        return True

    def require_secret(self, part: SourceItem, name: str) -> None:
        """Declare a secret property without a value. The import report asks the user to supply the value."""
        self.draft.secrets.append(name)
        self.report.mark_changed(part, warning("import_secret", secret=name, name=self.name))

    def report_missing(self, part: SourceItem) -> None:
        """Report the properties that the type requires but the source lacks."""
        for one in self.manifest.properties if self.manifest is not None else ():
            applies = not one.only_with or self.draft.properties.get(one.only_with[0]) in one.only_with[1]
            if one.required and applies and one.name not in (*self.draft.properties, *self.draft.secrets):
                if one.secret:
                    self.require_secret(part, one.name)
                else:
                    self.report.mark_changed(
                        part, warning("import_property_missing", property=one.name, name=self.name)
                    )

    def _validate(self, part: SourceItem, definition: PropertyDefinition, value: PropertyValue) -> bool:
        problems = check_property_value(definition, value, "")
        for problem in problems:
            self.report.mark_skipped(
                part, warning("import_value", setting=part.title, name=self.name, why=problem.what)
            )
        return not problems


def convert_primitive(
    report: ImportReport, find: ResourceTypeLookup, primitive: Primitive, name: str
) -> ResourceBuilder | None:
    """Convert a non-promotable primitive into a resource. Report it and return None if no type fits."""
    element, agent, given = primitive.element, primitive.agent, primitive.parameters()
    match primitive.resource_class, primitive.provider:
        case "ocf", "heartbeat" if conversion := _find_conversion(agent, given):
            builder = _apply_conversion(report, find, name, conversion, given)
            if conversion is VIRTUAL_DOMAIN_CONVERSION:
                _complete_machine(builder, primitive, given)
        case "ocf", _ if refusal := unsupported_agent_reason(agent):
            report.mark_skipped(
                element, warning("import_refused", name=element.title, why=f"the agent {agent} {refusal}")
            )
            return None
        case "ocf", provider if provider != "pacemaker" or agent in SUPPORTED_PACEMAKER_AGENTS:
            builder = _with_agent(_new_builder(report, find, name, f"ocf:{provider}:{agent}", element), given)
            if builder.manifest is not None and (promote := builder.manifest.find("promote")) and promote.default:
                builder.draft.properties["promote"] = False  # Pacemaker promotes only instances of a promotable clone
        case "systemd" | "service" | "lsb" | "upstart", _:
            unit = agent.removesuffix(".service")
            if isinstance(found := find(f"systemd:{unit}"), str):
                report.mark_skipped(element, warning("import_refused", name=element.title, why=found))
                return None
            builder = ResourceBuilder(report, name, f"systemd:{unit}", found)
            if unit in REAL_UNIT_BY_UMBRELLA_UNIT:
                real = REAL_UNIT_BY_UMBRELLA_UNIT[unit]
                report.mark_changed(element, warning("import_collective_unit", name=name, unit=unit, real=real))
            elif primitive.resource_class != "systemd":
                report.mark_changed(element, warning("import_init_script", name=name, script=agent, unit=unit))
        case _:
            kind = ":".join(filter(None, (primitive.resource_class, primitive.provider, agent))) or "none"
            report.mark_skipped(element, warning("import_no_type", name=element.title, agent=kind))
            return None
    builder.report_missing(element)
    return builder


def convert_promotable(
    report: ImportReport, find: ResourceTypeLookup, primitive: Primitive, name: str
) -> ResourceBuilder | None:
    """Convert a promotable clone's primitive into a replicated resource, or return None if no type fits."""
    element, given = primitive.element, primitive.parameters()
    match primitive.resource_class, primitive.provider, primitive.agent:
        case "ocf", "heartbeat", "pgsql" | "pgsqlms" as agent:
            builder = _apply_conversion(
                report, find, name, PGSQL_CONVERSION if agent == "pgsql" else PGSQLMS_CONVERSION, given
            )
            report.mark_changed(element, warning("import_postgresql", name=name))
        case "ocf", "heartbeat", "redis" if given.keys() <= REDIS_CONVERSION.names.keys():
            builder = _apply_conversion(report, find, name, REDIS_CONVERSION, given)
            report.mark_changed(element, warning("import_redis", name=name))
        case "ocf", "linbit" | "heartbeat", "drbd" if "drbd_resource" in given:
            for name_of_files in ("drbd_resource", "drbdconf"):
                if name_of_files in given:
                    given[name_of_files].part.accept()
            report.mark_changed(
                element, warning("import_drbd", name=name, resource=quote_name(given["drbd_resource"].value))
            )
            return _apply_conversion(report, find, name, AgentConversion(REPLICATED_DISK_TYPE, {}), given)
        case "ocf", provider, agent if isinstance(
            find(type_name := f"{REPLICATED_OCF_TYPE_PREFIX}{provider}:{agent}"), Manifest
        ):
            builder = _with_agent(_new_builder(report, find, name, type_name, element), given)
            report.mark_changed(element, warning("import_replicated_agent", name=name))
        case _:
            return None
    builder.report_missing(element)
    return builder


def _find_conversion(agent: str, given: NvPairs) -> AgentConversion | None:
    values = {name: pair.value for name, pair in given.items()}
    match agent:
        case "IPaddr2" if values.get("nic") == "lo" and "lvs_support" not in values:
            return ROUTED_ADDRESS_CONVERSION
        case "IPaddr2" | "IPaddr" | "IPv6addr":
            return IP_ADDRESS_CONVERSION
        case "Filesystem" if values.get("fstype") in SUPPORTED_FS_TYPES:
            return None if {"bind", "loop"} & {*values.get("options", "").split(",")} else FILE_SYSTEM_CONVERSION
        case "LVM" | "LVM-activate" if "lvname" not in values:
            return VOLUME_GROUP_CONVERSION
        case "VirtualDomain" if (
            values.get("hypervisor", LIBVIRT_SYSTEM_URI) == LIBVIRT_SYSTEM_URI and "config" in values
        ):
            return VIRTUAL_DOMAIN_CONVERSION
        case _:
            return CLOUD_CONVERSIONS.get(agent)


def _new_builder(
    report: ImportReport, find: ResourceTypeLookup, name: str, type_name: str, part: SourceItem
) -> ResourceBuilder:
    found = find(type_name)
    if isinstance(found, str):
        report.mark_changed(part, warning("import_type_unusable", name=name, type=type_name, why=found))
    return ResourceBuilder(report, name, type_name, None if isinstance(found, str) else found)


def _with_agent(builder: ResourceBuilder, given: NvPairs) -> ResourceBuilder:
    for pair in given.values():
        builder.set_property(pair.part, pair.name, pair.value)
    return builder


def _apply_conversion(
    report: ImportReport, find: ResourceTypeLookup, name: str, conversion: AgentConversion, given: NvPairs
) -> ResourceBuilder:
    manifest = find(conversion.type)
    assert isinstance(manifest, Manifest), "every machine has the built-in types"
    builder = ResourceBuilder(report, name, conversion.type, manifest)
    builder.draft.properties |= conversion.defaults
    # If two parameters map to the same property, the later one in the table wins, as in the agent.
    for pair in (given[parameter] for parameter in conversion.names if parameter in given):
        target, value = conversion.names[pair.name], pair.value
        option, _, rest = value.partition(" ")
        if target == "prefix_length" and "." in value:
            target = "subnet_mask"
        elif target == "device" and option in MOUNT_DEVICE_OPTIONS:
            value = f"{MOUNT_DEVICE_OPTIONS[option]}={rest.strip()}"
        elif target == "network" and ":" in value:
            value, _, label = value.partition(":")
            report.mark_changed(
                pair.part, warning("import_setting", setting=f"the label {label}", name=f"resource {name}")
            )
        elif target == "options" and (found := _CIFS_PASSWORD.subn(r"\1", value))[1]:
            value = found[0].lstrip(",")
            builder.require_secret(pair.part, "password")
        builder.set_property(pair.part, target, [*value.split(",")] if target == "route_tables" else value)
    for pair in given.values():
        if pair.value in conversion.equivalent.get(pair.name, ()):
            report.mark_unneeded(pair.part)
    if conversion is FILE_SYSTEM_CONVERSION:
        options = str(builder.draft.properties.get("options", "")).split(",")
        if rights := [right for right in ("suid", "dev") if not {right, f"no{right}"} & {*options}]:
            added, previous = ",".join(f"no{right}" for right in rights), ",".join(rights)
            report.mark_changed(
                given["fstype"].part, warning("import_mount_options", name=name, added=added, previous=previous)
            )
    return builder


def _complete_machine(builder: ResourceBuilder, primitive: Primitive, given: NvPairs) -> None:
    definition = given["config"]
    domain = PurePosixPath(definition.value).stem
    builder.set_property(definition.part, "domain", domain)
    builder.report.mark_changed(
        definition.part, warning("import_domain", name=builder.name, domain=domain, file=definition.value)
    )
    migrates, transport = primitive.meta().get("allow-migrate"), given.get("migration_transport")
    if migrates is not None and migrates.as_bool:
        scheme = f"qemu+{transport.value}" if transport is not None and transport.value else "qemu"
        builder.set_property(migrates.part, "migrate_to", scheme + "://{node}/system")
        builder.report.mark_imported(migrates.part, f"migrate_to of resource {builder.name}")
        if transport is not None:
            transport.part.accept()
    elif transport is not None:
        builder.report.mark_unneeded(transport.part)
