"""Agents of Debian's package fence-agents, with a server that speaks Redfish."""

from __future__ import annotations

import socket
from collections.abc import Iterator
from pathlib import Path
from typing import Final

import pytest
from in_memory.commands_run import run
from in_memory.node_in_memory import NodeInMemory
from servers.redfish import Controller, running_controller

from quorate.adapters.fencing import FenceAgentRunner
from quorate.control.cluster.fence_devices import create_device, run_device_test
from quorate.control.execution.fence_agents import agent_timeout_s
from quorate.core.fencing.targets import agent_parameters
from quorate.model.cluster.fence_agents import AGENTS_WITHOUT_POWER_OFF, PACEMAKER_ONLY_AGENTS, POWER_AGENTS
from quorate.model.cluster.fencing import FenceDevice
from quorate.ports.fencing import FenceAgentResult
from quorate.schema.fencing import FenceTestResult, NewFenceDevice

pytestmark = [pytest.mark.slow, pytest.mark.needs("fence-agents")]

AGENTS: Final = FenceAgentRunner("/usr/sbin")
TIMEOUT_S: Final = 120


@pytest.fixture
def controller(tmp_path: Path) -> Iterator[Controller]:
    with running_controller(tmp_path, socket.create_server(("127.0.0.1", 0))) as server:
        yield server


async def call(agent: str, parameters: dict[str, str], action: str, **secrets: str) -> FenceAgentResult:
    """Call an agent with the lines that the cluster gives it to fence node 3."""
    device = FenceDevice(name="device", agent=agent, plugs={"3": "7"}, parameters=parameters)
    return await AGENTS.call(agent, agent_parameters(device, secrets, 3, "node3", action), TIMEOUT_S)


async def checked(world: NodeInMemory, controller: Controller, plugs: dict[str, str]) -> FenceTestResult:
    """Create a device for the controller, and return the result of `quorate fence test`."""
    world.agents = AGENTS
    parameters = {**controller.parameters, "password": "the password"}
    device = NewFenceDevice(
        name="device", plugs=plugs, parameters=parameters, properties={"agent": "fence_redfish", "timeout_s": TIMEOUT_S}
    )
    await run(world, lambda view, change_context: create_device(view, device, True, change_context))
    return await run_device_test(world, "device")


async def test_real_agent_switches_a_machine_off_and_reports_that_with_status_2(controller: Controller) -> None:
    answer = await call("fence_redfish", controller.parameters, "off", password=controller.password)
    assert (answer.status, controller.resets) == (0, ["ForceOff"]), answer.detail
    answer = await call("fence_redfish", controller.parameters, "status", passwd=controller.password)  # the older name
    assert answer.status == 2, answer.detail


async def test_real_agent_with_a_wrong_password_fails_and_switches_nothing(controller: Controller) -> None:
    answer = await call("fence_redfish", {**controller.parameters, "verbose": "1"}, "off", password="wrong horse")
    assert (answer.status, controller.resets) == (1, [])
    assert (
        "Unable to get PowerState: https://{ip}:{ipport}{systems_uri}".format_map(controller.parameters)
        in answer.detail
    )
    assert "wrong horse" not in answer.detail


async def test_error_of_a_real_agent_has_no_time_and_no_advice_for_its_command_line(controller):
    answer = await call("fence_redfish", controller.parameters, "status", password="wrong horse")
    assert answer.detail == "Unable to get PowerState: https://{ip}:{ipport}{systems_uri}".format_map(
        controller.parameters
    )


@pytest.mark.parametrize("password", ['"in quotes"', "a=b ends with a blank "])
async def test_real_agent_gets_a_password_without_any_change(controller: Controller, password: str) -> None:
    controller.password = password
    answer = await call("fence_redfish", controller.parameters, "status", password=password)
    assert answer.status == 0, answer.detail


async def test_fence_test_fails_if_a_real_agent_calls_a_running_node_off(
    world: NodeInMemory, controller: Controller
) -> None:
    controller.power = "Off"
    found = await checked(world, controller, {"node3": "7"})
    assert not found.succeeded
    assert found.checks[-1].found.startswith("off, but the node runs")


async def test_fence_test_fails_if_a_real_agent_ignores_the_plugs(world: NodeInMemory, controller: Controller) -> None:
    found = await checked(world, controller, {"node2": "6", "node3": "7"})
    assert not found.succeeded
    assert [check.found for check in found.checks[:3]] == ["answers", "on", "on"]
    assert "one device for each node" in found.checks[-1].found


async def test_timeout_is_read_from_the_metadata_of_a_real_agent():
    metadata = await AGENTS.call("fence_redfish", {"action": "metadata"}, TIMEOUT_S)
    assert agent_timeout_s(metadata.output, {"power_wait": "100"}) == 5 + 20 + 100


def test_every_installed_agent_was_judged():
    need_a_test = {f"fence_{name}" for name in ("ovh", "ecloud", "ibmz", "lpar", "zvmip")}
    installed = {path.name for path in Path("/usr/sbin").glob("fence_*")}
    assert "fence_redfish" in installed
    assert installed - POWER_AGENTS - AGENTS_WITHOUT_POWER_OFF - PACEMAKER_ONLY_AGENTS - need_a_test == set()
