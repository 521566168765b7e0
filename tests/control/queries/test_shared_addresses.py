"""Commands and the status tell who holds a virtual IP."""

from __future__ import annotations

from pathlib import Path

from in_memory.node_in_memory import faces_world
from in_memory.small_views import Cluster

from quorate.control.queries.status import cluster_status
from quorate.control.rules.exclusive_values import taken_value_problems
from quorate.model import keys
from quorate.model.resources.workload import GroupIntent, GroupSpec, ResourceSpec
from quorate.resources.ip_address import MANIFEST

TWO_TYPES = (("a", "ocf:heartbeat:IPaddr2", {"ip": "fd00:0::9"}), ("b", "ip_address", {"address": "fd00::9"}))


def test_address_of_an_agent_is_refused_for_another_type() -> None:
    cluster = Cluster()
    for group, kind, properties in TWO_TYPES:
        cluster.group(group)
        cluster.resource(f"ip-{group}", group, type=kind, stored_properties=properties)
    found = taken_value_problems(cluster.view, cluster.view.resources["ip-b"].record, MANIFEST.properties[0], "")
    assert [one.what for one in found] == ["resource a/ip-a has the same address, fd00::9, and should be online"]


async def test_status_names_the_holder_for_which_a_restored_group_waits(tmp_path: Path) -> None:
    async with faces_world(tmp_path) as world:
        for group, kind, properties in TWO_TYPES:
            spec = ResourceSpec(
                id=f"ip-{group}", name=f"ip-{group}", group=group, type=kind, stored_properties=properties
            )
            await world.put(
                (keys.SPEC_GROUP + group, GroupSpec(id=group, name=group)),
                (keys.INTENT_GROUP + group, GroupIntent(persistent_state=True)),
                (keys.SPEC_RESOURCE + spec.id, spec),
            )
            await world.assign(group, 1)
        await world.report_states("a", {"ip-a": "online"})
        await world.report_states("b", {"ip-b": "offline"})
        (problem,) = (one for one in cluster_status(world).problems if one.code == "group_not_online")
        assert "group a has the virtual IP fd00::9" in problem.what
