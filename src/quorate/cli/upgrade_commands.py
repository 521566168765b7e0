"""Checks and runs the administrator's commands for `quorate cluster upgrade`."""

from __future__ import annotations

import re
import shlex
import shutil
import signal
import subprocess  # noqa: TID251 - the administrator's own commands use the terminal, and take their time
from collections.abc import Callable, Collection, Mapping
from typing import Final

from quorate.model.base import replace
from quorate.model.problems import Problem, Refused, Severity, error, quote_name
from quorate.node.config.paths import FilePaths
from quorate.schema.objects import NodeView

SSH_LOST_CONNECTION: Final = 255
_EXAMPLES: Final = {
    "--command": "apt-get upgrade --yes",
    "--reboot": "reboot",
    "--reboot-if": "test -e /run/reboot-required",
}
_STDERR: Final = 2
_PLACEHOLDER: Final = re.compile(r"(?<!\$){(\w+)}")
_QUOTED: Final = re.compile(r"""'[^']*'|"(\\.|[^"\\])*"|\\.""")
_OPERATOR: Final = re.compile(r"\|\|?|&&?|\d?>>?|<|.*;")


def command_problems(commands: Mapping[str, str | None]) -> list[Problem]:
    """Return all that is wrong with the administrator's commands, which are given by their options."""
    found = list[Problem]()
    for option, command in ((option, command) for option, command in commands.items() if command is not None):
        unknown = (name for name in _PLACEHOLDER.findall(command) if name not in {"node", "address"})
        found += (error("upgrade_placeholder", placeholder=name) for name in unknown)
        if operators := [word for word in _QUOTED.sub("_", command).split() if _OPERATOR.fullmatch(word)]:
            found.append(error("upgrade_without_shell", operators=" ".join(operators)))
        try:
            program = next(iter(shlex.split(command)), "")
        except ValueError as problem:
            found.append(error("upgrade_command_form", option=option, why=str(problem).lower()))
            continue
        if not _PLACEHOLDER.search(program) and not shutil.which(program):
            found.append(error("upgrade_program_missing", option=option, program=quote_name(program)))
        elif not _PLACEHOLDER.search(command) and program != "true":
            # A script can find the drained node by itself. But a reboot of the wrong machine causes an outage.
            unnamed = error("upgrade_without_placeholder", option=option, example=_EXAMPLES[option])
            found.append(unnamed if option == "--reboot" else replace(unnamed, severity=Severity.WARNING))
    return found


def run_install(command: str, say: Callable[[str], None], node: NodeView) -> None:
    """Run the command that installs the new version on a node. Raise Refused if it fails."""
    say(f"{node.name}: {shlex.join(_argv(node, command))}")
    _run(node, command, {0})


def run_reboot(command: str, node: NodeView) -> None:
    """Run the command that reboots a node's machine. Raise Refused if it fails, unless the reboot has ended it."""
    _run(node, command, {0, SSH_LOST_CONNECTION, -signal.SIGTERM, -signal.SIGHUP})


def ask_for_reboot(command: str, say: Callable[[str], None], node: NodeView) -> bool:
    """Run the command whose exit status 0 means that a node needs a reboot, and 1 that it does not."""
    is_needed = _run(node, command, {0, 1}) == 0
    if not is_needed:
        say(f"{node.name}: needs no reboot")
    return is_needed


def own_boot_id() -> str:
    """Return the boot id of the node on this machine, or "" if there is none."""
    try:
        return FilePaths.from_environment().boot_id.read_text()
    except OSError:
        return ""


def _run(node: NodeView, command: str, accepted: Collection[int]) -> int:
    words = _argv(node, command)
    try:
        status = subprocess.run(words, check=False, stdout=_STDERR).returncode  # stdout is for --json
    except OSError as problem:
        raise Refused([error("upgrade_command_failed", node=node.name, why=problem)]) from problem
    if status not in accepted:
        why = f"{words[0]} has ended with exit status {status}"  # its arguments can have a secret
        raise Refused([error("upgrade_command_failed", node=node.name, why=why)])
    return status


def _argv(node: NodeView, command: str) -> list[str]:
    address = next(iter(node.addresses.values()), node.name)
    return [word.replace("{node}", node.name).replace("{address}", address) for word in shlex.split(command)]
