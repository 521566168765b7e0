"""Completes the Replicated Disks that replace the agent `ocf:linbit:drbd`, once all groups are known."""

from __future__ import annotations

import itertools
import re
from collections.abc import Mapping

from quorate.importers.drafts import DraftConfiguration
from quorate.model.problems import warning
from quorate.model.resources.replicated_disks import drbd_device_path


def complete_drbd_resources(drafts: DraftConfiguration, disks: Mapping[str, str], nodes: list[str]) -> None:
    """Set the minor number and nodes of imported DRBD resources. `disks` maps their names to DRBD's names.

    The CIB does not contain the minor number, so it is taken from the resources that use the device. Paths under
    /dev/drbd/by-res are rewritten to use the number, because only drbdadm's files know those names.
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
