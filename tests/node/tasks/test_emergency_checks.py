"""Fence devices and alert receivers that fail are in the status and the forecast before they are needed."""

import asyncio
import contextlib

import pytest
from in_memory.task_context import GivenContext
from loop_clock import pass_time

from quorate.control.execution.fence_agents import FenceCaller
from quorate.control.queries.forecast import preview_node_loss
from quorate.control.queries.status import cluster_status
from quorate.core.authority.messages import Peer, PeerObservation
from quorate.core.fencing.available_proof import can_fence_automatically
from quorate.core.fencing.targets import fence_levels
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.fencing import FOUND_OFF, FenceAttempt, FenceDevice, FenceHistory
from quorate.model.cluster.membership import PowerOffAttestation, SuspicionRecord
from quorate.model.cluster.versions import SoftwareInfo
from quorate.model.kinds import key_of
from quorate.model.monitoring.alerts import Alert, AlertDeliveryState, AlertReceiver
from quorate.node.tasks.monitoring.emergency_checks import FAILED_INTERVAL_S, INTERVAL_S, EmergencyCheckTask
from quorate.ports.fencing import FenceAgentResult
from quorate.runtime.clock import boot_time_s

BMC = FenceDevice(name="BMC", agent="fence_ipdu", plugs={"3": "7"})
OPS = AlertReceiver(name="Ops", mode="webhook", target="http://127.0.0.1:9")
SOON_S = 20.0


class Node(GivenContext):
    """Node 1, which hears node 3 until `heard_until`."""

    heard_until = float("inf")

    def heard(self):
        peer = Peer(3, self.view.authority.members[3].record.incarnation)
        at = min(boot_time_s(), self.heard_until)
        return (PeerObservation(peer, 1, up=True, acting=False, silent=False, at=at),)


@contextlib.asynccontextmanager
async def checking(world, *specs):
    world.agents.plugs["7"] = True
    await world.put(*((key_of(spec), spec) for spec in specs))
    node = Node(world.view, world.store)
    task = EmergencyCheckTask(node, FenceCaller(world.agents, world.secret_keys), world.alert_sender)
    async with asyncio.TaskGroup() as tasks:
        running = tasks.create_task(task.run())
        await pass_time(SOON_S)
        yield node, task
        running.cancel()


def shown(world):
    problems = cluster_status(world).problems
    return {one.code: one.what for one in problems if one.code.startswith(("fence_", "alert_rec", "node_found"))}


async def test_device_that_begins_to_fail_is_in_status_and_forecast_until_it_works_again(world):
    async with checking(world, BMC):
        await pass_time(3 * INTERVAL_S)
        assert (shown(world), can_fence_automatically(world.view, 3, "fenced")) == ({}, True)
        del world.agents.plugs["7"]
        await pass_time(INTERVAL_S + SOON_S)
        what = "fence device BMC fails its check for node3, from node1: no plug 7"
        assert shown(world) == {"fence_check_failed": what}
        assert preview_node_loss(world, "node3").fence_problems == (what,)
        assert not can_fence_automatically(world.view, 3, "fenced")
        assert fence_levels(world.view, 3), "an emergency still tries it"
        world.agents.plugs["7"] = True
        await pass_time(FAILED_INTERVAL_S + SOON_S)
        assert shown(world) == {}
    assert {call["action"] for call in world.agents.calls} == {"status"}


async def test_idle_node_starts_one_agent_in_each_interval_and_writes_nothing(world):
    devices = [replace(BMC, name=f"pdu{number}", parameters={"ip": str(number)}) for number in range(6)]
    async with checking(world, *devices):
        await pass_time(3 * INTERVAL_S)
        world.agents.calls.clear()
        revision = world.view.position.revision
        await pass_time(6 * INTERVAL_S)
        assert sorted(call["ip"] for call in world.agents.calls) == list("012345")
        assert world.view.position.revision == revision


