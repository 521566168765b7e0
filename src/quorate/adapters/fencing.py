"""Run fence agents, which are programs in one folder of this machine.

A fence agent runs in a session of its own. Its environment contains only a short path and the locale. The agent gets
its parameters through standard input, so that no list of processes shows a password. If the agent is killed, all
processes that it started are killed, too. Because an agent may print without end, all its output is read, but only the
end of the output is kept.
"""

from __future__ import annotations

import os
import re
from base64 import b64decode, b64encode
from collections.abc import Mapping
from pathlib import Path
from typing import Final
from urllib.parse import quote, quote_plus

from quorate.files.path_rights import command_problem
from quorate.model.fencing import is_agent
from quorate.ports.fencing import AgentAnswer
from quorate.runtime.child_programs import ChildProgram

PATH: Final = "/usr/sbin:/usr/bin:/sbin:/bin"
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
        lines = "".join(f"{name}={value}\n" for name, value in inputs.items())
        try:
            ended = await ChildProgram(
                (str(program),),
                limit_s=limit_s,
                most_bytes=MAX_OUTPUT_BYTES,
                keeps_end=True,
                input=lines.encode(),
                errors="in output",
                environment={"PATH": PATH, "LC_ALL": "C.UTF-8"},
                folder="/",
            ).run()
        except OSError as problem:
            return AgentAnswer(None, f"{program} cannot be run: {problem.strerror}")
        if ended.status is None:
            return AgentAnswer(None, f"the fence agent {ended.words} and was killed")
        return AgentAnswer(ended.status, end_of_output(ended.output, inputs))


def end_of_output(printed: bytes, inputs: Mapping[str, str]) -> str:
    """Return the end of an agent's output as one line, without the passwords that the agent was given."""
    text = _mask_inputs(printed.decode(errors="replace"), inputs)
    if len(printed) == MAX_OUTPUT_BYTES:  # the output was cut, and its first bytes may be the end of a password
        text = text[max(map(len, inputs.values()), default=0) :]
    return " ".join(text.split())[-MAX_REPORTED_CHARACTERS:]


def _mask_inputs(text: str, inputs: Mapping[str, str]) -> str:
    """Return an agent's output with `***` instead of every input of at least four characters.

    Inputs are masked because agents print passwords. Agents also print passwords in the form that they have in an
    address or in a header of HTTP. The longest form of a password is replaced first. A shorter form may be a part of
    the longest form, whose rest would stay readable. A header contains the user name and the password together in
    base64, so all base64 in the output is decoded and searched.
    """
    values = [value for name, value in inputs.items() if len(value) > 3 and name not in {"action", "plug", "port"}]
    forms = {*values, *map(quote, values), *map(quote_plus, values)}
    forms |= {b64encode(value.encode()).decode().rstrip("=") for value in values}
    for value in sorted(forms, key=len, reverse=True):
        text = text.replace(value, "***")
    return _BASE64.sub(lambda run: "***" if _contains_encoded(run[0], values) else run[0], text)


_BASE64: Final = re.compile(r"[A-Za-z0-9+/_-]{6,}={0,2}")


def _contains_encoded(run: str, values: list[str]) -> bool:
    """Return True if a text in base64 contains one of the values after decoding, wherever the encoded part begins."""
    letters = run.rstrip("=").translate(str.maketrans("-_", "+/"))
    decoded = [b64decode(letters[at:] + "A" * (-len(letters[at:]) % 4)) for at in range(4)]
    return any(value.encode() in each for value in values for each in decoded)
