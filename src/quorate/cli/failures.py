"""Maps the exception that ends a command to error messages and an exit status.

This module is imported only after a failure, because the message catalog is slow to load.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Sequence
from typing import Final

import click

from quorate import client
from quorate.cli.exit_statuses import ExitStatus
from quorate.lab.plan import LabError
from quorate.model.problems import Problem, Refused, error, quote_name, suggest_name

_SYNONYMS: Final = (
    ("delete", "evict", "destroy", "revoke", "unregister", "leave", "remove", "rm", "del"),
    ("list", "show", "ls", "status", "get", "config"),
    ("show", "describe", "info", "inspect"),
    ("create", "add", "new", "setup", "init"),
    ("set", "update", "edit", "modify", "change", "meta"),
    ("start", "run", "online", "enable", "up", "cleanup", "refresh"),
    ("stop", "offline", "disable", "down"),
    ("move", "migrate", "relocate", "switchover", "failover"),
    ("drain", "standby", "cordon"),
    ("resume", "unstandby", "uncordon"),
    ("maintenance", "unmanage", "manage", "unmaintenance"),
    ("restart", "reboot", "reload"),
)
"""Groups of synonymous subcommand names. The first one that exists is suggested."""
UNKNOWN_COMMAND_SUGGESTIONS: Final = {
    **{verb: f"group {verb} GROUP" for verb in ("start", "stop", "restart", "move")},
    **dict.fromkeys(("cluster status", "cluster show", "cluster state", "mon", "list", "show", "info"), "status"),
    **dict.fromkeys(("log", "resource log", "resource logs", "group log", "group logs"), "logs NAME"),
    **dict.fromkeys(("resource move", "resource migrate", "resource relocate"), "group move GROUP --to NODE"),
    **dict.fromkeys(("switchover", "failover"), "group move GROUP --to NODE"),
    "backup": "cluster backup --to FILE, or quorate postgresql backup GROUP",
    **dict.fromkeys(("resource ban", "resource clear"), "resource set RESOURCE --possible-owner NODE,NODE"),
    "constraint": "group set GROUP preferred_owners=NODE,NODE",
    **dict.fromkeys(("cluster node", "cluster join", "join", "host"), "node add HOST"),
    **dict.fromkeys(("create", "group add"), "add NAME --unit UNIT"),
    **dict.fromkeys(("cluster config", "cluster cib"), "config export"),
    **dict.fromkeys(("drain", "standby", "cluster standby"), "node drain NODE"),
    **dict.fromkeys(("delete", "rm", "destroy"), "remove NAME"),
    "resource group": "group list",
    "resource agents": "resource type list",
    "resource failcount": "explain RESOURCE",
    "cluster report": "cluster support-bundle",
    "cluster verify": "validate",
    "property": "cluster set NAME=VALUE",
    "stonith": "fence list",
    "fence fence": "node fence NODE",
    "fence confirm": "node confirm-off NODE",
    "acl": "user list",
}


def classify_exception(failure: Exception, argv: Sequence[str] = ()) -> tuple[Sequence[Problem], ExitStatus] | None:
    """Map an exception to the problems to print and the exit status. Return None if it is a bug.

    `argv` are the command-line arguments.
    """
    match failure:
        case click.UsageError():
            return [_usage_problem(failure, argv)], ExitStatus.REFUSED
        case Refused():
            return failure.problems, ExitStatus.REFUSED
        case PermissionError():
            file, problem = failure.filename or "a file", failure.strerror or failure
            return [error("no_permission", file=file, problem=problem)], ExitStatus.REFUSED
        case _ if type(failure).__module__.startswith("quorate.client"):
            return _client_problems(failure)
        case _ if type(failure).__module__.startswith("quorate.lab"):
            return _lab_problems(failure)
        case _:
            return None


def _client_problems(failure: Exception) -> tuple[Sequence[Problem], ExitStatus] | None:
    match failure:
        case client.NoConnection():
            return failure.problems, ExitStatus.NO_CLUSTER
        case client.OutcomeUnknown():
            return failure.problems, ExitStatus.UNKNOWN
        case client.CallFailed():
            return failure.problems, ExitStatus.FAILED
        case _:
            return None


def _lab_problems(failure: Exception) -> tuple[Sequence[Problem], ExitStatus] | None:
    return ([failure.problem], ExitStatus.FAILED) if isinstance(failure, LabError) else None


def _usage_problem(wrong: click.UsageError, argv: Sequence[str]) -> Problem:
    context = wrong.ctx or click.Context(click.Command("quorate"))
    command, current = context.command_path or "quorate", context.command
    match wrong:
        case click.NoSuchOption(option_name=name):
            known = [option for parameter in current.params for option in parameter.opts]
            return error("option_unknown", similar=suggest_name(name, known), command=command, option=name)
        case click.NoSuchCommand(command_name=name):
            known = current.list_commands(context) if isinstance(current, click.Group) else []
            meant = _suggest_command(command.partition(" ")[2], name, known, argv)
            return error("command_unknown", similar=meant, command=command, name=quote_name(name))
        case click.BadOptionUsage(option_name=name):
            return error(
                "option_form", option=name, problem=_as_clause(wrong.message).removeprefix(f"option {name!r} ")
            )
        case click.MissingParameter(param=click.Option() as option):
            return error("option_missing", command=command, option=option.opts[0])
        case click.MissingParameter(param=click.Argument() as argument):
            return error("argument_missing", command=command, argument=argument.human_readable_name)
        case click.BadParameter(param=click.Parameter() as parameter):
            name = parameter.opts[0] if isinstance(parameter, click.Option) else parameter.human_readable_name
            return error("value_form", parameter=name, problem=_as_clause(wrong.message), command=command)
        case _:
            extra = re.fullmatch(r"Got unexpected extra argument \((\S+)\)", wrong.message)
            meant = f"--to {extra[1]}" if extra and any("--to" in one.opts for one in current.params) else ""
            return error("usage", similar=meant, command=command, problem=_as_clause(wrong.format_message()))


def _as_clause(sentence: str) -> str:
    return sentence[:1].lower() + sentence[1:].rstrip(".")


def _suggest_command(noun: str, word: str, known: Collection[str], typed: Collection[str]) -> str:
    """Suggest a command for the unknown subcommand `word` of `quorate NOUN`, or return "".

    `noun` is empty at the top level. `known` are the valid subcommands, and `typed` is the whole command line.
    """
    if word == "property" and (mode := next((one for one in typed if one.startswith("maintenance-mode=")), "")):
        return "quorate cluster maintenance" + " --off" * mode.endswith(("=", "=false"))
    if not noun and word == "version":
        return "quorate --version"
    if not noun and word == "completion":
        return f'eval "$(_QUORATE_COMPLETE={"zsh" if "zsh" in typed else "bash"}_source quorate)"'
    if meant := UNKNOWN_COMMAND_SUGGESTIONS.get(f"{noun} {word}".strip()):
        return f"quorate {meant}"
    same = (verb for verbs in _SYNONYMS if noun and word in verbs for verb in verbs if verb in known)
    found = next(same, "") or suggest_name(word, known)
    return " ".join(filter(None, ("quorate", noun, found))) if found else ""
