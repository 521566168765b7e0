"""The status names resources that compete for a virtual IP."""

from __future__ import annotations

from in_memory.small_views import Cluster

from quorate.control.queries.unserved_clients import unserved_client_problems


def test_status_warns_while_two_resources_with_one_virtual_ip_should_be_online() -> None:
    cluster = Cluster()
    for group, kind, properties in (
        ("a", "ip_address", {"address": "fd00::9"}),
        ("b", "ocf:heartbeat:IPaddr2", {"ip": "fd00:0::9"}),
        ("c", "ip_address", {"address": "fd00::8"}),
    ):
        cluster.group(group)
        cluster.resource(f"ip-{group}", group, type=kind, stored_properties=properties)
    assert [one.what for one in unserved_client_problems(cluster.view, 0.0)] == [
        "resources a/ip-a and b/ip-b have the same virtual IP fd00::9, and should all be online"
    ]
    cluster.intent("b", persistent_state=False)
    assert unserved_client_problems(cluster.view, 0.0) == []
