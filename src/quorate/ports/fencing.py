"""The port for calling fence agents (the FenceAgentAPI of the fence-agents project).

A fence agent reads `name=value` lines from its standard input, one of which names the action. It reports the result by
its exit status. 0 means that the action is done, or for the action `status` that the plug is on. 1 means that the
action failed. 2 means that the plug is off (for the actions `status` and `monitor`). A call that times out has failed:
a timeout is no proof that the node is off.

`adapters.fencing` calls real fence agents.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Protocol

from quorate.model.base import LocalValue


class FenceAgentResult(LocalValue):
    """The exit status and output of a fence agent. `status` is None if it could not run or was killed."""

    status: int | None
    detail: str = ""


class FenceAgents(Protocol):
    """Calls the fence agents that are installed on this machine."""

    def has(self, agent: str) -> bool:
        """Return True if a fence agent with this name is installed."""
        ...

    async def call(self, agent: str, inputs: Mapping[str, str], timeout_s: float) -> FenceAgentResult:
        """Call the fence agent and return its result.

        An error of the agent is part of the result, and is not raised. If the caller is canceled, the agent is killed.
        """
        ...
