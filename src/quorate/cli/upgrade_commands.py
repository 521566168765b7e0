"""Checks and runs the administrator's commands for `quorate cluster upgrade`."""

from __future__ import annotations

import re
import shlex
import subprocess  # noqa: TID251 - the administrator's own commands use the terminal, and take their time
from collections.abc import Callable
from typing import Final

from quorate.model.problems import Refused, error
from quorate.schema.objects import NodeView

_PLACEHOLDER: Final = re.compile(r"(?<!\$){(\w+)}")
_QUOTED: Final = re.compile(r"""'[^']*'|"(\\.|[^"\\])*"|\\.""")
_OPERATOR: Final = re.compile(r"\|\|?|&&?|\d?>>?|<|.*;")


def unknown_placeholders(command: str) -> list[str]:
    """Return the placeholders in a command template other than the supported `{node}` and `{address}`."""
    return [name for name in _PLACEHOLDER.findall(command) if name not in {"node", "address"}]


def shell_operators(command: str) -> list[str]:
    """Return the unquoted shell operators in a command, such as `|` or `&&`."""
    return [word for word in _QUOTED.sub("_", command).split() if _OPERATOR.fullmatch(word)]


def run_install(command: str, say: Callable[[str], None], node: NodeView) -> None:
    """Run the command that installs the new version on a node. Raise Refused if it fails."""
    words = _argv(node, command)
    say(f"{node.name}: {shlex.join(words)}")
    try:
        status = subprocess.run(words, check=False).returncode
    except OSError as problem:
        raise Refused([error("upgrade_command_failed", node=node.name, why=problem)]) from problem
    if status:
        raise Refused([error("upgrade_command_failed", node=node.name, why=f"exit status {status}")])


def run_reboot(command: str, node: NodeView) -> None:
    """Run the command that reboots a node's machine. Its exit status is ignored, because the reboot can kill it."""
    subprocess.run(_argv(node, command), check=False)


def _argv(node: NodeView, command: str) -> list[str]:
    address = next(iter(node.addresses.values()), node.name)
    return [word.replace("{node}", node.name).replace("{address}", address) for word in shlex.split(command)]
