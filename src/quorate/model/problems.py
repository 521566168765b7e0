"""Validation problems: errors that stop a request, and warnings that are only shown (design §7).

A validator returns all problems, not just the first. Each problem has a stable snake_case code from the message catalog
(`model.messages`).
"""

from __future__ import annotations

import contextlib
import enum
import heapq
import reprlib
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Final, override

from quorate.model.base import Value
from quorate.model.text.formatting import pluralize

MAX_REPORTED_PROBLEMS: Final = 10
"""Maximum number of problems of one kind in a response."""
MAX_DISPLAYED_NAME_LENGTH: Final = 64
"""Maximum number of characters of a name that are shown or compared."""
MAX_SUGGESTION_CANDIDATES: Final = 200
MAX_FUZZY_NAME_COMPARISONS: Final = 8
"""Maximum number of candidates for a suggestion that get the full comparison, which can take milliseconds each."""


class Severity(enum.Enum):
    """The severity of a problem. An ERROR stops the request. A WARNING is only shown."""

    ERROR = "error"
    WARNING = "warning"


class Problem(Value, frozen=True, kw_only=True):
    """An error or warning about a request, or about the state of the cluster."""

    code: str
    """The stable identifier of the problem, such as `name_ambiguous`. New versions add codes."""
    severity: Severity
    """An error stops a request. A warning is only shown."""
    what: str
    """The problem, as a sentence. Its wording can change between versions."""
    where: str
    """The dotted path of the invalid value or the affected object. Empty if the problem concerns the whole request."""
    remedy: str
    """What to do about the problem, often with a command."""
    override: str | None = None
    """The option that turns this error into a warning. None if there is none."""

    @property
    def remedies(self) -> list[str]:
        """Return the lines that say what to do: the remedy, and the override unless the remedy names it."""
        lines = [self.remedy] if self.remedy else []
        if self.override and self.override not in self.remedy:
            lines.append(f"to continue anyway, use {self.override}")
        return lines


def error(code: str, *, where: str = "", override: str | None = None, similar: str = "", **values: object) -> Problem:
    """Build a `Problem` with error severity from the message catalog's entry for `code`.

    `values` fill the placeholders in its text and remedy. If `similar` is given, the remedy is "did you mean …?".
    """
    return _problem(Severity.ERROR, code, where, override, similar, values)


def warning(code: str, *, where: str = "", similar: str = "", **values: object) -> Problem:
    """Build a `Problem` with warning severity from the message catalog's entry for `code`."""
    return _problem(Severity.WARNING, code, where, None, similar, values)


def _problem(
    severity: Severity, code: str, where: str, override: str | None, similar: str, values: dict[str, object]
) -> Problem:
    from quorate.model.messages.catalogue import render_message  # most commands have no problem, and should start fast

    what, remedy = render_message(code, values)
    if similar:
        remedy = f"did you mean {similar}?"
    return Problem(code=code, severity=severity, what=what, where=where, remedy=remedy, override=override)


_NAMES: Final = reprlib.Repr()
_NAMES.maxstring = MAX_DISPLAYED_NAME_LENGTH


def quote_name(name: str) -> str:
    """Return a name in quotes. A long name is shortened in the middle."""
    return _NAMES.repr(name)


def suggest_name(name: str, known: Iterable[str]) -> str:
    """Return the closest name in `known` for a "did you mean" suggestion, or "" if none is close.

    A shared prefix such as `ocf:heartbeat:` does not count as similarity.
    """
    import difflib  # only needed for an unknown name

    if len(name) > MAX_DISPLAYED_NAME_LENGTH:
        return ""
    known, beginning = tuple(known), name[: name.rfind(":") + 1]
    if beginning and (family := [one.removeprefix(beginning) for one in known if one.startswith(beginning)]):
        similar = suggest_name(name.removeprefix(beginning), family)
        return beginning + similar if similar else ""
    wrong, folded = name.casefold(), {entry.casefold(): entry for entry in known}

    def likeness(entry: str) -> tuple[int, int]:
        return (entry[:3] == wrong[:3]) + (entry[-3:] == wrong[-3:]), -abs(len(entry) - len(wrong))

    matcher = difflib.SequenceMatcher(b=wrong)

    def shared_letters(entry: str) -> tuple[float, str]:
        matcher.set_seq1(entry)
        return matcher.quick_ratio(), entry

    candidates = heapq.nlargest(MAX_SUGGESTION_CANDIDATES, folded, likeness)
    near = difflib.get_close_matches(wrong, heapq.nlargest(MAX_FUZZY_NAME_COMPARISONS, candidates, shared_letters), n=1)
    return folded[near[0]] if near else ""


def build_capped_problems[T](
    found: Sequence[T], problem: Callable[[T], Problem], max_problems: int = MAX_REPORTED_PROBLEMS
) -> list[Problem]:
    """Call `problem` on the first `max_problems` entries of `found`. One more error counts the rest."""
    problems = [problem(each) for each in found[:max_problems]]
    if len(found) > max_problems:
        problems.append(error("more_problems", more=pluralize(len(found) - max_problems, "more problem")))
    return problems


def has_errors(problems: Iterable[Problem]) -> bool:
    """Return True if any of the problems is an error."""
    return any(problem.severity is Severity.ERROR for problem in problems)


class Refused(Exception):
    """Raised if a request is rejected, with the reasons in `problems`. Retrying the same request does not help."""

    def __init__(self, problems: Iterable[Problem]) -> None:
        self.problems = tuple(problems)
        super().__init__("; ".join(problem.what for problem in self.problems) or "refused")

    @override
    def __reduce__(self) -> tuple[object, ...]:
        return type(self), (self.problems,)


@contextlib.contextmanager
def collect_refusal(problems: list[Problem]) -> Iterator[None]:
    """If the block raises Refused, add its problems to `problems` and go on, so that a command can list them all."""
    try:
        yield
    except Refused as refused:
        problems += refused.problems
