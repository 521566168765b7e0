"""Commands on fence devices: refusals with all errors, written records, and secrets that are never shown."""

from __future__ import annotations

import pytest
from in_memory.commands_run import Command, refused, run
from in_memory.node_in_memory import NodeInMemory

from quorate.control.cluster.fence_devices import (
    change_device,
    create_device,
    delete_device,
    list_devices,
    run_device_test,
    show_device,
)
from quorate.control.queries.status import cluster_status
from quorate.model import keys
from quorate.model.base import encode, replace
from quorate.model.cluster.fencing import FenceAttempt, FenceDevice, FenceHistory
from quorate.model.cluster.membership import MemberRecord
from quorate.model.problems import Refused
from quorate.ports.fencing import FenceAgentResult
from quorate.schema.fencing import FenceDeviceChange, NewFenceDevice

GOOD = NewFenceDevice(
    name="ipmi",
    plugs={"node3": "7"},
    parameters={"ip": "10.0.9.3", "passwd": "hidden one"},
    secrets={"pin": "hidden two"},
    properties={"agent": "fence_ipdu"},
)


def create(request: NewFenceDevice = GOOD, *, installed: bool = True) -> Command:
    return lambda view, change_context: create_device(view, request, installed, change_context)


async def test_fence_device_is_refused_with_all_errors_together_but_without_secrets(world: NodeInMemory) -> None:
    bad = NewFenceDevice(
        name="?",
        plugs={"node3": "", "node9": "1"},
        parameters={"action": "on", "two words": "x", "pin": "a\nb", "method": "Cycle"},
        secrets={"pin": "c"},
        properties={"agent": "/bin/sh", "level": 0, "timeout_s": 0},
    )
    with pytest.raises(Refused) as caught:
        await run(world, create(bad))
    assert {problem.code for problem in caught.value.problems} == {
        "name_form", "fence_agent_form", "fence_plug_form", "name_unknown", "fence_parameter_reserved",
        "fence_parameter_form", "fence_value_form", "fence_parameter_twice", "property_range",
        "fence_method_unsafe",
    }  # fmt: skip
    assert "a\nb" not in str(caught.value)
    assert await refused(world, create(replace(GOOD, plugs={}))) == {"fence_without_nodes"}


@pytest.mark.parametrize(
    "agent", ["fence_scsi", "fence_mpath", "fence_kdump", "fence_dummy", "fence_crosslink", "fence_rcd_serial"]
)
async def test_agent_that_can_succeed_while_the_node_runs_is_refused(world: NodeInMemory, agent: str) -> None:
    """Without unfencing, no node has a key. Then fence_scsi says "Success: Already OFF", and does nothing."""
    assert await refused(world, create(replace(GOOD, properties={"agent": agent}))) == {"fence_agent_no_proof"}


async def test_fence_device_cannot_be_created_or_deleted_twice(world: NodeInMemory) -> None:
    assert (await run(world, create())).warnings == ()
    assert await refused(world, create(replace(GOOD, name="IPMI"))) == {"name_in_use"}
    (device,) = list_devices(world).devices
    assert device.plugs == {"node3": "7"}
    assert list_devices(world).without == ("node1", "node2")
    await run(world, lambda view, change_context: delete_device(view, "Ipmi", change_context))
    assert list_devices(world).devices == ()
    assert await refused(world, lambda view, change_context: delete_device(view, "ipmi", change_context)) == {
        "name_unknown"
    }


async def test_fence_device_is_created_with_a_warning_if_its_agent_is_not_installed(world: NodeInMemory) -> None:
    done = await run(world, create(installed=False))
    assert [problem.code for problem in done.warnings] == ["fence_agent_missing"]


async def test_views_and_audit_log_contain_no_values_of_fence_device_secrets(world: NodeInMemory) -> None:
    await run(world, create())
    shown = show_device(world, "ipmi")
    assert shown.secrets == ("passwd", "pin")
    assert shown.parameters == {"ip": "10.0.9.3"}
    audit = await world.store.read(prefixes=[keys.AUDIT])
    reported = b"".join(item.value for item in audit.items) + encode(list_devices(world))
    assert b"hidden" not in reported


async def test_fence_device_view_lists_past_calls_with_node_and_result(world: NodeInMemory) -> None:
    await run(world, create())
    call = FenceAttempt(at="2027-01-15T08:00:00Z", device="ipmi", action="off", succeeded=True, duration_ms=9, by=1)
    await world.put((keys.fencing_history_key(3), FenceHistory(attempts=(call,))))
    (reported,) = show_device(world, "ipmi").history
    assert (reported.node, reported.by, reported.succeeded) == ("node3", "node1", True)


async def test_fence_device_check_asks_for_the_state_of_every_plug_and_switches_nothing(world: NodeInMemory) -> None:
    await run(world, create(replace(GOOD, plugs={"node2": "6", "node3": "7"})))
    world.agents.plugs = {"6": True, "7": True}
    assert (await run_device_test(world, "ipmi")).succeeded
    world.agents.plugs["7"] = False
    assert not (await run_device_test(world, "ipmi")).succeeded, "node3 runs, so plug 7 is not its plug"
    await world.put((keys.member_key(3), MemberRecord(node=3, state="down", incarnation="3.a")))
    found = await run_device_test(world, "ipmi")
    assert found.succeeded
    assert [(check.node, check.found) for check in found.checks] == [("", "answers"), ("node2", "on"), ("node3", "off")]
    assert {call["action"] for call in world.agents.calls} == {"monitor", "status"}
    assert world.agents.calls[1]["passwd"] == "hidden one"
    del world.agents.plugs["7"]
    world.agents.answers = [FenceAgentResult(None, "there is no agent")]
    assert not (await run_device_test(world, "ipmi")).succeeded


@pytest.mark.parametrize(("agent", "name"), [("fence_virsh", "missing-as-off"), ("fence_azure_arm", "network_fencing")])
async def test_parameter_with_which_an_agent_proves_nothing_is_refused(world, agent, name):
    request = replace(GOOD, properties={"agent": agent}, parameters={name: "0"})
    assert await refused(world, create(request)) == {"fence_agent_no_proof"}


async def test_devices_that_do_not_count_are_named_in_the_status_and_can_be_changed(world):
    await world.put((keys.SPEC_FENCE_DEVICE + "old", FenceDevice(name="old", agent="fence_dummy", plugs={"2": "1"})))
    created = await run(world, create(replace(GOOD, properties={"agent": "fence_home_made"})))
    changed = await run(world, lambda view, at: change_device(view, "old", FenceDeviceChange(plugs={"node1": "1"}), at))
    assert [one.code for one in (*created.warnings, *changed.warnings)] == [
        "fence_agent_unknown",
        "fence_device_unsafe",
    ]
    problems = {(one.code, one.where) for one in cluster_status(world).problems}
    assert {("fence_agent_unknown", "fence.ipmi"), ("fence_device_unsafe", "fence.old")} <= problems
