"""A watchdog pauses with its virtual machine, so there it is a proof only if something rejects the late writes."""

import pytest
from in_memory.small_views import Cluster

from quorate.control.queries.blocked_actions import pending_fencing_problems
from quorate.core.fencing.required_proof import groups_needing_fencing, required_proof_level
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.membership import MemberRecord, WatchdogStatus
from quorate.model.cluster.versions import LOCAL_SOFTWARE_INFO, SoftwareInfo
from quorate.model.resources.local_state import LocalState
from quorate.model.resources.workload import ResourceFlags


def resource(kind, *depends_on, **properties):
    needs = tuple((one,) for one in depends_on)
    return {"type": kind, "required_proof": "watchdog", "stored_properties": properties, "depends_on": needs}


PROGRAM = {"type": "generic_application"}
DISK = resource("file_system", device="/dev/disk/by-id/a")
VOLUMES = {"below": resource("lvm_volume_group"), "r": resource("file_system", "below", device="/dev/vg/a")}
CASES = {
    "disk without a reservation": ({"r": DISK}, "", False),
    "reserved disk": ({"r": DISK}, "r", True),
    "one of two disks is reserved": ({"r": DISK, "other": DISK}, "r", False),
    "reservation is required": ({"r": resource("file_system", reservation="required")}, "", True),
    "reservation was switched off": ({"r": resource("file_system", reservation="off")}, "r", False),
    "network file system": ({"r": resource("file_system", file_system="nfs", reservation="required")}, "", False),
    "logical volume on reserved disks": (VOLUMES, "below", True),
    "logical volume on other disks": (VOLUMES, "", False),
    "logical volume on a replicated disk": (
        VOLUMES | {"below": resource("lvm_volume_group", "drbd"), "drbd": {"type": "replicated_disk"}},
        "",
        True,
    ),
    "guest": ({"r": resource("virtual_machine")}, "", False),
    "agent of a disk": ({"r": resource("ocf:heartbeat:Filesystem")}, "", False),
    "unknown agent": ({"r": resource("ocf:vendor:array")}, "", False),
    "agent of an address": ({"r": resource("ocf:heartbeat:IPaddr2")}, "", True),
    "program on a reserved disk": ({"r": DISK, "server": PROGRAM}, "r", True),
}


def running(resources, reserved="", *, is_virtual=True):
    cluster = Cluster()
    cluster.group()
    for name, spec in resources.items():
        cluster.resource(name, **spec)
    for node in (1, 2, 3):
        cluster.put(keys.node_status_key(node, "software"), replace(LOCAL_SOFTWARE_INFO, is_virtual=is_virtual))
        cluster.put(keys.node_status_key(node, "watchdog"), WatchdogStatus(incarnation=f"{node}.a", device="softdog"))
    cluster.assigned(3)
    cluster.status()
    status = cluster.view.facts[3, "g"].record
    flagged = {
        name: replace(one, flags=ResourceFlags(is_reserved=name == reserved)) for name, one in status.resources.items()
    }
    cluster.put(keys.group_status_key(3, "g"), replace(status, resources=flagged))
    return cluster


def fails_over(cluster, proof):
    cluster.put(keys.member_key(3), MemberRecord(node=3, state="down", incarnation="3.a", proof=proof))
    waits = groups_needing_fencing(cluster.view, 3)
    assert not waits or cluster.decide() is None
    return not waits


def codes(cluster):
    return [one.code for one in pending_fencing_problems(cluster.view)]


@pytest.mark.parametrize("case", CASES)
def test_watchdog_of_a_virtual_node_is_a_proof_only_if_late_writes_are_rejected(case):
    resources, reserved, is_enough = CASES[case]
    cluster = running(resources, reserved)
    assert codes(cluster) == ([] if is_enough else ["disk_needs_fencing"])
    assert fails_over(cluster, "watchdog") == is_enough
    assert fails_over(cluster, "fenced")


@pytest.mark.parametrize("case", CASES)
def test_watchdog_of_hardware_is_always_a_proof(case):
    cluster = running(*CASES[case][:2], is_virtual=False)
    assert not codes(cluster)
    assert fails_over(cluster, "watchdog")


def test_disk_that_has_not_reported_its_start_gets_no_warning_and_no_failover():
    cluster = running({"r": DISK})
    cluster.status(states="starting")
    assert not codes(cluster)
    assert not fails_over(cluster, "watchdog")


def test_writer_to_a_network_mount_of_the_machine_needs_more_than_the_lease():
    cluster = running({"r": PROGRAM}, is_virtual=False)
    cluster.put(keys.LOCAL_STATE + "r", LocalState(node=3, paths=(), network_mounts=("/mnt/nfs",)))
    assert not codes(cluster)
    assert not fails_over(cluster, "lease_over")
    assert fails_over(cluster, "watchdog")
    cluster.put(keys.node_status_key(3, "software"), replace(LOCAL_SOFTWARE_INFO, is_virtual=True))
    assert not fails_over(cluster, "watchdog")
    assert codes(cluster) == ["required_proof_missing", "disk_needs_fencing", "mount_requires_proof"]
    cluster.resource("r", disposable_paths=("/mnt/nfs",), **PROGRAM)
    assert required_proof_level(cluster.view, "g") == "lease"


def test_warning_says_why_nodes_have_no_watchdog():
    cluster = running({"r": DISK}, is_virtual=False)
    for node in (1, 2):
        status = WatchdogStatus(incarnation=f"{node}.a", problem="it runs in a container")
        cluster.put(keys.node_status_key(node, "watchdog"), status)
    (problem,) = pending_fencing_problems(cluster.view)
    assert problem.what.endswith("On node n1 and node n2, none can be armed: it runs in a container")


def test_device_does_not_count_while_an_older_node_keeps_it_from_being_armed():
    cluster = running({"r": DISK}, is_virtual=False)
    cluster.put(keys.node_status_key(1, "software"), SoftwareInfo(release=5))
    (problem,) = pending_fencing_problems(cluster.view)
    assert problem.what.endswith("not all nodes are upgraded yet")
