"""Run fence agents, which are programs in one folder of this machine.

A fence agent runs in a session of its own. Its environment contains only a short path and the locale. The agent gets
its parameters through standard input, so that no list of processes shows a password. If the agent is killed, all
processes that it started are killed, too. Because an agent may print without end, all its output is read, but only the
end of the output is kept.
"""

from __future__ import annotations

import os
from collections.abc import Mapping
from pathlib import Path
from typing import Final

from quorate.files.path_rights import command_problem
from quorate.model.fencing import RESERVED, is_agent
from quorate.model.secret_mask import SecretMask, complete_lines
from quorate.model.secret_rule import secret_parts
from quorate.ports.fencing import AgentAnswer
from quorate.runtime.child_programs import ChildProgram
from quorate.runtime.process_setup import fixed_environment
from quorate.runtime.proxy import Proxy

CLOUD_AGENTS: Final = frozenset(
    f"fence_{one}" for one in ("aliyun", "aws", "azure_arm", "gce", "ibm_powervs", "ibm_vpc")
)
"""The agents that also get the proxy. All others talk to devices of the site, and must not depend on it."""
MAX_REPORTED_CHARACTERS: Final = 400
"""The number of characters from the end of an agent's output that a report contains."""
MAX_OUTPUT_BYTES: Final = 1 << 16
"""The number of bytes from the end of an agent's output that are kept before the output is shortened.

This number is far higher than MAX_REPORTED_CHARACTERS, because passwords and empty lines are removed from the output.
"""


class InstalledAgents:
    """Runs the fence agents that are in one folder."""

    def __init__(self, folder: str) -> None:
        self._folder = Path(folder)

    def has(self, agent: str) -> bool:
        """Return True if the folder contains a fence agent with this name."""
        return is_agent(agent) and os.access(self._folder / agent, os.X_OK)

    async def call(self, agent: str, inputs: Mapping[str, str], limit_s: float) -> AgentAnswer:
        """Run the fence agent and return its answer.

        The agent is killed after `limit_s` seconds, or if the caller is cancelled.
        """
        if not is_agent(agent):  # the name comes from the database, and this process is root
            return AgentAnswer(None, f"{agent!r} is not a valid name of a fence agent, so it was not run")
        program = self._folder / agent
        if reason := command_problem((str(program),)):
            return AgentAnswer(None, f"{program} must not run as root, because {reason}")
        lines = "".join(f"{name}={_protected(value)}\n" for name, value in inputs.items())
        try:
            ended = await ChildProgram(
                (str(program),),
                limit_s=limit_s,
                most_bytes=MAX_OUTPUT_BYTES,
                keeps_end=True,
                input=lines.encode(),
                errors="in output",
                environment=fixed_environment() | (Proxy.of_node().for_programs() if agent in CLOUD_AGENTS else {}),
                is_urgent=True,
                folder="/",
                linger_s=limit_s,  # a child of the agent may still be switching the node off
            ).run()
        except OSError as problem:
            return AgentAnswer(None, f"{program} cannot be run: {problem.strerror}")
        if ended.status is None:
            return AgentAnswer(None, f"the fence agent {ended.words} and was killed")
        return AgentAnswer(ended.status, end_of_output(ended.output, inputs))


def _protected(value: str) -> str:
    """Return a value in quotes if an agent would change it: agents remove blanks at the end, and one pair of quotes.

    Other values get no quotes, because the agents that are not written in Python would keep them.
    """
    return f'"{value}"' if value != value.rstrip() or (value.startswith('"') and value.endswith('"')) else value


def end_of_output(printed: bytes, inputs: Mapping[str, str]) -> str:
    """Return the end of an agent's output as one line, without the parameters that the agent was given.

    Any parameter can be a secret, and agents print their parameters.
    """
    values = [value for name, value in inputs.items() if name not in RESERVED]
    text = complete_lines(printed, MAX_OUTPUT_BYTES, keeps_end=True)
    return " ".join(SecretMask(secret_parts(values)).hide(text).split())[-MAX_REPORTED_CHARACTERS:]
