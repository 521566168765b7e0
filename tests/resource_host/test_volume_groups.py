"""The resource type LVM Volume Group, with the real LVM on a loop device.

The kernel of a test machine may have no device mapper. Then LVM cannot activate logical volumes, and the tests of their
activation use a report of LVM instead.
"""

from __future__ import annotations

import json
import os
import subprocess
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest
from in_soak import variant
from real_nodes.host_under_test import HostUnderTest, ServiceEnd

from quorate.model.resources.node_check import PreflightRequest
from quorate.model.resources.properties import PropertyValue
from quorate.node.daemon.api_context import PreflightRunner
from quorate.resources.storage.lvm_volume_group import LvmVolumeGroup
from quorate.sdk.memory import World
from quorate.sdk.resource_type import CannotComeOnlineHere, ResourceFailed
from quorate.sdk.testing import run_calls
from quorate.wire.host_channel import Offline, Online, Open, ReportedState

GROUP = f"quorate-test-{os.getpid()}"
OWN_ID = f"quorate-{os.uname().nodename}"
ANY_MACHINE = ("--config", 'global/system_id_source="lvmlocal" local/system_id="foreign" global/activation=0')


def run(*words: str) -> str:
    return subprocess.run(words, check=True, capture_output=True, text=True).stdout.strip()


def field(name: str) -> str:
    return run("vgs", "--foreign", "--noheadings", "-o", name, GROUP)


@pytest.fixture
def disk(tmp_path: Path) -> Iterator[str]:
    image = tmp_path / "image"
    with image.open("wb") as file:
        file.truncate(32 << 20)
    device = run("losetup", "--find", "--show", str(image))
    try:
        yield device
    finally:
        run("losetup", "--detach", device)
        for copy in Path("/etc/lvm").glob(f"*/{GROUP}*"):  # LVM keeps copies of its descriptions there
            copy.unlink()


@pytest.fixture
def service(tmp_path: Path) -> Iterator[ServiceEnd]:
    with HostUnderTest(tmp_path) as host:
        yield host.connect()


def opened(**properties: PropertyValue) -> Open:
    return Open("r", "lvm_volume_group", "disks", {"volume_group": GROUP, **properties})


@pytest.mark.shows("lvm_volume_group")
@pytest.mark.needs("lvm")
@pytest.mark.root
def test_new_owner_writes_its_system_id_into_the_volume_group(service: ServiceEnd, disk: str) -> None:
    run("vgcreate", GROUP, disk)
    service.send(opened(), Online("r", 1))
    service.state(ReportedState.ONLINE)
    assert (field("vg_systemid"), field("vg_autoactivation")) == (OWN_ID, "")
    service.send(Offline("r", 1))
    service.state(ReportedState.OFFLINE)
    previous_owner = ("--config", f'global/system_id_source="lvmlocal" local/system_id="{OWN_ID}"')
    run("vgchange", "--yes", *previous_owner, "--systemid", "quorate-another-node", GROUP)
    service.send(Online("r", 2))
    service.state(ReportedState.ONLINE)
    assert field("vg_systemid") == OWN_ID


@pytest.mark.needs("lvm")
@pytest.mark.root
def test_volume_group_of_a_foreign_machine_is_taken_only_with_permission(service: ServiceEnd, disk: str) -> None:
    run("vgcreate", *ANY_MACHINE, GROUP, disk)
    service.send(opened(), Online("r", 1))
    assert "set previous_system_id=foreign" in service.state(ReportedState.CANNOT_HERE).detail
    assert field("vg_systemid,vg_tags") == "foreign"
    service.send(opened(previous_system_id="foreign"), Online("r", 1))
    service.state(ReportedState.ONLINE)
    assert field("vg_systemid") == OWN_ID


@pytest.mark.needs("lvm")
@pytest.mark.root
async def test_node_finds_that_a_disk_belongs_to_a_volume_group_before_either_starts(disk: str) -> None:
    run("vgcreate", *ANY_MACHINE, GROUP, disk)
    for own, other in ((disk, GROUP), (GROUP, disk)):
        names = {"same": own, "unknown": "no-such-group"}
        request = PreflightRequest(type="file_system", stored_properties=names, other_disks=(other,))
        found = await PreflightRunner(120).run(request)
        assert found is not None
        assert {one.property: one.reason for one in found.checks} == {"same": other}


@pytest.mark.needs("lvm")
@variant
@pytest.mark.root
def test_missing_volume_group_cannot_come_online_on_this_node(service: ServiceEnd) -> None:
    service.send(opened(), Online("r", 1))
    assert f"vgs --foreign {GROUP}" in service.state(ReportedState.CANNOT_HERE).detail


def report(active: str, tags: str = "quorate-00000000-0000-0000-0000-000000000001") -> World:
    """Return a node on which LVM reports a volume group with a linear volume and a mirror."""
    layouts = {"data": "linear", "mirror": "raid,raid1"}
    part = {
        "vg": [{"vg_systemid": OWN_ID, "vg_tags": tags, "vg_autoactivation": ""}],
        "pv": [{"pv_name": "/dev/sdb"}],
        "lv": [{"lv_name": name, "lv_layout": layout, "lv_active": active} for name, layout in layouts.items()],
    }
    return World(output=json.dumps({"report": [part]}))


async def test_logical_volumes_that_write_by_themselves_are_not_activated() -> None:
    outcome = await run_calls(LvmVolumeGroup, {"volume_group": GROUP}, report("active"), "online", "is_alive")
    assert outcome.answer is True
    assert "only linear and striped logical volumes are activated, but not mirror" in outcome.log[0]


async def test_volume_group_fails_if_a_logical_volume_is_not_active() -> None:
    outcome = await run_calls(LvmVolumeGroup, {"volume_group": GROUP}, report(""), "online", "is_alive")
    assert isinstance(outcome.problem, ResourceFailed)
    assert "not active: data" in str(outcome.problem)


async def test_failed_deactivation_is_a_failed_stop() -> None:
    calls = list[str]()

    def answer(last_word: str, _: bool) -> tuple[int, bool]:
        """Let every change of the volume group fail after its logical volume was activated."""
        calls.append(last_word)
        return (5 if calls[-2:-1] == [f"{GROUP}/data"] else 0), False

    world = replace(report("active"), answer_call=answer)
    outcome = await run_calls(LvmVolumeGroup, {"volume_group": GROUP}, world, "online", "offline")
    assert isinstance(outcome.problem, ResourceFailed)
    assert outcome.world.reserved == ("/dev/sdb",)


async def test_volume_group_that_the_node_already_uses_is_refused_at_the_first_start() -> None:
    """It may contain the root file system of this node."""
    outcome = await run_calls(LvmVolumeGroup, {"volume_group": GROUP}, report("active", tags=""), "online")
    assert isinstance(outcome.problem, CannotComeOnlineHere)
    assert "in use on this node: data, mirror" in str(outcome.problem)
    assert outcome.world.reserved == ()
