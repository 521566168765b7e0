"""Asks the user a question. No other module of the command line does."""

from __future__ import annotations

import sys

import click

from quorate.cli.terminal import say
from quorate.model.text.formatting import printable_text


def ask(question: str, option: str, *, is_secret: bool = False, twice: bool = False) -> str:
    """Return the answer from the terminal, or from standard input. With `twice`, the user must repeat the answer.

    Raise Refused if the input ends without an answer, as in a script. The error proposes `option` instead.
    """
    from quorate.model.problems import Refused, error

    unanswered = Refused([error("question_not_answered", option=option)])
    if not sys.stdin:
        raise unanswered
    try:
        return str(click.prompt(printable_text(question), hide_input=is_secret, confirmation_prompt=twice, err=True))
    except click.Abort as end:
        if not isinstance(end.__context__, EOFError):
            raise  # the user has interrupted the command
        if not is_secret:
            say("", err=True)  # end the line with the question
        raise unanswered from None
