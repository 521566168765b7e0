"""Call the agent of a fence device, with the device's decrypted secrets."""

from __future__ import annotations

from quorate.control.execution.secret_values import decrypt_secrets
from quorate.core.fencing.targets import agent_parameters
from quorate.model.base import LocalValue
from quorate.model.cluster.fencing import FenceDevice
from quorate.ports.fencing import FenceAgentResult, FenceAgents
from quorate.ports.secret_keys import DecryptionError, SecretKeys
from quorate.runtime.threads import in_thread


class FenceCaller(LocalValue):
    """Calls fence devices from this node."""

    agents: FenceAgents
    secret_keys: SecretKeys

    async def call(self, device: FenceDevice, node: int, name: str, action: str) -> FenceAgentResult:
        """Run one action for the node with this number and name. An unreadable secret is a failed call."""
        try:
            secrets = await in_thread(decrypt_secrets, device, self.secret_keys)
        except DecryptionError as problem:
            return FenceAgentResult(None, str(problem))
        inputs = agent_parameters(device, secrets, node, name, action)
        return await self.agents.call(device.agent, inputs, float(device.timeout_s))
