"""Converts a Pacemaker configuration (CIB) into a Quorate configuration file.

A Pacemaker group becomes a group in which each resource depends on the previous one. An ungrouped resource gets its own
group. Groups with a mandatory colocation are merged. A clone becomes a cloned group if all its resources can be cloned.
"""

from __future__ import annotations

import itertools
import re
from collections.abc import Mapping
from typing import Final

from quorate.importers.cib_tree import CibElement, parse_cib
from quorate.importers.cib_values import read_nvpairs
from quorate.importers.drafts import (
    DraftConfiguration,
    DraftGroup,
    DraftResource,
    NameAllocator,
    parse_duration_ms,
    parse_unsigned,
)
from quorate.importers.pacemaker_cluster import (
    import_fencing_requirement,
    is_opt_in,
    read_nodes,
    read_options,
    uses_utilization,
)
from quorate.importers.pacemaker_constraints import ConvertedResource, ConvertedResources, add_colocations, add_orders
from quorate.importers.pacemaker_fencing import convert_fence_devices
from quorate.importers.pacemaker_locations import add_locations, set_preferred_owners
from quorate.importers.pacemaker_primitives import Primitive
from quorate.importers.pacemaker_resources import import_meta_attributes, import_operations, read_utilization
from quorate.importers.pacemaker_rules import NodeAttributes
from quorate.importers.pacemaker_types import ResourceBuilder, ResourceTypeLookup, convert_primitive, convert_promotable
from quorate.importers.report import ImportReport, ImportResult
from quorate.model.base import replace
from quorate.model.problems import warning
from quorate.model.resources.replicated_disks import REPLICATED_DISK_TYPE, drbd_device_path
from quorate.model.resources.resource_type import TypeCharacteristic
from quorate.schema.configuration import AlertReceiverEntry, Configuration

NOTES_ON_DIFFERING_DEFAULTS: Final = (
    "Every resource gets health checks, also without a monitor operation.",
    "Without migration-threshold, a group moves after three restarts in 15 minutes. A failed start counts as one.",
    "If a resource fails permanently, its whole group moves. The number of such moves is limited (failover_threshold).",
    "Without a timeout, an agent gets the time that it proposes itself, and not 20 s.",
    "Without on-fail, a resource that does not stop is killed, or its group waits. Its node is not fenced.",
    "A group does not move only to spread the load.",
)
PING_AGENTS: Final = ([("ocf", "ping")], [("ocf", "pingd")])
ALERT_AGENT_USER: Final = "hacluster"


def import_pacemaker(data: bytes, name: str, find_type: ResourceTypeLookup) -> ImportResult:
    """Convert the CIB file called `name` into a Quorate configuration and a report. May raise Refused."""
    cib = parse_cib(data)
    reader = _ResourceReader(cib, find_type)
    drafts, report, options, constraints = reader.drafts, reader.drafts.report, reader.options, cib.first("constraints")
    nodes = list(reader.nodes)
    for element in cib.first("resources").all("primitive", "group", "clone", "master", "bundle"):
        reader.add(element)
    devices, fenced = convert_fence_devices(report, reader.fences, cib.first("fencing-topology"), options, nodes)
    fenced |= {clone: fenced[own] for clone, own in reader.fence_clones.items() if own in fenced}
    add_locations(drafts, reader.members, constraints, reader.attributes, fences=fenced, opt_in=is_opt_in(options))
    add_colocations(drafts, reader.members, constraints)
    add_orders(drafts, reader.members, constraints)
    _make_cloud_addresses_routed(drafts)
    set_preferred_owners(drafts, nodes)
    _complete_drbd_resources(drafts, reader.disks, nodes)
    import_fencing_requirement(drafts, cib, options, devices, nodes)
    for node, settings in reader.nodes.items():
        if labels := [label for label, labelled in reader.attributes.labels.items() if node in labelled]:
            settings["labels"] = [*labels]
    configuration = Configuration(
        nodes={node: settings for node, settings in reader.nodes.items() if settings},
        checks=drafts.checks,
        groups=drafts.entries(nodes),
        fence_devices=devices,
        alert_receivers=_convert_alerts(report, cib.first("alerts")),
    )
    return report.finish(configuration, name, NOTES_ON_DIFFERING_DEFAULTS)


