"""Migrate a PostgreSQL database, its virtual IP and fence devices from Pacemaker, as the manual describes."""

from __future__ import annotations

import random

import pytest
from foreign_configurations import cib, clone, primitive
from promises import check_nothing_lost
from real_nodes.fence_devices import Devices, fence_devices
from real_nodes.fenced_clusters import COMMANDS, TIMEOUT_S
from real_nodes.made_labs import namespaced
from real_nodes.under_watch import Cluster, until
from servers.postgresql_programs import PROGRAMS

from quorate.lab.plan import SHARED_DIRECTORY, SHARED_MOUNT_POINT
from quorate.lab.type_check.replicas import TEST_VIRTUAL_IP, FaultInjector, WriteLoad

pytestmark = [pytest.mark.root, pytest.mark.etcd, pytest.mark.soak, pytest.mark.needs("postgresql", "fence-agents")]
DATA = "/var/lib/pgsql/data"
AS_POSTGRES = "setpriv --reuid postgres --regid postgres --clear-groups"
OLD_DATABASE = f"""
install -d -o postgres /var/lib/pgsql; cd /
{AS_POSTGRES} {PROGRAMS}/initdb -A trust -D {DATA}
echo 'CREATE TABLE old AS SELECT 4711' | {AS_POSTGRES} {PROGRAMS}/postgres --single -D {DATA} postgres
"""
CONSTRAINTS = (
    '<rsc_colocation id="c" rsc="ip" with-rsc="db-clone" with-rsc-role="Promoted" score="INFINITY"/>'
    '<rsc_order id="o" first="db-clone" first-action="promote" then="ip" then-action="start"/>'
)


def old_configuration(devices: Devices) -> str:
    resources = [
        clone("db-clone", primitive("db", "ocf:heartbeat:pgsql", f"pgdata={DATA} rep_mode=sync")),
        primitive("ip", "ocf:heartbeat:IPaddr2", f"ip={TEST_VIRTUAL_IP} cidr_netmask=24"),
    ]
    for node, controller in devices.controllers.items():
        given = {**controller.parameters, "password": "old", "pcmk_host_map": f"node{node}:1"}
        resources.append(primitive(f"bmc{node}", "stonith:fence_redfish", " ".join(map("=".join, given.items()))))
    return cib("".join(resources), CONSTRAINTS, "stonith-enabled=true", nodes="node1 node2 node3")


def test_imported_database_keeps_its_data_and_fails_over_through_an_imported_fence_device() -> None:
    with namespaced("migration", 3) as scenario, fence_devices(scenario.lab) as devices:
        cluster, shared, secrets = Cluster(scenario), scenario.lab.directory / SHARED_DIRECTORY, list[str]()
        cluster.execute("node2", "sh", "-ec", OLD_DATABASE)
        (shared / "cib.xml").write_text(old_configuration(devices))
        for node, controller in devices.controllers.items():
            (shared / f"password{node}").write_text(controller.password)
            secrets += ["--secret-file", f"bmc{node}/password={SHARED_MOUNT_POINT}/password{node}"]

        imported = scenario.cli(1, "config", "import", "pacemaker", f"{SHARED_MOUNT_POINT}/cib.xml")
        (shared / "cluster.yaml").write_text(imported)
        scenario.cli(1, "apply", "-f", f"{SHARED_MOUNT_POINT}/cluster.yaml", *secrets)
        for node in devices.controllers:
            scenario.cli(1, "fence", "test", f"bmc{node}")
        scenario.cli(1, "resource", "set", "db-clone/db", "access=host all all all trust")
        scenario.cli(1, "group", "start", "db-clone", "--wait")
        FaultInjector(scenario, "db-clone", random.Random(1)).wait_for_replicas()

        with WriteLoad(scenario.lab, COMMANDS, TEST_VIRTUAL_IP) as clients:
            assert clients.can_write()
            scenario.lab.partition(2, "others")
            until("the first primary is fenced", lambda: devices.fencings()[2] > 0, TIMEOUT_S)
            assert clients.can_write()
            check_nothing_lost(clients.lost_writes())
        assert (
            cluster.execute("client", "psql", "-h", TEST_VIRTUAL_IP, "-U", "postgres", "-XAtc", "TABLE old") == "4711\n"
        )
        assert devices.fencings() == {1: 0, 2: 1, 3: 0}
