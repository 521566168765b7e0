"""The port for calls of fence agents (the FenceAgentAPI of the fence-agents project).

A fence agent reads lines of the form `name=value` from its standard input, and one of these lines names the action. The
agent answers with its exit status. Exit status 0 means that the action is done, or for the action `status` that the
plug is on. Exit status 1 means that the action failed. Exit status 2 means that the plug is off (for the actions
`status` and `monitor`). If the call of an agent takes too long, the call has failed: a time-out is no proof that the
node is off.

`adapters.fencing` calls real fence agents.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Protocol

from quorate.model.base import LocalValue


class AgentAnswer(LocalValue):
    """The result of one call of a fence agent.

    `status` is the exit status of the agent, or None if the agent returned none. Without an exit status, `words` is the
    reason.
    """

    status: int | None
    words: str = ""


class FenceAgents(Protocol):
    """Calls the fence agents that are installed on this machine."""

    def has(self, agent: str) -> bool:
        """Return True if a fence agent with this name is installed."""
        ...

    async def call(self, agent: str, inputs: Mapping[str, str], limit_s: float) -> AgentAnswer:
        """Call the fence agent and return its answer.

        An error of the agent is part of the answer and is not raised. If the caller is cancelled, the agent is killed.
        """
        ...
