"""Switches the virtual IPs of groups with a cloud resource to routed mode."""

from __future__ import annotations

from quorate.importers.drafts import DraftConfiguration, DraftResource
from quorate.model.problems import warning


def make_cloud_addresses_routed(drafts: DraftConfiguration) -> None:
    """Switch the virtual IPs of groups with a cloud resource from ARP to routed mode.

    Also add a virtual IP resource for each address that the cloud agent used to configure itself.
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
