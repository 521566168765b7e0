"""Turn the scripts that keepalived tracks into the health check of an address."""

from __future__ import annotations

import re
import shlex
from collections.abc import Callable
from typing import Final

from quorate.importers.drafts import milliseconds, whole_number
from quorate.importers.keepalived_tree import Statement
from quorate.importers.report import ImportReport
from quorate.model.base import LocalValue
from quorate.model.problems import warning
from quorate.model.resources.health_check import COMMAND_PREFIX
from quorate.schema.configuration import Settings

RETRY_MS: Final = 5000
"""The time after which a check is tried again if the group cannot move. keepalived never stops checking."""
START_MS: Final = 10_000
"""How long the check may fail on a new owner. If it fails everywhere, the address moves on at this pace."""
FAILOVERS: Final[Settings] = {"failover_threshold": 3_600_000 // START_MS, "failover_period_h": 1}
"""The settings of a group with a check: a limit that is not reached at this pace, because keepalived has none.

At its limit, the group would stay on a node whose check fails, although the check passes on another one.
"""
MOST_MS: Final = 3_600_000
_QUOTED: Final = re.compile(r"'[^']*'|\"[^\"]*\"")
_FOR_A_SHELL: Final = re.compile(r"[|&;<>()$`*?#~\\'\"]")
_OF_A_SHELL: Final = {"exit", "exec", "eval", "cd", ".", ":", "!", "[[", "source", "command", "type"}
"""Commands that only a shell has."""
_READS_COMMAND_LINES: Final = re.compile(r"\b(?:pgrep|pkill|ps)\s")


class Script(LocalValue):
    """A vrrp_script. `command` is its text."""

    source: Statement
    command: str
    user: str
    interval_ms: int
    limit_ms: int
    failures: int

    @property
    def timing(self) -> tuple[int, int, int]:
        """Everything that says when the script has failed."""
        return self.interval_ms, self.limit_ms, self.failures


def health_check(
    report: ImportReport, tracked: list[Statement], scripts: dict[str, Statement], user: str, resource: str
) -> Settings:
    """Return the settings that run the tracked scripts, or nothing. After a failure, the group moves at once.

    `scripts` has all scripts by name, and `user` runs those that name no user.
    """
    used: list[Script] = []
    for entry in tracked:
        script = _read_script(report, entry, scripts[entry.name], user) if entry.name in scripts else None
        if script is None:
            continue
        script.source.accept()
        if used and script.user != used[0].user:
            report.left_out(entry, warning("import_script_user", name=entry.name, user=script.user, resource=resource))
            continue
        if used and script.timing != used[0].timing:
            report.differs(entry, warning("import_script_timing", name=entry.name, resource=resource))
        used.append(script)
        entry.accept()
        report.carried(script.source, f"health_check of resource {resource}")
    if not used:
        return {}
    report.differs(tracked[0], warning("import_check", resource=resource, user=used[0].user))
    return {
        "health_check": COMMAND_PREFIX + shlex.join(_arguments([one.command for one in used])),
        "health_check_user": used[0].user,
        "health_check_interval_ms": min(one.interval_ms for one in used),
        "health_check_timeout_ms": sum(one.limit_ms for one in used),
        "health_check_failures": max(one.failures for one in used),
        "health_check_start_ms": START_MS,
        "restart_threshold": 0,
        "retry_period_on_failure_ms": RETRY_MS,
    }


def _arguments(commands: list[str]) -> list[str]:
    """Return a program with its arguments that runs the commands, and succeeds if all of them succeed."""
    if len(commands) == 1 and (words := _plain_words(commands[0])):
        return words if words[0].startswith("/") else ["/usr/bin/env", *words]
    # The shell gets the commands in its environment. In its arguments, `pgrep -f` would always find what it looks for.
    variables = {f"SCRIPT{number}": command for number, command in enumerate(commands, 1)}
    all_pass = " && ".join(f'(eval "${name}")' for name in variables)
    # Only Bash has /dev/tcp, which keepalived's samples use.
    return ["/usr/bin/env", *(f"{name}={command}" for name, command in variables.items()), "/bin/bash", "-c", all_pass]


def _plain_words(command: str) -> list[str]:
    """Return the program of a command and its arguments. Return nothing if the command needs a shell."""
    try:
        words = shlex.split(command)
    except ValueError:
        return []
    return [] if _FOR_A_SHELL.search(_QUOTED.sub("", command)) or _OF_A_SHELL.intersection(words[:1]) else words


def _read_script(report: ImportReport, entry: Statement, source: Statement, user: str) -> Script | None:
    """Return the script that an entry of track_script names. Return None, and report it, if it is no health check."""
    command, weight = source.last("script"), source.last("weight")
    # A weight in the entry takes precedence over that of the script.
    points = entry.take_after("weight") or (weight.take() if weight is not None else "0")
    if command is None or not command.take() or "reverse" in (*entry.words, *(weight.words if weight else ())):
        report.left_out(entry)
        return None
    if weight is not None:
        weight.take()
        weight.accept()
    if points != "0":
        report.differs(entry, warning("import_weight", name=entry.name, weight=points))
    text = command.take()
    command.accept()
    if not _plain_words(text):
        report.differs(command, warning("import_script_shell", name=entry.name))
        if _READS_COMMAND_LINES.search(text):
            report.differs(command, warning("import_script_processes", name=entry.name))
    if (rise := source.last("rise")) is not None and rise.take() == "1":
        report.unneeded(rise)
    if (own_user := source.last("user")) is not None and own_user.take():
        user = own_user.take()
        own_user.accept()
    interval_ms = _accepted(source.last("interval"), milliseconds, 100, MOST_MS) or 1000
    limit_ms = _accepted(source.last("timeout"), milliseconds, 10, MOST_MS) or interval_ms
    return Script(source, text, user, interval_ms, limit_ms, _accepted(source.last("fall"), whole_number, 1, 1000) or 1)


def _accepted(statement: Statement | None, read: Callable[[str], int | None], least: int, most: int) -> int | None:
    """Return the number in a statement. If it is missing or out of range, return None, and leave it to the report."""
    if statement is None or (number := read(statement.take())) is None or not least <= number <= most:
        return None
    statement.accept()
    return number
