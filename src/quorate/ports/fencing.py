"""The interface for calling fence agents (the FenceAgentAPI of the fence-agents project).

A fence agent reads its action and parameters as `name=value` lines from standard input. Exit status 0 means success,
and 1 means failure. For the action `status`, 0 means that the power is on, and 2 that it is off. A call that times out
counts as failed, because the node may still be running.

`adapters.fencing` calls real fence agents.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import Final, Protocol

from quorate.model.base import LocalValue

STATUS_ON: Final = 0
STATUS_OFF: Final = 2


class FenceAgentResult(LocalValue):
    """The exit status and output of a fence agent. `status` is None if it could not run or was killed."""

    status: int | None
    detail: str = ""
    """The end of the output as one line, with secrets masked."""
    output: str = ""
    """The output as it is. It can contain secrets, so it is never shown or stored."""
    was_off: bool = False
    """True if the action `off` has found the node off."""

    @property
    def failure(self) -> str:
        """Why the call has failed. Empty if its exit status is 0."""
        return "" if self.status == 0 else self.detail or f"exit status {self.status}"


class FenceAgents(Protocol):
    """Calls the fence agents that are installed on this machine."""

    def has(self, agent: str) -> bool:
        """Return True if a fence agent with this name is installed."""
        ...

    async def call(
        self, agent: str, inputs: Mapping[str, str], timeout_s: float, secrets: Collection[str] = ()
    ) -> FenceAgentResult:
        """Call the fence agent and return its result. `secrets` names the inputs that are secret despite their names.

        An error of the agent is part of the result, and is not raised. If the caller is canceled, the agent is killed.
        """
        ...
