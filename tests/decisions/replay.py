"""Transcripts: files with decisions that people can read. They are replayed through the pure engine.

The directory of a transcript names its stage. A transcript has these lines:

    # words for people
    given <what>              sent to the stage; usually without an outcome
    when <what>               sent to the stage
    then <outcome>            one outcome a line; --rewrite-decisions writes them, and people review the difference
    $ <command>               sent to the stage
      | <output>              the complete output of the command, written in the same way

A stage is a class with a list of `Verb`s, each with a pattern and a method. The first pattern that matches all of
<what> decides. Its method is called with the words that were found, and returns the outcomes.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from pathlib import Path
from typing import Any, ClassVar, Final

DIRECTORY: Final = Path(__file__).parent


class BadTranscript(Exception):
    """A line that is not part of a transcript, or that matches no verb of the stage."""


@dataclass(frozen=True, slots=True)
class Verb:
    """`pattern` matches the text after `given` or `when`. In it, `{name}` means one word, and `{name...}` any text.

    The method is called with the stage and these words, by name.
    """

    pattern: str
    method: Callable[..., Iterable[str]]

    def match(self, text: str) -> dict[str, str] | None:
        """Return the words for each name, or None if the text does not match."""
        words = re.split(r"(\{\w+(?:\.\.\.)?\})", self.pattern)
        form = "".join(_form(word) for word in words)
        found = re.fullmatch(form, text)
        return found.groupdict() if found else None


def _form(word: str) -> str:
    if not word.startswith("{"):
        return re.escape(word)
    name = word.strip("{}.")
    return f"(?P<{name}>.*)" if word.endswith("...}") else rf"(?P<{name}>\S+)"


class Stage:
    """What a transcript is played on. Each transcript gets a new one."""

    verbs: ClassVar[tuple[Verb, ...]] = ()

    def play(self, what: str) -> list[str]:
        """Return the outcomes of one line."""
        for verb in self.verbs:
            found = verb.match(what)
            if found is not None:
                arguments: dict[str, Any] = dict(found)
                return list(verb.method(self, **arguments))
        known = "\n  ".join(verb.pattern for verb in self.verbs)
        raise BadTranscript(f"nobody understands {what!r}; there is:\n  {known}")


def replay(text: str, stage: Stage) -> str:
    """Return the transcript with its present outcomes."""
    written: list[str] = []
    for number, line in enumerate(text.splitlines(), 1):
        head, _, rest = line.partition(" ")
        match head:
            case "then" | "" if line:
                continue
            case "given" | "when" | "$":
                try:
                    outcomes = stage.play(rest)
                except BadTranscript as fault:
                    raise BadTranscript(f"line {number}: {fault}") from None
                written += [line, *(f"  | {one}".rstrip() if head == "$" else f"then {one}" for one in outcomes)]
            case "#" | "":
                written.append(line)
            case _:
                raise BadTranscript(f"line {number}: {line!r} is neither given, when, then nor a comment")
    return "\n".join(written) + "\n"
