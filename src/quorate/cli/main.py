"""The command `quorate` with its nouns, such as `node` and `group`.

Each noun has verbs, such as `list`. The module of a noun is loaded when the noun is used, so that `quorate --help` is
fast.
"""

from __future__ import annotations

import importlib
import sys
from collections.abc import Sequence
from typing import Any

import click

from quorate.cli.exit_statuses import Exit
from quorate.cli.session import Session
from quorate.cli.terminal import replace_unprintable_characters, say
from quorate.runtime.overriding import override

NOUNS = {
    "validate": ("validate:validate", "Check machines and their networks, before or after they are a cluster."),
    "top": ("top:top", "Show the cluster live in this terminal, and change it."),
    "cluster": ("cluster:cluster", "Create, show, change, back up, stop and destroy the cluster."),
    "node": ("node:node", "Add, run, pause, drain, stop, restart and evict nodes."),
    "group": ("group:group", "Create, start, stop and move groups of resources."),
    "resource": ("resource:resource", "Create, start, stop and change resources, such as addresses."),
    "alert": ("alert:alert", "Choose who is told about problems, and how."),
    "fence": ("fence:fence", "Set up and test the devices that switch silent nodes off."),
    "quorum": ("quorum:quorum", "Show which nodes vote, and change the quorum model."),
    "witness": ("witness:witness", "Make this machine a witness host, which gives a cluster one vote."),
    "network": ("network:network", "Show and change the networks of the cluster."),
    "interface": ("network:interface", "Show and describe the network interfaces of the nodes."),
    "group-set": ("group_set:group_set", "Create sets of groups that other groups wait for."),
    "fault-domain": ("fault_domain:fault_domain", "Describe the sites, racks and chassis of the nodes."),
    "properties": ("properties:properties", "Show properties of the cluster, nodes, groups and other objects."),
    "set": ("properties:set_several", "Change properties of several objects together."),
    "export": ("configuration:export", "Write the configuration of the cluster as a file that you can edit."),
    "apply": ("configuration:apply", "Make the cluster as a configuration file says."),
    "diff": ("configuration:diff", "Show the differences between the cluster and a configuration file."),
    "import": ("importing:import_", "Make a configuration file from the files of Pacemaker or keepalived."),
    "user": ("access:user", "Issue, list and revoke certificates for people."),
    "type": ("resource_type:resource_type", "List resource types and their properties, and check your own types."),
    "console": ("access:console", "Show the addresses of the web console, with a link that signs you in."),
    "token": ("access:token", "Create, list and revoke the tokens with which machines join."),
    "operation": ("operation:operation", "List the operations that are under way, and cancel one of them."),
    "history": ("history:history", "Show and revert past changes of the configuration."),
    "events": ("events:events", "Print events of the cluster as they happen."),
    "incident": ("incident:incident", "Show past failures that moved groups, and write notes about them."),
    "availability": ("availability:availability", "Show how long each group worked, and why it did not."),
    "explain": ("explain:explain", "Explain the state of a group, node or resource."),
    "what-if": ("forecast:what_if", "Show what would happen if nodes failed or were drained."),
    "forecast": ("forecast:forecast", "Show what would happen after each possible failure."),
    "support-bundle": ("support:support_bundle", "Collect logs, states and settings of all nodes in one archive."),
    "drill": ("drill:drill", "Cause failures on purpose, if no group would stay offline."),
    "lab": ("lab:lab", "Run a test cluster on this machine, and make its nodes fail."),
}
"""For each noun: the module and the name of its command, and its line of help."""


def keep_example_lines(command: click.Command) -> None:
    r"""Let click print the examples in the help texts line by line, also those of subcommands.

    Click does not join the lines of a paragraph after a backspace character. A raw docstring has `\b` instead.
    """
    if command.help:
        command.help = command.help.replace("\\b\n", "\b\n")
    if isinstance(command, click.Group):
        for subcommand in command.commands.values():
            keep_example_lines(subcommand)


class LazyNouns(click.Group):
    """The command `quorate`, which loads the module of a noun when the noun is used."""

    @override
    def main(self, args: Sequence[str] | None = None, *more: Any, **extra: Any) -> Any:  # noqa: ANN401 - as click has it
        """Run the command line, and report the errors of commands that have no session.

        Click finds wrong usage before a command has a session. With --json, the problems are printed as JSON. After an
        interrupt, the exit status is 130.
        """
        words = list(sys.argv[1:] if args is None else args)
        own = words[: words.index("--")] if "--" in words else words
        replace_unprintable_characters()
        try:
            _check_encoding(own)
            status = super().main(words, *more, **{**extra, "standalone_mode": False})
        except click.exceptions.NoArgsIsHelpError as help_text:
            for line in help_text.format_message().splitlines():
                say(line, err=True)
            sys.exit(Exit.REFUSED)
        except (click.Abort, KeyboardInterrupt):
            sys.exit(130)
        except Exception as failure:
            from quorate.cli.failures import problems_of

            found = problems_of(failure)
            if found is None:
                raise
            Session(as_json="--json" in own).fail(*found)
        sys.exit(status if isinstance(status, int) else Exit.OK)

    @override
    def list_commands(self, ctx: click.Context) -> list[str]:
        """Return the names of all nouns."""
        del ctx
        return list(NOUNS)

    @override
    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        """Load and return the command of a noun."""
        del ctx
        entry = NOUNS.get(cmd_name)
        if entry is None:
            return None
        module, _, name = entry[0].partition(":")
        command = getattr(importlib.import_module(f"quorate.cli.commands.{module}"), name)
        assert isinstance(command, click.Command)
        keep_example_lines(command)
        return command

    @override
    def format_commands(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        """Write the nouns into the help text without loading their modules."""
        del ctx
        with formatter.section("Commands"):
            formatter.write_dl([(noun, words) for noun, (_, words) in NOUNS.items()])


def _check_encoding(words: Sequence[str]) -> None:
    """Raise Refused if Python could not decode the arguments of this process."""
    if any("\ud800" <= c <= "\udfff" for word in words for c in word):
        from quorate.model.problems import Refused, error

        raise Refused([error("argument_undecodable")])


@click.group(cls=LazyNouns, context_settings={"help_option_names": ["-h", "--help"]})
@click.version_option(package_name="quorate")
def main() -> None:
    r"""Manage a failover cluster.

    \b
    Example:
      quorate cluster status

    \b
    Exit status:
      0  The command has succeeded.
      1  The command has failed.
      2  The command was wrong or was refused. Nothing was changed.
      3  The change has begun, but was not complete in time.
      4  No node answers, or this machine belongs to no cluster.
      5  The outcome is unknown. The change may have been made.
    """


keep_example_lines(main)