async def test_single_failure_is_not_reported_and_new_settings_end_a_report(world):
    async with checking(world, BMC) as (_, task):
        world.agents.answers = [FenceAgentResult(1, "another user is logged in")]
        task.request("bmc")
        await pass_time(SOON_S)
        assert (world.agents.answers, world.view.emergency_checks) == ([], {})
        del world.agents.plugs["7"]
        task.request("bmc")
        await pass_time(SOON_S)
        assert "fence_check_failed" in shown(world)
        await world.put((key_of(BMC), replace(BMC, plugs={"3": "8"})))
        assert shown(world) == {}


@pytest.mark.parametrize("runs", [True, False], ids=["wrong plug", "power loss that is not noticed yet"])
async def test_device_that_calls_a_running_node_off_does_not_count(world, runs):
    async with checking(world, BMC) as (node, task):
        world.agents.plugs["7"] = False
        node.heard_until = float("inf") if runs else boot_time_s()
        task.request("bmc")
        await pass_time(SOON_S)
        assert list(shown(world)) == ["fence_device_says_off"] * runs
        assert bool(fence_levels(world.view, 3)) is not runs


async def test_no_check_takes_the_session_of_a_device_while_a_node_is_suspected(world):
    async with checking(world, BMC):
        member = world.view.authority.members[3].record
        await world.put((keys.member_key(3), replace(member, suspicion=SuspicionRecord(id="s", author=2, epoch=1))))
        world.agents.calls.clear()
        await pass_time(2 * INTERVAL_S)
        assert world.agents.calls == []


async def test_receiver_that_fails_its_check_is_in_the_status(world):
    world.alert_sender.problem = "connection refused"
    async with checking(world, OPS):
        assert shown(world) == {"alert_receiver_fails": "alerts do not reach Ops: from node1: connection refused"}
        world.alert_sender.problem = ""
        await pass_time(FAILED_INTERVAL_S + SOON_S)
        assert (shown(world), world.alert_sender.sent) == ({}, [])


async def test_receiver_whose_last_message_has_failed_is_in_the_status(world):
    def alert(name, **delivery):
        made = Alert(id=name, kind="k", severity="error", what="w", next_step="n", began_s=1.0)
        return keys.ALERT + name, replace(made, deliveries={"ops": AlertDeliveryState(**delivery)})

    await world.put((key_of(OPS), OPS))
    await world.put(alert("a", tries=1, tried_s=1.0, problem="status 404"))
    assert shown(world) == {"alert_receiver_fails": "alerts do not reach Ops: status 404"}
    await world.put(alert("b", began=True, tried_s=2.0))
    assert shown(world) == {}


async def test_failed_call_is_in_the_status_until_its_node_is_back(world):
    member = world.view.authority.members[3].record
    call = FenceAttempt(at="", device="BMC", action="off", succeeded=False, duration_ms=1, by=1, detail="401")
    await world.put(
        (key_of(BMC), BMC),
        (keys.member_key(3), replace(member, state="down", proof="lease_over")),
        (keys.fencing_history_key(3), FenceHistory(attempts=(replace(call, incarnation=member.incarnation),))),
    )
    assert shown(world) == {"fence_call_failed": "fence device BMC did not power off node3: 401"}
    await world.put((keys.member_key(3), replace(member, state="down", proof="released", incarnation="later")))
    assert shown(world) == {}


@pytest.mark.parametrize("is_virtual", [True, False])
async def test_status_warns_against_resuming_a_guest_that_was_found_off(world, is_virtual):
    proof = PowerOffAttestation(kind="fenced", by="BMC", at="", reason=FOUND_OFF)
    member = replace(world.view.authority.members[3].record, state="down", proof="fenced", attestation=proof)
    await world.put(
        (keys.member_key(3), member),
        (keys.fencing_history_key(3), FenceHistory()),
        (keys.node_status_key(3, "software"), SoftwareInfo(is_virtual=is_virtual)),
    )
    assert list(shown(world)) == ["node_found_off"] * is_virtual
