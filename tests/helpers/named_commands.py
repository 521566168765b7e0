"""Find the `quorate` commands that a text names, and let the real command line parse them. Nothing is executed."""

from __future__ import annotations

import html
import itertools
import re
import shlex
from collections.abc import Iterator
from functools import cache
from typing import Final

import click

from quorate.cli.main import main
from quorate.model.problems import Refused

GAP: Final = "GAP"
"""Stands for a part of a text that is only known at run time."""
_PLACEHOLDER: Final = re.compile(rf"[A-Z][A-Z_-]*|.*{GAP}.*|\$.*|…|\.\.\.")
_IN_SHELL: Final = re.compile(r"(?:^|[$#|;&] |\$\(|sudo |bin/|-- |ssh \S+ ) *quorate (?=(.*))")
_QUOTED: Final = r"""(?<=[ =])(?:'[^']*'|"[^"]*")"""
_END: Final = (
    r"(?:[,:]|(?<!\.)\.)(?:\s|$)| \(| (?:and|or|(?<!power )on|then|with|for|instead|there|shows|runs|needs)(?![\w=-])"
)
"""In a sentence, a command ends before a punctuation mark or one of these words."""
_IN_SENTENCE: Final = re.compile(
    rf"""(?<![\w./=-])quorate (?!command\b|host\b|quorate-)(?=((?:{_QUOTED}|(?!{_END})[^;)`'"\n])+))"""
)
"""The words "quorate command" are no call, and "quorate host" begins the errors of a resource host."""


def in_shell(line: str) -> list[str]:
    """Return what follows each call of `quorate` in a line for a shell."""
    return _IN_SHELL.findall(line)


def in_sentence(text: str) -> list[str]:
    """Return the words of each command in a remedy."""
    return _IN_SENTENCE.findall(text)


def in_console(page: str) -> Iterator[str]:
    """Yield the arguments of each command that a page of the console offers to copy."""
    for line in re.findall(r'<div class="command"><code>.*?</span>(?:sudo )?quorate (.*?)</code>', page, re.DOTALL):
        yield from html.unescape(line).replace("\\\n", " ").split("\nquorate ")


@cache
def fault_of(line: str, *, is_whole: bool = True) -> str:
    """Return why these words are refused. A command that is not whole may lack arguments."""
    shell = shlex.shlex(line, posix=True, punctuation_chars=True)
    shell.whitespace_split = True
    try:
        words = list(itertools.takewhile(lambda word: not re.fullmatch(r"[|&;<>()]+", word), shell))
        _parse(main, words, is_whole=is_whole and not {"…", "..."} & {*words})
    except click.ClickException as refusal:
        if line.endswith(GAP) and not fault_of(line.removesuffix(GAP), is_whole=is_whole):
            return ""  # the gap is for options
        return refusal.format_message()
    except (Refused, ValueError) as refusal:
        return str(refusal)
    return ""


def _parse(command: click.Command, words: list[str], *, is_whole: bool) -> None:
    if words in (["--help"], ["--version"] if command is main else ["-h"]):
        return
    if isinstance(command, click.Group) and words and not words[0].startswith("-"):
        if not _PLACEHOLDER.fullmatch(words[0]):
            _, verb, rest = command.resolve_command(click.Context(command), words)
            assert verb is not None
            _parse(verb, rest, is_whole=is_whole)
        return
    try:
        command.make_context("quorate", list(_with_values(command, words))).close()
    except click.MissingParameter, click.BadOptionUsage, click.exceptions.NoArgsIsHelpError:
        if is_whole:
            raise


def _with_values(command: click.Command, words: list[str]) -> Iterator[str]:
    """Yield the words with a value that fits in the place of each placeholder, such as NUMBER."""
    options = {name: one for one in command.params for name in one.opts if name.startswith("-")}
    for before, word in itertools.pairwise(("", *words)):
        parameter = options.get(before) if before else command.params[0]
        if word in {"…", "..."} and before not in options:
            continue
        if not _PLACEHOLDER.fullmatch(word) or "=" in word or word.startswith("-"):
            yield word
        elif parameter and isinstance(parameter.type, click.Choice):
            yield str(parameter.type.choices[0])
        else:
            yield "1"
