"""The top-level `quorate` command.

The modules of subcommands are imported lazily, so that `quorate --help` is fast.
"""

from __future__ import annotations

import sys
from collections.abc import Sequence
from typing import Any, override

import click

from quorate.cli.exit_statuses import ExitStatus
from quorate.cli.failures import classify_exception
from quorate.cli.loading import load_command, prepare_command
from quorate.cli.session import Session
from quorate.cli.terminal import echo, replace_unencodable_characters
from quorate.model.problems import Refused, error

HELP_SECTIONS = {
    "Every day": {
        "status": "Show the problems, nodes and groups of the cluster.",
        "add": "Make a service highly available.",
        "remove": "Remove a service, and show which data stay.",
        "logs": "Show the logs of a service or resource, from all nodes.",
        "explain": "Explain the state of a group, node or resource.",
        "top": "Monitor and manage the cluster in this terminal.",
        "console": "Show a link that signs you in to the web console.",
        "drill": "Inject a failure to test failover.",
    },
    "Objects": {
        "cluster": "Create, change, back up, upgrade and stop the cluster.",
        "node": "Add, drain, restart, fence and evict nodes.",
        "group": "Start, stop and move groups of resources.",
        "resource": "Create and change resources, such as virtual IPs.",
    },
}
BRIEF_HELP_SECTIONS = {
    "Setup": ("validate", "token", "quorum", "witness", "fence", "alert", "user", "network"),
    "Configuration": ("config", "diff", "apply"),
    "Databases": ("replica", "postgresql"),
    "What happened": ("incident", "history", "events"),
    "What would happen": ("what-if", "lab"),
}
COMMAND_NAMES = tuple(noun for section in (*HELP_SECTIONS.values(), *BRIEF_HELP_SECTIONS.values()) for noun in section)
_PACKAGES = {
    "cluster": ("cluster", "quorum", "witness"),
    "databases": ("replica", "postgresql"),
    "failover_tests": ("drill", "what_if", "lab"),
    "monitoring": ("status", "top", "logs", "explain", "events", "alert", "incident"),
    "nodes": ("node", "fence", "network", "validate"),
    "services": ("group", "resource"),
}
COMMAND_MODULES = {
    **{name: f"{package}.{name}" for package, names in _PACKAGES.items() for name in names},
    **dict.fromkeys(("add", "remove"), "services.service"),
    **dict.fromkeys(("config", "diff", "apply"), "config.configuration"),
    **dict.fromkeys(("user", "console", "token"), "access"),
    "history": "config.history",
}


class LazyRootGroup(click.Group):
    """The root click group, which imports the module of a subcommand only when it is used."""

    @override
    def main(self, args: Sequence[str] | None = None, *more: Any, **extra: Any) -> Any:
        """Run the command line. Report usage errors, and any other errors that the subcommand did not handle.

        With --json, errors are printed as JSON. After Ctrl+C, the exit status is 130.
        """
        words = list(sys.argv[1:] if args is None else args)
        own = words[: words.index("--")] if "--" in words else words
        replace_unencodable_characters()
        try:
            _reject_undecodable_arguments(own)
            status = super().main(words, *more, **{**extra, "standalone_mode": False})
        except click.exceptions.NoArgsIsHelpError as help_text:
            for line in help_text.format_message().splitlines():
                echo(line, err=True)
            sys.exit(ExitStatus.REFUSED)
        except click.Abort, KeyboardInterrupt:
            sys.exit(130)
        except Exception as failure:
            found = classify_exception(failure, own)
            if found is None:
                raise
            Session(as_json="--json" in own).fail(*found)
        sys.exit(status if isinstance(status, int) else ExitStatus.OK)

    @override
    def list_commands(self, ctx: click.Context) -> list[str]:
        """Return the names of all top-level commands."""
        del ctx
        return list(COMMAND_NAMES)

    @override
    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        """Import and return a top-level command, or return None if there is none with this name."""
        del ctx
        if cmd_name not in COMMAND_NAMES:
            return None
        own = cmd_name.replace("-", "_")
        return load_command(f"{COMMAND_MODULES[own]}:{own}")

    @override
    def format_commands(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        """Write the list of commands into the help text, without importing their modules."""
        del ctx
        for heading, nouns in HELP_SECTIONS.items():
            with formatter.section(heading):
                formatter.write_dl([(noun.ljust(8), words) for noun, words in nouns.items()])
        with formatter.section("More (see quorate COMMAND --help)"):
            formatter.write_dl([(f"{heading}:", ", ".join(nouns)) for heading, nouns in BRIEF_HELP_SECTIONS.items()])


def _reject_undecodable_arguments(words: Sequence[str]) -> None:
    if any("\ud800" <= c <= "\udfff" for word in words for c in word):
        raise Refused([error("argument_undecodable")])


@click.group(cls=LazyRootGroup, context_settings={"help_option_names": ["-h", "--help"]})
@click.version_option(package_name="quorate")
def main() -> None:
    r"""Manage a failover cluster.

    \b
    From installed machines to a service that survives the loss of one:
      quorate cluster create alpha root@n1 root@n2 root@n3
      quorate add web --unit nginx --address 192.0.2.10/24
      quorate status
      quorate drill kill n1

    Exit status: 0 success, 1 failed, 2 invalid or refused (nothing was changed), 3 timeout, 4 no node
    responds, 5 outcome unknown.
    """


prepare_command(main)
