"""Parse and format dependency expressions, such as `(a or b) and c`.

An expression lists the resources that must be online before a dependent resource starts. Clauses are joined by `and` or
a comma. Each clause is one resource, or alternatives joined by `or`. Keywords are case-insensitive. A name that is a
keyword or contains spaces needs brackets: `[web site]`.

A parsed expression is a tuple of clauses, and each clause is a tuple of alternatives.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Mapping
from graphlib import CycleError, TopologicalSorter
from typing import Final

from quorate.model.problems import MAX_REPORTED_PROBLEMS, Problem, error, quote_name
from quorate.model.resources.properties import MAX_PARSED_VALUE_LENGTH

DependencyExpression = tuple[tuple[str, ...], ...]

EXPECTED_NAME_TEXT: Final = "a name"

_TOKEN: Final = re.compile(r"\[[^\[\]]*\]|[(),]|[^\s\[\](),]+|\S")
_WORDS: Final = frozenset({"and", "or", "(", ")", ",", "]", ""})


def parse_dependency(text: str) -> tuple[DependencyExpression, tuple[Problem, ...]]:
    """Parse a dependency expression such as `(a or b) and c`. Return its clauses, and all syntax errors.

    Empty text means no dependencies. Resource names are returned as written.
    """
    if len(text) > MAX_PARSED_VALUE_LENGTH:
        return (), (
            error("property_too_long", where="depends_on", property="depends_on", maximum=MAX_PARSED_VALUE_LENGTH),
        )
    reader = _Parser(text)
    if not reader.tokens:
        return (), ()
    parts = reader.read()
    return (parts if not reader.problems else ()), tuple(reader.problems)


def _is_name(word: str) -> bool:
    return word.casefold() not in _WORDS


class _Parser:
    def __init__(self, text: str) -> None:
        self.problems: list[Problem] = []
        self.tokens = [(match.group(), match.start() + 1) for match in _TOKEN.finditer(text)]
        self.end = len(text) + 1
        self.at = 0

    def read(self) -> DependencyExpression:
        words = {word.casefold() for word, _ in self.tokens}
        if "or" in words and words.isdisjoint({"and", ",", "(", ")"}):
            self.tokens = [("(", 1), *self.tokens, (")", self.end)]
        parts = [self._part()]
        while self.at < len(self.tokens) and len(self.problems) < MAX_REPORTED_PROBLEMS:
            word, place = self._next()
            if word.casefold() not in {"and", ","}:
                self._fault(word, place, "`and`")
                if word == "(" or word.startswith("[") or (_is_name(word) and not self._has_name_next()):
                    self.at -= 1
            parts.append(self._part())
        return tuple(part for part in parts if part)

    def _has_name_next(self) -> bool:
        return self.at < len(self.tokens) and (_is_name(word := self.tokens[self.at][0]) or word == "(")

    def _skip_parenthesis(self) -> None:
        """Skip past the closing parenthesis after a syntax error, to avoid follow-up errors."""
        while self.at < len(self.tokens) and self.tokens[self.at - 1][0] != ")":
            self.at += 1

    def _part(self) -> tuple[str, ...]:
        word, place = self._next()
        if _is_name(word):
            return self._name(word, place)
        if word != "(":
            self._fault(word, place, EXPECTED_NAME_TEXT)
            return ()
        found: dict[str, None] = {}
        while True:
            word, place = self._next()
            if not _is_name(word):
                self._fault(word, place, EXPECTED_NAME_TEXT)
                self._skip_parenthesis()
                return tuple(found)
            found |= dict.fromkeys(self._name(word, place))
            word, place = self._next()
            if word == ")":
                return tuple(found)
            if word.casefold() != "or":
                self._fault(word, place, "`or` or `)`")
                self._skip_parenthesis()
                return tuple(found)

    def _next(self) -> tuple[str, int]:
        if self.at >= len(self.tokens):
            return "", self.end
        self.at += 1
        return self.tokens[self.at - 1]

    def _name(self, word: str, place: int) -> tuple[str, ...]:
        if not word.startswith("["):
            return (word,)
        name = word[1:-1].strip()
        if word.endswith("]") and name:
            return (name,)
        self._fault(word, place, EXPECTED_NAME_TEXT)
        if not word.endswith("]"):
            self.at = len(self.tokens)
        return ()

    def _fault(self, word: str, place: int, expected: str) -> None:
        found = quote_name(word) if word else "the end"
        self.problems.append(error("dependency_form", where="depends_on", found=found, place=place, expected=expected))


def format_dependency(expression: DependencyExpression, name_of: Callable[[str], str] = str) -> str:
    """Format an expression in the syntax that users write."""
    parts = []
    for part in expression:
        names = [f"[{name_of(entry)}]" for entry in part]
        parts.append(names[0] if len(names) == 1 else f"({' or '.join(names)})")
    return " and ".join(parts)


def referenced_resources(expression: DependencyExpression) -> tuple[str, ...]:
    """Return the distinct resources that a dependency expression names, in order."""
    return tuple(dict.fromkeys(entry for part in expression for entry in part))


def optional_dependencies(dependencies: Mapping[str, DependencyExpression]) -> set[str]:
    """Return the resources that are needed only as alternatives in an `or`, or only by other such resources."""
    needed_by: dict[str, set[str]] = {}
    for resource, expression in dependencies.items():
        for part in expression:
            for provider in part:
                needed_by.setdefault(provider, set()).update([resource] if len(part) == 1 else [])
    found: set[str] = set()
    while more := {provider for provider, users in needed_by.items() if users <= found} - found:
        found |= more
    return found


def find_cycle(dependencies: Mapping[str, Iterable[str]]) -> tuple[str, ...]:
    """Return one cycle of dependencies, from a resource back to itself. Return an empty tuple if there is no cycle."""
    sorter = TopologicalSorter[str]()
    for name in sorted(dependencies):
        sorter.add(name)
    for name in sorted(dependencies):
        for needed in sorted(dependencies[name]):
            sorter.add(needed, name)  # reversed, because graphlib reports a cycle from predecessors to successors
    try:
        sorter.prepare()
    except CycleError as cycle:
        return tuple(cycle.args[1])
    return ()


def transitive_closure(start: str, following: Callable[[str], Iterable[str]]) -> set[str]:
    """Return `start` and all names that are transitively reachable from it."""
    found, waiting = {start}, [start]
    while waiting:
        new = set(following(waiting.pop())) - found
        found |= new
        waiting += new
    return found
