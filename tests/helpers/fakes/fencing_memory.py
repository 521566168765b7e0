"""The fake of the port `ports.fencing`."""

from __future__ import annotations

from collections.abc import Collection, Mapping

from quorate.model.base import MutableState, field
from quorate.model.cluster.fence_agents import AGENTS_THAT_SAY_ALREADY_OFF, ALREADY_OFF
from quorate.ports.fencing import FenceAgentResult


class MemoryAgents(MutableState, dict=True):  # tests replace methods
    """The fake of fence agents in memory: it has plugs that are on or off, and results that a test can set."""

    plugs: dict[str, bool] = {}
    """Says for the name of each plug if the plug is on."""
    installed: set[str] = field(default_factory=lambda: {"fence_ipdu"})
    answers: list[FenceAgentResult] = []
    """The results that the next calls return, whatever their action is."""
    calls: list[dict[str, str]] = []

    def has(self, agent: str) -> bool:
        """Return True if a fence agent with this name is installed."""
        return agent in self.installed

    async def call(
        self, agent: str, inputs: Mapping[str, str], timeout_s: float, secrets: Collection[str] = ()
    ) -> FenceAgentResult:
        """Execute the action on the plug in memory, or return the next result that a test has set."""
        del timeout_s, secrets
        self.calls.append(dict(inputs))
        plug = inputs.get("plug", "")
        if not self.has(agent):
            return FenceAgentResult(None, f"there is no agent {agent} on this machine")
        if self.answers:
            return self.answers.pop(0)
        match inputs.get("action"):
            case "monitor":
                return FenceAgentResult(0)
            case _ if plug not in self.plugs:
                return FenceAgentResult(1, f"no plug {plug}")
            case "status":
                return FenceAgentResult(0 if self.plugs[plug] else 2)
            case "off":
                was_on, self.plugs[plug] = self.plugs[plug], False
                return FenceAgentResult(
                    0, output="" if was_on or agent not in AGENTS_THAT_SAY_ALREADY_OFF else ALREADY_OFF
                )
            case "on" | "reboot":
                self.plugs[plug] = True
                return FenceAgentResult(0)
            case action:
                return FenceAgentResult(1, f"no action {action}")