class _ResourceReader:
    def __init__(self, cib: CibElement, find_type: ResourceTypeLookup) -> None:
        self._cib, self._find_type, self._report = cib, find_type, ImportReport(cib)
        self.drafts, self.members = DraftConfiguration(self._report), ConvertedResources()
        self.options = read_options(self._report, cib)
        self.nodes = read_nodes(self._report, cib.first("nodes"), self.options)
        named = {one.take("uname") or one.take("id"): one for one in cib.first("nodes").all("node")}
        self.attributes = NodeAttributes(
            {n: read_nvpairs(self._report, "instance_attributes", named[n]) for n in self.nodes}
        )
        self._used_types = set[str]()
        self.fences: list[Primitive] = []
        self.disks: dict[str, str] = {}
        """The DRBD resource name of each Replicated Disk, by resource name."""
        self.fence_clones: dict[str, str] = {}
        """The id of the fence device in each clone, by clone id."""
        defaults = read_nvpairs(self._report, "meta_attributes", cib.first("op_defaults"))
        self._default_timeout = defaults.get("timeout")
        if self._default_timeout is not None and parse_duration_ms(self._default_timeout.value):
            self._default_timeout.part.accept()
        if "record-pending" in defaults:
            self._report.mark_unneeded(defaults["record-pending"].part)

    def add(self, element: CibElement) -> None:
        """Import a top-level primitive, group or clone of the CIB."""
        inner = element.first("group") if element.tag == "clone" and element.all("group") else element
        inside = [element] if element.tag == "primitive" else inner.all("primitive")
        primitives = [Primitive(self._report, self._cib, one) for one in inside]
        fences = [one for one in primitives if one.resource_class == "stonith"]
        if element.tag in {"primitive", "group"}:
            self.fences += fences
            self._add_group(element, element, [one for one in primitives if one not in fences])
        elif element.tag == "clone" and fences and fences == primitives:
            self.fences += fences
            self.fence_clones[element.take("id")] = fences[0].id
            element.accept()
            inner.accept()
        elif element.tag == "clone" and [(one.resource_class, one.agent) for one in primitives] in PING_AGENTS:
            inner.accept()
            self.attributes.add_ping(self.drafts, element, primitives[0])
        elif element.tag == "clone" and (instances := self._instances(element, primitives)):
            self._add_group(element, inner, primitives, instances)
        elif (
            element.tag == "bundle"
            or len(primitives) != 1
            or inner is not element
            or not self._add_replicated(element, primitives[0])
        ):
            agents = dict.fromkeys(one.take("type") for one in element.walk() if one.tag == "primitive")
            name = f"{element.title} ({', '.join(agents)})" if any(agents) else element.title
            why = warning("import_drbd_form", name=name) if "drbd" in agents else warning("import_clone", name=name)
            self._report.mark_skipped(element, why)

    def _instances(self, clone: CibElement, primitives: list[Primitive]) -> int | str:
        """Return a Pacemaker clone's instance count or "all". Return 0 if it cannot become a cloned group."""
        meta, scratch = read_nvpairs(self._report, "meta_attributes", clone), ImportReport(clone)
        values = {name: pair.value for name, pair in meta.items()}
        if any(name in meta and meta[name].as_bool is not False for name in ("promotable", "globally-unique")):
            return 0
        made = [convert_primitive(scratch, self._find_type, one, one.id) for one in primitives]
        fit = (one is not None and one.manifest and one.manifest.allows_copies(one.draft.properties) for one in made)
        maximum = parse_unsigned(values.get("clone-max", str(len(self.nodes))))
        if not made or not all(fit) or not maximum or values.get("clone-node-max", "1") != "1":
            return 0
        return "all" if maximum >= len(self.nodes) else maximum

    def _add_group(
        self, outer: CibElement, element: CibElement, primitives: list[Primitive], instances: int | str = 0
    ) -> None:
        """Add a group. Each resource depends on the previous one, unless the group is unordered.

        `outer` is the enclosing clone element if there is one, and otherwise the same as `element`.
        """
        outer.accept()
        element.accept()
        made = [(one, resource) for one in primitives if (resource := self._new_resource(one))]
        if not made:
            return
        name, group = self._new_group(outer)
        group.settings |= {"instances": instances} if instances else {}
        ordered = read_nvpairs(self._report, "meta_attributes", element).get("ordered")
        in_order = ordered is None or ordered.as_bool is not False
        interleave = read_nvpairs(self._report, "meta_attributes", outer).get("interleave")
        member = ConvertedResource(
            (), (), cloned=instances not in {0, 1}, interleaves=bool(interleave and interleave.as_bool)
        )
        for primitive, resource in made:
            resource.draft.depends_on += group.members[-1:] if in_order else []
            self._add_member(group, primitive, resource)
            self.members[primitive.id] = replace(member, first=(resource.name,), last=(resource.name,))
        names = tuple(group.members)
        for whole in (one for one in dict.fromkeys((outer, element)) if one.tag != "primitive"):
            first, last = (names[:1], names[-1:]) if in_order else (names, names)
            self.members[whole.take("id")] = replace(member, first=first, last=last)
            self._report.mark_imported(whole, f"group {name}" + (f" with instances={instances}" if instances else ""))

    def _new_resource(self, primitive: Primitive) -> ResourceBuilder | None:
        made = convert_primitive(self._report, self._find_type, primitive, self._name(primitive))
        if made is None:
            return None
        only_once = made.manifest is not None and made.manifest.has(TypeCharacteristic.SINGLE_CLUSTER_INSTANCE)
        if only_once and made.draft.type in self._used_types:
            self._report.mark_skipped(
                primitive.element, warning("import_twice", name=primitive.id, type=made.draft.type)
            )
            return None
        self._used_types.add(made.draft.type)
        self.drafts.resources[made.name] = made.draft
        return made

    def _add_replicated(self, clone: CibElement, primitive: Primitive) -> bool:
        """Add a promotable clone as a replicated resource. Return False if no type supports it."""
        meta = primitive.meta()
        promotable = clone.tag == "master" or ("promotable" in meta and meta["promotable"].as_bool)
        if not promotable or any(meta[one].value != "1" for one in ("promoted-max", "master-max") if one in meta):
            return False
        made = convert_promotable(self._report, self._find_type, primitive, self._name(primitive))
        if made is None:
            return False
        self.drafts.resources[made.name] = made.draft
        if made.draft.type == REPLICATED_DISK_TYPE:
            self.disks[made.name] = primitive.parameters()["drbd_resource"].value
        name, group = self._new_group(clone)
        self._add_member(group, primitive, made)
        for own in (primitive.id, clone.take("id")):
            self.members[own] = ConvertedResource((made.name,), (made.name,), replicated=True)
        self._report.mark_imported(clone, f"group {name}, which runs where the primary is")
        return True

    def _name(self, primitive: Primitive) -> str:
        return self.drafts.resource_names.preserve(primitive.id, self._report, primitive.element)

    def _new_group(self, element: CibElement) -> tuple[str, DraftGroup]:
        name = self.drafts.group_names.preserve(element.take("id"), self._report, element)
        self.drafts.groups[name] = DraftGroup(element)
        return name, self.drafts.groups[name]

    def _add_member(self, group: DraftGroup, primitive: Primitive, made: ResourceBuilder) -> None:
        group.members.append(made.name)
        import_meta_attributes(made, primitive.meta(), group, len(self.nodes))
        import_operations(made, primitive, self._default_timeout)
        group.demand.update(
            read_utilization(self._report, primitive.utilization(), used=uses_utilization(self.options))
        )
        # A colocation can still merge its group into another one, so the report does not name the group.
        self._report.mark_imported(primitive.element, f"resource {made.name} ({made.draft.type})")


