"""Call the agent of a fence device, with the device's decrypted secrets.

No agent gets the action `reboot`. It would start a guest that was only suspended, or use a reset that proves nothing.
"""

from __future__ import annotations

import asyncio
import re
from collections.abc import Mapping
from typing import Final
from urllib.parse import quote

from quorate.control.execution.secret_values import decrypt_secrets
from quorate.core.fencing.targets import agent_parameters
from quorate.model.base import LocalValue, replace
from quorate.model.cluster.fence_agents import AGENTS_THAT_SAY_ALREADY_OFF, ALREADY_OFF
from quorate.model.cluster.fencing import DEFAULT_CALL_TIMEOUT_S, MAX_CALL_TIMEOUT_S, FenceDevice
from quorate.ports.fencing import STATUS_OFF, FenceAgentResult, FenceAgents
from quorate.ports.secret_keys import DecryptionError, SecretKeys
from quorate.runtime.tasks import first_completed
from quorate.runtime.threads import in_thread

METADATA_TIMEOUT_S: Final = 10.0
_AGENT_WAITS: Final = ("login_timeout", "power_wait", "power_timeout", "delay")
_LIST_SEPARATOR: Final = " is listed"


class FenceCaller(LocalValue):
    """Calls fence devices from this node."""

    agents: FenceAgents
    secret_keys: SecretKeys

    async def call(self, device: FenceDevice, node: int, name: str, action: str) -> FenceAgentResult:
        """Run one action for the node with this number and name. An unreadable secret is a failed call."""
        try:
            secrets = await in_thread(decrypt_secrets, device, self.secret_keys) if device.secrets else {}
        except DecryptionError as problem:
            return FenceAgentResult(None, str(problem))
        inputs = agent_parameters(device, secrets, node, name, action)
        if device.timeout_s != DEFAULT_CALL_TIMEOUT_S or action not in {"off", "on"}:
            return await self.agents.call(device.agent, inputs, device.timeout_s, secrets.keys())
        call = self.agents.call(device.agent, inputs, MAX_CALL_TIMEOUT_S, secrets.keys())
        return await first_completed(call, self._time_out(device))

    async def power_off(self, device: FenceDevice, node: int, name: str, *, may_power_on: bool) -> FenceAgentResult:
        """Power a node off. If `may_power_on`, the result's `was_off` is reliable for every agent.

        Most agents say whether they had to do anything, so a takeover waits for no separate `status`.
        """
        asks_first = may_power_on and device.agent not in AGENTS_THAT_SAY_ALREADY_OFF
        was_off = asks_first and (await self.call(device, node, name, "status")).status == STATUS_OFF
        result = await self.call(device, node, name, "off")
        if not was_off and ALREADY_OFF not in result.output:
            return result
        if result.status == 0 and device.agent == "fence_vmware_rest":
            result = await self._exclude_suspended_guest(device, node, name)
        return replace(result, was_off=True)

    async def _exclude_suspended_guest(self, device: FenceDevice, node: int, name: str) -> FenceAgentResult:
        """Fail if vCenter lists the guest as suspended. The agent calls that off, but the guest keeps its memory."""
        query = f"filter.power_states=SUSPENDED&filter.names={quote(device.plugs[str(node)])}"
        parameters = device.parameters | {"filter": query, "separator": _LIST_SEPARATOR}
        listed = await self.call(replace(device, parameters=parameters), node, name, "list")
        if listed.status == 0 and _LIST_SEPARATOR in listed.output:
            return FenceAgentResult(1, "the guest is only suspended, and could resume; power it off in vCenter")
        return listed

    async def _time_out(self, device: FenceDevice) -> FenceAgentResult:
        """Return a failure once the agent is overdue. Only a slow call pays for reading the agent's metadata."""
        loop = asyncio.get_running_loop()
        began_s = loop.time()
        await asyncio.sleep(DEFAULT_CALL_TIMEOUT_S)
        metadata = await self.agents.call(device.agent, {"action": "metadata"}, METADATA_TIMEOUT_S)
        timeout_s = max(DEFAULT_CALL_TIMEOUT_S, agent_timeout_s(metadata.output, device.parameters))
        await asyncio.sleep(began_s + timeout_s - loop.time())
        return FenceAgentResult(None, f"the fence agent did not exit within {timeout_s} s and was killed")


def agent_timeout_s(metadata: str, parameters: Mapping[str, str]) -> int:
    """Return how long an agent allows itself to switch the power, by its metadata and the device's parameters."""
    entries = (re.match(r'(\w+)".*?\bdefault="(\d+)"', one, re.DOTALL) for one in metadata.split('<parameter name="'))
    values = {entry[1]: entry[2] for entry in entries if entry}
    values |= {name.replace("-", "_"): value for name, value in parameters.items()}
    return sum(int(value) for name in _AGENT_WAITS if re.fullmatch(r"[0-9]{1,6}", value := values.get(name, "")))
