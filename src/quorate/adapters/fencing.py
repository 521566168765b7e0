"""Run the fence agents that are installed on this machine.

Each agent runs in its own session, with a minimal environment. Parameters are passed on stdin, so that no password
appears in the process list. Killing an agent also kills its descendants. Only the tail of the output is kept.
"""

from __future__ import annotations

import os
import re
from collections.abc import Collection, Mapping
from pathlib import Path
from typing import Final

from quorate.files.path_permissions import writable_code_problem
from quorate.model.cluster.fence_agents import CLOUD_AGENTS
from quorate.model.cluster.fencing import is_fence_agent_name
from quorate.model.security.secret_mask import SecretMask, decode_complete_lines
from quorate.model.security.secret_rule import is_secret_name, secrets_in_text, substrings_to_mask
from quorate.ports.fencing import FenceAgentResult
from quorate.runtime.child_programs import ChildProgram
from quorate.runtime.process_setup import minimal_environment
from quorate.runtime.proxy import Proxy

MAX_REPORTED_OUTPUT_CHARS: Final = 400
MAX_OUTPUT_BYTES: Final = 1 << 16
"""Number of trailing bytes of an agent's output that are buffered.

It is far higher than MAX_REPORTED_OUTPUT_CHARS, because passwords and empty lines are removed afterwards."""
_NOISE: Final = re.compile(r"(?m)^[0-9-]{10} [0-9:,]{12} (ERROR: )?|Please use '-h' for usage")
"""What the agents add to each error. With its time, the same error would be a new one after each check."""


class FenceAgentRunner:
    """Runs the fence agents in one directory."""

    def __init__(self, directory: str) -> None:
        self._directory = Path(directory)

    def has(self, agent: str) -> bool:
        """Return True if a fence agent with this name is installed."""
        return is_fence_agent_name(agent) and os.access(self._directory / agent, os.X_OK)

    async def call(
        self, agent: str, inputs: Mapping[str, str], timeout_s: float, secrets: Collection[str] = ()
    ) -> FenceAgentResult:
        """Run a fence agent and return its result. It is killed after `timeout_s`, or on cancellation."""
        if not is_fence_agent_name(agent):  # the name comes from the store, and this process is root
            return FenceAgentResult(None, f"{agent!r} is not a valid name of a fence agent, so it was not run")
        program = self._directory / agent
        if reason := writable_code_problem((str(program),)):
            return FenceAgentResult(None, f"{program} must not run as root, because {reason}")
        lines = "".join(f"{name}={_quote(value)}\n" for name, value in inputs.items())
        try:
            ended = await ChildProgram(
                (str(program),),
                timeout_s=timeout_s,
                max_bytes=MAX_OUTPUT_BYTES,
                keep_tail=True,
                input=lines.encode(),
                errors="in output",
                # Devices on site must not depend on a proxy.
                environment=minimal_environment()
                | (Proxy.from_environment().standard_variables() if agent in CLOUD_AGENTS else {}),
                is_urgent=True,
                directory="/",
                linger_s=timeout_s,  # a child of the agent may still be powering off the node
            ).run()
        except OSError as problem:
            return FenceAgentResult(None, f"{program} cannot be run: {problem.strerror}")
        if ended.status is None:
            return FenceAgentResult(None, f"the fence agent {ended.summary} and was killed")
        detail = output_tail(ended.output, inputs, secrets)
        return FenceAgentResult(ended.status, detail, ended.output.decode(errors="replace"))


def _quote(value: str) -> str:
    """Put quotes around a parameter value if a fence agent would strip its trailing whitespace or its own quotes.

    Other values stay unquoted, because agents that are not written in Python would keep the added quotes.
    """
    return f'"{value}"' if value != value.rstrip() or (value.startswith('"') and value.endswith('"')) else value


def output_tail(printed: bytes, inputs: Mapping[str, str], secrets: Collection[str] = ()) -> str:
    """Return the end of a fence agent's output as one line. Secrets are masked, but addresses stay readable."""
    values = [value for name, value in inputs.items() if name in secrets or is_secret_name(name)]
    values += [secret for value in inputs.values() for _, secret in secrets_in_text(value)]
    text = decode_complete_lines(printed, MAX_OUTPUT_BYTES, keep_tail=True)
    masked = SecretMask(substrings_to_mask(values)).mask(text)
    return " ".join(_NOISE.sub("", masked).split())[-MAX_REPORTED_OUTPUT_CHARS:]