# Converts Pacemaker's alert agents into alert receivers. Both run a program on the node that detects an event.
# Pacemaker passes its data in environment variables, while Quorate passes different data as JSON on standard input. So
# the program must be adapted, and the report says so.
def _convert_alerts(report: ImportReport, section: CibElement) -> dict[str, AlertReceiverEntry]:
    found, names = {}, NameAllocator()
    for alert in section.all("alert"):
        enabled = read_nvpairs(report, "meta_attributes", alert).get("enabled")
        if enabled is not None and enabled.as_bool is False:
            report.mark_unused(alert, "which is disabled")
            continue
        if enabled is not None and enabled.as_bool:
            report.mark_unneeded(enabled.part)
        name, path = names.preserve(alert.take("id"), report, alert), alert.take("path")
        found[name] = AlertReceiverEntry(settings={"mode": "command", "target": path, "user": ALERT_AGENT_USER})
        report.mark_imported(alert, f"alert receiver {name}")
        report.mark_changed(alert, warning("import_alert_data", name=name, program=path, user=ALERT_AGENT_USER))
        for recipient in alert.all("recipient"):
            report.mark_skipped(recipient, warning("import_recipient", recipient=recipient.take("value"), name=name))
        for pair in read_nvpairs(report, "instance_attributes", alert).values():  # any value can be a secret
            report.mark_skipped(pair.part, warning("import_setting", setting=pair.name, name=alert.title))
    return found


