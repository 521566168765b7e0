"""Interactive prompts. All prompts of the CLI go through this module."""

from __future__ import annotations

import sys

import click

from quorate.cli.terminal import echo
from quorate.model.problems import Refused, error
from quorate.model.text.formatting import printable_text


def is_interactive() -> bool:
    """Return True if a person at a terminal can answer optional questions."""
    return bool(sys.stdin and sys.stdin.isatty() and sys.stderr.isatty())


def prompt(
    question: str, option: str, *, is_secret: bool = False, twice: bool = False, default: str | None = None
) -> str:
    """Prompt the user, and return the input. With `twice`, the user must repeat the input.

    Raise Refused if there is no input, as in a script. The error names `option` as the non-interactive alternative.
    """
    unanswered = Refused([error("question_not_answered", option=option)])
    if not sys.stdin:
        raise unanswered
    try:
        return str(
            click.prompt(
                printable_text(question),
                default,
                show_default=bool(default),
                hide_input=is_secret,
                confirmation_prompt=twice,
                err=True,
            )
        )
    except click.Abort as end:
        if not isinstance(end.__context__, EOFError):
            raise  # the user has interrupted the command
        if not is_secret:
            echo("", err=True)  # end the prompt's line
        raise unanswered from None