def _make_cloud_addresses_routed(drafts: DraftConfiguration) -> None:
    """Switch virtual IPs from ARP to routed mode in each group that has a cloud address or a probe port.

    If a cloud address has no matching virtual IP resource, add one, so that the node also configures the address.
    """
    for name, group in drafts.groups.items():
        members = {member: drafts.resources[member] for member in group.members}
        if not any(one.type in {"cloud_address", "probe_port"} for one in members.values()):
            continue
        addresses = [one for one in members.values() if one.type == "ip_address"]
        for one in addresses:
            one.properties = {"address": one.properties.get("address"), "mode": "routed"}
        for member, one in members.items():
            address = one.properties.get("address")
            if one.type == "cloud_address" and all(other.properties["address"] != address for other in addresses):
                added = drafts.resource_names.allocate(f"{member}-address")
                drafts.resources[added] = DraftResource("ip_address", {"address": address, "mode": "routed"})
                group.members.append(added)
                one.depends_on.append(added)
        drafts.report.mark_changed(group.source, warning("import_routed", name=name))


def _complete_drbd_resources(drafts: DraftConfiguration, disks: Mapping[str, str], nodes: list[str]) -> None:
    """Set the minor number and the possible owners of each imported DRBD resource.

    `disks` maps Quorate's resource names to those in drbd.conf. The CIB has no minor numbers, so they are inferred from
    the /dev/drbdN paths in the same group. Paths under /dev/drbd/by-res are rewritten to /dev/drbdN.
    """
    used = {int(number) for one in drafts.resources.values() for number in _numbers(one.properties)}
    free = (number for number in itertools.count() if number not in used)
    for name, own_name in disks.items():
        group = drafts.groups[group_name := drafts.group_of(name)]
        users = [drafts.resources[member].properties for member in group.members]
        numbers = {int(number) for properties in users for number in _numbers(properties)}
        minor = min(numbers) if numbers else next(free)
        drafts.resources[name].properties["minor"] = minor
        links = {f"/dev/drbd/by-res/{own_name}", f"/dev/drbd/by-res/{own_name}/0"}
        for properties in users:
            properties.update(
                {key: drbd_device_path(minor) for key, value in properties.items() if str(value) in links}
            )
        has_more = any(str(value).startswith("/dev/drbd/") for properties in users for value in properties.values())
        if has_more or len(numbers) > 1 or len(disks.keys() & group.members) > 1:
            drafts.report.mark_changed(group.source, warning("import_several_disks", name=name, group=group_name))
        owners = [node for node in nodes if node not in group.banned]
        drafts.resources[name].possible_owners = owners
        if len(owners) != 2:
            drafts.report.mark_changed(group.source, warning("import_disk_nodes", name=name))


def _numbers(properties: Mapping[str, object]) -> list[str]:
    return [found[1] for value in properties.values() if (found := re.fullmatch(r"/dev/drbd([0-9]{1,3})", str(value)))]
